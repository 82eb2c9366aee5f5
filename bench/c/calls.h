/* What messages.c and requests.c share: the command line, two nodes, a kept TCP connection, and the measurement.
 *
 *   PROGRAM MODE DATA IN_FLIGHT SECONDS
 *
 * MODE is `tcp` for a kept TCP connection. For two nodes it is `default`, `key`, `uncompressed`, or `delayed` when the
 * program runs under delay.c. DATA is in hexadecimal, or `@FILE`; its first eight bytes are replaced by the time of
 * sending. A call is in flight until the receiving program has it and the sender has the response. The program prints a
 * line of JSON: the calls per second, and for each the CPU time of both sides and the seconds until it has arrived.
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

enum { TIMEOUT_MS = 30000, BATCH = 64, DATA_MAX = 1 << 20 };

static const char *mode;
static unsigned char data[DATA_MAX];
static size_t size;
static long in_flight;
static double seconds;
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

static int mode_is(const char *name)
{
    return strcmp(mode, name) == 0;
}

static void read_arguments(int argc, char **argv)
{
    if (argc == 5 && argv[2][0] == '@') {
        FILE *file = fopen(argv[2] + 1, "rb");
        if (file == NULL)
            die(argv[2] + 1);
        size = fread(data, 1, sizeof data, file);
        fclose(file);
    } else if (argc == 5) {
        while (size < strlen(argv[2]) / 2 && size < sizeof data && sscanf(argv[2] + 2 * size, "%2hhx", &data[size]) == 1)
            size++;
    }
    mode = argc == 5 ? argv[1] : "";
    if (size < sizeof(double) || !(mode_is("tcp") || mode_is("default") || mode_is("key") || mode_is("uncompressed") || mode_is("delayed"))) {
        fprintf(stderr, "usage: %s tcp|default|key|uncompressed|delayed HEX|@FILE IN_FLIGHT SECONDS\n", argv[0]);
        exit(2);
    }
    in_flight = atol(argv[3]);
    seconds = atof(argv[4]);
}

static double seconds_on(clockid_t clock)
{
    struct timespec now;
    clock_gettime(clock, &now);
    return (double)now.tv_sec + (double)now.tv_nsec / 1e9;
}

static void count_arrival(const unsigned char *bytes, size_t len)
{
    double sent;

    if (len != size)
        return;
    memcpy(&sent, bytes, sizeof sent);
    atomic_fetch_add(&one_way_ns, (long long)((seconds_on(CLOCK_MONOTONIC) - sent) * 1e9));
    atomic_fetch_add(&received, 1);
}

/* This library */

static gossip_pool_t *sender, *receiver;
static gossip_queue_t *results;

static gossip_pool_t *start_node(const char *name, const gossip_delegate_t *delegate, gossip_addr_t *addr)
{
    gossip_config_t *config;
    gossip_pool_config_t *lan;
    gossip_t *node;
    gossip_pool_t *pool;

    OK(gossip_config_new(&config));
    OK(gossip_config_set(config, "name", name, &err));
    OK(gossip_config_set(config, "bind_addr", mode_is("delayed") ? "192.0.2.1" : "127.0.0.1", &err));
    OK(gossip_config_set(config, "advertise_addr", mode_is("delayed") ? "192.0.2.2" : "", &err));
    OK(gossip_config_set(config, "bind_port", "0", &err));
    OK(gossip_new(config, &node, &err));
    gossip_config_free(config);
    OK(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, &err));
    if (mode_is("key"))
        OK(gossip_pool_config_add_key(lan, "a key of 32 bytes, for AES-256..", 32, &err));
    if (mode_is("uncompressed"))
        OK(gossip_pool_config_set(lan, "enable_compression", "false", &err));
    OK(gossip_register_pool(node, lan, delegate, &pool, &err));
    gossip_pool_config_free(lan);
    OK(gossip_start(node, &err));
    OK(gossip_advertise_addr(node, addr));
    return pool;
}

