/* Threads that are cancelled (pthread_cancel) while they are in a call of the library: it is brought to its
 * end, or not begun, and the thread ends then.
 *
 * the thread                           is shown by
 * calls again and again                a_thread_that_calls_in_a_loop_ends
 * waits                                a_call_that_waits_comes_to_its_end
 * was cancelled before it called       a_cancelled_thread_begins_nothing
 * gives away what it owns              a_cancelled_thread_frees_and_is_rid_of_its_delegates
 */
// ctest: leaks, because it ends threads in the middle of their work.
#include "check.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <sched.h>
#include <stdatomic.h>
#include <sys/socket.h>

struct work {
    gossip_t *node;
    gossip_pool_t *pool;
    gossip_queue_t *queue;
    gossip_listener_t *listener;
    gossip_packets_t *packets;
    char silent[32]; /* the address of a server that never speaks */
    atomic_long rounds;
    atomic_int returned;
};

/* No function of the C library that would end the thread is called in these loops. */
static void *broadcast(void *argument)
{
    struct work *work = argument;
    for (;; work->rounds++)
        (void)gossip_pool_broadcast(work->pool, "x", 1, 0, nullptr);
    return nullptr;
}

static void *look_at_members(void *argument)
{
    struct work *work = argument;
    for (;; work->rounds++) {
        gossip_members_t *members;
        if (gossip_pool_members(work->pool, &members) == GOSSIP_OK)
            gossip_members_free(members);
    }
    return nullptr;
}

#ifndef __SANITIZE_ADDRESS__
static void *begin_and_end(void *argument)
{
    struct work *work = argument;
    for (;; work->rounds++) {
        gossip_t *node = open_node("short");
        gossip_pool_t *pool = open_pool(node, 1, nullptr);
        OK(gossip_start(node, &err));
        OK(gossip_shutdown(node, PATIENCE_MS, &err));
        gossip_pool_free(pool);
        gossip_free(node);
    }
    return nullptr;
}
#endif

static void a_thread_that_calls_in_a_loop_ends(struct work *work)
{
    void *(*const loops[])(void *) = {
        broadcast,
        look_at_members,
#ifndef __SANITIZE_ADDRESS__
        begin_and_end, /* the thread does not free what it has when it is cancelled */
#endif
    };

    for (size_t i = 0; i < sizeof loops / sizeof loops[0]; i++) {
        pthread_t thread;
        void *result;
        work->rounds = 0;
        CHECK(pthread_create(&thread, nullptr, loops[i], work) == 0);
        EVENTUALLY(work->rounds > 2);
        CHECK(pthread_cancel(thread) == 0 && pthread_join(thread, &result) == 0);
        CHECK(result == PTHREAD_CANCELED);
    }
}

enum { WAIT_MS = 300 };

/* On a busy machine the call may be over before the thread is cancelled. */
static void *wait_to_be_cancelled()
{
    for (;;) {
        pthread_testcancel(); /* nothing else here ends a thread: the thread sanitizer takes it for an error */
        sched_yield();
    }
    return nullptr;
}

static void *poll_queue(void *argument)
{
    struct work *work = argument;
    gossip_event_t *event;
    EXPECT(GOSSIP_ERR_TIMEOUT, gossip_queue_poll(work->queue, WAIT_MS, &event));
    work->returned = 1;
    return wait_to_be_cancelled();
}

static void *accept_connection(void *argument)
{
    struct work *work = argument;
    gossip_fd_t fd;
    EXPECT(GOSSIP_ERR_TIMEOUT, gossip_listener_accept(work->listener, WAIT_MS, 0, &fd, nullptr));
    work->returned = 1;
    return wait_to_be_cancelled();
}

static void *receive(void *argument)
{
    struct work *work = argument;
    char data[10];
    size_t len;
    EXPECT(GOSSIP_ERR_TIMEOUT, gossip_packets_recv(work->packets, data, sizeof data, &len, nullptr, WAIT_MS));
    work->returned = 1;
    return wait_to_be_cancelled();
}

static void *join(void *argument)
{
    struct work *work = argument;
    const char *seed = work->silent;
    CHECK(gossip_pool_join(work->pool, &seed, 1, WAIT_MS, nullptr, nullptr) != GOSSIP_OK);
    work->returned = 1;
    return wait_to_be_cancelled();
}

static void *send_reliable(void *argument)
{
    struct work *work = argument;
    CHECK(gossip_pool_send_reliable_to(work->pool, work->silent, "x", 1, WAIT_MS, nullptr, nullptr) != GOSSIP_OK);
    work->returned = 1;
    return wait_to_be_cancelled();
}

static void *ping(void *argument)
{
    struct work *work = argument;
    CHECK(gossip_pool_ping_to(work->pool, closed_addr(), WAIT_MS, nullptr, nullptr) != GOSSIP_OK);
    work->returned = 1;
    return wait_to_be_cancelled();
}

