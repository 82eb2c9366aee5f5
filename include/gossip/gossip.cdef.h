/* The declarations of gossip.h without macros, for LuaJIT, cffi, PHP and others that have no preprocessor. They
 * know the types of stddef.h and stdint.h. gossip.h is the manual, gossip.constants.json lists the constants.
 *
 * SPDX-License-Identifier: MIT OR Apache-2.0 */
typedef enum {
    GOSSIP_OK = 0,
    GOSSIP_ERR_INVALID_ARG = -1,
    GOSSIP_ERR_NULL_ARG = -2,
    GOSSIP_ERR_INVALID_UTF8 = -3,
    GOSSIP_ERR_INVALID_STATE = -4,
    GOSSIP_ERR_CLOSED = -5,
    GOSSIP_ERR_AGAIN = -6,
    GOSSIP_ERR_TIMEOUT = -7,
    GOSSIP_ERR_BUFFER_TOO_SMALL = -8,
    GOSSIP_ERR_TOO_LARGE = -9,
    GOSSIP_ERR_NOT_FOUND = -10,
    GOSSIP_ERR_EXISTS = -11,
    GOSSIP_ERR_RESERVED = -12,
    GOSSIP_ERR_IN_USE = -13,
    GOSSIP_ERR_DEADLOCK = -14,
    GOSSIP_ERR_REJECTED = -15,
    GOSSIP_ERR_UNSUPPORTED = -16,
    GOSSIP_ERR_ABI_MISMATCH = -17,
    GOSSIP_ERR_OUT_OF_MEMORY = -18,
    GOSSIP_ERR_RESOURCE_LIMIT = -19,
    GOSSIP_ERR_IO = -20,
    GOSSIP_ERR_ADDR_IN_USE = -21,
    GOSSIP_ERR_ADDR_INVALID = -22,
    GOSSIP_ERR_RESOLVE = -23,
    GOSSIP_ERR_CONNECT = -24,
    GOSSIP_ERR_NO_RESPONSE = -25,
    GOSSIP_ERR_JOIN_FAILED = -26,
    GOSSIP_ERR_PROTOCOL = -27,
    GOSSIP_ERR_CRYPTO = -28,
    GOSSIP_ERR_CONFIG = -29,
    GOSSIP_ERR_CANCELLED = -30,
    GOSSIP_ERR_FORKED = -31,
    GOSSIP_ERR_FATAL = -32,
    GOSSIP_ERR_PANIC = -33,
    GOSSIP_ERR_INTERNAL = -34,
    GOSSIP_ERR_NOT_TAKEN = -35,
    GOSSIP_ERR_NOT_MIGRATED = -36,
    GOSSIP_ERR_MAP_FULL = -37,
    GOSSIP_ERR_REQUEST_FAILED = -38,
    GOSSIP_ERR_WRITES_LOST = -39,
} gossip_status_code_t;
typedef enum {
    GOSSIP_ABI_VERSION = 1,
} gossip_abi_t;
typedef enum {
    GOSSIP_ADDR_TEXT_SIZE = 64,
    GOSSIP_META_MAX = 512,
    GOSSIP_KEY_MAX = 32,
    GOSSIP_LABEL_MAX = 255,
} gossip_size_t;
typedef enum {
    GOSSIP_KEY_FLAG = 0,
    GOSSIP_KEY_COUNT = 1,
    GOSSIP_KEY_DURATION = 2,
    GOSSIP_KEY_TEXT = 3,
    GOSSIP_KEY_LIST = 4,
} gossip_key_kind_t;
typedef enum {
    GOSSIP_PRESET_DEFAULT = 0,
    GOSSIP_PRESET_LAN = 1,
    GOSSIP_PRESET_WAN = 2,
    GOSSIP_PRESET_LOCAL = 3,
} gossip_preset_t;
typedef enum {
    GOSSIP_STATE_ALIVE = 0,
    GOSSIP_STATE_SUSPECT = 1,
    GOSSIP_STATE_DEAD = 2,
    GOSSIP_STATE_LEFT = 3,
} gossip_state_t;
typedef enum {
    GOSSIP_PATH_UNKNOWN = 0,
    GOSSIP_PATH_DIRECT = 1,
    GOSSIP_PATH_SLOW = 2,
    GOSSIP_PATH_ONE_WAY = 3,
    GOSSIP_PATH_RELAYED = 4,
    GOSSIP_PATH_STREAM_ONLY = 5,
    GOSSIP_PATH_CUT = 6,
} gossip_path_t;
typedef enum {
    GOSSIP_CHECK_OK = 0,
    GOSSIP_CHECK_FAILED = 1,
    GOSSIP_CHECK_UNKNOWN = 2,
} gossip_check_t;
typedef enum {
    GOSSIP_FINDING_HEALTHY = 0,
    GOSSIP_FINDING_CANNOT_SEND = 1,
    GOSSIP_FINDING_UNREACHABLE = 2,
    GOSSIP_FINDING_CUT_OFF = 3,
    GOSSIP_FINDING_NOT_LISTENING = 4,
    GOSSIP_FINDING_TCP_OUT_BLOCKED = 5,
    GOSSIP_FINDING_TCP_SILENT = 6,
    GOSSIP_FINDING_UDP_OUT_BLOCKED = 7,
    GOSSIP_FINDING_UDP_BLOCKED = 8,
    GOSSIP_FINDING_UDP_BLOCKED_HERE = 9,
    GOSSIP_FINDING_UDP_LOSSY = 10,
    GOSSIP_FINDING_LARGE_DATAGRAMS_LOST = 11,
    GOSSIP_FINDING_LABEL_MISMATCH = 12,
    GOSSIP_FINDING_OTHER_POOL = 13,
    GOSSIP_FINDING_KEY_MISMATCH = 14,
    GOSSIP_FINDING_KEYS_MISSING_HERE = 15,
    GOSSIP_FINDING_KEYS_MISSING_THERE = 16,
    GOSSIP_FINDING_NOT_MEMBERLIST = 17,
    GOSSIP_FINDING_OTHER_NAME = 18,
    GOSSIP_FINDING_VERSION_MISMATCH = 19,
    GOSSIP_FINDING_DATAGRAMS_REFUSED = 20,
    GOSSIP_FINDING_NOT_ALLOWED = 21,
    GOSSIP_FINDING_NOT_LISTED = 22,
    GOSSIP_FINDING_ADDRESS_LOST = 23,
    GOSSIP_FINDING_NO_WATCH = 24,
    GOSSIP_FINDING_TOPIC_TROUBLE = 25,
    GOSSIP_FINDING_CALLS_FAIL = 26,
    GOSSIP_FINDING_ITS_CALLS_FAIL = 27,
    GOSSIP_FINDING_LARGE_SEGMENTS_LOST = 28,
    GOSSIP_FINDING_ADVERTISED_UNREACHABLE = 29,
    GOSSIP_FINDING_PORT_UNREACHABLE = 30,
} gossip_finding_t;
typedef enum {
    GOSSIP_CB_FAILED = 0,
    GOSSIP_CB_DONE = 1,
} gossip_cb_t;
typedef enum {
    GOSSIP_VERDICT_ACCEPT = 1,
    GOSSIP_VERDICT_REJECT = 2,
} gossip_verdict_t;
typedef enum {
    GOSSIP_DELIVERY_ACKNOWLEDGED = 1,
    GOSSIP_DELIVERY_CLOSED = 2,
} gossip_delivery_t;
typedef enum {
    GOSSIP_READINESS_JOINED = 1,
    GOSSIP_READINESS_ALONE = 2,
    GOSSIP_READINESS_INCOMPLETE = 3,
} gossip_readiness_t;
typedef enum {
    GOSSIP_MIGRATION_KEY = 1,
    GOSSIP_MIGRATION_ENCRYPTION = 2,
    GOSSIP_MIGRATION_LABEL = 3,
} gossip_migration_kind_t;
typedef enum {
    GOSSIP_STEP_ACCEPT = 1,
    GOSSIP_STEP_SPEAK = 2,
    GOSSIP_STEP_REQUIRE = 3,
} gossip_step_t;
typedef enum {
    GOSSIP_MIGRATION_BY_HAND = 1,
    GOSSIP_MIGRATION_WITHOUT_LOST = 2,
    GOSSIP_MIGRATION_NEVER_SEND = 4,
    GOSSIP_MIGRATION_WITHOUT_CRASHED = 8,
} gossip_migration_flag_t;
typedef enum {
    GOSSIP_MIGRATION_MEMBERS = 1,
    GOSSIP_MIGRATION_MANUAL = 2,
    GOSSIP_MIGRATION_LOST = 3,
} gossip_migration_part_t;
typedef enum {
    GOSSIP_FD_BLOCKING = 0,
    GOSSIP_FD_NONBLOCK = 1,
} gossip_fd_flag_t;
typedef enum {
    GOSSIP_LISTENER_NATIVE = 0,
    GOSSIP_LISTENER_ID = 1,
    GOSSIP_LISTENER_PREFIX = 2,
} gossip_listener_kind_t;
typedef enum {
    GOSSIP_DIAL_NATIVE = -1,
} gossip_dial_t;
typedef enum {
    GOSSIP_LOG_OFF = 0,
    GOSSIP_LOG_ERROR = 1,
    GOSSIP_LOG_WARN = 2,
    GOSSIP_LOG_INFO = 3,
    GOSSIP_LOG_DEBUG = 4,
    GOSSIP_LOG_TRACE = 5,
} gossip_log_level_t;
typedef enum {
    GOSSIP_ASK_NOTHING = 0,
    GOSSIP_ASK_LOCAL_STATE = 1,
    GOSSIP_ASK_MERGE = 2,
    GOSSIP_ASK_ALIVE = 4,
    GOSSIP_ASK_TCP_PING = 8,
} gossip_ask_t;
typedef enum {
    GOSSIP_EVENT_NONE = 0,
    GOSSIP_EVENT_JOIN = 1,
    GOSSIP_EVENT_LEAVE = 2,
    GOSSIP_EVENT_UPDATE = 3,
    GOSSIP_EVENT_CONFLICT = 4,
    GOSSIP_EVENT_MESSAGE = 5,
    GOSSIP_EVENT_REMOTE_STATE = 6,
    GOSSIP_EVENT_PING_COMPLETE = 7,
    GOSSIP_EVENT_OVERFLOW = 8,
    GOSSIP_EVENT_SHUTDOWN = 9,
    GOSSIP_EVENT_ASK_LOCAL_STATE = 10,
    GOSSIP_EVENT_ASK_MERGE = 11,
    GOSSIP_EVENT_ASK_ALIVE = 12,
    GOSSIP_EVENT_ASK_TCP_PING = 13,
    GOSSIP_EVENT_ISOLATED = 14,
    GOSSIP_EVENT_HEALED = 15,
    GOSSIP_EVENT_MIGRATED = 16,
    GOSSIP_EVENT_SEEDS_TRIED = 17,
    GOSSIP_EVENT_LOG = 18,
    GOSSIP_EVENT_BROADCASTS_LOST = 19,
    GOSSIP_EVENT_RESULT = 20,
    GOSSIP_EVENT_RESTART = 21,
    GOSSIP_EVENT_SUSPECT = 22,
    GOSSIP_EVENT_BROADCAST_ROOM = 23,
    GOSSIP_EVENT_ENTRY = 24,
    GOSSIP_EVENT_DECLARED_DEAD = 25,
    GOSSIP_EVENT_REQUEST = 26,
    GOSSIP_EVENT_SERVERS = 27,
    GOSSIP_EVENT_PUBLICATION = 28,
    GOSSIP_EVENT_PUBLICATIONS_LOST = 29,
} gossip_event_type_t;
typedef enum {
    GOSSIP_MAP_KEY_MAX = 255,
    GOSSIP_MAP_VALUE_MAX = 1048576,
} gossip_map_limit_t;
typedef enum {
    GOSSIP_PUT_SHARED = 0,
    GOSSIP_PUT_OWN = 1,
} gossip_put_t;
typedef enum {
    GOSSIP_TOPIC_MAX = 255,
    GOSSIP_REQUEST_MAX = 1048576,
    GOSSIP_SERVE_LIMIT = 1024,
} gossip_request_limit_t;
typedef enum {
    GOSSIP_SUBJECT_MAX = 255,
    GOSSIP_PUBLICATION_MAX = 1048576,
} gossip_publication_limit_t;
typedef enum {
    GOSSIP_HEADERS_MAX = 64,
    GOSSIP_HEADERS_SIZE_MAX = 16384,
} gossip_header_limit_t;
typedef enum {
    GOSSIP_REFUSAL_NONE = 0,
    GOSSIP_REFUSAL_QUEUE_FULL = 1,
    GOSSIP_REFUSAL_UNHEARD = 2,
    GOSSIP_REFUSAL_FAILED = 3,
    GOSSIP_REFUSAL_UNKNOWN_TOPIC = 4,
    GOSSIP_REFUSAL_TOPIC_FULL = 5,
    GOSSIP_REFUSAL_LEAVING = 6,
    GOSSIP_REFUSAL_NO_MEMBER = 7,
    GOSSIP_REFUSAL_UNSUPPORTED = 8,
    GOSSIP_REFUSAL_UNREACHABLE = 9,
    GOSSIP_REFUSAL_EXPIRED = 10,
    GOSSIP_REFUSAL_BACKLOG = 11,
    GOSSIP_REFUSAL_DECLINED = 12,
    GOSSIP_REFUSAL_OTHER = 13,
    GOSSIP_REFUSAL_OTHER_NAME = 14,
    GOSSIP_REFUSAL_NO_SERVER = 15,
} gossip_refusal_t;
typedef struct gossip_buffer_t gossip_buffer_t;
typedef struct gossip_config_t gossip_config_t;
typedef struct gossip_diagnosis_t gossip_diagnosis_t;
typedef struct gossip_entries_t gossip_entries_t;
typedef struct gossip_entry_t gossip_entry_t;
typedef struct gossip_error_t gossip_error_t;
typedef struct gossip_event_t gossip_event_t;
typedef struct gossip_explanation_t gossip_explanation_t;
typedef struct gossip_interrupt_t gossip_interrupt_t;
typedef struct gossip_joined_t gossip_joined_t;
typedef struct gossip_listener_t gossip_listener_t;
typedef struct gossip_listeners_t gossip_listeners_t;
typedef struct gossip_member_t gossip_member_t;
typedef struct gossip_members_t gossip_members_t;
typedef struct gossip_message_t gossip_message_t;
typedef struct gossip_migration_t gossip_migration_t;
typedef struct gossip_packets_t gossip_packets_t;
typedef struct gossip_pool_config_t gossip_pool_config_t;
typedef struct gossip_pool_t gossip_pool_t;
typedef struct gossip_queue_t gossip_queue_t;
typedef struct gossip_record_t gossip_record_t;
typedef struct gossip_stats_t gossip_stats_t;
typedef struct gossip_subscription_t gossip_subscription_t;
typedef struct gossip_t gossip_t;
typedef int32_t gossip_status_t;
typedef struct gossip_addr_t {
    uint16_t family;
    uint16_t port;
    uint32_t scope_id;
    uint8_t ip[16];
    uint8_t reserved[8];
} gossip_addr_t;
typedef struct gossip_delegate_t {
    size_t struct_size;
    void *user_data;
    void (*destroy)(void *user_data);
    void (*notify_join)(void *user_data, const gossip_member_t *member);
    void (*notify_leave)(void *user_data, const gossip_member_t *member);
    void (*notify_update)(void *user_data, const gossip_member_t *member);
    void (*notify_conflict)(void *user_data,
                            const gossip_member_t *existing,
                            const gossip_member_t *other);
    void (*notify_msg)(void *user_data,
                       const uint8_t *data,
                       size_t len,
                       const gossip_message_t *message);
    void (*merge_remote_state)(void *user_data, const uint8_t *data, size_t len, int32_t join);
    void (*notify_ping_complete)(void *user_data,
                                 const gossip_member_t *member,
                                 int64_t rtt_ns,
                                 const uint8_t *payload,
                                 size_t len);
    void (*notify_overflow)(void *user_data, uint64_t dropped);
    void (*notify_shutdown)(void *user_data);
    int32_t (*local_state)(void *user_data, int32_t join, gossip_buffer_t *out);
    int32_t (*notify_merge)(void *user_data,
                            const gossip_members_t *members,
                            gossip_buffer_t *reason);
    int32_t (*notify_alive)(void *user_data, const gossip_member_t *member, gossip_buffer_t *reason);
    int32_t (*allow_tcp_ping)(void *user_data, const char *name, size_t len);
    void (*notify_isolated)(void *user_data);
    void (*notify_healed)(void *user_data, size_t returned, size_t missing);
    void (*notify_migrated)(void *user_data, int32_t kind, int32_t step, const char *by);
    void (*notify_restart)(void *user_data, const gossip_member_t *member);
    void (*notify_suspect)(void *user_data, const gossip_member_t *member);
    void (*notify_broadcast_room)(void *user_data);
    void (*notify_broadcasts_lost)(void *user_data);
    void (*merge_remote_state_from)(void *user_data,
                                    const uint8_t *data,
                                    size_t len,
                                    int32_t join,
                                    const char *name,
                                    size_t name_len,
                                    const gossip_addr_t *addr);
    void (*notify_entry)(void *user_data, const gossip_entry_t *entry);
    void (*notify_declared_dead)(void *user_data);
    void (*notify_servers)(void *user_data);
} gossip_delegate_t;
typedef int gossip_fd_t;
typedef void (*gossip_log_cb_t)(void *user_data, const gossip_record_t *record);
typedef void (*gossip_progress_cb_t)(void *user_data,
                                     int32_t step,
                                     const char *member,
                                     const char *trouble,
                                     size_t done,
                                     size_t total);
