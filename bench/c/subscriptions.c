/* The costs of many subscriptions in one process. A second process publishes, and pings the first one all the time.
 *
 *   subscriptions LOAD one|many COUNT
 *
 * COUNT subscriptions share one queue, or each has its own. Nobody reads them during a measurement. The loads are:
 *
 *   same       they have the same subject, and begin, fill, overflow and end
 *   distinct   each has its own subject, and they begin, fill and end
 *   freed      they have the same subject, begin and fill, and end because their queues are freed
 *   large      they get 10 publications of 100 kB, each between publications with another subject
 *   small      they get 10,000 publications of 100 bytes, each in a batch of its own
 *
 * The program prints a line of JSON. It has the CPU seconds of each step, or the growth of the peak memory in bytes, and
 * the longest wait for an ack in seconds.
 */
#include "basics.h"
#include "../../tests/rig/ok.h"

#include <pthread.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/prctl.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <unistd.h>

constexpr int TIMEOUT_MS = 60000;
constexpr int PING_GAP_US = 10000;
constexpr int SMALL = 100;
constexpr int LARGE = 100000;
constexpr int TOTAL = 1000000;
constexpr int NOTICES = 4;

/* A subscription overflows when it has 4 MiB, and its oldest publication has waited for a second. */
constexpr int FLOOD_COUNT = 6;
constexpr int FLOOD_SIZE = 1000000;
constexpr int STALE_US = 1100000;

/* The second process publishes `repeats` times to each of the first `subjects`, and then to the subject `done`. */
struct order {
    long subjects, repeats;
    size_t size;
    bool is_mixed;
};

static gossip_pool_t *pool;
static char address[GOSSIP_ADDR_TEXT_SIZE];
static int other_process;
static _Atomic double longest_ack;

static long count, queue_count, subjects;
static gossip_queue_t **queues, *done;

[[noreturn]] static void fail(const char *why)
{
    fprintf(stderr, "%s\n", why);
    _exit(1);
}

static void transmit(const void *data, size_t len)
{
    if (write(other_process, data, len) != (ssize_t)len)
        die("write");
}

static void receive(void *data, size_t len)
{
    if (read(other_process, data, len) != (ssize_t)len)
        fail("the other process has ended");
}

static const char *subject_of(long number)
{
    static char subject[32];

    snprintf(subject, sizeof subject, "user:%ld", number);
    return subject;
}

/* The subscriber tells the publisher its address. */
static void join(bool is_publisher)
{
    const char *settings[] = {"name", is_publisher ? "publisher" : "subscriber", "bind_addr", "127.0.0.1", "bind_port", "0",
                              "min_members", "2", "allow_unencrypted", "true", "log_level", "error",
                              is_publisher ? "seeds" : nullptr, address, nullptr};
    gossip_t *node;
    gossip_addr_t addr;
    int32_t readiness;

    if (is_publisher)
        receive(address, sizeof address);
    OK(gossip_open(settings, nullptr, &node, &pool, &err));
    if (!is_publisher) {
        OK(gossip_local_addr(node, &addr));
        OK(gossip_addr_format(&addr, address, sizeof address, nullptr));
        transmit(address, sizeof address);
    }
    OK(gossip_pool_wait_ready(pool, TIMEOUT_MS, &readiness, &err));
    if (readiness != GOSSIP_READINESS_JOINED)
        fail("the processes did not find each other");
}

static void *keep_pinging(void *)
{
    for (;; usleep(PING_GAP_US)) {
        const double begun = seconds_on(CLOCK_MONOTONIC);
        gossip_status_t result;
        do
            result = gossip_pool_ping_to(pool, address, TIMEOUT_MS, nullptr, nullptr);
        while (result == GOSSIP_ERR_NO_RESPONSE);
        OK(result);
        const double waited = seconds_on(CLOCK_MONOTONIC) - begun;
        if (waited > longest_ack)
            longest_ack = waited;
    }
    return nullptr;
}

static _Noreturn void run_publisher()
{
    static char data[FLOOD_SIZE];
    pthread_t pinger;
    struct order order;

    prctl(PR_SET_PDEATHSIG, SIGKILL);
    for (size_t i = 0; i < sizeof data; i++)
        data[i] = (char)rand();
    join(true);
    if (pthread_create(&pinger, nullptr, keep_pinging, nullptr) != 0)
        fail("no thread could be started");
    while (read(other_process, &order, sizeof order) == sizeof order) {
        for (long i = 0; i < order.subjects * order.repeats; i++) {
            if (order.is_mixed)
                OK(gossip_pool_publish(pool, "other", data, SMALL, TIMEOUT_MS, &err));
            OK(gossip_pool_publish(pool, subject_of(i % order.subjects), data, order.size, TIMEOUT_MS, &err));
        }
        OK(gossip_pool_publish(pool, "done", data, 1, TIMEOUT_MS, &err));
    }
    transmit(&(double){longest_ack}, sizeof(double));
    _exit(0);
}

static gossip_event_type_t next_type(const gossip_queue_t *queue)
{
    gossip_event_t *event;

    OK(gossip_queue_poll(queue, TIMEOUT_MS, &event));
    const gossip_event_type_t type = gossip_event_type(event);
    gossip_event_free(event);
    return type;
}

/* Returns when the publications have reached this node, whose network thread has then done its earlier work too. */
static void fetch(struct order order)
{
    transmit(&order, sizeof order);
    if (next_type(done) != GOSSIP_EVENT_PUBLICATION)
        fail("a subscription that was read has lost publications");
}

static long pending_in(const gossip_queue_t *queue)
{
    uint64_t pending;

    OK(gossip_queue_stats(queue, nullptr, nullptr, &pending, nullptr));
    return (long)pending;
}

