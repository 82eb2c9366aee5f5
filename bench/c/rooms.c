/* Chat rooms with this library. rooms.h describes the command line. One of these words may precede the other arguments:
 *
 *   prefixes     each room is subscribed to by a prefix
 *   subjects=N   member 0 also subscribes to N subjects that nobody publishes to
 *   new=N        all members together begin N such subscriptions a second
 */
#include "rooms.h"
#include "with_gossip.h"

static long further_subjects, new_per_second;

static void subscribe_to_user(long user)
{
    char text[64];

    snprintf(text, sizeof text, "user:%ld:%ld", number, user);
    OK(gossip_pool_subscribe(pool, text, false, queue, (uint64_t)user + 1, &err));
}

static void *keep_subscribing(void *)
{
    const double start = seconds_on(CLOCK_MONOTONIC);

    for (long user = 0;; user++) {
        sleep_until(start + (double)(user * members + number) / (double)new_per_second);
        subscribe_to_user(user);
    }
    return nullptr;
}

static void prepare_rooms()
{
    for (int i = 0; wants_prefixes && i < wanted_count; i++)
        strrchr(subjects[i], ':')[1] = 0;
    prepare();
    for (long user = 0; number == 0 && user < further_subjects; user++)
        subscribe_to_user(user);
    if (new_per_second > 0)
        start_thread(keep_subscribing, nullptr);
}

int main(int argc, char **argv)
{
    const char *word = argc > 1 ? argv[1] : "";

    wants_prefixes = strcmp(word, "prefixes") == 0;
    const bool has_word = wants_prefixes || sscanf(word, "subjects=%ld", &further_subjects) == 1 ||
                          sscanf(word, "new=%ld", &new_per_second) == 1;
    return run_member(argc - has_word, argv + has_word, &(struct system){open_node, prepare_rooms, publish, nullptr});
}
