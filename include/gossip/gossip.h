/*
 * libgossip: gossip pools and application protocols on one port.
 *
 * SPDX-License-Identifier: MIT OR Apache-2.0
 *
 * This file is the reference for the C interface; docs/languages/c.md is the guide. The pages of docs/ are
 * installed in share/doc/gossip/manual, and the example programs in share/doc/gossip/examples.
 *
 * The file is generated from the doc comments in gossip-ffi. To change it, edit those and run:
 * make header
 *
 *
 * The functions that most programs need
 * -------------------------------------
 * Start and stop (docs/guides/start-and-stop.md)
 *   gossip_connect            joins the other processes of your application, which form a pool
 *   gossip_pool_wait_ready    waits for the join, if you gave gossip_connect the timeout 0
 *   gossip_disconnect         leaves the pool and frees it
 *   gossip_error_message      explains why a call has failed
 *
 * Members and their metadata (docs/guides/members.md)
 *   gossip_pool_members       lists the members: see gossip_members_get and gossip_member_name
 *   gossip_pool_update_node   sets this member's metadata, which gossip_member_meta reads
 *
 * The shared map (docs/guides/map.md)
 *   gossip_pool_put           writes or deletes an entry
 *   gossip_pool_get           reads an entry
 *   gossip_pool_entries       lists entries: see gossip_entries_get and gossip_entry_value
 *
 * Calls, or RPC (docs/guides/calls.md)
 *   gossip_pool_serve_with    runs your handler for each request to a topic
 *   gossip_event_reply_bytes  answers a request
 *   gossip_pool_call          calls a member that serves the topic, and waits for the reply
 *   gossip_event_data         returns the bytes of a request, a reply or a publication
 *
 * Publish and subscribe (docs/guides/publish.md)
 *   gossip_pool_publish       sends data to all subscribers of a subject
 *   gossip_pool_subscribe     puts the publications of a subject into a queue
 *
 * Follow changes of the members and the map (docs/guides/events.md)
 *   gossip_queue_new          creates an event queue, which you pass to gossip_connect
 *   gossip_queue_poll         returns the next event, which you free with gossip_event_free
 *   gossip_event_type         says what has happened: see gossip_event_member and gossip_event_entry
 *   gossip_queue_fd           returns a file descriptor for your event loop
 *
 * The log and metrics (docs/reference/metrics.md)
 *   gossip_pool_node          returns the pool's node, which gossip_set_log needs
 *   gossip_set_log            passes the log to your callback instead of standard error
 *   gossip_pool_all_metrics   returns the metrics of all processes on this host, for Prometheus
 *
 * The programs examples/c/connect_*.c show members, the map, calls and publications.
 *
 *
 * For more control
 * ----------------
 * gossip_open starts a node with one pool, on a port of its own. To assemble a node yourself, call
 * gossip_new, which binds one port for TCP and UDP. gossip_register_pool adds up to 256 pools, which
 * use the protocol of hashicorp/memberlist. gossip_start starts the node, and gossip_pool_join joins
 * a cluster. gossip_pool_request calls a single member.
 *
 * Your own protocols can share the port (docs/guides/own-protocols.md): gossip_listen, gossip_listen_prefix and
 * gossip_listen_tcp give you ordinary sockets, and gossip_packets gives you datagrams.
 *
 *
 * Which functions have `err`
 * --------------------------
 * Some functions have a last parameter `gossip_error_t **err`, which explains a failure in more
 * detail than the status. You may pass NULL. Otherwise every call writes it: NULL on success, or an
 * object that you free with gossip_error_free. For a function without `err`, pass the status to
 * gossip_status_message.
 *
 * A function has `err` if it creates or changes a configuration, a node or a pool, opens a listener
 * or a packet receiver, sends something, waits for other members, or uses the shared map. That
 * includes all _async functions. These four are exceptions, and have no `err`:
 *   gossip_config_new, gossip_pool_unsubscribe, gossip_pool_host_metrics, gossip_pool_all_metrics
 *
 * A function has no `err` if it only reads what this process already knows, such as the members, a
 * setting or the metrics. Nor has a function that works on a queue, an event, a buffer, an interrupt,
 * or an open listener or packet receiver. So polling, replying and accepting have no `err`. These
 * eight are exceptions, and do have it:
 *   gossip_addr_parse, gossip_event_result, gossip_listener_set_backlog, gossip_packets_send,
 *   gossip_pool_explain, gossip_pool_with_headers, gossip_queue_set_wake_fd,
 *   gossip_sockets_from_systemd
 *
 *
 * Conventions
 * -----------
 * Status    A function that can fail returns gossip_status_t, where 0 is success. Comments omit
 *           the prefix GOSSIP_ERR_. Any such function may also return PANIC or FATAL.
 *           Out-parameters are written only on success, and must not overlap.
 * Strings   that you pass are NUL-terminated UTF-8. Messages and reports are UTF-8 too.
 * Bytes     that you pass are a pointer and a length. NULL with length 0 is empty. A length
 *           above 20 MiB always returns TOO_LARGE before any byte is read.
 * Buffers   receive a string. `buf` has room for `cap` bytes, and may be NULL if `cap` is 0. The
 *           string is NUL-terminated, and truncated if it doesn't fit. `len` may be NULL;
 *           otherwise it receives the full length without the NUL, even with BUFFER_TOO_SMALL.
 * Arrays    have room for `cap` elements, and may be NULL if `cap` is 0. `count` receives the
 *           number of elements, even with BUFFER_TOO_SMALL, which leaves the array unchanged.
 * Timeouts  are in milliseconds. A negative timeout waits without a limit. If the timeout
 *           expires, the call returns TIMEOUT, or AGAIN if the timeout was 0.
 * Targets   are strings: the name of a live member, `host`, `host:port` or `name/host:port`. The
 *           default port is this node's own, except in a dial. The errors are ADDR_INVALID,
 *           RESOLVE (also for an unknown member), and INVALID_ARG if the pool requires a name.
 * NULL      for a required pointer returns NULL_ARG. Freeing NULL does nothing, and getters
 *           return a neutral value.
 * Panics    are bugs in the library, and don't end your program. The call prints a message to
 *           standard error, and returns PANIC or a neutral value. Calls on the affected node or
 *           queue then return FATAL, except leave, shutdown, close and free. Replace the node.
 *           Until you do, it keeps gossiping, and blocked calls keep waiting. A panic inside a
 *           pool makes only that pool FATAL: shut it down and register it again.
 *
 *
 * Ownership
 * ---------
 * a handle in an out-parameter       free it once, with the _free function of its type
 * an argument                        is copied, or used only during the call
 * a returned string, bytes, member   is valid until the handle that it came from is freed
 * an argument of a callback          is valid until the callback returns
 * a socket from accept or dial       close it with close(2)
 * a file descriptor to watch         belongs to the library, and is valid as long as its handle
 * gossip_new_with_sockets            takes over the sockets if it succeeds
 * user_data                          must stay valid until `destroy` is called
 *
 * Handles may be freed in any order. They stay valid after gossip_shutdown, and return CLOSED.
 *
 *
 * Threads
 * -------
 * const handles    are thread-safe. "Threads: any" includes callbacks.
 * other handles    need exclusive access. This applies to setters of configurations and to _free.
 * callbacks        run on threads of the library: see gossip_delegate_t and gossip_set_log. They
 *                  may call exit, but an exception or longjmp must never leave them.
 * fork             In the child, nodes, pools, listeners, packet receivers and queues return
 *                  FORKED, and can only be freed. The library's file descriptors are closed there.
 * signals          Handlers run on your own threads, except for faults such as SIGSEGV. A
 *                  temporary thread during a shutdown has its caller's mask. In callbacks, signals
 *                  without a handler are unblocked, so that child processes can be terminated.
 *                  A callback that changes its thread's mask must restore it.
 *                  Dispositions are never changed. A handler may call only gossip_interrupt_raise.
 * pthread_cancel   never interrupts a call. Calls that may block or are typically made in a loop
 *                  are cancellation points on entry.
 *
 *
 * Freeing a handle that is in use
 * -------------------------------
 * If you free a queue, listener or packet receiver, calls that are blocked on it return CLOSED.
 * But a thread that is just entering a call would use freed memory. So close the object, join
 * the threads that use it, and then free it. Never free other handles while they are in use.
 *
 *
 * Callbacks or a queue
 * --------------------
 * A pool sends its events and questions either to a delegate, which is a struct of callbacks, or
 * to a queue that you poll. The order is the same. Use a queue if you have an event loop, or if
 * your code must not be called from foreign threads.
 *
 *                         delegate                      queue
 * set with                gossip_register_pool          gossip_pool_config_set_queue
 * runs on                 threads of the library        any of your threads
 * identifies the pool by  `user_data`                   tag and pool id
 * data is valid until     the callback returns          gossip_event_free
 * questions               those that aren't NULL        those in `asks`
 * answers                 the return value              gossip_event_reply_*, from any thread
 * default answer          after query_timeout_ms        the same, or when the event is freed
 * limit                   message_queue_depth           the arguments of gossip_queue_new
 * dropped events          notify_overflow               OVERFLOW
 * shutdown of the pool    notify_shutdown, destroy      SHUTDOWN
 *
 *
 * Event loops
 * -----------
 * gossip_queue_fd, gossip_listener_fd and gossip_packets_fd return level-triggered file
 * descriptors for poll(2), epoll or kqueue. When one is readable, make the matching call with a
 * timeout of 0. After a close it stays readable. Don't read, write or close it, and remove it
 * from your loop before you free its handle. It doesn't become readable for an item that goes to
 * a blocked thread.
 *
 * Use the _async functions in the loop. A thread that is blocked in a join can't answer the
 * questions of that join. examples/c/event_loop.c is a server that never blocks.
 */


#ifndef GOSSIP_H
#define GOSSIP_H

#include <stddef.h>
#include <stdint.h>

#define GOSSIP_VERSION_MAJOR 0
#define GOSSIP_VERSION_MINOR 3
#define GOSSIP_VERSION_PATCH 0

/* Marks results that must be checked. */
#if defined(__GNUC__)
#define GOSSIP_NODISCARD __attribute__((warn_unused_result))
#else
#define GOSSIP_NODISCARD
#endif

/* Marks exported functions. Programs that link libgossip.a define GOSSIP_STATIC. */
#if defined(_WIN32) && !defined(GOSSIP_STATIC)
#define GOSSIP_API __declspec(dllimport)
#elif defined(__GNUC__) && !defined(GOSSIP_STATIC)
#define GOSSIP_API __attribute__((visibility("default")))
#else
#define GOSSIP_API
#endif


// =================================================================================================
// Functions by group
// =================================================================================================

// Statuses and errors
//     gossip_status_name gossip_status_message gossip_status_is_retriable gossip_status_count
//     gossip_status_at gossip_error_code gossip_error_message gossip_error_os_errno
//     gossip_error_refusal gossip_error_field gossip_error_problem_count gossip_error_problem_at
//     gossip_error_free
// Versions
//     gossip_version_string gossip_version_number gossip_abi_version gossip_abi_check
// Addresses
//     gossip_addr_parse gossip_addr_format
// Node configuration
//     gossip_config_new gossip_config_set gossip_config_get gossip_config_free
//     gossip_config_key_count gossip_config_key_at
// Pool configuration
//     gossip_pool_config_new gossip_pool_config_further_pool gossip_pool_config_set
//     gossip_pool_config_get gossip_pool_config_add_key gossip_pool_config_set_queue
//     gossip_pool_config_set_queue_events gossip_pool_config_set_meta gossip_pool_config_set_label
//     gossip_pool_config_free gossip_pool_config_key_count gossip_pool_config_key_at
// Nodes
//     gossip_connect gossip_connect_config gossip_disconnect gossip_pool_node gossip_open
//     gossip_new gossip_start gossip_stop_accepting gossip_leave gossip_shutdown gossip_free
//     gossip_is_running gossip_node_name gossip_local_addr gossip_local_addrs gossip_advertise_addr
//     gossip_udp_recv_buffer gossip_register_pool gossip_get_pool gossip_list_pools
//     gossip_new_with_sockets gossip_sockets_from_systemd
// Pools
//     gossip_pool_id gossip_pool_get_config gossip_pool_protocol_version gossip_pool_leave
//     gossip_pool_members gossip_pool_num_members gossip_pool_local_node
//     gossip_pool_leave_confirmed gossip_pool_leave_kept_map gossip_pool_health_score
//     gossip_pool_wall_clock gossip_pool_update_node gossip_pool_set_local_state
//     gossip_pool_set_ack_payload gossip_pool_forget gossip_pool_disable_tcp_pings_for
//     gossip_pool_shutdown gossip_pool_free
// Joining
//     gossip_pool_join gossip_pool_add_seeds gossip_pool_wait_ready gossip_pool_why_not_ready
//     gossip_joined_len gossip_joined_reached gossip_joined_untried gossip_joined_at
//     gossip_joined_free
// Members
//     gossip_members_len gossip_members_version gossip_members_get gossip_members_find
//     gossip_members_free gossip_member_clone gossip_member_name gossip_member_meta
//     gossip_member_addr_text gossip_member_addr gossip_member_state gossip_member_incarnation
//     gossip_member_versions gossip_state_name gossip_owners gossip_members_owners
// Sending messages and pings
//     gossip_pool_broadcast gossip_pool_broadcast_named gossip_pool_max_broadcast_size
//     gossip_pool_send_best_effort gossip_pool_send_to_address gossip_pool_send_best_effort_to
//     gossip_pool_send_reliable gossip_pool_send_reliable_to gossip_pool_ping gossip_pool_ping_to
// Received messages
//     gossip_message_from gossip_message_sender_name gossip_message_pool_id
//     gossip_message_is_reliable gossip_message_is_encrypted gossip_message_received_ns
//     gossip_message_origin_name gossip_message_broadcast_name gossip_message_origin
// Requests
//     gossip_pool_request gossip_pool_request_async gossip_pool_request_first
//     gossip_pool_request_first_async gossip_pool_serve
// Services
//     gossip_pool_serve_with gossip_pool_servers gossip_pool_call gossip_pool_call_async
//     gossip_pool_request_all
// Publish and subscribe
//     gossip_pool_publish gossip_pool_publish_async gossip_pool_subscribe
//     gossip_pool_subscribe_async gossip_pool_unsubscribe gossip_subscription_new
//     gossip_subscription_free
// Headers
//     gossip_pool_with_headers gossip_event_header gossip_event_header_at
// The shared map
//     gossip_pool_put gossip_pool_put_many gossip_pool_remove_many gossip_pool_get
//     gossip_pool_entries gossip_pool_each gossip_pool_map_is_complete gossip_entries_len
//     gossip_entries_get gossip_entries_free gossip_entry_key gossip_entry_value
//     gossip_entry_writer gossip_entry_is_own gossip_entry_written_ns gossip_entry_expires_ns
// Callbacks
//     gossip_delegate_init gossip_callback_failed gossip_buffer_append gossip_buffer_clear
//     gossip_buffer_len gossip_buffer_limit
// Event queues
//     gossip_queue_new gossip_queue_fd gossip_queue_set_wake_fd gossip_queue_poll
//     gossip_queue_poll_batch gossip_queue_stats gossip_queue_close gossip_queue_free
// Events
//     gossip_event_type_name gossip_event_type gossip_event_pool_id gossip_event_tag
//     gossip_event_member gossip_event_other_member gossip_event_members
//     gossip_event_migration_kind gossip_event_step gossip_event_data gossip_event_topic
//     gossip_event_subject gossip_event_sender_name gossip_event_from gossip_event_is_reliable
//     gossip_event_message gossip_event_is_join gossip_event_state_sender gossip_event_rtt_ns
//     gossip_event_dropped gossip_event_returned gossip_event_missing gossip_event_joined
//     gossip_event_entry gossip_event_record gossip_event_free gossip_event_deadline_ms
//     gossip_event_reply_verdict gossip_event_reply_bytes gossip_event_reject
//     gossip_event_set_running gossip_event_decline
// Asynchronous calls
//     gossip_pool_join_async gossip_pool_wait_ready_async gossip_pool_leave_async
//     gossip_pool_update_node_async gossip_pool_send_reliable_async
//     gossip_pool_send_best_effort_async gossip_pool_ping_async gossip_pool_dial_async
//     gossip_pool_doctor_async gossip_pool_all_metrics_async gossip_pool_migrate_async
//     gossip_queue_cancel gossip_event_result gossip_event_result_at gossip_event_delivery
//     gossip_event_readiness gossip_event_take_fd gossip_event_diagnosis gossip_event_migration
// Interrupting blocked calls
//     gossip_interrupt_new gossip_interrupt_attach gossip_interrupt_raise gossip_interrupt_free
// Keys and labels
//     gossip_pool_keyring_add gossip_pool_keyring_use gossip_pool_keyring_remove
//     gossip_pool_keyring_list gossip_pool_set_gossip_verify gossip_pool_accept_label
//     gossip_pool_speak_label gossip_pool_require_label gossip_pool_rotate_key gossip_pool_migrate
//     gossip_migration_text gossip_migration_count gossip_migration_at gossip_migration_free
// Your own TCP protocols
//     gossip_listen gossip_listen_tcp gossip_listen_prefix gossip_listener_set_backlog
//     gossip_listener_accept gossip_listener_fd gossip_listener_kind gossip_listener_name
//     gossip_listener_local_addrs gossip_listener_stats gossip_listener_close gossip_listener_free
//     gossip_listeners gossip_listeners_len gossip_listeners_at gossip_listeners_free gossip_dial
//     gossip_pool_dial
// Your own UDP protocols
//     gossip_packets gossip_packets_recv gossip_packets_send gossip_packets_fd
//     gossip_packets_local_addrs gossip_packets_stats gossip_packets_close gossip_packets_free
// Troubleshooting
//     gossip_pool_explain gossip_pool_doctor gossip_explanation_text gossip_explanation_member
//     gossip_explanation_path gossip_explanation_times gossip_explanation_accuser_count
//     gossip_explanation_accuser_at gossip_explanation_free gossip_diagnosis_text
//     gossip_diagnosis_is_healthy gossip_diagnosis_finding_count gossip_diagnosis_finding_at
//     gossip_diagnosis_check_count gossip_diagnosis_check_at gossip_diagnosis_free
// Counters and metrics
//     gossip_stats gossip_pool_stats gossip_metrics_text gossip_pool_metrics_text
//     gossip_pool_host_metrics gossip_pool_all_metrics gossip_stats_len gossip_stats_at
//     gossip_stats_find gossip_stats_free
// Logging
//     gossip_set_log gossip_log_stats gossip_set_log_queue gossip_log_level_name
//     gossip_record_level gossip_record_target gossip_record_message gossip_record_fields
//     gossip_record_pool gossip_record_time_ns

// =================================================================================================
// Constants and types
// =================================================================================================

/// The status codes. The numbers never change and are never reused.
/// "Retriable" means that the same call may succeed later; see `gossip_status_is_retriable`.
typedef enum {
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
} gossip_status_code_t;

/// The version of the binary interface. It increases when programs must be recompiled, but not when
/// functions or status codes are added.
typedef enum {
    /// The number for `gossip_abi_check`.
    GOSSIP_ABI_VERSION = 1,
} gossip_abi_t;

/// Sizes for your arrays.
typedef enum {
    /// Enough for any address as a string, including the NUL.
    GOSSIP_ADDR_TEXT_SIZE = 64,
    /// The maximum size of a node's metadata, in bytes.
    GOSSIP_META_MAX = 512,
    /// The maximum size of an encryption key, in bytes.
    GOSSIP_KEY_MAX = 32,
    /// The maximum size of a label, in bytes.
    GOSSIP_LABEL_MAX = 255,
} gossip_size_t;

/// The type of a setting, as `gossip_config_key_at` returns it.
typedef enum {
    /// `true` or `false`.
    GOSSIP_KEY_FLAG = 0,
    /// A whole number. Bytes may have a unit, as in `64MiB`.
    GOSSIP_KEY_COUNT = 1,
    /// A whole number of milliseconds, or a duration such as `5s`; the name ends in `_ms`.
    GOSSIP_KEY_DURATION = 2,
    /// A string.
    GOSSIP_KEY_TEXT = 3,
    /// Several values separated by commas.
    GOSSIP_KEY_LIST = 4,
} gossip_key_kind_t;

/// memberlist's presets.
typedef enum {
    /// The same as LAN.
    GOSSIP_PRESET_DEFAULT = 0,
    /// A local network.
    GOSSIP_PRESET_LAN = 1,
    /// A wide-area network: longer intervals and timeouts.
    GOSSIP_PRESET_WAN = 2,
    /// A single machine: short intervals and timeouts.
    GOSSIP_PRESET_LOCAL = 3,
} gossip_preset_t;

/// The states of a member, as in memberlist.
typedef enum {
    /// It responds to pings, as far as this node knows.
    GOSSIP_STATE_ALIVE = 0,
    /// It has failed a probe, and will be declared dead unless it refutes that in time.
    GOSSIP_STATE_SUSPECT = 1,
    /// It was declared dead.
    GOSSIP_STATE_DEAD = 2,
    /// It has left.
    GOSSIP_STATE_LEFT = 3,
} gossip_state_t;

/// The network path to a member, according to the probes.
typedef enum {
    /// The member hasn't been probed yet.
    GOSSIP_PATH_UNKNOWN = 0,
    /// Datagrams arrive in both directions.
    GOSSIP_PATH_DIRECT = 1,
    /// Acks arrive later than `probe_timeout_ms`.
    GOSSIP_PATH_SLOW = 2,
    /// The member's datagrams arrive, but it doesn't respond to this node's.
    GOSSIP_PATH_ONE_WAY = 3,
    /// Other members reach the member, but this node doesn't.
    GOSSIP_PATH_RELAYED = 4,
    /// TCP works, but UDP doesn't.
    GOSSIP_PATH_STREAM_ONLY = 5,
    /// Nothing gets through.
    GOSSIP_PATH_CUT = 6,
} gossip_path_t;

/// The result of one check in a diagnosis.
typedef enum {
    /// The check passed.
    GOSSIP_CHECK_OK = 0,
    /// The check failed.
    GOSSIP_CHECK_FAILED = 1,
    /// The check was inconclusive.
    GOSSIP_CHECK_UNKNOWN = 2,
} gossip_check_t;

