/* On every system, a shutdown waits for the program's thread-local destructors. */
// ctest: portable
#include "../check.h"

#include <poll.h>
#include <pthread.h>
#include <stdatomic.h>

enum { WORK_MS = 500 };

static pthread_key_t key;
static atomic_int destroyed;

static void destroy(void *node)
{
    poll(nullptr, 0, WORK_MS);
    /* The thread that waits for this one must hold no lock. */
    OK(gossip_shutdown(node, PATIENCE_MS, &err));
    destroyed++;
}

static void handle(void *node, const gossip_event_t *request)
{
    CHECK(pthread_setspecific(key, node) == 0);
    gossip_event_reply_bytes(request, "", 0);
}

int main()
{
    start_watchdog();
    CHECK(pthread_key_create(&key, destroy) == 0);
    gossip_t *node = open_node("a");
    gossip_pool_t *pool = open_pool(node, 1, nullptr);
    OK(gossip_start(node, &err));
    OK(gossip_pool_serve_with(pool, "t", 1, handle, node, nullptr, &err));
    OK(gossip_pool_call(pool, "t", nullptr, 0, "", 0, PATIENCE_MS, nullptr, &err));

    OK(gossip_shutdown(node, PATIENCE_MS, &err));
    CHECK(destroyed == 1);
    gossip_pool_free(pool);
    gossip_free(node);
    return 0;
}
