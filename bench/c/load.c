/* What bears on a server: the same for all contenders.
 *
 *   load tcp  HOST PORT FIRST CLIENTS SECONDS     connect, say FIRST, await a byte, end; again and again
 *   load hold HOST PORT FIRST COUNT               so many connections that say FIRST and no more, until input ends
 *   load drip HOST PORT FIRST COUNT               the same, but each says one byte of FIRST a second
 *   load reset HOST PORT FIRST RATE               so many a second that say a part of FIRST and are reset, until input ends
 *   load udp  HOST PORT FIRST SIZE RATE SECONDS   datagrams that begin with FIRST; a rate of 0 is as fast as it goes,
 *                                                 and 0 seconds are until input ends
 *
 * FIRST is in hexadecimal and may be empty (-). Each prints a line of JSON.
 */
#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { LATENCIES_MAX = 4 << 20, BATCH = 64, CLIENTS_MAX = 1024 };

static double seconds_now(void)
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
static unsigned char first[2048];
static size_t first_len;

static void target(const char *host, const char *port, const char *hex)
{
    server.sin_family = AF_INET;
    server.sin_port = htons((uint16_t)atoi(port));
    if (inet_pton(AF_INET, host, &server.sin_addr) != 1) {
        fprintf(stderr, "%s is no IPv4 address\n", host);
        exit(2);
    }
    if (strcmp(hex, "-") == 0)
        return;
    for (unsigned byte; first_len < sizeof first && sscanf(hex, "%2x", &byte) == 1; hex += 2)
        first[first_len++] = (unsigned char)byte;
}

/* Sockets of a client */

struct client {
    int fd;
    int said;
    double begun;
};

static int polled;
static float *latencies;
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
    else if (answered < LATENCIES_MAX)
        latencies[answered++] = (float)(seconds_now() - client->begun);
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

static int by_size(const void *one, const void *other)
{
    float a = *(const float *)one, b = *(const float *)other;
    return (a > b) - (a < b);
}

static double share(double part)
{
    return answered ? latencies[(size_t)((double)(answered - 1) * part)] * 1e6 : 0;
}

static void tcp(int clients, double seconds)
{
    static struct client all[CLIENTS_MAX];
    latencies = malloc(LATENCIES_MAX * sizeof *latencies);
    polled = epoll_create1(EPOLL_CLOEXEC);
    if (polled < 0 || !latencies || clients < 1 || clients > CLIENTS_MAX)
        die("tcp");
    for (int i = 0; i < clients; i++)
        begin(&all[i]);
    double begun = seconds_now(), now = begun;
    while (now < begun + seconds) {
        struct epoll_event events[BATCH];
        int ready = epoll_wait(polled, events, BATCH, 100);
        for (int i = 0; i < ready; i++)
            go_on(events[i].data.ptr, events[i].events);
        now = seconds_now();
        /* One that is never answered is a failure, too. */
        for (int i = 0; i < clients; i++)
            if (now - all[i].begun > 1)
                end(&all[i], 0);
    }
    qsort(latencies, answered, sizeof *latencies, by_size);
    printf("{\"rate\": %.1f, \"p50_us\": %.2f, \"p99_us\": %.2f, \"failed\": %lu}\n",
           (double)answered / (now - begun), share(0.5), share(0.99), failed);
}

/* Whether the input ends within so many milliseconds; -1 is no limit. */
static int input_ends(int within)
{
    struct pollfd input = {.fd = STDIN_FILENO, .events = POLLIN};
    char line[64];
    return poll(&input, 1, within) > 0 && read(STDIN_FILENO, line, sizeof line) <= 0;
}

/* Tells that the load has begun, on so many connections. */
static void begun_with(int count)
{
    printf("{\"addr\": \"-:0\", \"count\": \"%d\"}\n", count);
    fflush(stdout);
}

/* From many addresses, as clients are: a server may bound how many of one address it listens to. */
static int connected(unsigned number)
{
    int fd = socket(AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
    if (fd < 0)
        return -1;
    struct sockaddr_in source = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(0x7f000100u + number / 50 % 1000)};
    bind(fd, (struct sockaddr *)&source, sizeof source);
    if (connect(fd, (struct sockaddr *)&server, sizeof server) < 0) {
        close(fd);
        return -1;
    }
    return fd;
}