/// The conclusions of a diagnosis. The numbers never change; later versions may add more.
typedef enum {
    /// No check found a problem.
    GOSSIP_FINDING_HEALTHY = 0,
    /// The local operating system refuses to send datagrams to the peer.
    GOSSIP_FINDING_CANNOT_SEND = 1,
    /// The peer responds neither to this node nor to the members that pinged it on request.
    GOSSIP_FINDING_UNREACHABLE = 2,
    /// Other members don't respond to this node either.
    GOSSIP_FINDING_CUT_OFF = 3,
    /// The host answers, but nothing listens on that port.
    GOSSIP_FINDING_NOT_LISTENING = 4,
    /// The peer is reachable, but this node can't open a TCP connection to it.
    GOSSIP_FINDING_TCP_OUT_BLOCKED = 5,
    /// A TCP connection is made, but nothing responds on it.
    GOSSIP_FINDING_TCP_SILENT = 6,
    /// Datagrams to the peer are lost, but datagrams from it arrive.
    GOSSIP_FINDING_UDP_OUT_BLOCKED = 7,
    /// Datagrams are lost in at least one direction.
    GOSSIP_FINDING_UDP_BLOCKED = 8,
    /// No member responds to this node's datagrams, so UDP is blocked locally.
    GOSSIP_FINDING_UDP_BLOCKED_HERE = 9,
    /// Some small datagrams are lost.
    GOSSIP_FINDING_UDP_LOSSY = 10,
    /// Small datagrams arrive, but full-size datagrams don't: the path MTU is too small.
    GOSSIP_FINDING_LARGE_DATAGRAMS_LOST = 11,
    /// The peer doesn't use this pool's label.
    GOSSIP_FINDING_LABEL_MISMATCH = 12,
    /// The peer closes the connection without a response: it has another label, pool id or framing.
    GOSSIP_FINDING_OTHER_POOL = 13,
    /// One side encrypts with a key that the other doesn't have.
    GOSSIP_FINDING_KEY_MISMATCH = 14,
    /// The peer encrypts, but this pool doesn't.
    GOSSIP_FINDING_KEYS_MISSING_HERE = 15,
    /// This pool encrypts, but the peer doesn't.
    GOSSIP_FINDING_KEYS_MISSING_THERE = 16,
    /// Another protocol answers at the address.
    GOSSIP_FINDING_NOT_MEMBERLIST = 17,
    /// The node at the address has a different name.
    GOSSIP_FINDING_OTHER_NAME = 18,
    /// The peer and this node have no protocol version in common.
    GOSSIP_FINDING_VERSION_MISMATCH = 19,
    /// The peer's datagrams arrive, but can't be decoded.
    GOSSIP_FINDING_DATAGRAMS_REFUSED = 20,
    /// The peer's address is outside `cidrs_allowed`.
    GOSSIP_FINDING_NOT_ALLOWED = 21,
    /// The peer responds, but doesn't list this node as a member.
    GOSSIP_FINDING_NOT_LISTED = 22,
    /// This host no longer has its advertised address.
    GOSSIP_FINDING_ADDRESS_LOST = 23,
    /// This node has no watch (an idle TCP connection that reveals a crash), so only probes find
    /// crashes.
    GOSSIP_FINDING_NO_WATCH = 24,
    /// A topic of the peer is stuck, failing, late or overloaded.
    GOSSIP_FINDING_TOPIC_TROUBLE = 25,
    /// Requests or reliable messages from this node to the peer keep failing.
    GOSSIP_FINDING_CALLS_FAIL = 26,
    /// The peer's own calls to some members keep failing.
    GOSSIP_FINDING_ITS_CALLS_FAIL = 27,
    /// Short TCP messages pass, but full segments don't. The likely cause is the path's MTU.
    GOSSIP_FINDING_LARGE_SEGMENTS_LOST = 28,
    /// The peer responds at the target, but not at the address that it advertises.
    GOSSIP_FINDING_ADVERTISED_UNREACHABLE = 29,
    /// The peer responds at the target, but not on its own port.
    GOSSIP_FINDING_PORT_UNREACHABLE = 30,
} gossip_finding_t;

/// The return value of `local_state`.
typedef enum {
    /// The callback failed.
    GOSSIP_CB_FAILED = 0,
    /// The buffer holds the answer, which may be empty.
    GOSSIP_CB_DONE = 1,
} gossip_cb_t;

/// The answer to a yes-or-no question. 0 means that the callback failed.
typedef enum {
    /// Yes.
    GOSSIP_VERDICT_ACCEPT = 1,
    /// No.
    GOSSIP_VERDICT_REJECT = 2,
} gossip_verdict_t;

/// How the arrival of a reliable message was confirmed.
typedef enum {
    /// The receiver has acknowledged it: its callback has returned, or its queue holds it.
    GOSSIP_DELIVERY_ACKNOWLEDGED = 1,
    /// The receiver closed the connection normally after the message. Go nodes do this instead of
    /// acknowledging, once their delegate has returned.
    GOSSIP_DELIVERY_CLOSED = 2,
} gossip_delivery_t;

/// How `gossip_pool_wait_ready` has ended.
typedef enum {
    /// The node has joined another member, and has loaded the shared map if the pool has one.
    GOSSIP_READINESS_JOINED = 1,
    /// The node has no sign of another member. It is the first to start, or can't reach its seeds.
    GOSSIP_READINESS_ALONE = 2,
    /// Other members refuse the node, it hasn't loaded their map, or it lists fewer than `min_members`.
    /// Wait again.
    GOSSIP_READINESS_INCOMPLETE = 3,
} gossip_readiness_t;

/// The kinds of migration.
typedef enum {
    /// Changes the key of an encrypted pool. The new key, of 16, 24 or 32 bytes, is sent encrypted
    /// to the members that don't have it.
    GOSSIP_MIGRATION_KEY = 1,
    /// Turns encryption on. Every member must already have the key, with `gossip_verify_incoming`
    /// and `gossip_verify_outgoing` off.
    GOSSIP_MIGRATION_ENCRYPTION = 2,
    /// Changes or removes the label, which has at most 255 bytes.
    GOSSIP_MIGRATION_LABEL = 3,
} gossip_migration_kind_t;

/// The steps of a migration. All members complete a step before the next begins.
typedef enum {
    /// Members accept the new key or label as well as the old one.
    GOSSIP_STEP_ACCEPT = 1,
    /// Members send with the new key or label, and still accept the old one.
    GOSSIP_STEP_SPEAK = 2,
    /// Members no longer accept the old key or label.
    GOSSIP_STEP_REQUIRE = 3,
} gossip_step_t;

/// The options of a migration. Combine them with `|`.
typedef enum {
    /// Skip members that don't accept migration requests, such as Go nodes. An operator must
    /// migrate them by hand.
    GOSSIP_MIGRATION_BY_HAND = 1,
    /// Skip lost members, although they may return with the old key or label.
    GOSSIP_MIGRATION_WITHOUT_LOST = 2,
    /// Never send the new key. Use it with GOSSIP_MIGRATION_KEY if the old key may have leaked. If
    /// members lack the new key, nothing changes and the error lists them. With
    /// GOSSIP_MIGRATION_BY_HAND they are skipped instead, which locks them out.
    GOSSIP_MIGRATION_NEVER_SEND = 4,
    /// Skip only the lost members whose crash was proved. Those that may be behind a network
    /// partition still block the migration. It can't be used with GOSSIP_MIGRATION_LABEL.
    GOSSIP_MIGRATION_WITHOUT_CRASHED = 8,
} gossip_migration_flag_t;

/// The lists of members in a migration report.
typedef enum {
    /// Members that completed the last step, including this node.
    GOSSIP_MIGRATION_MEMBERS = 1,
    /// Members that were skipped because they don't accept migration requests.
    GOSSIP_MIGRATION_MANUAL = 2,
    /// Lost members that were skipped. They can't rejoin with their old configuration.
    GOSSIP_MIGRATION_LOST = 3,
} gossip_migration_part_t;

/// The mode of a socket that the library returns.
typedef enum {
    /// Blocking, as after `accept(2)`.
    GOSSIP_FD_BLOCKING = 0,
    /// Non-blocking, for event loops.
    GOSSIP_FD_NONBLOCK = 1,
} gossip_fd_flag_t;

/// The connections that a listener receives.
typedef enum {
    /// All that don't belong to a pool or another listener: `gossip_listen_tcp`.
    GOSSIP_LISTENER_NATIVE = 0,
    /// Those that begin with a two-byte id: `gossip_listen`.
    GOSSIP_LISTENER_ID = 1,
    /// Those that begin with certain bytes: `gossip_listen_prefix`.
    GOSSIP_LISTENER_PREFIX = 2,
} gossip_listener_kind_t;

/// A special listener id for `gossip_dial`.
typedef enum {
    /// Send no id. Use it for the native listener, prefix listeners and ordinary servers.
    GOSSIP_DIAL_NATIVE = -1,
} gossip_dial_t;

/// The log levels. Each includes those before it.
typedef enum {
    /// Nothing.
    GOSSIP_LOG_OFF = 0,
    /// A callback, a pool or the node has failed.
    GOSSIP_LOG_ERROR = 1,
    /// An operator should act, and the field `hint` says how. Each warning is logged at most once a
    /// minute.
    GOSSIP_LOG_WARN = 2,
    /// The life cycle of the node and its pools.
    GOSSIP_LOG_INFO = 3,
    /// Each event: a member joined, a message was refused.
    GOSSIP_LOG_DEBUG = 4,
    /// Each packet.
    GOSSIP_LOG_TRACE = 5,
} gossip_log_level_t;

/// The questions that a pool sends to its queue. Combine them with `|`.
typedef enum {
    /// No questions: the pool sends the state that you have set, and admits every node.
    GOSSIP_ASK_NOTHING = 0,
    /// Ask for the state for each push/pull.
    GOSSIP_ASK_LOCAL_STATE = 1,
    /// Ask whether the members received in a join may be merged.
    GOSSIP_ASK_MERGE = 2,
    /// Ask whether a new or changed node may be a member.
    GOSSIP_ASK_ALIVE = 4,
    /// Ask whether a member that doesn't respond over UDP may be pinged over TCP.
    GOSSIP_ASK_TCP_PING = 8,
} gossip_ask_t;

/// The types of events. A name such as `member` stands for the getter `gossip_event_member`. The
/// numbers never change; ignore types that you don't know.
typedef enum {
    /// The result of `gossip_event_type` for NULL.
    GOSSIP_EVENT_NONE = 0,
    /// `member` has joined or rejoined. Also sent for this node when it starts.
    GOSSIP_EVENT_JOIN = 1,
    /// `member` has left or was declared dead. Its state says which.
    GOSSIP_EVENT_LEAVE = 2,
    /// `member` has changed its metadata, or is this node and has changed its address.
    GOSSIP_EVENT_UPDATE = 3,
    /// The node `other_member` claims the name of `member`, and was refused.
    GOSSIP_EVENT_CONFLICT = 4,
    /// A message or broadcast has arrived: `data`, `from`, `is_reliable`, `message`.
    GOSSIP_EVENT_MESSAGE = 5,
    /// The state of another node has arrived: `data`, `is_join`, `state_sender`.
    GOSSIP_EVENT_REMOTE_STATE = 6,
    /// `member` has acknowledged a direct probe: `rtt_ns`, and its ack payload as `data`.
    GOSSIP_EVENT_PING_COMPLETE = 7,
    /// `dropped` events were dropped since the last OVERFLOW, because the queue was full. This
    /// event has no pool. Membership changes are never dropped.
    GOSSIP_EVENT_OVERFLOW = 8,
    /// The pool has been shut down. Only results of calls and log records may follow.
    GOSSIP_EVENT_SHUTDOWN = 9,
    /// The pool needs your state for a push/pull: `is_join`. Answer with
    /// `gossip_event_reply_bytes`. The default is the state of `gossip_pool_set_local_state`.
    GOSSIP_EVENT_ASK_LOCAL_STATE = 10,
    /// May a join merge these `members`? Answer with `gossip_event_reply_verdict`. The default is
    /// no.
    GOSSIP_EVENT_ASK_MERGE = 11,
    /// May `member` be in the pool? Answer with `gossip_event_reply_verdict`. The default is no.
    GOSSIP_EVENT_ASK_ALIVE = 12,
    /// May the member named `data`, which doesn't respond over UDP, be pinged over TCP? Answer with
    /// `gossip_event_reply_verdict`. The default is yes.
    GOSSIP_EVENT_ASK_TCP_PING = 13,
    /// This node can't reach any other member or seed. It keeps trying. A full queue keeps the
    /// latest ISOLATED or HEALED.
    GOSSIP_EVENT_ISOLATED = 14,
    /// This node is no longer isolated, or lost members are back: `returned`, `missing`.
    GOSSIP_EVENT_HEALED = 15,
    /// The member named `data` has changed this node's keys, encryption or label: `migration_kind`,
    /// `step`. A pool with a `key_file` has already saved its keys. Save any other change for the next
    /// start. A full queue keeps the latest.
    GOSSIP_EVENT_MIGRATED = 16,
    /// The first attempt after `gossip_pool_add_seeds` has finished: `joined`. Never dropped.
    GOSSIP_EVENT_SEEDS_TRIED = 17,
    /// A node has logged a `record`. Only sent after `gossip_set_log_queue`.
    GOSSIP_EVENT_LOG = 18,
    /// This node may have missed broadcasts, for example in a long pause, and no member stores them
    /// any more. Fetch the data that you keep up to date with broadcasts. Never dropped.
    GOSSIP_EVENT_BROADCASTS_LOST = 19,
    /// An asynchronous call has finished: `tag`, `result`. Never dropped.
    GOSSIP_EVENT_RESULT = 20,
    /// The process of `member` was restarted, so it has lost its state. Only members that run this
    /// library are recognised. Never dropped.
    GOSSIP_EVENT_RESTART = 21,
    /// `member` has become suspect. Off by default: see `gossip_pool_config_set_queue_events`.
    GOSSIP_EVENT_SUSPECT = 22,
    /// The broadcast queue has room again after it refused a broadcast. Never dropped.
    GOSSIP_EVENT_BROADCAST_ROOM = 23,
    /// An `entry` of the shared map was written or is gone. If `entry` is NULL, read the whole map.
    /// The first ENTRY event is of this kind, and comes when the node has loaded the map. Another
    /// comes whenever ENTRY events were dropped.
    GOSSIP_EVENT_ENTRY = 24,
    /// Other members had declared this node dead while it was paused or cut off. Drop any data that
    /// they may have taken over. Never dropped.
    GOSSIP_EVENT_DECLARED_DEAD = 25,
    /// A request for a topic of `gossip_pool_serve` has arrived: `topic`, `data`, `message`,
    /// `deadline_ms`. Answer it once, from any thread, with `gossip_event_reply_bytes` or
    /// `gossip_event_reply_verdict`. Freeing it unanswered fails the request.
    GOSSIP_EVENT_REQUEST = 26,
    /// A server of some topic has come, gone or restarted, so call `gossip_pool_servers` again. Never
    /// dropped. The queues of `gossip_connect` and `gossip_open` receive it. For other queues, turn it
    /// on with `gossip_pool_config_set_queue_events`.
    GOSSIP_EVENT_SERVERS = 27,
    /// A publication for the subscription with `tag` has arrived: `subject`, `data`, `sender_name`,
    /// `header`.
    GOSSIP_EVENT_PUBLICATION = 28,
    /// The subscription with `tag` may have missed publications. It continues, so fetch the data that
    /// you keep up to date with it. Never dropped.
    GOSSIP_EVENT_PUBLICATIONS_LOST = 29,
} gossip_event_type_t;

/// The limits of the shared map.
typedef enum {
    /// The maximum size of a key in bytes, without the NUL.
    GOSSIP_MAP_KEY_MAX = 255,
    /// The maximum size of a value in bytes.
    GOSSIP_MAP_VALUE_MAX = 1048576,
} gossip_map_limit_t;

/// Who may write an entry of the shared map.
typedef enum {
    /// Any member may replace or delete it.
    GOSSIP_PUT_SHARED = 0,
    /// It belongs to this member, and disappears when the member leaves, fails or restarts. Each
    /// member can have its own entry for the same key.
    GOSSIP_PUT_OWN = 1,
} gossip_put_t;

/// The limits of requests.
typedef enum {
    /// The maximum size of a topic in bytes, without the NUL.
    GOSSIP_TOPIC_MAX = 255,
    /// The maximum size of a request or a reply in bytes.
    GOSSIP_REQUEST_MAX = 1048576,
    /// A `limit` for `gossip_pool_serve` that suits most programs.
    GOSSIP_SERVE_LIMIT = 1024,
} gossip_request_limit_t;

/// The limits of publications.
typedef enum {
    /// The maximum size of a subject in bytes, without the NUL.
    GOSSIP_SUBJECT_MAX = 255,
    /// The maximum size of a publication's data in bytes.
    GOSSIP_PUBLICATION_MAX = 1048576,
} gossip_publication_limit_t;

/// The limits of headers.
typedef enum {
    /// The maximum number of headers of a request or publication.
    GOSSIP_HEADERS_MAX = 64,
    /// The maximum size of all their names and values in bytes, without the NULs.
    GOSSIP_HEADERS_SIZE_MAX = 16384,
} gossip_header_limit_t;

/// Why a reliable message or a request was not taken. Later versions may add reasons.
typedef enum {
    /// The status isn't NOT_TAKEN.
    GOSSIP_REFUSAL_NONE = 0,
    /// The receiver's queue is full, or your requests or replies there have used up their share of memory.
    GOSSIP_REFUSAL_QUEUE_FULL = 1,
    /// The receiver's pool has no callback and no open queue for messages.
    GOSSIP_REFUSAL_UNHEARD = 2,
    /// The receiver's callback for the message has failed.
    GOSSIP_REFUSAL_FAILED = 3,
    /// The member doesn't serve the topic, or has stopped serving it.
    GOSSIP_REFUSAL_UNKNOWN_TOPIC = 4,
    /// The topic has `limit` unfinished requests, or is overloaded and can't answer this one in time.
    GOSSIP_REFUSAL_TOPIC_FULL = 5,
    /// The member is leaving or shutting down.
    GOSSIP_REFUSAL_LEAVING = 6,
    /// No live member has this name or address.
    GOSSIP_REFUSAL_NO_MEMBER = 7,
    /// The member doesn't support requests, for example because it is a Go node.
    GOSSIP_REFUSAL_UNSUPPORTED = 8,
    /// No connection to the member could be opened, or the member died before the request was sent.
    GOSSIP_REFUSAL_UNREACHABLE = 9,
    /// The timeout expired before the call was sent or begun, or the member has declared your node dead.
    GOSSIP_REFUSAL_EXPIRED = 10,
    /// At your own node, the requests to this member and topic have used up their share of memory.
    GOSSIP_REFUSAL_BACKLOG = 11,
    /// The handler has declined the request.
    GOSSIP_REFUSAL_DECLINED = 12,
    /// The receiver gave a reason that this version doesn't know.
    GOSSIP_REFUSAL_OTHER = 13,
    /// Another node has the address of the member.
    GOSSIP_REFUSAL_OTHER_NAME = 14,
    /// No member served the topic before the timeout of a call by topic expired.
    GOSSIP_REFUSAL_NO_SERVER = 15,
} gossip_refusal_t;

/// A buffer for the answer of a callback. It is valid until the callback returns.
typedef struct gossip_buffer_t gossip_buffer_t;

/// The configuration of a node: name, address, port and limits. It isn't thread-safe. `gossip_new`
/// copies it.
typedef struct gossip_config_t gossip_config_t;

/// The result of `gossip_pool_doctor`. It is immutable.
typedef struct gossip_diagnosis_t gossip_diagnosis_t;

/// A list of entries of the shared map. It is immutable and thread-safe.
typedef struct gossip_entries_t gossip_entries_t;

/// An entry of the shared map. It is valid as long as its list or event, or until its callback
/// returns.
typedef struct gossip_entry_t gossip_entry_t;

/// The details of a failed call. It is immutable. Free it with `gossip_error_free`.
typedef struct gossip_error_t gossip_error_t;

/// An event from a queue. It is thread-safe. The pointers that its getters return are valid until
/// it is freed.
typedef struct gossip_event_t gossip_event_t;

/// The reasons for the state of a member. It is immutable.
typedef struct gossip_explanation_t gossip_explanation_t;

/// Cancels calls that are blocked in other threads, for example when a user cancels a query. Create
/// one for each query, attach it to the query's thread, and raise it from anywhere.
typedef struct gossip_interrupt_t gossip_interrupt_t;

/// The result of a join for each address. It is immutable.
typedef struct gossip_joined_t gossip_joined_t;

/// Receives the TCP connections of one of your own protocols.
typedef struct gossip_listener_t gossip_listener_t;

/// A snapshot of a node's listeners and their counters. It is immutable.
typedef struct gossip_listeners_t gossip_listeners_t;

/// A member. It is valid as long as its snapshot or event, or until its callback returns.
typedef struct gossip_member_t gossip_member_t;

/// A snapshot of the members of a pool. It is immutable and thread-safe. Its members are valid
/// until it is freed.
typedef struct gossip_members_t gossip_members_t;

/// The details of a received message. It is valid until its callback returns or its event is freed.
typedef struct gossip_message_t gossip_message_t;

/// The report of a successful migration. It is immutable.
typedef struct gossip_migration_t gossip_migration_t;

/// Receives the datagrams that aren't gossip, and sends from the shared port.
typedef struct gossip_packets_t gossip_packets_t;

/// The configuration of a pool. It isn't thread-safe. `gossip_register_pool` copies it.
typedef struct gossip_pool_config_t gossip_pool_config_t;

/// A handle for a pool. A pool can have several handles, and freeing them doesn't stop it. It runs
/// until `gossip_pool_shutdown` or the shutdown of its node.
typedef struct gossip_pool_t gossip_pool_t;

/// A bounded event queue for any number of pools and nodes. Connect a pool to it with
/// `gossip_pool_config_set_queue`.
///
/// When it is full, messages, states, conflicts, pings and questions are dropped, and an OVERFLOW
/// event reports how many. Membership changes are never lost, but several about one member may be
/// merged into the latest. Requests are limited by `gossip_pool_serve` instead, and publications
/// by `gossip_pool_subscribe`.
typedef struct gossip_queue_t gossip_queue_t;

/// A log record. It is valid until the log callback returns or, if it comes from an event, until
/// the event is freed.
typedef struct gossip_record_t gossip_record_t;

/// A snapshot of named counters. It is immutable.
typedef struct gossip_stats_t gossip_stats_t;

/// A subscription that ends when you free it: see `gossip_subscription_new`.
typedef struct gossip_subscription_t gossip_subscription_t;

/// A node: one TCP and UDP port, shared by up to 256 pools and your own listeners. Its life cycle
/// is `gossip_new`, `gossip_start`, `gossip_leave`, `gossip_shutdown`, `gossip_free`.
typedef struct gossip_t gossip_t;

/// The result of a call: a `gossip_status_code_t`, where 0 is success. Treat unknown codes as
/// failures, because later versions may add more.
typedef int32_t gossip_status_t;

/// An IP address and a port. The layout is fixed at 32 bytes.
typedef struct gossip_addr_t {
    /// 4 for IPv4, 6 for IPv6.
    uint16_t family;
    /// The port, in host byte order.
    uint16_t port;
    /// The interface of a link-local IPv6 address; otherwise 0.
    uint32_t scope_id;
    /// The address, in network byte order. IPv4 uses the first four bytes.
    uint8_t ip[16];
    /// Zero.
    uint8_t reserved[8];
} gossip_addr_t;

