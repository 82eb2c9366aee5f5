/*
 * Redis servers that know each other: members and messages as commands and channels. Redis 7 or later.
 *
 *     cc -shared -fPIC gossip.c -o gossip.so $(pkg-config --cflags --libs gossip)
 *     redis-server --loadmodule ./gossip.so name red bind_port 7946 seeds 10.0.0.2,10.0.0.3 key_file pool.key
 *
 *     GOSSIP.MEMBERS               name, address, state and metadata of each member
 *     GOSSIP.SEND text             to every other member
 *     GOSSIP.JOIN seed [seed ...]  adds seeds, and keeps trying to join them
 *
 * The arguments of the module are the keys of a node and its pool (docs/reference/settings.md). The module publishes
 * messages in the channel gossip:messages, members in gossip:members, as "join red 10.0.0.2:7946".
 *
 * Redis has one thread that may call its functions, so everything comes through a queue, whose descriptor is in the
 * loop of the server. The node is made when the module is loaded: by then the server has already daemonised.
 * The children that write snapshots hold neither its port nor its connections.
 */
#include "redismodule.h"

#include <gossip/gossip.h>

#include <stdio.h>
#include <string.h>

enum { POOL = 1, BATCH = 64, GOODBYE_MS = 2000 };

static gossip_t *node;
static gossip_pool_t *pool;
static gossip_queue_t *queue;
static gossip_fd_t queue_fd = -1;
static RedisModuleCtx *loop_ctx; /* for what is called from the loop, and not from a command */

/* ---- what comes in, in the thread of the server ---------------------------------------- */

static void publish(const char *channel, const char *text, size_t len)
{
    RedisModuleString *to = RedisModule_CreateString(loop_ctx, channel, strlen(channel));
    RedisModuleString *message = RedisModule_CreateString(loop_ctx, text, len);

    RedisModule_PublishMessage(loop_ctx, to, message);
    RedisModule_FreeString(loop_ctx, message);
    RedisModule_FreeString(loop_ctx, to);
}

static void tell(const gossip_event_t *event)
{
    int32_t type = gossip_event_type(event);
    const gossip_member_t *member = gossip_event_member(event);
    const gossip_record_t *record = gossip_event_record(event);
    char line[512];
    size_t len;

    if (type == GOSSIP_EVENT_MESSAGE) {
        const char *data = (const char *)gossip_event_data(event, &len);
        publish("gossip:messages", data, len);
    } else if (member != NULL) {
        len = (size_t)snprintf(line, sizeof line, "%s %s %s", gossip_event_type_name(type),
                               gossip_member_name(member, NULL), gossip_member_addr_text(member));
        /* snprintf returns the length of the whole text, also where a long name was cut. */
        publish("gossip:members", line, len < sizeof line ? len : sizeof line - 1);
    } else if (record != NULL) {
        const char *level = gossip_record_level(record) <= GOSSIP_LOG_WARN ? "warning" : "notice";
        RedisModule_Log(loop_ctx, level, "%s %s", gossip_record_message(record), gossip_record_fields(record));
    }
}

static void on_readable(int fd, void *user_data, int mask)
{
    gossip_event_t *events[BATCH];
    size_t count;

    (void)fd, (void)user_data, (void)mask;
    /* One batch at a time, so that clients have their turn: the descriptor stays readable while there is more. */
    if (gossip_queue_poll_batch(queue, 0, events, BATCH, &count) != GOSSIP_OK)
        return;
    for (size_t i = 0; i < count; i++) {
        tell(events[i]);
        gossip_event_free(events[i]);
    }
}

/* ---- commands -------------------------------------------------------------------------- */

static int reply(RedisModuleCtx *ctx, gossip_status_t status, gossip_error_t *err)
{
    char line[512];

    if (status == GOSSIP_OK)
        return RedisModule_ReplyWithSimpleString(ctx, "OK");
    snprintf(line, sizeof line, "ERR %s", err != NULL ? gossip_error_message(err) : gossip_status_message(status));
    gossip_error_free(err);
    return RedisModule_ReplyWithError(ctx, line);
}

static int members_command(RedisModuleCtx *ctx, RedisModuleString **argv, int argc)
{
    gossip_members_t *members;
    gossip_status_t status;

    (void)argv;
    if (argc != 1)
        return RedisModule_WrongArity(ctx);
    if ((status = gossip_pool_members(pool, &members)) != GOSSIP_OK)
        return reply(ctx, status, NULL);
    RedisModule_ReplyWithArray(ctx, (long)gossip_members_len(members));
    for (size_t i = 0; i < gossip_members_len(members); i++) {
        const gossip_member_t *member = gossip_members_get(members, i);
        const char *addr = gossip_member_addr_text(member), *state = gossip_state_name(gossip_member_state(member));
        size_t name_len, meta_len;
        const char *name = gossip_member_name(member, &name_len);
        const char *meta = (const char *)gossip_member_meta(member, &meta_len);

        RedisModule_ReplyWithArray(ctx, 4);
        RedisModule_ReplyWithStringBuffer(ctx, name, name_len);
        RedisModule_ReplyWithStringBuffer(ctx, addr, strlen(addr));
        RedisModule_ReplyWithStringBuffer(ctx, state, strlen(state));
        RedisModule_ReplyWithStringBuffer(ctx, meta, meta_len);
    }
    gossip_members_free(members);
    return REDISMODULE_OK;
}

