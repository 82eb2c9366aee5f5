/* Reliable messages between two nodes of this process, or over a kept TCP connection with an ack of one byte for each.
 * calls.h describes the command line. It uses only released functions, so that it runs with the library of any commit.
 */
#include "calls.h"

static void receive(void *user_data, const uint8_t *bytes, size_t len, const gossip_message_t *details)
{
    (void)user_data, (void)details;
    count_arrival(bytes, len);
}

/* A program with one message in flight uses the blocking call. */
static void send_to_node()
{
    if (in_flight == 1)
        OK(gossip_pool_send_reliable_to(sender, "receiver", data, size, TIMEOUT_MS, nullptr, &err));
    else
        OK(gossip_pool_send_reliable_async(sender, "receiver", data, size, TIMEOUT_MS, results, 0, &err));
}

int main(int argc, char **argv)
{
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_msg = receive};

    read_arguments(argc, argv, MODES);
    if (mode_is("tcp")) {
        start_connection(1);
        return measure(send_on_connection, responses_on_connection);
    }
    start_nodes(&delegate);
    return measure(send_to_node, results_of_node);
}