typedef void (*gossip_handler_cb_t)(void *user_data, const gossip_event_t *request);
const char *gossip_status_name(gossip_status_t status);
const char *gossip_status_message(gossip_status_t status);
int32_t gossip_status_is_retriable(gossip_status_t status);
size_t gossip_status_count(void);
gossip_status_t gossip_status_at(size_t index, gossip_status_t *status);
gossip_status_t gossip_error_code(const gossip_error_t *error);
const char *gossip_error_message(const gossip_error_t *error);
int32_t gossip_error_os_errno(const gossip_error_t *error);
int32_t gossip_error_refusal(const gossip_error_t *error);
const char *gossip_error_field(const gossip_error_t *error);
size_t gossip_error_problem_count(const gossip_error_t *error);
gossip_status_t gossip_error_problem_at(const gossip_error_t *error,
                                        size_t index,
                                        const char **field,
                                        const char **value,
                                        const char **rule);
void gossip_error_free(gossip_error_t *error);
const char *gossip_version_string(void);
uint32_t gossip_version_number(void);
uint32_t gossip_abi_version(void);
gossip_status_t gossip_abi_check(uint32_t header_abi);
gossip_status_t gossip_addr_parse(const char *addr_text,
                                  gossip_addr_t *addr,
                                  gossip_error_t **err);
