/* Workers with a node, a log or a further pool of their own. They use free ports, and the first one is the seed. */
#include "queue.h"

#define SETTINGS(...) ((const char *[]){__VA_ARGS__, nullptr})

enum { WAIT_MS = 30000 };

static void expect_record(gossip_queue_t *log, const char *text)
{
    for (int is_found = 0; !is_found;) {
        gossip_event_t *event = await(log, GOSSIP_EVENT_LOG);
        const gossip_record_t *record = gossip_event_record(event);
        is_found = strstr(gossip_record_message(record), text) || strstr(gossip_record_fields(record), text);
        gossip_event_free(event);
    }
}

static void an_own_node_has_the_variables_and_warnings_of_connect()
{
    gossip_queue_t *log = open_queue(ROOMY);
    gossip_config_t *config;
    gossip_pool_config_t *first, *further, *keyless;
    gossip_t *node;
    gossip_pool_t *pool, *worker;
    gossip_addr_t addr;
    char text[GOSSIP_ADDR_TEXT_SIZE];

    OK(gossip_connect_config("shop", nullptr, &config, &first, &err));
    OK(gossip_pool_config_further_pool(first, 2, &further, &err));
    OK(gossip_pool_config_new(3, GOSSIP_PRESET_LAN, &keyless, &err));
    OK(gossip_pool_config_set(keyless, "allow_unencrypted", "true", &err));
    OK(gossip_new(config, &node, &err));
    OK(gossip_set_log_queue(node, GOSSIP_LOG_WARN, log, 0, &err));
    OK(gossip_register_pool(node, first, nullptr, &pool, &err));
    OK(gossip_register_pool(node, further, nullptr, nullptr, &err));
    OK(gossip_start(node, &err));
    expect_record(log, "GOSSIP_SEED");
    OK(gossip_register_pool(node, keyless, nullptr, nullptr, &err));
    expect_record(log, "this pool has no encryption key");
    EXPECT(GOSSIP_OK, gossip_pool_config_get(further, "label", text, sizeof text, nullptr));
    CHECK(strcmp(text, "shop/2") == 0);

    OK(gossip_pool_wait_ready(pool, WAIT_MS, nullptr, &err));
    EXPECT(GOSSIP_OK, gossip_pool_why_not_ready(pool, text, sizeof text, nullptr));
    CHECK(text[0] == '\0');
    OK(gossip_pool_put(pool, "flag", "on", 2, GOSSIP_PUT_SHARED, 0, &err));
    EXPECT(GOSSIP_OK, gossip_local_addr(node, &addr));
    EXPECT(GOSSIP_OK, gossip_addr_format(&addr, text, sizeof text, nullptr));
    OK(gossip_connect("shop", SETTINGS("seeds", text, "min_hosts", "2", "log_level", "off"), nullptr, WAIT_MS, &worker, &err));
    size_t len;
    OK(gossip_pool_get(worker, "flag", text, sizeof text, &len, &err));

    gossip_pool_free(worker);
    gossip_pool_free(pool);
    gossip_free(node);
    gossip_pool_config_free(keyless);
    gossip_pool_config_free(further);
    gossip_pool_config_free(first);
    gossip_config_free(config);
    gossip_queue_free(log);
    EXPECT(GOSSIP_ERR_CONFIG, gossip_connect_config("", nullptr, &config, &first, nullptr));
}

static void the_first_log_after_open_gets_the_warnings()
{
    gossip_queue_t *log = open_queue(ROOMY);
    gossip_t *node;
    gossip_pool_t *pool;

    OK(gossip_open(SETTINGS("bind_addr", "127.0.0.1", "bind_port", "0", "map_file", "", "log_level", "off"), nullptr,
                   &node, &pool, &err));
    OK(gossip_set_log_queue(node, GOSSIP_LOG_WARN, log, 0, &err));
    expect_record(log, "map_file is empty");
    gossip_pool_free(pool);
    gossip_free(node);
    gossip_queue_free(log);
}