/// The callbacks of a pool. `gossip_register_pool` copies the struct. Set `struct_size`; every
/// other field may be NULL. Later versions only append fields.
///
/// Callbacks run on threads of the library, with no lock held, and may call any function of this
/// header. Only a shutdown that would wait for the calling callback is refused, with DEADLOCK. A
/// slow callback delays only the later callbacks of its pool. Arguments are valid until the
/// callback returns. Callbacks must not unwind: in C++, catch all exceptions and call
/// `gossip_callback_failed`.
///
/// Notifications run one at a time, in the order of the events. The four questions (`local_state`,
/// `notify_merge`, `notify_alive` and `allow_tcp_ping`) run on another thread, and must answer
/// within `query_timeout_ms`. The answer 0 means that the callback failed, because many languages
/// return 0 when a callback throws.
typedef struct gossip_delegate_t {
    /// `sizeof(gossip_delegate_t)`. It must cover at least the first three fields, up to and
    /// including `destroy`, and must not end inside a field.
    size_t struct_size;
    /// The first argument of every callback. The library doesn't dereference it.
    void *user_data;
    /// Called exactly once, after the last callback has returned. It is also called if
    /// `gossip_register_pool` fails, unless `struct_size` is invalid.
    void (*destroy)(void *user_data);
    /// A member has joined or rejoined. Also called for this node when it starts.
    void (*notify_join)(void *user_data, const gossip_member_t *member);
    /// A member has left or was declared dead. Its state says which.
    void (*notify_leave)(void *user_data, const gossip_member_t *member);
    /// A member has changed its metadata, or this node its own address.
    void (*notify_update)(void *user_data, const gossip_member_t *member);
    /// The node `other` claims the name of `existing`, and was refused.
    void (*notify_conflict)(void *user_data,
                            const gossip_member_t *existing,
                            const gossip_member_t *other);
    /// A message or broadcast has arrived. `message` has its sender and other details.
    void (*notify_msg)(void *user_data,
                       const uint8_t *data,
                       size_t len,
                       const gossip_message_t *message);
    /// The state of another node has arrived. `join` is 1 if it came with a join.
    void (*merge_remote_state)(void *user_data, const uint8_t *data, size_t len, int32_t join);
    /// `member` has acknowledged a direct probe, with this ack payload.
    void (*notify_ping_complete)(void *user_data,
                                 const gossip_member_t *member,
                                 int64_t rtt_ns,
                                 const uint8_t *payload,
                                 size_t len);
    /// `dropped` events were dropped because the callbacks didn't keep up (`message_queue_depth`).
    /// Membership changes are never dropped.
    void (*notify_overflow)(void *user_data, uint64_t dropped);
    /// The pool has been shut down. Only `destroy` follows.
    void (*notify_shutdown)(void *user_data);
    /// Appends the state for a push/pull to `out`, and returns `GOSSIP_CB_DONE`. If it returns
    /// anything else or is late, the state of `gossip_pool_set_local_state` is sent.
    int32_t (*local_state)(void *user_data, int32_t join, gossip_buffer_t *out);
    /// Decides whether to merge these members in a join. Returns a `gossip_verdict_t`, and may
    /// write a `reason` for the log. Any other answer, or a late one, rejects them.
    int32_t (*notify_merge)(void *user_data,
                            const gossip_members_t *members,
                            gossip_buffer_t *reason);
    /// Decides whether a new or changed node may be a member. Returns a `gossip_verdict_t`, and may
    /// write a `reason` for the log. Any other answer, or a late one, rejects it.
    int32_t (*notify_alive)(void *user_data, const gossip_member_t *member, gossip_buffer_t *reason);
    /// Decides whether a member that doesn't respond over UDP may be pinged over TCP. Returns a
    /// `gossip_verdict_t`. Any other answer, or a late one, allows it.
    int32_t (*allow_tcp_ping)(void *user_data, const char *name, size_t len);
    /// This node can't reach any other member or seed. It keeps trying.
    void (*notify_isolated)(void *user_data);
    /// This node is no longer isolated, or `returned` lost members are back. `missing` members are
    /// still lost.
    void (*notify_healed)(void *user_data, size_t returned, size_t missing);
    /// The member `by` has changed this node's keys, encryption or label. `kind` is a
    /// `gossip_migration_kind_t` and `step` a `gossip_step_t`. A pool with a `key_file` has already
    /// saved its keys. Save any other change yourself, or the node can't rejoin after a restart.
    void (*notify_migrated)(void *user_data, int32_t kind, int32_t step, const char *by);
    /// The process of a member was restarted, so it has lost its state. Only members that run this
    /// library are recognised.
    void (*notify_restart)(void *user_data, const gossip_member_t *member);
    /// A member has become suspect.
    void (*notify_suspect)(void *user_data, const gossip_member_t *member);
    /// The broadcast queue has room again after it refused a broadcast.
    void (*notify_broadcast_room)(void *user_data);
    /// This node may have missed broadcasts: see GOSSIP_EVENT_BROADCASTS_LOST.
    void (*notify_broadcasts_lost)(void *user_data);
    /// If set, it is called instead of `merge_remote_state`, and also receives the sender as
    /// `gossip_event_state_sender` returns it.
    void (*merge_remote_state_from)(void *user_data,
                                    const uint8_t *data,
                                    size_t len,
                                    int32_t join,
                                    const char *name,
                                    size_t name_len,
                                    const gossip_addr_t *addr);
    /// The shared map has changed. If `entry` is NULL, read the whole map: see GOSSIP_EVENT_ENTRY.
    void (*notify_entry)(void *user_data, const gossip_entry_t *entry);
    /// Other members had declared this node dead: see GOSSIP_EVENT_DECLARED_DEAD.
    void (*notify_declared_dead)(void *user_data);
    /// The servers of some topic have changed: see GOSSIP_EVENT_SERVERS.
    void (*notify_servers)(void *user_data);
} gossip_delegate_t;

/// A file descriptor.
typedef int gossip_fd_t;

/// Receives the log of a node, one record at a time.
typedef void (*gossip_log_cb_t)(void *user_data, const gossip_record_t *record);

/// Called when a member completes or blocks a `gossip_step_t`. `trouble` is NULL, or says why the
/// member blocks it. `done` of `total` members have completed the step.
typedef void (*gossip_progress_cb_t)(void *user_data,
                                     int32_t step,
                                     const char *member,
                                     const char *trouble,
                                     size_t done,
                                     size_t total);

/// Handles a GOSSIP_EVENT_REQUEST, which is valid until the handler returns.
typedef void (*gossip_handler_cb_t)(void *user_data, const gossip_event_t *request);

#ifdef __cplusplus
extern "C" {
#endif // __cplusplus

// =================================================================================================
// Statuses and errors
// =================================================================================================

/// Returns the name of a code, such as `GOSSIP_ERR_TIMEOUT`, or `GOSSIP_ERR_UNKNOWN`.
///
/// Memory: the string is static. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_status_name(gossip_status_t status);

/// Returns a short description of a code. The error object of a call has more details.
///
/// Memory: the string is static. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_status_message(gossip_status_t status);

/// Returns 1 if the same call may succeed later, for example after a timeout, and 0 otherwise. This
/// doesn't mean that the failed call had no effect: a request that timed out may have run.
///
/// Memory: none. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_status_is_retriable(gossip_status_t status);

/// Returns the number of status codes, for binding generators.
///
/// Memory: none. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_status_count(void);

/// Returns the code at `index`, from 0 to `gossip_status_count()` - 1.
///
/// Memory: `status` is written on success. Threads: any. Blocks: no.
/// Status: NOT_FOUND if `index` is out of range.
GOSSIP_API gossip_status_t gossip_status_at(size_t index, gossip_status_t *status);

/// Returns the status of the failed call, or OK for NULL.
///
/// Memory: borrows `error`. Threads: any. Blocks: no.
/// Status: that of the call.
GOSSIP_API gossip_status_t gossip_error_code(const gossip_error_t *error);

/// Returns a readable description of the error. Empty for NULL.
///
/// Memory: the string lives as long as `error`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_error_message(const gossip_error_t *error);

/// Returns the `errno` of the system call that failed, or 0 if none did.
///
/// Memory: borrows `error`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_error_os_errno(const gossip_error_t *error);

/// Returns the `gossip_refusal_t` of an error with the status NOT_TAKEN. Returns 0 for other errors
/// and for NULL.
///
/// Memory: borrows `error`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_error_refusal(const gossip_error_t *error);

/// Returns the configuration key or argument that caused the error, or an empty string.
///
/// Memory: the string lives as long as `error`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_error_field(const gossip_error_t *error);

/// Returns the number of problems that an error lists: one for each invalid configuration value,
/// each seed or address that a join didn't reach, or each member that blocks a migration. Returns 0
/// for other errors and for NULL.
///
/// Memory: borrows `error`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_error_problem_count(const gossip_error_t *error);

/// Returns the problem at `index` as three strings. Each out-parameter may be NULL.
///
/// For CONFIG they are the key (without `_ms`), its value (unless it is a secret) and the rule that
/// it breaks. For a join they are `seeds`, the seed or address, and the reason. For a migration
/// they are `members`, the member's name, and the reason.
///
/// Memory: the strings live as long as `error`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
GOSSIP_API
gossip_status_t gossip_error_problem_at(const gossip_error_t *error,
                                        size_t index,
                                        const char **field,
                                        const char **value,
                                        const char **rule);

/// Frees an error.
///
/// Memory: frees `error` and its strings. Threads: any. Blocks: no.
GOSSIP_API void gossip_error_free(gossip_error_t *error);

// =================================================================================================
// Versions
// =================================================================================================

/// Returns the version of the loaded library, such as `0.1.0`.
///
/// Memory: the string is static. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_version_string(void);

/// Returns the version of the loaded library as major * 1000000 + minor * 1000 + patch.
///
/// Memory: none. Threads: any. Blocks: no.
GOSSIP_API uint32_t gossip_version_number(void);

/// Returns the ABI version of the loaded library.
///
/// Memory: none. Threads: any. Blocks: no.
GOSSIP_API uint32_t gossip_abi_version(void);

/// Checks that the loaded library is compatible with this header. Pass `GOSSIP_ABI_VERSION`.
///
/// Memory: none. Threads: any. Blocks: no.
/// Status: ABI_MISMATCH if not.
GOSSIP_API gossip_status_t gossip_abi_check(uint32_t header_abi);

// =================================================================================================
// Addresses
// =================================================================================================

/// Parses an address such as `192.0.2.1:7946` or `[2001:db8::1]:7946`. It doesn't resolve host
/// names.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8; ADDR_INVALID if the string isn't an address with a port.
GOSSIP_API
gossip_status_t gossip_addr_parse(const char *addr_text,
                                  gossip_addr_t *addr,
                                  gossip_error_t **err);

/// Formats an address as `gossip_addr_parse` expects it. `GOSSIP_ADDR_TEXT_SIZE` bytes are always
/// enough.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, BUFFER_TOO_SMALL; INVALID_ARG if the family is neither 4 nor 6.
GOSSIP_API
gossip_status_t gossip_addr_format(const gossip_addr_t *addr,
                                   char *buf,
                                   size_t cap,
                                   size_t *len);

// =================================================================================================
// Node configuration
// =================================================================================================

/// Creates a node configuration with the default values.
///
/// Memory: free `config` with gossip_config_free. Threads: any. Blocks: no.
/// Status: NULL_ARG.
GOSSIP_API gossip_status_t gossip_config_new(gossip_config_t **config);

/// Changes the setting named `key`: `gossip_config_set(config, "bind_port", "7946", &err)`.
/// docs/reference/settings.md, its page of advanced settings and `gossip_config_key_at` list the settings.
/// On failure nothing changes.
///
/// Durations and sizes have units: `200ms`, `2min`, `1m30s`, `1h`, `512KiB`, `64MiB`. A plain size is
/// bytes. A plain duration is milliseconds if `key` ends in `_ms`; otherwise only 0 needs no unit.
///
/// Memory: copies both strings. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8; CONFIG for an unknown key or an invalid value.
GOSSIP_API
gossip_status_t gossip_config_set(gossip_config_t *config,
                                  const char *key,
                                  const char *value,
                                  gossip_error_t **err);

/// Reads a setting as a string, in the format of `gossip_config_set`. A duration is in milliseconds:
/// `3000` if `key` ends in `_ms`, and otherwise `3000ms`.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, BUFFER_TOO_SMALL; CONFIG for an unknown key.
GOSSIP_API
gossip_status_t gossip_config_get(const gossip_config_t *config,
                                  const char *key,
                                  char *buf,
                                  size_t cap,
                                  size_t *len);

/// Frees a configuration. Nodes that were created from it keep their copy.
///
/// Memory: frees `config`. Threads: one at a time. Blocks: no.
GOSSIP_API void gossip_config_free(gossip_config_t *config);

/// Returns the number of settings in a node configuration.
///
/// Memory: none. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_config_key_count(void);

/// Describes the setting at `index`: its name, its `gossip_key_kind_t`, its range and its meaning.
/// Each out-parameter may be NULL.
///
/// Memory: the strings are static. Threads: any. Blocks: no.
/// Status: NOT_FOUND if `index` is out of range.
GOSSIP_API
gossip_status_t gossip_config_key_at(size_t index,
                                     const char **name,
                                     int32_t *kind,
                                     const char **range,
                                     const char **about);

// =================================================================================================
// Pool configuration
// =================================================================================================

/// Creates a pool configuration from an `id` between 0 and 255 and a `gossip_preset_t`.
///
/// Memory: free `config` with gossip_pool_config_free. Threads: any. Blocks: no.
/// Status: NULL_ARG; INVALID_ARG for an invalid id or preset.
GOSSIP_API
gossip_status_t gossip_pool_config_new(int32_t id,
                                       int32_t preset,
                                       gossip_pool_config_t **config,
                                       gossip_error_t **err);

/// Creates the configuration of the pool `id` on the same nodes, with the seeds, keys and other
/// settings of `first`. Its label is `LABEL/ID`. It has the default framing, no queue, and neither a
/// `map_file` nor `min_hosts` or `min_members`. On a worker, it also starts beside processes that lack it.
///
/// Memory: free `config` with gossip_pool_config_free. Threads: any. Blocks: no.
/// Status: NULL_ARG; INVALID_ARG for an invalid id.
GOSSIP_API
gossip_status_t gossip_pool_config_further_pool(const gossip_pool_config_t *first,
                                                int32_t id,
                                                gossip_pool_config_t **config,
                                                gossip_error_t **err);

/// Changes the setting named `key`:
/// `gossip_pool_config_set(config, "probe_interval_ms", "500", &err)`.
/// docs/reference/settings.md, its page of advanced settings and `gossip_pool_config_key_at` list the
/// settings. On failure nothing changes. Values are written as for `gossip_config_set`. An empty `key_file` is an error, so that an
/// unset variable can't turn encryption off. `(none)` means no file.
///
/// Memory: copies both strings. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8; CONFIG for an unknown key or an invalid value.
GOSSIP_API
gossip_status_t gossip_pool_config_set(gossip_pool_config_t *config,
                                       const char *key,
                                       const char *value,
                                       gossip_error_t **err);

/// Reads a setting as a string, in the format of `gossip_pool_config_set`. Encryption keys can't
/// be read. Durations are as for `gossip_config_get`. Without a key file, `key_file` is `(none)`.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, BUFFER_TOO_SMALL; CONFIG for an unknown key.
GOSSIP_API
gossip_status_t gossip_pool_config_get(const gossip_pool_config_t *config,
                                       const char *key,
                                       char *buf,
                                       size_t cap,
                                       size_t *len);

/// Adds an AES key of 16, 24 or 32 bytes. The first key encrypts, and all keys decrypt. A pool
/// without keys isn't encrypted. On failure nothing changes.
///
/// Memory: copies the key, and wipes the copy when it is freed. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG; INVALID_ARG for other lengths.
GOSSIP_API
gossip_status_t gossip_pool_config_add_key(gossip_pool_config_t *config,
                                           const void *key,
                                           size_t len,
                                           gossip_error_t **err);

/// Makes pools with this configuration send their events to `queue` instead of a delegate. NULL
/// removes the queue. Each event carries `tag`, a number of your choice. `asks` selects the
/// questions that you will answer: see `gossip_ask_t`.
///
/// Memory: `queue` must still be open when you register the pool. Threads: one at a time.
/// Blocks: no.
/// Status: NULL_ARG, FORKED; INVALID_ARG for unknown `asks`.
GOSSIP_API
gossip_status_t gossip_pool_config_set_queue(gossip_pool_config_t *config,
                                             const gossip_queue_t *queue,
                                             uint64_t tag,
                                             uint32_t asks,
                                             gossip_error_t **err);

/// Selects the events that the queue receives. For each `gossip_event_type_t` that you want, set
/// the bit `UINT64_C(1) << type` in `types`. The default is all types except SUSPECT and SERVERS.
/// Leave out PING_COMPLETE to avoid a wake-up for every probe. If you leave out MESSAGE, the pool
/// refuses reliable messages. The mask has no effect on OVERFLOW, SHUTDOWN, RESULT, LOG, REQUEST,
/// questions and the events of subscriptions.
///
/// To receive all types, including those of later versions, pass `UINT64_MAX`.
///
/// Memory: none. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG.
GOSSIP_API
gossip_status_t gossip_pool_config_set_queue_events(gossip_pool_config_t *config,
                                                    uint64_t types,
                                                    gossip_error_t **err);

/// Sets the node's initial metadata, at most `GOSSIP_META_MAX` bytes. For a string you can also use
/// the setting `meta`.
///
/// Memory: copies the bytes. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, TOO_LARGE. The exact limit is checked by gossip_register_pool.
GOSSIP_API
gossip_status_t gossip_pool_config_set_meta(gossip_pool_config_t *config,
                                            const void *meta,
                                            size_t len,
                                            gossip_error_t **err);

/// Sets a label of up to 255 arbitrary bytes; `gossip_pool_config_set` accepts only strings. `key`
/// is `label` for the label of a prefix pool, or `framing` to make it a label pool. During a
/// migration, `next_label` or `former_label` sets the second label, which may be empty. On failure
/// nothing changes.
///
/// Memory: copies both. Threads: one at a time. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8; CONFIG for another key or an invalid length.
GOSSIP_API
gossip_status_t gossip_pool_config_set_label(gossip_pool_config_t *config,
                                             const char *key,
                                             const void *label,
                                             size_t len,
                                             gossip_error_t **err);

/// Frees a pool configuration. Pools that were created from it keep their copy.
///
/// Memory: frees `config`. Threads: one at a time. Blocks: no.
GOSSIP_API void gossip_pool_config_free(gossip_pool_config_t *config);

/// Returns the number of settings in a pool configuration.
///
/// Memory: none. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_pool_config_key_count(void);

/// Describes the setting at `index`: its name, its `gossip_key_kind_t`, its range and its meaning.
/// Each out-parameter may be NULL.
///
/// Memory: the strings are static. Threads: any. Blocks: no.
/// Status: NOT_FOUND if `index` is out of range.
GOSSIP_API
gossip_status_t gossip_pool_config_key_at(size_t index,
                                          const char **name,
                                          int32_t *kind,
                                          const char **range,
                                          const char **about);

// =================================================================================================
// Nodes
// =================================================================================================

/// Connects this process to the other processes of the application `name`, and waits until it is
/// ready. Any number of processes can call this with the same arguments. Each becomes a *worker*,
/// and together they form one pool. docs/reference/settings.md lists the defaults and the
/// environment variables.
///
/// `settings` may be NULL. Otherwise it alternates the names and values of settings, and ends with
/// NULL: `const char *settings[] = {"map_file", "shop.map", NULL};`
///
/// The settings are those of `gossip_open`, except `id`. There is one more: `keys`, for
/// encryption keys in base64. A setting overrides its environment variable. Without seeds, the
/// worker listens only on loopback. With seeds on the network, it needs an encryption key, unless
/// you set `allow_unencrypted`. Without either, it admits only processes of the same user.
///
/// `queue` may be NULL. Otherwise it receives the pool's events with the tag 0: all types except
/// SUSPECT and PING_COMPLETE. To receive events as callbacks, use `gossip_connect_config` instead.
///
/// If `timeout_ms` is 0, the call succeeds without waiting, and you can wait later with
/// `gossip_pool_wait_ready`. After a failure nothing is open.
///
/// If the settings cause warnings, the first log that you set with `gossip_set_log` or
/// `gossip_set_log_queue` receives them.
///
/// Memory: copies `name` and `settings`; `pool` owns its node, and gossip_disconnect frees both.
/// Threads: any; it reads the environment. Blocks: up to `timeout_ms`, and as gossip_register_pool.
/// Status: those of gossip_open; ADDR_IN_USE if `worker_ports` are exhausted or belong to another
/// application; TIMEOUT, with the reason why the worker isn't ready; CANCELLED.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_connect(const char *name,
                               const char *const *settings,
                               const gossip_queue_t *queue,
                               int32_t timeout_ms,
                               gossip_pool_t **pool,
                               gossip_error_t **err);

/// Returns the configurations that `gossip_connect` would use, so that you can create the node
/// yourself. It applies the same defaults, environment variables and checks, but opens nothing.
/// `settings` are those of `gossip_connect`.
///
/// Pass `config` to `gossip_new`, and `pool_config` to `gossip_register_pool`. Before you call
/// `gossip_start`, you can add a log, a delegate, listeners and more pools. `gossip_start` logs any
/// warnings about the settings. The node is then a worker of the application `name`, as after
/// `gossip_connect`.
///
/// Memory: copies `name` and `settings`; free the results with gossip_config_free and
/// gossip_pool_config_free. Threads: any; it reads the environment. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, CONFIG.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_connect_config(const char *name,
                                      const char *const *settings,
                                      gossip_config_t **config,
                                      gossip_pool_config_t **pool_config,
                                      gossip_error_t **err);

/// Leaves the pool that `gossip_connect` has opened, shuts its node down, and frees both. Call it
/// before the process exits, or the other members see a crash.
///
/// If `writes_may_be_lost` is NULL, the call fails when this process has made shared writes that
/// are neither saved in the `map_file` nor confirmed by a member that stays. A worker that has
/// neither seeds nor a `map_file` only logs a warning. The same holds for each pool that you have
/// added to the node, except for a further pool without a file.
///
/// Otherwise you get that news there, and not in the status. It becomes 0 if all shared entries of
/// the map outlive this process, whoever wrote them: they are saved, or confirmed, or there are
/// none. Otherwise it becomes 1. A deletion counts as an entry here. It is also written after a
/// failure. It also becomes 1 if the call would have failed for one of those other pools.
///
/// Memory: frees `pool`, also after a failure. Threads: any; as gossip_free in a callback. Blocks: up
/// to `timeout_ms` for the leave, and then until running handlers and callbacks return.
/// Status: NULL_ARG; INVALID_ARG for a pool that isn't from gossip_connect; those of gossip_leave;
/// WRITES_LOST.
GOSSIP_API
gossip_status_t gossip_disconnect(gossip_pool_t *pool,
                                  int32_t timeout_ms,
                                  int32_t *writes_may_be_lost,
                                  gossip_error_t **err);