gossip_status_t gossip_addr_format(const gossip_addr_t *addr,
                                   char *buf,
                                   size_t cap,
                                   size_t *len);
gossip_status_t gossip_config_new(gossip_config_t **config);
gossip_status_t gossip_config_set(gossip_config_t *config,
                                  const char *key,
                                  const char *value,
                                  gossip_error_t **err);
gossip_status_t gossip_config_get(const gossip_config_t *config,
                                  const char *key,
                                  char *buf,
                                  size_t cap,
                                  size_t *len);
void gossip_config_free(gossip_config_t *config);
size_t gossip_config_key_count(void);
gossip_status_t gossip_config_key_at(size_t index,
                                     const char **name,
                                     int32_t *kind,
                                     const char **range,
                                     const char **about);
gossip_status_t gossip_pool_config_new(int32_t id,
                                       int32_t preset,
                                       gossip_pool_config_t **config,
                                       gossip_error_t **err);
gossip_status_t gossip_pool_config_further_pool(const gossip_pool_config_t *first,
                                                int32_t id,
                                                gossip_pool_config_t **config,
                                                gossip_error_t **err);
gossip_status_t gossip_pool_config_set(gossip_pool_config_t *config,
                                       const char *key,
                                       const char *value,
                                       gossip_error_t **err);
gossip_status_t gossip_pool_config_get(const gossip_pool_config_t *config,
                                       const char *key,
                                       char *buf,
                                       size_t cap,
                                       size_t *len);
gossip_status_t gossip_pool_config_add_key(gossip_pool_config_t *config,
                                           const void *key,
                                           size_t len,
                                           gossip_error_t **err);
gossip_status_t gossip_pool_config_set_queue(gossip_pool_config_t *config,
                                             const gossip_queue_t *queue,
                                             uint64_t tag,
                                             uint32_t asks,
                                             gossip_error_t **err);
gossip_status_t gossip_pool_config_set_queue_events(gossip_pool_config_t *config,
                                                    uint64_t types,
                                                    gossip_error_t **err);
