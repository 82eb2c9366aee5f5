/*
 * Lists the members and their metadata, again after every change. Ctrl-C leaves the pool.
 *
 *     ./connect_members web       in one terminal
 *     ./connect_members cache     in another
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

static void print_members(const gossip_pool_t *pool)
{
    gossip_members_t *members;

    check(gossip_pool_members(pool, &members));
    printf("members:");
    for (size_t i = 0; i < gossip_members_len(members); i++) {
        const gossip_member_t *member = gossip_members_get(members, i);
        size_t len;
        const uint8_t *role = gossip_member_meta(member, &len);
        printf(" %s (%.*s)", gossip_member_name(member, nullptr), (int)len, (const char *)role);
    }
    printf("\n");
    gossip_members_free(members);
}

static void handle(const gossip_pool_t *pool, const gossip_event_t *event)
{
    const gossip_member_t *member = gossip_event_member(event);
    const char *name = gossip_member_name(member, nullptr);

    switch (gossip_event_type(event)) {
    case GOSSIP_EVENT_JOIN: /* also for this process */
        printf("joined: %s at %s\n", name, gossip_member_addr_text(member));
        break;
    case GOSSIP_EVENT_UPDATE:
        printf("new metadata: %s\n", name);
        break;
    case GOSSIP_EVENT_LEAVE: /* the state is "left", or "dead" after a crash */
        printf("%s: %s\n", gossip_state_name(gossip_member_state(member)), name);
        break;
    default:
        return;
    }
    print_members(pool);
}

int main(int argc, char **argv)
{
    gossip_queue_t *queue;
    gossip_pool_t *pool;

    if (argc != 2) {
        fputs("usage: connect_members ROLE\n", stderr);
        return 2;
    }
    setvbuf(stdout, nullptr, _IOLBF, 0);

    /* The metadata is up to 512 bytes of your choice. gossip_pool_update_node can change it later. */
    const char *settings[] = {"meta", argv[1], nullptr};
    check(gossip_queue_new(10000, 64 << 20, &queue)); /* limits: events, bytes */
    check(gossip_connect("example", settings, queue, 30000, &pool, &err));

    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    while (!is_stopping) {
        gossip_event_t *event;
        gossip_status_t status = gossip_queue_poll(queue, 200, &event);
        if (status == GOSSIP_ERR_TIMEOUT)
            continue;
        check(status);
        handle(pool, event);
        gossip_event_free(event);
    }

    check(gossip_disconnect(pool, 5000, nullptr, &err));
    gossip_queue_free(queue);
    return 0;
}
