/* Calls the topic "price" for each of its arguments.
 * guides/calls.md in the manual explains it, and shows how to run it. */
#include <gossip/gossip.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void check(gossip_status_t status, const char *what)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s: %s\n", what, gossip_status_name(status));
        exit(1);
    }
}

static void ask(const gossip_pool_t *pool, const char *item)
{
    gossip_event_t *reply;
    gossip_error_t *err;
    gossip_status_t status = gossip_pool_call(pool, "price", nullptr, 0, item, strlen(item), 5000, &reply, &err);

    if (status == GOSSIP_OK) {
        size_t len;
        const uint8_t *price = gossip_event_data(reply, &len);
        const char *server = gossip_member_name(gossip_event_member(reply), nullptr);

        printf("%s: %.*s, says %s\n", item, (int)len, (const char *)price, server);
        gossip_event_free(reply);
    } else {
        printf("%s: %s\n", item, gossip_error_message(err));
        gossip_error_free(err);
    }
}

int main(int argc, char **argv)
{
    gossip_pool_t *pool;
    gossip_error_t *err;

    if (gossip_connect("shop", nullptr, nullptr, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }
    for (int i = 1; i < argc; i++)
        ask(pool, argv[i]);

    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect");
    return 0;
}
