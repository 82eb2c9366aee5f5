//! The limits of the protocol.

/// The lowest protocol version that this node understands.
pub const PROTOCOL_VERSION_MIN: u8 = 1;
/// The highest protocol version that this node understands.
pub const PROTOCOL_VERSION_MAX: u8 = 5;

/// Bytes. Go: `LabelMaxSize`.
pub const LABEL_MAX: usize = 255;

/// Bytes. Go: `MetaMaxSize`.
pub const META_MAX: usize = 512;

/// The longest ack payload. It shares the datagram of every ack with broadcasts.
pub const ACK_PAYLOAD_MAX: usize = 512;

/// Most parts that memberlist before 0.2.4 reads correctly: it computes the size of the length table in 8 bits.
pub const COMPOUND_PARTS_SAFE: usize = 127;

/// The count is one byte. Go: `makeCompoundMessages`.
pub const COMPOUND_PARTS_MAX: usize = 255;

/// The length of a part is two bytes.
pub const COMPOUND_PART_MAX: usize = 65_535;

/// Bytes a compound costs before its first part. Go: `compoundHeaderOverhead`.
pub const COMPOUND_OVERHEAD: usize = 2;

/// Bytes a compound costs for each part. Go: `compoundOverhead`.
pub const COMPOUND_PART_OVERHEAD: usize = 2;

/// Bytes of the tag that authenticates an encrypted message.
pub const TAG_LEN: usize = 16;

/// The bytes that a checksum adds: the message type and a CRC-32.
pub const CHECKSUM_OVERHEAD: usize = 5;

/// Most node records in a push/pull. Go: `maxPushPullNodes` (0.6.0).
pub const NODES_MAX: usize = 1_048_576;

/// Most bytes of application state in a push/pull. Go: `maxPushStateBytes` (0.6.0).
pub const USER_STATE_MAX: usize = 20_971_520;

/// Longest user message on a stream, in bytes. Go: since 0.6.0.
pub const USER_MESSAGE_MAX: usize = 20_971_520;

/// Largest encrypted unit on a stream: the most application state, and 12 MiB for the records of members. A port
/// treats longer units as another protocol, by the first byte of their length. Go reads 20 MiB (`maxPushStateBytes`).
pub const STREAM_UNIT_MAX: usize = 0x01FF_FFFF;

/// Longest decompressed message on a stream, in bytes. Go: since 0.6.0.
pub const DECOMPRESSED_MAX: usize = 41_943_040;

/// Most decompressed bytes of one datagram: eight of the largest datagrams. Go allows 40 MiB for each message,
/// which is too much work for a datagram, whose sender need not even exist.
pub const DATAGRAM_DECOMPRESSED_MAX: usize = 8 * 65_536;

/// Bytes of a datagram for each message in it: two for the length, one for the type. Compression does not allow more
/// messages, because each takes hundreds of bytes of memory. Not in Go.
pub const DATAGRAM_MESSAGE_MIN: usize = 3;

/// Longest compressed record on a plain stream: LZW needs at most 12 bits for a byte. Not in Go.
pub const STREAM_COMPRESSED_MAX: usize = DECOMPRESSED_MAX / 2 * 3 + 65_536;

/// Memory for all large messages on the streams of a node: six of the largest. Not in Go.
pub const STREAMS_HELD_MAX: usize = 268_435_456;

/// Most bytes of node records in a plain push/pull. Go limits only compressed ones.
pub const NODE_RECORDS_MAX: usize = DECOMPRESSED_MAX;

/// Longest single record on a plain stream: ping, ack, error, headers. Not in Go.
pub const STREAM_RECORD_MAX: usize = 65_536;

/// Longest message of the shared map on a stream, and longest ack of one. Not in Go.
pub const MAP_MESSAGE_MAX: usize = 5 << 20;

/// Longest request or response of a comparison of broadcasts. Not in Go.
pub const ROWS_MESSAGE_MAX: usize = 8 << 20;

/// Nested compounds and compressed messages in a datagram. Go has no limit; its sender nests two.
pub const NESTING_MAX: usize = 4;

/// The nesting depth of a record must be below this. Go: `MaxDepth` of the codec.
pub const RECORD_NESTING: usize = 1024;

/// Inbound push/pulls at a time. Go: `maxPushPullRequests` = 128, exclusive.
pub const INBOUND_PUSH_PULLS: usize = 127;
