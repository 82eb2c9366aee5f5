/* gossip_pool_all_metrics and its asynchronous form. The workers use free ports, and the first one is the seed. */
#include "queue.h"

enum { WAIT_MS = 30000 };

static char text[1 << 20];

/* Whether the text has a series of this worker. The label `worker` is between the two parts. */
static int has_series(const gossip_pool_t *worker, const char *before, const char *after)
{
    gossip_addr_t addr;
    char line[128];

    EXPECT(GOSSIP_OK, gossip_local_addr(gossip_pool_node(worker), &addr));
    snprintf(line, sizeof line, "\n%sworker=\"%d\"%s ", before, addr.port, after);
    return strstr(text, line) != nullptr;
}

static int has_all(const gossip_pool_t *first, const gossip_pool_t *second)
{
    return has_series(first, "gossip_pool_ready{pool=\"2\",", "}") &&
           has_series(first, "gossip_listener_dropped_total{", ",listener=\"native\"}") &&
           has_series(second, "gossip_pool_ready{pool=\"1\",", "}");
}

int main()
{
    char seed[GOSSIP_ADDR_TEXT_SIZE];
    const char *joining[] = {"seeds", seed, "log_level", "error", nullptr};
    gossip_config_t *node_config;
    gossip_pool_config_t *shop, *further;
    gossip_pool_t *first, *views, *second;
    gossip_listener_t *listener;
    gossip_addr_t addr;
    size_t len = 0;

    CHECK(setenv("GOSSIP_BIND", ":0", 1) == 0);
    start_watchdog();
    gossip_queue_t *queue = open_queue(1);
    OK(gossip_connect("shop", nullptr, nullptr, WAIT_MS, &first, &err));
    OK(gossip_connect_config("shop", nullptr, &node_config, &shop, &err));
    OK(gossip_pool_config_further_pool(shop, 2, &further, &err));
    OK(gossip_register_pool(gossip_pool_node(first), further, nullptr, &views, &err));
    OK(gossip_listen_tcp(gossip_pool_node(first), &listener, &err));
    EXPECT(GOSSIP_OK, gossip_local_addr(gossip_pool_node(first), &addr));
    EXPECT(GOSSIP_OK, gossip_addr_format(&addr, seed, sizeof seed, nullptr));
    OK(gossip_connect("shop", joining, nullptr, WAIT_MS, &second, &err));

    EVENTUALLY(gossip_pool_all_metrics(views, WAIT_MS, text, sizeof text, &len) == GOSSIP_OK && has_all(first, second));
    CHECK(len == strlen(text));
    EXPECT(GOSSIP_OK, gossip_pool_all_metrics(second, 0, text, sizeof text, nullptr));
    CHECK(has_series(second, "gossip_pool_ready{pool=\"1\",", "}") && !has_all(first, second));
    EXPECT(GOSSIP_ERR_BUFFER_TOO_SMALL, gossip_pool_all_metrics(first, WAIT_MS, text, 10, &len));
    CHECK(len > 10 && strlen(text) == 9);
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_all_metrics(first, WAIT_MS, nullptr, sizeof text, nullptr));

    OK(gossip_pool_all_metrics_async(second, WAIT_MS, queue, 7, &err));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_all_metrics_async(second, WAIT_MS, queue, 8, nullptr));
    gossip_event_t *result = await(queue, GOSSIP_EVENT_RESULT);
    OK(gossip_event_result(result, &err));
    const uint8_t *data = gossip_event_data(result, &len);
    CHECK(gossip_event_tag(result) == 7 && len < sizeof text);
    memcpy(text, data, len);
    text[len] = '\0';
    CHECK(has_all(first, second));
    gossip_event_free(result);

    OK(gossip_pool_shutdown(views, WAIT_MS, &err));
    EXPECT(GOSSIP_ERR_CLOSED, gossip_pool_all_metrics(views, WAIT_MS, text, sizeof text, nullptr));
    EXPECT(GOSSIP_ERR_CLOSED, gossip_pool_all_metrics_async(views, WAIT_MS, queue, 9, nullptr));
    gossip_pool_free(views);
    gossip_listener_free(listener);
    OK(gossip_disconnect(second, WAIT_MS, nullptr, &err));
    OK(gossip_disconnect(first, WAIT_MS, nullptr, &err));
    gossip_config_free(node_config);
    gossip_pool_config_free(shop);
    gossip_pool_config_free(further);
    gossip_queue_free(queue);
    EVENTUALLY(is_single_threaded(SANITIZER));
    return 0;
}
