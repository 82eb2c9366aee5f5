/* A member that uses this library. All its subscriptions share one queue. */
#include "member.h"
#include "pool_cipher.h"

constexpr int BATCH = 256;

static bool is_reliable, wants_prefixes;
static gossip_pool_t *pool;
static gossip_queue_t *queue;

static void *read_events(void *)
{
    gossip_event_t *events[BATCH];
    size_t count, len;

    for (;;) {
        OK(gossip_queue_poll_batch(queue, -1, events, BATCH, &count));
        for (size_t i = 0; i < count; i++) {
            const gossip_event_type_t type = gossip_event_type(events[i]);
            if (type == GOSSIP_EVENT_PUBLICATION || type == GOSSIP_EVENT_MESSAGE) {
                const uint8_t *data = gossip_event_data(events[i], &len);
                deliver(data, len);
            } else if (type == GOSSIP_EVENT_PUBLICATIONS_LOST) {
                fail("the library has reported lost publications");
            }
            gossip_event_free(events[i]);
        }
    }
    return nullptr;
}

static const char *open_node()
{
    static char text[GOSSIP_ADDR_TEXT_SIZE];
    char name[32], all[32];
    const struct setting encryption = encryption_setting();
    /* Warnings would hide the cause of a failure in the row. Member 0 has no seed, so its list ends earlier. */
    const char *settings[] = {"name", name, "bind_addr", "127.0.0.1", "bind_port", "0", "min_members", all,
                              encryption.name, encryption.value, "log_level", "error",
                              address ? "seeds" : nullptr, address, nullptr};
    gossip_t *node;
    gossip_addr_t addr;

    snprintf(name, sizeof name, "member-%ld", number);
    snprintf(all, sizeof all, "%ld", members);
    OK(gossip_queue_new(10000, 64 << 20, &queue));
    OK(gossip_open(settings, is_reliable && wanted_count > 0 ? queue : nullptr, &node, &pool, &err));
    note_cipher_of(pool);
    OK(gossip_local_addr(node, &addr));
    OK(gossip_addr_format(&addr, text, sizeof text, nullptr));
    return text;
}

static void prepare()
{
    int32_t readiness;

    OK(gossip_pool_wait_ready(pool, TIMEOUT_MS, &readiness, &err));
    if (readiness != GOSSIP_READINESS_JOINED)
        fail("it does not list all members");
    for (int i = 0; i < wanted_count && !is_reliable; i++)
        OK(gossip_pool_subscribe(pool, wanted[i], wants_prefixes, queue, 0, &err));
    if (wanted_count > 0)
        start_thread(read_events, nullptr);
}

static void publish(const char *data)
{
    OK(gossip_pool_publish(pool, subject, data, size, TIMEOUT_MS, &err));
}
