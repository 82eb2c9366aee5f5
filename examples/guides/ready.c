/* Connects without waiting, reports its readiness, and leaves on SIGTERM or Ctrl-C.
 * guides/start-and-stop.md in the manual explains it, and shows how to run it. */
#define _POSIX_C_SOURCE 200809L
#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

static volatile sig_atomic_t stopping;

static void stop(int number) { stopping = number; }

static void check(gossip_status_t status, const char *what)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s: %s\n", what, gossip_status_name(status));
        exit(1);
    }
}

/* Waits for up to a second. If the worker still isn't ready, prints why. */
static bool is_ready(const gossip_pool_t *pool)
{
    int32_t readiness;
    char why[1024];

    check(gossip_pool_wait_ready(pool, 1000, &readiness, nullptr), "wait_ready");
    if (readiness != GOSSIP_READINESS_INCOMPLETE)
        return true;
    if (gossip_pool_why_not_ready(pool, why, sizeof why, nullptr) == GOSSIP_OK)
        printf("not ready: %s\n", why);
    return false;
}

int main()
{
    struct sigaction action = {.sa_handler = stop};
    gossip_pool_t *pool;
    gossip_error_t *err;
    int32_t is_complete;

    sigaction(SIGTERM, &action, nullptr);
    sigaction(SIGINT, &action, nullptr);
    if (gossip_connect("shop", nullptr, nullptr, 0, &pool, &err) != GOSSIP_OK) { /* 0: don't wait */
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }

    while (!stopping) {
        if (is_ready(pool)) {
            check(gossip_pool_map_is_complete(pool, &is_complete, nullptr), "map_is_complete");
            printf("ready, and the map is %s\n", is_complete ? "complete" : "not complete");
            break;
        }
    }
    while (!stopping)
        sleep(1); /* a server would serve its clients here */

    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect");
    puts("left the pool");
    return 0;
}
