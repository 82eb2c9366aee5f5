/* Requests: each result and its status, the getters of a REQUEST event, and the end of serving. */
#include "peer.h"

#include <pthread.h>
#include <stdatomic.h>

enum { SERVED = 7, CALL = 8 };

static struct peer ada, bob;
static gossip_queue_t *requests, *results;

/* Starts a request from ada to bob. */
static void start(const char *topic, const char *text)
{
    OK(gossip_pool_request_async(ada.pool, "bob", topic, text, strlen(text), PATIENCE_MS, results, CALL, &err));
}

/* Checks the next result. `text` is the reply, or a part of the error's message. */
static void expect_result(gossip_status_t status, const char *text)
{
    gossip_event_t *event = await(results, GOSSIP_EVENT_RESULT);
    gossip_error_t *err;

    EXPECT(status, gossip_event_result(event, &err));
    CHECK(gossip_event_tag(event) == CALL);
    CHECK(status == GOSSIP_OK ? is_text(event, text) : strstr(gossip_error_message(err), text) != nullptr);
    gossip_error_free(err);
    gossip_event_free(event);
}

static gossip_status_t call(const char *to, const char *topic)
{
    return gossip_pool_request(ada.pool, to, topic, nullptr, 0, PATIENCE_MS, nullptr, nullptr);
}

static void a_request_is_answered_once()
{
    gossip_addr_t from;

    start("time", "now?");
    gossip_event_t *event = await(requests, GOSSIP_EVENT_REQUEST);

    CHECK(is_text(event, "now?") && gossip_event_tag(event) == SERVED && gossip_event_pool_id(event) == 1);
    CHECK(strcmp(gossip_message_sender_name(gossip_event_message(event), nullptr), "ada") == 0);
    EXPECT(GOSSIP_OK, gossip_event_from(event, &from));
    CHECK(gossip_event_deadline_ms(event) > 0 && gossip_event_deadline_ms(event) <= PATIENCE_MS);
    EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_event_reply_bytes(event, "", GOSSIP_REQUEST_MAX + 1));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_event_reply_verdict(event, 0, nullptr));
    EXPECT(GOSSIP_OK, gossip_event_reply_bytes(event, "noon", 4));
    EXPECT(GOSSIP_ERR_INVALID_STATE, gossip_event_reply_bytes(event, "dusk", 4));
    EXPECT(GOSSIP_ERR_INVALID_STATE, gossip_event_reply_verdict(event, GOSSIP_VERDICT_REJECT, nullptr));
    CHECK(gossip_event_deadline_ms(event) == -1 && strcmp(gossip_event_topic(event), "time") == 0);
    gossip_event_free(event);
    expect_result(GOSSIP_OK, "noon");
}

static void a_declined_request_goes_to_the_next_member()
{
    gossip_members_t *all;
    size_t chosen = 9;

    OK(gossip_pool_serve(ada.pool, "time", GOSSIP_SERVE_LIMIT, requests, SERVED, &err));
    EXPECT(GOSSIP_OK, gossip_pool_members(ada.pool, &all));
    const gossip_member_t *members[] = {gossip_members_get(all, 0), gossip_members_get(all, 1), nullptr};

    OK(gossip_pool_request_first_async(ada.pool, members, 2, "time", nullptr, 0, PATIENCE_MS, results, CALL, &err));
    gossip_event_t *event = await(requests, GOSSIP_EVENT_REQUEST);
    EXPECT(GOSSIP_OK, gossip_event_decline(event));
    EXPECT(GOSSIP_ERR_INVALID_STATE, gossip_event_decline(event));
    EXPECT(GOSSIP_ERR_INVALID_STATE, gossip_event_reject(event, nullptr));
    gossip_event_free(event);
    event = await(requests, GOSSIP_EVENT_REQUEST);
    EXPECT(GOSSIP_OK, gossip_event_reply_bytes(event, "noon", 4));
    gossip_event_free(event);
    event = await(results, GOSSIP_EVENT_RESULT);
    CHECK(is_text(event, "noon"));
    CHECK(strcmp(gossip_member_name(gossip_event_member(event), nullptr), gossip_member_name(members[1], nullptr)) == 0);
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_event_decline(event));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_event_reject(event, "broken"));
    gossip_event_free(event);

    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_request_first(ada.pool, members, 3, "none", nullptr, 0, PATIENCE_MS, &chosen, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NOT_TAKEN, gossip_pool_request_first(ada.pool, nullptr, 0, "none", nullptr, 0, PATIENCE_MS, &chosen, nullptr, nullptr));
    CHECK(chosen == 9);
    EXPECT(GOSSIP_ERR_NOT_TAKEN, gossip_pool_request_first(ada.pool, members, 2, "none", nullptr, 0, PATIENCE_MS, &chosen, nullptr, nullptr));
    CHECK(chosen == 1);
    gossip_members_free(all);
    OK(gossip_pool_serve(ada.pool, "time", 0, nullptr, 0, &err));
}

