/* Serves the topic "greet", and calls it. Any running copy of this program may reply. */
#include <gossip/gossip.h>
#include <stdio.h>

static void greet(void *text, const gossip_event_t *request)
{
    gossip_event_reply_bytes(request, text, 5);
}

int main()
{
    gossip_pool_t *pool;
    gossip_event_t *reply;
    gossip_error_t *err;
    size_t len;

    if (gossip_connect("example", nullptr, nullptr, 30000, &pool, &err) != GOSSIP_OK ||
        gossip_pool_serve_with(pool, "greet", 1, greet, "hello", nullptr, &err) != GOSSIP_OK ||
        gossip_pool_call(pool, "greet", nullptr, 0, "hi", 2, 5000, &reply, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }
    const uint8_t *text = gossip_event_data(reply, &len);
    printf("%.*s from %s\n", (int)len, text, gossip_member_name(gossip_event_member(reply), nullptr));

    gossip_event_free(reply);
    return gossip_disconnect(pool, 5000, nullptr, nullptr) != GOSSIP_OK;
}
