/* Calls by topic between two nodes of this process, beside requests to the same server by name. The mode is `request`,
 * `call`, or `owner` for a call with a key. measure.h describes the rest of the command line; one call is in flight.
 */
#include "measure.h"

#include <gossip/gossip.h>

static gossip_pool_t *caller;
static gossip_error_t *err;

static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s %s\n", gossip_status_name(status), gossip_error_message(err));
        exit(1);
    }
}

static void echo(void *unused, const gossip_event_t *request)
{
    size_t len;
    const uint8_t *bytes = gossip_event_data(request, &len);

    (void)unused;
    count_arrival(bytes, len);
    gossip_event_reply_bytes(request, bytes, len == size ? reply_size() : 0);
}

static void request_by_name(void)
{
    gossip_event_t *reply;

    check(gossip_pool_request(caller, "server", "echo", data, size, TIMEOUT_MS, &reply, &err));
    gossip_event_free(reply);
}

static const char *key;

static void call_by_topic(void)
{
    gossip_event_t *reply;

    check(gossip_pool_call(caller, "echo", key, key != NULL ? strlen(key) : 0, data, size, TIMEOUT_MS, &reply, &err));
    gossip_event_free(reply);
}

/* The blocking functions have already waited. */
static long one_result(void)
{
    return 1;
}

static gossip_pool_t *open_pool(const char *name, const char *seeds, gossip_t **node)
{
    const char *settings[] = {"name", name, "bind_addr", "127.0.0.1", "bind_port", "0", "seeds", seeds, NULL};
    gossip_pool_t *pool;

    check(gossip_open(settings, NULL, node, &pool, &err));
    return pool;
}

int main(int argc, char **argv)
{
    char seed[GOSSIP_ADDR_TEXT_SIZE];
    gossip_addr_t addr;
    gossip_t *node;

    read_arguments(argc, argv, "request|call|owner");
    in_flight = 1;
    key = mode_is("owner") ? "user:42" : NULL;
    check(gossip_pool_serve_with(open_pool("server", "", &node), "echo", 1, echo, NULL, NULL, &err));
    check(gossip_local_addr(node, &addr));
    check(gossip_addr_format(&addr, seed, sizeof seed, NULL));
    caller = open_pool("caller", seed, &node);
    /* This waits until the server is known. It is empty, so it isn't counted. */
    check(gossip_pool_call(caller, "echo", NULL, 0, NULL, 0, TIMEOUT_MS, NULL, &err));
    return measure(mode_is("request") ? request_by_name : call_by_topic, one_result);
}