static void a_refusal_has_its_reason_as_a_value()
{
    const struct { const char *to; int32_t timeout_ms, reason; } calls[] = {
        {"bob", PATIENCE_MS, GOSSIP_REFUSAL_UNKNOWN_TOPIC},
        {"nobody", PATIENCE_MS, GOSSIP_REFUSAL_NO_MEMBER},
        {"bob", 0, GOSSIP_REFUSAL_EXPIRED},
    };
    gossip_error_t *why;

    for (size_t i = 0; i < sizeof calls / sizeof *calls; i++) {
        EXPECT(GOSSIP_ERR_NOT_TAKEN, gossip_pool_request(ada.pool, calls[i].to, "none", nullptr, 0, calls[i].timeout_ms, nullptr, &why));
        CHECK(gossip_error_refusal(why) == calls[i].reason);
        gossip_error_free(why);
    }
    CHECK(gossip_error_refusal(nullptr) == GOSSIP_REFUSAL_NONE);
}

static void a_verdict_or_freeing_the_event_ends_a_request()
{
    gossip_event_t *event;

    start("time", "");
    event = await(requests, GOSSIP_EVENT_REQUEST);
    EXPECT(GOSSIP_OK, gossip_event_reply_verdict(event, GOSSIP_VERDICT_ACCEPT, nullptr));
    gossip_event_free(event);
    expect_result(GOSSIP_OK, "");

    start("time", "");
    event = await(requests, GOSSIP_EVENT_REQUEST);
    EXPECT(GOSSIP_OK, gossip_event_reply_verdict(event, GOSSIP_VERDICT_REJECT, "the clock has stopped"));
    gossip_event_free(event);
    expect_result(GOSSIP_ERR_REQUEST_FAILED, "topic \"time\" at bob: request failed: the clock has stopped");

    start("time", "");
    event = await(requests, GOSSIP_EVENT_REQUEST);
    EXPECT(GOSSIP_OK, gossip_event_reject(event, "no such zone"));
    gossip_event_free(event);
    expect_result(GOSSIP_ERR_REQUEST_FAILED, "topic \"time\" at bob: request failed: no such zone");

    start("time", "");
    gossip_event_free(await(requests, GOSSIP_EVENT_REQUEST));
    expect_result(GOSSIP_ERR_REQUEST_FAILED, "");
}

