/* Runs a command in a network namespace of its own, where packets are delayed but not lost. It needs no netem, which many
 * kernels lack.
 *
 *   delay ONE_WAY_MS COMMAND...
 *
 * The namespace has the address 192.0.2.1 on a TUN device. A packet to 192.0.2.2 comes back after the delay, with its
 * addresses swapped. So a socket that is bound to 192.0.2.1 is reached at 192.0.2.2, in both directions. The exit status
 * is that of the command, or 1 if the device has dropped packets.
 */
#include <arpa/inet.h>
#include <fcntl.h>
#include <linux/if_tun.h>
#include <net/if.h>
#include <netinet/ip.h>
#include <poll.h>
#include <pthread.h>
#include <sched.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <time.h>
#include <unistd.h>

/* Jumbo frames, so that copying packets leaves most of the CPU to the command. */
enum { MTU = 9000, DEVICE_QUEUE = 10000, READS_AT_ONCE = 16 };

struct packet {
    struct packet *next;
    long long due_ns;
    ssize_t len;
    union {
        struct iphdr header;
        unsigned char bytes[MTU];
    };
};

static int tun;
static long long delay_ns;

static void check(int is_ok, const char *what)
{
    if (!is_ok) {
        perror(what);
        exit(1);
    }
}

static long long now_ns(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000000LL + now.tv_nsec;
}

static void create_device(void)
{
    struct ifreq request = {.ifr_name = "delay", .ifr_flags = IFF_TUN | IFF_NO_PI};
    struct sockaddr_in addr = {.sin_family = AF_INET};

    check(unshare(CLONE_NEWNET) == 0 || unshare(CLONE_NEWUSER | CLONE_NEWNET) == 0, "no network namespace");
    check((tun = open("/dev/net/tun", O_RDWR | O_NONBLOCK | O_CLOEXEC)) >= 0, "/dev/net/tun");
    check(ioctl(tun, TUNSETIFF, &request) == 0, "no TUN device");
    const int control = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    request.ifr_mtu = MTU;
    check(ioctl(control, SIOCSIFMTU, &request) == 0, "SIOCSIFMTU");
    request.ifr_qlen = DEVICE_QUEUE;
    check(ioctl(control, SIOCSIFTXQLEN, &request) == 0, "SIOCSIFTXQLEN");
    addr.sin_addr.s_addr = inet_addr("192.0.2.1");
    memcpy(&request.ifr_addr, &addr, sizeof addr);
    check(ioctl(control, SIOCSIFADDR, &request) == 0, "SIOCSIFADDR");
    addr.sin_addr.s_addr = inet_addr("192.0.2.2");
    memcpy(&request.ifr_dstaddr, &addr, sizeof addr);
    check(ioctl(control, SIOCSIFDSTADDR, &request) == 0, "SIOCSIFDSTADDR");
    request.ifr_flags = IFF_UP;
    check(ioctl(control, SIOCSIFFLAGS, &request) == 0, "SIOCSIFFLAGS");
}

/* Returns the next IPv4 packet with its addresses swapped, which leaves all checksums valid, or NULL. */
static struct packet *read_packet(void)
{
    struct packet *packet = malloc(sizeof *packet);

    check(packet != NULL, "malloc");
    packet->len = read(tun, packet->bytes, MTU);
    if (packet->len < (ssize_t)sizeof packet->header || packet->header.version != 4) {
        free(packet);
        return NULL;
    }
    const uint32_t source = packet->header.saddr;
    packet->header.saddr = packet->header.daddr;
    packet->header.daddr = source;
    packet->due_ns = now_ns() + delay_ns;
    packet->next = NULL;
    return packet;
}

static void *reflect(void *unused)
{
    struct packet *first = NULL, *last = NULL, *packet;

    for (;;) {
        const long long wait_ns = first == NULL ? 1000000000 : first->due_ns - now_ns();
        const struct timespec wait = {wait_ns / 1000000000, wait_ns % 1000000000};
        if (wait_ns > 0)
            ppoll(&(struct pollfd){.fd = tun, .events = POLLIN}, 1, &wait, NULL);
        for (int i = 0; i < READS_AT_ONCE && (packet = read_packet()) != NULL; i++) {
            *(first == NULL ? &first : &last->next) = packet;
            last = packet;
        }
        while ((packet = first) != NULL && packet->due_ns <= now_ns()) {
            check(write(tun, packet->bytes, (size_t)packet->len) == packet->len, "write");
            first = packet->next;
            free(packet);
        }
    }
    return unused;
}

/* The device's dropped packets in both directions (proc_net(5)). */
static long dropped_packets(void)
{
    FILE *file = fopen("/proc/self/net/dev", "r");
    char line[512];
    long in = 0, out = 0;

    check(file != NULL, "/proc/self/net/dev");
    while (fgets(line, sizeof line, file) != NULL)
        sscanf(line, " delay: %*s %*s %*s %ld %*s %*s %*s %*s %*s %*s %*s %ld", &in, &out);
    fclose(file);
    return in + out;
}

int main(int argc, char **argv)
{
    pthread_t thread;
    int status;

    if (argc < 3) {
        fprintf(stderr, "usage: delay ONE_WAY_MS COMMAND...\n");
        return 2;
    }
    delay_ns = atoll(argv[1]) * 1000000;
    create_device();
    const pid_t child = fork();
    check(child >= 0, "fork");
    if (child == 0) {
        prctl(PR_SET_PDEATHSIG, SIGKILL);
        execvp(argv[2], argv + 2);
        check(0, argv[2]);
    }
    check(pthread_create(&thread, NULL, reflect, NULL) == 0, "pthread_create");
    check(waitpid(child, &status, 0) == child, "waitpid");
    if (dropped_packets() > 0) {
        fprintf(stderr, "the device has dropped %ld packets\n", dropped_packets());
        return 1;
    }
    return WIFEXITED(status) ? WEXITSTATUS(status) : 1;
}
