/*
 * A small event loop with epoll, for Linux. It greets every member, and leaves on SIGTERM.
 *
 *     ./epoll ada 7946
 *     ./epoll bob 7947 127.0.0.1:7946
 */
#define _GNU_SOURCE

#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>

enum { GREET = 1, LEAVE }; /* our tags for asynchronous calls */

static gossip_t *node;
static gossip_pool_t *pool;
static gossip_queue_t *queue;
static gossip_error_t *err;
static int has_left;

static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s\n", err != NULL ? gossip_error_message(err) : gossip_status_name(status));
        exit(1);
    }
}

static void start(const char *name, const char *port, const char *seeds)
{
    const char *settings[] = {"name", name, "bind_addr", "127.0.0.1", "bind_port", port, "seeds", seeds, NULL};

    check(gossip_queue_new(10000, 64 << 20, &queue)); /* limits: events, bytes */
    check(gossip_open(settings, queue, &node, &pool, &err));
}

static void handle(const gossip_event_t *event)
{
    const gossip_member_t *member = gossip_event_member(event);
    const char *name = gossip_member_name(member, NULL);
    size_t len;
    const uint8_t *data = gossip_event_data(event, &len);

    switch (gossip_event_type(event)) {
    case GOSSIP_EVENT_JOIN: /* also for this node */
        printf("%s joined at %s\n", name, gossip_member_addr_text(member));
        check(gossip_pool_send_reliable_async(pool, name, "hello", 5, 3000, queue, GREET, &err));
        break;
    case GOSSIP_EVENT_LEAVE:
        printf("%s is gone: %s\n", name, gossip_state_name(gossip_member_state(member)));
        break;
    case GOSSIP_EVENT_MESSAGE:
        printf("message: %.*s\n", (int)len, (const char *)data);
        break;
    case GOSSIP_EVENT_RESULT:
        if (gossip_event_tag(event) == GREET)
            printf("greeting: %s\n", gossip_status_name(gossip_event_result(event, NULL)));
        else
            has_left = 1;
    }
    fflush(stdout);
}

int main(int argc, char **argv)
{
    struct epoll_event events = {.events = EPOLLIN}, term = {.events = EPOLLIN | EPOLLONESHOT}, ready;
    int loop = epoll_create1(EPOLL_CLOEXEC);
    gossip_event_t *event;
    gossip_fd_t fd;
    sigset_t signals;

    if (argc < 3) {
        fprintf(stderr, "usage: epoll NAME PORT [SEED]\n");
        return 2;
    }
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    start(argv[1], argv[2], argc > 3 ? argv[3] : "");
    term.data.fd = signalfd(-1, &signals, SFD_CLOEXEC);
    check(gossip_queue_fd(queue, &fd));
    events.data.fd = fd;
    epoll_ctl(loop, EPOLL_CTL_ADD, term.data.fd, &term);
    epoll_ctl(loop, EPOLL_CTL_ADD, fd, &events);

    while (!has_left) {
        if (epoll_wait(loop, &ready, 1, -1) == 1 && ready.data.fd == term.data.fd)
            check(gossip_pool_leave_async(pool, 5000, queue, LEAVE, &err));
        /* Under load the queue is never empty. The limit gives the signal its turn. */
        for (int i = 0; i < 64 && gossip_queue_poll(queue, 0, &event) == GOSSIP_OK; i++) {
            handle(event);
            gossip_event_free(event);
        }
    }
    gossip_free(node); /* shuts it down */
    gossip_pool_free(pool);
    gossip_queue_free(queue);
    return 0;
}