/// Returns the node of a pool that `gossip_connect` has opened. You need it for functions such as
/// `gossip_set_log`, `gossip_metrics_text` and `gossip_listen_tcp`. Returns NULL for any other
/// handle.
///
/// Memory: the node belongs to `pool`; don't free it. Threads: any. Blocks: no.
GOSSIP_API const gossip_t *gossip_pool_node(const gossip_pool_t *pool);

/// Creates a node with one pool and starts it. It doesn't wait until the node has joined.
///
/// `settings` alternates keys and values, and ends with NULL:
/// `const char *settings[] = {"seeds", "10.0.0.2", "key_file", "pool.key", NULL};`. For other hosts, the
/// pool needs a key or `allow_unencrypted`.
///
/// The function accepts the keys of `gossip_config_set` and `gossip_pool_config_set`, each once, and
/// two more: `id` (1 by default), and `preset` (`lan`, `wan` or `local`). Here
/// `ready_timeout_ms` is 30000 by default. White space around keys and values is ignored, except in
/// metadata and labels. A NULL value and an empty `key_file` are errors, so an unset variable can't
/// turn encryption off.
///
/// `queue` may be NULL. Otherwise it receives the pool's events with the tag 0: SERVERS, and the
/// default types except PING_COMPLETE.
///
/// After a failure nothing is open, and `gossip_error_field` names the setting that caused it.
///
/// Memory: copies `settings`; free `node` with gossip_free, and `pool` with gossip_pool_free.
/// Threads: any. Blocks: as gossip_new and gossip_register_pool.
/// Status: NULL_ARG, INVALID_UTF8; CONFIG for an unknown or repeated key, or for a missing or invalid
/// value; those of gossip_new, gossip_register_pool and gossip_start.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_open(const char *const *settings,
                            const gossip_queue_t *queue,
                            gossip_t **node,
                            gossip_pool_t **pool,
                            gossip_error_t **err);

/// Checks the configuration and binds the port for TCP and UDP. The node doesn't respond before
/// `gossip_start`. If `config` is NULL, it uses the defaults.
///
/// Memory: free `node` with gossip_free; copies `config`. Threads: any. Blocks: only in the first
/// second after a fork, if the port is in use: the parent may be exiting.
/// Status: NULL_ARG, CONFIG; ADDR_IN_USE, ADDR_INVALID, RESOURCE_LIMIT or IO if the port can't be
/// bound.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_new(const gossip_config_t *config,
                           gossip_t **node,
                           gossip_error_t **err);

/// Starts serving the port and all registered pools. If it fails, nothing is started. A second call
/// does nothing.
///
/// Memory: borrows `node`. Threads: any. Blocks: only while the other nodes of a pool without
/// keys are frozen, for up to a second for each pool.
/// Status: NULL_ARG, CLOSED, FORKED; CONFIG, RESOURCE_LIMIT, IO, REJECTED if it could not start.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_start(const gossip_t *node,
                             gossip_error_t **err);

/// Closes the node's listening sockets, as the first step of a restart that loses no connection.
/// `gossip_listener_accept` returns the pending connections and then CLOSED, which takes up to
/// `sniff_timeout_ms` if a client sends nothing. Shut down after that. New connections are queued
/// for the next process if it has copies of the sockets (`gossip_new_with_sockets`), and are
/// refused otherwise. UDP isn't affected.
///
/// Memory: borrows `node`. Threads: any. Blocks: no.
/// Status: NULL_ARG, CLOSED, FORKED, INVALID_STATE before the start.
GOSSIP_API gossip_status_t gossip_stop_accepting(const gossip_t *node, gossip_error_t **err);

/// Leaves all pools, like `gossip_pool_leave`.
///
/// Memory: borrows `node`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: as gossip_pool_leave.
GOSSIP_API
gossip_status_t gossip_leave(const gossip_t *node,
                             int32_t timeout_ms,
                             gossip_error_t **err);

/// Stops the node. It wakes blocked calls with CLOSED, waits for running callbacks, calls each
/// `destroy`, and releases the port, threads and file descriptors. After OK, no code of this node
/// runs any more. Call `gossip_leave` first, or the other members will declare the node dead. It is
/// safe to call this more than once.
///
/// Memory: `node` and all handles stay valid, and calls return CLOSED. Threads: any; from a
/// callback of this node it returns DEADLOCK and does nothing. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, FORKED, DEADLOCK; AGAIN or TIMEOUT if a callback, or a thread-local destructor
/// on its thread, is still running: call it again.
GOSSIP_API
gossip_status_t gossip_shutdown(const gossip_t *node,
                                int32_t timeout_ms,
                                gossip_error_t **err);

/// Frees a node. If the node is still running, it is shut down without leaving, and the other
/// members treat that as a crash; call `gossip_shutdown` first if a new node replaces it. The
/// handles of its pools, listeners and packet receiver may be freed before or after it.
///
/// Memory: frees `node`. Threads: any; in a callback of this node it returns at once, and another
/// thread finishes the work. Blocks: until running callbacks return, so don't hold a lock that they
/// need. A long wait is logged.
GOSSIP_API void gossip_free(gossip_t *node);

/// Returns 1 between a successful start and the shutdown. Returns 0 otherwise, for NULL, and if the
/// node is FATAL.
///
/// Memory: borrows `node`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_is_running(const gossip_t *node);

/// Returns the node's name, which is the host name by default.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_node_name(const gossip_t *node,
                                 char *buf,
                                 size_t cap,
                                 size_t *len);

/// Returns the first bound address, with the actual port number.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_local_addr(const gossip_t *node, gossip_addr_t *addr);

/// Returns all bound addresses, with the actual port number.
///
/// Memory: `addrs` and `count` as in *Arrays*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_local_addrs(const gossip_t *node,
                                   gossip_addr_t *addrs,
                                   size_t cap,
                                   size_t *count);

/// Returns the address that this node advertises to other members.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_advertise_addr(const gossip_t *node, gossip_addr_t *addr);

/// Returns the smallest receive buffer of the UDP sockets, in bytes. If it is less than the setting
/// `udp_recv_buffer`, the system limits it (on Linux, `net.core.rmem_max`).
///
/// Memory: `bytes` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_udp_recv_buffer(const gossip_t *node, size_t *bytes);

/// Adds a pool. On a running node it starts immediately. `delegate` may be NULL. Its `destroy` is
/// called exactly once, even if this call fails, unless its `struct_size` is invalid.
///
/// Memory: copies `config` and `delegate`. `pool` may be NULL; otherwise free it with
/// gossip_pool_free. Threads: any. Blocks: to read and write a `key_file` or `map_file`, and on a
/// running node as gossip_start.
/// Status: NULL_ARG, CLOSED (the node or the queue), FORKED, CONFIG; EXISTS if the id or label is
/// in use, or for a second bare pool; INVALID_ARG for an invalid `struct_size`, or if there is both
/// a delegate and a queue; ABI_MISMATCH if the delegate sets callbacks of a later version; REJECTED
/// if the pool's rules exclude this node.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_register_pool(const gossip_t *node,
                                     const gossip_pool_config_t *config,
                                     const gossip_delegate_t *delegate,
                                     gossip_pool_t **pool,
                                     gossip_error_t **err);

/// Returns a new handle for the pool with this id.
///
/// Memory: free `pool` with gossip_pool_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, NOT_FOUND; INVALID_ARG for an id outside 0 to 255.
GOSSIP_API gossip_status_t gossip_get_pool(const gossip_t *node, int32_t id, gossip_pool_t **pool);

/// Returns the ids of all pools in ascending order. There are at most 256.
///
/// Memory: `ids` and `count` as in *Arrays*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_list_pools(const gossip_t *node,
                                  int32_t *ids,
                                  size_t cap,
                                  size_t *count);

/// Like `gossip_new`, but uses sockets that are already bound, so that a service manager can hold
/// the port during a restart. Pass a TCP and a UDP socket for each address, in any order, all with
/// the same port number. The TCP sockets may be listening, and their pending connections are kept.
/// The settings `bind_addr` and `bind_port` are ignored.
///
/// Memory: free `node` with gossip_free; copies `config`, which may be NULL. On success the library
/// closes `fds` and keeps duplicates. On failure they are unchanged. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG for unsuitable sockets, CONFIG, ADDR_INVALID, RESOURCE_LIMIT, IO.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_new_with_sockets(const gossip_config_t *config,
                                        const gossip_fd_t *fds,
                                        size_t len,
                                        gossip_t **node,
                                        gossip_error_t **err);

/// Returns the sockets that systemd passed, like `sd_listen_fds(3)`. It reads `LISTEN_PID` and
/// `LISTEN_FDS`, and sets close-on-exec. If `unset` is 1, it removes these variables,
/// `LISTEN_FDNAMES` and `LISTEN_PIDFDID`, so that child processes don't see them. On failure
/// nothing changes.
///
/// Memory: `fds` and `count` as in *Arrays*; you own the sockets. Threads: call it before you start
/// other threads, because it uses the environment. Blocks: no.
/// Status: NULL_ARG, BUFFER_TOO_SMALL; NOT_FOUND if nothing was passed to this process; CONFIG for
/// an invalid variable, which `gossip_error_field` names.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_sockets_from_systemd(int32_t unset,
                                            gossip_fd_t *fds,
                                            size_t cap,
                                            size_t *count,
                                            gossip_error_t **err);

// =================================================================================================
// Pools
// =================================================================================================

/// Returns the pool's id.
///
/// Memory: `id` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_pool_id(const gossip_pool_t *pool, int32_t *id);

/// Returns a copy of the configuration that the pool was registered with, without its queue.
///
/// Memory: free `config` with gossip_pool_config_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_get_config(const gossip_pool_t *pool,
                                       gossip_pool_config_t **config);

/// Returns the memberlist protocol version that this node uses in the pool.
///
/// Memory: `version` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_protocol_version(const gossip_pool_t *pool,
                                             int32_t *version);

/// Leaves the pool gracefully, so that the other members list this node as left and not as dead. It
/// finishes the accepted requests, sends the queued broadcasts, hands over the map, notifies every
/// member, and waits for their acknowledgements. If a member doesn't respond, it returns OK after
/// about a second. Afterwards you can join again or shut down.
///
/// You needn't stop serving first. New requests are not taken, nor are queued ones that can't finish
/// in time. Until they respond, handlers can still write, broadcast and call in this pool, and a
/// successful leave loses none of that. They have until the last quarter of the timeout, or its last
/// second if that is later.
///
/// Memory: borrows `pool`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, CANCELLED; AGAIN or TIMEOUT if
/// time ran out first. The leave then continues in the background.
GOSSIP_API
gossip_status_t gossip_pool_leave(const gossip_pool_t *pool,
                                  int32_t timeout_ms,
                                  gossip_error_t **err);

/// Returns a snapshot of the alive and suspect members, including this node, sorted by name. It
/// also works before the start and after the shutdown.
///
/// Memory: free `members` with gossip_members_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_members(const gossip_pool_t *pool,
                                    gossip_members_t **members);

/// Returns the number of alive and suspect members, including this node.
///
/// Memory: `count` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_pool_num_members(const gossip_pool_t *pool, size_t *count);

/// Returns a snapshot that contains only this node. After the shutdown it returns the last value.
///
/// Memory: free `members` with gossip_members_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_local_node(const gossip_pool_t *pool,
                                       gossip_members_t **members);

/// Returns 1 if the pool's latest leave has succeeded and is confirmed, and otherwise 0. During that
/// leave, a member that stays has confirmed all shared entries and broadcasts that this node holds, or
/// no member may stay. A successful leave that isn't confirmed logs a warning, because data may be
/// lost. It is 0 before a leave, and again after a join. It also works after the shutdown.
///
/// Memory: `confirmed` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_leave_confirmed(const gossip_pool_t *pool,
                                            int32_t *confirmed);

/// Returns 1 if the map outlives the pool's latest leave, and otherwise 0: a member that stays has
/// confirmed its shared entries, or they are saved in the `map_file`, or there are none. A deletion
/// counts as an entry here. Unlike `gossip_pool_leave_confirmed`, it is 0 for the last member of a pool
/// without a file. It is 0 before a leave, and again after a join. It also works after the shutdown.
///
/// Memory: `kept` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_leave_kept_map(const gossip_pool_t *pool,
                                           int32_t *kept);

/// Returns this node's health score. 0 is healthy, and failed probes raise it.
///
/// Memory: `score` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_pool_health_score(const gossip_pool_t *pool, int32_t *score);

/// Converts a time from `gossip_message_received_ns` to nanoseconds since 1970 (UTC). The result
/// follows the system clock as it is set now.
///
/// Memory: `unix_ns` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_wall_clock(const gossip_pool_t *pool,
                                       uint64_t received_ns,
                                       int64_t *unix_ns);

/// Replaces this node's metadata with at most `GOSSIP_META_MAX` bytes, and waits until the change
/// has been gossiped. AGAIN and TIMEOUT only mean that the call has stopped waiting: the node still
/// announces the change.
///
/// Memory: copies the bytes. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, TOO_LARGE, INVALID_STATE before the start or after a leave, CLOSED, FORKED,
/// CANCELLED; AGAIN, TIMEOUT.
GOSSIP_API
gossip_status_t gossip_pool_update_node(const gossip_pool_t *pool,
                                        const void *meta,
                                        size_t len,
                                        int32_t timeout_ms,
                                        gossip_error_t **err);

/// Sets the state that other members receive in push/pulls. The callback `local_state` overrides
/// it.
///
/// Memory: copies the bytes. Threads: any. Blocks: no.
/// Status: NULL_ARG, TOO_LARGE, CLOSED, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_set_local_state(const gossip_pool_t *pool,
                                            const void *data,
                                            size_t len,
                                            gossip_error_t **err);

/// Sets the payload of this node's acks. Other members receive it in `notify_ping_complete`.
///
/// Memory: copies the bytes. Threads: any. Blocks: no.
/// Status: NULL_ARG, TOO_LARGE, CLOSED, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_set_ack_payload(const gossip_pool_t *pool,
                                            const void *data,
                                            size_t len,
                                            gossip_error_t **err);

/// Makes all members forget a lost member that won't return: they list it as left and stop trying
/// to reconnect. A member that still responds stays. `name` may contain any bytes. The IP address
/// of a host stands for all its members. A worker's further pools follow its first one.
///
/// Memory: copies the name. Threads: any. Blocks: no.
/// Status: NULL_ARG, NOT_FOUND if this node neither lists a member of that name nor tries to
/// reconnect to one, INVALID_STATE before the start, CLOSED, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_forget(const gossip_pool_t *pool,
                                   const void *name,
                                   size_t len,
                                   gossip_error_t **err);

/// Disables the fallback TCP ping for these members, for example because TCP to them is blocked.
/// The list replaces the previous one, so an empty list enables it for all. `lens` has the length
/// of each name, or is NULL if the names are NUL-terminated. See also the setting
/// `disable_tcp_pings` and the callback `allow_tcp_ping`.
///
/// Memory: copies the names. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG, CLOSED, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_disable_tcp_pings_for(const gossip_pool_t *pool,
                                                  const char *const *names,
                                                  const size_t *lens,
                                                  size_t count,
                                                  gossip_error_t **err);

/// Stops this pool without leaving. After OK its callbacks have returned, `destroy` has run, and
/// its id can be used again. Other pools aren't affected.
///
/// Memory: `pool` stays valid, and calls return CLOSED. Threads: any; from a callback of this pool
/// it returns DEADLOCK and does nothing. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, FORKED, DEADLOCK; AGAIN or TIMEOUT if a callback is still running.
GOSSIP_API
gossip_status_t gossip_pool_shutdown(const gossip_pool_t *pool,
                                     int32_t timeout_ms,
                                     gossip_error_t **err);

/// Frees a handle. The pool keeps running, unless the handle came from `gossip_connect`. Its node
/// then leaves and ends, and a failure is only logged; `gossip_disconnect` returns it instead. A
/// forked child doesn't leave.
///
/// Memory: frees `pool`. Threads: any. Blocks: only for such a handle: up to 3.5 s for the leave,
/// and then as gossip_free.
GOSSIP_API void gossip_pool_free(gossip_pool_t *pool);

// =================================================================================================
// Joining
// =================================================================================================

/// Joins a pool by exchanging state with `count` seeds, each written as a *target*. It tries all
/// addresses of all seeds, and succeeds if one responds. `joined` may be NULL; otherwise it
/// receives the result for each address. If the join fails, `gossip_error_problem_at` has the
/// reasons.
///
/// When it returns, `merge_remote_state` has processed the states of the seeds, or they are in the
/// event queue. It waits for that callback for at most `timeout_ms`, and not at all in a callback
/// of the same pool.
///
/// With a `map_size`, it also waits for the shared map. If time runs out first, it returns TIMEOUT
/// although the node is a member.
///
/// Memory: borrows the strings for the call; free `joined` with gossip_joined_free. Threads: any.
/// Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG above 1048576 seeds, INVALID_STATE before the start,
/// CLOSED, FORKED, CANCELLED, AGAIN, TIMEOUT; JOIN_FAILED if no seed was reached; instead CRYPTO,
/// PROTOCOL or REJECTED if all seeds failed for that reason, so that retrying won't help.
GOSSIP_API
gossip_status_t gossip_pool_join(const gossip_pool_t *pool,
                                 const char *const *seeds,
                                 size_t count,
                                 int32_t timeout_ms,
                                 gossip_joined_t **joined,
                                 gossip_error_t **err);

/// Adds up to 64 seeds to those of the setting `seeds`, and returns immediately. The pool tries to
/// join them whenever they aren't members, and keeps the 64 that were added last. The pool's queue
/// receives the result of the first attempt as GOSSIP_EVENT_SEEDS_TRIED. A delegate receives only
/// `notify_join` or `notify_isolated`.
///
/// Memory: copies the strings. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, CLOSED, FORKED; INVALID_STATE before the start (use the setting
/// `seeds`); CONFIG for an invalid seed.
GOSSIP_API
gossip_status_t gossip_pool_add_seeds(const gossip_pool_t *pool,
                                      const char *const *seeds,
                                      size_t count,
                                      gossip_error_t **err);

/// Waits until this node has joined another member and loaded the shared map, or `timeout_ms` has
/// passed. Meanwhile it resolves and tries the pool's seeds every second. Call it once, before your
/// program serves. `readiness` may be NULL; otherwise it receives a `gossip_readiness_t`.
///
/// A timeout is not an error, because the first node of a cluster finds no other member. A pool
/// without seeds and members is ALONE at once. After JOINED, later calls return that at once, even
/// during a network partition. Like `gossip_pool_join`, it also waits for `merge_remote_state`.
///
/// With `min_members`, the result is INCOMPLETE until the node has listed that many members, even
/// without seeds.
///
/// Memory: borrows `pool`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, CLOSED, FORKED, CANCELLED; INVALID_STATE before the start or after a leave.
GOSSIP_API
gossip_status_t gossip_pool_wait_ready(const gossip_pool_t *pool,
                                       int32_t timeout_ms,
                                       int32_t *readiness,
                                       gossip_error_t **err);

/// Writes why this node isn't ready, as a text for operators. The text is empty if the node is
/// ready, which includes the result ALONE of `gossip_pool_wait_ready`.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, BUFFER_TOO_SMALL, INVALID_STATE before the start, CLOSED, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_why_not_ready(const gossip_pool_t *pool,
                                          char *buf,
                                          size_t cap,
                                          size_t *len);

/// Returns the number of addresses that were tried, including seeds that didn't resolve, or 0 for
/// NULL.
///
/// Memory: borrows `joined`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_joined_len(const gossip_joined_t *joined);

/// Returns the number of addresses with which state was exchanged, or 0 for NULL.
///
/// Memory: borrows `joined`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_joined_reached(const gossip_joined_t *joined);

/// Returns the number of addresses that were skipped, or 0 for NULL. If a host name has more than
/// 64 addresses, a join tries a random 64.
///
/// Memory: borrows `joined`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_joined_untried(const gossip_joined_t *joined);

/// Returns the address at `index`; those that were reached come first. If the seed didn't resolve,
/// `addr` is the seed as you gave it. `reason` receives why it failed, or NULL if it was reached.
/// Each out-parameter may be NULL.
///
/// Memory: the strings live as long as `joined`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
GOSSIP_API
gossip_status_t gossip_joined_at(const gossip_joined_t *joined,
                                 size_t index,
                                 const char **addr,
                                 const char **reason);

/// Frees the result of a join.
///
/// Memory: frees `joined` and its strings. Threads: any. Blocks: no.
GOSSIP_API void gossip_joined_free(gossip_joined_t *joined);

// =================================================================================================
// Members
// =================================================================================================

/// Returns the number of members in a snapshot, or 0 for NULL.
///
/// Memory: borrows `members`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_members_len(const gossip_members_t *members);

/// Returns a number that increases with every change, so two snapshots of a pool with the same
/// version are equal. Returns 0 for NULL and for lists that aren't from `gossip_pool_members`.
///
/// Memory: borrows `members`. Threads: any. Blocks: no.
GOSSIP_API uint64_t gossip_members_version(const gossip_members_t *members);

/// Returns the member at `index`, sorted by name, or NULL if `index` is out of range.
///
/// Memory: the member lives as long as `members`. Threads: any. Blocks: no.
GOSSIP_API const gossip_member_t *gossip_members_get(const gossip_members_t *members, size_t index);

/// Returns the member whose name is the `len` bytes at `name`, or NULL.
///
/// Memory: the member lives as long as `members`; borrows `name` for the call. Threads: any.
/// Blocks: no.
GOSSIP_API
const gossip_member_t *gossip_members_find(const gossip_members_t *members,
                                           const char *name,
                                           size_t len);

/// Frees a snapshot.
///
/// Memory: frees `members` and its contents. Threads: any. Blocks: no.
GOSSIP_API void gossip_members_free(gossip_members_t *members);

/// Copies a member into a snapshot of its own, so that it outlives its callback, event or snapshot.
///
/// Memory: free `members` with gossip_members_free. Threads: any. Blocks: no.
/// Status: NULL_ARG.
GOSSIP_API
gossip_status_t gossip_member_clone(const gossip_member_t *member,
                                    gossip_members_t **members);

/// Returns the member's name, followed by a NUL. Names come from the network, so they may contain
/// any bytes. `len` may be NULL. Empty for NULL.
///
/// Memory: lives as long as `member`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_member_name(const gossip_member_t *member, size_t *len);

