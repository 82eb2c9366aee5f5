/* Reliable messages between two nodes of this process, through the C interface, or over a kept TCP connection.
 *
 *   messages default|tcp MESSAGE IN_FLIGHT SECONDS
 *
 * MESSAGE is in hexadecimal; its first eight bytes are replaced by the time of sending. A message is in flight until the
 * receiving program has it and the sender knows that. Prints a line of JSON: the messages per second, and for each the
 * CPU time of both sides and the seconds until the receiving program has it.
 */
#include <gossip/gossip.h>

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { PATIENCE_MS = 30000, BATCH = 64 };

static unsigned char *message;
static size_t size;
static long in_flight;
static atomic_long received;
static atomic_llong one_way_ns;

static void die(const char *what)
{
    perror(what);
    exit(1);
}

#define OK(call) \
    do { \
        gossip_error_t *err = NULL; \
        gossip_status_t status = (call); \
        if (status != GOSSIP_OK) { \
            fprintf(stderr, "%s: %s %s\n", #call, gossip_status_name(status), gossip_error_message(err)); \
            exit(1); \
        } \
    } while (0)

static double seconds_on(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void stamp(void)
{
    const double now = seconds_on(CLOCK_MONOTONIC);
    memcpy(message, &now, sizeof now);
}

static void arrive(const unsigned char *data)
{
    double sent;
    memcpy(&sent, data, sizeof sent);
    atomic_fetch_add(&one_way_ns, (long long)((seconds_on(CLOCK_MONOTONIC) - sent) * 1e9));
    atomic_fetch_add(&received, 1);
}

/* This library */

static gossip_pool_t *sender;
static gossip_queue_t *results;

static void count(void *user_data, const uint8_t *data, size_t len, const gossip_message_t *details)
{
    (void)user_data, (void)details;
    if (len == size)
        arrive(data);
}

static gossip_pool_t *start(const char *name, const gossip_delegate_t *delegate, gossip_addr_t *addr)
{
    gossip_config_t *config;
    gossip_pool_config_t *lan;
    gossip_t *node;
    gossip_pool_t *pool;

    OK(gossip_config_new(&config));
    OK(gossip_config_set(config, "name", name, &err));
    OK(gossip_config_set(config, "bind_addr", "127.0.0.1", &err));
    OK(gossip_config_set(config, "bind_port", "0", &err));
    OK(gossip_new(config, &node, &err));
    gossip_config_free(config);
    OK(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, &err));
    OK(gossip_register_pool(node, lan, delegate, &pool, &err));
    gossip_pool_config_free(lan);
    OK(gossip_start(node, &err));
    OK(gossip_local_addr(node, addr));
    return pool;
}

static void start_nodes(void)
{
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_msg = count};
    gossip_addr_t addr;
    char text[32];
    const char *seed = text;

    start("receiver", &delegate, &addr);
    snprintf(text, sizeof text, "127.0.0.1:%d", addr.port);
    sender = start("sender", NULL, &addr);
    OK(gossip_pool_join(sender, &seed, 1, PATIENCE_MS, NULL, &err));
    OK(gossip_queue_new(10000, 64 << 20, &results));
}

/* A program with one message in flight uses the blocking call. */
static void send_to_node(void)
{
    if (in_flight == 1)
        OK(gossip_pool_send_reliable_to(sender, "receiver", message, size, PATIENCE_MS, NULL, &err));
    else
        OK(gossip_pool_send_reliable_async(sender, "receiver", message, size, PATIENCE_MS, results, 0, &err));
}

static long acks_of_node(void)
{
    gossip_event_t *events[BATCH];
    size_t taken;

    if (in_flight == 1)
        return 1;
    OK(gossip_queue_poll_batch(results, PATIENCE_MS, events, BATCH, &taken));
    for (size_t i = 0; i < taken; i++) {
        OK(gossip_event_result(events[i], &err));
        gossip_event_free(events[i]);
    }
    return (long)taken;
}

/* A kept connection: one write for each message, and one for each ack */

static int near_end, far_end;

static void *acknowledge(void *unused)
{
    unsigned char *buffer = malloc(size);
    (void)unused;
    while (buffer && recv(far_end, buffer, size, MSG_WAITALL) == (ssize_t)size) {
        arrive(buffer);
        if (send(far_end, "k", 1, MSG_NOSIGNAL) != 1)
            break;
    }
    die("acknowledge");
    return NULL;
}

static void start_connection(void)
{
    struct sockaddr_in addr = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof addr;
    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    pthread_t thread;

    if (bind(listener, (struct sockaddr *)&addr, len) < 0 || listen(listener, 1) < 0
        || getsockname(listener, (struct sockaddr *)&addr, &len) < 0)
        die("listen");
    near_end = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(near_end, (struct sockaddr *)&addr, len) < 0 || (far_end = accept(listener, NULL, NULL)) < 0)
        die("connect");
    setsockopt(near_end, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    setsockopt(far_end, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    if (pthread_create(&thread, NULL, acknowledge, NULL) != 0)
        die("pthread_create");
}

static void send_on_connection(void)
{
    if (send(near_end, message, size, MSG_NOSIGNAL) != (ssize_t)size)
        die("send");
}

static long acks_of_connection(void)
{
    char acks[BATCH];
    ssize_t taken = recv(near_end, acks, sizeof acks, 0);
    if (taken <= 0)
        die("recv");
    return taken;
}

/* Keeps `in_flight` messages in flight for this time, waits for the last, and returns their number. */
static long run(void (*send_one)(void), long (*acks)(void), double seconds)
{
    const double end = seconds_on(CLOCK_MONOTONIC) + seconds;
    long sent = 0, done = 0;

    do {
        for (; sent - done < in_flight; sent++) {
            stamp();
            send_one();
        }
        done += acks();
    } while (seconds_on(CLOCK_MONOTONIC) < end);
    while (done < sent)
        done += acks();
    return done;
}

int main(int argc, char **argv)
{
    void (*send_one)(void) = send_to_node;
    long (*acks)(void) = acks_of_node;

    if (argc != 5 || strlen(argv[2]) / 2 < sizeof(double)) {
        fprintf(stderr, "usage: messages default|tcp MESSAGE IN_FLIGHT SECONDS\n");
        return 2;
    }
    size = strlen(argv[2]) / 2;
    in_flight = atol(argv[3]);
    const double seconds = atof(argv[4]);
    if (!(message = malloc(size)))
        die("malloc");
    for (size_t i = 0; i < size; i++)
        sscanf(argv[2] + 2 * i, "%2hhx", &message[i]);
    if (strcmp(argv[1], "tcp") == 0) {
        start_connection();
        send_one = send_on_connection;
        acks = acks_of_connection;
    } else {
        start_nodes();
    }

    const long warm_up = run(send_one, acks, seconds / 5);
    atomic_store(&one_way_ns, 0);
    const double begun = seconds_on(CLOCK_MONOTONIC), used = seconds_on(CLOCK_PROCESS_CPUTIME_ID);
    const long done = run(send_one, acks, seconds);
    const double wall = seconds_on(CLOCK_MONOTONIC) - begun, cpu = seconds_on(CLOCK_PROCESS_CPUTIME_ID) - used;
    if (atomic_load(&received) != warm_up + done) {
        fprintf(stderr, "%ld messages were acknowledged, but %ld arrived\n", warm_up + done, atomic_load(&received));
        return 1;
    }
    printf("{\"rate\": %f, \"cpu_us\": %f, \"one_way\": %.9f}\n", (double)done / wall, cpu * 1e6 / (double)done,
           (double)atomic_load(&one_way_ns) / 1e9 / (double)done);
    return 0;
}
