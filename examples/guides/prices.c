/* Serves the topic "price" until Ctrl-C.
 * guides/calls.md in the manual explains it, and shows how to run it. */
#define _POSIX_C_SOURCE 200809L
#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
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

static void price(void *, const gossip_event_t *request)
{
    size_t len;
    const uint8_t *item = gossip_event_data(request, &len); /* bytes, not a C string */
    gossip_status_t status;

    if (len == 3 && memcmp(item, "tea", 3) == 0)
        status = gossip_event_reply_bytes(request, "3.50", 4);
    else
        status = gossip_event_reject(request, "sold out");
    if (status != GOSSIP_OK) /* for example, the caller has stopped waiting */
        fprintf(stderr, "respond: %s\n", gossip_status_name(status));
}

int main()
{
    gossip_pool_t *pool;
    gossip_error_t *err;

    signal(SIGINT, stop);
    if (gossip_connect("shop", nullptr, nullptr, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }
    check(gossip_pool_serve_with(pool, "price", 4, price, nullptr, nullptr, nullptr), "serve"); /* 4 threads */
    puts("serving");

    while (!stopping)
        sleep(1);

    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect");
    return 0;
}
