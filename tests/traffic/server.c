/* One server, on plain sockets or on the shared port: server plain|node|worker http|slow|greeting|dns|relay|nothing
 *
 * It listens on port 7946 of 127.0.0.1 and ::1, answers the first bytes of each connection with an HTTP response, and
 * echoes datagrams.
 *
 *   slow      each request takes a moment, so clients that send at once have to wait in the backlog
 *   greeting  it speaks first on each connection
 *   dns       it marks each echo as a response
 *   relay     it passes datagrams to and from port 4433 instead, for one client at a time
 *   nothing   a worker without listeners, like a script
 *
 * It prints a line when it is ready, and one for each line of its input. After "pause" it serves nothing until the next
 * line. At the end of its input it stops accepting, serves the connections that it has, and exits.
 */
#define _GNU_SOURCE
#include <gossip/gossip.h>

#include <arpa/inet.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#define MUST(condition) \
    do { \
        if (!(condition)) { \
            fprintf(stderr, "server: %s has failed: %m\n", #condition); \
            exit(1); \
        } \
    } while (0)
#define OK(call) MUST((call) == GOSSIP_OK)

enum { PORT = 7946, RELAY_PORT = 4433, TIMEOUT_MS = 5000, SLOW_US = 500 };

/* The places in `watched`. The node needs only one for each protocol. */
enum { INPUT, TCP, TCP6, UDP, UDP6, RELAY, CLIENTS, PLACES = CLIENTS + 250 };

static const char RESPONSE[] = "HTTP/1.0 200 OK\r\nContent-Length: 6\r\nConnection: close\r\n\r\nhello\n";
static const char GREETING[] = "220 ready\r\n";

static const char *service;
static struct pollfd watched[PLACES];
static nfds_t used = CLIENTS;
static unsigned char buffer[65536];

static gossip_t *node;
static gossip_listener_t *listener;
static gossip_packets_t *packets;

/* The sender of the latest datagram. */
static struct {
    gossip_addr_t of_node;
    struct sockaddr_storage of_socket;
    socklen_t len;
    int fd;
} sender;

static bool is(const char *text, const char *word)
{
    return strcmp(text, word) == 0;
}

static int plain_socket(int family, int type)
{
    struct sockaddr_in v4 = {.sin_family = AF_INET, .sin_port = htons(PORT), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    struct sockaddr_in6 v6 = {.sin6_family = AF_INET6, .sin6_port = htons(PORT), .sin6_addr = in6addr_loopback};
    int fd = socket(family, type | SOCK_NONBLOCK, 0);
    MUST(setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &(int){1}, sizeof(int)) == 0);
    /* The size that a node asks for. */
    MUST(type == SOCK_STREAM || setsockopt(fd, SOL_SOCKET, SO_RCVBUF, &(int){2 << 20}, sizeof(int)) == 0);
    MUST((family == AF_INET ? bind(fd, (void *)&v4, sizeof v4) : bind(fd, (void *)&v6, sizeof v6)) == 0);
    MUST(type == SOCK_DGRAM || listen(fd, SOMAXCONN) == 0);
    return fd;
}

static void open_sockets()
{
    watched[TCP].fd = plain_socket(AF_INET, SOCK_STREAM);
    watched[TCP6].fd = plain_socket(AF_INET6, SOCK_STREAM);
    watched[UDP].fd = plain_socket(AF_INET, SOCK_DGRAM);
    watched[UDP6].fd = plain_socket(AF_INET6, SOCK_DGRAM);
}

static void open_node(bool is_worker)
{
    const char *settings[] = {"bind_addr", "127.0.0.1,::1", nullptr};
    gossip_config_t *config;
    gossip_pool_config_t *pool_config;
    gossip_pool_t *pool;

    if (is_worker) {
        OK(gossip_connect_config("shop", settings, &config, &pool_config, nullptr));
    } else {
        OK(gossip_config_new(&config));
        OK(gossip_config_set(config, settings[0], settings[1], nullptr));
        OK(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &pool_config, nullptr));
    }
    OK(gossip_new(config, &node, nullptr));
    OK(gossip_register_pool(node, pool_config, nullptr, &pool, nullptr));
    if (!is(service, "nothing")) {
        OK(gossip_listen_tcp(node, &listener, nullptr));
        OK(gossip_listener_fd(listener, &watched[TCP].fd));
        OK(gossip_packets(node, &packets, nullptr));
        OK(gossip_packets_fd(packets, &watched[UDP].fd));
    }
    OK(gossip_start(node, nullptr));
}

