/*
 * Subscribes to all subjects with a prefix, or publishes one text.
 *
 *     ./connect_pubsub subscribe room:          in one or more terminals, until Ctrl-C
 *     ./connect_pubsub publish room:42 hello    in another
 */
#define _POSIX_C_SOURCE 200809L

#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static gossip_error_t *err;

/* Ends the program if a call has failed. Some functions have no `err`, and return only a status. */
static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s\n", err != nullptr ? gossip_error_message(err) : gossip_status_message(status));
        exit(1);
    }
}

static volatile sig_atomic_t is_stopping;

static void stop(int)
{
    is_stopping = 1;
}

static void print_publication(const gossip_event_t *event)
{
    size_t len;
    const uint8_t *text = gossip_event_data(event, &len); /* bytes, not a C string */
    const char *sender = gossip_event_sender_name(event, nullptr);

    printf("%s: %.*s from %s\n", gossip_event_subject(event), (int)len, (const char *)text, sender);
}

static void subscribe(const gossip_pool_t *pool, const char *prefix)
{
    gossip_queue_t *queue;

    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    check(gossip_queue_new(10000, 64 << 20, &queue)); /* limits: events, bytes */
    check(gossip_pool_subscribe(pool, prefix, 1, queue, 0, &err)); /* 1: it is a prefix; 0: the events' tag */
    puts("subscribed");

    while (!is_stopping) {
        gossip_event_t *event;
        gossip_status_t status = gossip_queue_poll(queue, 200, &event);
        if (status == GOSSIP_ERR_TIMEOUT)
            continue;
        check(status);
        if (gossip_event_type(event) == GOSSIP_EVENT_PUBLICATION)
            print_publication(event);
        else if (gossip_event_type(event) == GOSSIP_EVENT_PUBLICATIONS_LOST)
            puts("some publications may be missing"); /* a real program reloads its data here */
        gossip_event_free(event);
    }
    gossip_queue_free(queue); /* ends the subscription */
}

int main(int argc, char **argv)
{
    const bool is_subscribe = argc == 3 && strcmp(argv[1], "subscribe") == 0;
    const bool is_publish = argc == 4 && strcmp(argv[1], "publish") == 0;
    gossip_pool_t *pool;

    if (!is_subscribe && !is_publish) {
        fputs("usage: connect_pubsub subscribe PREFIX | publish SUBJECT TEXT\n", stderr);
        return 2;
    }
    setvbuf(stdout, nullptr, _IOLBF, 0);

    check(gossip_connect("example", nullptr, nullptr, 30000, &pool, &err)); /* no settings, no queue */
    if (is_subscribe)
        subscribe(pool, argv[2]);
    else
        check(gossip_pool_publish(pool, argv[2], argv[3], strlen(argv[3]), 5000, &err));

    /* gossip_pool_publish only queues the data. This call waits until the subscribers have it. */
    check(gossip_disconnect(pool, 5000, nullptr, &err));
    return 0;
}
