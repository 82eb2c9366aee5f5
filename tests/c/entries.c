/* The shared map. */
#include "peer.h"

#include <stdatomic.h>

static char large[GOSSIP_MAP_VALUE_MAX + 1], copy[GOSSIP_MAP_VALUE_MAX];

static struct peer start_with_map(const char *name, const gossip_delegate_t *delegate)
{
    gossip_pool_config_t *config = patient_pool();

    OK(gossip_pool_config_set(config, "map_size", "2097152", &err));
    /* Under valgrind, the encryption of the largest value takes half of a join's time limit. */
    OK(gossip_pool_config_set(config, "allow_unencrypted", "true", &err));
    return start_peer(open_node(name), config, delegate);
}

static void put(struct peer peer, const char *key, const char *value, int32_t kind, int64_t ttl_ms)
{
    OK(gossip_pool_put(peer.pool, key, value, value == nullptr ? 0 : strlen(value), kind, ttl_ms, &err));
}

/* `value` is NULL for an entry that is gone. */
static int is_entry(const gossip_entry_t *entry, const char *key, const char *value, const char *writer)
{
    size_t len;
    const void *data = gossip_entry_value(entry, &len);

    if (strcmp(gossip_entry_key(entry), key) != 0 || strcmp(gossip_entry_writer(entry, nullptr), writer) != 0)
        return 0;
    return value == nullptr ? data == nullptr && len == 0 : data != nullptr && len == strlen(value) && memcmp(data, value, len) == 0;
}

static void expect_change(struct peer peer, const char *key, const char *value, const char *writer)
{
    gossip_event_t *event = await(peer.queue, GOSSIP_EVENT_ENTRY);

    CHECK(is_entry(gossip_event_entry(event), key, value, writer));
    gossip_event_free(event);
}

static void a_join_brings_the_map(struct peer ada, struct peer bob)
{
    const char *seed = addr_of(ada.node);
    size_t len;

    for (size_t i = 0; i < sizeof large; i++)
        large[i] = (char)(i % 251);
    OK(gossip_pool_put(ada.pool, "large", large, sizeof copy, GOSSIP_PUT_SHARED, 0, &err));
    OK(gossip_pool_join(bob.pool, &seed, 1, PATIENCE_MS, nullptr, &err));
    EXPECT(GOSSIP_ERR_BUFFER_TOO_SMALL, gossip_pool_get(bob.pool, "large", nullptr, 0, &len, nullptr));
    CHECK(len == sizeof copy);
    OK(gossip_pool_get(bob.pool, "large", copy, sizeof copy, &len, &err));
    CHECK(memcmp(copy, large, sizeof copy) == 0);
    gossip_event_t *first = await(bob.queue, GOSSIP_EVENT_ENTRY);
    CHECK(gossip_event_entry(first) == nullptr);
    gossip_event_free(first);
    EVENTUALLY(num_members(ada.pool) == 2);
}

static void writes_deletions_and_expiry_are_events(struct peer ada, struct peer bob)
{
    size_t len = 1;

    put(ada, "größe", "", GOSSIP_PUT_SHARED, INT64_MAX);
    expect_change(bob, "größe", "", "ada");
    OK(gossip_pool_get(bob.pool, "größe", nullptr, 0, &len, &err));
    CHECK(len == 0);
    put(ada, "größe", nullptr, GOSSIP_PUT_SHARED, 0);
    expect_change(bob, "größe", nullptr, "ada");
    EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_pool_get(bob.pool, "größe", nullptr, 0, &len, nullptr));
    put(bob, "brief", "x", GOSSIP_PUT_SHARED, 50);
    expect_change(bob, "brief", "x", "bob");
    expect_change(bob, "brief", nullptr, "bob");
}

