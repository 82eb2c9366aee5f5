/* A callback forks, and the child returns from it, as after a failed exec. The child must do none of the parent's work. */
#include "../check.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <sys/mman.h>
#include <sys/wait.h>

static pid_t parent;
static atomic_int child, may_fork;
static atomic_int *calls_in_child; /* shared with the child */
static void (*in_child)();

static void count_in_child()
{
    *calls_in_child += getpid() != parent;
}

static void fork_once(void *)
{
    count_in_child();
    if (getpid() != parent || child != 0)
        return;
    EVENTUALLY(may_fork);
    child = fork();
    if (child == 0 && in_child != nullptr)
        in_child();
}

static void child_ends_with(int expected)
{
    const int64_t deadline = now_ms() + PATIENCE_MS;
    int status = -1;

    may_fork = 1;
    EVENTUALLY(child > 0);
    while (waitpid(child, &status, WNOHANG) == 0) {
        if (now_ms() > deadline)
            kill(child, SIGKILL);
        pause_ms(5);
    }
    CHECK(*calls_in_child == 0);
    CHECK(WIFEXITED(status) && WEXITSTATUS(status) == expected);
}

static gossip_t *begin()
{
    child = may_fork = 0;
    return open_node("a");
}

static void handle(void *data, const gossip_event_t *request)
{
    fork_once(data);
    gossip_event_reply_bytes(request, "", 0);
}

static void answer(void *, const gossip_event_t *request)
{
    gossip_event_reply_bytes(request, "", 0);
}

static void in_a_handler(int status)
{
    gossip_t *node = begin();
    gossip_pool_t *pool = open_pool(node, 1, nullptr);
    gossip_queue_t *results;

    OK(gossip_start(node, &err));
    EXPECT(GOSSIP_OK, gossip_queue_new(8, 4096, &results));
    OK(gossip_pool_serve_with(pool, "fork", 1, handle, nullptr, fork_once, &err));
    OK(gossip_pool_serve_with(pool, "other", 1, answer, nullptr, nullptr, &err));
    for (uint64_t tag = 0; tag < 3; tag++)
        OK(gossip_pool_call_async(pool, "fork", nullptr, 0, "", 0, PATIENCE_MS, results, tag, &err));
    /* After this reply, the earlier requests are queued. */
    OK(gossip_pool_call(pool, "other", nullptr, 0, "", 0, PATIENCE_MS, nullptr, &err));

    child_ends_with(status);
    OK(gossip_pool_call(pool, "fork", nullptr, 0, "", 0, PATIENCE_MS, nullptr, &err));
    gossip_free(node);
    gossip_pool_free(pool);
    gossip_queue_free(results);
}

static void on_join(void *data, const gossip_member_t *)
{
    fork_once(data);
}

static void on_record(void *data, const gossip_record_t *)
{
    fork_once(data);
}

static void in_a_callback(const gossip_delegate_t *delegate, gossip_log_cb_t log)
{
    gossip_t *node = begin();

    gossip_pool_free(open_pool(node, 1, delegate));
    OK(gossip_set_log(node, GOSSIP_LOG_INFO, log, nullptr, nullptr, &err));
    OK(gossip_start(node, &err));
    if (delegate != nullptr && delegate->notify_join == nullptr) {
        may_fork = 1;
        OK(gossip_shutdown(node, PATIENCE_MS, &err));
    }
    child_ends_with(0);
    gossip_free(node);
}

static void *outlive(void *first)
{
    _exit(pthread_join(*(pthread_t *)first, nullptr) == 0 ? 7 : 1);
}

/* Neither the callbacks of the child's own node nor the end of the forking thread end the child. */
static void become_a_worker()
{
    static pthread_t first, second;
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .destroy = free};
    gossip_t *node = open_node("child");

    gossip_pool_free(open_pool(node, 1, &delegate));
    gossip_free(node);
    first = pthread_self();
    CHECK(pthread_create(&second, nullptr, outlive, &first) == 0);
}

int main()
{
    const gossip_delegate_t joins = {.struct_size = sizeof joins, .notify_join = on_join, .destroy = fork_once};
    const gossip_delegate_t ends = {.struct_size = sizeof ends, .destroy = fork_once};

    start_watchdog();
    parent = getpid();
    calls_in_child = mmap(nullptr, sizeof *calls_in_child, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    atexit(count_in_child);
    in_a_handler(0);
    in_a_callback(&joins, nullptr);
    in_a_callback(&ends, nullptr);
    in_a_callback(nullptr, on_record);
    in_child = become_a_worker;
    in_a_handler(7);
    return 0;
}
