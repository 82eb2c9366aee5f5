/* Publishing and subscribing in a healthy pool. */
#include "publications.h"

#include <poll.h>

/* 64 bytes: the shortest name that an event doesn't store inline. */
#define ADA "ada-456789012345678901234567890123456789012345678901234567890123"

static struct peer ada, bob;

static int is_from(const gossip_event_t *event, const char *name)
{
    size_t len;

    return strcmp(gossip_event_sender_name(event, &len), name) == 0 && len == strlen(name);
}

static void every_subscriber_gets_all_parts()
{
    const char *headers[] = {"TraceParent", "00-1", "empty", "", nullptr}, *name, *value;
    gossip_queue_t *queues[] = {open_queue(ROOMY), open_queue(ROOMY)};
    gossip_pool_t *traced;
    size_t len;

    OK(gossip_pool_subscribe(ada.pool, "café", EXACT, queues[0], 7, &err));
    OK(gossip_pool_subscribe(bob.pool, "café", EXACT, queues[1], 7, &err));
    OK(gossip_pool_with_headers(ada.pool, headers, &traced, &err));
    /* The first call waits, the second doesn't, and the third is asynchronous. */
    OK(gossip_pool_publish(traced, "café", "a\0b", 3, PATIENCE_MS, &err));
    OK(gossip_pool_publish(traced, "café", "a\0b", 3, 0, &err));
    OK(gossip_pool_publish_async(traced, "café", "a\0b", 3, PATIENCE_MS, ada.queue, 0, &err));
    gossip_pool_free(traced);
    gossip_event_free(await(ada.queue, GOSSIP_EVENT_RESULT));
    OK(gossip_pool_publish(ada.pool, "café", nullptr, 0, PATIENCE_MS, &err));

    for (int node = 0; node < 2; node++) {
        for (int call = 0; call < 3; call++) {
            gossip_event_t *event = next_event(queues[node], GOSSIP_EVENT_PUBLICATION, 7);
            CHECK(strcmp(gossip_event_subject(event), "café") == 0 && is_from(event, ADA));
            CHECK(memcmp(gossip_event_data(event, &len), "a\0b", 3) == 0 && len == 3);
            CHECK(gossip_event_pool_id(event) == 1 && gossip_event_message(event) == nullptr);
            CHECK(strcmp(gossip_event_header(event, "TRACEPARENT"), "00-1") == 0);
            EXPECT(GOSSIP_OK, gossip_event_header_at(event, 1, &name, &value));
            CHECK(strcmp(name, "empty") == 0 && strcmp(value, "") == 0);
            EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_event_header_at(event, 2, nullptr, nullptr));
            EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_event_reply_bytes(event, "x", 1));
            gossip_event_free(event);
        }
        gossip_event_t *plain = next_event(queues[node], GOSSIP_EVENT_PUBLICATION, 7);
        gossip_queue_free(queues[node]);
        CHECK(is_text(plain, "") && gossip_event_header(plain, "traceparent") == nullptr);
        gossip_event_free(plain);
    }
}

static void subscriptions_share_a_queue_with_other_events()
{
    gossip_queue_t *queue = open_queue(ROOMY);

    OK(gossip_pool_subscribe(bob.pool, "room:", PREFIX, queue, 1, &err));
    OK(gossip_pool_subscribe(bob.pool, "user:*", EXACT, queue, 2, &err));
    OK(gossip_pool_serve(bob.pool, "topic", 1, queue, 3, &err));
    publish(ada.pool, "room", "too short");
    publish(ada.pool, "user:1", "no wildcard");
    publish(ada.pool, "user:*:1", "no prefix");
    publish(ada.pool, "room:42", "first");
    publish(ada.pool, "user:*", "second");
    expect_publication(queue, 1, "room:42", "first");
    expect_publication(queue, 2, "user:*", "second");

    OK(gossip_pool_request_async(ada.pool, "bob", "topic", "", 0, PATIENCE_MS, ada.queue, 0, &err));
    gossip_event_t *request = next_event(queue, GOSSIP_EVENT_REQUEST, 3);
    CHECK(is_from(request, ADA) && strcmp(gossip_event_subject(request), "") == 0);
    gossip_event_free(request);
    gossip_event_t *result = await(ada.queue, GOSSIP_EVENT_RESULT);
    CHECK(is_from(result, "") && is_from(nullptr, "") && strcmp(gossip_event_subject(nullptr), "") == 0);
    gossip_event_free(result);
    gossip_queue_free(queue);
}