gossip_status_t gossip_pool_config_set_meta(gossip_pool_config_t *config,
                                            const void *meta,
                                            size_t len,
                                            gossip_error_t **err);
gossip_status_t gossip_pool_config_set_label(gossip_pool_config_t *config,
                                             const char *key,
                                             const void *label,
                                             size_t len,
                                             gossip_error_t **err);
void gossip_pool_config_free(gossip_pool_config_t *config);
size_t gossip_pool_config_key_count(void);
gossip_status_t gossip_pool_config_key_at(size_t index,
                                          const char **name,
                                          int32_t *kind,
                                          const char **range,
                                          const char **about);
gossip_status_t gossip_connect(const char *name,
                               const char *const *settings,
                               const gossip_queue_t *queue,
                               int32_t timeout_ms,
                               gossip_pool_t **pool,
                               gossip_error_t **err);
gossip_status_t gossip_connect_config(const char *name,
                                      const char *const *settings,
                                      gossip_config_t **config,
                                      gossip_pool_config_t **pool_config,
                                      gossip_error_t **err);
gossip_status_t gossip_disconnect(gossip_pool_t *pool,
                                  int32_t timeout_ms,
                                  int32_t *writes_may_be_lost,
                                  gossip_error_t **err);
const gossip_t *gossip_pool_node(const gossip_pool_t *pool);
gossip_status_t gossip_open(const char *const *settings,
                            const gossip_queue_t *queue,
                            gossip_t **node,
                            gossip_pool_t **pool,
                            gossip_error_t **err);
gossip_status_t gossip_new(const gossip_config_t *config,
                           gossip_t **node,
                           gossip_error_t **err);
gossip_status_t gossip_start(const gossip_t *node,
                             gossip_error_t **err);
gossip_status_t gossip_stop_accepting(const gossip_t *node, gossip_error_t **err);
gossip_status_t gossip_leave(const gossip_t *node,
                             int32_t timeout_ms,
                             gossip_error_t **err);
gossip_status_t gossip_shutdown(const gossip_t *node,
                                int32_t timeout_ms,
                                gossip_error_t **err);
void gossip_free(gossip_t *node);
int32_t gossip_is_running(const gossip_t *node);
gossip_status_t gossip_node_name(const gossip_t *node,
                                 char *buf,
                                 size_t cap,
                                 size_t *len);
gossip_status_t gossip_local_addr(const gossip_t *node, gossip_addr_t *addr);
gossip_status_t gossip_local_addrs(const gossip_t *node,
                                   gossip_addr_t *addrs,
                                   size_t cap,
                                   size_t *count);
gossip_status_t gossip_advertise_addr(const gossip_t *node, gossip_addr_t *addr);
gossip_status_t gossip_udp_recv_buffer(const gossip_t *node, size_t *bytes);
gossip_status_t gossip_register_pool(const gossip_t *node,
                                     const gossip_pool_config_t *config,
                                     const gossip_delegate_t *delegate,
                                     gossip_pool_t **pool,
                                     gossip_error_t **err);
gossip_status_t gossip_get_pool(const gossip_t *node, int32_t id, gossip_pool_t **pool);
gossip_status_t gossip_list_pools(const gossip_t *node,
                                  int32_t *ids,
                                  size_t cap,
                                  size_t *count);
gossip_status_t gossip_new_with_sockets(const gossip_config_t *config,
                                        const gossip_fd_t *fds,
                                        size_t len,
                                        gossip_t **node,
                                        gossip_error_t **err);
gossip_status_t gossip_sockets_from_systemd(int32_t unset,
                                            gossip_fd_t *fds,
                                            size_t cap,
                                            size_t *count,
                                            gossip_error_t **err);
gossip_status_t gossip_pool_id(const gossip_pool_t *pool, int32_t *id);
gossip_status_t gossip_pool_get_config(const gossip_pool_t *pool,
                                       gossip_pool_config_t **config);
gossip_status_t gossip_pool_protocol_version(const gossip_pool_t *pool,
                                             int32_t *version);
gossip_status_t gossip_pool_leave(const gossip_pool_t *pool,
                                  int32_t timeout_ms,
                                  gossip_error_t **err);
gossip_status_t gossip_pool_members(const gossip_pool_t *pool,
                                    gossip_members_t **members);
gossip_status_t gossip_pool_num_members(const gossip_pool_t *pool, size_t *count);
gossip_status_t gossip_pool_local_node(const gossip_pool_t *pool,
                                       gossip_members_t **members);
gossip_status_t gossip_pool_leave_confirmed(const gossip_pool_t *pool,
                                            int32_t *confirmed);
gossip_status_t gossip_pool_leave_kept_map(const gossip_pool_t *pool,
                                           int32_t *kept);
gossip_status_t gossip_pool_health_score(const gossip_pool_t *pool, int32_t *score);
gossip_status_t gossip_pool_wall_clock(const gossip_pool_t *pool,
                                       uint64_t received_ns,
                                       int64_t *unix_ns);
gossip_status_t gossip_pool_update_node(const gossip_pool_t *pool,
                                        const void *meta,
                                        size_t len,
                                        int32_t timeout_ms,
                                        gossip_error_t **err);
gossip_status_t gossip_pool_set_local_state(const gossip_pool_t *pool,
                                            const void *data,
                                            size_t len,
                                            gossip_error_t **err);
gossip_status_t gossip_pool_set_ack_payload(const gossip_pool_t *pool,
                                            const void *data,
                                            size_t len,
                                            gossip_error_t **err);
gossip_status_t gossip_pool_forget(const gossip_pool_t *pool,
                                   const void *name,
                                   size_t len,
                                   gossip_error_t **err);
gossip_status_t gossip_pool_disable_tcp_pings_for(const gossip_pool_t *pool,
                                                  const char *const *names,
                                                  const size_t *lens,
                                                  size_t count,
                                                  gossip_error_t **err);
gossip_status_t gossip_pool_shutdown(const gossip_pool_t *pool,
                                     int32_t timeout_ms,
                                     gossip_error_t **err);
void gossip_pool_free(gossip_pool_t *pool);
gossip_status_t gossip_pool_join(const gossip_pool_t *pool,
                                 const char *const *seeds,
                                 size_t count,
                                 int32_t timeout_ms,
                                 gossip_joined_t **joined,
                                 gossip_error_t **err);
gossip_status_t gossip_pool_add_seeds(const gossip_pool_t *pool,
                                      const char *const *seeds,
                                      size_t count,
                                      gossip_error_t **err);
gossip_status_t gossip_pool_wait_ready(const gossip_pool_t *pool,
                                       int32_t timeout_ms,
                                       int32_t *readiness,
                                       gossip_error_t **err);
gossip_status_t gossip_pool_why_not_ready(const gossip_pool_t *pool,
                                          char *buf,
                                          size_t cap,
                                          size_t *len);
size_t gossip_joined_len(const gossip_joined_t *joined);
size_t gossip_joined_reached(const gossip_joined_t *joined);
size_t gossip_joined_untried(const gossip_joined_t *joined);
gossip_status_t gossip_joined_at(const gossip_joined_t *joined,
                                 size_t index,
                                 const char **addr,
                                 const char **reason);
