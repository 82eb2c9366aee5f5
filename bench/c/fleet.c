/* A worker of bench/fleet, which reads its settings from the environment. It answers each line of its input:
 *
 *   connect      waits until it is ready, serves a topic and subscribes to a subject
 *   count        says how many members, servers and entries it lists
 *   put NUMBER   writes an entry
 *   call         calls any server, and says whether that has failed
 *
 * It leaves at the end of its input. */
#include "basics.h"
#include "../../tests/rig/ok.h"

#include <string.h>

constexpr int TIMEOUT_MS = 60000;
constexpr int CALL_TIMEOUT_MS = 2000;
constexpr int VALUE_SIZE = 32;

static const char TOPIC[] = "echo";
static gossip_pool_t *pool;

static void echo(void *, const gossip_event_t *request)
{
    size_t len;
    const uint8_t *data = gossip_event_data(request, &len);
    gossip_event_reply_bytes(request, data, len);
}

static void start()
{
    gossip_queue_t *publications;
    OK(gossip_connect("bench", nullptr, nullptr, TIMEOUT_MS, &pool, &err));
    OK(gossip_pool_serve_with(pool, TOPIC, 1, echo, nullptr, nullptr, &err));
    OK(gossip_queue_new(100, 1 << 20, &publications));
    OK(gossip_pool_subscribe(pool, "news", 0, publications, 0, &err));
    printf("{\"ready\": %f}\n", seconds_on(CLOCK_MONOTONIC));
}

static void count()
{
    size_t members;
    gossip_members_t *servers;
    gossip_entries_t *entries;
    OK(gossip_pool_num_members(pool, &members));
    OK(gossip_pool_servers(pool, TOPIC, &servers));
    OK(gossip_pool_entries(pool, "", &entries, &err));
    printf("{\"members\": %zu, \"servers\": %zu, \"entries\": %zu}\n", members, gossip_members_len(servers),
           gossip_entries_len(entries));
    gossip_members_free(servers);
    gossip_entries_free(entries);
}

static void put(int number)
{
    char key[32], value[VALUE_SIZE] = {};
    snprintf(key, sizeof key, "key%d", number);
    OK(gossip_pool_put(pool, key, value, sizeof value, GOSSIP_PUT_SHARED, 0, &err));
    puts("{}");
}

static void call()
{
    gossip_event_t *reply = nullptr;
    gossip_status_t status = gossip_pool_call(pool, TOPIC, nullptr, 0, "ping", 4, CALL_TIMEOUT_MS, &reply, nullptr);
    gossip_event_free(reply);
    printf("{\"failed\": %d}\n", status != GOSSIP_OK);
}

int main()
{
    char line[64];
    int number;
    setvbuf(stdout, nullptr, _IOLBF, 0);
    puts("{\"addr\": \"\"}");
    while (fgets(line, sizeof line, stdin)) {
        if (strcmp(line, "connect\n") == 0)
            start();
        else if (strcmp(line, "count\n") == 0)
            count();
        else if (sscanf(line, "put %d", &number) == 1)
            put(number);
        else if (strcmp(line, "call\n") == 0)
            call();
        else
            die(line);
    }
    if (pool)
        OK(gossip_disconnect(pool, TIMEOUT_MS, nullptr, &err));
    return 0;
}
