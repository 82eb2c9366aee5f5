/* A member of a chat, which publishes 100 bytes at random times. It is used with this library and with brokers.
 *
 *   PROGRAM NUMBER MEMBERS RATE ROOMS WANTED [ADDRESS]
 *
 * On average it publishes RATE times a second, each time to a random one of ROOMS subjects. WANTED has the numbers of the
 * rooms that it subscribes to, separated by commas. ADDRESS is that of the broker, or of member 0. The variable
 * BENCH_SIZE sets another size, up to 16 KiB.
 *
 * The program prints its address, and then answers each line of its input with a line of JSON:
 *
 *   an empty line, when all members run   it subscribes, and answers when it is ready
 *   START SECONDS                         it publishes from START (CLOCK_MONOTONIC), and answers how many it has sent
 *   ?                                     it lists its deliveries so far: when each was sent, when it arrived, and
 *                                         whether it came from another member
 *
 * It fails if a publication is missing, repeated or out of order.
 */
#include "member.h"

#include <math.h>
#include <stdatomic.h>

constexpr int SIZE = 100;
constexpr int LARGEST = 16 << 10;
constexpr int ROOMS_MAX = 10 * MEMBERS_MAX;
constexpr int SUBJECT_MAX = 32;
constexpr int DELIVERIES_MAX = 1 << 18;

/* The first bytes of a publication. Each publisher counts its publications for each room. */
struct head {
    int32_t publisher, room, number;
    double sent;
};

static long rooms;
static char subjects[WANTED_MAX][SUBJECT_MAX];

static struct delivery {
    double sent, arrived;
    bool is_remote;
} deliveries[DELIVERIES_MAX];
static atomic_long delivered;

static const char *subject_of(long room, char text[SUBJECT_MAX])
{
    snprintf(text, SUBJECT_MAX, "room:%ld:chat", room);
    return text;
}

static void deliver(const void *data, size_t len)
{
    static int32_t next[ROOMS_MAX][MEMBERS_MAX];
    struct head head;

    if (len != size)
        fail("a publication has the wrong size");
    memcpy(&head, data, sizeof head);
    if (head.number != next[head.room][head.publisher]++)
        fail("a publication is missing, repeated or out of order");
    if (delivered == DELIVERIES_MAX)
        fail("the run is too long to record its deliveries");
    deliveries[delivered] = (struct delivery){head.sent, seconds_on(CLOCK_MONOTONIC), head.publisher != number};
    delivered++;
}

/* A Poisson process, which is the same with every system. */
static void publish_for(const struct system *system, double start, double seconds)
{
    static int32_t next[ROOMS_MAX];
    static char text[SUBJECT_MAX];
    char data[LARGEST];
    long sent = 0;

    srand48(number * 7919 + 1);
    for (double at = start; (at -= gap * log(1 - drand48())) < start + seconds; sent++) {
        const int32_t room = (int32_t)(lrand48() % rooms);
        subject = subject_of(room, text);
        /* Filling a large one each time would be a noticeable part of the work. */
        for (size_t i = 0; i < (sent == 0 ? size : SIZE); i++)
            data[i] = (char)lrand48();
        sleep_until(at);
        const struct head head = {(int32_t)number, room, next[room]++, seconds_on(CLOCK_MONOTONIC)};
        memcpy(data, &head, sizeof head);
        system->publish(data);
        if (system->flush)
            system->flush();
    }
    printf("{\"sent\": %ld}\n", sent);
}

static void list_deliveries()
{
    printf("{\"deliveries\": [");
    for (long i = 0; i < delivered; i++)
        printf("%s[%.7f, %.7f, %d]", i > 0 ? ", " : "", deliveries[i].sent, deliveries[i].arrived, deliveries[i].is_remote);
    puts("]}");
}

static void read_arguments(int argc, char **argv)
{
    if (argc != 6 && argc != 7)
        fail("usage: PROGRAM NUMBER MEMBERS RATE ROOMS WANTED [ADDRESS]");
    number = atol(argv[1]);
    members = atol(argv[2]);
    gap = 1 / atof(argv[3]);
    rooms = atol(argv[4]);
    address = argv[6];
    size = getenv("BENCH_SIZE") ? (size_t)atol(getenv("BENCH_SIZE")) : SIZE;
    if (size < SIZE || size > LARGEST)
        fail("BENCH_SIZE is out of range");
    publishes = true;
    if (members > MEMBERS_MAX || rooms < 1 || rooms > ROOMS_MAX)
        fail("MEMBERS or ROOMS is out of range");
    for (const char *room = strtok(argv[5], ","); room; room = strtok(nullptr, ","), wanted_count++) {
        if (wanted_count == WANTED_MAX)
            fail("WANTED has too many rooms");
        wanted[wanted_count] = subject_of(atol(room), subjects[wanted_count]);
    }
}

/* Runs a member until its input ends. */
static int run_member(int argc, char **argv, const struct system *system)
{
    char line[128];
    double start, seconds;

    read_arguments(argc, argv);
    setlinebuf(stdout);
    print_greeting(system->open());
    while (fgets(line, sizeof line, stdin)) {
        if (sscanf(line, "%lf %lf", &start, &seconds) == 2) {
            publish_for(system, start, seconds);
        } else if (line[0] == '?') {
            list_deliveries();
        } else {
            system->prepare();
            puts("{}");
        }
    }
    /* The libraries' exit handlers would run beside the reading thread. */
    _exit(0);
}