void gossip_joined_free(gossip_joined_t *joined);
size_t gossip_members_len(const gossip_members_t *members);
uint64_t gossip_members_version(const gossip_members_t *members);
const gossip_member_t *gossip_members_get(const gossip_members_t *members, size_t index);
const gossip_member_t *gossip_members_find(const gossip_members_t *members,
                                           const char *name,
                                           size_t len);
void gossip_members_free(gossip_members_t *members);
gossip_status_t gossip_member_clone(const gossip_member_t *member,
                                    gossip_members_t **members);
const char *gossip_member_name(const gossip_member_t *member, size_t *len);
const uint8_t *gossip_member_meta(const gossip_member_t *member, size_t *len);
const char *gossip_member_addr_text(const gossip_member_t *member);
gossip_status_t gossip_member_addr(const gossip_member_t *member, gossip_addr_t *addr);
int32_t gossip_member_state(const gossip_member_t *member);
uint32_t gossip_member_incarnation(const gossip_member_t *member);
gossip_status_t gossip_member_versions(const gossip_member_t *member,
                                       uint8_t versions[6]);
const char *gossip_state_name(int32_t state);
size_t gossip_owners(const void *key,
                     size_t key_len,
                     const gossip_member_t *const *members,
                     size_t count,
                     size_t *order,
                     size_t cap);
size_t gossip_members_owners(const gossip_members_t *members,
                             const void *key,
                             size_t key_len,
                             const gossip_member_t **owners,
                             size_t cap);
gossip_status_t gossip_pool_broadcast(const gossip_pool_t *pool,
                                      const void *data,
                                      size_t len,
                                      int32_t timeout_ms,
                                      gossip_error_t **err);
gossip_status_t gossip_pool_broadcast_named(const gossip_pool_t *pool,
                                            const void *name,
                                            size_t name_len,
                                            const void *data,
                                            size_t len,
                                            int32_t timeout_ms,
                                            gossip_error_t **err);
gossip_status_t gossip_pool_max_broadcast_size(const gossip_pool_t *pool, size_t *size);
gossip_status_t gossip_pool_send_best_effort(const gossip_pool_t *pool,
                                             const gossip_member_t *to,
                                             const void *data,
                                             size_t len,
                                             gossip_error_t **err);
gossip_status_t gossip_pool_send_to_address(const gossip_pool_t *pool,
                                            const gossip_addr_t *to,
                                            const void *data,
                                            size_t len,
                                            gossip_error_t **err);
gossip_status_t gossip_pool_send_best_effort_to(const gossip_pool_t *pool,
                                                const char *to,
                                                const void *data,
                                                size_t len,
                                                int32_t timeout_ms,
                                                gossip_error_t **err);
gossip_status_t gossip_pool_send_reliable(const gossip_pool_t *pool,
                                          const gossip_member_t *to,
                                          const void *data,
                                          size_t len,
                                          int32_t timeout_ms,
                                          int32_t *delivery,
                                          gossip_error_t **err);
gossip_status_t gossip_pool_send_reliable_to(const gossip_pool_t *pool,
                                             const char *to,
                                             const void *data,
                                             size_t len,
                                             int32_t timeout_ms,
                                             int32_t *delivery,
                                             gossip_error_t **err);
gossip_status_t gossip_pool_ping(const gossip_pool_t *pool,
                                 const gossip_member_t *to,
                                 int32_t timeout_ms,
                                 int64_t *rtt_ns,
                                 gossip_error_t **err);
gossip_status_t gossip_pool_ping_to(const gossip_pool_t *pool,
                                    const char *to,
                                    int32_t timeout_ms,
                                    int64_t *rtt_ns,
                                    gossip_error_t **err);
gossip_status_t gossip_message_from(const gossip_message_t *message,
                                    gossip_addr_t *addr);
const char *gossip_message_sender_name(const gossip_message_t *message, size_t *len);
int32_t gossip_message_pool_id(const gossip_message_t *message);
int32_t gossip_message_is_reliable(const gossip_message_t *message);
int32_t gossip_message_is_encrypted(const gossip_message_t *message);
uint64_t gossip_message_received_ns(const gossip_message_t *message);
const char *gossip_message_origin_name(const gossip_message_t *message, size_t *len);
const char *gossip_message_broadcast_name(const gossip_message_t *message, size_t *len);
gossip_status_t gossip_message_origin(const gossip_message_t *message,
                                      uint64_t *instance,
                                      uint64_t *sequence);
gossip_status_t gossip_pool_request(const gossip_pool_t *pool,
                                    const char *to,
                                    const char *topic,
                                    const void *data,
                                    size_t len,
                                    int32_t timeout_ms,
                                    gossip_event_t **reply,
                                    gossip_error_t **err);
gossip_status_t gossip_pool_request_async(const gossip_pool_t *pool,
                                          const char *to,
                                          const char *topic,
                                          const void *data,
                                          size_t len,
                                          int32_t timeout_ms,
                                          const gossip_queue_t *queue,
                                          uint64_t tag,
                                          gossip_error_t **err);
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
gossip_status_t gossip_pool_serve(const gossip_pool_t *pool,
                                  const char *topic,
                                  size_t limit,
                                  const gossip_queue_t *queue,
                                  uint64_t tag,
                                  gossip_error_t **err);
gossip_status_t gossip_pool_serve_with(const gossip_pool_t *pool,
                                       const char *topic,
                                       size_t threads,
                                       gossip_handler_cb_t handler,
                                       void *user_data,
                                       void (*destroy)(void *user_data),
                                       gossip_error_t **err);
gossip_status_t gossip_pool_servers(const gossip_pool_t *pool,
                                    const char *topic,
                                    gossip_members_t **members);
gossip_status_t gossip_pool_call(const gossip_pool_t *pool,
                                 const char *topic,
                                 const void *key,
                                 size_t key_len,
                                 const void *data,
                                 size_t len,
                                 int32_t timeout_ms,
                                 gossip_event_t **reply,
                                 gossip_error_t **err);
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
gossip_status_t gossip_pool_request_all(const gossip_pool_t *pool,
                                        const gossip_member_t *const *members,
                                        size_t count,
                                        const char *topic,
                                        const void *data,
                                        size_t len,
                                        int32_t timeout_ms,
                                        gossip_event_t **results,
                                        gossip_error_t **err);
gossip_status_t gossip_pool_publish(const gossip_pool_t *pool,
                                    const char *subject,
                                    const void *data,
                                    size_t len,
                                    int32_t timeout_ms,
                                    gossip_error_t **err);
gossip_status_t gossip_pool_publish_async(const gossip_pool_t *pool,
                                          const char *subject,
                                          const void *data,
                                          size_t len,
                                          int32_t timeout_ms,
                                          const gossip_queue_t *queue,
                                          uint64_t tag,
                                          gossip_error_t **err);
gossip_status_t gossip_pool_subscribe(const gossip_pool_t *pool,
                                      const char *subject,
                                      int32_t is_prefix,
                                      const gossip_queue_t *queue,
                                      uint64_t tag,
                                      gossip_error_t **err);
