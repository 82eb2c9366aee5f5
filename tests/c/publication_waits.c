/* Publications with a stuck reader, a seed that is silent or refuses, and a fork. */
#include "publications.h"

#include <sys/wait.h>

static struct peer start_with_seed(const char *name, const char *seed)
{
    gossip_pool_config_t *config = patient_pool();

    OK(gossip_pool_config_set(config, "seeds", seed, &err));
    return start_peer(open_node(name), config, nullptr);
}

static void a_stuck_reader_loses_only_its_own_publications()
{
    static char data[GOSSIP_PUBLICATION_MAX / 2];
    struct peer ada = start_with_seed("ada", ""), bob = start_with_seed("bob", "");
    gossip_queue_t *queue = open_queue(ROOMY);

    join_two(ada.pool, bob.pool, bob.node);
    OK(gossip_pool_subscribe(bob.pool, "large", EXACT, queue, 1, &err));
    OK(gossip_pool_subscribe(bob.pool, "small", EXACT, queue, 2, &err));
    publish(ada.pool, "small", "kept");
    /* 6 MiB are more than a subscription holds, and less than it and the log do. */
    for (int i = 0; i < 12; i++)
        OK(gossip_pool_publish(ada.pool, "large", data, sizeof data, PATIENCE_MS, &err));
    publish(ada.pool, "large", "later");
    EVENTUALLY(counted(bob.pool, "publications_lost_events") > 0);

    expect_publication(queue, 2, "small", "kept");
    gossip_event_t *event = next_event(queue, GOSSIP_EVENT_PUBLICATIONS_LOST, 1);
    CHECK(gossip_event_pool_id(event) == 1 && is_text(event, "") && strcmp(gossip_event_subject(event), "") == 0);
    while (!is_text(event, "later")) {
        gossip_event_free(event);
        event = await(queue, GOSSIP_EVENT_PUBLICATION);
    }
    gossip_event_free(event);
    gossip_queue_free(queue);
    free_peer(ada);
    free_peer(bob);
}

/* A node's first calls wait only this long for the join. Valgrind may need longer when it first meets the code. */
enum { FIRST_WAIT_MS = 2000 };

