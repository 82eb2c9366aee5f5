/* Restarts, suspicions, room for broadcasts and the sender of a state, in a queue and by callbacks. */
#include "peer.h"

#include <fcntl.h>
#include <stdatomic.h>
#include <sys/eventfd.h>

static atomic_int restarts, suspicions, rooms, states;

static void on_restart(void *, const gossip_member_t *member)
{
    restarts += is_member(member, "bob");
}

static void on_suspect(void *, const gossip_member_t *member)
{
    suspicions += is_member(member, "bob");
}

static void on_room(void *)
{
    rooms++;
}

static void on_state(void *, const uint8_t *data, size_t len, int32_t join, const char *name, size_t name_len,
                     const gossip_addr_t *addr)
{
    CHECK(len == 5 && memcmp(data, "cache", 5) == 0 && addr->ip[0] == 127);
    pause_ms(20); /* the join must wait for it */
    states += join && name_len == 3 && strcmp(name, "bob") == 0;
}

static const gossip_delegate_t callbacks = {
    .struct_size = sizeof callbacks,
    .notify_restart = on_restart,
    .notify_suspect = on_suspect,
    .notify_broadcast_room = on_room,
    .merge_remote_state_from = on_state,
};

static void expect_bob(gossip_queue_t *queue, int32_t type)
{
    gossip_event_t *event = await(queue, type);

    CHECK(is_member(gossip_event_member(event), "bob"));
    gossip_event_free(event);
}

/* A push/pull that this pool began could overtake a join, and would come from another port. */
static gossip_pool_config_t *without_push_pull()
{
    gossip_pool_config_t *config = patient_pool();

    OK(gossip_pool_config_set(config, "push_pull_interval_ms", "0", &err));
    return config;
}

static void a_state_names_its_sender(const gossip_delegate_t *delegate)
{
    struct peer ada = start_peer(open_node("ada"), patient_pool(), delegate);
    struct peer bob = start_peer(open_node("bob"), without_push_pull(), nullptr);
    const char *seed = addr_of(bob.node), *name;
    gossip_addr_t addr, bound;
    size_t len;

    OK(gossip_pool_set_local_state(bob.pool, "cache", 5, &err));
    OK(gossip_pool_join(ada.pool, &seed, 1, PATIENCE_MS, nullptr, &err));
    if (delegate != nullptr) {
        CHECK(states == 1);
    } else {
        gossip_event_t *event = await(ada.queue, GOSSIP_EVENT_REMOTE_STATE);
        OK(gossip_event_state_sender(event, &name, &len, &addr));
        OK(gossip_local_addr(bob.node, &bound));
        CHECK(is_text(event, "cache") && len == 3 && strcmp(name, "bob") == 0 && addr.port == bound.port);
        gossip_event_free(event);
    }
    free_peer(ada);
    free_peer(bob);
}

/* The test holds the port, so no other program can take it during a restart. */
static struct peer start_bob_on(const int sockets[2])
{
    const int copies[] = {dup(sockets[0]), dup(sockets[1])};
    gossip_config_t *config;
    gossip_t *node;

    OK(gossip_config_new(&config));
    OK(gossip_config_set(config, "name", "bob", &err));
    OK(gossip_new_with_sockets(config, copies, 2, &node, &err));
    gossip_config_free(config);
    return start_peer(node, patient_pool(), nullptr);
}

static void a_restart_is_reported(const gossip_delegate_t *delegate)
{
    struct peer ada = start_peer(open_node("ada"), patient_pool(), delegate), bob;
    int sockets[2];

    bind_free_port(sockets);
    bob = start_bob_on(sockets);
    join_two(bob.pool, ada.pool, ada.node);
    CHECK(restarts == 0);
    go_silent(bob.node); /* after a crash, it would have only 5 s to return */
    free_peer(bob);
    bob = start_bob_on(sockets);
    join_two(bob.pool, ada.pool, ada.node);
    if (delegate != nullptr)
        EVENTUALLY(restarts > 0);
    else
        expect_bob(ada.queue, GOSSIP_EVENT_RESTART);
    free_peer(ada);
    free_peer(bob);
    CHECK(close(sockets[0]) == 0 && close(sockets[1]) == 0);
}

/* Returns how many SUSPECT events came before bob was declared dead. */
static int suspect_events(int is_selected, const gossip_delegate_t *delegate)
{
    gossip_pool_config_t *config = fast_pool(1);
    gossip_event_t *event;
    int count = 0;

    OK(gossip_pool_config_set(config, "suspicion_mult", "2", &err));
    if (is_selected)
        OK(gossip_pool_config_set_queue_events(config, UINT64_MAX, &err));
    struct peer ada = start_peer(open_node("ada"), config, delegate), bob = start_peer(open_node("bob"), fast_pool(1), nullptr);
    join_two(ada.pool, bob.pool, bob.node);
    go_silent(bob.node);
    free_peer(bob);
    EVENTUALLY(num_members(ada.pool) == 1);
    OK(gossip_shutdown(ada.node, PATIENCE_MS, &err));
    while (gossip_queue_poll(ada.queue, 0, &event) == GOSSIP_OK) {
        count += gossip_event_type(event) == GOSSIP_EVENT_SUSPECT && is_member(gossip_event_member(event), "bob");
        gossip_event_free(event);
    }
    free_peer(ada);
    return count;
}