static void hold(int count)
{
    struct rlimit limit;
    getrlimit(RLIMIT_NOFILE, &limit);
    limit.rlim_cur = limit.rlim_max;
    setrlimit(RLIMIT_NOFILE, &limit);
    int held = 0;
    for (; held < count; held++) {
        int fd = connected((unsigned)held);
        if (fd < 0)
            break;
        if (first_len && send(fd, first, first_len, MSG_NOSIGNAL) < 0)
            break;
    }
    begun_with(held);
    while (!input_ends(-1))
        ;
}

static void drip(int count)
{
    int *fds = malloc((size_t)count * sizeof *fds);
    size_t *said = calloc((size_t)count, sizeof *said);
    if (!fds || !said)
        die("malloc");
    for (int i = 0; i < count; i++)
        if ((fds[i] = connected((unsigned)i)) < 0)
            die("connect");
    begun_with(count);
    do {
        for (int i = 0; i < count; i++) {
            unsigned char *byte = &first[said[i]++ % first_len];
            if (fds[i] >= 0 && send(fds[i], byte, 1, MSG_NOSIGNAL | MSG_DONTWAIT) == 1)
                continue;
            /* The server has ended it. */
            close(fds[i]);
            fds[i] = connected((unsigned)i);
            said[i] = 0;
        }
    } while (!input_ends(1000));
}

static void reset(double rate)
{
    begun_with(0);
    double begun = seconds_now();
    for (unsigned done = 0; !input_ends(0);) {
        if (done >= (seconds_now() - begun) * rate) {
            struct timespec pause = {0, 1000000};
            nanosleep(&pause, NULL);
            continue;
        }
        int fd = connected(done);
        struct linger linger = {1, 0};
        if (fd >= 0 && send(fd, first, done % (first_len + 1), MSG_NOSIGNAL) >= 0)
            setsockopt(fd, SOL_SOCKET, SO_LINGER, &linger, sizeof linger);
        close(fd);
        done++;
    }
}

/* Not with UDP_SEGMENT: few senders use it, and only a receiver with UDP_GRO would gain from it. */
static long send_batch(int fd, unsigned char *buffer, size_t size, long count)
{
    struct mmsghdr messages[BATCH];
    struct iovec parts[BATCH];
    if (count > BATCH)
        count = BATCH;
    memset(messages, 0, sizeof messages);
    for (long i = 0; i < count; i++) {
        parts[i] = (struct iovec){buffer, size};
        messages[i].msg_hdr.msg_iov = &parts[i];
        messages[i].msg_hdr.msg_iovlen = 1;
    }
    return sendmmsg(fd, messages, (unsigned)count, 0);
}

static void udp(size_t size, double rate, double seconds)
{
    if (size < first_len || size > 60000)
        die("size");
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0 || connect(fd, (struct sockaddr *)&server, sizeof server) < 0)
        die("udp");
    unsigned char *buffer = malloc(size);
    if (!buffer)
        die("malloc");
    memset(buffer, 7, size);
    memcpy(buffer, first, first_len);
    double begun = seconds_now(), now = begun;
    long sent = 0;
    if (seconds == 0)
        begun_with(1);
    while (seconds == 0 ? !input_ends(0) : now < begun + seconds) {
        long due = rate == 0 ? BATCH : (long)((now - begun) * rate) - sent;
        if (due > 0) {
            long done = send_batch(fd, buffer, size, due);
            if (done > 0)
                sent += done;
            else if (errno != EAGAIN && errno != ENOBUFS && errno != ECONNREFUSED)
                die("send");
        } else {
            struct timespec pause = {0, rate > 10000 ? 100000 : 1000000};
            nanosleep(&pause, NULL);
        }
        now = seconds_now();
    }
    printf("{\"sent\": %ld, \"rate\": %.1f}\n", sent, (double)sent / (now - begun));
}

int main(int argc, char **argv)
{
    if (argc >= 5)
        target(argv[2], argv[3], argv[4]);
    if (argc == 7 && strcmp(argv[1], "tcp") == 0)
        tcp(atoi(argv[5]), atof(argv[6]));
    else if (argc == 6 && strcmp(argv[1], "hold") == 0)
        hold(atoi(argv[5]));
    else if (argc == 6 && strcmp(argv[1], "drip") == 0 && first_len)
        drip(atoi(argv[5]));
    else if (argc == 6 && strcmp(argv[1], "reset") == 0)
        reset(atof(argv[5]));
    else if (argc == 8 && strcmp(argv[1], "udp") == 0)
        udp((size_t)atol(argv[5]), atof(argv[6]), atof(argv[7]));
    else {
        fprintf(stderr, "usage: see the source\n");
        return 2;
    }
    return 0;
}