static void wrong_writes_are_refused(const gossip_pool_t *pool)
{
    char key[GOSSIP_MAP_KEY_MAX + 2] = "";

    memset(key, 'k', sizeof key - 1);
    EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_put(pool, key, "", 0, GOSSIP_PUT_SHARED, 0, nullptr));
    EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_put(pool, "k", large, sizeof large, GOSSIP_PUT_SHARED, 0, nullptr));
    EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_put(pool, "k", "x", SIZE_MAX, GOSSIP_PUT_SHARED, 0, nullptr));
    EXPECT(GOSSIP_ERR_MAP_FULL, gossip_pool_put(pool, "second", large, sizeof copy, GOSSIP_PUT_SHARED, 0, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_put(pool, "large", nullptr, 1, GOSSIP_PUT_SHARED, 0, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_UTF8, gossip_pool_put(pool, "\xff", "", 0, GOSSIP_PUT_SHARED, 0, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_put(pool, "", "", 0, GOSSIP_PUT_SHARED, 0, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_put(pool, "k", "", 0, 2, 0, nullptr));
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_put(pool, "k", "", 0, GOSSIP_PUT_SHARED, -1, nullptr));
}

static void a_batch_of_deletions_stops_at_the_key_that_fails()
{
    struct peer peer = start_with_map("eve", nullptr);
    const char *keys[] = {"a", "missing", "b", "\xff", "c"}, *empty[] = {"c", ""};
    const void *values[] = {"1", "2", "3"};
    const size_t lens[] = {1, 1, 1};
    gossip_entries_t *entries;
    size_t written = 9;

    OK(gossip_pool_put_many(peer.pool, (const char *[]){"a", "b", "c"}, values, lens, 3, GOSSIP_PUT_SHARED, 0, &written, &err));
    CHECK(written == 3);
    put(peer, "a", "own", GOSSIP_PUT_OWN, 0);
    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_remove_many(peer.pool, keys, 1, 2, &written, nullptr));
    CHECK(written == 0);
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_remove_many(peer.pool, nullptr, 1, GOSSIP_PUT_SHARED, nullptr, nullptr));
    OK(gossip_pool_remove_many(peer.pool, nullptr, 0, GOSSIP_PUT_SHARED, nullptr, &err));

    EXPECT(GOSSIP_ERR_INVALID_UTF8, gossip_pool_remove_many(peer.pool, keys, 5, GOSSIP_PUT_SHARED, &written, nullptr));
    OK(gossip_pool_entries(peer.pool, "", &entries, &err));
    CHECK(written == 3 && gossip_entries_len(entries) == 2);
    CHECK(is_entry(gossip_entries_get(entries, 0), "a", "own", "eve") && is_entry(gossip_entries_get(entries, 1), "c", "3", "eve"));
    gossip_entries_free(entries);

    EXPECT(GOSSIP_ERR_INVALID_ARG, gossip_pool_remove_many(peer.pool, empty, 2, GOSSIP_PUT_SHARED, &written, nullptr));
    CHECK(written == 1);
    OK(gossip_pool_remove_many(peer.pool, keys, 3, GOSSIP_PUT_OWN, &written, &err));
    OK(gossip_pool_entries(peer.pool, "", &entries, &err));
    CHECK(written == 3 && gossip_entries_len(entries) == 0);
    gossip_entries_free(entries);
    free_peer(peer);
}

static void own_entries_leave_with_their_member(struct peer ada, struct peer bob)
{
    gossip_entries_t *entries;
    int64_t expires;

    put(ada, "web", "a", GOSSIP_PUT_OWN, 0);
    expect_change(bob, "web", "a", "ada");
    put(bob, "web", "b", GOSSIP_PUT_OWN, 3600 * 1000);
    expect_change(bob, "web", "b", "bob");
    EXPECT(GOSSIP_ERR_NOT_FOUND, gossip_pool_get(bob.pool, "web", nullptr, 0, nullptr, nullptr));
    OK(gossip_pool_entries(bob.pool, "we", &entries, &err));
    OK(gossip_pool_leave(ada.pool, PATIENCE_MS, &err));
    expect_change(bob, "web", nullptr, "ada");
    EXPECT(GOSSIP_ERR_INVALID_STATE, gossip_pool_put(ada.pool, "k", "", 0, GOSSIP_PUT_SHARED, 0, nullptr));

    const gossip_entry_t *first = gossip_entries_get(entries, 0), *second = gossip_entries_get(entries, 1);
    CHECK(gossip_entries_len(entries) == 2 && gossip_entries_get(entries, 2) == nullptr);
    CHECK(is_entry(first, "web", "a", "ada") && is_entry(second, "web", "b", "bob"));
    CHECK(gossip_entry_is_own(first) && gossip_entry_expires_ns(first) == 0);
    OK(gossip_pool_wall_clock(bob.pool, gossip_entry_expires_ns(second), &expires));
    CHECK(llabs((expires - gossip_entry_written_ns(second)) / 1000000000 - 3600) < LIFETIME_S);
    gossip_entries_free(entries);
}