/// Returns the member's metadata, followed by a NUL. It may contain any bytes. `len` may be NULL.
/// Empty for NULL.
///
/// Memory: lives as long as `member`. Threads: any. Blocks: no.
GOSSIP_API const uint8_t *gossip_member_meta(const gossip_member_t *member, size_t *len);

/// Returns the member's address as a string, such as `192.0.2.1:7946`. Empty for NULL.
///
/// Memory: lives as long as `member`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_member_addr_text(const gossip_member_t *member);

/// Returns the address of the member's pools and listeners.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG.
GOSSIP_API gossip_status_t gossip_member_addr(const gossip_member_t *member, gossip_addr_t *addr);

/// Returns the member's `gossip_state_t`, or -1 for NULL.
///
/// Memory: borrows `member`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_member_state(const gossip_member_t *member);

/// Returns the incarnation number of the member's state and metadata, or 0 for NULL.
///
/// Memory: borrows `member`. Threads: any. Blocks: no.
GOSSIP_API uint32_t gossip_member_incarnation(const gossip_member_t *member);

/// Returns six version numbers: the lowest, highest and current version of memberlist's protocol,
/// then the same three for the application's protocol.
///
/// Memory: `versions` has room for 6 bytes, written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG.
///
GOSSIP_API
gossip_status_t gossip_member_versions(const gossip_member_t *member,
                                       uint8_t versions[6]);

/// Returns `alive`, `suspect`, `dead`, `left` or `unknown`.
///
/// Memory: the string is static. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_state_name(int32_t state);

/// Orders `count` members for a key, by rendezvous hashing. The first owns the key, and the next ones
/// succeed it, even if they run on its host. The order depends only on the key and the names, and is the
/// same in every language and version.
///
/// Writes the indices in `members` of the first `cap` owners to `order`, and returns their number: the
/// smaller of `count` and `cap`. Returns 0 if a pointer or one of the members is NULL, if the key is
/// larger than 20 MiB, or if there are more than 1,048,576 members.
///
/// Memory: borrows `key` and `members` for the call, and allocates nothing. Threads: any. Blocks: no.
GOSSIP_API
size_t gossip_owners(const void *key,
                     size_t key_len,
                     const gossip_member_t *const *members,
                     size_t count,
                     size_t *order,
                     size_t cap);

/// Like `gossip_owners`, for a snapshot such as that of `gossip_pool_servers`. Writes the first `cap`
/// owners of the key to `owners`, and returns their number: the smaller of `cap` and the size of the
/// snapshot. Returns 0 if a pointer is NULL, or if the key is larger than 20 MiB.
///
/// Memory: the owners live as long as `members`; borrows `key` for the call. Threads: any. Blocks: no.
GOSSIP_API
size_t gossip_members_owners(const gossip_members_t *members,
                             const void *key,
                             size_t key_len,
                             const gossip_member_t **owners,
                             size_t cap);

// =================================================================================================
// Sending messages and pings
// =================================================================================================

/// Sends a message of at most `gossip_pool_max_broadcast_size` bytes to all other members. Each
/// receives it once. If the pool contains Go nodes, broadcasts aren't relayed (`broadcast_mode`):
/// members may receive duplicates, and in a large pool some may miss the message. Without other
/// members nothing is sent.
///
/// `timeout_ms` limits the wait for room in the broadcast queue; the call doesn't wait for
/// delivery. After AGAIN, GOSSIP_EVENT_BROADCAST_ROOM or `notify_broadcast_room` says when to try
/// again.
///
/// Memory: copies the bytes. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, TOO_LARGE, INVALID_STATE before the start or after a leave, CLOSED, FORKED,
/// CANCELLED; AGAIN or TIMEOUT if the queue is full.
GOSSIP_API
gossip_status_t gossip_pool_broadcast(const gossip_pool_t *pool,
                                      const void *data,
                                      size_t len,
                                      int32_t timeout_ms,
                                      gossip_error_t **err);

/// Broadcasts a message that replaces this node's older broadcasts with the same name. An older
/// broadcast that is still queued isn't sent, and a member that has the newer one ignores it.
/// Broadcasts of other members aren't affected. The name has up to 255 bytes and counts towards the
/// size limit.
///
/// Memory: copies name and bytes. Threads: any. Blocks: up to `timeout_ms`.
/// Status: as gossip_pool_broadcast.
GOSSIP_API
gossip_status_t gossip_pool_broadcast_named(const gossip_pool_t *pool,
                                            const void *name,
                                            size_t name_len,
                                            const void *data,
                                            size_t len,
                                            int32_t timeout_ms,
                                            gossip_error_t **err);

/// Returns the maximum size of a broadcast in bytes.
///
/// Memory: `size` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_pool_max_broadcast_size(const gossip_pool_t *pool, size_t *size);

/// Sends a message to one member in a datagram, which may be lost.
///
/// Memory: copies the bytes; borrows `to`. Threads: any. Blocks: no.
/// Status: NULL_ARG, TOO_LARGE, INVALID_STATE before the start, CLOSED, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_send_best_effort(const gossip_pool_t *pool,
                                             const gossip_member_t *to,
                                             const void *data,
                                             size_t len,
                                             gossip_error_t **err);

/// Sends a message in a datagram to an address, which needn't belong to a member.
///
/// Memory: copies the bytes and `to`. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG, TOO_LARGE, INVALID_STATE before the start, CLOSED, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_send_to_address(const gossip_pool_t *pool,
                                            const gossip_addr_t *to,
                                            const void *data,
                                            size_t len,
                                            gossip_error_t **err);

/// Sends a message in a datagram to a *target*.
///
/// Memory: copies the bytes; borrows `to`. Threads: any. Blocks: up to `timeout_ms`, only to
/// resolve a host name.
/// Status: NULL_ARG, INVALID_UTF8, TOO_LARGE, INVALID_STATE before the start, CLOSED, FORKED, the
/// errors of a *target*, CANCELLED, AGAIN, TIMEOUT.
GOSSIP_API
gossip_status_t gossip_pool_send_best_effort_to(const gossip_pool_t *pool,
                                                const char *to,
                                                const void *data,
                                                size_t len,
                                                int32_t timeout_ms,
                                                gossip_error_t **err);

/// Sends a message to one member over TCP, and waits until it has arrived. One call delivers it at
/// most once, even if the connection breaks. Messages to a member that supports requests arrive in
/// the order of the calls. `delivery` may be NULL; otherwise it receives a `gossip_delivery_t`.
///
/// After CONNECT or TIMEOUT the message may have arrived; the error says how far it got. With a
/// timeout of 0, nothing is sent and the result is AGAIN. NOT_TAKEN means that the receiving
/// program won't get the message: its queue is full, it has neither a delegate nor a queue, its
/// Rust callback panicked, or another node now has its address.
///
/// Memory: copies the bytes; borrows `to`; `delivery` is written on success. Threads: any.
/// Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, TOO_LARGE, INVALID_STATE before the start, CLOSED, FORKED, CANCELLED; CONNECT,
/// NOT_TAKEN; REJECTED, PROTOCOL or CRYPTO from an incompatible peer; AGAIN, TIMEOUT.
GOSSIP_API
gossip_status_t gossip_pool_send_reliable(const gossip_pool_t *pool,
                                          const gossip_member_t *to,
                                          const void *data,
                                          size_t len,
                                          int32_t timeout_ms,
                                          int32_t *delivery,
                                          gossip_error_t **err);

/// Like `gossip_pool_send_reliable`, but sends to a *target*, such as the name of a member.
///
/// Memory: copies the bytes; borrows `to`; `delivery` is written on success. Threads: any.
/// Blocks: up to `timeout_ms`.
/// Status: as gossip_pool_send_reliable; INVALID_UTF8, the errors of a *target*.
GOSSIP_API
gossip_status_t gossip_pool_send_reliable_to(const gossip_pool_t *pool,
                                             const char *to,
                                             const void *data,
                                             size_t len,
                                             int32_t timeout_ms,
                                             int32_t *delivery,
                                             gossip_error_t **err);

/// Pings a member and measures the round trip. `rtt_ns` may be NULL.
///
/// Memory: borrows `to`; `rtt_ns` is written on success. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, CANCELLED; NO_RESPONSE; AGAIN,
/// TIMEOUT.
GOSSIP_API
gossip_status_t gossip_pool_ping(const gossip_pool_t *pool,
                                 const gossip_member_t *to,
                                 int32_t timeout_ms,
                                 int64_t *rtt_ns,
                                 gossip_error_t **err);

/// Like `gossip_pool_ping`, but pings a *target*. If that has a name, only the node of that name
/// responds.
///
/// Memory: borrows `to`; `rtt_ns` is written on success. Threads: any. Blocks: up to `timeout_ms`.
/// Status: as gossip_pool_ping; INVALID_UTF8, the errors of a *target*.
GOSSIP_API
gossip_status_t gossip_pool_ping_to(const gossip_pool_t *pool,
                                    const char *to,
                                    int32_t timeout_ms,
                                    int64_t *rtt_ns,
                                    gossip_error_t **err);

// =================================================================================================
// Received messages
// =================================================================================================

/// Returns the source address. For a datagram it is the sender's gossip port, and for a reliable
/// message an ephemeral port. For a relayed broadcast it is the member that forwarded it.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG.
GOSSIP_API
gossip_status_t gossip_message_from(const gossip_message_t *message,
                                    gossip_addr_t *addr);

/// Returns the name of the member that sent or forwarded a message. It may contain any bytes, and
/// is followed by a NUL. `len` may be NULL.
///
/// The sender of a datagram is the member at its source address. A reliable message names its
/// sender, unless it comes from a Go node. The name is empty if the sender is unknown or isn't a
/// member, for example because it has left, or has only just joined.
///
/// Memory: lives as long as `message`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_message_sender_name(const gossip_message_t *message, size_t *len);

/// Returns the id of the pool that received the message, or -1 for NULL.
///
/// Memory: borrows `message`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_message_pool_id(const gossip_message_t *message);

/// Returns 1 for a reliable message. Returns 0 for datagrams and for broadcasts, even if a
/// push/pull delivered them.
///
/// Memory: borrows `message`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_message_is_reliable(const gossip_message_t *message);

/// Returns 1 if the message was encrypted, and 0 otherwise.
///
/// Memory: borrows `message`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_message_is_encrypted(const gossip_message_t *message);

/// Returns the arrival time in nanoseconds since the start of the node, on a monotonic clock, or 0
/// for NULL. `gossip_pool_wall_clock` converts it to the time of day.
///
/// Memory: borrows `message`. Threads: any. Blocks: no.
GOSSIP_API uint64_t gossip_message_received_ns(const gossip_message_t *message);

/// Returns the name of the member that started a relayed broadcast, in the format of
/// `gossip_message_sender_name`. Empty for direct messages and plain broadcasts.
///
/// Memory: lives as long as `message`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_message_origin_name(const gossip_message_t *message, size_t *len);

/// Returns the name that a relayed broadcast was given by `gossip_pool_broadcast_named`, followed
/// by a NUL. `len` may be NULL. Empty for unnamed broadcasts and other messages.
///
/// Memory: lives as long as `message`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_message_broadcast_name(const gossip_message_t *message, size_t *len);

/// Returns the identity of a relayed broadcast. `instance` is a random number that the sender chose
/// at its start, and `sequence` counts its broadcasts from 1. Broadcasts may arrive in any order.
/// Each out-parameter may be NULL.
///
/// Memory: writes the out-parameters on success. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND for other messages.
GOSSIP_API
gossip_status_t gossip_message_origin(const gossip_message_t *message,
                                      uint64_t *instance,
                                      uint64_t *sequence);

// =================================================================================================
// Requests
// =================================================================================================

/// Sends a request to a member, which may be this node, and waits for the reply of its handler for
/// `topic`. `to` is the member's name or IP address with port; host names aren't resolved. `reply`
/// may be NULL; otherwise it receives a RESULT event whose `gossip_event_data` is the reply.
/// Requests to one member arrive in the order of the calls, and a handler runs at most once for
/// each. The status says whether it ran:
///
/// - OK and REQUEST_FAILED: it ran. The message of the error has the reason that it gave.
/// - NOT_TAKEN: it never runs, so you can try another member. The member is unknown, unreachable or
///   leaving, doesn't serve the topic, is overloaded, or has declined. With a timeout of 0 nothing is
///   sent.
/// - TIMEOUT, CONNECT, CANCELLED and CLOSED: it may have run, or may still run.
///
/// Memory: copies the arguments; free `reply` with gossip_event_free. Threads: any. Blocks: up to
/// `timeout_ms`.
/// Status: as above; NULL_ARG, INVALID_UTF8, INVALID_ARG for an empty or too long topic, TOO_LARGE
/// above 1 MiB, INVALID_STATE before the start, FORKED.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_request(const gossip_pool_t *pool,
                                    const char *to,
                                    const char *topic,
                                    const void *data,
                                    size_t len,
                                    int32_t timeout_ms,
                                    gossip_event_t **reply,
                                    gossip_error_t **err);

/// Starts `gossip_pool_request`. `gossip_event_result` returns its status, and `gossip_event_data`
/// the reply. The member drops a cancelled request unless its handler has begun.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_request_async(const gossip_pool_t *pool,
                                          const char *to,
                                          const char *topic,
                                          const void *data,
                                          size_t len,
                                          int32_t timeout_ms,
                                          const gossip_queue_t *queue,
                                          uint64_t tag,
                                          gossip_error_t **err);

/// Like `gossip_pool_request`, for the first of `count` members that takes the request, such as the
/// owners of a key. The timeout is for all attempts together. The request moves on only if it wasn't
/// taken, so at most one handler acts on it. Members that are suspect or don't respond are tried
/// last. Two members can therefore act for one key: if a key must have a single writer, pass only
/// its first owner.
///
/// `chosen` may be NULL. Otherwise it receives the index of the member that was tried last, even if
/// the request fails there. It is unchanged if no member was tried, or if the call was interrupted.
/// NOT_TAKEN means that no member has taken the request.
///
/// Memory: copies the arguments; free `reply` with gossip_event_free. Threads: any. Blocks: up to
/// `timeout_ms`.
/// Status: as gossip_pool_request.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_request_first(const gossip_pool_t *pool,
                                          const gossip_member_t *const *members,
                                          size_t count,
                                          const char *topic,
                                          const void *data,
                                          size_t len,
                                          int32_t timeout_ms,
                                          size_t *chosen,
                                          gossip_event_t **reply,
                                          gossip_error_t **err);

/// Starts `gossip_pool_request_first`. `gossip_event_result` returns its status, `gossip_event_data`
/// the reply, and `gossip_event_member` the member that was tried last, or NULL.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_request_async.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_request_first_async(const gossip_pool_t *pool,
                                                const gossip_member_t *const *members,
                                                size_t count,
                                                const char *topic,
                                                const void *data,
                                                size_t len,
                                                int32_t timeout_ms,
                                                const gossip_queue_t *queue,
                                                uint64_t tag,
                                                gossip_error_t **err);

/// Serves `topic`, which has 1 to 255 bytes: each request for it becomes a GOSSIP_EVENT_REQUEST
/// with `tag` in `queue`. That needn't be the queue of the pool, and a pool with a delegate can
/// serve too. While `limit` requests are unanswered, further callers get NOT_TAKEN.
/// A request that is cancelled, or can't be answered in time, disappears from the queue. So poll a
/// request only when you can begin it.
///
/// To stop serving, pass a NULL `queue`, or close the queue. Requests that have been queued can
/// still be answered.
///
/// Memory: copies `topic`. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, CLOSED (the pool or the queue), FORKED; INVALID_ARG for an empty
/// or too long topic, or a `limit` of 0; INVALID_STATE if the topic is already served.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_serve(const gossip_pool_t *pool,
                                  const char *topic,
                                  size_t limit,
                                  const gossip_queue_t *queue,
                                  uint64_t tag,
                                  gossip_error_t **err);

// =================================================================================================
// Services
// =================================================================================================

/// Serves `topic`, which has 1 to 255 bytes: `handler` runs for each request, on threads that this
/// call starts. `threads` is their number, from 1 to 1024. With one thread, the handler gets each
/// caller's requests in order. Up to `GOSSIP_SERVE_LIMIT` requests may be queued or running. To
/// handle requests in your own thread instead, use `gossip_pool_serve`.
///
/// The handler must respond before it returns, for example with `gossip_event_reply_bytes`.
/// Otherwise the caller gets REQUEST_FAILED. The handler doesn't free the event, and must not be
/// left by an exception or `longjmp`. It may call any function except a shutdown of its pool or
/// node, which returns DEADLOCK.
///
/// A leave waits until the handler returns, even if the caller has given up. So a handler that
/// leaves the pool itself must respond first. The handler stays registered after a leave, and
/// serves again after a join.
///
/// To stop serving, call `gossip_pool_serve` with a NULL queue. That call returns at once, and the
/// threads still handle the queued requests. A shutdown drops the queued requests, and waits for
/// the running handlers.
///
/// `destroy` may be NULL. Otherwise it is called exactly once with `user_data`, after the last
/// handler has returned, and before a shutdown returns OK. If this call fails, it calls `destroy`
/// before it returns.
///
/// A forked child runs no handler, and never calls `destroy`. If a handler forks and returns in the
/// child, its thread ends there.
///
/// Memory: copies `topic`; `user_data` must stay valid until `destroy`. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, CLOSED, FORKED; INVALID_ARG for an empty or too long topic, or for
/// `threads`; INVALID_STATE if the topic is already served; RESOURCE_LIMIT if a thread can't be
/// started.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_serve_with(const gossip_pool_t *pool,
                                       const char *topic,
                                       size_t threads,
                                       gossip_handler_cb_t handler,
                                       void *user_data,
                                       void (*destroy)(void *user_data),
                                       gossip_error_t **err);

/// Returns a snapshot of the members that serve `topic`, sorted by name. It may include this node. A
/// member serves a topic while it has a handler or a queue for it, has been ready, and hasn't begun
/// to leave. This node is omitted as soon as it stops serving. GOSSIP_EVENT_SERVERS reports changes.
///
/// Memory: free `members` with gossip_members_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_servers(const gossip_pool_t *pool,
                                    const char *topic,
                                    gossip_members_t **members);

/// Calls a service (RPC): sends a request to one of the members that serve `topic`, and waits for
/// the reply. These members are the topic's *servers*, and may include this node.
///
/// `key` is a routing key, such as the id of a user. The request goes to the server that owns this
/// key, or fails. An owner isn't a lock: two servers can own a key while the list of servers changes.
/// If `key` is NULL, the calls are spread over all servers. If a server doesn't accept such a
/// request, the call tries the next one, as `gossip_pool_request_first` does. At most one handler
/// acts on the request. The settings `sticky_keys` and `prefer_idle_servers` change which server is
/// chosen.
///
/// If the topic has no server, the call waits for one. If none appears before the timeout, it
/// returns NOT_TAKEN with GOSSIP_REFUSAL_NO_SERVER, and the error's message names the cause. While
/// this node is still joining, a call with a routing key waits for the list of servers, for up to
/// half of its timeout.
///
/// `reply` may be NULL. Otherwise it receives a RESULT event. `gossip_event_data` returns the bytes
/// of the reply, and `gossip_event_member` returns the member that sent it.
///
/// Memory: copies the arguments; free `reply` with gossip_event_free. Threads: any. Blocks: up to
/// `timeout_ms`.
/// Status: as gossip_pool_request.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_call(const gossip_pool_t *pool,
                                 const char *topic,
                                 const void *key,
                                 size_t key_len,
                                 const void *data,
                                 size_t len,
                                 int32_t timeout_ms,
                                 gossip_event_t **reply,
                                 gossip_error_t **err);

/// Starts `gossip_pool_call`. `gossip_event_result` returns its status, `gossip_event_data` the
/// reply, and `gossip_event_member` the member that was tried last, or NULL.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_request_async.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_call_async(const gossip_pool_t *pool,
                                       const char *topic,
                                       const void *key,
                                       size_t key_len,
                                       const void *data,
                                       size_t len,
                                       int32_t timeout_ms,
                                       const gossip_queue_t *queue,
                                       uint64_t tag,
                                       gossip_error_t **err);

/// Sends a request to `count` members at once or, if `members` is NULL, to all servers of `topic`.
/// It returns OK when each has a result, even if they have all failed. A member that doesn't respond
/// delays the return until the timeout, but changes no other result. If `members` is NULL, a node that
/// is still joining waits up to half of the timeout for the servers to be listed.
///
/// `results` receives an event, from which `gossip_event_result_at` reads the result for each member:
/// in the order of `members`, or else by name. If the topic has no server, there are none. In an event
/// loop, call `gossip_pool_request_async` for each member of `gossip_pool_servers` instead.
///
/// Memory: copies the arguments; free `results` with gossip_event_free. Threads: any. Blocks: up to
/// `timeout_ms`.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG for an empty or too long topic, TOO_LARGE above 1 MiB,
/// INVALID_STATE before the start, CANCELLED, CLOSED, FORKED.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_request_all(const gossip_pool_t *pool,
                                        const gossip_member_t *const *members,
                                        size_t count,
                                        const char *topic,
                                        const void *data,
                                        size_t len,
                                        int32_t timeout_ms,
                                        gossip_event_t **results,
                                        gossip_error_t **err);

// =================================================================================================
// Publish and subscribe
// =================================================================================================

/// Publishes `data` under `subject`. Every matching subscription receives it, on all members and on
/// this node. A subject has 1 to 255 bytes, and no character is special. A publication arrives at
/// most once, and one node's publications arrive in order. To add headers, use
/// `gossip_pool_with_headers`.
///
/// OK means that the publication is queued, and not yet that it has arrived. So call
/// `gossip_disconnect` or `gossip_leave` before the process ends: both wait for the delivery.
///
/// The call usually returns at once. The first call in a pool waits up to 2 s for the join, and up
/// to 2 s for the subscribers. Later calls wait only while this node's queue of publications is
/// full.
///
/// Memory: copies the arguments. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG for an empty or too long subject, TOO_LARGE above
/// 1 MiB, INVALID_STATE before the start and after a leave, CLOSED, CANCELLED, FORKED; AGAIN or
/// TIMEOUT, after which nothing is published; that of gossip_pool_join if a seed refuses this node;
/// REJECTED if a subscribing member has this node's name.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_publish(const gossip_pool_t *pool,
                                    const char *subject,
                                    const void *data,
                                    size_t len,
                                    int32_t timeout_ms,
                                    gossip_error_t **err);

/// Starts `gossip_pool_publish`. Publications keep the order of the calls.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_publish_async(const gossip_pool_t *pool,
                                          const char *subject,
                                          const void *data,
                                          size_t len,
                                          int32_t timeout_ms,
                                          const gossip_queue_t *queue,
                                          uint64_t tag,
                                          gossip_error_t **err);