static void the_status_tells_not_taken_from_in_doubt()
{
    gossip_event_t *event;

    EXPECT(GOSSIP_ERR_NOT_TAKEN, call("bob", "weather"));
    EXPECT(GOSSIP_ERR_NOT_TAKEN, call("carl", "time"));
    EXPECT(GOSSIP_ERR_NOT_TAKEN, gossip_pool_request(ada.pool, "bob", "time", nullptr, 0, 0, nullptr, nullptr));
    OK(gossip_pool_request_async(ada.pool, "carl", "time", nullptr, 0, PATIENCE_MS, results, CALL, &err));
    expect_result(GOSSIP_ERR_NOT_TAKEN, "");

    OK(gossip_pool_serve(bob.pool, "single", 1, requests, SERVED, &err));
    start("single", "first");
    event = await(requests, GOSSIP_EVENT_REQUEST);
    CHECK(is_text(event, "first"));
    EXPECT(GOSSIP_ERR_NOT_TAKEN, call("bob", "single"));
    EXPECT(GOSSIP_OK, gossip_queue_cancel(results, CALL));
    expect_result(GOSSIP_ERR_CANCELLED, "");
    gossip_event_free(event);

    /* A request that has been read is in doubt at its timeout. On a slow machine, it may expire before that. */
    for (int32_t ms = 100;; ms *= 2) {
        OK(gossip_pool_request_async(bob.pool, "bob", "time", "late", 4, ms, results, CALL, &err));
        if (gossip_queue_poll(requests, ms, &event) == GOSSIP_OK)
            break;
        gossip_event_free(await(results, GOSSIP_EVENT_RESULT));
    }
    expect_result(GOSSIP_ERR_TIMEOUT, "");
    EXPECT(GOSSIP_ERR_TIMEOUT, gossip_event_reply_bytes(event, "", 0));
    gossip_event_free(event);
}

