/* gossip_connect and gossip_disconnect. The workers use free ports, and the first one is the seed. */
#include "queue.h"

#define SETTINGS(...) ((const char *[]){__VA_ARGS__, nullptr})

enum { WAIT_MS = 30000 };

static void the_last_worker_reports_that_the_map_is_lost()
{
    gossip_queue_t *queue = open_queue(ROOMY);
    gossip_pool_t *first, *second;
    gossip_addr_t addr;
    char seed[GOSSIP_ADDR_TEXT_SIZE];
    int32_t may_be_lost = -1, kept = -1;

    OK(gossip_connect("shop", nullptr, queue, WAIT_MS, &first, &err));
    gossip_event_free(await(queue, GOSSIP_EVENT_JOIN));
    EXPECT(GOSSIP_OK, gossip_local_addr(gossip_pool_node(first), &addr));
    EXPECT(GOSSIP_OK, gossip_addr_format(&addr, seed, sizeof seed, nullptr));
    CHECK(strncmp(seed, "127.0.0.1:", strlen("127.0.0.1:")) == 0);
    OK(gossip_connect("shop", SETTINGS("seeds", seed, "log_level", "error"), nullptr, WAIT_MS, &second, &err));
    OK(gossip_pool_put(second, "flag", "on", 2, GOSSIP_PUT_SHARED, 0, &err));

    OK(gossip_pool_leave(second, WAIT_MS, &err));
    EXPECT(GOSSIP_OK, gossip_pool_leave_kept_map(second, &kept));
    OK(gossip_disconnect(second, WAIT_MS, &may_be_lost, &err));
    CHECK(kept == 1 && may_be_lost == 0);
    OK(gossip_disconnect(first, WAIT_MS, &may_be_lost, &err));
    CHECK(may_be_lost == 1);
    gossip_queue_free(queue);
}

static gossip_pool_t *lone_writer(const char *const *settings)
{
    gossip_pool_t *pool;

    OK(gossip_connect("shop", settings, nullptr, WAIT_MS, &pool, &err));
    OK(gossip_pool_put(pool, "flag", "on", 2, GOSSIP_PUT_SHARED, 0, &err));
    return pool;
}

static void a_stop_that_loses_writes_fails_if_the_worker_has_seeds()
{
    const char *const *with_seeds = SETTINGS("seeds", "127.0.0.1:1", "ready_timeout", "10ms", "log_level", "off");
    int32_t may_be_lost = -1;

    EXPECT(GOSSIP_ERR_WRITES_LOST, gossip_disconnect(lone_writer(with_seeds), WAIT_MS, nullptr, nullptr));
    OK(gossip_disconnect(lone_writer(with_seeds), WAIT_MS, &may_be_lost, &err));
    CHECK(may_be_lost == 1);
    OK(gossip_disconnect(lone_writer(SETTINGS("log_level", "off")), WAIT_MS, nullptr, &err));
}

static void fails(const char *const *settings, gossip_status_t status, const char *text)
{
    gossip_pool_t *pool = nullptr;
    gossip_error_t *why;

    EXPECT(status, gossip_connect("shop", settings, nullptr, 50, &pool, &why));
    CHECK(pool == nullptr && strstr(gossip_error_message(why), text) != nullptr);
    gossip_error_free(why);
}

static void a_failure_names_its_cause()
{
    fails(SETTINGS("seeds", "web.invalid"), GOSSIP_ERR_CONFIG, "GOSSIP_KEY");
    fails(SETTINGS("keys", nullptr), GOSSIP_ERR_CONFIG, "unset variable");
    fails(SETTINGS("min_members", "2", "log_level", "off"), GOSSIP_ERR_TIMEOUT, "min_members needs 1 more");
}

static void only_the_first_handle_owns_the_node()
{
    gossip_pool_t *pool, *other;

    OK(gossip_connect("shop", SETTINGS("min_members", "2"), nullptr, 0, &pool, &err));
    EXPECT(GOSSIP_OK, gossip_get_pool(gossip_pool_node(pool), 1, &other));
    CHECK(gossip_pool_node(other) == nullptr && gossip_pool_node(nullptr) == nullptr);
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_disconnect(other, WAIT_MS, nullptr, nullptr));
    CHECK(gossip_is_running(gossip_pool_node(pool)));
    gossip_pool_free(pool);
}

int main()
{
    CHECK(setenv("GOSSIP_BIND", ":0", 1) == 0);
    start_watchdog();
    the_last_worker_reports_that_the_map_is_lost();
    a_stop_that_loses_writes_fails_if_the_worker_has_seeds();
    a_failure_names_its_cause();
    only_the_first_handle_owns_the_node();
    EVENTUALLY(is_single_threaded(SANITIZER));
    return 0;
}
