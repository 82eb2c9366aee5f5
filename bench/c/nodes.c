/* A plain node or a worker in C. nodes.h describes the dialogue. */
#include "nodes.h"
#include "../../tests/rig/ok.h"

static gossip_t *node;
static gossip_pool_t *pool;

/* Appends a setting unless it is empty, and returns the new end of the list. */
static const char **with(const char **end, const char *key, const char *text)
{
    if (*text) {
        *end++ = key;
        *end++ = text;
    }
    return end;
}

static bool open_node()
{
    const char *settings[20] = {}, **end = settings;
    int32_t readiness;

    end = with(end, "bind_addr", address);
    end = with(end, "bind_port", port);
    end = with(end, "map_file", map_file);
    end = with(end, "key_file", key_file);
    end = with(end, "seeds", seeds);
    if (is_worker) {
        OK(gossip_connect(label, settings, nullptr, TIMEOUT_MS, &pool, &err));
    } else {
        end = with(end, "name", address);
        end = with(end, "label", label);
        with(end, "map_size", MAP_SIZE);
        OK(gossip_open(settings, nullptr, &node, &pool, &err));
    }
    OK(gossip_pool_wait_ready(pool, TIMEOUT_MS, &readiness, &err));
    return readiness == GOSSIP_READINESS_JOINED;
}

static void fill()
{
    static const char *names[ENTRIES_MAX];
    static const void *values[ENTRIES_MAX];
    static size_t sizes[ENTRIES_MAX];

    for (size_t i = 0; i < entries; i++) {
        names[i] = keys[i];
        values[i] = value;
        sizes[i] = VALUE_SIZE;
    }
    OK(gossip_pool_put_many(pool, names, values, sizes, entries, GOSSIP_PUT_SHARED, 0, nullptr, &err));
}

static void put(const char *key, size_t size)
{
    OK(gossip_pool_put(pool, key, value, size, GOSSIP_PUT_SHARED, 0, &err));
}

static size_t get(const char *key)
{
    char found[VALUE_SIZE];
    size_t size;

    OK(gossip_pool_get(pool, key, found, sizeof found, &size, &err));
    return size;
}

static size_t count()
{
    gossip_entries_t *all;

    OK(gossip_pool_entries(pool, "", &all, &err));
    const size_t found = gossip_entries_len(all);
    gossip_entries_free(all);
    return found;
}

static void leave()
{
    OK(gossip_pool_leave(pool, TIMEOUT_MS, &err));
}

int main(int argc, char **argv)
{
    converse(argc, argv);
    gossip_pool_free(pool);
    gossip_free(node);
    return 0;
}
