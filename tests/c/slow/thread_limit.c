/* A call that fails at the limit on threads leaves none behind, so the next call can use them all. */
// ctest: root
#include "../check.h"

#include <sys/resource.h>

/* The main thread, and those of a node with the default settings. */
enum { IN_USE = 4, LIMIT = 24, FREE = LIMIT - IN_USE };

static void handle(void *unused, const gossip_event_t *request)
{
    (void)unused;
    gossip_event_reply_bytes(request, "", 0);
}

int main(void)
{
    const struct rlimit limit = {LIMIT, LIMIT};
    const char *greedy[] = {"threads", "64", "bind_addr", "127.0.0.1", "bind_port", "0", NULL};
    const char **modest = greedy + 2;

    start_watchdog();
    /* The limit counts all threads of a user, and doesn't apply to root. */
    CHECK(setrlimit(RLIMIT_NPROC, &limit) == 0 && setuid((uid_t)(20000 + getpid() % 10000)) == 0);
    for (int round = 0; round < 10; round++) {
        gossip_t *node;
        gossip_pool_t *pool;

        EXPECT(GOSSIP_ERR_RESOURCE_LIMIT, gossip_open(greedy, NULL, &node, &pool, NULL));
        CHECK(is_single_threaded(0));
        OK(gossip_open(modest, NULL, &node, &pool, &err));

        EXPECT(GOSSIP_ERR_RESOURCE_LIMIT, gossip_pool_serve_with(pool, "t", FREE + 1, handle, NULL, NULL, NULL));
        EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_serve_with(pool, "", FREE, handle, NULL, NULL, NULL));
        OK(gossip_pool_serve_with(pool, "t", FREE, handle, NULL, NULL, &err));

        OK(gossip_pool_call(pool, "t", NULL, 0, "", 0, PATIENCE_MS, NULL, &err));
        gossip_free(node);
        gossip_pool_free(pool);
        EVENTUALLY(is_single_threaded(0));
    }
    return 0;
}
