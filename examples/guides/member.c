/* Joins a pool of memberlist nodes, sends a message to each member, and prints those that it receives.
 * memberlist/memberlist.md in the manual explains it, and shows how to run it. */
#define _POSIX_C_SOURCE 200809L
#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static volatile sig_atomic_t stopping;
static gossip_error_t *err;

static void stop(int number) { stopping = number; }

static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s\n", err != nullptr ? gossip_error_message(err) : gossip_status_name(status));
        exit(1);
    }
}

static void handle(const gossip_pool_t *pool, const char *name, const gossip_event_t *event)
{
    if (gossip_event_type(event) == GOSSIP_EVENT_JOIN) {
        const gossip_member_t *member = gossip_event_member(event);
        gossip_status_t status;

        if (strcmp(gossip_member_name(member, nullptr), name) == 0)
            return; /* this node is a member too */
        status = gossip_pool_send_reliable(pool, member, name, strlen(name), 5000, nullptr, nullptr);
        if (status != GOSSIP_OK)
            fprintf(stderr, "sending failed: %s\n", gossip_status_name(status));
    } else if (gossip_event_type(event) == GOSSIP_EVENT_MESSAGE) {
        size_t len;
        const uint8_t *data = gossip_event_data(event, &len);

        printf("message: %.*s\n", (int)len, (const char *)data);
    }
}

int main(int argc, char **argv)
{
    if (argc != 5) {
        fprintf(stderr, "usage: member NAME ADDRESS PORT SEEDS\n");
        return 2;
    }
    const char *settings[] = {
        "allow_unencrypted", "true", /* as memberlist without a SecretKey */
        "name", argv[1],
        "bind_addr", argv[2],
        "bind_port", argv[3],
        "seeds", argv[4],
        "framing", "bare", /* as memberlist without a label */
        nullptr,
    };
    gossip_queue_t *queue;
    gossip_t *node;
    gossip_pool_t *pool;

    signal(SIGINT, stop);
    check(gossip_queue_new(10000, 64 << 20, &queue));
    check(gossip_open(settings, queue, &node, &pool, &err));
    printf("%s is running\n", argv[1]);

    while (!stopping) {
        gossip_event_t *event;
        gossip_status_t status = gossip_queue_poll(queue, 200, &event);

        if (status == GOSSIP_ERR_TIMEOUT)
            continue;
        check(status);
        handle(pool, argv[1], event);
        gossip_event_free(event);
    }

    check(gossip_leave(node, 5000, &err));
    gossip_pool_free(pool);
    gossip_free(node);
    gossip_queue_free(queue);
    return 0;
}
