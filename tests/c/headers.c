/* The headers of requests. */
#include "peer.h"

static struct peer ada, bob;

/* Replies with all headers, as "name=value;". */
static void list_headers(void *, const gossip_event_t *request)
{
    char text[256] = "";
    const char *name, *value;

    for (size_t index = 0; gossip_event_header_at(request, index, &name, &value) == GOSSIP_OK; index++) {
        CHECK(gossip_event_header(request, name) == value);
        snprintf(text + strlen(text), sizeof text - strlen(text), "%s=%s;", name, value);
    }
    gossip_event_reply_bytes(request, text, strlen(text));
}

static void expect_reply(gossip_event_t *reply, const char *text)
{
    CHECK(is_text(reply, text));
    gossip_event_free(reply);
}

static void every_kind_of_request_carries(const gossip_pool_t *pool, const char *text)
{
    gossip_members_t *servers;
    gossip_event_t *reply;

    EXPECT(GOSSIP_OK, gossip_pool_servers(pool, "list", &servers));
    const gossip_member_t *server = gossip_members_get(servers, 0);
    OK(gossip_pool_request(pool, "bob", "list", nullptr, 0, PATIENCE_MS, &reply, &err));
    expect_reply(reply, text);
    OK(gossip_pool_request_first(pool, &server, 1, "list", nullptr, 0, PATIENCE_MS, nullptr, &reply, &err));
    expect_reply(reply, text);
    OK(gossip_pool_call(pool, "list", nullptr, 0, nullptr, 0, PATIENCE_MS, &reply, &err));
    expect_reply(reply, text);
    for (size_t count = 0; count <= 1; count++) {
        OK(gossip_pool_request_all(pool, count == 0 ? nullptr : &server, count, "list", nullptr, 0, PATIENCE_MS, &reply, &err));
        CHECK(is_text(gossip_event_result_at(reply, 0), text));
        gossip_event_free(reply);
    }
    OK(gossip_pool_request_async(pool, "bob", "list", nullptr, 0, PATIENCE_MS, ada.queue, 1, &err));
    OK(gossip_pool_request_first_async(pool, &server, 1, "list", nullptr, 0, PATIENCE_MS, ada.queue, 2, &err));
    OK(gossip_pool_call_async(pool, "list", nullptr, 0, nullptr, 0, PATIENCE_MS, ada.queue, 3, &err));
    for (int call = 0; call < 3; call++)
        expect_reply(await(ada.queue, GOSSIP_EVENT_RESULT), text);
    gossip_members_free(servers);
}

static void a_handle_keeps_its_own_headers()
{
    const char *first[] = {"TraceParent", "00-1", "empty", "", nullptr}, *second[] = {"id", "2", nullptr};
    gossip_pool_t *traced, *replaced, *cleared;

    OK(gossip_pool_with_headers(ada.pool, first, &traced, &err));
    OK(gossip_pool_with_headers(traced, second, &replaced, &err));
    OK(gossip_pool_with_headers(traced, nullptr, &cleared, &err));
    every_kind_of_request_carries(traced, "traceparent=00-1;empty=;");
    gossip_pool_free(traced);
    every_kind_of_request_carries(replaced, "id=2;");
    every_kind_of_request_carries(cleared, "");
    gossip_pool_free(replaced);
    gossip_pool_free(cleared);
    every_kind_of_request_carries(ada.pool, "");
}

static void headers_outlive_the_answer_and_the_handle()
{
    const char *pairs[] = {"id", "42", nullptr};
    gossip_pool_t *traced;

    OK(gossip_pool_serve(ada.pool, "own", 1, ada.queue, 0, &err));
    OK(gossip_pool_with_headers(ada.pool, pairs, &traced, &err));
    OK(gossip_pool_request_async(traced, "ada", "own", nullptr, 0, PATIENCE_MS, ada.queue, 0, &err));
    gossip_pool_free(traced);
    gossip_event_t *request = await(ada.queue, GOSSIP_EVENT_REQUEST);
    EXPECT(GOSSIP_OK, gossip_event_reply_bytes(request, nullptr, 0));
    gossip_event_t *result = await(ada.queue, GOSSIP_EVENT_RESULT);

    CHECK(strcmp(gossip_event_header(request, "ID"), "42") == 0);
    CHECK(gossip_event_header(request, "i") == nullptr && gossip_event_header(request, nullptr) == nullptr);
    CHECK(gossip_event_header(result, "id") == nullptr && gossip_event_header(nullptr, "id") == nullptr);
    EXPECT(GOSSIP_OK, gossip_event_header_at(request, 0, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_event_header_at(request, 1, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_event_header_at(result, 0, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_event_header_at(nullptr, 0, nullptr, nullptr));
    gossip_event_free(request);
    gossip_event_free(result);
}

static void expect_refusal(gossip_status_t status, const char *words, const char *const *pairs)
{
    gossip_pool_t *traced = nullptr;
    gossip_error_t *err;

    EXPECT(status, gossip_pool_with_headers(ada.pool, pairs, &traced, &err));
    CHECK(traced == nullptr && strstr(gossip_error_message(err), words) != nullptr);
    gossip_error_free(err);
}

static void bad_headers_are_refused()
{
    static char names[GOSSIP_HEADERS_MAX + 1][8], large[GOSSIP_HEADERS_SIZE_MAX + 1];
    const char *many[2 * (GOSSIP_HEADERS_MAX + 1) + 1] = {nullptr};
    gossip_pool_t *traced;

    for (int index = 0; index <= GOSSIP_HEADERS_MAX; index++) {
        snprintf(names[index], sizeof names[index], "h%d", index);
        many[2 * index] = many[2 * index + 1] = names[index];
    }
    memset(large, 'v', GOSSIP_HEADERS_SIZE_MAX);
    expect_refusal(GOSSIP_ERR_TOO_LARGE, "64", many);
    expect_refusal(GOSSIP_ERR_TOO_LARGE, "16384", (const char *[]){"a", large, nullptr});
    expect_refusal(GOSSIP_ERR_INVALID_ARG, "\"a b\"", (const char *[]){"a b", "1", nullptr});
    expect_refusal(GOSSIP_ERR_INVALID_ARG, "twice", (const char *[]){"a", "1", "A", "2", nullptr});
    expect_refusal(GOSSIP_ERR_INVALID_UTF8, "pair 1", (const char *[]){"a", "\xff", nullptr});
    expect_refusal(GOSSIP_ERR_NULL_ARG, "pair 2", (const char *[]){"a", "1", "b", nullptr});
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_with_headers(nullptr, nullptr, &traced, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_with_headers(ada.pool, nullptr, nullptr, nullptr));
}

int main()
{
    gossip_event_t *reply;

    start_watchdog();
    ada = start_peer(open_node("ada"), patient_pool(), nullptr);
    bob = start_peer(open_node("bob"), patient_pool(), nullptr);
    join_two(ada.pool, bob.pool, bob.node);
    OK(gossip_pool_serve_with(bob.pool, "list", 1, list_headers, nullptr, nullptr, &err));
    OK(gossip_pool_call(ada.pool, "list", nullptr, 0, nullptr, 0, PATIENCE_MS, &reply, &err));
    expect_reply(reply, "");

    a_handle_keeps_its_own_headers();
    headers_outlive_the_answer_and_the_handle();
    bad_headers_are_refused();
    free_peer(ada);
    free_peer(bob);
    return 0;
}
