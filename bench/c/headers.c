/* Like requests.c, but each request has a traceparent. As in a traced program, the caller makes a handle for each request, and
 * the handler reads the header.
 */
#include "calls.h"

/* The example of https://www.w3.org/TR/trace-context/. */
static const char *const HEADERS[] = {"traceparent", "00-0af7651916cd43dd8448eb211c80319c-b7ad6b7169203331-01", nullptr};

static void *echo(void *requests)
{
    gossip_event_t *events[BATCH];
    size_t count, len;

    for (;;) {
        OK(gossip_queue_poll_batch(requests, -1, events, BATCH, &count));
        for (size_t i = 0; i < count; i++) {
            const uint8_t *bytes = gossip_event_data(events[i], &len);
            count_arrival(bytes, len);
            if (gossip_event_header(events[i], "traceparent") == nullptr)
                die("a request without its header");
            OK(gossip_event_reply_bytes(events[i], bytes, reply_size()));
            gossip_event_free(events[i]);
        }
    }
    return nullptr;
}

static void call_node()
{
    gossip_event_t *reply = nullptr;
    gossip_pool_t *traced;

    OK(gossip_pool_with_headers(sender, HEADERS, &traced, &err));
    if (in_flight == 1)
        OK(gossip_pool_request(traced, "receiver", "echo", data, size, TIMEOUT_MS, &reply, &err));
    else
        OK(gossip_pool_request_async(traced, "receiver", "echo", data, size, TIMEOUT_MS, results, 0, &err));
    gossip_pool_free(traced);
    gossip_event_free(reply);
}

int main(int argc, char **argv)
{
    gossip_queue_t *requests;
    pthread_t thread;

    read_arguments(argc, argv, MODES);
    start_nodes(nullptr);
    OK(gossip_queue_new(10000, 64 << 20, &requests));
    OK(gossip_pool_serve(receiver, "echo", GOSSIP_SERVE_LIMIT, requests, 0, &err));
    if (pthread_create(&thread, nullptr, echo, requests) != 0)
        die("pthread_create");
    return measure(call_node, results_of_node);
}
