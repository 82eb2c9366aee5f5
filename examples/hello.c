#define _POSIX_C_SOURCE 200809L
#include <err.h>
#include <gossip/gossip.h>
#include <stdio.h>
#include <unistd.h>

int main()
{
    gossip_pool_t *pool;
    gossip_listener_t *port;
    gossip_error_t *error;
    gossip_fd_t client;

    if (gossip_connect("hello", nullptr, nullptr, 30'000, &pool, &error) != GOSSIP_OK || /* joins the other copies */
        gossip_listen_tcp(gossip_pool_node(pool), &port, &error) != GOSSIP_OK)           /* gets all that isn't gossip */
        errx(1, "%s", gossip_error_message(error));
    fputs("listening\n", stderr);
    while (gossip_listener_accept(port, -1, 0, &client, nullptr) == GOSSIP_OK) { /* an ordinary socket */
        char request[4096];
        size_t count;

        if (read(client, request, sizeof request) > 0 && gossip_pool_num_members(pool, &count) == GOSSIP_OK)
            dprintf(client, "HTTP/1.0 200 OK\r\n\r\n%zu running\n", count);
        close(client);
    }
}