static void a_burst_exceeds_the_limits_of_the_queue_and_keeps_its_order()
{
    enum { BURST = 1000, BATCH = 300 };
    gossip_event_t *events[BATCH];
    gossip_queue_t *queue;
    struct pollfd ready = {.events = POLLIN};
    size_t count, len;

    EXPECT(GOSSIP_OK, gossip_queue_new(1, 1, &queue));
    EXPECT(GOSSIP_OK, gossip_queue_fd(queue, &ready.fd));
    OK(gossip_pool_subscribe(bob.pool, "", PREFIX, queue, 0, &err));
    for (int number = 0; number < BURST; number++)
        OK(gossip_pool_publish(ada.pool, "count", &number, sizeof number, PATIENCE_MS, &err));
    for (int number = 0; number < BURST;) {
        CHECK(poll(&ready, 1, PATIENCE_MS) == 1);
        EXPECT(GOSSIP_OK, gossip_queue_poll_batch(queue, 0, events, BATCH, &count));
        for (size_t i = 0; i < count; i++, number++) {
            const uint8_t *data = gossip_event_data(events[i], &len);
            CHECK(len == sizeof number && memcmp(data, &number, len) == 0);
            gossip_event_free(events[i]);
        }
    }
    CHECK(poll(&ready, 1, 0) == 0);
    gossip_queue_free(queue);
}

static void unsubscribe_ends_those_with_its_queue_and_tag()
{
    gossip_queue_t *queue = open_queue(ROOMY), *other = open_queue(ROOMY);

    OK(gossip_pool_subscribe(bob.pool, "a", EXACT, queue, 1, &err));
    OK(gossip_pool_subscribe(bob.pool, "b", EXACT, queue, 1, &err));
    OK(gossip_pool_subscribe(bob.pool, "c", EXACT, queue, 2, &err));
    OK(gossip_pool_subscribe(bob.pool, "a", EXACT, other, 1, &err));
    publish(ada.pool, "a", "queued");
    publish(ada.pool, "c", "kept");
    EVENTUALLY(pending(queue) == 2);

    EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_pool_unsubscribe(ada.pool, queue, 1));
    EXPECT(GOSSIP_OK, gossip_pool_unsubscribe(bob.pool, queue, 1));
    EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_pool_unsubscribe(bob.pool, queue, 1));
    publish(ada.pool, "a", "late");
    publish(ada.pool, "b", "late");
    publish(ada.pool, "c", "last");
    expect_publication(queue, 2, "c", "kept");
    expect_publication(queue, 2, "c", "last");
    expect_publication(other, 1, "a", "queued");
    expect_publication(other, 1, "a", "late");
    gossip_queue_free(queue);
    gossip_queue_free(other);
}

static void a_handle_ends_only_its_own_subscription()
{
    const int descriptors = count_entries("/proc/self/fd");
    gossip_queue_t *queue = open_queue(ROOMY);
    gossip_subscription_t *first, *second;
    gossip_fd_t fd;

    EXPECT(GOSSIP_OK, gossip_queue_fd(queue, &fd));
    OK(gossip_subscription_new(bob.pool, "a", EXACT, queue, 1, &first, &err));
    OK(gossip_subscription_new(bob.pool, "b", PREFIX, queue, 1, &second, &err));
    publish(ada.pool, "a", "queued");
    EVENTUALLY(pending(queue) == 1);
    gossip_subscription_free(first);
    expect_empty(queue);
    publish(ada.pool, "a", "late");
    publish(ada.pool, "b2", "kept");
    expect_publication(queue, 1, "b2", "kept");

    gossip_queue_free(queue);
    EVENTUALLY(count_entries("/proc/self/fd") <= descriptors);
    gossip_subscription_free(second);
}

static void asynchronous_calls_keep_their_order()
{
    gossip_queue_t *queue = open_queue(ROOMY), *results = open_queue(ROOMY);

    OK(gossip_pool_subscribe_async(ada.pool, "job:", PREFIX, queue, 5, &err));
    expect_result(queue, 5, GOSSIP_OK);
    /* These are bob's first publications, so they have to wait. */
    OK(gossip_pool_publish_async(bob.pool, "job:1", "1", 1, PATIENCE_MS, results, 6, &err));
    OK(gossip_pool_publish_async(bob.pool, "job:2", "2", 1, PATIENCE_MS, results, 6, &err));
    publish(bob.pool, "job:3", "3");
    expect_result(results, 6, GOSSIP_OK);
    expect_result(results, 6, GOSSIP_OK);
    expect_publication(queue, 5, "job:1", "1");
    expect_publication(queue, 5, "job:2", "2");
    expect_publication(queue, 5, "job:3", "3");
    EXPECT(GOSSIP_OK, gossip_pool_unsubscribe(ada.pool, queue, 5));
    gossip_queue_free(queue);
    gossip_queue_free(results);
}

static void the_limits_are_exact()
{
    static char subject[GOSSIP_SUBJECT_MAX + 2], data[GOSSIP_PUBLICATION_MAX + 2];
    gossip_queue_t *queue = open_queue(ROOMY);

    memset(subject, 's', GOSSIP_SUBJECT_MAX + 1);
    memset(data, 'd', GOSSIP_PUBLICATION_MAX + 1);
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_publish(ada.pool, subject, "", 0, 0, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_subscribe(bob.pool, subject, PREFIX, queue, 0, nullptr));
    EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_publish(ada.pool, "s", data, strlen(data), 0, nullptr));
    EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_publish_async(ada.pool, "s", data, SIZE_MAX, 1, queue, 0, nullptr));

    subject[GOSSIP_SUBJECT_MAX] = data[GOSSIP_PUBLICATION_MAX] = '\0';
    OK(gossip_pool_subscribe(bob.pool, subject, EXACT, queue, 0, &err));
    publish(ada.pool, subject, data);
    expect_publication(queue, 0, subject, data);
    gossip_queue_free(queue);
}

