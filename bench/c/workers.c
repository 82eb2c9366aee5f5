/* workers ADDRESS [MAP_FILE]
 *
 * A worker. It prints a line when it has started. After a line of input it connects, and prints how long that took.
 * After a second line it fills the map. It leaves at the end of its input. */
#include "basics.h"
#include "../../tests/rig/ok.h"

constexpr int TIMEOUT_MS = 30000;
constexpr int ENTRIES = 1000;
constexpr int VALUE_SIZE = 100;

static void fill(const gossip_pool_t *pool)
{
    char key[32], value[VALUE_SIZE] = {};
    for (int i = 0; i < ENTRIES; i++) {
        snprintf(key, sizeof key, "key%d", i);
        OK(gossip_pool_put(pool, key, value, sizeof value, GOSSIP_PUT_SHARED, 0, &err));
    }
}

int main(int argc, char **argv)
{
    if (argc < 2)
        return 2;
    const char *settings[] = {"bind_addr", argv[1], argc > 2 ? "map_file" : nullptr, argv[2], nullptr};
    char line[32];
    gossip_pool_t *pool;
    gossip_entries_t *entries;
    /* The user's variables could lead to a real pool. */
    clearenv();
    setvbuf(stdout, nullptr, _IOLBF, 0);
    printf("{\"addr\": \"%s:7946\"}\n", argv[1]);
    if (!fgets(line, sizeof line, stdin))
        return 0;

    double begun = seconds_on(CLOCK_MONOTONIC);
    OK(gossip_connect("bench", settings, nullptr, TIMEOUT_MS, &pool, &err));
    double ready = seconds_on(CLOCK_MONOTONIC) - begun;
    OK(gossip_pool_entries(pool, "", &entries, &err));
    printf("{\"ready\": %f, \"has_map\": %d}\n", ready, gossip_entries_len(entries) == ENTRIES);
    gossip_entries_free(entries);

    while (fgets(line, sizeof line, stdin)) {
        fill(pool);
        printf("{\"entries\": %d}\n", ENTRIES);
    }
    OK(gossip_disconnect(pool, TIMEOUT_MS, nullptr, &err));
    return 0;
}
