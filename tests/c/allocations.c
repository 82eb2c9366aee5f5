/* What calls that a program makes often may allocate in its thread. */
// ctest: not_with(address thread valgrind musl), because it counts allocations with glibc's __libc_malloc.
#include "check.h"
#include "counting.h"
#include "queue.h"

#include <arpa/inet.h>
#include <sched.h>
#include <sys/socket.h>

enum { ID = 0x0101, CONNECTIONS = 50 };

static uint64_t unaccepted(const gossip_listener_t *listener)
{
    uint64_t pending = 0;
    EXPECT(GOSSIP_OK, gossip_listener_stats(listener, nullptr, nullptr, &pending, nullptr));
    return pending;
}

static int connect_to(const gossip_t *node)
{
    const unsigned char id[2] = {ID >> 8, ID & 0xff};
    struct sockaddr_in to = {};
    gossip_addr_t local;
    int client = socket(AF_INET, SOCK_STREAM, 0);

    EXPECT(GOSSIP_OK, gossip_local_addr(node, &local));
    to.sin_family = AF_INET;
    to.sin_port = htons(local.port);
    to.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    CHECK(connect(client, (const struct sockaddr *)&to, sizeof to) == 0);
    CHECK(write(client, id, sizeof id) == sizeof id);
    return client;
}

static void accepting_allocates_nothing(const gossip_t *node, const gossip_listener_t *listener)
{
    int clients[CONNECTIONS], accepted[CONNECTIONS];
    long before;

    for (int i = 0; i < CONNECTIONS; i++)
        clients[i] = connect_to(node);
    EVENTUALLY(unaccepted(listener) == CONNECTIONS);
    before = allocations;
    for (int i = 0; i < CONNECTIONS; i++) {
        gossip_addr_t peer;
        EXPECT(GOSSIP_OK, gossip_listener_accept(listener, 0, GOSSIP_FD_NONBLOCK, &accepted[i], &peer));
    }
    CHECK(allocations == before);
    for (int i = 0; i < CONNECTIONS; i++) {
        close(clients[i]);
        close(accepted[i]);
    }
}

/* The list is made once for each change of the pool, and shared by all snapshots of it. */
static void a_snapshot_of_what_has_not_changed_is_one_handle(const gossip_pool_t *pool)
{
    gossip_members_t *members, *again;
    long before;

    EXPECT(GOSSIP_OK, gossip_pool_members(pool, &members));
    CHECK(strcmp(gossip_member_name(gossip_members_get(members, 0), nullptr), "ada") == 0);
    before = allocations;
    EXPECT(GOSSIP_OK, gossip_pool_members(pool, &again));
    CHECK(gossip_member_name(gossip_members_get(again, 0), nullptr) ==
          gossip_member_name(gossip_members_get(members, 0), nullptr));
    CHECK(allocations - before == 1);
    gossip_members_free(members);
    CHECK(strcmp(gossip_member_name(gossip_members_get(again, 0), nullptr), "ada") == 0);
    gossip_members_free(again);
}

static void looking_allocates_nothing(const gossip_t *node, const gossip_pool_t *pool,
                                              const gossip_queue_t *queue,
                                              const gossip_listener_t *listener)
{
    const long before = allocations;
    gossip_addr_t addr;
    gossip_fd_t fd;
    gossip_event_t *event;
    size_t size;
    int32_t id;

    EXPECT(GOSSIP_OK, gossip_local_addr(node, &addr));
    EXPECT(GOSSIP_OK, gossip_pool_id(pool, &id));
    EXPECT(GOSSIP_OK, gossip_pool_max_broadcast_size(pool, &size));
    CHECK(num_members(pool) == 1);
    EXPECT(GOSSIP_ERR_AGAIN, gossip_queue_poll(queue, 0, &event));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_listener_accept(listener, 0, 0, &fd, nullptr));
    CHECK(allocations == before);
}

static void finding_owners_allocates_nothing(const gossip_pool_t *pool)
{
    enum { MANY = 2000 };
    static const gossip_member_t *members[MANY];
    static size_t order[MANY];
    gossip_members_t *snapshot;

    EXPECT(GOSSIP_OK, gossip_pool_members(pool, &snapshot));
    for (size_t i = 0; i < MANY; i++)
        members[i] = gossip_members_get(snapshot, 0);
    const long before = allocations;
    CHECK(gossip_owners("key", 3, members, MANY, order, 1) == 1);
    CHECK(gossip_owners("key", 3, members, MANY, order, MANY) == MANY);
    CHECK(allocations == before);
    gossip_members_free(snapshot);
}

