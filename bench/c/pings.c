/* The least that a member of an idle cluster can do: send one ping per second, and answer pings.
 *
 * It prints its address. Each line of input is the address of a peer, or empty, and is answered with the number of
 * members (see cases/processes.py). It runs until its input ends.
 */
#include <arpa/inet.h>
#include <netinet/in.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

constexpr int PEERS_MAX = 1000;
constexpr int PING = 'p';
constexpr int ACK = 'a';
constexpr int INTERVAL_MS = 1000;

/* As large as memberlist's: a ping names its sender and its target. */
constexpr int PING_SIZE = 64;
constexpr int ACK_SIZE = 24;

static struct sockaddr_in peers[PEERS_MAX];
static int peer_count;

static long long now_ms()
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

static struct sockaddr_in loopback(int port)
{
    return (struct sockaddr_in){.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
}

static void answer(int fd)
{
    char buffer[1500];
    struct sockaddr_in from;
    socklen_t len = sizeof from;
    if (recvfrom(fd, buffer, sizeof buffer, 0, (struct sockaddr *)&from, &len) > 0 && buffer[0] == PING) {
        buffer[0] = ACK;
        sendto(fd, buffer, ACK_SIZE, 0, (struct sockaddr *)&from, len);
    }
}

/* The harness waits for each answer, so stdio never buffers a second line that poll would miss. */
static void read_line()
{
    char line[64];
    if (!fgets(line, sizeof line, stdin))
        exit(0);
    const char *colon = strrchr(line, ':');
    if (colon && peer_count < PEERS_MAX)
        peers[peer_count++] = loopback(atoi(colon + 1));
    printf("{\"members\": %d}\n", peer_count + 1);
}

int main()
{
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_NONBLOCK, 0);
    struct sockaddr_in addr = loopback(0);
    socklen_t len = sizeof addr;
    if (fd < 0 || bind(fd, (struct sockaddr *)&addr, len) < 0 || getsockname(fd, (struct sockaddr *)&addr, &len) < 0) {
        perror("socket");
        return 1;
    }
    setvbuf(stdout, nullptr, _IOLBF, 0);
    printf("{\"addr\": \"127.0.0.1:%d\"}\n", ntohs(addr.sin_port));
    srand(addr.sin_port);
    for (long long due = now_ms() + rand() % INTERVAL_MS;;) {
        struct pollfd fds[] = {{.fd = fd, .events = POLLIN}, {.fd = STDIN_FILENO, .events = POLLIN}};
        long long wait_ms = due - now_ms();
        if (wait_ms <= 0) {
            char ping[PING_SIZE] = {PING};
            if (peer_count)
                sendto(fd, ping, sizeof ping, 0, (struct sockaddr *)&peers[rand() % peer_count], sizeof peers[0]);
            due += INTERVAL_MS;
        } else if (poll(fds, 2, (int)wait_ms) > 0) {
            if (fds[0].revents)
                answer(fd);
            if (fds[1].revents)
                read_line();
        }
    }
}
