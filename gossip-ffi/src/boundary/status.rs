//! The status codes.

/// The result of a call: a `gossip_status_code_t`, where 0 is success. Treat unknown codes as
/// failures, because later versions may add more.
pub type gossip_status_t = i32;

/// The status codes. The numbers never change and are never reused.
/// "Retriable" means that the same call may succeed later; see `gossip_status_is_retriable`.
#[repr(C)]
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum gossip_status_code_t {
    /// Success.
    GOSSIP_OK = 0,
    /// An argument is invalid.
    GOSSIP_ERR_INVALID_ARG = -1,
    /// A required pointer is NULL.
    GOSSIP_ERR_NULL_ARG = -2,
    /// A string isn't valid UTF-8.
    GOSSIP_ERR_INVALID_UTF8 = -3,
    /// The node hasn't been started, or it has left the pool.
    GOSSIP_ERR_INVALID_STATE = -4,
    /// The object has been closed or shut down.
    GOSSIP_ERR_CLOSED = -5,
    /// The call couldn't finish without waiting. It may still have had an effect. Retriable.
    GOSSIP_ERR_AGAIN = -6,
    /// The timeout expired. The call may still have had an effect. Retriable.
    GOSSIP_ERR_TIMEOUT = -7,
    /// The buffer is too small; `len` has the required size. Retriable.
    GOSSIP_ERR_BUFFER_TOO_SMALL = -8,
    /// The data exceeds a limit, which the message names.
    GOSSIP_ERR_TOO_LARGE = -9,
    /// Not found.
    GOSSIP_ERR_NOT_FOUND = -10,
    /// The id, label or prefix is in use.
    GOSSIP_ERR_EXISTS = -11,
    /// An id, prefix or datagram begins with 0xFE, which is reserved for pools.
    GOSSIP_ERR_RESERVED = -12,
    /// The primary key can't be removed.
    GOSSIP_ERR_IN_USE = -13,
    /// The call would wait for its own callback, so it did nothing.
    GOSSIP_ERR_DEADLOCK = -14,
    /// Refused by a delegate or by `cidrs_allowed`, or this node's name is in use.
    GOSSIP_ERR_REJECTED = -15,
    /// Not supported on this system or in this build.
    GOSSIP_ERR_UNSUPPORTED = -16,
    /// The program was compiled for an incompatible library.
    GOSSIP_ERR_ABI_MISMATCH = -17,
    /// Out of memory. Retriable.
    GOSSIP_ERR_OUT_OF_MEMORY = -18,
    /// The system has run out of file descriptors, threads or local ports. Retriable.
    GOSSIP_ERR_RESOURCE_LIMIT = -19,
    /// A system call failed; see `gossip_error_os_errno`.
    GOSSIP_ERR_IO = -20,
    /// The port is in use. Retriable.
    GOSSIP_ERR_ADDR_IN_USE = -21,
    /// The address is invalid, or doesn't belong to this host.
    GOSSIP_ERR_ADDR_INVALID = -22,
    /// A host name couldn't be resolved. Retriable.
    GOSSIP_ERR_RESOLVE = -23,
    /// A connection was refused or broke. Retriable.
    GOSSIP_ERR_CONNECT = -24,
    /// No response to a ping. Retriable.
    GOSSIP_ERR_NO_RESPONSE = -25,
    /// No seed could be joined; see `gossip_error_problem_at`. Retriable.
    GOSSIP_ERR_JOIN_FAILED = -26,
    /// The peer uses another protocol, or an incompatible version.
    GOSSIP_ERR_PROTOCOL = -27,
    /// The keys don't match, or only one side encrypts.
    GOSSIP_ERR_CRYPTO = -28,
    /// The configuration is invalid; see `gossip_error_problem_at`.
    GOSSIP_ERR_CONFIG = -29,
    /// A leave, shutdown, interrupt or `gossip_queue_cancel` ended the call.
    GOSSIP_ERR_CANCELLED = -30,
    /// The handle belongs to the parent process.
    GOSSIP_ERR_FORKED = -31,
    /// The node, pool or queue is unusable after a panic.
    GOSSIP_ERR_FATAL = -32,
    /// The library panicked in this call. Please report this bug.
    GOSSIP_ERR_PANIC = -33,
    /// A bug in the library. Please report it.
    GOSSIP_ERR_INTERNAL = -34,
    /// The receiving program never gets the message or request. Retriable.
    GOSSIP_ERR_NOT_TAKEN = -35,
    /// Some members didn't complete a migration step; see `gossip_error_problem_at`. Retriable.
    GOSSIP_ERR_NOT_MIGRATED = -36,
    /// The write would make the shared map larger than `map_size`. Retriable.
    GOSSIP_ERR_MAP_FULL = -37,
    /// The handler rejected the request, failed, or dropped it without an answer.
    GOSSIP_ERR_REQUEST_FAILED = -38,
    /// Neither the `map_file` nor a member that stays is known to have this node's shared writes.
    GOSSIP_ERR_WRITES_LOST = -39,
}

pub(crate) use gossip_status_code_t as Status;
