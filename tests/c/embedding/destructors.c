/* The program's thread-local destructors run when the threads of the library end. */
#include "../check.h"

#include <pthread.h>
#include <stdatomic.h>

static pthread_key_t key;
static atomic_int created, destroyed, may_end;
static gossip_t *node;

static void destroy(void *)
{
    EVENTUALLY(may_end);
    /* It must not wait for its own thread, or for another destructor that does the same. */
    OK(gossip_shutdown(node, PATIENCE_MS, &err));
    destroyed++;
}

static void create()
{
    CHECK(pthread_setspecific(key, &key) == 0);
    created++;
}

static void handle(void *, const gossip_event_t *request)
{
    create();
    gossip_event_reply_bytes(request, "", 0);
}

static void on_join(void *, const gossip_member_t *)
{
    create();
}

static void on_record(void *, const gossip_record_t *)
{
    if (pthread_getspecific(key) == nullptr)
        create();
}

static void a_shutdown_keeps_its_timeout(int in_handler, int in_delegate, int in_log)
{
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_join = on_join};
    const int open_before = count_entries("/proc/self/fd");

    created = destroyed = may_end = 0;
    node = open_node("a");
    if (in_log)
        OK(gossip_set_log(node, GOSSIP_LOG_INFO, on_record, nullptr, nullptr, &err));
    gossip_pool_t *pool = open_pool(node, 1, in_delegate ? &delegate : nullptr);
    OK(gossip_start(node, &err));
    OK(gossip_pool_serve_with(pool, "t", 1, handle, nullptr, nullptr, &err));
    if (in_handler)
        OK(gossip_pool_call(pool, "t", nullptr, 0, "", 0, PATIENCE_MS, nullptr, &err));
    gossip_pool_free(pool);
    EVENTUALLY(created == in_handler + in_delegate + in_log);

    EXPECT(GOSSIP_ERR_TIMEOUT, gossip_shutdown(node, 10, nullptr));
    /* The port is freed meanwhile. */
    EVENTUALLY(gossip_shutdown(node, 0, nullptr) == GOSSIP_ERR_AGAIN && count_entries("/proc/self/fd") == open_before);

    may_end = 1;
    OK(gossip_shutdown(node, PATIENCE_MS, &err));
    CHECK(destroyed == created);
    gossip_free(node);
}

int main()
{
    start_watchdog();
    CHECK(pthread_key_create(&key, destroy) == 0);
    a_shutdown_keeps_its_timeout(1, 0, 0);
    a_shutdown_keeps_its_timeout(0, 1, 0);
    a_shutdown_keeps_its_timeout(0, 0, 1);
    a_shutdown_keeps_its_timeout(1, 1, 1);
    return 0;
}
