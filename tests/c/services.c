/* Calls by topic, requests to all, and who is notified of the servers. */
#include "peer.h"

#include <stdatomic.h>

enum { CALL = 8 };

static struct peer ada, bob;

static void reply_with_name(void *name, const gossip_event_t *request)
{
    gossip_event_reply_bytes(request, name, strlen(name));
}

static size_t num_servers(const gossip_pool_t *pool, const char *topic)
{
    gossip_members_t *servers;

    EXPECT(GOSSIP_OK, gossip_pool_servers(pool, topic, &servers));
    const size_t count = gossip_members_len(servers);
    gossip_members_free(servers);
    return count;
}

static void a_call_waits_for_a_server()
{
    gossip_error_t *err;

    EXPECT(GOSSIP_ERR_NOT_TAKEN, gossip_pool_call(ada.pool, "who", nullptr, 0, nullptr, 0, 20, nullptr, &err));
    CHECK(gossip_error_refusal(err) == GOSSIP_REFUSAL_NO_SERVER && strstr(gossip_error_message(err), "who") != nullptr);
    gossip_error_free(err);

    EXPECT(GOSSIP_OK, gossip_pool_call_async(ada.pool, "who", "key", 3, nullptr, 0, PATIENCE_MS, ada.queue, CALL, nullptr));
    EXPECT(GOSSIP_OK, gossip_pool_serve_with(bob.pool, "who", 1, reply_with_name, "bob", nullptr, nullptr));
    gossip_event_t *result = await(ada.queue, GOSSIP_EVENT_RESULT);
    CHECK(gossip_event_tag(result) == CALL && is_text(result, "bob") && is_member(gossip_event_member(result), "bob"));
    gossip_event_free(result);
}

static void a_key_goes_to_its_owner_and_other_calls_spread()
{
    const gossip_member_t *owners[3];
    gossip_members_t *servers;
    gossip_event_t *reply;
    int keys_at_bob = 0, calls_at_bob = 0;

    OK(gossip_pool_serve_with(ada.pool, "who", 2, reply_with_name, "ada", nullptr, &err));
    EVENTUALLY(num_servers(ada.pool, "who") == 2);
    EXPECT(GOSSIP_OK, gossip_pool_servers(ada.pool, "who", &servers));
    const gossip_member_t *listed[] = {gossip_members_get(servers, 0), gossip_members_get(servers, 1)};

    /* The first key is empty. */
    for (size_t len = 0; len < 40; len++) {
        const char *key = "a key that is cut off at forty different places";
        size_t first;

        CHECK(gossip_members_owners(servers, key, len, owners, 3) == 2 && owners[0] != owners[1]);
        CHECK(gossip_owners(key, len, listed, 2, &first, 1) == 1 && owners[0] == listed[first]);
        OK(gossip_pool_call(ada.pool, "who", key, len, nullptr, 0, PATIENCE_MS, &reply, &err));
        const char *owner = gossip_member_name(owners[0], nullptr);
        CHECK(is_text(reply, owner) && is_member(gossip_event_member(reply), owner));
        keys_at_bob += is_text(reply, "bob");
        gossip_event_free(reply);

        OK(gossip_pool_call(ada.pool, "who", nullptr, 0, nullptr, 0, PATIENCE_MS, &reply, &err));
        calls_at_bob += is_text(reply, "bob");
        gossip_event_free(reply);
    }
    CHECK(keys_at_bob > 0 && keys_at_bob < 40 && calls_at_bob > 0 && calls_at_bob < 40);
    CHECK(gossip_members_owners(nullptr, "k", 1, owners, 1) == 0 && gossip_members_owners(servers, nullptr, 1, owners, 1) == 0);
    CHECK(gossip_members_owners(servers, "k", 1, nullptr, 1) == 0 && gossip_members_owners(servers, "k", 1, owners, 0) == 0);
    gossip_members_free(servers);
}

static int has_result(const gossip_event_t *results, size_t index, const char *name, gossip_status_t status)
{
    const gossip_event_t *result = gossip_event_result_at(results, index);

    return is_member(gossip_event_member(result), name) && gossip_event_result(result, nullptr) == status &&
           is_text(result, status == GOSSIP_OK ? name : "");
}

