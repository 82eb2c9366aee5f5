//! Why a command was refused. A refused command has changed nothing.

use thiserror::Error;

/// Why a command was refused. Nothing has changed.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
#[non_exhaustive]
pub enum CommandError {
    /// A value exceeds its size limit.
    #[error("{what} is {size} bytes, at most {limit} fit{}", advice(what))]
    TooLarge {
        /// The kind of value.
        what: &'static str,
        /// Its size, in bytes.
        size: usize,
        /// The limit, in bytes.
        limit: usize,
    },
    /// The broadcast queue is full.
    #[error("broadcast queue is full ({limit} waiting); try again when some have been sent")]
    QueueFull {
        /// The limit on queued broadcasts.
        limit: usize,
    },
    /// The message begins like a relayed broadcast, and would be mistaken for one.
    #[error(
        "message begins with f7 72 6c 79, which marks relayed broadcasts; put another byte in front of it"
    )]
    ReservedMark,
    /// The node has left the pool, and must join it again first.
    #[error("pool has left; join again first")]
    HasLeft,
    /// The pool has no shared map, because `map_size` is 0.
    #[error("pool has no shared map; set map_size")]
    NoMap,
    /// A node with a map that isn't ready refuses reads of the map, shared writes and publications.
    #[error("this node is not ready, so its map may be outdated; wait until it is ready, or try again")]
    NotReady,
    /// The key of a map entry is empty or contains a zero byte.
    #[error("map key is empty or contains a zero byte")]
    InvalidMapKey,
    /// The shared map has reached `map_size`.
    #[error(
        "shared map is full ({limit} bytes) of live entries or, for three minutes, of deletions; \
         the metrics gossip_pool_map_*bytes show which; raise map_size, or write less"
    )]
    MapFull {
        /// The limit, in bytes.
        limit: usize,
    },
    /// The `map_file` can't be written, and no member on another host has the map.
    #[error(
        "the write is refused, because {path} cannot be saved and no other host has the map: {cause}; \
         free space on the volume, or make it writable"
    )]
    CannotSave {
        /// The setting `map_file`.
        path: String,
        /// Why the latest save has failed.
        cause: String,
    },
    /// `require_node_names` is set, and the address has no node name.
    #[error("node names are required by configuration; write name/host:port")]
    NameRequired,
    /// The doctor is already running in this pool.
    #[error("the doctor is already running in this pool; wait until it is done")]
    DoctorBusy,
    /// This node or another one is running a migration, or an interrupted change of label must be completed first.
    #[error("a migration is in progress in this pool; complete it, or wait a minute after its last step")]
    MigrationBusy,
    /// The command needs an encrypted pool.
    #[error("pool is not encrypted; migrate to encryption first")]
    NotEncrypted,
    /// The pool has a generated key, so its keys, encryption and label can't change while it runs.
    #[error(
        "nodes without an encryption key cannot change keys or labels while they run, unless they have \
         allow_unencrypted; stop them all, and start them with key_file (GOSSIP_KEY_FILE) or the new settings"
    )]
    GeneratedKey,
    /// The pool is already encrypted with another key.
    #[error("pool is encrypted with another key; change the key instead")]
    AlreadyEncrypted,
    /// No member has this name.
    #[error("no member is named {0}")]
    UnknownMember(crate::base::name::NodeName),
    /// This node's address is outside the allowed networks.
    #[error("this node's own address {0} is outside of cidrs_allowed")]
    OwnAddressNotAllowed(std::net::SocketAddr),
    /// A topic is empty or too long.
    #[error("topic must have 1 to 255 bytes")]
    InvalidTopic,
    /// The limit on the unfinished requests of a topic is 0.
    #[error("limit of unfinished requests must be at least 1")]
    InvalidLimit,
    /// This pool already serves the topic.
    #[error("topic {0:?} is already served; stop its server first")]
    TopicServed(String),
    /// The headers for a request are invalid.
    #[error(transparent)]
    Headers(#[from] crate::wire::headers::HeaderError),
    /// A subject is empty, too long, or contains a zero byte.
    #[error("subject must have 1 to 255 bytes, and no zero byte")]
    InvalidSubject,
    /// The keyring refused the change.
    #[error(transparent)]
    Keyring(#[from] crate::wire::keyring::KeyringError),
}

fn advice(what: &str) -> &'static str {
    if what == "broadcast" { "; the shared map (map_size) holds values of up to 1 MiB" } else { "" }
}

/// Refuses a `size` above the `limit`.
#[inline]
pub(in crate::pool) fn fits(what: &'static str, size: usize, limit: usize) -> Result<(), CommandError> {
    if size > limit { Err(CommandError::TooLarge { what, size, limit }) } else { Ok(()) }
}
