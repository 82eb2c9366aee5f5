/* Publishes its argument in a room, and prints the publications of all rooms until Ctrl-C.
 * guides/publish.md in the manual explains it, and shows how to run it. */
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

static void reload()
{
    puts("loading the rooms"); /* a real program reads its database or the shared map here */
}

static void show(const gossip_event_t *event)
{
    const char *publisher = gossip_event_sender_name(event, nullptr);
    size_t len;
    const uint8_t *text = gossip_event_data(event, &len); /* bytes, not a C string */

    printf("%s in %s: %.*s\n", publisher, gossip_event_subject(event), (int)len, (const char *)text);
}

int main(int argc, char **argv)
{
    const char *greeting = argc > 1 ? argv[1] : "hello";
    gossip_pool_t *pool;
    gossip_queue_t *queue;
    gossip_error_t *err;

    signal(SIGINT, stop);
    if (gossip_connect("shop", nullptr, nullptr, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }
    check(gossip_queue_new(10000, 64 << 20, &queue), "queue");
    check(gossip_pool_subscribe(pool, "room:", 1, queue, 0, nullptr), "subscribe"); /* 1: a prefix; 0: the tag */
    reload();

    check(gossip_pool_publish(pool, "room:42", greeting, strlen(greeting), 5000, nullptr), "publish");

    while (!stopping) {
        gossip_event_t *event;
        gossip_status_t status = gossip_queue_poll(queue, 200, &event); /* waits up to 200 ms */

        if (status == GOSSIP_ERR_TIMEOUT)
            continue;
        check(status, "poll");
        if (gossip_event_type(event) == GOSSIP_EVENT_PUBLICATION) {
            show(event);
        } else if (gossip_event_type(event) == GOSSIP_EVENT_PUBLICATIONS_LOST) {
            puts("some publications may be missing");
            reload();
        }
        gossip_event_free(event);
    }

    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect"); /* waits until the subscribers have our publications */
    gossip_queue_free(queue);
    return 0;
}