/* The first round leaves the memory of an event for the second to reuse. */
static void polling_a_reply_allocates_nothing(const gossip_pool_t *pool)
{
    gossip_queue_t *queue = open_queue(ROOMY);
    gossip_event_t *event;
    uint64_t pending = 0;

    OK(gossip_pool_serve(pool, "echo", GOSSIP_SERVE_LIMIT, queue, 0, &err));
    for (int round = 0; round < 2; round++) {
        OK(gossip_pool_request_async(pool, "ada", "echo", "hi", 2, PATIENCE_MS, queue, 0, &err));
        event = await(queue, GOSSIP_EVENT_REQUEST);
        EXPECT(GOSSIP_OK, gossip_event_reply_bytes(event, "ho", 2));
        gossip_event_free(event);
        EVENTUALLY(gossip_queue_stats(queue, nullptr, nullptr, &pending, nullptr) == GOSSIP_OK && pending == 1);

        const long before = allocations;
        EXPECT(GOSSIP_OK, gossip_queue_poll(queue, 0, &event));
        OK(gossip_event_result(event, &err));
        CHECK(is_text(event, "ho"));
        gossip_event_free(event);
        CHECK(round == 0 || allocations == before);
    }
    gossip_queue_free(queue);
}

/* Buffers are allocated for many publications together. */
static void a_publication_allocates_nothing_of_its_own(const gossip_pool_t *pool)
{
    enum { MANY = 2000 };
    gossip_queue_t *queue = open_queue(ROOMY);
    gossip_event_t *event;

    OK(gossip_pool_subscribe(pool, "s", 0, queue, 0, &err));
    OK(gossip_pool_publish(pool, "s", "hi", 2, PATIENCE_MS, &err));
    const long before = allocations;
    for (int i = 1; i < MANY; i++)
        OK(gossip_pool_publish(pool, "s", "hi", 2, PATIENCE_MS, &err));
    for (int i = 0; i < MANY; i++) {
        event = await(queue, GOSSIP_EVENT_PUBLICATION);
        CHECK(is_text(event, "hi") && strcmp(gossip_event_subject(event), "s") == 0);
        CHECK(strcmp(gossip_event_sender_name(event, nullptr), "ada") == 0);
        gossip_event_free(event);
    }
    CHECK(allocations - before < MANY / 4);
    gossip_queue_free(queue);
}

/* The node takes the buffer of publications whenever it gets a CPU, and the next publication allocates a new one. So the
 * node must not run between any two publications. Its threads inherit both settings, and with SCHED_BATCH a thread that
 * wakes up doesn't preempt the running one (sched(7)). */
static void let_threads_take_turns()
{
    const struct sched_param priority = {};
    cpu_set_t one;

    CPU_ZERO(&one);
    CPU_SET((size_t)sched_getcpu(), &one);
    CHECK(sched_setaffinity(0, sizeof one, &one) == 0);
    if (sched_getscheduler(0) == SCHED_OTHER)
        CHECK(sched_setscheduler(0, SCHED_BATCH, &priority) == 0);
}

int main()
{
    gossip_listener_t *listener;
    gossip_queue_t *queue;
    gossip_t *node;
    gossip_pool_t *pool;

    let_threads_take_turns();
    start_watchdog();
    /* The counter counts. */
    free(malloc(1));
    CHECK(allocations > 0);
    node = open_node("ada");
    queue = open_queue(ROOMY);
    pool = queue_pool(node, fast_pool(BLUE), queue, 1, GOSSIP_ASK_NOTHING);
    OK(gossip_listen(node, ID, &listener, &err));
    OK(gossip_start(node, &err));
    gossip_event_free(await(queue, GOSSIP_EVENT_JOIN));

    accepting_allocates_nothing(node, listener);
    a_snapshot_of_what_has_not_changed_is_one_handle(pool);
    looking_allocates_nothing(node, pool, queue, listener);
    finding_owners_allocates_nothing(pool);
    polling_a_reply_allocates_nothing(pool);
    a_publication_allocates_nothing_of_its_own(pool);

    OK(gossip_shutdown(node, PATIENCE_MS, &err));
    gossip_listener_free(listener);
    gossip_pool_free(pool);
    gossip_free(node);
    gossip_queue_free(queue);
    return 0;
}