/* All five calls that take a subject return `status`. */
static void expect_refusal(gossip_status_t status, const gossip_pool_t *pool, const char *subject)
{
    gossip_queue_t *queue = open_queue(ROOMY);
    gossip_subscription_t *subscription = nullptr;

    EXPECT(status, gossip_pool_publish(pool, subject, "", 0, PATIENCE_MS, nullptr));
    EXPECT(status, gossip_pool_publish_async(pool, subject, "", 0, PATIENCE_MS, queue, 0, nullptr));
    EXPECT(status, gossip_pool_subscribe(pool, subject, EXACT, queue, 0, nullptr));
    EXPECT(status, gossip_pool_subscribe_async(pool, subject, EXACT, queue, 0, nullptr));
    EXPECT(status, gossip_subscription_new(pool, subject, EXACT, queue, 0, &subscription, nullptr));
    CHECK(subscription == nullptr);
    expect_empty(queue);
    gossip_queue_free(queue);
}

static void invalid_arguments_are_refused()
{
    gossip_queue_t *closed = open_queue(ROOMY);
    gossip_error_t *why;

    expect_refusal(GOSSIP_ERR_NULL_ARG, nullptr, "s");
    expect_refusal(GOSSIP_ERR_NULL_ARG, ada.pool, nullptr);
    expect_refusal(GOSSIP_ERR_INVALID_ARG, ada.pool, "");
    expect_refusal(GOSSIP_ERR_INVALID_UTF8, ada.pool, "\xff");
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_publish(ada.pool, "", "", 0, 0, &why));
    CHECK(strstr(gossip_error_message(why), "subject") != nullptr);
    gossip_error_free(why);
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_publish(ada.pool, "s", nullptr, 1, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_publish_async(ada.pool, "s", "", 0, 1, nullptr, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_subscribe(ada.pool, "s", EXACT, nullptr, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_subscribe_async(ada.pool, "s", EXACT, nullptr, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_subscription_new(ada.pool, "s", EXACT, closed, 0, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_unsubscribe(ada.pool, nullptr, 0));

    EXPECT(GOSSIP_OK, gossip_queue_close(closed));
    EXPECT(GOSSIP_ERR_CLOSED, gossip_pool_subscribe(ada.pool, "s", EXACT, closed, 0, nullptr));
    EXPECT(GOSSIP_ERR_CLOSED, gossip_pool_subscribe_async(ada.pool, "s", EXACT, closed, 0, nullptr));
    gossip_queue_free(closed);
}

static void a_pool_must_be_running()
{
    gossip_t *node = open_node("cy");
    gossip_pool_t *pool = open_pool(node, 1, nullptr);

    expect_refusal(GOSSIP_ERR_INVALID_STATE, pool, "s");
    OK(gossip_start(node, &err));
    publish(pool, "s", "nobody listens");
    OK(gossip_shutdown(node, PATIENCE_MS, &err));
    expect_refusal(GOSSIP_ERR_CLOSED, pool, "s");
    gossip_pool_free(pool);
    gossip_free(node);
}

/* It frees both nodes. */
static void a_leave_delivers_the_log()
{
    gossip_queue_t *queue = open_queue(ROOMY);
    gossip_subscription_t *subscription;

    OK(gossip_subscription_new(bob.pool, "bye", EXACT, queue, 0, &subscription, &err));
    publish(ada.pool, "bye", "last words");
    OK(gossip_leave(ada.node, PATIENCE_MS, &err));
    EXPECT(GOSSIP_ERR_INVALID_STATE, gossip_pool_publish(ada.pool, "bye", "", 0, PATIENCE_MS, nullptr));
    free_peer(ada);
    gossip_event_free(await(bob.queue, GOSSIP_EVENT_LEAVE));

    gossip_event_t *event = next_event(queue, GOSSIP_EVENT_PUBLICATION, 0);
    expect_empty(queue);
    free_peer(bob);
    gossip_subscription_free(subscription);
    gossip_queue_free(queue);
    CHECK(is_text(event, "last words") && is_from(event, ADA));
    gossip_event_free(event);
}

int main()
{
    start_watchdog();
    CHECK(strcmp(gossip_event_type_name(28), "publication") == 0);
    CHECK(strcmp(gossip_event_type_name(29), "publications_lost") == 0);
    ada = start_peer(open_node(ADA), patient_pool(), nullptr);
    bob = start_peer(open_node("bob"), patient_pool(), nullptr);
    join_two(ada.pool, bob.pool, bob.node);

    every_subscriber_gets_all_parts();
    subscriptions_share_a_queue_with_other_events();
    a_burst_exceeds_the_limits_of_the_queue_and_keeps_its_order();
    unsubscribe_ends_those_with_its_queue_and_tag();
    a_handle_ends_only_its_own_subscription();
    asynchronous_calls_keep_their_order();
    the_limits_are_exact();
    invalid_arguments_are_refused();
    a_pool_must_be_running();
    a_leave_delivers_the_log();
    return 0;
}
