/* A callback calls exit(3), and a handler of atexit shuts the node down and frees it: the process ends, with
 * the status that was given. Closed standard streams stay free for what the program puts there. */
// ctest: leaks, because it ends processes in the middle of their work.
// ctest: not_with(thread), which allows no threads after a fork.
#include "check.h"

#include <fcntl.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/wait.h>

enum { STATUS = 7 };

static gossip_t *node;
static gossip_pool_t *pool;

static void at_exit()
{
    (void)gossip_shutdown(node, PATIENCE_MS, nullptr);
    gossip_pool_free(pool);
    gossip_free(node);
}

static void at_exit_free_only()
{
    gossip_free(node);
}

static void on_join(void *, const gossip_member_t *)
{
    exit(STATUS);
}

static int32_t on_alive(void *, const gossip_member_t *, gossip_buffer_t *)
{
    exit(STATUS);
}

static void on_destroy(void *)
{
    exit(STATUS);
}

static void on_record(void *, const gossip_record_t *)
{
    exit(STATUS);
}

static void in_join()
{
    gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_join = on_join};
    pool = open_pool(node, 1, &delegate);
    OK(gossip_start(node, &err));
}

static void in_question()
{
    gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_alive = on_alive};
    gossip_t *other = open_node("other");
    gossip_pool_t *other_pool = open_pool(other, 1, nullptr);
    const char *seed;

    pool = open_pool(node, 1, &delegate);
    OK(gossip_start(node, &err));
    OK(gossip_start(other, &err));
    seed = addr_of(node);
    (void)gossip_pool_join(other_pool, &seed, 1, PATIENCE_MS, nullptr, nullptr);
}

static void in_destroy()
{
    gossip_delegate_t delegate = {.struct_size = sizeof delegate, .destroy = on_destroy};
    pool = open_pool(node, 1, &delegate);
    OK(gossip_start(node, &err));
    (void)gossip_pool_shutdown(pool, PATIENCE_MS, nullptr);
}

static void in_log()
{
    OK(gossip_set_log(node, GOSSIP_LOG_INFO, on_record, nullptr, nullptr, &err));
    OK(gossip_start(node, &err));
}

/* A process of its own for each: it must end by itself, long before the watchdog. */
static void ends(const char *name, void (*begin)(), void (*handler)(), int register_first)
{
    const pid_t child = fork();
    int status = 0;

    if (child == 0) {
        alarm(60);
        if (register_first)
            atexit(handler);
        node = open_node(name);
        if (!register_first)
            atexit(handler);
        begin();
        for (;;)
            pause_ms(1000);
    }
    CHECK(child > 0 && waitpid(child, &status, 0) == child);
    if (!WIFEXITED(status) || WEXITSTATUS(status) != STATUS) {
        fprintf(stderr, "exit %s: status %#x\n", name, (unsigned)status);
        _exit(1);
    }
}

/* The child of a server ends by exit(3) too, and runs the handlers of its parent. */
static void in_a_forked_child()
{
    pool = open_pool(node, 1, nullptr);
    OK(gossip_start(node, &err));
    const pid_t child = fork();
    int status = 0;
    if (child == 0)
        exit(STATUS);
    CHECK(child > 0 && waitpid(child, &status, 0) == child);
    CHECK(WIFEXITED(status) && WEXITSTATUS(status) == STATUS);
    CHECK(num_members(pool) == 1); /* the parent's lives on */
    exit(STATUS);
}

/* As a daemon is started by some: the first sockets would get the numbers of the standard streams. */
static void closed_streams_stay_free()
{
    const pid_t child = fork();
    int status = -1;

    if (child == 0) {
        alarm(60);
        close(0);
        close(1);
        close(2);
        gossip_t *first = open_node("first"), *second = open_node("second");
        gossip_pool_t *first_pool = open_pool(first, 1, nullptr), *second_pool = open_pool(second, 1, nullptr);
        gossip_listener_t *listener;
        gossip_queue_t *queue;
        gossip_fd_t dialled, accepted, watched;
        OK(gossip_listen(first, 1, &listener, &err));
        OK(gossip_start(first, &err));
        OK(gossip_start(second, &err));
        join_two(first_pool, second_pool, second);
        EXPECT(GOSSIP_OK, gossip_queue_new(10, 1000, &queue));
        EXPECT(GOSSIP_OK, gossip_queue_fd(queue, &watched));
        /* Nor do those that the program gets. */
        OK(gossip_dial(addr_of(first), 1, PATIENCE_MS, 0, &dialled, &err));
        EXPECT(GOSSIP_OK, gossip_listener_accept(listener, PATIENCE_MS, 0, &accepted, nullptr));
        /* A socket that a thread of the library opens has the lowest number for a moment. */
        for (int stream = 0; stream < 3; stream++)
            EVENTUALLY(fcntl(stream, F_GETFD) == -1);
        CHECK(dialled > 2 && accepted > 2 && watched > 2);
        _exit(0);
    }
    CHECK(child > 0 && waitpid(child, &status, 0) == child);
    if (status != 0) {
        fprintf(stderr, "closed streams: status %#x\n", (unsigned)status);
        _exit(1);
    }
}

int main()
{
    start_watchdog();
    for (int first = 0; first < 2; first++) {
        ends("in notify_join", in_join, at_exit, first);
        ends("in notify_join, freeing only", in_join, at_exit_free_only, first);
        ends("in notify_alive", in_question, at_exit, first);
        ends("in destroy", in_destroy, at_exit, first);
        ends("in the log", in_log, at_exit, first);
        ends("in a forked child", in_a_forked_child, at_exit, first);
    }
    closed_streams_stay_free();
    return 0;
}
