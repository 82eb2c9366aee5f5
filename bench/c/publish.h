/* A process that publishes, subscribes or does both, for this library and its peers.
 *
 *   PROGRAM [alternating] BOARD NUMBER MEMBERS PUBLISHERS WANTING SIZE GAP WINDOW [ADDRESS]
 *
 * The members are numbered from 0. The first PUBLISHERS publish SIZE bytes, each once in GAP seconds, or without a pause if
 * GAP is 0. The last WANTING subscribe to their subject, and any others to another subject. ADDRESS is that of the broker,
 * or of member 0. With `alternating`, two subjects take turns, and a subscriber has a subscription for each.
 *
 * BOARD is a file that all members map. For each member and publisher it has the number of publications that have
 * arrived. Unless WINDOW is 0, a publisher stays within that many publications of the slowest subscriber.
 *
 * The program prints its address, and then answers each line of its input with a line of JSON:
 *
 *   an empty line, when all members run   it subscribes, and answers when it is ready
 *   START SECONDS                         it publishes from START (CLOCK_MONOTONIC), and waits for each publisher's last
 *                                         publication. It answers how many it has sent and received, when the last one
 *                                         arrived, and with a GAP how long each took from another member
 *
 * It fails if a publication is missing, repeated or out of order.
 */
#include "member.h"

#include <fcntl.h>
#include <semaphore.h>
#include <stdatomic.h>
#include <sys/mman.h>

#define SUBJECT "room:42"
#define SECOND_SUBJECT "room:44"
#define OTHER_SUBJECT "room:43"

constexpr int SUBJECT_LEN = sizeof SUBJECT - 1;
constexpr int LATENCIES_MAX = 1 << 16;

/* The publications take turns among this many random bytes, so that a batch of them can't be compressed. */
constexpr int NOISE = 256 << 10;

/* The first bytes of a publication. */
struct head {
    int32_t publisher, is_last;
    int64_t number;
    double sent;
};

static long publishers, wanting, window;
static bool wants, alternates;
static _Atomic int64_t (*board)[MEMBERS_MAX];

/* The reading thread owns `turn` until it posts `complete`. */
static struct {
    long received, finished, timed;
    double ended;
} turn;
static double latencies[LATENCIES_MAX];
static sem_t complete;

static void deliver(const void *data, size_t len)
{
    struct head head;

    if (!wants || len != size)
        fail("a publication has the wrong subject or size");
    memcpy(&head, data, sizeof head);
    if (head.publisher < 0 || head.publisher >= publishers || head.number != board[number][head.publisher])
        fail("a publication is missing, repeated or out of order");
    atomic_store_explicit(&board[number][head.publisher], head.number + 1, memory_order_relaxed);
    turn.received++;
    if (gap > 0 && head.publisher != number && turn.timed < LATENCIES_MAX)
        latencies[turn.timed++] = seconds_on(CLOCK_MONOTONIC) - head.sent;
    if (head.is_last && ++turn.finished == publishers) {
        turn.ended = seconds_on(CLOCK_MONOTONIC);
        sem_post(&complete);
    }
}

/* Waits until the window has room for publication `next`, and returns the first number beyond the window. */
static int64_t await_room(const struct system *system, int64_t next)
{
    const double deadline = seconds_on(CLOCK_MONOTONIC) + TIMEOUT_MS / 1e3;

    while (seconds_on(CLOCK_MONOTONIC) < deadline) {
        int64_t slowest = next;
        for (long member = members - wanting; member < members; member++)
            if (board[member][number] < slowest)
                slowest = board[member][number];
        /* Room for only a few publications would make the batches small. */
        if (next - slowest <= window * 3 / 4)
            return slowest + window;
        if (system->flush)
            system->flush();
        /* All publishers together look once in a millisecond. */
        usleep(1000 * (useconds_t)publishers);
    }
    fail("a subscriber has stopped receiving");
    return 0;
}

/* The bytes before the data are for its subject, so that ZeroMQ needs no copy. */
static char *next_data()
{
    static char noise[NOISE];
    static size_t at = NOISE;
    const size_t step = SUBJECT_LEN + size;

    if (at == NOISE) {
        srand((unsigned)number);
        for (size_t i = 0; i < NOISE; i++)
            noise[i] = (char)rand();
    }
    at = at + 2 * step <= NOISE ? at + step : 0;
    return noise + at + SUBJECT_LEN;
}

