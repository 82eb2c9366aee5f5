/* gossip_open: its defaults, settings as people type them, and failures that leave nothing open. */
#include "queue.h"

#define LOOPBACK "bind_addr", "127.0.0.1", "bind_port", "0"
#define SETTINGS(...) ((const char *[]){__VA_ARGS__, nullptr})

static int has_setting(const gossip_pool_t *pool, const char *key, const char *expected)
{
    gossip_pool_config_t *config;
    char value[64];

    EXPECT(GOSSIP_OK, gossip_pool_get_config(pool, &config));
    EXPECT(GOSSIP_OK, gossip_pool_config_get(config, key, value, sizeof value, nullptr));
    gossip_pool_config_free(config);
    return strcmp(value, expected) == 0;
}

static void it_starts_pool_1_and_reports_servers()
{
    gossip_queue_t *queue = open_queue(ROOMY);
    gossip_t *node;
    gossip_pool_t *pool;
    int32_t id;

    OK(gossip_open(SETTINGS(LOOPBACK, "seeds", ""), queue, &node, &pool, &err));

    EXPECT(GOSSIP_OK, gossip_pool_id(pool, &id));
    CHECK(id == 1 && gossip_is_running(node));
    CHECK(has_setting(pool, "ready_timeout_ms", "30000") && has_setting(pool, "probe_timeout_ms", "500"));
    gossip_event_free(await(queue, GOSSIP_EVENT_JOIN));
    OK(gossip_pool_serve(pool, "time", 1, queue, 0, &err));
    gossip_event_free(await(queue, GOSSIP_EVENT_SERVERS));
    gossip_free(node);
    gossip_pool_free(pool);
    gossip_queue_free(queue);
}

static void white_space_and_the_order_do_not_matter()
{
    gossip_t *node;
    gossip_pool_t *pool;
    char name[16];
    int32_t id;

    OK(gossip_open(SETTINGS("\xef\xbb\xbfname", " ada\r\n", "probe_timeout_ms ", " 250", "preset", "WAN\n", "id", " 7", "log_level",
                            "Off ", "enable_compression", "false\n", "meta", " m ", "ready_timeout_ms", "0", LOOPBACK),
                   nullptr, &node, &pool, &err));

    EXPECT(GOSSIP_OK, gossip_node_name(node, name, sizeof name, nullptr));
    EXPECT(GOSSIP_OK, gossip_pool_id(pool, &id));
    CHECK(strcmp(name, "ada") == 0 && id == 7);
    CHECK(has_setting(pool, "probe_timeout_ms", "250") && has_setting(pool, "probe_interval_ms", "5000"));
    CHECK(has_setting(pool, "enable_compression", "false") && has_setting(pool, "meta", " m "));
    CHECK(has_setting(pool, "ready_timeout_ms", "0"));
    gossip_free(node);
    gossip_pool_free(pool);
}

static void a_first_node_serves_after_its_ready_timeout()
{
    gossip_queue_t *queue = open_queue(ROOMY);
    gossip_t *node;
    gossip_pool_t *pool;

    OK(gossip_open(SETTINGS(LOOPBACK, "seeds", closed_addr(), "ready_timeout_ms", "50", "log_level", "off"), queue, &node, &pool, &err));
    OK(gossip_pool_serve(pool, "time", 1, queue, 0, &err));

    gossip_event_free(await(queue, GOSSIP_EVENT_SERVERS));
    gossip_free(node);
    gossip_pool_free(pool);
    gossip_queue_free(queue);
}

static void is_refused(const char *const *settings, gossip_status_t status, const char *field, const char *text)
{
    const int open_before = count_entries("/proc/self/fd");
    gossip_t *node = nullptr;
    gossip_pool_t *pool = nullptr;
    gossip_error_t *err;

    const gossip_status_t got = gossip_open(settings, nullptr, &node, &pool, &err);

    fprintf(stderr, "%s\n", gossip_error_message(err));
    EXPECT(status, got);
    CHECK(strcmp(gossip_error_field(err), field) == 0 && strstr(gossip_error_message(err), text) != nullptr);
    CHECK(strstr(gossip_error_message(err), "c2VjcmV0") == nullptr);
    CHECK(node == nullptr && pool == nullptr && count_entries("/proc/self/fd") == open_before);
    gossip_error_free(err);
}