static void invalid_arguments_are_refused()
{
    char topic[GOSSIP_TOPIC_MAX + 2] = "";

    memset(topic, 't', GOSSIP_TOPIC_MAX + 1);
    EXPECT(GOSSIP_ERR_INVALID_ARG, call("bob", topic));
    EXPECT(GOSSIP_ERR_INVALID_ARG, call("bob", ""));
    EXPECT(GOSSIP_ERR_INVALID_UTF8, call("bob", "\xff"));
    EXPECT(GOSSIP_ERR_NULL_ARG, call(nullptr, "time"));
    EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_request(ada.pool, "bob", "time", "", GOSSIP_REQUEST_MAX + 1, 1, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_serve(bob.pool, topic, 1, requests, 0, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_serve(bob.pool, "none", 0, requests, 0, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_STATE, gossip_pool_serve(bob.pool, "time", 1, requests, 0, nullptr));
    CHECK(strcmp(gossip_event_topic(nullptr), "") == 0);
}

static void queued_requests_outlast_the_serving()
{
    gossip_queue_t *queue = open_queue(ROOMY);
    char topic[GOSSIP_TOPIC_MAX + 1] = "";

    memset(topic, 't', GOSSIP_TOPIC_MAX);
    OK(gossip_pool_serve(bob.pool, topic, GOSSIP_SERVE_LIMIT, queue, 0, &err));
    start(topic, "");
    gossip_event_t *event = await(queue, GOSSIP_EVENT_REQUEST);
    CHECK(strcmp(gossip_event_topic(event), topic) == 0);
    OK(gossip_pool_serve(bob.pool, topic, 0, nullptr, 0, &err));
    EXPECT(GOSSIP_ERR_NOT_TAKEN, call("bob", topic));

    OK(gossip_pool_serve(bob.pool, topic, 1, queue, 0, &err));
    EXPECT(GOSSIP_OK, gossip_queue_close(queue));
    EXPECT(GOSSIP_ERR_NOT_TAKEN, call("bob", topic));
    EXPECT(GOSSIP_ERR_CLOSED, gossip_pool_serve(bob.pool, topic, 1, queue, 0, nullptr));
    gossip_queue_free(queue);
    OK(gossip_pool_serve(bob.pool, topic, 1, requests, 0, &err));

    EXPECT(GOSSIP_OK, gossip_event_reply_bytes(event, "still", 5));
    gossip_event_free(event);
    expect_result(GOSSIP_OK, "still");
}

static void freeing_a_queue_declines_its_requests()
{
    gossip_queue_t *queue = open_queue(ROOMY);
    uint64_t pending = 0;

    OK(gossip_pool_serve(bob.pool, "unread", 1, queue, 0, &err));
    start("unread", "");
    EVENTUALLY(gossip_queue_stats(queue, nullptr, nullptr, &pending, nullptr) == GOSSIP_OK && pending == 1);
    gossip_queue_free(queue);
    expect_result(GOSSIP_ERR_NOT_TAKEN, "");
}

static void *echo(void *queue)
{
    gossip_event_t *event;
    size_t len;

    while (gossip_queue_poll(queue, -1, &event) == GOSSIP_OK) {
        const uint8_t *data = gossip_event_data(event, &len);
        EXPECT(GOSSIP_OK, gossip_event_reply_bytes(event, data, len));
        gossip_event_free(event);
    }
    return nullptr;
}

static void expect_echo(const char *to)
{
    gossip_event_t *reply;

    OK(gossip_pool_request(ada.pool, to, "echo", "hello", 5, PATIENCE_MS, &reply, &err));
    CHECK(gossip_event_type(reply) == GOSSIP_EVENT_RESULT && is_text(reply, "hello"));
    OK(gossip_event_result(reply, &err));
    gossip_event_free(reply);
}

/* The callback of ada. */
static void request_in_callback(void *count, const uint8_t *, size_t, const gossip_message_t *)
{
    expect_echo("bob");
    atomic_fetch_add((atomic_int *)count, 1);
}

static void blocking_requests_return_the_reply(atomic_int *callbacks)
{
    gossip_queue_t *queue = open_queue(ROOMY);
    pthread_t thread;

    OK(gossip_pool_serve(ada.pool, "echo", GOSSIP_SERVE_LIMIT, queue, 0, &err));
    OK(gossip_pool_serve(bob.pool, "echo", GOSSIP_SERVE_LIMIT, queue, 0, &err));
    CHECK(pthread_create(&thread, nullptr, echo, queue) == 0);
    expect_echo("bob");
    expect_echo("ada");
    OK(gossip_pool_send_reliable_to(bob.pool, "ada", "call me", 7, PATIENCE_MS, nullptr, &err));
    CHECK(atomic_load(callbacks) == 1);
    EXPECT(GOSSIP_OK, gossip_queue_close(queue));
    CHECK(pthread_join(thread, nullptr) == 0);
    gossip_queue_free(queue);
}

static void an_event_outlives_its_node()
{
    gossip_queue_t *queue = open_queue(ROOMY);

    OK(gossip_pool_serve(bob.pool, "last", 1, queue, 0, &err));
    start("last", "");
    gossip_event_t *event = await(queue, GOSSIP_EVENT_REQUEST);
    gossip_queue_free(queue);
    free_peer(bob);
    EXPECT(GOSSIP_ERR_CLOSED, gossip_event_reply_bytes(event, "", 0));
    gossip_event_free(event);

    event = await(results, GOSSIP_EVENT_RESULT);
    const gossip_status_t status = gossip_event_result(event, nullptr);
    CHECK(status == GOSSIP_ERR_CONNECT || status == GOSSIP_ERR_TIMEOUT);
    gossip_event_free(event);
}

int main()
{
    static atomic_int callbacks;
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .user_data = &callbacks, .notify_msg = request_in_callback};

    start_watchdog();
    ada = start_peer(open_node("ada"), patient_pool(), &delegate);
    bob = start_peer(open_node("bob"), patient_pool(), nullptr);
    requests = open_queue(ROOMY);
    results = open_queue(ROOMY);
    join_two(ada.pool, bob.pool, bob.node);
    OK(gossip_pool_serve(bob.pool, "time", GOSSIP_SERVE_LIMIT, requests, SERVED, &err));

    a_request_is_answered_once();
    a_declined_request_goes_to_the_next_member();
    a_refusal_has_its_reason_as_a_value();
    a_verdict_or_freeing_the_event_ends_a_request();
    the_status_tells_not_taken_from_in_doubt();
    invalid_arguments_are_refused();
    queued_requests_outlast_the_serving();
    freeing_a_queue_declines_its_requests();
    blocking_requests_return_the_reply(&callbacks);
    an_event_outlives_its_node();

    free_peer(ada);
    gossip_queue_free(requests);
    gossip_queue_free(results);
    return 0;
}
