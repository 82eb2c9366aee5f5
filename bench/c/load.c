/* load HOST PORT CLIENTS SECONDS
 *
 * Each client connects, sends a request, awaits a byte, and starts again. It prints the counts as a line of JSON. If no
 * connection has ended after SECONDS, it waits for the first one.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/epoll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

constexpr int BATCH = 64;
constexpr int CLIENTS_MAX = 1024;
constexpr int TIMEOUT_SECONDS = 30;

static double seconds_now()
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void die(const char *what)
{
    perror(what);
    exit(1);
}

static struct sockaddr_in server;
static const char first[] = "GET / HTTP/1.1";
static const size_t first_len = sizeof first - 1;

static void target(const char *host, const char *port)
{
    server.sin_family = AF_INET;
    server.sin_port = htons((uint16_t)atoi(port));
    if (inet_pton(AF_INET, host, &server.sin_addr) != 1) {
        fprintf(stderr, "%s is no IPv4 address\n", host);
        exit(2);
    }
}

/* Sockets of a client */

struct client {
    int fd;
    int said;
    double begun;
};

static int polled;
static size_t answered;
static unsigned long failed;

static void begin(struct client *client)
{
    client->fd = socket(AF_INET, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (client->fd < 0)
        die("socket");
    int yes = 1;
    setsockopt(client->fd, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    /* Ended by a reset: no port waits for a minute. */
    struct linger linger = {1, 0};
    setsockopt(client->fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
    client->said = 0;
    client->begun = seconds_now();
    if (connect(client->fd, (struct sockaddr *)&server, sizeof server) < 0 && errno != EINPROGRESS)
        die("connect");
    struct epoll_event event = {.events = EPOLLOUT, .data.ptr = client};
    if (epoll_ctl(polled, EPOLL_CTL_ADD, client->fd, &event) < 0)
        die("epoll_ctl");
}

static void end(struct client *client, int good)
{
    if (!good)
        failed++;
    else
        answered++;
    close(client->fd);
    begin(client);
}

static void go_on(struct client *client, uint32_t events)
{
    if (!client->said) {
        if ((events & (EPOLLERR | EPOLLHUP)) || send(client->fd, first, first_len, MSG_NOSIGNAL) != (ssize_t)first_len) {
            end(client, 0);
            return;
        }
        client->said = 1;
        struct epoll_event event = {.events = EPOLLIN, .data.ptr = client};
        epoll_ctl(polled, EPOLL_CTL_MOD, client->fd, &event);
        return;
    }
    char answer;
    end(client, recv(client->fd, &answer, 1, 0) == 1);
}

static void tcp(int clients, double seconds)
{
    static struct client all[CLIENTS_MAX];
    polled = epoll_create1(EPOLL_CLOEXEC);
    if (polled < 0 || clients < 1 || clients > CLIENTS_MAX)
        die("tcp");
    for (int i = 0; i < clients; i++)
        begin(&all[i]);
    double begun = seconds_now(), now = begun;
    while (now < begun + seconds || answered + failed == 0) {
        struct epoll_event events[BATCH];
        int ready = epoll_wait(polled, events, BATCH, 100);
        for (int i = 0; i < ready; i++)
            go_on(events[i].data.ptr, events[i].events);
        now = seconds_now();
        /* One that is never answered is a failure, too. */
        for (int i = 0; i < clients; i++)
            if (now - all[i].begun > TIMEOUT_SECONDS)
                end(&all[i], 0);
    }
    printf("{\"answered\": %zu, \"failed\": %lu}\n", answered, failed);
}

int main(int argc, char **argv)
{
    if (argc != 5) {
        fprintf(stderr, "usage: load HOST PORT CLIENTS SECONDS\n");
        return 2;
    }
    target(argv[1], argv[2]);
    tcp(atoi(argv[3]), atof(argv[4]));
    return 0;
}
