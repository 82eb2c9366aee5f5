/* Values with units, and what an empty path or a duration without a unit causes. */
#include "check.h"

#define SETTINGS(...) ((const char *[]){"bind_addr", "127.0.0.1", "bind_port", "0", __VA_ARGS__, nullptr})

static char logged[4096];

/* Opens a node, keeps what it writes to standard error, and checks one setting. */
static void opens_with(const char *const *settings, const char *key, const char *expected)
{
    FILE *file = tmpfile();
    const int before = dup(2);
    gossip_t *node;
    gossip_pool_t *pool;
    gossip_pool_config_t *config;
    char value[64];

    CHECK(file != nullptr && dup2(fileno(file), 2) == 2);
    const gossip_status_t status = gossip_open(settings, nullptr, &node, &pool, nullptr);
    CHECK(dup2(before, 2) == 2 && close(before) == 0);
    memset(logged, 0, sizeof logged);
    CHECK(pread(fileno(file), logged, sizeof logged - 1, 0) >= 0 && fclose(file) == 0);
    EXPECT(GOSSIP_OK, status);
    OK(gossip_set_log(node, GOSSIP_LOG_OFF, nullptr, nullptr, nullptr, &err));
    EXPECT(GOSSIP_OK, gossip_pool_get_config(pool, &config));
    EXPECT(GOSSIP_OK, gossip_pool_config_get(config, key, value, sizeof value, nullptr));
    CHECK(strcmp(value, expected) == 0);
    gossip_pool_config_free(config);
    gossip_free(node);
    gossip_pool_free(pool);
}

static int times_logged(const char *text)
{
    int times = 0;

    for (const char *at = logged; (at = strstr(at, text)) != nullptr; at++)
        times++;
    return times;
}

static void open_refuses(const char *key, const char *value, const char *advice)
{
    gossip_error_t *why;
    gossip_t *node;
    gossip_pool_t *pool;

    EXPECT(GOSSIP_ERR_CONFIG, gossip_open(SETTINGS(key, value), nullptr, &node, &pool, &why));
    CHECK(strstr(gossip_error_message(why), advice) != nullptr);
    gossip_error_free(why);
}

static void open_refuses_only_unclear_values()
{
    opens_with(SETTINGS("probe_interval", "5s", "map_size", "64MiB", "log_level", "warning", "tcp_timeout_ms", "900", "ready_timeout", "0"),
               "probe_interval_ms", "5000");
    CHECK(logged[0] == 0);
    opens_with(SETTINGS("key_file", "(none)"), "key_file", "(none)");

    open_refuses(" ready_timeout", "30\r\n", "write 30s for seconds");
    open_refuses("sniff_timeout", "3", "must have a unit");
    open_refuses("key_file", "", "must not be empty");
    open_refuses("key_file", " \r\n", "must not be empty");
}

static void every_log_level_has_an_effect()
{
    const char *const levels[] = {"off", "error", "warn", "info", "debug", "trace"};

    for (int level = GOSSIP_LOG_OFF; level <= GOSSIP_LOG_TRACE; level++) {
        opens_with(SETTINGS("log_level", levels[level], "map_file", ""), "map_file", "");
        CHECK(times_logged("map_file is empty") == (level >= GOSSIP_LOG_WARN));
        CHECK(times_logged("node started") == (level >= GOSSIP_LOG_INFO));
    }
}

static void durations_are_read_as_in_go()
{
    gossip_pool_config_t *config = fast_pool(1);
    char value[16];

    opens_with(SETTINGS("push_pull_interval", "1m"), "push_pull_interval", "60000ms");
    EXPECT(GOSSIP_OK, gossip_pool_config_set(config, "tcp_timeout", "1h0m1.5s", nullptr));
    EXPECT(GOSSIP_OK, gossip_pool_config_get(config, "tcp_timeout", value, sizeof value, nullptr));
    CHECK(strcmp(value, "3601500ms") == 0);
    EXPECT(GOSSIP_OK, gossip_pool_config_set(config, "tcp_timeout", "5m", nullptr));
    EXPECT(GOSSIP_ERR_CONFIG, gossip_pool_config_set(config, "tcp_timeout", "5", nullptr));
    EXPECT(GOSSIP_OK, gossip_pool_config_get(config, "tcp_timeout_ms", value, sizeof value, nullptr));
    CHECK(strcmp(value, "300000") == 0);
    gossip_pool_config_free(config);
}

static void keep(void *, const gossip_record_t *record)
{
    const size_t used = strlen(logged);

    snprintf(logged + used, sizeof logged - used, "%s %s\n", gossip_record_message(record), gossip_record_fields(record));
}

static void the_warnings_of_setters_reach_a_log_that_is_set_later()
{
    gossip_pool_config_t *early = fast_pool(1), *late = fast_pool(2);
    gossip_config_t *config;
    gossip_t *node;

    EXPECT(GOSSIP_OK, gossip_config_new(&config));
    OK(gossip_config_set(config, "bind_addr", "127.0.0.1", &err));
    OK(gossip_config_set(config, "bind_port", "0", &err));
    OK(gossip_pool_config_set(early, "map_file", "", &err));
    OK(gossip_pool_config_set(late, "map_file", "", &err));

    logged[0] = 0;
    OK(gossip_new(config, &node, &err));
    OK(gossip_register_pool(node, early, nullptr, nullptr, &err));
    OK(gossip_set_log(node, GOSSIP_LOG_WARN, keep, nullptr, nullptr, &err));
    OK(gossip_start(node, &err));
    OK(gossip_register_pool(node, late, nullptr, nullptr, &err));
    gossip_free(node);

    CHECK(times_logged("map_file is empty") == 2);
    gossip_config_free(config);
    gossip_pool_config_free(early);
    gossip_pool_config_free(late);
}

int main()
{
    start_watchdog();
    open_refuses_only_unclear_values();
    every_log_level_has_an_effect();
    durations_are_read_as_in_go();
    the_warnings_of_setters_reach_a_log_that_is_set_later();
    return 0;
}
