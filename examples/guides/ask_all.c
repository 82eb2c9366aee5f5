/* Calls all servers of the topic "price".
 * guides/calls.md in the manual explains it, and shows how to run it. */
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

static void show(const gossip_event_t *result)
{
    const char *server = gossip_member_name(gossip_event_member(result), nullptr);
    gossip_status_t status = gossip_event_result(result, nullptr);
    size_t len;
    const uint8_t *price = gossip_event_data(result, &len);

    if (status == GOSSIP_OK)
        printf("%s says %.*s\n", server, (int)len, (const char *)price);
    else
        printf("%s: %s\n", server, gossip_status_name(status));
}

int main()
{
    gossip_pool_t *pool;
    gossip_error_t *err;
    gossip_event_t *results;

    if (gossip_connect("shop", nullptr, nullptr, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }

    /* NULL and 0 mean all servers. You can pass an array of members and its length instead. */
    check(gossip_pool_request_all(pool, nullptr, 0, "price", "tea", 3, 5000, &results, nullptr), "request");
    for (size_t i = 0; gossip_event_result_at(results, i) != nullptr; i++)
        show(gossip_event_result_at(results, i));
    gossip_event_free(results); /* frees the single results too */

    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect");
    return 0;
}
