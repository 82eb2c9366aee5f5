/*
 * A parent that binds the port, and a forked worker that runs the node.
 *
 *     ./prefork
 *
 * The parent keeps the sockets, so connections and datagrams are queued while a worker is replaced.
 */
#define _POSIX_C_SOURCE 200809L

#include <arpa/inet.h>
#include <gossip/gossip.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/wait.h>
#include <unistd.h>

/* A TCP and a UDP socket with one port number. */
static void bind_port(gossip_fd_t fds[2], uint16_t port)
{
    struct sockaddr_in addr = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof addr;
    int on = 1;

    fds[0] = socket(AF_INET, SOCK_STREAM, 0);
    fds[1] = socket(AF_INET, SOCK_DGRAM, 0);
    setsockopt(fds[0], SOL_SOCKET, SO_REUSEADDR, &on, sizeof on);
    if (bind(fds[0], (struct sockaddr *)&addr, len) != 0 || listen(fds[0], 128) != 0 ||
        getsockname(fds[0], (struct sockaddr *)&addr, &len) != 0 || bind(fds[1], (struct sockaddr *)&addr, len) != 0) {
        perror("bind");
        exit(1);
    }
}

static int work(const gossip_fd_t fds[2])
{
    gossip_t *node;
    gossip_pool_config_t *lan;
    gossip_error_t *err = NULL;

    if (getuid() == 0 && (setgid(65534) != 0 || setuid(65534) != 0)) /* an unprivileged user */
        return 1;
    if (gossip_new_with_sockets(NULL, fds, 2, &node, &err) != GOSSIP_OK ||
        gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, &err) != GOSSIP_OK ||
        gossip_register_pool(node, lan, NULL, NULL, &err) != GOSSIP_OK || gossip_start(node, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }
    /* ... the loop of the worker ... */
    gossip_leave(node, 1000, NULL);
    gossip_free(node);
    gossip_pool_config_free(lan);
    return 0;
}

int main(void)
{
    gossip_fd_t fds[2];
    int status;

    bind_port(fds, 0); /* 0: a free one */
    if (fork() == 0)
        _exit(work(fds));
    wait(&status); /* and start the next one, with the same sockets */
    return status != 0;
}