static void the_first_log_after_connect_gets_the_warnings()
{
    gossip_queue_t *log = open_queue(ROOMY);
    gossip_pool_t *pool;

    OK(gossip_connect("shop", SETTINGS("log_level", "off"), nullptr, 0, &pool, &err));
    OK(gossip_set_log_queue(gossip_pool_node(pool), GOSSIP_LOG_WARN, log, 0, &err));
    expect_record(log, "GOSSIP_SEED");
    gossip_pool_free(pool);
    gossip_queue_free(log);
}

static void the_map_is_withheld_while_waiting_for(const char *minimum)
{
    gossip_pool_t *pool, *other_handle;
    gossip_entries_t *all = nullptr, *each = nullptr;
    char text[256];
    size_t len;

    OK(gossip_connect("shop", SETTINGS(minimum, "2", "log_level", "off"), nullptr, 0, &pool, &err));
    EXPECT(GOSSIP_OK, gossip_get_pool(gossip_pool_node(pool), 1, &other_handle));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_get(pool, "flag", text, 1, &len, nullptr));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_entries(other_handle, "", &all, nullptr));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_each(pool, "flag", &each, nullptr));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_put(pool, "flag", "on", 2, GOSSIP_PUT_SHARED, 0, nullptr));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_put(pool, "flag", nullptr, 0, GOSSIP_PUT_SHARED, 0, nullptr));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_remove_many(pool, (const char *[]){"flag"}, 1, GOSSIP_PUT_SHARED, nullptr, nullptr));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_publish(pool, "news", "", 0, WAIT_MS, nullptr));
    OK(gossip_pool_put(pool, "load", "1", 1, GOSSIP_PUT_OWN, 0, &err));
    int32_t is_complete;
    OK(gossip_pool_map_is_complete(pool, &is_complete, &err));
    CHECK(!is_complete);
    EXPECT(GOSSIP_OK, gossip_pool_why_not_ready(pool, text, sizeof text, nullptr));
    CHECK(strstr(text, minimum) != nullptr);
    gossip_entries_free(all);
    gossip_entries_free(each);
    gossip_pool_free(other_handle);
    gossip_pool_free(pool);
}

static void a_further_pool_refuses_reads_while_it_waits_for_min_hosts()
{
    gossip_config_t *config;
    gossip_pool_config_t *first, *further;
    gossip_t *node;
    gossip_pool_t *pool;
    char value[1];
    size_t len;

    OK(gossip_connect_config("shop", nullptr, &config, &first, &err));
    OK(gossip_pool_config_further_pool(first, 2, &further, &err));
    OK(gossip_pool_config_set(further, "min_hosts", "2", &err));
    OK(gossip_new(config, &node, &err));
    OK(gossip_register_pool(node, further, nullptr, &pool, &err));
    OK(gossip_start(node, &err));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_get(pool, "flag", value, sizeof value, &len, nullptr));

    gossip_pool_free(pool);
    gossip_free(node);
    gossip_pool_config_free(further);
    gossip_pool_config_free(first);
    gossip_config_free(config);
}

int main()
{
    CHECK(setenv("GOSSIP_BIND", ":0", 1) == 0 && setenv("GOSSIP_SEED", "127.0.0.1", 1) == 0);
    CHECK(setenv("GOSSIP_KEY", "MDEyMzQ1Njc4OWFiY2RlZg==", 1) == 0);
    start_watchdog();
    an_own_node_has_the_variables_and_warnings_of_connect();
    the_first_log_after_connect_gets_the_warnings();
    the_first_log_after_open_gets_the_warnings();
    the_map_is_withheld_while_waiting_for("min_hosts");
    the_map_is_withheld_while_waiting_for("min_members");
    a_further_pool_refuses_reads_while_it_waits_for_min_hosts();
    EVENTUALLY(is_single_threaded(SANITIZER));
    return 0;
}
