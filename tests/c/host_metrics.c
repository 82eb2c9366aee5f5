/* gossip_pool_host_metrics. The workers use free ports, and the first one is the seed. */
#include "check.h"

enum { WAIT_MS = 30000 };

static char text[1 << 20];

static int reports(const gossip_pool_t *asker, const gossip_pool_t *worker, int32_t timeout_ms, int is_ready)
{
    gossip_addr_t addr;
    char line[64];
    size_t len;

    EXPECT(GOSSIP_OK, gossip_local_addr(gossip_pool_node(worker), &addr));
    snprintf(line, sizeof line, "\ngossip_pool_ready{pool=\"1\",worker=\"%d\"} %d\n", addr.port, is_ready);
    EXPECT(GOSSIP_OK, gossip_pool_host_metrics(asker, timeout_ms, text, sizeof text, &len));
    CHECK(len == strlen(text));
    return strstr(text, line) != nullptr;
}

int main()
{
    char seed[GOSSIP_ADDR_TEXT_SIZE];
    const char *waiting[] = {"seeds", seed, "min_members", "3", "log_level", "error", nullptr};
    gossip_pool_t *first, *second;
    gossip_addr_t addr;
    size_t len = 0;

    CHECK(setenv("GOSSIP_BIND", ":0", 1) == 0);
    start_watchdog();
    OK(gossip_connect("shop", nullptr, nullptr, WAIT_MS, &first, &err));
    EXPECT(GOSSIP_OK, gossip_local_addr(gossip_pool_node(first), &addr));
    EXPECT(GOSSIP_OK, gossip_addr_format(&addr, seed, sizeof seed, nullptr));
    OK(gossip_connect("shop", waiting, nullptr, 0, &second, &err));

    EVENTUALLY(reports(first, second, WAIT_MS, 0) && reports(second, first, -1, 1));
    CHECK(reports(first, first, 0, 1) && !reports(first, second, 0, 0));
    EXPECT(GOSSIP_ERR_BUFFER_TOO_SMALL, gossip_pool_host_metrics(first, WAIT_MS, text, 10, &len));
    CHECK(len > 10 && strlen(text) == 9);
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_host_metrics(first, WAIT_MS, nullptr, sizeof text, nullptr));

    OK(gossip_disconnect(second, WAIT_MS, nullptr, &err));
    OK(gossip_pool_shutdown(first, WAIT_MS, &err));
    EXPECT(GOSSIP_ERR_CLOSED, gossip_pool_host_metrics(first, WAIT_MS, text, sizeof text, nullptr));
    gossip_pool_free(first);
    EVENTUALLY(is_single_threaded(SANITIZER));
    return 0;
}