static void room_follows_a_refused_broadcast(const gossip_delegate_t *delegate)
{
    gossip_pool_config_t *config = patient_pool();
    const int64_t deadline = now_ms() + PATIENCE_MS;
    gossip_status_t status;

    OK(gossip_pool_config_set(config, "broadcast_queue_depth", "1", &err));
    OK(gossip_pool_config_set(config, "broadcast_mode", "plain", &err));
    struct peer ada = start_peer(open_node("ada"), config, delegate), bob = start_peer(open_node("bob"), patient_pool(), nullptr);
    join_two(ada.pool, bob.pool, bob.node);
    do
        status = gossip_pool_broadcast(ada.pool, "x", 1, 0, nullptr);
    while (status == GOSSIP_OK && now_ms() < deadline);
    EXPECT(GOSSIP_ERR_AGAIN, status);
    if (delegate != nullptr)
        EVENTUALLY(rooms == 1);
    else
        gossip_event_free(await(ada.queue, GOSSIP_EVENT_BROADCAST_ROOM));
    OK(gossip_pool_broadcast(ada.pool, "x", 1, 0, &err));
    free_peer(ada);
    free_peer(bob);
}

static void freeing_a_queue_closes_its_descriptor_while_the_pool_runs()
{
    struct peer ada = start_peer(open_node("ada"), patient_pool(), nullptr);
    gossip_fd_t fd;

    OK(gossip_queue_fd(ada.queue, &fd));
    gossip_queue_free(ada.queue);
    ada.queue = nullptr;
    EVENTUALLY(fcntl(fd, F_GETFD) == -1);
    free_peer(ada);
}

static void an_eventfd_can_be_the_wake_descriptor()
{
    struct peer ada = start_peer(open_node("ada"), patient_pool(), nullptr);
    const int fd = eventfd(0, EFD_NONBLOCK);
    eventfd_t count;

    OK(gossip_queue_set_wake_fd(ada.queue, fd, &err));
    EVENTUALLY(eventfd_read(fd, &count) == 0); /* for ada's own join */
    CHECK(count == 1 && close(fd) == 0);
    free_peer(ada);
}

static void a_join_with_a_duplicate_name_fails()
{
    struct peer first = start_peer(open_node("ada"), patient_pool(), nullptr);
    struct peer second = start_peer(open_node("ada"), patient_pool(), nullptr);
    const char *seed = addr_of(first.node);
    gossip_error_t *why;

    EXPECT(GOSSIP_ERR_REJECTED, gossip_pool_join(second.pool, &seed, 1, PATIENCE_MS, nullptr, &why));
    CHECK(strstr(gossip_error_message(why), "name") != nullptr);
    gossip_error_free(why);
    free_peer(first);
    free_peer(second);
}

/* Go's runtime aborts if a pointer on its stack is in the first page. */
static int is_pointer(const void *data)
{
    return (uintptr_t)data >= 4096;
}

static atomic_int pings;

static void on_ping(void *, const gossip_member_t *, int64_t, const uint8_t *payload, size_t len)
{
    CHECK(len == 0 && is_pointer(payload));
    pings++;
}

static void empty_data_has_a_real_address()
{
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_ping_complete = on_ping};
    struct peer ada = start_peer(open_node("ada"), fast_pool(1), &delegate);
    struct peer bob = start_peer(open_node("bob"), patient_pool(), nullptr);
    gossip_event_t *event = await(bob.queue, GOSSIP_EVENT_JOIN);
    const char *seed = addr_of(bob.node);

    CHECK(is_pointer(gossip_event_data(event, nullptr)) && is_pointer(gossip_event_data(nullptr, nullptr)));
    gossip_event_free(event);
    OK(gossip_pool_join(ada.pool, &seed, 1, PATIENCE_MS, nullptr, &err));
    EVENTUALLY(pings > 0);
    free_peer(ada);
    free_peer(bob);
}

int main()
{
    start_watchdog();
    for (int with_callbacks = 0; with_callbacks < 2; with_callbacks++) {
        const gossip_delegate_t *delegate = with_callbacks ? &callbacks : nullptr;
        a_state_names_its_sender(delegate);
        a_restart_is_reported(delegate);
        room_follows_a_refused_broadcast(delegate);
    }
    CHECK(suspect_events(0, nullptr) == 0);
    CHECK(suspect_events(1, nullptr) > 0);
    CHECK(suspect_events(0, &callbacks) == 0 && suspicions > 0);
    freeing_a_queue_closes_its_descriptor_while_the_pool_runs();
    an_eventfd_can_be_the_wake_descriptor();
    a_join_with_a_duplicate_name_fails();
    empty_data_has_a_real_address();
    return 0;
}
