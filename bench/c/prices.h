/* A worker that reads and writes prices. It answers each line of its input with a line of JSON.
 *
 *   fill COUNT         writes that many entries; the other commands use those
 *   read COUNT         reads random entries without a pause
 *   write COUNT        writes random entries, 100 a second
 *   delay 0            the median time after which other workers' writes have arrived since the last such line
 */
#include "basics.h"
#include "encryption.h"

#include <pthread.h>
#include <string.h>
#include <unistd.h>

constexpr int DELAYS_MAX = 100000;
constexpr int PAUSE_US = 10000;
constexpr int VALUE_SIZE = 100;

static void open_store(char **arguments);
static void put(const char *key, const char *value);
static void get(const char *key);

static pthread_mutex_t delays_lock = PTHREAD_MUTEX_INITIALIZER;
static double delays[DELAYS_MAX];
static int delay_count;

/* A value begins with the time of its write. */
static void note_arrival(const void *value)
{
    double written;

    memcpy(&written, value, sizeof written);
    pthread_mutex_lock(&delays_lock);
    if (delay_count < DELAYS_MAX)
        delays[delay_count++] = seconds_on(CLOCK_MONOTONIC) - written;
    pthread_mutex_unlock(&delays_lock);
}

static int compare_delays(const void *one, const void *other)
{
    return (*(const double *)one > *(const double *)other) - (*(const double *)one < *(const double *)other);
}

static void report_delays()
{
    pthread_mutex_lock(&delays_lock);
    qsort(delays, (size_t)delay_count, sizeof *delays, compare_delays);
    printf("{\"delay\": %.9f, \"count\": %d}\n", delays[delay_count / 2], delay_count);
    delay_count = 0;
    pthread_mutex_unlock(&delays_lock);
}

static const char *key_of(long number)
{
    static char key[32];

    snprintf(key, sizeof key, "price/%06ld", number);
    return key;
}

static void write_price(long number)
{
    char value[VALUE_SIZE];

    for (size_t at = 0; at < sizeof value; at++)
        value[at] = (char)('0' + random() % 64);
    double now = seconds_on(CLOCK_MONOTONIC);
    memcpy(value, &now, sizeof now);
    put(key_of(number), value);
}

int main(int argc, char **argv)
{
    char command[16];
    long count, entries = 1;

    if (argc != 4)
        return 2;
    setvbuf(stdout, nullptr, _IOLBF, 0);
    open_store(argv + 1);
    print_greeting(argv[1]);
    while (scanf("%15s %ld", command, &count) == 2) {
        if (strcmp(command, "fill") == 0) {
            for (entries = 0; entries < count; entries++)
                write_price(entries);
        } else if (strcmp(command, "read") == 0) {
            while (count-- > 0)
                get(key_of(random() % entries));
        } else if (strcmp(command, "write") == 0) {
            for (; count-- > 0; usleep(PAUSE_US))
                write_price(random() % entries);
        }
        report_delays();
    }
    return 0;
}
