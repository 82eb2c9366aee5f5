/* replica [NAME SEED]
 *
 * A process of a service that Prometheus watches. It answers each line of its input with its metrics and a line "end",
 * and leaves at the end of the input. Without arguments it is a worker, which also writes and calls once it is ready.
 * With them it is a plain node, as in a program of memberlist, and never waits for readiness. */
#define _GNU_SOURCE
#include "../../../rig/ok.h"

#include <pthread.h>
#include <unistd.h>

enum { TIMEOUT_MS = 5000, SCRAPE_MS = 1000, PAUSE_SECONDS = 2 };

static gossip_pool_t *pool;
/* Only for a plain node. */
static gossip_t *node;

static void on_request(void *, const gossip_event_t *request)
{
    gossip_event_reply_bytes(request, "", 0);
}

/* Failures appear in the metrics. After the leave, every call fails. */
static void *work(void *unused)
{
    int32_t readiness = GOSSIP_READINESS_INCOMPLETE;
    gossip_queue_t *results;
    gossip_event_t *result;
    while (readiness == GOSSIP_READINESS_INCOMPLETE) {
        if (gossip_pool_wait_ready(pool, TIMEOUT_MS, &readiness, nullptr))
            return unused;
        /* Beside another application, the wait ends at once. */
        usleep(100000);
    }
    OK(gossip_queue_new(16, 1 << 16, &results));
    if (gossip_pool_serve_with(pool, "price", 1, on_request, nullptr, nullptr, nullptr))
        return unused;
    for (unsigned round = 0;; round++) {
        sleep(PAUSE_SECONDS);
        gossip_pool_put(pool, "round", &round, sizeof round, GOSSIP_PUT_SHARED, 0, nullptr);
        if (!gossip_pool_call_async(pool, "price", nullptr, 0, "", 0, TIMEOUT_MS, results, 0, nullptr)
            && !gossip_queue_poll(results, -1, &result))
            gossip_event_free(result);
    }
}

static void start_worker()
{
    pthread_t thread;
    OK(gossip_connect("shop", nullptr, nullptr, 0, &pool, &err));
    if (pthread_create(&thread, nullptr, work, nullptr))
        abort();
}

static void start_plain_node(const char *name, const char *seed)
{
    gossip_config_t *config;
    gossip_pool_config_t *lan;
    OK(gossip_config_new(&config));
    OK(gossip_config_set(config, "name", name, &err));
    OK(gossip_new(config, &node, &err));
    OK(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, &err));
    OK(gossip_pool_config_set(lan, "seeds", seed, &err));
    OK(gossip_pool_config_set(lan, "allow_unencrypted", "true", &err));
    OK(gossip_register_pool(node, lan, nullptr, &pool, &err));
    OK(gossip_start(node, &err));
}

int main(int argc, char **argv)
{
    static char text[1 << 20];
    char line[64];
    size_t len;
    bool is_worker = argc < 3;
    if (is_worker)
        start_worker();
    else
        start_plain_node(argv[1], argv[2]);
    while (fgets(line, sizeof line, stdin)) {
        if (is_worker)
            OK(gossip_pool_host_metrics(pool, SCRAPE_MS, text, sizeof text, &len));
        else
            OK(gossip_metrics_text(node, text, sizeof text, &len));
        printf("%send\n", text);
        fflush(stdout);
    }
    gossip_leave(is_worker ? gossip_pool_node(pool) : node, TIMEOUT_MS, nullptr);
    /* The other thread may still be in a call. */
    _exit(0);
}