/* Like EXPECT, but returns 0 if that wait has ended. The test then starts again with a new node. */
#define EXPECT_IN_TIME(expected, call) \
    do { \
        const gossip_status_t status = (call); \
        if (now_ms() - begun >= FIRST_WAIT_MS) \
            return 0; \
        check_status(__FILE__, __LINE__, #call, (expected), status); \
    } while (0)

static int give_up_first_calls(gossip_pool_t *pool, gossip_queue_t *queue, gossip_interrupt_t *interrupt)
{
    const int64_t begun = now_ms();

    EXPECT_IN_TIME(GOSSIP_ERR_AGAIN, gossip_pool_publish(pool, "s", "again", 5, 0, nullptr));
    EXPECT_IN_TIME(GOSSIP_ERR_TIMEOUT, gossip_pool_publish(pool, "s", "timeout", 7, 1, nullptr));
    OK(gossip_pool_publish_async(pool, "s", "cancelled", 9, PATIENCE_MS, queue, 1, &err));
    EXPECT_IN_TIME(GOSSIP_OK, gossip_queue_cancel(queue, 1));
    expect_result(queue, 1, GOSSIP_ERR_CANCELLED);
    OK(gossip_pool_subscribe_async(pool, "s", EXACT, queue, 2, &err));
    EXPECT_IN_TIME(GOSSIP_OK, gossip_queue_cancel(queue, 2));
    expect_result(queue, 2, GOSSIP_ERR_CANCELLED);
    OK(gossip_pool_subscribe_async(pool, "s", EXACT, queue, 3, &err));
    EXPECT_IN_TIME(GOSSIP_OK, gossip_pool_unsubscribe(pool, queue, 3));
    expect_result(queue, 3, GOSSIP_ERR_CANCELLED);

    EXPECT(GOSSIP_OK, gossip_interrupt_attach(interrupt));
    gossip_interrupt_raise(interrupt);
    EXPECT_IN_TIME(GOSSIP_ERR_CANCELLED, gossip_pool_publish(pool, "s", "interrupted", 11, -1, nullptr));
    EXPECT_IN_TIME(GOSSIP_ERR_CANCELLED, gossip_pool_subscribe(pool, "s", EXACT, queue, 4, nullptr));
    return 1;
}

/* The seed accepts connections and never responds, so the first calls wait for the join. */
static int first_calls_time_out_and_are_cancelled()
{
    char seed[32];
    int sockets[2];
    gossip_interrupt_t *interrupt;
    gossip_queue_t *queue = open_queue(ROOMY);

    snprintf(seed, sizeof seed, "127.0.0.1:%u", bind_free_port(sockets));
    CHECK(listen(sockets[0], 8) == 0);
    struct peer ada = start_with_seed("ada", seed);

    EXPECT(GOSSIP_OK, gossip_interrupt_new(&interrupt));
    const int was_in_time = give_up_first_calls(ada.pool, queue, interrupt);
    EXPECT(GOSSIP_OK, gossip_interrupt_attach(nullptr));
    gossip_interrupt_free(interrupt);
    close(sockets[0]);
    close(sockets[1]);

    if (was_in_time) {
        /* None of those calls has left a publication or a subscription behind. */
        OK(gossip_pool_subscribe(ada.pool, "s", EXACT, queue, 5, &err));
        publish(ada.pool, "s", "first");
        expect_publication(queue, 5, "s", "first");
        expect_empty(queue);
        CHECK(counted(ada.pool, "publications_sent") == 1);
    }
    gossip_queue_free(queue);
    free_peer(ada);
    return was_in_time;
}

static int is_first_publication_rejected(gossip_pool_t *pool)
{
    const int64_t begun = now_ms();

    EXPECT_IN_TIME(GOSSIP_ERR_REJECTED, gossip_pool_publish(pool, "s", "", 0, PATIENCE_MS, nullptr));
    return 1;
}

static int the_first_publication_reports_why_a_seed_refuses()
{
    struct peer ada = start_with_seed("ada", "");
    struct peer twin = start_with_seed("ada", addr_of(ada.node));
    const int was_in_time = is_first_publication_rejected(twin.pool);

    free_peer(twin);
    free_peer(ada);
    return was_in_time;
}

static void a_forked_child_can_only_free()
{
    struct peer ada = start_with_seed("ada", "");
    gossip_queue_t *queue = open_queue(ROOMY);
    gossip_subscription_t *subscription;
    int status;

    OK(gossip_subscription_new(ada.pool, "s", EXACT, queue, 0, &subscription, &err));
    publish(ada.pool, "s", "before");
    gossip_event_t *event = next_event(queue, GOSSIP_EVENT_PUBLICATION, 0);
    const pid_t child = fork();
    if (child == 0) {
        EXPECT(GOSSIP_ERR_FORKED, gossip_pool_publish(ada.pool, "s", "", 0, -1, nullptr));
        EXPECT(GOSSIP_ERR_FORKED, gossip_pool_subscribe(ada.pool, "s", EXACT, queue, 0, nullptr));
        EXPECT(GOSSIP_ERR_FORKED, gossip_pool_unsubscribe(ada.pool, queue, 0));
        CHECK(is_text(event, "before"));
        gossip_event_free(event);
        gossip_subscription_free(subscription);
        _exit(0);
    }
    CHECK(waitpid(child, &status, 0) == child && status == 0);
    publish(ada.pool, "s", "after");
    expect_publication(queue, 0, "s", "after");
    gossip_event_free(event);
    gossip_subscription_free(subscription);
    gossip_queue_free(queue);
    free_peer(ada);
}

int main()
{
    start_watchdog();
    a_forked_child_can_only_free();
    a_stuck_reader_loses_only_its_own_publications();
    EVENTUALLY(first_calls_time_out_and_are_cancelled());
    EVENTUALLY(the_first_publication_reports_why_a_seed_refuses());
    return 0;
}