/* Waits until the queues have this many publications for each subscription. */
static void await_pending(long each)
{
    const double deadline = seconds_on(CLOCK_MONOTONIC) + TIMEOUT_MS / 1e3;

    for (long i = 0; i < queue_count; i++)
        for (; pending_in(queues[i]) < each * count / queue_count; usleep(1000))
            if (seconds_on(CLOCK_MONOTONIC) > deadline)
                fail("publications are missing");
}

static void begin()
{
    for (long i = 0; i < queue_count; i++)
        OK(gossip_queue_new(10000, 64 << 20, &queues[i]));
    for (long i = 0; i < count; i++)
        OK(gossip_pool_subscribe(pool, subject_of(i % subjects), false, queues[i % queue_count], (uint64_t)i, &err));
}

static void fill()
{
    for (long i = 1; i <= NOTICES; i++)
        fetch((struct order){subjects, 1, SMALL, false});
    await_pending(NOTICES);
}

/* Each half fits in the publisher's log, so the subscription that is read loses nothing while this process is paused. */
static void overflow()
{
    for (int half = 0; half < 2; half++)
        fetch((struct order){1, FLOOD_COUNT / 2, FLOOD_SIZE, false});
}

/* Empties the queues. It times out unless each subscription has overflowed. */
static void read_losses()
{
    for (long i = 0; i < queue_count; i++)
        for (long losses = 0; losses < count / queue_count || pending_in(queues[i]) > 0;)
            losses += next_type(queues[i]) == GOSSIP_EVENT_PUBLICATIONS_LOST;
}

static void free_queues()
{
    for (long i = 0; i < queue_count; i++)
        gossip_queue_free(queues[i]);
    /* The node might notice only with the next publication that the subscriptions have ended. */
    fetch((struct order){1, 1, SMALL, false});
}

static void unsubscribe()
{
    /* Connections don't close in the order in which they were opened. A prime stride visits each of them once. */
    for (int64_t i = 0; i < count; i++) {
        const int64_t tag = i * INT32_MAX % count;
        OK(gossip_pool_unsubscribe(pool, queues[tag % queue_count], (uint64_t)tag));
    }
    free_queues();
}

static void time_step(const char *name, void (*step)())
{
    const double before = seconds_on(CLOCK_PROCESS_CPUTIME_ID);

    step();
    fetch((struct order){0});
    printf("\"%s\": %.6f, ", name, seconds_on(CLOCK_PROCESS_CPUTIME_ID) - before);
    fflush(stdout);
}

static void measure_time(bool overflows, void (*end)())
{
    time_step("begin", begin);
    time_step("fill", fill);
    if (overflows) {
        usleep(STALE_US);
        time_step("overflow", overflow);
        read_losses();
        fill();
    }
    time_step("end", end);
}

/* A size from /proc/self/status, in bytes. */
static long status_of(const char *field)
{
    char line[256];
    long kibibytes = 0;
    FILE *file = fopen("/proc/self/status", "r");

    if (file == nullptr)
        die("/proc/self/status");
    while (fgets(line, sizeof line, file))
        if (strncmp(line, field, strlen(field)) == 0)
            kibibytes = atol(line + strlen(field));
    fclose(file);
    return kibibytes * 1024;
}

static void measure_memory(struct order order, long orders)
{
    begin();
    const long before = status_of("VmRSS:");
    for (long i = 0; i < orders; i++)
        fetch(order);
    await_pending(orders * order.repeats);
    printf("\"memory\": %ld, ", status_of("VmHWM:") - before);
}

static void measure(const char *load)
{
    subjects = strcmp(load, "distinct") == 0 ? count : 1;
    if (strcmp(load, "same") == 0)
        measure_time(true, unsubscribe);
    else if (strcmp(load, "distinct") == 0)
        measure_time(false, unsubscribe);
    else if (strcmp(load, "freed") == 0)
        measure_time(false, free_queues);
    else if (strcmp(load, "large") == 0)
        measure_memory((struct order){1, TOTAL / LARGE, LARGE, true}, 1);
    else if (strcmp(load, "small") == 0)
        measure_memory((struct order){1, 1, SMALL, false}, TOTAL / SMALL);
    else
        fail("LOAD must be same, distinct, freed, large or small");
}

int main(int argc, char **argv)
{
    int ends[2];
    double ack;

    if (argc != 4 || (count = atol(argv[3])) < 1 || (strcmp(argv[2], "one") != 0 && strcmp(argv[2], "many") != 0))
        fail("usage: subscriptions LOAD one|many COUNT");
    queue_count = strcmp(argv[2], "one") == 0 ? 1 : count;
    /* A library that copied the data for each subscription would exhaust the machine's memory. */
    setrlimit(RLIMIT_DATA, &(struct rlimit){2u << 30, 2u << 30});
    if (socketpair(AF_UNIX, SOCK_SEQPACKET, 0, ends) != 0)
        die("socketpair");
    const pid_t child = fork();
    if (child < 0)
        die("fork");
    other_process = ends[child == 0];
    close(ends[child != 0]);
    if (child == 0)
        run_publisher();

    if ((queues = calloc((size_t)queue_count, sizeof *queues)) == nullptr)
        die("calloc");
    join(false);
    OK(gossip_queue_new(10000, 64 << 20, &done));
    OK(gossip_pool_subscribe(pool, "done", false, done, 0, &err));
    fetch((struct order){0});
    printf("{");
    measure(argv[1]);
    /* The pings also cover work that the node does shortly after the last step. */
    usleep(10 * PING_GAP_US);
    fetch((struct order){0});
    usleep(PING_GAP_US);
    shutdown(other_process, SHUT_WR);
    receive(&ack, sizeof ack);
    printf("\"ack\": %.6f}\n", ack);
    return 0;
}
