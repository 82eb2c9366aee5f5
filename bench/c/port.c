/* A server for cases/port.py, which describes the dialogue: port plain|shared connections|sink|echo|pools PORT POOLS
 *
 * It serves on one thread, with blocking calls.
 */
#include "../../tests/rig/ok.h"

#include <arpa/inet.h>
#include <pthread.h>
#include <stdatomic.h>
#include <string.h>
#include <unistd.h>

constexpr int POOLS_MAX = 256;
constexpr int JOIN_MS = 20000;

static const char *work;
static int plain = -1;
static gossip_listener_t *listener;
static gossip_packets_t *packets;
static gossip_pool_t *pools[POOLS_MAX];
static int pool_count;
static atomic_long served;

static void die(const char *what)
{
    perror(what);
    exit(1);
}

static bool does(const char *what)
{
    return strcmp(work, what) == 0;
}

static void *serve_connections(void *)
{
    static const char response[] = "HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nok";
    char request[1024];
    for (;;) {
        int client;
        if (listener)
            OK(gossip_listener_accept(listener, -1, GOSSIP_FD_BLOCKING, &client, nullptr));
        else if ((client = accept(plain, nullptr, nullptr)) < 0)
            die("accept");
        if (read(client, request, sizeof request) > 0 && send(client, response, sizeof response - 1, MSG_NOSIGNAL) > 0)
            served++;
        close(client);
    }
    return nullptr;
}

static void *serve_socket(void *)
{
    static char datagram[65536];
    for (bool echoes = does("echo");; served++) {
        struct sockaddr_in from;
        ssize_t len = recvfrom(plain, datagram, sizeof datagram, 0, (void *)&from, &(socklen_t){sizeof from});
        if (len < 0 || (echoes && sendto(plain, datagram, (size_t)len, 0, (void *)&from, sizeof from) < 0))
            die("datagram");
    }
    return nullptr;
}

static void *serve_packets(void *)
{
    static char datagram[65536];
    for (bool echoes = does("echo");; served++) {
        gossip_addr_t from;
        size_t len;
        OK(gossip_packets_recv(packets, datagram, sizeof datagram, &len, &from, -1));
        if (echoes)
            OK(gossip_packets_send(packets, &from, datagram, len, &err));
    }
    return nullptr;
}

static void open_socket(const char *port)
{
    struct sockaddr_in addr = {.sin_family = AF_INET, .sin_port = htons((uint16_t)atoi(port))};
    bool is_tcp = does("connections");
    addr.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
    plain = socket(AF_INET, is_tcp ? SOCK_STREAM : SOCK_DGRAM, 0);
    /* The receive buffer that a node asks for. */
    if (!is_tcp)
        setsockopt(plain, SOL_SOCKET, SO_RCVBUF, &(int){2 << 20}, sizeof(int));
    if (bind(plain, (void *)&addr, sizeof addr) < 0 || (is_tcp && listen(plain, SOMAXCONN) < 0))
        die("bind");
}

static void open_node(const char *port, int wanted_pools)
{
    gossip_config_t *config;
    gossip_t *node;
    OK(gossip_config_new(&config));
    OK(gossip_config_set(config, "name", port, &err));
    OK(gossip_config_set(config, "bind_addr", "127.0.0.1", &err));
    OK(gossip_config_set(config, "bind_port", port, &err));
    OK(gossip_new(config, &node, &err));
    for (; pool_count < wanted_pools && pool_count < POOLS_MAX; pool_count++) {
        gossip_pool_config_t *lan;
        OK(gossip_pool_config_new((uint8_t)pool_count, GOSSIP_PRESET_LAN, &lan, &err));
        OK(gossip_pool_config_set(lan, "allow_unencrypted", "true", &err));
        OK(gossip_register_pool(node, lan, nullptr, &pools[pool_count], &err));
    }
    if (does("connections"))
        OK(gossip_listen_tcp(node, &listener, &err));
    else if (!does("pools"))
        OK(gossip_packets(node, &packets, &err));
    OK(gossip_start(node, &err));
}

/* Joins `seed` in all pools, unless it is null. Returns the sum of their members. */
static size_t members_after_join(const char *seed)
{
    size_t sum = 0, members;
    for (int i = 0; i < pool_count; i++) {
        if (seed)
            OK(gossip_pool_join(pools[i], &seed, 1, JOIN_MS, nullptr, &err));
        OK(gossip_pool_num_members(pools[i], &members));
        sum += members;
    }
    return sum;
}

int main(int argc, char **argv)
{
    pthread_t thread;
    char line[128];

    if (argc != 5)
        return 2;
    work = argv[2];
    setlinebuf(stdout);
    if (strcmp(argv[1], "plain") == 0)
        open_socket(argv[3]);
    else
        open_node(argv[3], atoi(argv[4]));
    if (!does("pools"))
        pthread_create(&thread, nullptr, does("connections") ? serve_connections : packets ? serve_packets : serve_socket, nullptr);
    printf("{\"addr\": \"127.0.0.1:%s\"}\n", argv[3]);
    while (fgets(line, sizeof line, stdin))
        printf("{\"members\": %zu, \"served\": %ld}\n", members_after_join(strtok(line, "\n")), (long)served);
    _exit(0);
}
