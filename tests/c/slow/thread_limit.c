/* A call that fails at the limit on threads leaves none behind, so the next call can use them all. */
// ctest: root
#include "../check.h"

#include <sys/resource.h>

/* The main thread, and those of a node with the default settings. */
enum { IN_USE = 4, LIMIT = 24, FREE = LIMIT - IN_USE };

static void handle(void *, const gossip_event_t *request)
{
    gossip_event_reply_bytes(request, "", 0);
}

int main()
{
    const struct rlimit limit = {LIMIT, LIMIT};
    const char *greedy[] = {"threads", "64", "bind_addr", "127.0.0.1", "bind_port", "0", nullptr};
    const char **modest = greedy + 2;

    start_watchdog();
    /* The limit counts all threads of a user, and doesn't apply to root. */
    CHECK(setrlimit(RLIMIT_NPROC, &limit) == 0 && setuid((uid_t)(20000 + getpid() % 10000)) == 0);
    for (int round = 0; round < 10; round++) {
        gossip_t *node;
        gossip_pool_t *pool;

        EXPECT(GOSSIP_ERR_RESOURCE_LIMIT, gossip_open(greedy, nullptr, &node, &pool, nullptr));
        CHECK(is_single_threaded(0));
        OK(gossip_open(modest, nullptr, &node, &pool, &err));

        EXPECT(GOSSIP_ERR_RESOURCE_LIMIT, gossip_pool_serve_with(pool, "t", FREE + 1, handle, nullptr, nullptr, nullptr));
        EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_serve_with(pool, "", FREE, handle, nullptr, nullptr, nullptr));
        OK(gossip_pool_serve_with(pool, "t", FREE, handle, nullptr, nullptr, &err));

        OK(gossip_pool_call(pool, "t", nullptr, 0, "", 0, PATIENCE_MS, nullptr, &err));
        gossip_free(node);
        gossip_pool_free(pool);
        EVENTUALLY(is_single_threaded(0));
    }
    return 0;
}