/* `delegate` is the receiver's. */
static void start_nodes(const gossip_delegate_t *delegate)
{
    gossip_addr_t addr;
    char text[GOSSIP_ADDR_TEXT_SIZE];
    const char *seed = text;

    receiver = start_node("receiver", delegate, &addr);
    OK(gossip_addr_format(&addr, text, sizeof text, NULL));
    sender = start_node("sender", NULL, &addr);
    OK(gossip_pool_join(sender, &seed, 1, TIMEOUT_MS, NULL, &err));
    OK(gossip_queue_new(10000, 64 << 20, &results));
}

/* Waits for results, and returns their number. With one call in flight, the blocking function has already waited. */
static long results_of_node(void)
{
    gossip_event_t *events[BATCH];
    size_t count;

    if (in_flight == 1)
        return 1;
    OK(gossip_queue_poll_batch(results, TIMEOUT_MS, events, BATCH, &count));
    for (size_t i = 0; i < count; i++) {
        OK(gossip_event_result(events[i], &err));
        gossip_event_free(events[i]);
    }
    return (long)count;
}

/* A kept connection: one write for each call, and one for each response */

static int near_end, far_end;
static size_t response_size;

static void *respond_on_connection(void *unused)
{
    static unsigned char buffer[DATA_MAX];

    (void)unused;
    while (recv(far_end, buffer, size, MSG_WAITALL) == (ssize_t)size) {
        count_arrival(buffer, size);
        if (send(far_end, buffer, response_size, MSG_NOSIGNAL) != (ssize_t)response_size)
            break;
    }
    die("respond");
    return NULL;
}

static void start_connection(size_t response)
{
    struct sockaddr_in addr = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof addr;
    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    pthread_t thread;

    response_size = response;
    if (bind(listener, (struct sockaddr *)&addr, len) < 0 || listen(listener, 1) < 0
        || getsockname(listener, (struct sockaddr *)&addr, &len) < 0)
        die("listen");
    near_end = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(near_end, (struct sockaddr *)&addr, len) < 0 || (far_end = accept(listener, NULL, NULL)) < 0)
        die("connect");
    setsockopt(near_end, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    setsockopt(far_end, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    if (pthread_create(&thread, NULL, respond_on_connection, NULL) != 0)
        die("pthread_create");
}

static void send_on_connection(void)
{
    if (send(near_end, data, size, MSG_NOSIGNAL) != (ssize_t)size)
        die("send");
}

/* Reads what has arrived, and returns the number of responses that are now complete. */
static long responses_on_connection(void)
{
    static char buffer[1 << 16];
    static size_t partial;
    const ssize_t len = recv(near_end, buffer, sizeof buffer, 0);

    if (len <= 0)
        die("recv");
    const size_t total = partial + (size_t)len;
    partial = total % response_size;
    return (long)(total / response_size);
}

/* Keeps `in_flight` calls in flight for this time, waits for the last, and returns their number. */
static long run(void (*call)(void), long (*completed)(void), double duration)
{
    const double end = seconds_on(CLOCK_MONOTONIC) + duration;
    long sent = 0, done = 0;

    do {
        for (; sent - done < in_flight; sent++) {
            const double now = seconds_on(CLOCK_MONOTONIC);
            memcpy(data, &now, sizeof now);
            call();
        }
        done += completed();
    } while (seconds_on(CLOCK_MONOTONIC) < end);
    while (done < sent)
        done += completed();
    return done;
}

/* Warms up, measures and prints. Returns the exit status. */
static int measure(void (*call)(void), long (*completed)(void))
{
    const long warm_up = run(call, completed, seconds / 5);
    atomic_store(&one_way_ns, 0);
    const double begun = seconds_on(CLOCK_MONOTONIC), used = seconds_on(CLOCK_PROCESS_CPUTIME_ID);
    const long done = run(call, completed, seconds);
    const double wall = seconds_on(CLOCK_MONOTONIC) - begun, cpu = seconds_on(CLOCK_PROCESS_CPUTIME_ID) - used;

    if (atomic_load(&received) != warm_up + done) {
        fprintf(stderr, "%ld calls succeeded, but %ld arrived\n", warm_up + done, atomic_load(&received));
        return 1;
    }
    printf("{\"rate\": %f, \"cpu_us\": %f, \"one_way\": %.9f}\n", (double)done / wall, cpu * 1e6 / (double)done,
           (double)atomic_load(&one_way_ns) / 1e9 / (double)done);
    return 0;
}