/// Subscribes to `subject`. If `is_prefix` isn't 0, it subscribes to all subjects that begin with
/// `subject`, and "" matches everything. Each publication becomes a GOSSIP_EVENT_PUBLICATION with
/// `tag` in `queue`, which needn't be the queue of the pool. The subscription ends with
/// `gossip_pool_unsubscribe`, or when the queue is closed.
///
/// After this call has returned, the subscription receives every new publication. If it misses one,
/// it receives GOSSIP_EVENT_PUBLICATIONS_LOST instead. There is one exception: a publisher that
/// ends before it has reached any subscriber that survives can lose publications without that event. If several
/// subscriptions share a queue, each publisher's publications are in order across all of them.
///
/// The limits of `gossip_queue_new` don't apply to publications. Instead, each subscription holds
/// up to `subscription_queue_size` bytes. When it is full, publishers wait for you, provided that
/// you read at least 4 MiB a second from `queue`. If you read more slowly, they wait about 1 s. The
/// subscription's queued publications are then dropped, and it receives PUBLICATIONS_LOST.
///
/// Memory: copies `subject`. Threads: any. Blocks: the first subscription of a pool waits for the
/// join and for the members, up to 2 s each.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG for an empty or too long subject, INVALID_STATE before
/// the start and after a leave, CLOSED (the pool or the queue), CANCELLED, FORKED.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_subscribe(const gossip_pool_t *pool,
                                      const char *subject,
                                      int32_t is_prefix,
                                      const gossip_queue_t *queue,
                                      uint64_t tag,
                                      gossip_error_t **err);

/// Starts `gossip_pool_subscribe`. The RESULT and the publications have the same `queue` and `tag`.
/// Publications may arrive before the RESULT. `gossip_queue_cancel` may come too late to end the
/// subscription, even if the RESULT is CANCELLED, so also call `gossip_pool_unsubscribe`.
///
/// Memory: copies `subject`. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_subscribe_async(const gossip_pool_t *pool,
                                            const char *subject,
                                            int32_t is_prefix,
                                            const gossip_queue_t *queue,
                                            uint64_t tag,
                                            gossip_error_t **err);

/// Ends all subscriptions of the pool that have this `queue` and `tag`, including those that are
/// still starting, and removes their publications from the queue.
///
/// Memory: borrows the handles. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED; NOT_FOUND if there is no such
/// subscription.
GOSSIP_API
gossip_status_t gossip_pool_unsubscribe(const gossip_pool_t *pool,
                                        const gossip_queue_t *queue,
                                        uint64_t tag);

/// Like `gossip_pool_subscribe`, but the subscription also ends when you free `subscription`. That
/// suits languages with destructors: it ends no other subscription with the same tag, and the pool
/// and the queue may be freed first.
///
/// Memory: free `subscription` with gossip_subscription_free. Threads: any. Blocks: as
/// gossip_pool_subscribe.
/// Status: as gossip_pool_subscribe.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_subscription_new(const gossip_pool_t *pool,
                                        const char *subject,
                                        int32_t is_prefix,
                                        const gossip_queue_t *queue,
                                        uint64_t tag,
                                        gossip_subscription_t **subscription,
                                        gossip_error_t **err);

/// Ends a subscription, and removes its publications from the queue.
///
/// Memory: frees `subscription`; events that you have polled stay valid. Threads: any. Blocks: no.
GOSSIP_API void gossip_subscription_free(gossip_subscription_t *subscription);

// =================================================================================================
// Headers
// =================================================================================================

/// Returns another handle for the same pool, whose requests and publications all carry `headers`
/// instead of those of `pool`. `headers` has names and values in turn, and ends with NULL; it may be
/// NULL itself. The receiver reads them with `gossip_event_header`.
///
/// A name has 1 to 64 ASCII letters, digits, `-`, `_` or `.`, is turned into lower case, and must be
/// unique.
///
/// Memory: copies `headers`; free `result` with gossip_pool_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED; INVALID_ARG for an invalid or repeated name; TOO_LARGE
/// above 64 headers, or 16 KiB of names and values.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_with_headers(const gossip_pool_t *pool,
                                         const char *const *headers,
                                         gossip_pool_t **result,
                                         gossip_error_t **err);

/// Returns the value of the header `name` of a REQUEST or PUBLICATION, whatever the case of `name`.
/// It returns NULL if there is no such header, and for other events.
///
/// Memory: the string lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_event_header(const gossip_event_t *event, const char *name);

/// Returns the name and the value of header number `index` of a REQUEST or PUBLICATION, counted from
/// 0 in the sender's order. `name` and `value` may be NULL.
///
/// Memory: the strings live as long as `event`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND after the last header, and for other events.
GOSSIP_API
gossip_status_t gossip_event_header_at(const gossip_event_t *event,
                                       size_t index,
                                       const char **name,
                                       const char **value);

// =================================================================================================
// The shared map
// =================================================================================================

/// Writes or deletes an entry of the shared map (see docs/guides/map.md). This node sees the change at
/// once, and the other members milliseconds later. The pool needs the setting `map_size`, which
/// `gossip_connect` sets for you.
///
/// `key` has 1 to 255 bytes, and `value` up to 1 MiB. To delete the entry, pass NULL as `value` and
/// 0 as `len`. To write an empty value, pass "" and 0. `kind` is GOSSIP_PUT_SHARED for an entry
/// that any member may change, or GOSSIP_PUT_OWN for one that belongs to this member and disappears
/// with it. The entry expires after `ttl_ms`, or never if that is 0.
///
/// Memory: copies key and value. Threads: any. Blocks: only with a `map_file`, for up to
/// 250 ms, while it appends a shared entry to its journal on the disk. The entry then survives the
/// end of the process.
/// Status: NULL_ARG, INVALID_UTF8, TOO_LARGE, MAP_FULL; INVALID_ARG for an empty key, an unknown
/// kind or a negative `ttl_ms`; CONFIG if `map_size` is 0; INVALID_STATE before the start or after
/// a leave; AGAIN for a shared entry while the node isn't ready; CLOSED, FORKED.
/// While neither the `map_file` nor another host can keep a shared write: IO if nothing has changed,
/// or WRITES_LOST if the map has the write but a restart may undo it.
GOSSIP_API
gossip_status_t gossip_pool_put(const gossip_pool_t *pool,
                                const char *key,
                                const void *value,
                                size_t len,
                                int32_t kind,
                                int64_t ttl_ms,
                                gossip_error_t **err);

/// Writes `count` entries in order, as `gossip_pool_put` does, but with less work for each. Entry i
/// has the key `keys[i]`, and the `lens[i]` bytes at `values[i]`. A NULL value with a length of 0
/// is an empty value. To delete entries, use `gossip_pool_remove_many`.
///
/// It isn't a transaction. Readers may see a part of the batch, and it stops at the first entry that
/// fails. `written` may be NULL. Otherwise it receives the number of entries that were written, even
/// after a failure; they stay in the map, so you can resume there. After WRITES_LOST or IO, it counts
/// only the entries that the journal has. The map may have further ones, which a restart can undo.
///
/// Memory: copies keys and values. Threads: any. Blocks: as gossip_pool_put.
/// Status: as gossip_pool_put.
GOSSIP_API
gossip_status_t gossip_pool_put_many(const gossip_pool_t *pool,
                                     const char *const *keys,
                                     const void *const *values,
                                     const size_t *lens,
                                     size_t count,
                                     int32_t kind,
                                     int64_t ttl_ms,
                                     size_t *written,
                                     gossip_error_t **err);

/// Deletes the entries with these `count` keys in order, as `gossip_pool_put` does with a NULL
/// value, but with less work for each. `kind` is the one with which they were written. A key without
/// an entry is no error.
///
/// It isn't a transaction. Readers may see a part of the batch, and it stops at the first key that
/// fails. `written` may be NULL. Otherwise it receives the number of keys that are done, even after
/// a failure, and including those without an entry. After WRITES_LOST or IO, it counts only the
/// deletions that the journal has. The map may have further ones, which a restart can undo.
///
/// Memory: copies the keys. Threads: any. Blocks: as gossip_pool_put.
/// Status: as gossip_pool_put, but never MAP_FULL.
GOSSIP_API
gossip_status_t gossip_pool_remove_many(const gossip_pool_t *pool,
                                        const char *const *keys,
                                        size_t count,
                                        int32_t kind,
                                        size_t *written,
                                        gossip_error_t **err);

/// Copies the value of the shared entry `key`, without adding a NUL. For entries that were written
/// with GOSSIP_PUT_OWN, use `gossip_pool_each`.
///
/// The call reads this node's copy of the map, and never waits for the network. It returns AGAIN
/// while a new node waits for its seeds, for other hosts or for its first join.
///
/// Memory: `buf` and `len` as in *Arrays*. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, NOT_FOUND, BUFFER_TOO_SMALL, FORKED; CONFIG if `map_size` is 0;
/// AGAIN while the node isn't ready; INVALID_STATE or CLOSED if such a node isn't running.
GOSSIP_API
gossip_status_t gossip_pool_get(const gossip_pool_t *pool,
                                const char *key,
                                void *buf,
                                size_t cap,
                                size_t *len,
                                gossip_error_t **err);

/// Lists the entries whose keys begin with `prefix`, or the whole map for "". The list has the
/// shared entries, and the entries that live members have written with GOSSIP_PUT_OWN. It is sorted
/// by key and then by member. Values aren't copied. Read the list with `gossip_entries_len` and
/// `gossip_entries_get`.
///
/// Memory: free `entries` with gossip_entries_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED; CONFIG if `map_size` is 0;
/// AGAIN while the node isn't ready; INVALID_STATE or CLOSED if such a node isn't running.
GOSSIP_API
gossip_status_t gossip_pool_entries(const gossip_pool_t *pool,
                                    const char *prefix,
                                    gossip_entries_t **entries,
                                    gossip_error_t **err);

/// Lists every live member's value for `key`, sorted by member. These are the entries that were
/// written with GOSSIP_PUT_OWN under exactly this key.
///
/// Memory: free `entries` with gossip_entries_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED; CONFIG if `map_size` is 0;
/// AGAIN while the node isn't ready; INVALID_STATE or CLOSED if such a node isn't running.
GOSSIP_API
gossip_status_t gossip_pool_each(const gossip_pool_t *pool,
                                 const char *key,
                                 gossip_entries_t **entries,
                                 gossip_error_t **err);

/// Sets `is_complete` to 1 if this node has the whole shared map, and otherwise to 0. To wait for
/// the map, use `gossip_pool_wait_ready`.
///
/// A node with seeds has the whole map once it has loaded the map from a member, or if its only
/// seed is the node itself. A worker without seeds has it as soon as it is ready, even if it is the
/// only member. Any other node without seeds has it once it has written an entry, restored one from
/// its file, or taken part in a join. In all cases, the result is 0 while the node drops entries
/// because its `map_size` is too small.
///
/// Memory: borrows `pool`. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; CONFIG if `map_size` is 0.
GOSSIP_API
gossip_status_t gossip_pool_map_is_complete(const gossip_pool_t *pool,
                                            int32_t *is_complete,
                                            gossip_error_t **err);

/// Returns the number of entries in a list, or 0 for NULL.
///
/// Memory: borrows `entries`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_entries_len(const gossip_entries_t *entries);

/// Returns the entry at `index`, or NULL if `index` is out of range.
///
/// Memory: the entry lives as long as `entries`. Threads: any. Blocks: no.
GOSSIP_API const gossip_entry_t *gossip_entries_get(const gossip_entries_t *entries, size_t index);

/// Frees a list of entries.
///
/// Memory: frees `entries` and its contents. Threads: any. Blocks: no.
GOSSIP_API void gossip_entries_free(gossip_entries_t *entries);

/// Returns the key of an entry. Empty for NULL.
///
/// Memory: lives as long as `entry`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_entry_key(const gossip_entry_t *entry);

/// Returns the value of an entry, which isn't NUL-terminated. Returns NULL and a length of 0 if an
/// event reports that the entry is gone, or if `entry` is NULL. `len` may be NULL.
///
/// Memory: lives as long as `entry`. Threads: any. Blocks: no.
GOSSIP_API const void *gossip_entry_value(const gossip_entry_t *entry, size_t *len);

/// Returns the name of the member that wrote an entry, like `gossip_member_name`.
///
/// Memory: lives as long as `entry`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_entry_writer(const gossip_entry_t *entry, size_t *len);

/// Returns 1 if an entry was written with GOSSIP_PUT_OWN, and 0 otherwise.
///
/// Memory: borrows `entry`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_entry_is_own(const gossip_entry_t *entry);

/// Returns when an entry was written, in nanoseconds since 1970 by the writer's clock, or -1 for NULL.
///
/// Memory: borrows `entry`. Threads: any. Blocks: no.
GOSSIP_API
int64_t gossip_entry_written_ns(const gossip_entry_t *entry);

/// Returns when an entry expires, in nanoseconds since the start of the node, or 0 if it doesn't.
/// `gossip_pool_wall_clock` converts it to the time of day.
///
/// Memory: borrows `entry`. Threads: any. Blocks: no.
GOSSIP_API uint64_t gossip_entry_expires_ns(const gossip_entry_t *entry);

// =================================================================================================
// Callbacks
// =================================================================================================

/// Zeroes a delegate and sets its `struct_size`, for languages without struct initialisers. Pass
/// `sizeof(gossip_delegate_t)` as `size`.
///
/// Memory: writes `size` bytes to `delegate`. Threads: any. Blocks: no.
/// Status: NULL_ARG; INVALID_ARG for an invalid size.
GOSSIP_API gossip_status_t gossip_delegate_init(gossip_delegate_t *delegate, size_t size);

/// Reports that the current callback has failed. The library logs `reason` as an error, counts the
/// failure in `gossip_pool_callback_panics_total`, and gives a question its default answer. A
/// reliable message is still acknowledged. This function doesn't end the callback. `gossip.hpp`
/// calls it for every exception.
///
/// Memory: copies `reason`, which may be NULL. Threads: the callback's. Blocks: no.
/// Status: INVALID_STATE outside the callbacks of a delegate and the handlers of topics.
GOSSIP_API gossip_status_t gossip_callback_failed(const char *reason);

/// Appends to a callback's answer. On failure the buffer is unchanged.
///
/// Memory: copies the bytes. Threads: the callback's. Blocks: no.
/// Status: NULL_ARG; TOO_LARGE above `gossip_buffer_limit`.
GOSSIP_API
gossip_status_t gossip_buffer_append(gossip_buffer_t *buffer,
                                     const void *data,
                                     size_t len);

/// Empties a callback's answer.
///
/// Memory: borrows `buffer`. Threads: the callback's. Blocks: no.
/// Status: NULL_ARG.
GOSSIP_API gossip_status_t gossip_buffer_clear(gossip_buffer_t *buffer);

/// Returns the size of a callback's answer in bytes, or 0 for NULL.
///
/// Memory: borrows `buffer`. Threads: the callback's. Blocks: no.
GOSSIP_API size_t gossip_buffer_len(const gossip_buffer_t *buffer);

/// Returns the maximum size of a callback's answer in bytes, or 0 for NULL.
///
/// Memory: borrows `buffer`. Threads: the callback's. Blocks: no.
GOSSIP_API size_t gossip_buffer_limit(const gossip_buffer_t *buffer);

// =================================================================================================
// Event queues
// =================================================================================================

/// Creates an event queue, which you can pass to `gossip_connect`, `gossip_pool_subscribe` and
/// `gossip_pool_serve`. It doesn't belong to a node.
///
/// The queue holds up to `max_events` messages, states and questions, with `max_bytes` in all.
/// 10000 and 64 MiB suit most programs. Membership changes don't count towards these limits. They
/// have room for another `max_events` events, plus one for each member.
///
/// Memory: free `queue` with gossip_queue_free. Threads: any. Blocks: no.
/// Status: NULL_ARG; INVALID_ARG if a limit is 0.
GOSSIP_API
gossip_status_t gossip_queue_new(size_t max_events,
                                 size_t max_bytes,
                                 gossip_queue_t **queue);

/// Returns a file descriptor that is readable while `gossip_queue_poll` wouldn't block. See *Event
/// loops*.
///
/// Memory: the library owns `fd`, which is valid until `queue` is freed. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; RESOURCE_LIMIT if it can't be created.
GOSSIP_API gossip_status_t gossip_queue_fd(const gossip_queue_t *queue, gossip_fd_t *fd);

/// Makes the queue write one byte to `wake_fd` when an event arrives or the queue is closed. Use it
/// in runtimes that can only watch their own pipes and sockets. `wake_fd` must have `O_NONBLOCK`;
/// -1 removes it. No further byte is written until you poll, so read the byte and then poll until
/// AGAIN. An eventfd works too, and is incremented by 1. On macOS this function sets
/// `F_SETNOSIGPIPE` on the pipe or socket.
///
/// Memory: the queue keeps a duplicate of `wake_fd`, so you may close the original. Threads: any.
/// Blocks: no.
/// Status: NULL_ARG, FORKED, RESOURCE_LIMIT; INVALID_ARG if `wake_fd` is closed or blocking.
GOSSIP_API
gossip_status_t gossip_queue_set_wake_fd(const gossip_queue_t *queue,
                                         gossip_fd_t wake_fd,
                                         gossip_error_t **err);

/// Removes the oldest event from the queue and returns it. If the queue is empty, it waits for an
/// event. It never runs callbacks.
///
/// Memory: free `event` with gossip_event_free. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, FORKED; AGAIN or TIMEOUT if there is no event; CLOSED when the queue is closed
/// and empty.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_queue_poll(const gossip_queue_t *queue,
                                  int32_t timeout_ms,
                                  gossip_event_t **event);

/// Returns between 1 and `cap` events, oldest first. It waits only for the first.
///
/// Memory: `events` has room for `cap` pointers; free the first `count` with gossip_event_free.
/// Threads: any. Blocks: up to `timeout_ms`.
/// Status: as gossip_queue_poll; INVALID_ARG if `cap` is 0.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_queue_poll_batch(const gossip_queue_t *queue,
                                        int32_t timeout_ms,
                                        gossip_event_t **events,
                                        size_t cap,
                                        size_t *count);

/// Returns how many events were queued in total, how many were dropped because the queue was full
/// or closed, how many are pending, and the size of the queue. Each out-parameter may be NULL.
///
/// Memory: writes the out-parameters on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API
gossip_status_t gossip_queue_stats(const gossip_queue_t *queue,
                                   uint64_t *accepted,
                                   uint64_t *dropped,
                                   uint64_t *pending,
                                   uint64_t *limit);

/// Closes a queue, cancels its asynchronous calls, stops serving its topics, and ends its
/// subscriptions. Polls return the remaining events and then CLOSED. Pools keep running: their events
/// are dropped, and their questions get the default answer immediately.
///
/// Memory: `queue` stays valid. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API
gossip_status_t gossip_queue_close(const gossip_queue_t *queue);

/// Closes and frees a queue, and drops the remaining events. The callers of requests among them get
/// NOT_TAKEN. Its pools keep running. See *Freeing a handle that is in use*.
///
/// Memory: frees `queue` and closes its file descriptor; events that you have polled stay valid.
/// Threads: any. Blocks: no.
GOSSIP_API void gossip_queue_free(gossip_queue_t *queue);

// =================================================================================================
// Events
// =================================================================================================

/// Returns the name of an event type, such as `join` or `ask_merge`, or `unknown`.
///
/// Memory: the string is static. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_event_type_name(int32_t event_type);

/// Returns the `gossip_event_type_t` of an event, or GOSSIP_EVENT_NONE for NULL.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_event_type(const gossip_event_t *event);

/// Returns the id of the event's pool, or -1 if it has none.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_event_pool_id(const gossip_event_t *event);

/// Returns the `tag` that you passed to `gossip_pool_config_set_queue`, to `gossip_set_log_queue`,
/// to `gossip_pool_serve`, to `gossip_pool_subscribe` or to an asynchronous call. Returns 0 for
/// OVERFLOW and for NULL.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API uint64_t gossip_event_tag(const gossip_event_t *event);

/// Returns the member that an event is about, or NULL.
///
/// Memory: the member lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const gossip_member_t *gossip_event_member(const gossip_event_t *event);

/// Returns the node that claims a member's name in a CONFLICT, or NULL.
///
/// Memory: the member lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const gossip_member_t *gossip_event_other_member(const gossip_event_t *event);

/// Returns the members of an ASK_MERGE, or NULL.
///
/// Memory: the snapshot lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const gossip_members_t *gossip_event_members(const gossip_event_t *event);

/// Returns the `gossip_migration_kind_t` of a MIGRATED event, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_event_migration_kind(const gossip_event_t *event);

/// Returns the `gossip_step_t` of a MIGRATED event, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_event_step(const gossip_event_t *event);

/// Returns the bytes of a message, publication, request, reply, state, ack payload, name or
/// scrape, depending on the type. They aren't NUL-terminated. For other events the length is 0. The
/// pointer is never NULL. `len` may be NULL.
///
/// Memory: the bytes live as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const uint8_t *gossip_event_data(const gossip_event_t *event, size_t *len);

/// Returns the topic of a REQUEST. Empty for other events.
///
/// Memory: the string lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_event_topic(const gossip_event_t *event);

/// Returns the subject of a PUBLICATION. Empty for other events.
///
/// Memory: the string lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_event_subject(const gossip_event_t *event);

/// Returns the name of the node that sent a PUBLICATION, even if it is no longer a member. It may
/// contain any bytes, and is followed by a NUL. For a MESSAGE, REQUEST or REMOTE_STATE it is as in
/// `gossip_message_sender_name`, and for other events it is empty. `len` may be NULL.
///
/// Memory: the name lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_event_sender_name(const gossip_event_t *event, size_t *len);

/// Returns the source address of a MESSAGE or REQUEST, like `gossip_message_from`.
///
/// Memory: `addr` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND for other events.
GOSSIP_API gossip_status_t gossip_event_from(const gossip_event_t *event, gossip_addr_t *addr);

/// Returns 1 for a reliable message or a request, and 0 for datagrams, broadcasts and other events.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_event_is_reliable(const gossip_event_t *event);

/// Returns the details of a MESSAGE or REQUEST, such as its sender, or NULL.
///
/// Memory: lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const gossip_message_t *gossip_event_message(const gossip_event_t *event);

/// Returns 1 if a state is exchanged as part of a join, and 0 otherwise.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_event_is_join(const gossip_event_t *event);

/// Returns the sender of a REMOTE_STATE event. `name` receives the name of the member, which is
/// followed by a NUL and is empty if the member is unknown. `addr` receives the peer address of the
/// connection. Each out-parameter may be NULL.
///
/// Memory: `name` lives as long as `event`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND for other events.
GOSSIP_API
gossip_status_t gossip_event_state_sender(const gossip_event_t *event,
                                          const char **name,
                                          size_t *len,
                                          gossip_addr_t *addr);

/// Returns the round-trip time of a PING_COMPLETE or a successful `gossip_pool_ping_async` in
/// nanoseconds, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API int64_t gossip_event_rtt_ns(const gossip_event_t *event);

