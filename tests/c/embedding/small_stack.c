/* A node's whole life on a thread with the stack that docs/reference/limits.md asks for. */
#include "../check.h"

#include <pthread.h>

enum { STACK = 64 << 10 };

static void echo(void *, const gossip_event_t *request)
{
    gossip_event_reply_bytes(request, "", 0);
}

static void *use_two_nodes(void *unused)
{
    static char metrics[1 << 20];
    gossip_t *server = open_node("server"), *client = open_node("client");
    gossip_pool_t *serving = open_pool(server, 1, nullptr), *calling = open_pool(client, 1, nullptr);
    size_t len;

    OK(gossip_start(server, &err));
    OK(gossip_start(client, &err));
    OK(gossip_pool_serve_with(serving, "t", 1, echo, nullptr, nullptr, &err));
    join_two(calling, serving, server);
    OK(gossip_pool_call(calling, "t", nullptr, 0, "", 0, PATIENCE_MS, nullptr, &err));
    OK(gossip_metrics_text(client, metrics, sizeof metrics, &len));
    OK(gossip_pool_leave(calling, PATIENCE_MS, &err));
    OK(gossip_shutdown(client, PATIENCE_MS, &err));
    gossip_free(client);
    gossip_free(server);
    gossip_pool_free(calling);
    gossip_pool_free(serving);
    return unused;
}

int main()
{
    const long least = sysconf(_SC_THREAD_STACK_MIN);
    pthread_attr_t attributes;
    pthread_t thread;

    start_watchdog();
    CHECK(pthread_attr_init(&attributes) == 0);
    CHECK(pthread_attr_setstacksize(&attributes, (size_t)(least > STACK ? least : STACK)) == 0);
    CHECK(pthread_create(&thread, &attributes, use_two_nodes, nullptr) == 0);
    CHECK(pthread_join(thread, nullptr) == 0);
    return 0;
}
