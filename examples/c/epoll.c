/*
 * A small event loop with epoll, for Linux. It greets every member, and leaves on SIGTERM.
 * Not even its start blocks. Run ./epoll in two terminals.
 */
#define _GNU_SOURCE

#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>

enum { READY = 1, GREET, LEAVE }; /* our tags for asynchronous calls */

static gossip_pool_t *pool;
static gossip_queue_t *queue;
static gossip_error_t *err;
static bool is_leaving, has_left;

static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s\n", err != nullptr ? gossip_error_message(err) : gossip_status_name(status));
        exit(1);
    }
}

/* With the timeout 0, gossip_connect doesn't wait for other members. The readiness arrives as an event. */
static void start()
{
    check(gossip_queue_new(10000, 64 << 20, &queue)); /* limits: events, bytes */
    check(gossip_connect("example", nullptr, queue, 0, &pool, &err));
    check(gossip_pool_wait_ready_async(pool, 15000, queue, READY, &err));
}

static void on_readiness(const gossip_event_t *event)
{
    char why[512] = "";

    check(gossip_event_result(event, &err));
    if (gossip_event_readiness(event) != GOSSIP_READINESS_INCOMPLETE) {
        puts("ready"); /* a real program begins to serve here */
        return;
    }
    gossip_pool_why_not_ready(pool, why, sizeof why, nullptr);
    printf("not ready: %s\n", why);
    check(gossip_pool_wait_ready_async(pool, 15000, queue, READY, &err));
}

static void handle(const gossip_event_t *event)
{
    const gossip_member_t *member = gossip_event_member(event);
    const char *name = gossip_member_name(member, nullptr);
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
            printf("greeting: %s\n", gossip_status_name(gossip_event_result(event, nullptr)));
        else if (gossip_event_tag(event) == LEAVE)
            has_left = true;
        else if (!is_leaving)
            on_readiness(event);
    }
    fflush(stdout);
}

int main()
{
    struct epoll_event events = {.events = EPOLLIN}, term = {.events = EPOLLIN | EPOLLONESHOT}, ready;
    int loop = epoll_create1(EPOLL_CLOEXEC);
    gossip_event_t *event;
    gossip_fd_t fd;
    sigset_t signals;

    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigprocmask(SIG_BLOCK, &signals, nullptr);
    start();
    term.data.fd = signalfd(-1, &signals, SFD_CLOEXEC);
    check(gossip_queue_fd(queue, &fd));
    events.data.fd = fd;
    epoll_ctl(loop, EPOLL_CTL_ADD, term.data.fd, &term);
    epoll_ctl(loop, EPOLL_CTL_ADD, fd, &events);

    while (!has_left) {
        if (epoll_wait(loop, &ready, 1, -1) == 1 && ready.data.fd == term.data.fd) {
            is_leaving = true;
            check(gossip_pool_leave_async(pool, 5000, queue, LEAVE, &err));
        }
        /* Under load the queue is never empty. The limit gives the signal its turn. */
        for (int i = 0; i < 64 && gossip_queue_poll(queue, 0, &event) == GOSSIP_OK; i++) {
            handle(event);
            gossip_event_free(event);
        }
    }
    gossip_pool_free(pool); /* shuts its node down */
    gossip_queue_free(queue);
    return 0;
}