static void a_ready_node_has_the_whole_map()
{
    struct peer cy = start_with_map("cy", nullptr), di = start_with_map("di", nullptr);
    const char *seed = addr_of(cy.node);
    gossip_entries_t *entries;
    int32_t readiness, is_complete;

    OK(gossip_pool_map_is_complete(di.pool, &is_complete, &err));
    CHECK(is_complete == 0);
    OK(gossip_pool_wait_ready(cy.pool, -1, &readiness, &err));
    CHECK(readiness == GOSSIP_READINESS_ALONE);
    put(cy, "web", "c", GOSSIP_PUT_OWN, 0);
    put(cy, "web2", "longer key", GOSSIP_PUT_OWN, 0);
    put(cy, "web", "shared", GOSSIP_PUT_SHARED, 0);

    OK(gossip_pool_add_seeds(di.pool, &seed, 1, &err));
    OK(gossip_pool_wait_ready_async(di.pool, PATIENCE_MS, di.queue, 7, &err));
    gossip_event_t *result = await(di.queue, GOSSIP_EVENT_RESULT);
    CHECK(gossip_event_readiness(result) == GOSSIP_READINESS_JOINED && gossip_event_readiness(nullptr) == 0);
    gossip_event_free(result);

    OK(gossip_pool_map_is_complete(di.pool, &is_complete, &err));
    CHECK(is_complete == 1);
    OK(gossip_pool_each(di.pool, "web", &entries, &err));
    CHECK(gossip_entries_len(entries) == 1 && is_entry(gossip_entries_get(entries, 0), "web", "c", "cy"));
    gossip_entries_free(entries);
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_map_is_complete(di.pool, nullptr, nullptr));
    OK(gossip_pool_wait_ready(di.pool, 0, nullptr, &err));
    OK(gossip_pool_leave(di.pool, PATIENCE_MS, &err));
    EXPECT(GOSSIP_ERR_INVALID_STATE, gossip_pool_wait_ready(di.pool, 0, &readiness, nullptr));
    free_peer(cy);
    free_peer(di);
}

static void errors_point_to_map_size()
{
    struct peer peer = start_peer(open_node("ada"), patient_pool(), nullptr);
    gossip_error_t *why;

    EXPECT(GOSSIP_ERR_CONFIG, gossip_pool_put(peer.pool, "k", "", 0, GOSSIP_PUT_SHARED, 0, &why));
    CHECK(strcmp(gossip_error_field(why), "map_size") == 0);
    gossip_error_free(why);
    for (size_t len = 2000; len < sizeof large; len *= 100) {
        EXPECT(GOSSIP_ERR_TOO_LARGE, gossip_pool_broadcast(peer.pool, large, len, 0, &why));
        CHECK(strstr(gossip_error_message(why), "map_size") != nullptr);
        gossip_error_free(why);
    }
    free_peer(peer);
}

static atomic_int reloads, changes;

static void on_entry(void *, const gossip_entry_t *entry)
{
    reloads += entry == nullptr;
    changes += is_entry(entry, "größe", "", "ada");
}

int main()
{
    start_watchdog();
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_entry = on_entry};
    struct peer ada = start_with_map("ada", &delegate), bob = start_with_map("bob", nullptr);

    a_join_brings_the_map(ada, bob);
    writes_deletions_and_expiry_are_events(ada, bob);
    wrong_writes_are_refused(ada.pool);
    EVENTUALLY(reloads > 0 && changes == 1);
    own_entries_leave_with_their_member(ada, bob);
    free_peer(ada);
    free_peer(bob);
    a_ready_node_has_the_whole_map();
    a_batch_of_deletions_stops_at_the_key_that_fails();
    errors_point_to_map_size();
    return 0;
}