/* Returns the number of publications. */
static long publish_for(const struct system *system, double start, double seconds)
{
    static int64_t next, limit;
    struct head head = {.publisher = (int32_t)number};
    long count = 0;

    sleep_until(start);
    for (; !head.is_last; count++) {
        char *data = next_data();
        if (window > 0 && next >= limit)
            limit = await_room(system, next);
        if (gap > 0) {
            /* The publishers spread evenly over the gap. */
            sleep_until(start + gap * ((double)count + (double)number / (double)publishers));
            head.sent = seconds_on(CLOCK_MONOTONIC);
            head.is_last = gap * ((double)count + 1.5) > seconds;
        } else if (count % 64 == 63) {
            /* Reading the clock for every publication would be a noticeable part of the work. */
            head.is_last = seconds_on(CLOCK_MONOTONIC) >= start + seconds;
        }
        subject = alternates && next % 2 ? SECOND_SUBJECT : SUBJECT;
        memcpy(data - SUBJECT_LEN, subject, SUBJECT_LEN);
        head.number = next++;
        memcpy(data, &head, sizeof head);
        system->publish(data);
        if (system->flush && (gap > 0 || head.is_last))
            system->flush();
    }
    return count;
}

static void take_turn(const struct system *system, double start, double seconds)
{
    const long sent = publishes ? publish_for(system, start, seconds) : 0;
    const struct timespec deadline = timespec_of(seconds_on(CLOCK_REALTIME) + seconds + TIMEOUT_MS / 1e3);

    if (wants && sem_timedwait(&complete, &deadline) != 0)
        fail("the last publication did not arrive");
    printf("{\"sent\": %ld, \"received\": %ld, \"ended\": %.6f, \"latencies\": [", sent, turn.received, turn.ended);
    for (long i = 0; i < turn.timed; i++)
        printf("%s%.7f", i > 0 ? ", " : "", latencies[i]);
    memset(&turn, 0, sizeof turn);
    puts("]}");
}

static void read_arguments(int argc, char **argv)
{
    if (argc != 9 && argc != 10)
        fail("usage: PROGRAM [alternating] BOARD NUMBER MEMBERS PUBLISHERS WANTING SIZE GAP WINDOW [ADDRESS]");
    number = atol(argv[2]);
    members = atol(argv[3]);
    publishers = atol(argv[4]);
    wanting = atol(argv[5]);
    size = (size_t)atol(argv[6]);
    gap = atof(argv[7]);
    window = atol(argv[8]);
    address = argv[9];
    if (members > MEMBERS_MAX || size < sizeof(struct head) || SUBJECT_LEN + size > NOISE)
        fail("MEMBERS or SIZE is out of range");
    publishes = number < publishers;
    wants = number >= members - wanting;
    if (wants || !publishes)
        wanted[wanted_count++] = wants ? SUBJECT : OTHER_SUBJECT;
    if (wants && alternates)
        wanted[wanted_count++] = SECOND_SUBJECT;
    board = mmap(nullptr, MEMBERS_MAX * sizeof *board, PROT_READ | PROT_WRITE, MAP_SHARED, open(argv[1], O_RDWR), 0);
    if (board == MAP_FAILED)
        die(argv[1]);
}

/* Runs a member until its input ends. */
static int run_member(int argc, char **argv, const struct system *system)
{
    char line[128];
    double start, seconds;

    alternates = argc > 1 && strcmp(argv[1], "alternating") == 0;
    read_arguments(argc - alternates, argv + alternates);
    sem_init(&complete, 0, 0);
    setlinebuf(stdout);
    print_greeting(system->open());
    while (fgets(line, sizeof line, stdin)) {
        if (sscanf(line, "%lf %lf", &start, &seconds) == 2) {
            take_turn(system, start, seconds);
        } else {
            system->prepare();
            puts("{}");
        }
    }
    /* The libraries' exit handlers would run beside the reading thread. */
    _exit(0);
}
