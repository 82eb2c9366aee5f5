/* The command line and the measurement of calls, for this library and its peers. It is valid C and C++.
 *
 *   PROGRAM MODE DATA IN_FLIGHT SECONDS
 *
 * DATA is in hexadecimal, or `@FILE`; its first eight bytes are replaced by the time of sending. A call is in flight until
 * the receiving program has it and the sender has the response. The program prints a line of JSON: the cipher, the
 * number of calls and their rate, and for each the CPU time of both sides and the seconds until it has arrived.
 *
 * Under callgrind, the first dump contains exactly those calls.
 */
#include "basics.h"
#include "encryption.h"

#include <stdatomic.h>
#include <string.h>

#if __has_include(<valgrind/callgrind.h>)
#include <valgrind/callgrind.h>
#else
#define CALLGRIND_ZERO_STATS
#define CALLGRIND_DUMP_STATS
#endif

constexpr int TIMEOUT_MS = 30000;
constexpr int DATA_MAX = 1 << 20;
constexpr int REPLY_MAX = 100;

/* The speed of a long copy depends on the offsets of its source and target within their pages. So data of DATA_MAX bytes
 * begins SHIFT bytes later in each call, which visits every multiple of 16 in a page.
 */
constexpr int PAGE = 4096;
constexpr int SHIFT = 67 * 16;

static const char *mode;
static unsigned char storage[DATA_MAX + PAGE];
static unsigned char *data = storage;
static size_t size;
static long in_flight;
static double seconds;
static atomic_long received;
static atomic_llong one_way_ns;

/* The reply to a request repeats its first bytes. */
static inline size_t reply_size()
{
    return size < REPLY_MAX ? size : (size_t)REPLY_MAX;
}

/* Whether the mode is among these, which are separated by `|`. */
static bool mode_is(const char *modes)
{
    const size_t len = strcspn(modes, "|");

    return (len == strlen(mode) && strncmp(modes, mode, len) == 0) || (modes[len] != 0 && mode_is(modes + len + 1));
}

static void read_arguments(int argc, char **argv, const char *modes)
{
    if (argc == 5 && argv[2][0] == '@') {
        FILE *file = fopen(argv[2] + 1, "rb");
        if (file == nullptr)
            die(argv[2] + 1);
        size = fread(data, 1, DATA_MAX, file);
        fclose(file);
    } else if (argc == 5) {
        while (size < strlen(argv[2]) / 2 && size < DATA_MAX && sscanf(argv[2] + 2 * size, "%2hhx", &data[size]) == 1)
            size++;
    }
    mode = argc == 5 ? argv[1] : "";
    if (size < sizeof(double) || !mode_is(modes)) {
        fprintf(stderr, "usage: %s %s HEX|@FILE IN_FLIGHT SECONDS\n", argv[0], modes);
        exit(2);
    }
    memcpy(storage + DATA_MAX, storage, PAGE);
    in_flight = atol(argv[3]);
    seconds = atof(argv[4]);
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

/* Keeps `in_flight` calls in flight for this time, waits for the last, and returns their number. */
static long run(void (*call)(), long (*completed)(), double duration)
{
    const double end = seconds_on(CLOCK_MONOTONIC) + duration;
    long sent = 0, done = 0;

    do {
        for (; sent - done < in_flight; sent++) {
            const double now = seconds_on(CLOCK_MONOTONIC);
            if (size == DATA_MAX)
                data = storage + (data - storage + SHIFT) % PAGE;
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
static int measure(void (*call)(), long (*completed)())
{
    const long warm_up = run(call, completed, seconds / 5);
    atomic_store(&one_way_ns, 0);
    CALLGRIND_ZERO_STATS;
    const double begun = seconds_on(CLOCK_MONOTONIC), used = seconds_on(CLOCK_PROCESS_CPUTIME_ID);
    const long done = run(call, completed, seconds);
    const double wall = seconds_on(CLOCK_MONOTONIC) - begun, cpu = seconds_on(CLOCK_PROCESS_CPUTIME_ID) - used;
    CALLGRIND_DUMP_STATS;

    if (atomic_load(&received) != warm_up + done) {
        fprintf(stderr, "%ld calls succeeded, but %ld arrived\n", warm_up + done, atomic_load(&received));
        return 1;
    }
    printf("{\"cipher\": \"%s\", \"calls\": %ld, \"rate\": %f, \"cpu_us\": %f, \"one_way\": %.9f}\n", cipher, done,
           (double)done / wall, cpu * 1e6 / (double)done, (double)atomic_load(&one_way_ns) / 1e9 / (double)done);
    return 0;
}
