/* Asynchronous calls, and members as targets. */
#include "peer.h"

#include <errno.h>
#include <fcntl.h>

enum { SERVICE = 0x0101 };

/* The next result, which must have this tag and status. */
static gossip_event_t *result(gossip_queue_t *queue, uint64_t tag, gossip_status_t status)
{
    gossip_event_t *event = await(queue, GOSSIP_EVENT_RESULT);

    if (gossip_event_result(event, nullptr) != status)
        OK(gossip_event_result(event, &err)); /* prints the message */
    EXPECT(status, gossip_event_result(event, nullptr));
    CHECK(gossip_event_tag(event) == tag && gossip_event_pool_id(event) == 1);
    return event;
}

static void expect_message(gossip_queue_t *queue, const char *text)
{
    gossip_event_t *event = await(queue, GOSSIP_EVENT_MESSAGE);

    CHECK(is_text(event, text));
    EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_event_result(event, nullptr));
    gossip_event_free(event);
}

static void join_and_messages(struct peer ada, struct peer bob)
{
    const char *seed = addr_of(bob.node);
    char text[] = "one";
    gossip_event_t *event;

    OK(gossip_pool_join_async(ada.pool, &seed, 1, PATIENCE_MS, ada.queue, UINT64_MAX, &err));
    event = result(ada.queue, UINT64_MAX, GOSSIP_OK);
    CHECK(gossip_joined_reached(gossip_event_joined(event)) == 1 && gossip_event_delivery(event) == 0);
    gossip_event_free(event);
    EVENTUALLY(num_members(ada.pool) == 2 && num_members(bob.pool) == 2);

    OK(gossip_pool_send_reliable_async(ada.pool, "bob", text, 3, -1, ada.queue, 1, &err));
    text[0] = 'x'; /* the call has copied it */
    event = result(ada.queue, 1, GOSSIP_OK);
    CHECK(gossip_event_delivery(event) == GOSSIP_DELIVERY_ACKNOWLEDGED);
    gossip_event_free(event);
    expect_message(bob.queue, "one");
    OK(gossip_pool_send_best_effort_async(ada.pool, "bob", "two", 3, PATIENCE_MS, ada.queue, 2, &err));
    gossip_event_free(result(ada.queue, 2, GOSSIP_OK));
    expect_message(bob.queue, "two");
    OK(gossip_pool_ping_async(ada.pool, "bob", PATIENCE_MS, ada.queue, 3, &err));
    event = result(ada.queue, 3, GOSSIP_OK);
    CHECK(gossip_event_rtt_ns(event) > 0);
    gossip_event_free(event);
    OK(gossip_pool_update_node_async(ada.pool, "web", 3, PATIENCE_MS, ada.queue, 4, &err));
    gossip_event_free(result(ada.queue, 4, GOSSIP_OK));
    event = await(bob.queue, GOSSIP_EVENT_UPDATE);
    CHECK(strcmp((const char *)gossip_member_meta(gossip_event_member(event), nullptr), "web") == 0);
    gossip_event_free(event);
}

static void blocking_calls_take_names_too(struct peer ada, struct peer bob)
{
    const char *name = "bob";

    OK(gossip_pool_send_reliable_to(ada.pool, name, "three", 5, PATIENCE_MS, nullptr, &err));
    expect_message(bob.queue, "three");
    OK(gossip_pool_send_best_effort_to(ada.pool, name, "four", 4, 0, &err));
    expect_message(bob.queue, "four");
    OK(gossip_pool_ping_to(ada.pool, name, PATIENCE_MS, nullptr, &err));
    OK(gossip_pool_join(ada.pool, &name, 1, PATIENCE_MS, nullptr, &err));
}

static void a_connection_is_taken_once_or_closed(struct peer ada, struct peer bob)
{
    gossip_listener_t *listener;
    gossip_fd_t fd, accepted;
    char byte;

    OK(gossip_listen(bob.node, SERVICE, &listener, &err));
    for (int is_taken = 0; is_taken < 2; is_taken++) {
        OK(gossip_pool_dial_async(ada.pool, "bob", SERVICE, PATIENCE_MS, ada.queue, 5, &err));
        gossip_event_t *event = result(ada.queue, 5, GOSSIP_OK);
        OK(gossip_listener_accept(listener, PATIENCE_MS, GOSSIP_FD_BLOCKING, &accepted, nullptr));
        EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_event_take_fd(event, 99, &fd));
        if (is_taken) {
            OK(gossip_event_take_fd(event, GOSSIP_FD_NONBLOCK, &fd));
            EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_event_take_fd(event, GOSSIP_FD_NONBLOCK, &fd));
            CHECK((fcntl(fd, F_GETFL) & O_NONBLOCK) && (fcntl(fd, F_GETFD) & FD_CLOEXEC));
        }
        gossip_event_free(event);
        CHECK(!is_taken || (write(fd, "x", 1) == 1 && close(fd) == 0));
        CHECK(read(accepted, &byte, 1) == is_taken && close(accepted) == 0);
    }
    OK(gossip_pool_dial(ada.pool, "bob", SERVICE, PATIENCE_MS, GOSSIP_FD_BLOCKING, &fd, &err));
    OK(gossip_listener_accept(listener, PATIENCE_MS, GOSSIP_FD_BLOCKING, &accepted, nullptr));
    CHECK(!(fcntl(fd, F_GETFL) & O_NONBLOCK) && close(fd) == 0 && close(accepted) == 0);
    gossip_listener_free(listener);
}

