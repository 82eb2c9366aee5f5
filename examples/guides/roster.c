/* Prints each member that joins, changes its metadata, leaves or fails, until Ctrl-C.
 * guides/members.md in the manual explains it, and shows how to run it. */
#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>

static volatile sig_atomic_t stopping;

static void stop(int number) { stopping = number; }

static void check(gossip_status_t status, const char *what)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s: %s\n", what, gossip_status_name(status));
        exit(1);
    }
}

static void report(const gossip_event_t *event)
{
    const gossip_member_t *member = gossip_event_member(event);
    const char *name = gossip_member_name(member, nullptr);

    switch (gossip_event_type(event)) {
    case GOSSIP_EVENT_JOIN:
        printf("%s has joined\n", name);
        break;
    case GOSSIP_EVENT_UPDATE:
        printf("%s now has %s\n", name, (const char *)gossip_member_meta(member, nullptr));
        break;
    case GOSSIP_EVENT_LEAVE:
        printf("%s has %s\n", name, gossip_member_state(member) == GOSSIP_STATE_LEFT ? "left" : "failed");
        break;
    default: /* the queue has other events too */
        break;
    }
}

int main()
{
    gossip_queue_t *queue;
    gossip_pool_t *pool;
    gossip_error_t *err;

    check(gossip_queue_new(10000, 64 << 20, &queue), "queue_new"); /* up to 10000 events and 64 MiB */
    if (gossip_connect("shop", nullptr, queue, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }

    signal(SIGINT, stop);
    while (!stopping) {
        gossip_event_t *event;
        gossip_status_t status = gossip_queue_poll(queue, 200, &event);

        if (status == GOSSIP_ERR_TIMEOUT)
            continue;
        check(status, "poll");
        report(event);
        gossip_event_free(event);
    }

    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect");
    gossip_queue_free(queue);
    return 0;
}
