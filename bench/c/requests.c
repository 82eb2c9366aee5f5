/* Requests between two nodes of this process, or over a kept TCP connection. A thread of the receiving program replies
 * to each request with its first bytes. calls.h describes the command line.
 */
#include "calls.h"

static void *echo(void *requests)
{
    gossip_event_t *events[BATCH];
    size_t count, len;

    for (;;) {
        OK(gossip_queue_poll_batch(requests, -1, events, BATCH, &count));
        for (size_t i = 0; i < count; i++) {
            const uint8_t *bytes = gossip_event_data(events[i], &len);
            count_arrival(bytes, len);
            OK(gossip_event_reply_bytes(events[i], bytes, reply_size()));
            gossip_event_free(events[i]);
        }
    }
    return nullptr;
}

/* A program with one request in flight uses the blocking call. */
static void call_node()
{
    gossip_event_t *reply = nullptr;

    if (in_flight == 1)
        OK(gossip_pool_request(sender, "receiver", "echo", data, size, TIMEOUT_MS, &reply, &err));
    else
        OK(gossip_pool_request_async(sender, "receiver", "echo", data, size, TIMEOUT_MS, results, 0, &err));
    gossip_event_free(reply);
}

int main(int argc, char **argv)
{
    gossip_queue_t *requests;
    pthread_t thread;

    read_arguments(argc, argv, MODES);
    if (mode_is("tcp")) {
        start_connection(reply_size());
        return measure(send_on_connection, responses_on_connection);
    }
    start_nodes(nullptr);
    OK(gossip_queue_new(10000, 64 << 20, &requests));
    OK(gossip_pool_serve(receiver, "echo", GOSSIP_SERVE_LIMIT, requests, 0, &err));
    if (pthread_create(&thread, nullptr, echo, requests) != 0)
        die("pthread_create");
    return measure(call_node, results_of_node);
}