static void a_bad_setting_is_named()
{
    const char *const secret = "c2VjcmV0IG9mIHNpeHRlZW4=";

    is_refused(nullptr, GOSSIP_ERR_NULL_ARG, "settings", "settings");
    is_refused(SETTINGS(LOOPBACK, "key_file", nullptr, "seeds", ""), GOSSIP_ERR_CONFIG, "key_file", "key_file is NULL");
    is_refused(SETTINGS(LOOPBACK, "seeds"), GOSSIP_ERR_CONFIG, "seeds", "must have a value");
    is_refused(SETTINGS(LOOPBACK, "sedes", secret), GOSSIP_ERR_CONFIG, "key", "unknown setting \"sedes\"");
    is_refused(SETTINGS(LOOPBACK, "meta", "name", secret), GOSSIP_ERR_CONFIG, "key",
               "unknown setting (24 bytes long); it follows the value of meta");
    is_refused(SETTINGS(LOOPBACK, "tcp_timeout", "1s", "tcp_timeout_ms", "2"), GOSSIP_ERR_CONFIG, "tcp_timeout", "twice");
    is_refused(SETTINGS(LOOPBACK, "name", "\xff"), GOSSIP_ERR_INVALID_UTF8, "name", "name");
    is_refused(SETTINGS(LOOPBACK, "threads", ""), GOSSIP_ERR_CONFIG, "threads", "whole number");
    is_refused(SETTINGS(LOOPBACK, "id", "256"), GOSSIP_ERR_CONFIG, "id", "0 to 255");
    is_refused(SETTINGS(LOOPBACK, "preset", "fast"), GOSSIP_ERR_CONFIG, "preset", "lan, wan or local");
    is_refused(SETTINGS(LOOPBACK, "log_level", "loud"), GOSSIP_ERR_CONFIG, "log_level", "loud");
    is_refused(SETTINGS(LOOPBACK, "key_file", " "), GOSSIP_ERR_CONFIG, "key_file", "must not be empty");
    is_refused(SETTINGS("bind_addr", "127.0.0.1", "bind_port", strchr(closed_addr(), ':') + 1), GOSSIP_ERR_ADDR_IN_USE, "bind_port", "127.0.0.1");
    /* These are found after the port has been bound. */
    is_refused(SETTINGS(LOOPBACK, "key_file", "/dev/null/keys"), GOSSIP_ERR_CONFIG, "key_file", "key_file");
    is_refused(SETTINGS(LOOPBACK, "cidrs_allowed", "192.0.2.0/24"), GOSSIP_ERR_REJECTED, "cidrs_allowed", "cidrs_allowed");
}

static void bad_arguments_are_refused()
{
    gossip_queue_t *closed = open_queue(1);
    gossip_t *node;
    gossip_pool_t *pool;

    EXPECT(GOSSIP_OK, gossip_queue_close(closed));
    EXPECT(GOSSIP_ERR_CLOSED, gossip_open(SETTINGS(LOOPBACK), closed, &node, &pool, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_open(SETTINGS(LOOPBACK), nullptr, nullptr, &pool, nullptr));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_open(SETTINGS(LOOPBACK), nullptr, &node, nullptr, nullptr));
    gossip_queue_free(closed);
}

int main()
{
    start_watchdog();
    it_starts_pool_1_and_reports_servers();
    white_space_and_the_order_do_not_matter();
    a_first_node_serves_after_its_ready_timeout();
    a_bad_setting_is_named();
    bad_arguments_are_refused();
    EVENTUALLY(is_single_threaded(SANITIZER));
    return 0;
}