gossip_status_t gossip_pool_subscribe_async(const gossip_pool_t *pool,
                                            const char *subject,
                                            int32_t is_prefix,
                                            const gossip_queue_t *queue,
                                            uint64_t tag,
                                            gossip_error_t **err);
gossip_status_t gossip_pool_unsubscribe(const gossip_pool_t *pool,
                                        const gossip_queue_t *queue,
                                        uint64_t tag);
gossip_status_t gossip_subscription_new(const gossip_pool_t *pool,
                                        const char *subject,
                                        int32_t is_prefix,
                                        const gossip_queue_t *queue,
                                        uint64_t tag,
                                        gossip_subscription_t **subscription,
                                        gossip_error_t **err);
void gossip_subscription_free(gossip_subscription_t *subscription);
gossip_status_t gossip_pool_with_headers(const gossip_pool_t *pool,
                                         const char *const *headers,
                                         gossip_pool_t **result,
                                         gossip_error_t **err);
const char *gossip_event_header(const gossip_event_t *event, const char *name);
gossip_status_t gossip_event_header_at(const gossip_event_t *event,
                                       size_t index,
                                       const char **name,
                                       const char **value);
gossip_status_t gossip_pool_put(const gossip_pool_t *pool,
                                const char *key,
                                const void *value,
                                size_t len,
                                int32_t kind,
                                int64_t ttl_ms,
                                gossip_error_t **err);
gossip_status_t gossip_pool_put_many(const gossip_pool_t *pool,
                                     const char *const *keys,
                                     const void *const *values,
                                     const size_t *lens,
                                     size_t count,
                                     int32_t kind,
                                     int64_t ttl_ms,
                                     size_t *written,
                                     gossip_error_t **err);
gossip_status_t gossip_pool_remove_many(const gossip_pool_t *pool,
                                        const char *const *keys,
                                        size_t count,
                                        int32_t kind,
                                        size_t *written,
                                        gossip_error_t **err);
gossip_status_t gossip_pool_get(const gossip_pool_t *pool,
                                const char *key,
                                void *buf,
                                size_t cap,
                                size_t *len,
                                gossip_error_t **err);
gossip_status_t gossip_pool_entries(const gossip_pool_t *pool,
                                    const char *prefix,
                                    gossip_entries_t **entries,
                                    gossip_error_t **err);
gossip_status_t gossip_pool_each(const gossip_pool_t *pool,
                                 const char *key,
                                 gossip_entries_t **entries,
                                 gossip_error_t **err);
gossip_status_t gossip_pool_map_is_complete(const gossip_pool_t *pool,
                                            int32_t *is_complete,
                                            gossip_error_t **err);
size_t gossip_entries_len(const gossip_entries_t *entries);
const gossip_entry_t *gossip_entries_get(const gossip_entries_t *entries, size_t index);
void gossip_entries_free(gossip_entries_t *entries);
const char *gossip_entry_key(const gossip_entry_t *entry);
const void *gossip_entry_value(const gossip_entry_t *entry, size_t *len);
const char *gossip_entry_writer(const gossip_entry_t *entry, size_t *len);
int32_t gossip_entry_is_own(const gossip_entry_t *entry);
int64_t gossip_entry_written_ns(const gossip_entry_t *entry);
uint64_t gossip_entry_expires_ns(const gossip_entry_t *entry);
gossip_status_t gossip_delegate_init(gossip_delegate_t *delegate, size_t size);
gossip_status_t gossip_callback_failed(const char *reason);
gossip_status_t gossip_buffer_append(gossip_buffer_t *buffer,
                                     const void *data,
                                     size_t len);
gossip_status_t gossip_buffer_clear(gossip_buffer_t *buffer);
size_t gossip_buffer_len(const gossip_buffer_t *buffer);
size_t gossip_buffer_limit(const gossip_buffer_t *buffer);
gossip_status_t gossip_queue_new(size_t max_events,
                                 size_t max_bytes,
                                 gossip_queue_t **queue);
gossip_status_t gossip_queue_fd(const gossip_queue_t *queue, gossip_fd_t *fd);
gossip_status_t gossip_queue_set_wake_fd(const gossip_queue_t *queue,
                                         gossip_fd_t wake_fd,
                                         gossip_error_t **err);
gossip_status_t gossip_queue_poll(const gossip_queue_t *queue,
                                  int32_t timeout_ms,
                                  gossip_event_t **event);
gossip_status_t gossip_queue_poll_batch(const gossip_queue_t *queue,
                                        int32_t timeout_ms,
                                        gossip_event_t **events,
                                        size_t cap,
                                        size_t *count);
gossip_status_t gossip_queue_stats(const gossip_queue_t *queue,
                                   uint64_t *accepted,
                                   uint64_t *dropped,
                                   uint64_t *pending,
                                   uint64_t *limit);
gossip_status_t gossip_queue_close(const gossip_queue_t *queue);
void gossip_queue_free(gossip_queue_t *queue);
const char *gossip_event_type_name(int32_t event_type);
int32_t gossip_event_type(const gossip_event_t *event);
int32_t gossip_event_pool_id(const gossip_event_t *event);
uint64_t gossip_event_tag(const gossip_event_t *event);
const gossip_member_t *gossip_event_member(const gossip_event_t *event);
const gossip_member_t *gossip_event_other_member(const gossip_event_t *event);
const gossip_members_t *gossip_event_members(const gossip_event_t *event);
int32_t gossip_event_migration_kind(const gossip_event_t *event);
int32_t gossip_event_step(const gossip_event_t *event);
const uint8_t *gossip_event_data(const gossip_event_t *event, size_t *len);
const char *gossip_event_topic(const gossip_event_t *event);
const char *gossip_event_subject(const gossip_event_t *event);
const char *gossip_event_sender_name(const gossip_event_t *event, size_t *len);
gossip_status_t gossip_event_from(const gossip_event_t *event, gossip_addr_t *addr);
int32_t gossip_event_is_reliable(const gossip_event_t *event);
const gossip_message_t *gossip_event_message(const gossip_event_t *event);
int32_t gossip_event_is_join(const gossip_event_t *event);
gossip_status_t gossip_event_state_sender(const gossip_event_t *event,
                                          const char **name,
                                          size_t *len,
                                          gossip_addr_t *addr);
int64_t gossip_event_rtt_ns(const gossip_event_t *event);
uint64_t gossip_event_dropped(const gossip_event_t *event);
size_t gossip_event_returned(const gossip_event_t *event);
size_t gossip_event_missing(const gossip_event_t *event);
const gossip_joined_t *gossip_event_joined(const gossip_event_t *event);
const gossip_entry_t *gossip_event_entry(const gossip_event_t *event);
const gossip_record_t *gossip_event_record(const gossip_event_t *event);
void gossip_event_free(gossip_event_t *event);
int32_t gossip_event_deadline_ms(const gossip_event_t *event);
gossip_status_t gossip_event_reply_verdict(const gossip_event_t *event,
                                           int32_t verdict,
                                           const char *reason);
