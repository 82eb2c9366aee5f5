/* A static program enters the empty folder that its argument names, where it has neither /dev nor /proc. */
// ctest: root
#include "../check.h"

#include <poll.h>
#include <signal.h>
#include <sys/resource.h>
#include <sys/wait.h>

/* More than the stack of a thread, out of which glibc takes it. */
static _Thread_local volatile char large[3 << 20];

static int is_blocked(int signal)
{
    sigset_t mask;

    CHECK(pthread_sigmask(SIG_BLOCK, nullptr, &mask) == 0);
    return sigismember(&mask, signal);
}

static void handle(void *, const gossip_event_t *request)
{
    const pid_t child = fork();
    int status = -1;

    if (child == 0)
        _exit(is_blocked(SIGTERM));
    CHECK(waitpid(child, &status, 0) == child && status == 0);
    CHECK(is_blocked(SIGTERM) && large[0] == 0);
    gossip_event_reply_bytes(request, "", 0);
}

static gossip_pool_t *start_encrypted(gossip_t *node)
{
    gossip_pool_config_t *config = fast_pool(1);
    gossip_pool_t *pool;

    OK(gossip_pool_config_add_key(config, "sixteen bytes ok", 16, &err));
    OK(gossip_register_pool(node, config, nullptr, &pool, &err));
    OK(gossip_start(node, &err));
    gossip_pool_config_free(config);
    return pool;
}

static void two_nodes_call_each_other()
{
    gossip_t *server = open_node("server"), *client = open_node("client");
    gossip_pool_t *serving = start_encrypted(server), *calling = start_encrypted(client);

    OK(gossip_pool_serve_with(serving, "t", 1, handle, nullptr, nullptr, &err));
    join_two(calling, serving, server);
    OK(gossip_pool_call(calling, "t", nullptr, 0, "", 0, PATIENCE_MS, nullptr, &err));
    gossip_free(client);
    gossip_free(server);
    gossip_pool_free(calling);
    gossip_pool_free(serving);
}

static void a_node_without_file_descriptors_closes_connections()
{
    const struct rlimit limit = {64, 64};
    gossip_t *node = open_node("full");
    const uint16_t port = (uint16_t)atoi(strchr(addr_of(node), ':') + 1);
    const struct sockaddr_in addr = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct pollfd peer = {.fd = socket(AF_INET, SOCK_STREAM, 0), .events = POLLIN};

    OK(gossip_start(node, &err));
    CHECK(setrlimit(RLIMIT_NOFILE, &limit) == 0);
    while (dup(peer.fd) >= 0)
        continue;
    CHECK(connect(peer.fd, (const struct sockaddr *)&addr, sizeof addr) == 0);
    (void)send(peer.fd, "x", 1, MSG_NOSIGNAL);
    CHECK(poll(&peer, 1, PATIENCE_MS) == 1);
    gossip_free(node);
}

int main(int argc, char **argv)
{
    start_watchdog();
    CHECK(argc == 2 && chroot(argv[1]) == 0 && chdir("/") == 0);
    two_nodes_call_each_other();
    a_node_without_file_descriptors_closes_connections();
    return 0;
}
