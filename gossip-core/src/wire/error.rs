//! Why received bytes were refused. Pools count refusals by [`Refused::reason`].

use super::limits;

/// Each reason with its name for counters and logs, its variant, and its text. Counters have this order.
macro_rules! reasons {
    ($($name:literal $variant:ident $(($value:ty))? $({ $($field:ident: $type:ty),+ })? => $($text:expr),+;)+) => {
        /// Why a datagram, a part of one, or a stream was refused.
        #[non_exhaustive]
        #[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
        pub enum Refused {
            $(
                #[doc = concat!("Counted as `", $name, "`.")]
                #[error($($text),+)]
                $variant $(($value))? $({ $(#[doc = concat!("The ", stringify!($field), " value.")] $field: $type),+ })?,
            )+
        }

        enum ReasonIndex { $($variant),+ }

        impl Refused {
            /// Names for an array of counters, each at the [`index`](Self::index) of its reason.
            pub const REASONS: [&'static str; 34] = [$($name),+];

            /// The position of this reason in [`REASONS`](Self::REASONS).
            pub const fn index(self) -> usize {
                match self { $(Self::$variant { .. } => ReasonIndex::$variant as usize),+ }
            }
        }
    };
}

reasons! {
    "empty" Empty => "message has no type byte";
    "unknown_type" UnknownType(u8) => "message type {0} is not allowed here";
    "label_truncated" LabelTruncated => "label header is cut off";
    "label_empty" LabelEmpty => "label header announces an empty label";
    "label_mismatch" LabelMismatch => "message has another label, or none";
    "label_double" LabelDouble => "label header where an outer layer has already removed one";
    "encrypted" Encrypted => "stream is encrypted and no key is installed";
    "not_encrypted" NotEncrypted => "stream is not encrypted and keys are required";
    "encryption_version" EncryptionVersion(u8) => "encryption version is {0}, at most 1 is known";
    "encrypted_too_short" EncryptedTooShort(usize) =>
        "encrypted payload is {0} bytes, shorter than its overhead";
    "encrypted_empty" EncryptedEmpty => "encrypted payload is empty";
    "no_key" NoKey => "no installed key decrypts the message";
    "padding" Padding => "padding is malformed";
    "checksum" Checksum { found: u32, computed: u32 } =>
        "checksum is {found:#010x}, expected {computed:#010x}";
    "compression_algorithm" CompressionAlgorithm(u8) => "compression algorithm is {0}, only 0 (lzw) is known";
    "compression_code" CompressionCode => "lzw code is invalid";
    "compression_truncated" CompressionTruncated => "lzw data is cut off";
    "decompressed_too_large" DecompressedTooLarge(usize) => "decompressed message is larger than {0} bytes";
    "decompressed_empty" DecompressedEmpty => "decompressed message is empty";
    "compound_truncated" CompoundTruncated => "compound header is cut off";
    "part_truncated" PartTruncated => "part of a compound is cut off";
    "too_many_messages" TooManyMessages => "datagram has more messages than its length allows";
    "nesting" Nesting => "messages are nested deeper than {max}", max = limits::NESTING_MAX;
    "record_truncated" RecordTruncated => "record is cut off";
    "record_form" RecordForm => "value in a record is of the wrong kind";
    "record_range" RecordRange => "number in a record is out of its field's range";
    "record_nesting" RecordNesting =>
        "record is nested {max} levels deep or deeper", max = limits::RECORD_NESTING;
    "record_too_long" RecordTooLong(usize) => "record is longer than {0} bytes";
    "unit_too_long" UnitTooLong(u32) =>
        "encrypted unit is {0} bytes, at most {max} are read", max = limits::STREAM_UNIT_MAX;
    "nodes" Nodes(i64) => "push/pull announces {0} nodes, at most {max} are read", max = limits::NODES_MAX;
    "user_state_len" UserStateLen(i64) =>
        "push/pull announces {0} bytes of state, at most {max} are read", max = limits::USER_STATE_MAX;
    "user_message_len" UserMessageLen(i64) =>
        "user message announces {0} bytes, at most {max} are read", max = limits::USER_MESSAGE_MAX;
    "end_of_stream" EndOfStream => "stream ended before its message";
    "too_much_held" TooMuchHeld =>
        "large messages take more than {max} bytes of memory together", max = limits::STREAMS_HELD_MAX;
}

impl Refused {
    /// The name of the reason, for counters and logs.
    pub fn reason(self) -> &'static str {
        Self::REASONS.get(self.index()).copied().unwrap_or_default()
    }

    /// Whether the two sides have different keys, or only one has any.
    pub fn is_of_encryption(self) -> bool {
        matches!(
            self,
            Self::Encrypted
                | Self::NotEncrypted
                | Self::EncryptionVersion(_)
                | Self::EncryptedTooShort(_)
                | Self::EncryptedEmpty
                | Self::NoKey
                | Self::Padding
        )
    }

    /// The text that answers a refused stream, as in Go's `readStream`; `None` where Go closes the connection
    /// without an answer.
    pub fn reply(self) -> Option<String> {
        Some(match self {
            Self::Empty => "missing message type byte".into(),
            Self::Encrypted => "remote state is encrypted and encryption is not configured".into(),
            Self::NotEncrypted => "encryption is configured but remote state is not encrypted".into(),
            Self::EncryptionVersion(version) => format!("unsupported encryption version {version}"),
            Self::EncryptedTooShort(len) => format!("payload is too small to decrypt: {len}"),
            Self::EncryptedEmpty => "cannot decrypt empty payload".into(),
            Self::NoKey => "no installed keys could decrypt the message".into(),
            Self::UnitTooLong(len) => format!("remote node state is larger than limit ({len})"),
            Self::CompressionAlgorithm(algo) => format!("cannot decompress unknown algorithm {algo}"),
            Self::CompressionCode => "lzw: invalid code".into(),
            Self::CompressionTruncated => "unexpected EOF".into(),
            Self::DecompressedTooLarge(limit) => {
                format!("decompressed message is larger than limit ({limit})")
            }
            Self::DecompressedEmpty
            | Self::Padding
            | Self::RecordForm
            | Self::RecordRange
            | Self::RecordNesting
            | Self::RecordTooLong(_)
            | Self::TooMuchHeld => self.to_string(),
            _ => return None,
        })
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn every_reason_has_a_unique_name() {
        let names: BTreeSet<_> = Refused::REASONS.iter().collect();

        assert_eq!(names.len(), Refused::REASONS.len());
        assert_eq!(Refused::Empty.reason(), "empty");
        assert_eq!(Refused::TooMuchHeld.reason(), "too_much_held");
    }

    #[test]
    fn texts_name_value_and_limit() {
        assert_eq!(
            Refused::UnitTooLong(33_554_432).to_string(),
            "encrypted unit is 33554432 bytes, at most 33554431 are read"
        );
        assert_eq!(
            Refused::UnitTooLong(33_554_432).reply().as_deref(),
            Some("remote node state is larger than limit (33554432)")
        );
    }
}