static void a_call_that_waits_comes_to_its_end(struct work *work)
{
    void *(*const waits[])(void *) = {poll_queue, accept_connection, receive, join, send_reliable, ping};

    for (size_t i = 0; i < sizeof waits / sizeof waits[0]; i++) {
        pthread_t thread;
        void *result;
        const int64_t deadline = now_ms() + PATIENCE_MS;
        /* A thread that is cancelled before it enters the call doesn't return from it, so try again. */
        for (work->returned = 0; !work->returned;) {
            CHECK(now_ms() < deadline && pthread_create(&thread, nullptr, waits[i], work) == 0);
            pause_ms(WAIT_MS / 3);
            CHECK(pthread_cancel(thread) == 0 && pthread_join(thread, &result) == 0);
            CHECK(result == PTHREAD_CANCELED);
        }
    }
}

static atomic_int go;

static void *open_one_more(void *argument)
{
    struct work *work = argument;
    gossip_t *node;

    while (!go) { /* which ends no thread */
    }
    if (gossip_new(nullptr, &node, nullptr) == GOSSIP_OK)
        gossip_free(node);
    work->returned = 1;
    return nullptr;
}

static void a_cancelled_thread_begins_nothing(struct work *work)
{
    pthread_t thread;
    void *result;

    work->returned = 0;
    CHECK(pthread_create(&thread, nullptr, open_one_more, work) == 0);
    CHECK(pthread_cancel(thread) == 0);
    go = 1;
    CHECK(pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED && !work->returned);
}

static void count(void *user_data)
{
    (*(atomic_int *)user_data)++;
}

static void on_record(void *, const gossip_record_t *)
{
}

/* Closing a descriptor and writing to one would end a cancelled thread in the middle. */
static void *give_away(void *argument)
{
    atomic_int *destroyed = argument;
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .user_data = destroyed, .destroy = count};
    gossip_t *node = open_node("freed");
    gossip_pool_config_t *config = fast_pool(1);
    gossip_listener_t *listener;
    gossip_packets_t *packets;
    gossip_queue_t *queue;
    gossip_fd_t fd;

    OK(gossip_listen(node, 0x0102, &listener, &err));
    OK(gossip_packets(node, &packets, &err));
    EXPECT(GOSSIP_OK, gossip_queue_new(10, 1000, &queue));
    EXPECT(GOSSIP_OK, gossip_listener_fd(listener, &fd));
    EXPECT(GOSSIP_OK, gossip_packets_fd(packets, &fd));
    EXPECT(GOSSIP_OK, gossip_queue_fd(queue, &fd));
    OK(gossip_start(node, &err));
    pthread_cancel(pthread_self());
    CHECK(gossip_register_pool(node, config, &delegate, nullptr, nullptr) == GOSSIP_OK);
    CHECK(gossip_set_log(node, GOSSIP_LOG_ERROR, on_record, destroyed, count, nullptr) == GOSSIP_OK);
    gossip_listener_free(listener);
    gossip_packets_free(packets);
    gossip_queue_free(queue);
    gossip_free(node);
    gossip_pool_config_free(config);
    return wait_to_be_cancelled();
}

static void a_cancelled_thread_frees_and_is_rid_of_its_delegates()
{
    atomic_int destroyed = 0;
    pthread_t thread;
    void *result;

    CHECK(pthread_create(&thread, nullptr, give_away, &destroyed) == 0);
    CHECK(pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED);
    CHECK(destroyed == 2);
}

int main()
{
    struct work work = {};

    struct sockaddr_in addr = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
    socklen_t size = sizeof addr;
    const int silent = socket(AF_INET, SOCK_STREAM, 0);

    start_watchdog();
    CHECK(bind(silent, (struct sockaddr *)&addr, size) == 0 && listen(silent, 10) == 0);
    CHECK(getsockname(silent, (struct sockaddr *)&addr, &size) == 0);
    snprintf(work.silent, sizeof work.silent, "127.0.0.1:%u", ntohs(addr.sin_port));
    work.node = open_node("node");
    work.pool = open_pool(work.node, 1, nullptr);
    EXPECT(GOSSIP_OK, gossip_queue_new(10, 1000, &work.queue));
    OK(gossip_listen(work.node, 0x0101, &work.listener, &err));
    OK(gossip_packets(work.node, &work.packets, &err));
    OK(gossip_start(work.node, &err));

    a_thread_that_calls_in_a_loop_ends(&work);
    a_call_that_waits_comes_to_its_end(&work);
    a_cancelled_thread_begins_nothing(&work);
    a_cancelled_thread_frees_and_is_rid_of_its_delegates();

    /* Nothing stays locked or half done. */
    CHECK(num_members(work.pool) == 1);
    OK(gossip_shutdown(work.node, PATIENCE_MS, &err));
    gossip_listener_free(work.listener);
    gossip_packets_free(work.packets);
    gossip_queue_free(work.queue);
    gossip_pool_free(work.pool);
    gossip_free(work.node);
    close(silent);
    return 0;
}