/// Returns the number of dropped events that an OVERFLOW reports, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API uint64_t gossip_event_dropped(const gossip_event_t *event);

/// Returns the number of lost members that are back after HEALED, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_event_returned(const gossip_event_t *event);

/// Returns the number of members that are still lost after HEALED, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_event_missing(const gossip_event_t *event);

/// Returns the result for each seed of a SEEDS_TRIED or a successful `gossip_pool_join_async`, or
/// NULL.
///
/// Memory: lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const gossip_joined_t *gossip_event_joined(const gossip_event_t *event);

/// Returns the entry that an ENTRY event is about. If the entry was deleted or has expired,
/// `gossip_entry_value` returns NULL for it.
///
/// If this function itself returns NULL for an ENTRY event, any entry may have changed, so read the
/// whole map with `gossip_pool_entries`. It also returns NULL for other types of event.
///
/// Memory: lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const gossip_entry_t *gossip_event_entry(const gossip_event_t *event);

/// Returns the record of a LOG event, or NULL.
///
/// Memory: lives as long as `event`. Threads: any. Blocks: no.
GOSSIP_API const gossip_record_t *gossip_event_record(const gossip_event_t *event);

/// Frees an event. An unanswered question gets its default answer immediately, and an unanswered
/// request fails.
///
/// Memory: frees `event` and its contents. Threads: any. Blocks: no.
GOSSIP_API void gossip_event_free(gossip_event_t *event);

/// Returns the milliseconds that are left to answer a question or a request: 0 if it is too late,
/// and -1 if the event needs no answer. A request's time counts from when this node read it, so the
/// caller has less left if the network was slow or this process was paused.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_event_deadline_ms(const gossip_event_t *event);

/// Answers ASK_MERGE, ASK_ALIVE or ASK_TCP_PING with a `gossip_verdict_t`. `reason` is for the log
/// and may be NULL. An invalid verdict leaves the question open.
///
/// It also answers a REQUEST. After GOSSIP_VERDICT_REJECT the caller gets REQUEST_FAILED with
/// `reason`, and the handler counts as failed; for a normal result, call `gossip_event_reject`.
/// GOSSIP_VERDICT_ACCEPT sends an empty reply.
///
/// Memory: borrows `reason` for the call. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED; INVALID_ARG for other events or verdicts; INVALID_STATE
/// if it has been answered; TIMEOUT if it is too late; CLOSED if a request's pool is shut down.
GOSSIP_API
gossip_status_t gossip_event_reply_verdict(const gossip_event_t *event,
                                           int32_t verdict,
                                           const char *reason);

/// Answers a REQUEST with up to 1 MiB, or ASK_LOCAL_STATE with up to 20 MiB. If the data is too
/// large, the event stays unanswered. For a request, TIMEOUT means that the caller has stopped
/// waiting. That isn't a fault of your program, so continue with the next request.
///
/// Memory: copies the bytes. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; TOO_LARGE; INVALID_ARG for other events; INVALID_STATE if
/// it has been answered; TIMEOUT if it is too late; CLOSED if a request's pool is shut down.
GOSSIP_API
gossip_status_t gossip_event_reply_bytes(const gossip_event_t *event,
                                         const void *data,
                                         size_t len);

/// Rejects a REQUEST on purpose. The caller gets REQUEST_FAILED with `reason`, which may be NULL.
/// That is a normal result: unlike failures, rejections never make the topic count as failing.
///
/// Memory: borrows `reason` for the call. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, FORKED; INVALID_ARG for other events; INVALID_STATE if it has been
/// answered; TIMEOUT if it is too late; CLOSED if the pool is shut down.
GOSSIP_API
gossip_status_t gossip_event_reject(const gossip_event_t *event,
                                    const char *reason);

/// Says that the calling thread now runs the handler of an unanswered REQUEST. Call it with NULL when
/// the handler has returned. Until then a leave waits for the thread, within its timeout, even if the
/// request is answered or its caller gives up. That also ends if the thread exits, or begins a leave
/// itself. `gossip_pool_serve_with` and the C++ `pool::serve` with a handler do this for you.
///
/// Memory: borrows `event`, which may be NULL; you may free it at any time. Threads: any. Blocks: no.
/// Status: FORKED; INVALID_ARG for other events.
GOSSIP_API
gossip_status_t gossip_event_set_running(const gossip_event_t *event);

/// Declines a REQUEST that you haven't acted on, for example because too little time is left. The
/// caller gets NOT_TAKEN, and may send the request to another member.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; INVALID_ARG for other events; INVALID_STATE if it has been answered;
/// CLOSED if the pool is shut down.
GOSSIP_API gossip_status_t gossip_event_decline(const gossip_event_t *event);

// =================================================================================================
// Asynchronous calls
// =================================================================================================

/// Starts `gossip_pool_join`. Read the result with `gossip_event_joined`.
///
/// All `_async` functions work alike. If one returns OK, `queue` receives exactly one
/// GOSSIP_EVENT_RESULT with `tag`, even if the call is cancelled or the pool is shut down.
/// Otherwise it receives nothing. `gossip_event_result` returns the status of the call.
/// `timeout_ms` limits the work in the background, so don't pass 0. `queue` needn't be the queue of
/// the pool.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG, INVALID_STATE before the start, CLOSED (the pool or
/// the queue), FORKED; AGAIN if the queue has `max_events` calls whose results you haven't polled
/// yet.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_join_async(const gossip_pool_t *pool,
                                       const char *const *seeds,
                                       size_t count,
                                       int32_t timeout_ms,
                                       const gossip_queue_t *queue,
                                       uint64_t tag,
                                       gossip_error_t **err);

/// Starts `gossip_pool_wait_ready`. Read the result with `gossip_event_readiness`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_wait_ready_async(const gossip_pool_t *pool,
                                             int32_t timeout_ms,
                                             const gossip_queue_t *queue,
                                             uint64_t tag,
                                             gossip_error_t **err);

/// Starts `gossip_pool_leave`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_leave_async(const gossip_pool_t *pool,
                                        int32_t timeout_ms,
                                        const gossip_queue_t *queue,
                                        uint64_t tag,
                                        gossip_error_t **err);

/// Starts `gossip_pool_update_node`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_update_node_async(const gossip_pool_t *pool,
                                              const void *meta,
                                              size_t len,
                                              int32_t timeout_ms,
                                              const gossip_queue_t *queue,
                                              uint64_t tag,
                                              gossip_error_t **err);

/// Starts `gossip_pool_send_reliable_to`. Read the result with `gossip_event_delivery`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_send_reliable_async(const gossip_pool_t *pool,
                                                const char *to,
                                                const void *data,
                                                size_t len,
                                                int32_t timeout_ms,
                                                const gossip_queue_t *queue,
                                                uint64_t tag,
                                                gossip_error_t **err);

/// Starts `gossip_pool_send_best_effort_to`. You need this only if `to` may be a host name.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_send_best_effort_async(const gossip_pool_t *pool,
                                                   const char *to,
                                                   const void *data,
                                                   size_t len,
                                                   int32_t timeout_ms,
                                                   const gossip_queue_t *queue,
                                                   uint64_t tag,
                                                   gossip_error_t **err);

/// Starts `gossip_pool_ping_to`. Read the result with `gossip_event_rtt_ns`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_ping_async(const gossip_pool_t *pool,
                                       const char *to,
                                       int32_t timeout_ms,
                                       const gossip_queue_t *queue,
                                       uint64_t tag,
                                       gossip_error_t **err);

/// Starts `gossip_pool_dial`. Take the connection with `gossip_event_take_fd`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; RESERVED.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_dial_async(const gossip_pool_t *pool,
                                       const char *to,
                                       int32_t id,
                                       int32_t timeout_ms,
                                       const gossip_queue_t *queue,
                                       uint64_t tag,
                                       gossip_error_t **err);

/// Starts `gossip_pool_doctor`. Read the result with `gossip_event_diagnosis`.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_doctor_async(const gossip_pool_t *pool,
                                         const char *target,
                                         int32_t timeout_ms,
                                         const gossip_queue_t *queue,
                                         uint64_t tag,
                                         gossip_error_t **err);

/// Starts `gossip_pool_all_metrics`. Read the text with `gossip_event_data`; it isn't
/// NUL-terminated.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_all_metrics_async(const gossip_pool_t *pool,
                                              int32_t timeout_ms,
                                              const gossip_queue_t *queue,
                                              uint64_t tag,
                                              gossip_error_t **err);

/// Starts `gossip_pool_migrate`, without a progress callback. Read the result with
/// `gossip_event_migration`. To rotate a key, pass GOSSIP_MIGRATION_KEY and GOSSIP_STEP_REQUIRE.
///
/// Memory: copies the arguments. Threads: any. Blocks: no.
/// Status: as gossip_pool_join_async; TOO_LARGE.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_migrate_async(const gossip_pool_t *pool,
                                          int32_t kind,
                                          const void *to,
                                          size_t len,
                                          int32_t until,
                                          uint32_t flags,
                                          int32_t timeout_ms,
                                          const gossip_queue_t *queue,
                                          uint64_t tag,
                                          gossip_error_t **err);

/// Cancels the asynchronous calls that have this `tag`. Their results, CANCELLED, are in the queue
/// when this returns. Cancelling doesn't undo anything: a message may have arrived.
///
/// Memory: borrows `queue`. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; NOT_FOUND if no such call is running. Its result may be in the queue.
GOSSIP_API gossip_status_t gossip_queue_cancel(const gossip_queue_t *queue, uint64_t tag);

/// Returns the status of the asynchronous call that a RESULT event reports, and writes its error to
/// `err`.
///
/// Memory: `err` is independent of `event`. Threads: any. Blocks: no.
/// Status: that of the blocking function; CANCELLED if the call was cancelled or the queue was
/// closed; CLOSED if the pool was shut down; NULL_ARG; NOT_FOUND for other events.
GOSSIP_API gossip_status_t gossip_event_result(const gossip_event_t *event, gossip_error_t **err);

/// Returns the result of `gossip_pool_request_all` at `index`, or NULL after the last one and for
/// other events. It is a RESULT event: `gossip_event_member` says whose it is, `gossip_event_result`
/// returns the status of that request, and `gossip_event_data` the reply.
///
/// Memory: the result lives as long as `event`; don't free it. Threads: any. Blocks: no.
GOSSIP_API
const gossip_event_t *gossip_event_result_at(const gossip_event_t *event,
                                             size_t index);

/// Returns the `gossip_delivery_t` of a successful `gossip_pool_send_reliable_async`, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_event_delivery(const gossip_event_t *event);

/// Returns the `gossip_readiness_t` of a successful `gossip_pool_wait_ready_async`, or 0.
///
/// Memory: borrows `event`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_event_readiness(const gossip_event_t *event);

/// Takes the connection of a successful `gossip_pool_dial_async` out of its event. `flags` is a
/// `gossip_fd_flag_t`. `gossip_event_free` closes a connection that you haven't taken. Like
/// your other sockets, the connection stays open in a forked child.
///
/// Memory: you close `fd`. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; INVALID_ARG for unknown flags; NOT_FOUND if the event has no
/// connection, or it has been taken.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_event_take_fd(const gossip_event_t *event,
                                     uint32_t flags,
                                     gossip_fd_t *fd);

/// Copies the diagnosis of a successful `gossip_pool_doctor_async`.
///
/// Memory: free `diagnosis` with gossip_diagnosis_free. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND for other events.
GOSSIP_API
gossip_status_t gossip_event_diagnosis(const gossip_event_t *event,
                                       gossip_diagnosis_t **diagnosis);

/// Copies the report of a successful `gossip_pool_migrate_async`.
///
/// Memory: free `report` with gossip_migration_free. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND for other events.
GOSSIP_API
gossip_status_t gossip_event_migration(const gossip_event_t *event,
                                       gossip_migration_t **report);

// =================================================================================================
// Interrupting blocked calls
// =================================================================================================

/// Creates an interrupt that hasn't been raised.
///
/// Memory: free `interrupt` with gossip_interrupt_free. Threads: any. Blocks: no.
/// Status: NULL_ARG.
GOSSIP_API GOSSIP_NODISCARD gossip_status_t gossip_interrupt_new(gossip_interrupt_t **interrupt);

/// Attaches an interrupt to the calling thread, replacing the previous one. NULL detaches it.
///
/// An interrupt cancels the calls on a pool that wait: join, wait_ready, leave, update, ping,
/// reliable message, request, name lookup, dial, doctor, migration, subscribe, and a broadcast or
/// publication that has to wait. It doesn't cancel a shutdown or `gossip_dial`. To end a wait on a
/// queue, listener or packet receiver, close that object.
///
/// Memory: `interrupt` may be freed while it is attached. Threads: any. Blocks: no.
/// Status: it always succeeds.
GOSSIP_API gossip_status_t gossip_interrupt_attach(const gossip_interrupt_t *interrupt);

/// Cancels the blocked calls of the threads that this interrupt is attached to. They return
/// CANCELLED within about 20 ms, and so do their later calls. Data that has been sent isn't
/// recalled.
///
/// Memory: borrows `interrupt`. Threads: any, including signal handlers. Blocks: no.
GOSSIP_API void gossip_interrupt_raise(const gossip_interrupt_t *interrupt);

/// Frees an interrupt. Threads stay attached to it until they attach another one or NULL.
///
/// Memory: frees `interrupt`. Threads: any. Blocks: no.
GOSSIP_API void gossip_interrupt_free(gossip_interrupt_t *interrupt);

// =================================================================================================
// Keys and labels
// =================================================================================================

/// Adds a key of 16, 24 or 32 bytes for decryption. To rotate by hand, add the new key on all
/// nodes, then use it on all, then remove the old key from all. In a pool without keys, the first
/// key turns encryption on immediately, and unencrypted traffic is refused. See
/// `gossip_pool_set_gossip_verify` for how to avoid an outage.
///
/// Memory: copies the key. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED; INVALID_ARG for other lengths.
GOSSIP_API
gossip_status_t gossip_pool_keyring_add(const gossip_pool_t *pool,
                                        const void *key,
                                        size_t len,
                                        gossip_error_t **err);

/// Makes a key of the keyring the primary one, which encrypts.
///
/// Memory: borrows the key. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, INVALID_ARG; NOT_FOUND if it
/// is not in the keyring.
GOSSIP_API
gossip_status_t gossip_pool_keyring_use(const gossip_pool_t *pool,
                                        const void *key,
                                        size_t len,
                                        gossip_error_t **err);

/// Removes a key from the keyring.
///
/// Memory: borrows the key. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, INVALID_ARG; IN_USE for the
/// primary key.
GOSSIP_API
gossip_status_t gossip_pool_keyring_remove(const gossip_pool_t *pool,
                                           const void *key,
                                           size_t len,
                                           gossip_error_t **err);

/// Copies the keys, starting with the primary key. Key `i` consists of `lens[i]` bytes at
/// `keys + i * GOSSIP_KEY_MAX`. `count` is as in *Arrays*. Wipe the keys after use.
///
/// Memory: `keys` has room for `cap` times `GOSSIP_KEY_MAX` bytes, `lens` for `cap` numbers; they
/// may be NULL with `cap` 0. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_pool_keyring_list(const gossip_pool_t *pool,
                                         uint8_t *keys,
                                         size_t *lens,
                                         size_t cap,
                                         size_t *count);

/// Sets whether a pool with keys refuses unencrypted traffic (`incoming`) and encrypts its own
/// (`outgoing`); 0 means no. To encrypt a running cluster, complete each of these steps on all
/// nodes before the next: turn both off and add the key, turn `outgoing` on, turn `incoming` on.
///
/// Memory: none. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED.
GOSSIP_API
gossip_status_t gossip_pool_set_gossip_verify(const gossip_pool_t *pool,
                                              int32_t incoming,
                                              int32_t outgoing,
                                              gossip_error_t **err);

/// Accepts a second label, and uses it with peers that use it. This is the first of three steps
/// that change the label of a running cluster. Complete each step on all nodes before the next. A
/// label has up to 255 arbitrary bytes, and an empty one means no label, so a bare pool can become
/// a label pool and vice versa. On failure nothing changes.
///
/// After this step, restart Go nodes one by one with the new label. The nodes that accept both
/// labels keep the cluster together.
///
/// Memory: copies the label. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED; CONFIG above 255 bytes or if
/// the pool can't have a label; EXISTS if another pool uses it; TOO_LARGE if this node's
/// announcement would no longer fit in a datagram.
GOSSIP_API
gossip_status_t gossip_pool_accept_label(const gossip_pool_t *pool,
                                         const void *label,
                                         size_t len,
                                         gossip_error_t **err);

/// Sends with this label, and still accepts the previous one. This is the second step. To undo it,
/// call it with the previous label.
///
/// Memory: copies the label. Threads: any. Blocks: no.
/// Status: as gossip_pool_accept_label.
GOSSIP_API
gossip_status_t gossip_pool_speak_label(const gossip_pool_t *pool,
                                        const void *label,
                                        size_t len,
                                        gossip_error_t **err);

/// Sends with this label and accepts no other. This is the last step.
///
/// Memory: copies the label. Threads: any. Blocks: no.
/// Status: as gossip_pool_accept_label.
GOSSIP_API
gossip_status_t gossip_pool_require_label(const gossip_pool_t *pool,
                                          const void *label,
                                          size_t len,
                                          gossip_error_t **err);

/// Replaces the key on all members without losing messages. All members install the new key, then
/// use it, then remove all other keys. This is short for `gossip_pool_migrate` with
/// GOSSIP_MIGRATION_KEY, all steps and no flags.
///
/// The new key is sent encrypted with the old one. If the old key may have leaked, use
/// `gossip_pool_migrate` with GOSSIP_MIGRATION_NEVER_SEND instead.
///
/// Memory: copies the key. Threads: any. Blocks: up to `timeout_ms`, which should be a minute or
/// more in a pool with hundreds of members.
/// Status: NULL_ARG, INVALID_STATE before the start or after a leave, CLOSED, FORKED, CANCELLED;
/// INVALID_ARG for other lengths, and in a pool that is not encrypted; NOT_MIGRATED; AGAIN while
/// another migration is running.
GOSSIP_API
gossip_status_t gossip_pool_rotate_key(const gossip_pool_t *pool,
                                       const void *key,
                                       size_t len,
                                       int32_t timeout_ms,
                                       gossip_error_t **err);

/// Migrates all members to the key or label in `to`. `kind` is a `gossip_migration_kind_t`, `until`
/// is the last `gossip_step_t` to run, and `flags` combines `gossip_migration_flag_t`. Members that
/// join meanwhile are included. Each member's `remote_migration` decides whether it accepts the
/// request.
///
/// `progress` may be NULL. It runs in the calling thread and must not unwind. Its arguments are
/// valid until it returns.
///
/// If a member blocks the migration or time runs out, the call returns NOT_MIGRATED, and
/// `gossip_error_problem_at` lists the members and reasons. All members can still communicate. Call
/// it again, on any node, to continue.
///
/// Each member's program receives `notify_migrated` or GOSSIP_EVENT_MIGRATED. A pool with a
/// `key_file` has already saved its keys. The program must save any other change for its next start.
///
/// Memory: copies the bytes. `report` may be NULL; otherwise free it with gossip_migration_free.
/// Threads: any. Blocks: up to `timeout_ms`, which should be a minute or more in a pool with
/// hundreds of members.
/// Status: NULL_ARG, INVALID_STATE before the start or after a leave, CLOSED, FORKED, CANCELLED;
/// INVALID_ARG for invalid arguments, or a migration that this pool can't make; TOO_LARGE for a
/// label; NOT_MIGRATED; AGAIN while another migration is running.
GOSSIP_API
gossip_status_t gossip_pool_migrate(const gossip_pool_t *pool,
                                    int32_t kind,
                                    const void *to,
                                    size_t len,
                                    int32_t until,
                                    uint32_t flags,
                                    int32_t timeout_ms,
                                    gossip_progress_cb_t progress,
                                    void *user_data,
                                    gossip_migration_t **report,
                                    gossip_error_t **err);

/// Returns a readable summary. Empty for NULL.
///
/// Memory: the string lives as long as `report`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_migration_text(const gossip_migration_t *report);

/// Returns the number of members in a `gossip_migration_part_t`, or 0 for unknown parts and for
/// NULL.
///
/// Memory: borrows `report`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_migration_count(const gossip_migration_t *report, int32_t part);

/// Returns the name of the member at `index` in a `gossip_migration_part_t`.
///
/// Memory: the name lives as long as `report`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
GOSSIP_API
gossip_status_t gossip_migration_at(const gossip_migration_t *report,
                                    int32_t part,
                                    size_t index,
                                    const char **name);

/// Frees a report.
///
/// Memory: frees `report` and its strings. Threads: any. Blocks: no.
GOSSIP_API void gossip_migration_free(gossip_migration_t *report);

// =================================================================================================
// Your own TCP protocols
// =================================================================================================

/// Listens for connections that begin with the two bytes of `id`, as `gossip_dial` sends them. Ids
/// range from 0 to 0xFFFF, except 0xFE00 to 0xFEFF. Avoid ids with which other protocols on the
/// port begin: HTTP's `GE` is 0x4745, and TLS begins with 0x1603.
///
/// Memory: free `listener` with gossip_listener_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG, CLOSED, FORKED; RESERVED; EXISTS if the id is in use.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_listen(const gossip_t *node,
                              int32_t id,
                              gossip_listener_t **listener,
                              gossip_error_t **err);

/// Listens for all connections that don't belong to a pool or another listener, such as HTTP. This
/// includes connections that send nothing for `sniff_timeout_ms`, so protocols in which the server
/// speaks first work. No bytes are consumed.
///
/// Memory: free `listener` with gossip_listener_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, CLOSED, FORKED; EXISTS if the node already has one.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_listen_tcp(const gossip_t *node,
                                  gossip_listener_t **listener,
                                  gossip_error_t **err);

/// Listens for connections that begin with a prefix of 1 to 64 bytes, such as `\x16\x03` for TLS or
/// `SSH-`. No bytes are consumed. The longest matching prefix wins. While a longer prefix could
/// still match, the node waits up to `sniff_timeout_ms` for more bytes.
///
/// Memory: free `listener` with gossip_listener_free; copies `prefix`. Threads: any. Blocks: no.
/// Status: NULL_ARG, CLOSED, FORKED; INVALID_ARG for other lengths; RESERVED if the first byte is
/// 0xFE; EXISTS if the prefix could also match another listener, a label pool or the bare pool.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_listen_prefix(const gossip_t *node,
                                     const void *prefix,
                                     size_t len,
                                     gossip_listener_t **listener,
                                     gossip_error_t **err);

/// Sets exactly how many connections may be pending, from 1 to 65536, overriding the setting
/// `listener_backlog`. Further connections are closed and counted. A lower limit doesn't close
/// pending connections. Each pending connection uses a file descriptor.
///
/// Memory: borrows `listener`. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED; CONFIG for an invalid number.
GOSSIP_API
gossip_status_t gossip_listener_set_backlog(const gossip_listener_t *listener,
                                            uint32_t backlog,
                                            gossip_error_t **err);

