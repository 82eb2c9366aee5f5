/* The dialogue of the case `nodes`, for its programs in C and C++. It is valid C and C++. nodes_peer.py does the same.
 *
 *   PROGRAM plain|worker LABEL ADDRESS PORT ENTRIES MAP_FILE KEY_FILE SEEDS
 *
 * The last three may be empty. The program prints its address, and then the seconds that each line of input has taken:
 *
 *   open                 creates the node, and waits until it is ready
 *   fill                 writes all entries in one batch
 *   put CALLS KEYS SIZE  overwrites the first KEYS entries in turn
 *   get CALLS            reads all entries in turn, and fails unless they have VALUE_SIZE bytes
 *   count                also prints the number of entries
 *   leave                leaves the pool
 */
#pragma once
#include "basics.h"

#include <string.h>

constexpr int TIMEOUT_MS = 60000;
constexpr size_t ENTRIES_MAX = 100000;
constexpr size_t VALUE_SIZE = 100;
constexpr size_t VALUE_MAX = 64000;
static const char *const MAP_SIZE = "67108864";

static bool is_worker;
static const char *label, *address, *port, *map_file, *key_file, *seeds;
static size_t entries;
static char keys[ENTRIES_MAX][32], value[VALUE_MAX];

/* Returns whether the node has joined another one. */
static bool open_node();
static void fill();
static void put(const char *key, size_t size);
/* Returns the size of the value. */
static size_t get(const char *key);
static size_t count();
static void leave();

[[noreturn]] static void fail(const char *why)
{
    fprintf(stderr, "%s\n", why);
    exit(1);
}

static void answer(const char *line)
{
    size_t calls, used, size, found = 0;
    bool has_joined = false;
    const double begun = seconds_on(CLOCK_MONOTONIC);

    if (strcmp(line, "open\n") == 0) {
        has_joined = open_node();
    } else if (strcmp(line, "fill\n") == 0) {
        fill();
    } else if (sscanf(line, "put %zu %zu %zu", &calls, &used, &size) == 3 && used <= entries && size <= VALUE_MAX) {
        for (size_t i = 0; i < calls; i++)
            put(keys[i % used], size);
    } else if (sscanf(line, "get %zu", &calls) == 1) {
        for (size_t i = 0; i < calls; i++)
            if (get(keys[i % entries]) != VALUE_SIZE)
                fail("an entry has a wrong size");
    } else if (strcmp(line, "count\n") == 0) {
        found = count();
    } else if (strcmp(line, "leave\n") == 0) {
        leave();
    } else {
        fail("unknown line of input");
    }
    printf("{\"seconds\": %.9f, \"has_joined\": %d, \"entries\": %zu}\n", seconds_on(CLOCK_MONOTONIC) - begun, has_joined,
           found);
}

static void converse(int argc, char **argv)
{
    if (argc != 9 || (entries = strtoul(argv[5], nullptr, 10)) > ENTRIES_MAX)
        fail("wrong arguments; see nodes.h");
    is_worker = strcmp(argv[1], "worker") == 0;
    label = argv[2];
    address = argv[3];
    port = argv[4];
    map_file = argv[6];
    key_file = argv[7];
    seeds = argv[8];
    for (size_t i = 0; i < entries; i++)
        snprintf(keys[i], sizeof keys[i], "item/%07zu", i);
    memset(value, 'v', sizeof value);
    /* The user's variables could lead to a real pool. */
    clearenv();
    setvbuf(stdout, nullptr, _IOLBF, 0);
    printf("{\"addr\": \"%s:%s\"}\n", address, port);
    for (char line[64]; fgets(line, sizeof line, stdin);)
        answer(line);
}