gossip_status_t gossip_event_reply_bytes(const gossip_event_t *event,
                                         const void *data,
                                         size_t len);
gossip_status_t gossip_event_reject(const gossip_event_t *event,
                                    const char *reason);
gossip_status_t gossip_event_set_running(const gossip_event_t *event);
gossip_status_t gossip_event_decline(const gossip_event_t *event);
gossip_status_t gossip_pool_join_async(const gossip_pool_t *pool,
                                       const char *const *seeds,
                                       size_t count,
                                       int32_t timeout_ms,
                                       const gossip_queue_t *queue,
                                       uint64_t tag,
                                       gossip_error_t **err);
gossip_status_t gossip_pool_wait_ready_async(const gossip_pool_t *pool,
                                             int32_t timeout_ms,
                                             const gossip_queue_t *queue,
                                             uint64_t tag,
                                             gossip_error_t **err);
gossip_status_t gossip_pool_leave_async(const gossip_pool_t *pool,
                                        int32_t timeout_ms,
                                        const gossip_queue_t *queue,
                                        uint64_t tag,
                                        gossip_error_t **err);
gossip_status_t gossip_pool_update_node_async(const gossip_pool_t *pool,
                                              const void *meta,
                                              size_t len,
                                              int32_t timeout_ms,
                                              const gossip_queue_t *queue,
                                              uint64_t tag,
                                              gossip_error_t **err);
gossip_status_t gossip_pool_send_reliable_async(const gossip_pool_t *pool,
                                                const char *to,
                                                const void *data,
                                                size_t len,
                                                int32_t timeout_ms,
                                                const gossip_queue_t *queue,
                                                uint64_t tag,
                                                gossip_error_t **err);
gossip_status_t gossip_pool_send_best_effort_async(const gossip_pool_t *pool,
                                                   const char *to,
                                                   const void *data,
                                                   size_t len,
                                                   int32_t timeout_ms,
                                                   const gossip_queue_t *queue,
                                                   uint64_t tag,
                                                   gossip_error_t **err);
gossip_status_t gossip_pool_ping_async(const gossip_pool_t *pool,
                                       const char *to,
                                       int32_t timeout_ms,
                                       const gossip_queue_t *queue,
                                       uint64_t tag,
                                       gossip_error_t **err);
gossip_status_t gossip_pool_dial_async(const gossip_pool_t *pool,
                                       const char *to,
                                       int32_t id,
                                       int32_t timeout_ms,
                                       const gossip_queue_t *queue,
                                       uint64_t tag,
                                       gossip_error_t **err);
gossip_status_t gossip_pool_doctor_async(const gossip_pool_t *pool,
                                         const char *target,
                                         int32_t timeout_ms,
                                         const gossip_queue_t *queue,
                                         uint64_t tag,
                                         gossip_error_t **err);
gossip_status_t gossip_pool_all_metrics_async(const gossip_pool_t *pool,
                                              int32_t timeout_ms,
                                              const gossip_queue_t *queue,
                                              uint64_t tag,
                                              gossip_error_t **err);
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
gossip_status_t gossip_queue_cancel(const gossip_queue_t *queue, uint64_t tag);
gossip_status_t gossip_event_result(const gossip_event_t *event, gossip_error_t **err);
const gossip_event_t *gossip_event_result_at(const gossip_event_t *event,
                                             size_t index);
int32_t gossip_event_delivery(const gossip_event_t *event);
int32_t gossip_event_readiness(const gossip_event_t *event);
gossip_status_t gossip_event_take_fd(const gossip_event_t *event,
                                     uint32_t flags,
                                     gossip_fd_t *fd);
gossip_status_t gossip_event_diagnosis(const gossip_event_t *event,
                                       gossip_diagnosis_t **diagnosis);
gossip_status_t gossip_event_migration(const gossip_event_t *event,
                                       gossip_migration_t **report);
gossip_status_t gossip_interrupt_new(gossip_interrupt_t **interrupt);
gossip_status_t gossip_interrupt_attach(const gossip_interrupt_t *interrupt);
void gossip_interrupt_raise(const gossip_interrupt_t *interrupt);
void gossip_interrupt_free(gossip_interrupt_t *interrupt);
gossip_status_t gossip_pool_keyring_add(const gossip_pool_t *pool,
                                        const void *key,
                                        size_t len,
                                        gossip_error_t **err);
gossip_status_t gossip_pool_keyring_use(const gossip_pool_t *pool,
                                        const void *key,
                                        size_t len,
                                        gossip_error_t **err);
gossip_status_t gossip_pool_keyring_remove(const gossip_pool_t *pool,
                                           const void *key,
                                           size_t len,
                                           gossip_error_t **err);
gossip_status_t gossip_pool_keyring_list(const gossip_pool_t *pool,
                                         uint8_t *keys,
                                         size_t *lens,
                                         size_t cap,
                                         size_t *count);
gossip_status_t gossip_pool_set_gossip_verify(const gossip_pool_t *pool,
                                              int32_t incoming,
                                              int32_t outgoing,
                                              gossip_error_t **err);
gossip_status_t gossip_pool_accept_label(const gossip_pool_t *pool,
                                         const void *label,
                                         size_t len,
                                         gossip_error_t **err);
gossip_status_t gossip_pool_speak_label(const gossip_pool_t *pool,
                                        const void *label,
                                        size_t len,
                                        gossip_error_t **err);
gossip_status_t gossip_pool_require_label(const gossip_pool_t *pool,
                                          const void *label,
                                          size_t len,
                                          gossip_error_t **err);
gossip_status_t gossip_pool_rotate_key(const gossip_pool_t *pool,
                                       const void *key,
                                       size_t len,
                                       int32_t timeout_ms,
                                       gossip_error_t **err);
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
const char *gossip_migration_text(const gossip_migration_t *report);
size_t gossip_migration_count(const gossip_migration_t *report, int32_t part);
gossip_status_t gossip_migration_at(const gossip_migration_t *report,
                                    int32_t part,
                                    size_t index,
                                    const char **name);
void gossip_migration_free(gossip_migration_t *report);
gossip_status_t gossip_listen(const gossip_t *node,
                              int32_t id,
                              gossip_listener_t **listener,
                              gossip_error_t **err);
gossip_status_t gossip_listen_tcp(const gossip_t *node,
                                  gossip_listener_t **listener,
                                  gossip_error_t **err);
gossip_status_t gossip_listen_prefix(const gossip_t *node,
                                     const void *prefix,
                                     size_t len,
                                     gossip_listener_t **listener,
                                     gossip_error_t **err);
gossip_status_t gossip_listener_set_backlog(const gossip_listener_t *listener,
                                            uint32_t backlog,
                                            gossip_error_t **err);
gossip_status_t gossip_listener_accept(const gossip_listener_t *listener,
                                       int32_t timeout_ms,
                                       uint32_t flags,
                                       gossip_fd_t *fd,
                                       gossip_addr_t *peer);
gossip_status_t gossip_listener_fd(const gossip_listener_t *listener, gossip_fd_t *fd);
int32_t gossip_listener_kind(const gossip_listener_t *listener);
gossip_status_t gossip_listener_name(const gossip_listener_t *listener,
                                     char *buf,
                                     size_t cap,
                                     size_t *len);
