/* Broadcasts in a group of nodes, and the event for a partition that has healed. */
#include "queue.h"

enum { MOST = 8, KEY_SIZE = 16, VALUES = 10 };

/* Nodes `a`, `b` and so on, whose pools tell one queue, each under its number. */
struct group {
    size_t size;
    gossip_t *nodes[MOST];
    gossip_pool_t *pools[MOST];
    gossip_queue_t *queue;
};

static void set(gossip_pool_config_t *config, const char *key, const char *value)
{
    OK(gossip_pool_config_set(config, key, value, &err));
}

static int all_see(const struct group *group, size_t count)
{
    for (size_t i = 0; i < group->size; i++)
        if (num_members(group->pools[i]) != count)
            return 0;
    return 1;
}

static void open_group(struct group *group, size_t size, void configure(gossip_pool_config_t *))
{
    group->size = size;
    group->queue = open_queue(ROOMY);
    for (size_t i = 0; i < size; i++) {
        const char name[2] = {(char)('a' + i), '\0'}, *seed;
        gossip_pool_config_t *config = fast_pool(BLUE);

        OK(gossip_pool_config_set(config, "allow_unencrypted", "true", &err));
        configure(config);
        group->nodes[i] = open_node(name);
        group->pools[i] = queue_pool(group->nodes[i], config, group->queue, i, 0);
        OK(gossip_start(group->nodes[i], &err));
        seed = addr_of(group->nodes[0]);
        if (i > 0)
            OK(gossip_pool_join(group->pools[i], &seed, 1, PATIENCE_MS, nullptr, &err));
    }
    EVENTUALLY(all_see(group, size));
}

static void close_group(struct group *group)
{
    for (size_t i = 0; i < group->size; i++) {
        gossip_free(group->nodes[i]);
        gossip_pool_free(group->pools[i]);
    }
    gossip_queue_free(group->queue);
}

/* ---- broadcasts ------------------------------------------------------------------------ */

/* A pool that suspects no member because the machine is busy. */
static void patient(gossip_pool_config_t *config)
{
    set(config, "probe_interval_ms", "2000");
    set(config, "probe_timeout_ms", "1800");
    set(config, "retransmit_mult", "6");
    set(config, "push_pull_interval_ms", "1000");
}

static void a_broadcast_reaches_everyone_once(struct group *group, size_t sender)
{
    int heard[MOST] = {};

    OK(gossip_pool_broadcast(group->pools[sender], "to all", 6, PATIENCE_MS, &err));
    for (size_t count = 1; count < group->size; count++) {
        gossip_event_t *event = await(group->queue, GOSSIP_EVENT_MESSAGE);

        CHECK(is_text(event, "to all") && gossip_event_tag(event) != sender);
        CHECK(++heard[gossip_event_tag(event)] == 1);
        gossip_event_free(event);
    }
}

/* A member that has the newest is told of no older one. */
static void the_newest_of_a_name_is_what_everyone_has_in_the_end(struct group *group, size_t sender)
{
    int newest[MOST] = {};
    size_t done = 1;

    for (int value = 1; value <= VALUES; value++) {
        const char message = (char)value;
        OK(gossip_pool_broadcast_named(group->pools[sender], "colour", 6, &message, 1, PATIENCE_MS, &err));
    }
    while (done < group->size) {
        gossip_event_t *event = await(group->queue, GOSSIP_EVENT_MESSAGE);
        const uint64_t at = gossip_event_tag(event);
        size_t len;
        const uint8_t *message = gossip_event_data(event, &len);

        CHECK(len == 1 && message[0] > newest[at] && at != sender);
        newest[at] = message[0];
        done += newest[at] == VALUES;
        gossip_event_free(event);
    }
    /* If an older one were still under way, it would come before this one. */
    a_broadcast_reaches_everyone_once(group, sender);
}

/* So many broadcasts of one member lie between two that no member stores the older ones any more. */
static void lost_broadcasts_are_told(struct group *group)
{
    enum { LENGTH = 40, SEQUENCE = 24 };
    static const char *const TEXT = "\xfe\x01\x08\xf7rly\x01" "\0\0\0\0\0\0\0\0" "\0\0\0\0\0\0\0\x07" "\0\0\0\0\0\0\0\x01" "\x01" "b" "\0" "hello";
    char message[LENGTH];
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    const int stranger = socket(AF_INET, SOCK_DGRAM, 0);

    to.sin_port = htons((uint16_t)atoi(strrchr(addr_of(group->nodes[0]), ':') + 1));
    memcpy(message, TEXT, sizeof message);
    for (int i = 0; i < 2; i++) {
        message[SEQUENCE + 5] = (char)i; /* 1, then 65537 */
        CHECK(sendto(stranger, message, LENGTH, 0, (struct sockaddr *)&to, sizeof to) == LENGTH);
    }
    close(stranger);
    gossip_event_free(await(group->queue, GOSSIP_EVENT_BROADCASTS_LOST));
}

/* ---- cuts ------------------------------------------------------------------------------ */

static const char ONE[KEY_SIZE + 1] = "one key of two..", OTHER[KEY_SIZE + 1] = "the other key...";

/* Forgets the dead after a moment, and looks for those who are missing as often. */
static void forgetful(gossip_pool_config_t *config)
{
    set(config, "probe_interval_ms", "400");
    set(config, "probe_timeout_ms", "200");
    set(config, "gossip_to_the_dead_time_ms", "400");
    set(config, "reconnect_interval_ms", "200");
    set(config, "tcp_timeout_ms", "2000");
    set(config, "retransmit_mult", "4");
    set(config, "push_pull_interval_ms", "1000");
    OK(gossip_pool_config_add_key(config, ONE, KEY_SIZE, &err));
}

/* Halves that have no key in common hear nothing of each other, as if the network were cut. */
static void use_key(const struct group *group, size_t from, const char *old_key, const char *new_key)
{
    for (size_t i = from; i < group->size; i++) {
        OK(gossip_pool_keyring_add(group->pools[i], new_key, KEY_SIZE, &err));
        OK(gossip_pool_keyring_use(group->pools[i], new_key, KEY_SIZE, &err));
        OK(gossip_pool_keyring_remove(group->pools[i], old_key, KEY_SIZE, &err));
    }
}

static int all_have_forgotten(const struct group *group)
{
    for (size_t i = 0; i < group->size; i++)
        if (counted(group->pools[i], "members_dead") > 0)
            return 0;
    return 1;
}

static void halves_find_each_other_again(struct group *group)
{
    size_t back = 0;

    use_key(group, 2, ONE, OTHER);
    EVENTUALLY(all_see(group, 2) && all_have_forgotten(group));
    use_key(group, 2, OTHER, ONE);
    EVENTUALLY(all_see(group, 4));
    while (back < 2 * group->size) {
        gossip_event_t *event = await(group->queue, GOSSIP_EVENT_HEALED);
        back += gossip_event_returned(event);
        gossip_event_free(event);
    }
    for (size_t i = 0; i < group->size; i++)
        EVENTUALLY(counted(group->pools[i], "members_lost") == 0);
}

int main()
{
    static struct group group;

    start_watchdog();
    open_group(&group, MOST, patient);
    a_broadcast_reaches_everyone_once(&group, 0);
    a_broadcast_reaches_everyone_once(&group, 5);
    the_newest_of_a_name_is_what_everyone_has_in_the_end(&group, 3);
    lost_broadcasts_are_told(&group);
    close_group(&group);

    open_group(&group, 4, forgetful);
    halves_find_each_other_again(&group);
    close_group(&group);
    return 0;
}
