/* Greets the clients of its own protocol until Ctrl-C. With an address, it is such a client.
 * guides/own-protocols.md in the manual explains it, and shows how to run it. */
#define _POSIX_C_SOURCE 200809L
#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#define GREETING 0x0101 /* the id of our protocol */

static volatile sig_atomic_t stopping;
static gossip_error_t *err;

static void stop(int number) { stopping = number; }

static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s\n", err != nullptr ? gossip_error_message(err) : gossip_status_name(status));
        exit(1);
    }
}

int main(int argc, char **argv)
{
    gossip_pool_t *pool;
    gossip_listener_t *listener;
    gossip_fd_t peer;

    if (argc > 1) {
        char text[64];
        ssize_t len;

        check(gossip_dial(argv[1], GREETING, 5000, 0, &peer, &err));
        while ((len = read(peer, text, sizeof text)) > 0)
            fwrite(text, 1, (size_t)len, stdout);
        return len < 0;
    }

    signal(SIGINT, stop);
    check(gossip_connect("shop", nullptr, nullptr, 30000, &pool, &err));
    check(gossip_listen(gossip_pool_node(pool), GREETING, &listener, &err));
    puts("listening");
    while (!stopping) {
        gossip_status_t status = gossip_listener_accept(listener, 200, 0, &peer, nullptr);

        if (status == GOSSIP_ERR_TIMEOUT)
            continue;
        check(status);
        if (send(peer, "hello\n", 6, MSG_NOSIGNAL) < 0)
            perror("send");
        close(peer);
    }
    gossip_listener_free(listener);
    check(gossip_disconnect(pool, 5000, nullptr, &err));
    return 0;
}