static void reports_outlive_their_events(struct peer ada)
{
    gossip_diagnosis_t *diagnosis;
    gossip_migration_t *report;
    gossip_event_t *event;

    OK(gossip_pool_doctor_async(ada.pool, "bob", PATIENCE_MS, ada.queue, 6, &err));
    event = result(ada.queue, 6, GOSSIP_OK);
    OK(gossip_event_diagnosis(event, &diagnosis));
    EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_event_migration(event, &report));
    gossip_event_free(event);
    CHECK(gossip_diagnosis_check_count(diagnosis) > 3);
    gossip_diagnosis_free(diagnosis);

    OK(gossip_pool_migrate_async(ada.pool, GOSSIP_MIGRATION_KEY, "the next key 456", 16, GOSSIP_STEP_REQUIRE, 0,
                                 PATIENCE_MS, ada.queue, 7, &err));
    event = result(ada.queue, 7, GOSSIP_OK);
    OK(gossip_event_migration(event, &report));
    gossip_event_free(event);
    CHECK(gossip_migration_count(report, GOSSIP_MIGRATION_MEMBERS) == 2);
    gossip_migration_free(report);
}

static void leave(struct peer ada, struct peer bob)
{
    OK(gossip_pool_leave_async(ada.pool, PATIENCE_MS, ada.queue, 8, &err));
    gossip_event_free(result(ada.queue, 8, GOSSIP_OK));
    gossip_event_t *event = await(bob.queue, GOSSIP_EVENT_LEAVE);
    CHECK(gossip_member_state(gossip_event_member(event)) == GOSSIP_STATE_LEFT);
    gossip_event_free(event);
}

static void each_call_has_exactly_one_result()
{
    struct peer ada = start_peer(open_node("ada"), patient_pool(), nullptr);
    gossip_t *unstarted = open_node("silent"); /* its port accepts connections and never responds */
    const char *silent = addr_of(unstarted);
    gossip_queue_t *queue = open_queue(2);
    gossip_event_t *event;
    gossip_error_t *why;

    EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_send_reliable_async(ada.pool, silent, "x", SIZE_MAX / 2, -1, queue, 0, nullptr));
    EXPECT(GOSSIP_ERR_RESERVED, gossip_pool_dial_async(ada.pool, silent, 0xFE01, -1, queue, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_leave_async(ada.pool, -1, nullptr, 0, nullptr));

    OK(gossip_pool_dial_async(ada.pool, closed_addr(), GOSSIP_DIAL_NATIVE, PATIENCE_MS, queue, 1, &err));
    event = result(queue, 1, GOSSIP_ERR_CONNECT);
    EXPECT(GOSSIP_ERR_CONNECT, gossip_event_result(event, &why));
    gossip_event_free(event);
    CHECK(gossip_error_os_errno(why) == ECONNREFUSED);
    gossip_error_free(why);
    OK(gossip_pool_join_async(ada.pool, &silent, 1, 30, queue, 2, &err));
    gossip_event_free(result(queue, 2, GOSSIP_ERR_TIMEOUT));

    OK(gossip_pool_send_reliable_async(ada.pool, silent, "x", 1, -1, queue, 3, &err));
    OK(gossip_pool_ping_async(ada.pool, silent, -1, queue, 4, &err));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_ping_async(ada.pool, silent, -1, queue, 5, nullptr));
    OK(gossip_queue_cancel(queue, 3));
    EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_queue_cancel(queue, 3));
    gossip_event_free(result(queue, 3, GOSSIP_ERR_CANCELLED));

    OK(gossip_pool_ping_async(ada.pool, silent, -1, ada.queue, 6, &err));
    OK(gossip_queue_close(ada.queue));
    gossip_event_free(result(ada.queue, 6, GOSSIP_ERR_CANCELLED));
    EXPECT(GOSSIP_ERR_CLOSED, gossip_pool_leave_async(ada.pool, -1, ada.queue, 7, nullptr));

    free_peer(ada);
    gossip_event_free(result(queue, 4, GOSSIP_ERR_CLOSED));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_queue_poll(queue, 0, &event));
    gossip_queue_free(queue);
    gossip_free(unstarted);
}

static struct peer start_encrypted(const char *name)
{
    gossip_pool_config_t *config = patient_pool();

    OK(gossip_pool_config_set(config, "probe_timeout_ms", "500", &err)); /* a migration waits that long */
    OK(gossip_pool_config_add_key(config, "the first key 12", 16, &err));
    return start_peer(open_node(name), config, nullptr);
}

int main()
{
    start_watchdog();
    struct peer ada = start_encrypted("ada"), bob = start_encrypted("bob");

    join_and_messages(ada, bob);
    blocking_calls_take_names_too(ada, bob);
    a_connection_is_taken_once_or_closed(ada, bob);
    reports_outlive_their_events(ada);
    leave(ada, bob);
    free_peer(ada);
    free_peer(bob);
    each_call_has_exactly_one_result();
    return 0;
}
