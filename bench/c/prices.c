/* prices ADDRESS MAP_FILE observes|quiet: the worker of prices.h with this library. */
#include "prices.h"
#include "pool_cipher.h"

static gossip_pool_t *pool;

static void *observe(void *queue)
{
    gossip_event_t *event;
    size_t len;

    for (; gossip_queue_poll(queue, -1, &event) == GOSSIP_OK; gossip_event_free(event)) {
        const void *value = gossip_entry_value(gossip_event_entry(event), &len);
        if (len == VALUE_SIZE)
            note_arrival(value);
    }
    return nullptr;
}

static void open_store(char **arguments)
{
    const struct setting encryption = encryption_setting();
    const char *settings[] = {"bind_addr", arguments[0], "map_file", arguments[1], encryption.name, encryption.value, nullptr};
    gossip_queue_t *queue = nullptr;
    pthread_t thread;

    /* The user's variables could lead to a real pool. */
    clearenv();
    if (strcmp(arguments[2], "observes") == 0 &&
        (gossip_queue_new(100000, 64 << 20, &queue) != GOSSIP_OK || pthread_create(&thread, nullptr, observe, queue) != 0))
        die("observing");
    OK(gossip_connect("bench", settings, queue, 30000, &pool, &err));
    note_cipher_of(pool);
}

static void put(const char *key, const char *value)
{
    OK(gossip_pool_put(pool, key, value, VALUE_SIZE, GOSSIP_PUT_SHARED, 0, &err));
}

static void get(const char *key)
{
    char value[VALUE_SIZE];
    size_t len;

    OK(gossip_pool_get(pool, key, value, sizeof value, &len, &err));
}
