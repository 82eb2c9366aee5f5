/* Writes, reads, lists and deletes entries of the shared map.
 * guides/map.md in the manual explains it, and shows how to run it. */
#include <gossip/gossip.h>
#include <stdio.h>
#include <stdlib.h>

static void check(gossip_status_t status, const char *what)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s: %s\n", what, gossip_status_name(status));
        exit(1);
    }
}

int main()
{
    gossip_pool_t *pool;
    gossip_error_t *err;
    gossip_entries_t *entries;
    char buffer[64];
    size_t len;

    if (gossip_connect("shop", nullptr, nullptr, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }

    /* Write two entries. The second expires after a minute. */
    check(gossip_pool_put(pool, "flags/dark-mode", "on", 2, GOSSIP_PUT_SHARED, 0, nullptr), "put");
    check(gossip_pool_put(pool, "flags/sale", "10%", 3, GOSSIP_PUT_SHARED, 60000, nullptr), "put");

    /* Read one. */
    check(gossip_pool_get(pool, "flags/sale", buffer, sizeof buffer, &len, nullptr), "get");
    printf("the sale is %.*s\n", (int)len, buffer);

    /* List all entries whose keys begin with "flags/". */
    check(gossip_pool_entries(pool, "flags/", &entries, nullptr), "entries");
    for (size_t i = 0; i < gossip_entries_len(entries); i++) {
        const gossip_entry_t *entry = gossip_entries_get(entries, i);
        const char *value = gossip_entry_value(entry, &len);

        printf("%s = %.*s\n", gossip_entry_key(entry), (int)len, value);
    }
    gossip_entries_free(entries);

    /* Delete one, by writing NULL. */
    check(gossip_pool_put(pool, "flags/sale", nullptr, 0, GOSSIP_PUT_SHARED, 0, nullptr), "delete");
    if (gossip_pool_get(pool, "flags/sale", buffer, sizeof buffer, &len, nullptr) == GOSSIP_ERR_NOT_FOUND)
        puts("the sale is over");

    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect");
    return 0;
}