static void open_relay()
{
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(RELAY_PORT), .sin_addr = {htonl(INADDR_LOOPBACK)}};
    watched[RELAY].fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    MUST(connect(watched[RELAY].fd, (void *)&to, sizeof to) == 0);
}

static void accept_client(struct pollfd *listening)
{
    int fd = -1;
    if (!node)
        fd = accept(listening->fd, nullptr, nullptr);
    else if (gossip_listener_accept(listener, 0, GOSSIP_FD_BLOCKING, &fd, nullptr) == GOSSIP_ERR_CLOSED)
        listening->fd = -1;
    if (fd < 0)
        return;
    if (is(service, "greeting"))
        send(fd, GREETING, strlen(GREETING), MSG_NOSIGNAL);
    watched[used++] = (struct pollfd){.fd = fd, .events = POLLIN};
}

static void answer_client(struct pollfd *client)
{
    if (read(client->fd, buffer, sizeof buffer) > 0) {
        if (is(service, "slow"))
            usleep(SLOW_US);
        send(client->fd, RESPONSE, strlen(RESPONSE), MSG_NOSIGNAL);
    }
    close(client->fd);
    *client = watched[--used];
}

static void reply(size_t len)
{
    if (node)
        gossip_packets_send(packets, &sender.of_node, buffer, len, nullptr);
    else
        sendto(sender.fd, buffer, len, 0, (void *)&sender.of_socket, sender.len);
}

static void answer_datagram(int fd)
{
    size_t len;
    if (node) {
        if (gossip_packets_recv(packets, buffer, sizeof buffer, &len, &sender.of_node, 0) != GOSSIP_OK)
            return;
    } else {
        sender.fd = fd;
        sender.len = sizeof sender.of_socket;
        ssize_t received = recvfrom(fd, buffer, sizeof buffer, 0, (void *)&sender.of_socket, &sender.len);
        if (received < 0)
            return;
        len = (size_t)received;
    }
    if (is(service, "dns"))
        buffer[2] |= 0x80;
    if (is(service, "relay"))
        send(watched[RELAY].fd, buffer, len, 0);
    else
        reply(len);
}

static void stop_accepting()
{
    watched[INPUT].fd = -1;
    if (node) {
        OK(gossip_stop_accepting(node, nullptr));
        return;
    }
    for (int place = TCP; place <= TCP6; place++) {
        close(watched[place].fd);
        watched[place].fd = -1;
    }
}

static void obey()
{
    char line[16];
    do {
        if (!fgets(line, sizeof line, stdin)) {
            stop_accepting();
            return;
        }
        puts("done");
    } while (is(line, "pause\n"));
}

static void serve_once()
{
    watched[TCP].events = watched[TCP6].events = used + 2 <= PLACES ? POLLIN : 0;
    MUST(poll(watched, used, -1) > 0);
    for (nfds_t place = used; place-- > CLIENTS;)
        if (watched[place].revents)
            answer_client(&watched[place]);
    for (int place = TCP; place <= TCP6; place++)
        if (watched[place].revents)
            accept_client(&watched[place]);
    for (int place = UDP; place <= UDP6; place++)
        if (watched[place].revents)
            answer_datagram(watched[place].fd);
    ssize_t len = watched[RELAY].revents ? read(watched[RELAY].fd, buffer, sizeof buffer) : -1;
    if (len >= 0)
        reply((size_t)len);
    if (watched[INPUT].revents)
        obey();
}

int main(int argc, char **argv)
{
    MUST(argc == 3);
    service = argv[2];
    setlinebuf(stdout);
    /* `poll` doesn't see what stdio has read ahead. */
    setbuf(stdin, nullptr);
    for (int place = 0; place < CLIENTS; place++)
        watched[place] = (struct pollfd){.fd = place == INPUT ? STDIN_FILENO : -1, .events = POLLIN};
    if (is(argv[1], "plain"))
        open_sockets();
    else
        open_node(is(argv[1], "worker"));
    if (is(service, "relay"))
        open_relay();
    puts("ready");

    while (watched[INPUT].fd >= 0 || watched[TCP].fd >= 0 || used > CLIENTS)
        serve_once();
    if (node) {
        OK(gossip_leave(node, TIMEOUT_MS, nullptr));
        OK(gossip_shutdown(node, TIMEOUT_MS, nullptr));
    }
    return 0;
}