static int send_command(RedisModuleCtx *ctx, RedisModuleString **argv, int argc)
{
    gossip_error_t *err;
    gossip_status_t status;
    const char *text;
    size_t len;

    if (argc != 2)
        return RedisModule_WrongArity(ctx);
    text = RedisModule_StringPtrLen(argv[1], &len);
    status = gossip_pool_broadcast(pool, text, len, 0, &err); /* 0: a server never waits */
    return reply(ctx, status, err);
}

static int join_command(RedisModuleCtx *ctx, RedisModuleString **argv, int argc)
{
    gossip_error_t *err;

    if (argc < 2)
        return RedisModule_WrongArity(ctx);
    for (int i = 1; i < argc; i++) {
        const char *seed = RedisModule_StringPtrLen(argv[i], NULL);
        gossip_status_t status = gossip_pool_add_seeds(pool, &seed, 1, &err);
        if (status != GOSSIP_OK)
            return reply(ctx, status, err);
    }
    return reply(ctx, GOSSIP_OK, NULL);
}

/* ---- from start to end ----------------------------------------------------------------- */

/* Leaves, so that the others see this server as left and not as dead. */
static void end(void)
{
    if (queue_fd >= 0)
        RedisModule_EventLoopDel(queue_fd, REDISMODULE_EVENTLOOP_READABLE);
    queue_fd = -1;
    gossip_leave(node, GOODBYE_MS, NULL);
    gossip_pool_free(pool);
    gossip_free(node); /* after this nothing of the library runs */
    gossip_queue_free(queue);
    pool = NULL, node = NULL, queue = NULL;
}

static int on_shutdown(RedisModuleCtx *ctx, RedisModuleEvent event, uint64_t subevent, void *data)
{
    (void)ctx, (void)event, (void)subevent, (void)data;
    end();
    return REDISMODULE_OK;
}

int RedisModule_OnUnload(RedisModuleCtx *ctx)
{
    (void)ctx;
    end();
    RedisModule_FreeThreadSafeContext(loop_ctx);
    return REDISMODULE_OK;
}

/* Each pair of arguments is a key of the node, or else of its pool. */
static gossip_status_t configure(gossip_config_t *config, gossip_pool_config_t *lan, RedisModuleString **argv, int argc,
                                 gossip_error_t **err)
{
    gossip_status_t status = GOSSIP_OK;

    for (int i = 0; i < argc && status == GOSSIP_OK; i += 2) {
        const char *key = RedisModule_StringPtrLen(argv[i], NULL);
        const char *value = i + 1 < argc ? RedisModule_StringPtrLen(argv[i + 1], NULL) : "";
        if (gossip_config_get(config, key, NULL, 0, NULL) == GOSSIP_ERR_CONFIG)
            status = gossip_pool_config_set(lan, key, value, err);
        else
            status = gossip_config_set(config, key, value, err);
    }
    return status;
}

int RedisModule_OnLoad(RedisModuleCtx *ctx, RedisModuleString **argv, int argc)
{
    const uint64_t wanted = UINT64_C(1) << GOSSIP_EVENT_JOIN | UINT64_C(1) << GOSSIP_EVENT_LEAVE |
                            UINT64_C(1) << GOSSIP_EVENT_UPDATE | UINT64_C(1) << GOSSIP_EVENT_MESSAGE;
    gossip_config_t *config = NULL;
    gossip_pool_config_t *lan = NULL;
    gossip_error_t *err = NULL;
    int started;

    if (RedisModule_Init(ctx, "gossip", 1, REDISMODULE_APIVER_1) != REDISMODULE_OK)
        return REDISMODULE_ERR;
    loop_ctx = RedisModule_GetDetachedThreadSafeContext(ctx);
    started = gossip_config_new(&config) == GOSSIP_OK &&
              gossip_pool_config_new(POOL, GOSSIP_PRESET_LAN, &lan, &err) == GOSSIP_OK &&
              configure(config, lan, argv, argc, &err) == GOSSIP_OK &&
              gossip_queue_new(10000, 64 << 20, &queue) == GOSSIP_OK &&
              gossip_pool_config_set_queue(lan, queue, 0, GOSSIP_ASK_NOTHING, &err) == GOSSIP_OK &&
              gossip_pool_config_set_queue_events(lan, wanted, &err) == GOSSIP_OK &&
              gossip_new(config, &node, &err) == GOSSIP_OK &&
              gossip_set_log_queue(node, GOSSIP_LOG_INFO, queue, 0, &err) == GOSSIP_OK &&
              gossip_register_pool(node, lan, NULL, &pool, &err) == GOSSIP_OK &&
              gossip_start(node, &err) == GOSSIP_OK && gossip_queue_fd(queue, &queue_fd) == GOSSIP_OK;
    gossip_pool_config_free(lan);
    gossip_config_free(config);
    if (started && RedisModule_EventLoopAdd(queue_fd, REDISMODULE_EVENTLOOP_READABLE, on_readable, NULL) == 0 &&
        RedisModule_SubscribeToServerEvent(ctx, RedisModuleEvent_Shutdown, on_shutdown) == 0 &&
        RedisModule_CreateCommand(ctx, "gossip.members", members_command, "readonly fast", 0, 0, 0) == 0 &&
        RedisModule_CreateCommand(ctx, "gossip.send", send_command, "fast", 0, 0, 0) == 0 &&
        RedisModule_CreateCommand(ctx, "gossip.join", join_command, "admin", 0, 0, 0) == 0)
        return REDISMODULE_OK;
    RedisModule_Log(ctx, "warning", "gossip did not start: %s", gossip_error_message(err));
    gossip_error_free(err);
    RedisModule_OnUnload(ctx);
    return REDISMODULE_ERR;
}
