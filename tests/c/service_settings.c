/* gossip_open passes on min_members, prefer_idle_servers and sticky_keys, and "no server" names its cause. */
#include "peer.h"

static struct peer open_peer(const char *name, const char *min_members)
{
    const char *settings[] = {
        "name",                name,
        "bind_addr",           "127.0.0.1",
        "bind_port",           "0",
        "probe_interval_ms",   "30000",
        "probe_timeout_ms",    "15000",
        "min_members",         min_members,
        "prefer_idle_servers", "true",
        "sticky_keys",         "true",
        nullptr,
    };
    struct peer peer = {};

    EXPECT(GOSSIP_OK, gossip_queue_new(100, 1 << 20, &peer.queue));
    OK(gossip_open(settings, nullptr, &peer.node, &peer.pool, &err));
    return peer;
}

static void reply(void *, const gossip_event_t *request)
{
    gossip_event_reply_bytes(request, nullptr, 0);
}

static void check_cause(gossip_error_t *err, const char *cause)
{
    CHECK(gossip_error_refusal(err) == GOSSIP_REFUSAL_NO_SERVER);
    if (strstr(gossip_error_message(err), cause) == nullptr)
        check_failed(__FILE__, __LINE__, gossip_error_message(err));
    gossip_error_free(err);
}

static void expect_no_server(struct peer caller, const char *topic, const char *cause)
{
    gossip_error_t *err;

    EXPECT(GOSSIP_ERR_NOT_TAKEN, gossip_pool_call(caller.pool, topic, nullptr, 0, nullptr, 0, 50, nullptr, &err));
    check_cause(err, cause);
    EXPECT(GOSSIP_OK, gossip_pool_call_async(caller.pool, topic, nullptr, 0, nullptr, 0, 50, caller.queue, 0, nullptr));
    gossip_event_t *result = await(caller.queue, GOSSIP_EVENT_RESULT);
    EXPECT(GOSSIP_ERR_NOT_TAKEN, gossip_event_result(result, &err));
    check_cause(err, cause);
    gossip_event_free(result);
}

static int32_t readiness(const gossip_pool_t *pool, int32_t timeout_ms)
{
    int32_t found;

    OK(gossip_pool_wait_ready(pool, timeout_ms, &found, &err));
    return found;
}

/* A key of one byte that this server owns, or 0. */
static char key_of(const gossip_pool_t *pool, const char *name)
{
    const gossip_member_t *owner;
    gossip_members_t *servers;
    char key = 'z';

    EXPECT(GOSSIP_OK, gossip_pool_servers(pool, "work", &servers));
    while (key != 0 && !(gossip_members_owners(servers, &key, 1, &owner, 1) == 1 && is_member(owner, name)))
        key--;
    gossip_members_free(servers);
    return key;
}

int main()
{
    start_watchdog();
    const struct peer ada = open_peer("ada", "2"), bob = open_peer("bob", "0");
    OK(gossip_pool_serve_with(ada.pool, "work", 1, reply, nullptr, nullptr, &err));
    OK(gossip_pool_serve(bob.pool, "work", 100, bob.queue, 0, &err));

    CHECK(readiness(ada.pool, 20) == GOSSIP_READINESS_INCOMPLETE);
    expect_no_server(ada, "other", "has not joined");
    expect_no_server(ada, "work", "serves it itself, but is not ready");
    join_two(ada.pool, bob.pool, bob.node);
    CHECK(readiness(ada.pool, PATIENCE_MS) == GOSSIP_READINESS_JOINED);
    expect_no_server(ada, "other", "none of the 2 members");
    EVENTUALLY(key_of(ada.pool, "ada") && key_of(ada.pool, "bob"));

    /* While bob holds a call, those without a key go to ada. bob would never answer them. */
    const char key = key_of(ada.pool, "bob");
    OK(gossip_pool_call_async(ada.pool, "work", &key, 1, nullptr, 0, PATIENCE_MS, ada.queue, 0, &err));
    gossip_event_t *held = await(bob.queue, GOSSIP_EVENT_REQUEST);
    for (int i = 0; i < 20; i++)
        OK(gossip_pool_call(ada.pool, "work", nullptr, 0, nullptr, 0, PATIENCE_MS, nullptr, &err));

    /* The call with a key doesn't move on to ada. */
    EXPECT(GOSSIP_OK, gossip_event_decline(held));
    gossip_event_t *result = await(ada.queue, GOSSIP_EVENT_RESULT);
    EXPECT(GOSSIP_ERR_NOT_TAKEN, gossip_event_result(result, nullptr));
    gossip_event_free(result);
    gossip_event_free(held);

    OK(gossip_pool_serve(ada.pool, "work", 0, nullptr, 0, &err));
    CHECK(!key_of(ada.pool, "ada"));
    free_peer(ada);
    free_peer(bob);
    return 0;
}