/// Accepts the next connection. It is an ordinary socket with close-on-exec, `TCP_NODELAY` and
/// keep-alive, and is blocking unless `flags` is GOSSIP_FD_NONBLOCK. The peer may already have
/// closed or reset it. Send with MSG_NOSIGNAL to avoid SIGPIPE. `peer` may be NULL.
///
/// Memory: you close `fd`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_ARG for unknown flags, FORKED, AGAIN, TIMEOUT; CLOSED when the
/// listener is closed or the node is shut down.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_listener_accept(const gossip_listener_t *listener,
                                       int32_t timeout_ms,
                                       uint32_t flags,
                                       gossip_fd_t *fd,
                                       gossip_addr_t *peer);

/// Returns a file descriptor that is readable while `gossip_listener_accept` wouldn't block. See
/// *Event loops*.
///
/// Memory: the library owns `fd`, which is valid until `listener` is freed. Threads: any.
/// Blocks: no.
/// Status: NULL_ARG, FORKED; RESOURCE_LIMIT if it can't be created.
GOSSIP_API gossip_status_t gossip_listener_fd(const gossip_listener_t *listener, gossip_fd_t *fd);

/// Returns the `gossip_listener_kind_t`, or -1 for NULL and in a forked child.
///
/// Memory: borrows `listener`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_listener_kind(const gossip_listener_t *listener);

/// Returns the name of a listener in logs and metrics: `native`, `id 0x0102` or `prefix SSH-`.
/// Bytes that aren't printable ASCII are escaped: `prefix \x16\x03`.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_listener_name(const gossip_listener_t *listener,
                                     char *buf,
                                     size_t cap,
                                     size_t *len);

/// Returns all bound addresses, with the actual port number.
///
/// Memory: `addrs` and `count` as in *Arrays*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_listener_local_addrs(const gossip_listener_t *listener,
                                            gossip_addr_t *addrs,
                                            size_t cap,
                                            size_t *count);

/// Returns how many connections were queued in total, how many were dropped because the backlog was
/// full or the listener was closed, how many are pending, and the size of the backlog. Each
/// out-parameter may be NULL.
///
/// Memory: writes the out-parameters on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API
gossip_status_t gossip_listener_stats(const gossip_listener_t *listener,
                                      uint64_t *accepted,
                                      uint64_t *dropped,
                                      uint64_t *pending,
                                      uint64_t *limit);

/// Stops listening, closes pending connections, and wakes blocked accepts with CLOSED. The id or
/// prefix can then be used again.
///
/// Memory: `listener` stays valid. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_listener_close(const gossip_listener_t *listener);

/// Closes and frees a listener. See *Freeing a handle that is in use*.
///
/// Memory: frees `listener`; accepted sockets stay open. Threads: any. Blocks: no.
GOSSIP_API void gossip_listener_free(gossip_listener_t *listener);

/// Lists the listeners of a node: first the native listener, then ids, then prefixes.
///
/// Memory: free `listeners` with gossip_listeners_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_listeners(const gossip_t *node, gossip_listeners_t **listeners);

/// Returns the number of listeners, or 0 for NULL.
///
/// Memory: borrows `listeners`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_listeners_len(const gossip_listeners_t *listeners);

/// Returns the name and counters of the listener at `index`, like `gossip_listener_name` and
/// `gossip_listener_stats`. Each out-parameter may be NULL.
///
/// Memory: `name` lives as long as `listeners`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
GOSSIP_API
gossip_status_t gossip_listeners_at(const gossip_listeners_t *listeners,
                                    size_t index,
                                    const char **name,
                                    uint64_t *accepted,
                                    uint64_t *dropped,
                                    uint64_t *pending,
                                    uint64_t *limit);

/// Frees the snapshot. The listeners aren't affected.
///
/// Memory: frees `listeners` and the names. Threads: any. Blocks: no.
GOSSIP_API void gossip_listeners_free(gossip_listeners_t *listeners);

/// Connects to `addr`, such as `host:7946` or `[2001:db8::1]:7946`, and sends the two bytes of
/// `id`, so that the peer's `gossip_listen(id)` receives the connection. With GOSSIP_DIAL_NATIVE it
/// sends nothing. The socket has the same options as one from `gossip_listener_accept`. You don't
/// need a node.
///
/// Memory: you close `fd`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_ARG for unknown flags or ids; RESERVED; ADDR_INVALID,
/// RESOLVE, CONNECT, RESOURCE_LIMIT, IO; AGAIN, TIMEOUT.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_dial(const char *addr,
                            int32_t id,
                            int32_t timeout_ms,
                            uint32_t flags,
                            gossip_fd_t *fd,
                            gossip_error_t **err);

/// Like `gossip_dial`, but `to` is a *target*, so it may be the name of a member.
///
/// Memory: you close `fd`. Threads: any. Blocks: up to `timeout_ms`.
/// Status: as gossip_dial; INVALID_STATE before the start, CLOSED, FORKED, CANCELLED.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_pool_dial(const gossip_pool_t *pool,
                                 const char *to,
                                 int32_t id,
                                 int32_t timeout_ms,
                                 uint32_t flags,
                                 gossip_fd_t *fd,
                                 gossip_error_t **err);

// =================================================================================================
// Your own UDP protocols
// =================================================================================================

/// Starts receiving the datagrams that don't belong to a pool. A node has at most one receiver.
///
/// Memory: free `packets` with gossip_packets_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, CLOSED, FORKED; EXISTS if the node already has one.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_packets(const gossip_t *node,
                               gossip_packets_t **packets,
                               gossip_error_t **err);

/// Receives the next datagram. If it doesn't fit in `buf`, it stays queued and `len` receives its
/// size. 65535 bytes are always enough. `from` may be NULL.
///
/// Memory: `buf` has room for `cap` bytes. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL, AGAIN, TIMEOUT; CLOSED when the receiver is closed
/// or the node is shut down.
GOSSIP_API
GOSSIP_NODISCARD
gossip_status_t gossip_packets_recv(const gossip_packets_t *packets,
                                    void *buf,
                                    size_t cap,
                                    size_t *len,
                                    gossip_addr_t *from,
                                    int32_t timeout_ms);

/// Sends a datagram from the shared port. A reply leaves from the address and port that its client
/// used. Only DNS and QUIC may begin with 0xFE, which marks gossip.
///
/// Memory: borrows the bytes and `to`. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG, CLOSED, FORKED; RESERVED for any other first byte 0xFE,
/// TOO_LARGE above 65507 bytes; AGAIN if the socket has no room, IO.
GOSSIP_API
gossip_status_t gossip_packets_send(const gossip_packets_t *packets,
                                    const gossip_addr_t *to,
                                    const void *data,
                                    size_t len,
                                    gossip_error_t **err);

/// Returns a file descriptor that is readable while `gossip_packets_recv` wouldn't block. See
/// *Event loops*.
///
/// Memory: the library owns `fd`, which is valid until `packets` is freed. Threads: any.
/// Blocks: no.
/// Status: NULL_ARG, FORKED; RESOURCE_LIMIT if it can't be created.
GOSSIP_API gossip_status_t gossip_packets_fd(const gossip_packets_t *packets, gossip_fd_t *fd);

/// Returns all bound addresses, with the actual port number. Each datagram is sent from the address
/// that suits its destination best.
///
/// Memory: `addrs` and `count` as in *Arrays*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_packets_local_addrs(const gossip_packets_t *packets,
                                           gossip_addr_t *addrs,
                                           size_t cap,
                                           size_t *count);

/// Returns how many datagrams were queued in total, how many were dropped because the queue was
/// full or closed, how many are pending, and the size of the queue. Each out-parameter may be NULL.
///
/// Memory: writes the out-parameters on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API
gossip_status_t gossip_packets_stats(const gossip_packets_t *packets,
                                     uint64_t *accepted,
                                     uint64_t *dropped,
                                     uint64_t *pending,
                                     uint64_t *limit);

/// Stops receiving, and wakes blocked calls of `gossip_packets_recv` with CLOSED.
///
/// Memory: `packets` stays valid. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_packets_close(const gossip_packets_t *packets);

/// Closes and frees a receiver. See *Freeing a handle that is in use*.
///
/// Memory: frees `packets`. Threads: any. Blocks: no.
GOSSIP_API void gossip_packets_free(gossip_packets_t *packets);

// =================================================================================================
// Troubleshooting
// =================================================================================================

/// Explains why a member is alive, suspect or dead: the results of probes, the members that suspect
/// it, and the state of the path to it. It also works for this node, and for members that have
/// recently left or died. `name` may contain any bytes.
///
/// Memory: copies the name; free `explanation` with gossip_explanation_free. Threads: any.
/// Blocks: no.
/// Status: NULL_ARG, NOT_FOUND if no member has that name, INVALID_STATE before the start, CLOSED,
/// FORKED.
GOSSIP_API
gossip_status_t gossip_pool_explain(const gossip_pool_t *pool,
                                    const void *name,
                                    size_t len,
                                    gossip_explanation_t **explanation,
                                    gossip_error_t **err);

/// Checks the network path to a *target*: UDP and TCP, in both directions where possible, full-size
/// datagrams, label, keys, name and version. It is quick if everything works. The peer may be any
/// memberlist node. It receives a few pings, which don't affect the membership.
///
/// Memory: borrows `target`; free `diagnosis` with gossip_diagnosis_free. Threads: any. Blocks: up
/// to `timeout_ms`, which should be a few seconds.
/// Status: NULL_ARG, INVALID_UTF8, INVALID_STATE before the start, CLOSED, FORKED, the errors of a
/// *target*, CANCELLED, TIMEOUT; AGAIN if `timeout_ms` is 0 or another diagnosis is running in this
/// pool.
GOSSIP_API
gossip_status_t gossip_pool_doctor(const gossip_pool_t *pool,
                                   const char *target,
                                   int32_t timeout_ms,
                                   gossip_diagnosis_t **diagnosis,
                                   gossip_error_t **err);

/// Returns a few readable lines that end with a conclusion. Empty for NULL.
///
/// Memory: the string lives as long as `explanation`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_explanation_text(const gossip_explanation_t *explanation);

/// Returns the member in the state that is explained, or NULL for NULL.
///
/// Memory: the member lives as long as `explanation`. Threads: any. Blocks: no.
GOSSIP_API
const gossip_member_t *gossip_explanation_member(const gossip_explanation_t *explanation);

/// Returns the `gossip_path_t` to the member, or -1 for NULL.
///
/// Memory: borrows `explanation`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_explanation_path(const gossip_explanation_t *explanation);

/// Returns durations in nanoseconds, or -1 where they don't apply. `since_ns` is the time since the
/// member's state changed, and `heard_ns` the time since its last ping or ack. `acked_ns` is the
/// time since it last acknowledged a probe of this node, and `rtt_ns` the round-trip time of that
/// probe. `dead_in_ns` is the time until a suspect is declared dead. Each out-parameter may be
/// NULL.
///
/// Memory: writes the out-parameters on success. Threads: any. Blocks: no.
/// Status: NULL_ARG.
GOSSIP_API
gossip_status_t gossip_explanation_times(const gossip_explanation_t *explanation,
                                         int64_t *since_ns,
                                         int64_t *heard_ns,
                                         int64_t *acked_ns,
                                         int64_t *rtt_ns,
                                         int64_t *dead_in_ns);

/// Returns the number of members that took part in the current or last suspicion. For this node, it
/// counts the members that suspected it recently. Returns 0 for NULL.
///
/// Memory: borrows `explanation`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_explanation_accuser_count(const gossip_explanation_t *explanation);

/// Returns the name of the suspecting member at `index`. The member that started the suspicion
/// comes first. For this node, the most recent comes first.
///
/// Memory: the string lives as long as `explanation`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
GOSSIP_API
gossip_status_t gossip_explanation_accuser_at(const gossip_explanation_t *explanation,
                                              size_t index,
                                              const char **name);

/// Frees an explanation.
///
/// Memory: frees `explanation`, its strings and its member. Threads: any. Blocks: no.
GOSSIP_API void gossip_explanation_free(gossip_explanation_t *explanation);

/// Returns a readable report: a line for each check, then the conclusions. Empty for NULL.
///
/// Memory: the string lives as long as `diagnosis`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_diagnosis_text(const gossip_diagnosis_t *diagnosis);

/// Returns 1 if no problem was found, and 0 otherwise or for NULL.
///
/// Memory: borrows `diagnosis`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_diagnosis_is_healthy(const gossip_diagnosis_t *diagnosis);

/// Returns the number of conclusions, which is at least 1, or 0 for NULL.
///
/// Memory: borrows `diagnosis`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_diagnosis_finding_count(const gossip_diagnosis_t *diagnosis);

/// Returns the conclusion at `index`: its `gossip_finding_t`, its name (such as `udp_blocked`), and
/// a sentence that says what to check. The most important comes first. Each out-parameter may be
/// NULL.
///
/// Memory: the strings live as long as `diagnosis`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
GOSSIP_API
gossip_status_t gossip_diagnosis_finding_at(const gossip_diagnosis_t *diagnosis,
                                            size_t index,
                                            int32_t *finding,
                                            const char **name,
                                            const char **sentence);

/// Returns the number of checks, or 0 for NULL.
///
/// Memory: borrows `diagnosis`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_diagnosis_check_count(const gossip_diagnosis_t *diagnosis);

/// Returns the check at `index`: its name (`lookup`, `send`, `tcp_out`, `talk`, `tcp_in`, `udp`,
/// `udp_full`, `udp_in`, `helpers`, `version`, `listed`, `address`, `own_port`, `mtu_out`,
/// `mtu_in`, `watch`, `topics`, `calls` or `its_calls`), its `gossip_check_t`, its duration (-1 if it
/// has none), and a description.
/// Each out-parameter may be NULL.
///
/// Memory: the strings live as long as `diagnosis`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
GOSSIP_API
gossip_status_t gossip_diagnosis_check_at(const gossip_diagnosis_t *diagnosis,
                                          size_t index,
                                          const char **name,
                                          int32_t *result,
                                          int64_t *took_ns,
                                          const char **detail);

/// Frees a diagnosis.
///
/// Memory: frees `diagnosis` and its strings. Threads: any. Blocks: no.
GOSSIP_API void gossip_diagnosis_free(gossip_diagnosis_t *diagnosis);

// =================================================================================================
// Counters and metrics
// =================================================================================================

/// Returns the counters of the port. They are followed by `accepted`, `dropped`, `pending` and
/// `limit` for each open listener and the packet receiver, with names such as `native/accepted`,
/// `id 0x0101/dropped`, `prefix SSH-/pending` and `packets/limit`.
///
/// Memory: free `stats` with gossip_stats_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_stats(const gossip_t *node, gossip_stats_t **stats);

/// Returns the counters of a running pool. Before the start and after the shutdown, use
/// `gossip_pool_metrics_text`.
///
/// Memory: free `stats` with gossip_stats_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED.
GOSSIP_API gossip_status_t gossip_pool_stats(const gossip_pool_t *pool, gossip_stats_t **stats);

/// Writes the metrics of the port, its listeners and all pools in the Prometheus text format.
/// docs/reference/metrics.md lists them. Serve them as `text/plain; version=0.0.4; charset=utf-8`. The text
/// may grow between calls, so after BUFFER_TOO_SMALL allow somewhat more than `len`.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_metrics_text(const gossip_t *node,
                                    char *buf,
                                    size_t cap,
                                    size_t *len);

/// Writes the metrics of one pool in the same format. They are 0 before the start, and keep their
/// last values after the shutdown.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_pool_metrics_text(const gossip_pool_t *pool,
                                         char *buf,
                                         size_t cap,
                                         size_t *len);

/// Writes the metrics of this pool from all workers on this host. Each series has the worker's port
/// as the label `worker`. It works before the pool is ready. To include the other pools, the ports
/// and the listeners, use `gossip_pool_all_metrics` instead.
///
/// The call asks the other workers, and leaves out any that doesn't answer within `timeout_ms`.
/// 1000 is enough. Each call asks them again, so avoid BUFFER_TOO_SMALL with a large buffer: allow
/// 64 KiB for each worker, and 8 KiB for each of its topics. Long names or labels need more.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, CANCELLED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_pool_host_metrics(const gossip_pool_t *pool,
                                         int32_t timeout_ms,
                                         char *buf,
                                         size_t cap,
                                         size_t *len);

/// Writes the metrics of all workers on this host, with all their pools, their ports and their
/// listeners. Serve this text if several workers share one HTTP port. Each series has the worker's
/// port as the label `worker`. Any pool of the node gives the same text, even before it is ready.
/// If another node on this host isn't a worker, the text includes only those of its pools that this
/// node has too.
///
/// The call asks the other workers, and leaves out any that doesn't answer within `timeout_ms`.
/// 1000 is enough. Each call asks them again, so avoid BUFFER_TOO_SMALL with a large buffer: allow
/// 64 KiB for each pool of each worker, and 8 KiB for each topic. In an event loop, use
/// `gossip_pool_all_metrics_async`, which needs no buffer and doesn't block.
///
/// This worker is left out too if it is late, for example because it can't start a thread. With the
/// timeout 0, the call asks no other worker, and waits up to 5 s for this one.
///
/// Memory: `buf` and `len` as in *Buffers*. Threads: any. Blocks: up to `timeout_ms`.
/// Status: NULL_ARG, INVALID_STATE before the start, CLOSED, FORKED, CANCELLED, BUFFER_TOO_SMALL.
GOSSIP_API
gossip_status_t gossip_pool_all_metrics(const gossip_pool_t *pool,
                                        int32_t timeout_ms,
                                        char *buf,
                                        size_t cap,
                                        size_t *len);

/// Returns the number of counters, or 0 for NULL.
///
/// Memory: borrows `stats`. Threads: any. Blocks: no.
GOSSIP_API size_t gossip_stats_len(const gossip_stats_t *stats);

/// Returns the name and value of the counter at `index`. Each out-parameter may be NULL.
///
/// Memory: `name` lives as long as `stats`. Threads: any. Blocks: no.
/// Status: NULL_ARG; NOT_FOUND if `index` is out of range.
GOSSIP_API
gossip_status_t gossip_stats_at(const gossip_stats_t *stats,
                                size_t index,
                                const char **name,
                                uint64_t *value);

/// Returns the value of the counter with this name.
///
/// Memory: borrows `name`; `value` is written on success. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_UTF8; NOT_FOUND if there is none.
GOSSIP_API
gossip_status_t gossip_stats_find(const gossip_stats_t *stats,
                                  const char *name,
                                  uint64_t *value);

/// Frees counters.
///
/// Memory: frees `stats` and the names. Threads: any. Blocks: no.
GOSSIP_API void gossip_stats_free(gossip_stats_t *stats);

// =================================================================================================
// Logging
// =================================================================================================

/// Passes the node's log records up to `level`, a `gossip_log_level_t`, to `callback`. It replaces
/// the previous callback or queue, and may be called at any time. By default, warnings and errors
/// go to standard error. To turn that off, pass GOSSIP_LOG_OFF and a NULL `callback`.
///
/// The callback runs on its own thread, one record at a time, with no lock held, and must not
/// unwind. It may call any function except a shutdown of its node, which returns DEADLOCK. It
/// doesn't receive the records that it causes itself. The node never waits for it: up to 1024
/// records are queued, further ones are dropped, and the next record says so.
///
/// `destroy` may be NULL. Otherwise it is called exactly once with `user_data`, after the last
/// callback has returned. If this call fails or `callback` is NULL, that happens immediately. A
/// replaced callback may still be running when this returns. A shutdown delivers the remaining
/// records for up to one second; when it returns OK, `destroy` has run.
///
/// Memory: `user_data` must stay valid until `destroy`. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG for an unknown level, CLOSED, FORKED; RESOURCE_LIMIT if no thread
/// can be started.
GOSSIP_API
gossip_status_t gossip_set_log(const gossip_t *node,
                               int32_t level,
                               gossip_log_cb_t callback,
                               void *user_data,
                               void (*destroy)(void *user_data),
                               gossip_error_t **err);

/// Returns the counters `delivered` and `dropped` of the log callback. Records are dropped if the
/// callback is too slow, or if it is removed or its level is lowered while they are queued.
///
/// Memory: free `stats` with gossip_stats_free. Threads: any. Blocks: no.
/// Status: NULL_ARG, FORKED.
GOSSIP_API gossip_status_t gossip_log_stats(const gossip_t *node, gossip_stats_t **stats);

/// Sends the node's log records up to `level`, a `gossip_log_level_t`, to `queue` as LOG events
/// with `tag`. Use it if your logger may only be called from its own thread. It replaces the
/// callback of `gossip_set_log`, and NULL removes the queue. Up to `max_events` records are queued
/// in addition to other events. Further records are dropped and reported by OVERFLOW.
///
/// Memory: `queue` may be closed and freed at any time. Threads: any. Blocks: no.
/// Status: NULL_ARG, INVALID_ARG for an unknown level, CLOSED (the node, or the queue), FORKED;
/// RESOURCE_LIMIT if no thread can be started.
GOSSIP_API
gossip_status_t gossip_set_log_queue(const gossip_t *node,
                                     int32_t level,
                                     const gossip_queue_t *queue,
                                     uint64_t tag,
                                     gossip_error_t **err);

/// Returns `off`, `error`, `warn`, `info`, `debug`, `trace` or `unknown`.
///
/// Memory: the string is static. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_log_level_name(int32_t level);

/// Returns the `gossip_log_level_t` of a record, or GOSSIP_LOG_OFF for NULL.
///
/// Memory: borrows `record`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_record_level(const gossip_record_t *record);

/// Returns the module that logged the record, such as `gossip_core::pool`. Empty for NULL.
///
/// Memory: lives as long as `record`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_record_target(const gossip_record_t *record);

/// Returns a short, fixed text that says what happened. Empty for NULL.
///
/// Memory: lives as long as `record`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_record_message(const gossip_record_t *record);

/// Returns the details as `key=value` pairs, separated by spaces. Values with spaces, quotes or
/// control characters are quoted and escaped, so a record is always one line. Empty for NULL.
///
/// Memory: lives as long as `record`. Threads: any. Blocks: no.
GOSSIP_API const char *gossip_record_fields(const gossip_record_t *record);

/// Returns the id of the pool that a record is about, or -1.
///
/// Memory: borrows `record`. Threads: any. Blocks: no.
GOSSIP_API int32_t gossip_record_pool(const gossip_record_t *record);

/// Returns when the record was logged, in nanoseconds since 1970 (UTC), or 0 for NULL.
///
/// Memory: borrows `record`. Threads: any. Blocks: no.
GOSSIP_API int64_t gossip_record_time_ns(const gossip_record_t *record);

#ifdef __cplusplus
}  // extern "C"
#endif  // __cplusplus

#endif  /* GOSSIP_H */