static void each_member_has_its_own_result()
{
    gossip_members_t *all;
    gossip_event_t *results;

    OK(gossip_pool_request_all(ada.pool, nullptr, 0, "who", nullptr, 0, PATIENCE_MS, &results, &err));
    CHECK(has_result(results, 0, "ada", GOSSIP_OK) && has_result(results, 1, "bob", GOSSIP_OK));
    CHECK(gossip_event_result_at(results, 2) == nullptr && gossip_event_result_at(nullptr, 0) == nullptr);
    gossip_event_free(results);

    EXPECT(GOSSIP_OK, gossip_pool_members(ada.pool, &all));
    const gossip_member_t *given[] = {gossip_members_get(all, 1), gossip_members_get(all, 0), nullptr};
    OK(gossip_pool_serve_with(ada.pool, "only ada", 1, reply_with_name, "ada", nullptr, &err));
    OK(gossip_pool_request_all(ada.pool, given, 2, "only ada", nullptr, 0, PATIENCE_MS, &results, &err));
    CHECK(has_result(results, 0, "bob", GOSSIP_ERR_NOT_TAKEN) && has_result(results, 1, "ada", GOSSIP_OK));
    gossip_event_free(results);

    OK(gossip_pool_request_all(ada.pool, given, 0, "who", nullptr, 0, PATIENCE_MS, &results, &err));
    CHECK(gossip_event_result_at(results, 0) == nullptr);
    gossip_event_free(results);
    OK(gossip_pool_request_all(ada.pool, nullptr, 0, "unserved", nullptr, 0, PATIENCE_MS, &results, &err));
    CHECK(gossip_event_result_at(results, 0) == nullptr);
    gossip_event_free(results);
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_request_all(ada.pool, given, 3, "who", nullptr, 0, 1, &results, nullptr));
    gossip_members_free(all);
}

static void bad_arguments_are_refused()
{
    gossip_members_t *servers;
    gossip_event_t *results;

    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_servers(nullptr, "who", &servers));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_servers(ada.pool, nullptr, &servers));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_servers(ada.pool, "who", nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_call(nullptr, "who", nullptr, 0, nullptr, 0, 1, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_call(ada.pool, nullptr, nullptr, 0, nullptr, 0, 1, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_call(ada.pool, "who", nullptr, 1, nullptr, 0, 1, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_call(ada.pool, "", nullptr, 0, nullptr, 0, 1, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_call(ada.pool, "who", nullptr, 0, "", GOSSIP_REQUEST_MAX + 1, 1, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_call_async(ada.pool, "who", nullptr, 0, nullptr, 0, 1, nullptr, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_request_all(nullptr, nullptr, 0, "who", nullptr, 0, 1, &results, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_request_all(ada.pool, nullptr, 1, "who", nullptr, 0, 1, &results, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_request_all(ada.pool, nullptr, 0, "who", nullptr, 0, 1, nullptr, nullptr));
}

/* Whether a queue with this mask gets SERVERS. A mask of 0 leaves the default. */
static int gets_servers(uint64_t mask)
{
    gossip_pool_config_t *config = patient_pool();
    gossip_event_t *event;
    int count = 0;

    if (mask != 0)
        OK(gossip_pool_config_set_queue_events(config, mask, &err));
    struct peer eve = start_peer(open_node("eve"), config, nullptr);
    OK(gossip_pool_serve_with(eve.pool, "who", 1, reply_with_name, "eve", nullptr, &err));
    OK(gossip_pool_call(eve.pool, "who", nullptr, 0, nullptr, 0, PATIENCE_MS, nullptr, &err));
    OK(gossip_shutdown(eve.node, PATIENCE_MS, &err));
    while (gossip_queue_poll(eve.queue, 0, &event) == GOSSIP_OK) {
        count += gossip_event_type(event) == GOSSIP_EVENT_SERVERS;
        gossip_event_free(event);
    }
    free_peer(eve);
    return count > 0;
}

static void only_a_queue_that_asks_gets_the_event()
{
    CHECK(!gets_servers(0) && gets_servers(UINT64_MAX) && gets_servers(UINT32_MAX));
    CHECK(gets_servers(UINT64_C(1) << GOSSIP_EVENT_SERVERS));
    CHECK(gets_servers((UINT64_C(2) << GOSSIP_EVENT_SERVERS) - 1));
}

static void count_servers(void *known)
{
    *(atomic_size_t *)known = num_servers(bob.pool, "who");
}

int main()
{
    static atomic_size_t known;
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .user_data = &known, .notify_servers = count_servers};

    start_watchdog();
    ada = start_peer(open_node("ada"), patient_pool(), nullptr);
    bob = start_peer(open_node("bob"), patient_pool(), &delegate);
    join_two(ada.pool, bob.pool, bob.node);

    a_call_waits_for_a_server();
    a_key_goes_to_its_owner_and_other_calls_spread();
    EVENTUALLY(known == 2);
    each_member_has_its_own_result();
    bad_arguments_are_refused();
    only_a_queue_that_asks_gets_the_event();
    OK(gossip_leave(ada.node, PATIENCE_MS, &err));
    EVENTUALLY(known == 1);
    free_peer(ada);
    free_peer(bob);
    return 0;
}