gossip_status_t gossip_listener_local_addrs(const gossip_listener_t *listener,
                                            gossip_addr_t *addrs,
                                            size_t cap,
                                            size_t *count);
gossip_status_t gossip_listener_stats(const gossip_listener_t *listener,
                                      uint64_t *accepted,
                                      uint64_t *dropped,
                                      uint64_t *pending,
                                      uint64_t *limit);
gossip_status_t gossip_listener_close(const gossip_listener_t *listener);
void gossip_listener_free(gossip_listener_t *listener);
gossip_status_t gossip_listeners(const gossip_t *node, gossip_listeners_t **listeners);
size_t gossip_listeners_len(const gossip_listeners_t *listeners);
gossip_status_t gossip_listeners_at(const gossip_listeners_t *listeners,
                                    size_t index,
                                    const char **name,
                                    uint64_t *accepted,
                                    uint64_t *dropped,
                                    uint64_t *pending,
                                    uint64_t *limit);
void gossip_listeners_free(gossip_listeners_t *listeners);
gossip_status_t gossip_dial(const char *addr,
                            int32_t id,
                            int32_t timeout_ms,
                            uint32_t flags,
                            gossip_fd_t *fd,
                            gossip_error_t **err);
gossip_status_t gossip_pool_dial(const gossip_pool_t *pool,
                                 const char *to,
                                 int32_t id,
                                 int32_t timeout_ms,
                                 uint32_t flags,
                                 gossip_fd_t *fd,
                                 gossip_error_t **err);
gossip_status_t gossip_packets(const gossip_t *node,
                               gossip_packets_t **packets,
                               gossip_error_t **err);
gossip_status_t gossip_packets_recv(const gossip_packets_t *packets,
                                    void *buf,
                                    size_t cap,
                                    size_t *len,
                                    gossip_addr_t *from,
                                    int32_t timeout_ms);
gossip_status_t gossip_packets_send(const gossip_packets_t *packets,
                                    const gossip_addr_t *to,
                                    const void *data,
                                    size_t len,
                                    gossip_error_t **err);
gossip_status_t gossip_packets_fd(const gossip_packets_t *packets, gossip_fd_t *fd);
gossip_status_t gossip_packets_local_addrs(const gossip_packets_t *packets,
                                           gossip_addr_t *addrs,
                                           size_t cap,
                                           size_t *count);
gossip_status_t gossip_packets_stats(const gossip_packets_t *packets,
                                     uint64_t *accepted,
                                     uint64_t *dropped,
                                     uint64_t *pending,
                                     uint64_t *limit);
gossip_status_t gossip_packets_close(const gossip_packets_t *packets);
void gossip_packets_free(gossip_packets_t *packets);
gossip_status_t gossip_pool_explain(const gossip_pool_t *pool,
                                    const void *name,
                                    size_t len,
                                    gossip_explanation_t **explanation,
                                    gossip_error_t **err);
gossip_status_t gossip_pool_doctor(const gossip_pool_t *pool,
                                   const char *target,
                                   int32_t timeout_ms,
                                   gossip_diagnosis_t **diagnosis,
                                   gossip_error_t **err);
const char *gossip_explanation_text(const gossip_explanation_t *explanation);
const gossip_member_t *gossip_explanation_member(const gossip_explanation_t *explanation);
int32_t gossip_explanation_path(const gossip_explanation_t *explanation);
gossip_status_t gossip_explanation_times(const gossip_explanation_t *explanation,
                                         int64_t *since_ns,
                                         int64_t *heard_ns,
                                         int64_t *acked_ns,
                                         int64_t *rtt_ns,
                                         int64_t *dead_in_ns);
size_t gossip_explanation_accuser_count(const gossip_explanation_t *explanation);
gossip_status_t gossip_explanation_accuser_at(const gossip_explanation_t *explanation,
                                              size_t index,
                                              const char **name);
void gossip_explanation_free(gossip_explanation_t *explanation);
const char *gossip_diagnosis_text(const gossip_diagnosis_t *diagnosis);
int32_t gossip_diagnosis_is_healthy(const gossip_diagnosis_t *diagnosis);
size_t gossip_diagnosis_finding_count(const gossip_diagnosis_t *diagnosis);
gossip_status_t gossip_diagnosis_finding_at(const gossip_diagnosis_t *diagnosis,
                                            size_t index,
                                            int32_t *finding,
                                            const char **name,
                                            const char **sentence);
size_t gossip_diagnosis_check_count(const gossip_diagnosis_t *diagnosis);
gossip_status_t gossip_diagnosis_check_at(const gossip_diagnosis_t *diagnosis,
                                          size_t index,
                                          const char **name,
                                          int32_t *result,
                                          int64_t *took_ns,
                                          const char **detail);
void gossip_diagnosis_free(gossip_diagnosis_t *diagnosis);
gossip_status_t gossip_stats(const gossip_t *node, gossip_stats_t **stats);
gossip_status_t gossip_pool_stats(const gossip_pool_t *pool, gossip_stats_t **stats);
gossip_status_t gossip_metrics_text(const gossip_t *node,
                                    char *buf,
                                    size_t cap,
                                    size_t *len);
gossip_status_t gossip_pool_metrics_text(const gossip_pool_t *pool,
                                         char *buf,
                                         size_t cap,
                                         size_t *len);
gossip_status_t gossip_pool_host_metrics(const gossip_pool_t *pool,
                                         int32_t timeout_ms,
                                         char *buf,
                                         size_t cap,
                                         size_t *len);
gossip_status_t gossip_pool_all_metrics(const gossip_pool_t *pool,
                                        int32_t timeout_ms,
                                        char *buf,
                                        size_t cap,
                                        size_t *len);
size_t gossip_stats_len(const gossip_stats_t *stats);
gossip_status_t gossip_stats_at(const gossip_stats_t *stats,
                                size_t index,
                                const char **name,
                                uint64_t *value);
gossip_status_t gossip_stats_find(const gossip_stats_t *stats,
                                  const char *name,
                                  uint64_t *value);
void gossip_stats_free(gossip_stats_t *stats);
gossip_status_t gossip_set_log(const gossip_t *node,
                               int32_t level,
                               gossip_log_cb_t callback,
                               void *user_data,
                               void (*destroy)(void *user_data),
                               gossip_error_t **err);
gossip_status_t gossip_log_stats(const gossip_t *node, gossip_stats_t **stats);
gossip_status_t gossip_set_log_queue(const gossip_t *node,
                                     int32_t level,
                                     const gossip_queue_t *queue,
                                     uint64_t tag,
                                     gossip_error_t **err);
const char *gossip_log_level_name(int32_t level);
int32_t gossip_record_level(const gossip_record_t *record);
const char *gossip_record_target(const gossip_record_t *record);
const char *gossip_record_message(const gossip_record_t *record);
const char *gossip_record_fields(const gossip_record_t *record);
int32_t gossip_record_pool(const gossip_record_t *record);
int64_t gossip_record_time_ns(const gossip_record_t *record);
