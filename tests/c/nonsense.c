/* Wrong arguments to living handles: each gets its status, and nothing breaks. Calls with
 * nothing but NULL are made from the header by gossip-ffi/tests/interface/exports.rs. */
#include "check.h"

static void texts_must_be_utf8()
{
    gossip_config_t *config;
    gossip_error_t *err;

    EXPECT(GOSSIP_OK, gossip_config_new(&config));
    EXPECT(GOSSIP_ERR_INVALID_UTF8, gossip_config_set(config, "name", "n\xff", &err));
    CHECK(strstr(gossip_error_message(err), "value") != nullptr);
    CHECK(strcmp(gossip_error_field(err), "value") == 0);
    gossip_error_free(err);
    EXPECT(GOSSIP_ERR_INVALID_UTF8, gossip_config_set(config, "\xc3(", "x", nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_config_set(config, nullptr, "x", nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_config_set(config, "name", nullptr, nullptr));
    gossip_config_free(config);
}

static void lengths_must_be_possible(gossip_pool_t *pool)
{
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_broadcast(pool, nullptr, 1, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_broadcast(pool, nullptr, SIZE_MAX, 0, nullptr));
    EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_broadcast(pool, "x", SIZE_MAX, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_join(pool, nullptr, 1, 0, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_join(pool, &(const char *){"x"}, SIZE_MAX, 0, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_join(pool, &(const char *){nullptr}, 1, 0, nullptr, nullptr));
}

/* An int of -1 that became a length, and others. Nothing behind the one byte is read. */
static void wrong_lengths_are_too_large(gossip_t *node, gossip_pool_t *pool)
{
    const size_t lengths[] = {UINT32_MAX, INT32_MAX, SIZE_MAX / 2, SIZE_MAX};
    gossip_pool_config_t *config = fast_pool(9);
    gossip_listener_t *listener;
    gossip_packets_t *packets;
    gossip_members_t *members;
    gossip_explanation_t *why;
    gossip_addr_t addr;

    OK(gossip_packets(node, &packets, &err));
    EXPECT(GOSSIP_OK, gossip_pool_members(pool, &members));
    EXPECT(GOSSIP_OK, gossip_local_addr(node, &addr));
    const gossip_member_t *me = gossip_members_get(members, 0);
    const char *to = addr_of(node), *name = "x";
    for (size_t i = 0; i < sizeof lengths / sizeof lengths[0]; i++) {
        const size_t len = lengths[i];
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_send_reliable(pool, me, "x", len, 0, nullptr, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_send_reliable_to(pool, to, "x", len, 0, nullptr, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_send_best_effort(pool, me, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_send_best_effort_to(pool, to, "x", len, 0, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_send_to_address(pool, &addr, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_broadcast(pool, "x", len, 0, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_broadcast_named(pool, "x", len, "x", 1, 0, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_broadcast_named(pool, "x", 1, "x", len, 0, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_set_local_state(pool, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_set_ack_payload(pool, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_update_node(pool, "x", len, 0, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_disable_tcp_pings_for(pool, &name, &len, 1, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_keyring_add(pool, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_keyring_use(pool, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_keyring_remove(pool, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_rotate_key(pool, "x", len, 0, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_accept_label(pool, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_speak_label(pool, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_require_label(pool, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_explain(pool, "x", len, &why, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_config_add_key(config, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_config_set_meta(config, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_config_set_label(config, "label", "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_packets_send(packets, &addr, "x", len, nullptr));
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_listen_prefix(node, "x", len, &listener, nullptr));
        CHECK(gossip_members_find(members, "x", len) == nullptr);
    }
    gossip_members_free(members);
    gossip_packets_free(packets);
    gossip_pool_config_free(config);
}

static void targets_must_be_given(gossip_pool_t *pool)
{
    gossip_addr_t nowhere = {};

    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_send_best_effort(pool, nullptr, "x", 1, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_send_reliable(pool, nullptr, "x", 1, 0, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_ping(pool, nullptr, 0, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_send_to_address(pool, nullptr, "x", 1, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_send_to_address(pool, &nowhere, "x", 1, nullptr));
}

static void results_must_have_a_place(gossip_t *node, gossip_pool_t *pool)
{
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_members(pool, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_num_members(pool, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_id(pool, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_local_addr(node, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_listen(node, 1, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_listen_prefix(node, "SSH-", 4, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_listeners(node, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_udp_recv_buffer(node, nullptr));
    EXPECT(GOSSIP_ERR_BUFFER_TOO_SMALL, gossip_local_addrs(node, nullptr, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_local_addrs(node, nullptr, 9, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_get_pool(node, 1, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_get_pool(node, 300, &(gossip_pool_t *){nullptr}));
    EXPECT(GOSSIP_ERR_BUFFER_TOO_SMALL, gossip_node_name(node, nullptr, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_node_name(node, nullptr, 10, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_list_pools(node, nullptr, 10, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_get_config(pool, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_protocol_version(pool, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_metrics_text(node, nullptr, 1 << 20, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_metrics_text(pool, nullptr, 1 << 20, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_log_stats(node, nullptr));
}

static void addresses_must_be_addresses()
{
    static const char *const wrong[] = {"", "127.0.0.1", "127.0.0.1:", "127.0.0.1:65536", "host:1", "[::1]", ":1"};
    static const char *const right[] = {"127.0.0.1:0", "[::1]:7946", "[fe80::1%2]:1", "255.255.255.255:65535"};
    char text[GOSSIP_ADDR_TEXT_SIZE];
    gossip_addr_t addr;

    for (size_t i = 0; i < sizeof wrong / sizeof wrong[0]; i++)
        EXPECT(GOSSIP_ERR_ADDR_INVALID, gossip_addr_parse(wrong[i], &addr, nullptr));
    for (size_t i = 0; i < sizeof right / sizeof right[0]; i++) {
        OK(gossip_addr_parse(right[i], &addr, &err));
        EXPECT(GOSSIP_OK, gossip_addr_format(&addr, text, sizeof text, nullptr));
        CHECK(strcmp(text, right[i]) == 0);
    }
    addr.family = 5;
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_addr_format(&addr, text, sizeof text, nullptr));
}

static void statuses_explain_themselves()
{
    gossip_status_t status = 1;

    for (size_t i = 0; i < gossip_status_count(); i++) {
        EXPECT(GOSSIP_OK, gossip_status_at(i, &status));
        CHECK(status == -(gossip_status_t)i);
        CHECK(strncmp(gossip_status_name(status), "GOSSIP_", 7) == 0);
        CHECK(gossip_status_message(status)[0] != '\0');
    }
    EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_status_at(SIZE_MAX, &status));
    CHECK(strcmp(gossip_status_name(12345), "GOSSIP_ERR_UNKNOWN") == 0);
    CHECK(gossip_status_is_retriable(GOSSIP_ERR_TIMEOUT) && !gossip_status_is_retriable(GOSSIP_ERR_CLOSED));
    CHECK(strcmp(gossip_state_name(3), "left") == 0 && strcmp(gossip_state_name(-7), "unknown") == 0);
}

static void an_initialised_delegate_is_empty()
{
    gossip_delegate_t delegate;

    memset(&delegate, 0xff, sizeof delegate);
    EXPECT(GOSSIP_OK, gossip_delegate_init(&delegate, sizeof delegate));
    CHECK(delegate.struct_size == sizeof delegate);
    CHECK(delegate.destroy == nullptr && delegate.allow_tcp_ping == nullptr && delegate.user_data == nullptr);
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_delegate_init(&delegate, 8));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_delegate_init(&delegate, SIZE_MAX));
}

int main()
{
    gossip_t *node;
    gossip_pool_t *pool;

    start_watchdog();
    statuses_explain_themselves();
    texts_must_be_utf8();
    addresses_must_be_addresses();
    an_initialised_delegate_is_empty();
    node = open_node("node");
    pool = open_pool(node, 1, nullptr);
    OK(gossip_start(node, &err));
    lengths_must_be_possible(pool);
    wrong_lengths_are_too_large(node, pool);
    targets_must_be_given(pool);
    results_must_have_a_place(node, pool);
    gossip_free(node);
    gossip_pool_free(pool);
    return 0;
}
