/* Follows one key of the shared map until Ctrl-C.
 * guides/map.md in the manual explains it, and shows how to run it. */
#define _POSIX_C_SOURCE 200809L
#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static volatile sig_atomic_t stopping;

static void stop(int number) { stopping = number; }

static void check(gossip_status_t status, const char *what)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s: %s\n", what, gossip_status_name(status));
        exit(1);
    }
}

static const char key[] = "flags/dark-mode";

static void show(const char *value, size_t len)
{
    if (value == nullptr)
        puts("dark mode is not set");
    else
        printf("dark mode is %.*s\n", (int)len, value);
}

static void read_key(const gossip_pool_t *pool)
{
    char buffer[64];
    size_t len;
    gossip_status_t status = gossip_pool_get(pool, key, buffer, sizeof buffer, &len, nullptr);

    if (status == GOSSIP_OK)
        show(buffer, len);
    else if (status == GOSSIP_ERR_NOT_FOUND)
        show(nullptr, 0);
    else
        fprintf(stderr, "get: %s\n", gossip_status_name(status));
}

static void on_entry(const gossip_pool_t *pool, const gossip_entry_t *entry)
{
    if (entry == nullptr) { /* anything may have changed */
        read_key(pool);
    } else if (strcmp(gossip_entry_key(entry), key) == 0 && !gossip_entry_is_own(entry)) {
        size_t len;
        const char *value = gossip_entry_value(entry, &len); /* NULL if the entry is gone */

        show(value, len);
    }
}

int main()
{
    gossip_queue_t *queue;
    gossip_pool_t *pool;
    gossip_error_t *err;

    signal(SIGINT, stop);
    check(gossip_queue_new(10000, 64 << 20, &queue), "queue"); /* at most 10,000 events and 64 MiB */
    if (gossip_connect("shop", nullptr, queue, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }

    while (!stopping) {
        gossip_event_t *event;
        gossip_status_t status = gossip_queue_poll(queue, 200, &event); /* waits up to 200 ms */

        if (status == GOSSIP_ERR_TIMEOUT)
            continue;
        check(status, "poll");
        if (gossip_event_type(event) == GOSSIP_EVENT_ENTRY)
            on_entry(pool, gossip_event_entry(event));
        gossip_event_free(event);
    }

    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect");
    gossip_queue_free(queue);
    return 0;
}
