/* Values with units, and the warnings about an empty key_file and a duration without a unit. */
#include "check.h"

#define SETTINGS(...) ((const char *[]){"bind_addr", "127.0.0.1", "bind_port", "0", __VA_ARGS__, NULL})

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

    CHECK(file != NULL && dup2(fileno(file), 2) == 2);
    const gossip_status_t status = gossip_open(settings, NULL, &node, &pool, NULL);
    CHECK(dup2(before, 2) == 2 && close(before) == 0);
    memset(logged, 0, sizeof logged);
    CHECK(pread(fileno(file), logged, sizeof logged - 1, 0) >= 0 && fclose(file) == 0);
    EXPECT(GOSSIP_OK, status);
    OK(gossip_set_log(node, GOSSIP_LOG_OFF, NULL, NULL, NULL, &err));
    EXPECT(GOSSIP_OK, gossip_pool_get_config(pool, &config));
    EXPECT(GOSSIP_OK, gossip_pool_config_get(config, key, value, sizeof value, NULL));
    CHECK(strcmp(value, expected) == 0);
    gossip_pool_config_free(config);
    gossip_free(node);
    gossip_pool_free(pool);
}

static int times_logged(const char *text)
{
    int times = 0;

    for (const char *at = logged; (at = strstr(at, text)) != NULL; at++)
        times++;
    return times;
}

static void open_warns_only_about_unclear_values(void)
{
    opens_with(SETTINGS("probe_interval", "5s", "map_size", "64MiB", "log_level", "warning", "tcp_timeout_ms", "900", "ready_timeout", "0"),
               "probe_interval_ms", "5000");
    CHECK(logged[0] == 0);

    opens_with(SETTINGS(" ready_timeout", "30\r\n", "sniff_timeout", "3", "key_file", ""), "ready_timeout_ms", "30");
    CHECK(times_logged("ready_timeout_ms") == 1 && times_logged("30s") == 1);
    CHECK(times_logged("sniff_timeout_ms") == 1 && times_logged("key_file is empty") == 1);

    opens_with(SETTINGS("ready_timeout", "30", "log_level", "off"), "ready_timeout_ms", "30");
    CHECK(logged[0] == 0);
}

static void every_log_level_has_an_effect(void)
{
    const char *const levels[] = {"off", "error", "warn", "info", "debug", "trace"};

    for (int level = GOSSIP_LOG_OFF; level <= GOSSIP_LOG_TRACE; level++) {
        opens_with(SETTINGS("log_level", levels[level], "key_file", ""), "key_file", "");
        CHECK(times_logged("key_file is empty") == (level >= GOSSIP_LOG_WARN));
        CHECK(times_logged("node started") == (level >= GOSSIP_LOG_INFO));
    }
}

static void durations_are_read_as_in_go(void)
{
    gossip_pool_config_t *config = fast_pool(1);
    gossip_error_t *why;
    char value[16];

    opens_with(SETTINGS("push_pull_interval", "1m"), "push_pull_interval", "60000");
    EXPECT(GOSSIP_OK, gossip_pool_config_set(config, "tcp_timeout", "1h0m1.5s", NULL));
    EXPECT(GOSSIP_OK, gossip_pool_config_get(config, "tcp_timeout", value, sizeof value, NULL));
    CHECK(strcmp(value, "3601500") == 0);
    EXPECT(GOSSIP_OK, gossip_pool_config_set(config, "name", "5m", NULL));
    EXPECT(GOSSIP_ERR_CONFIG, gossip_pool_config_set(config, "tcp_timeout", "5m", &why));
    CHECK(strstr(gossip_error_message(why), "5min or 5m0s") != NULL);
    gossip_error_free(why);
    gossip_pool_config_free(config);
}

static void keep(void *unused, const gossip_record_t *record)
{
    const size_t used = strlen(logged);

    (void)unused;
    snprintf(logged + used, sizeof logged - used, "%s %s\n", gossip_record_message(record), gossip_record_fields(record));
}

static void the_warnings_of_setters_reach_a_log_that_is_set_later(void)
{
    gossip_pool_config_t *early = fast_pool(1), *late = fast_pool(2);
    gossip_config_t *config;
    gossip_t *node;

    EXPECT(GOSSIP_OK, gossip_config_new(&config));
    OK(gossip_config_set(config, "bind_addr", "127.0.0.1", &err));
    OK(gossip_config_set(config, "bind_port", "0", &err));
    OK(gossip_config_set(config, "sniff_timeout", "3", &err));
    OK(gossip_pool_config_set(early, "key_file", "", &err));
    OK(gossip_pool_config_set(early, "tcp_timeout", "10", &err));
    OK(gossip_pool_config_set(early, "tcp_timeout", "10s", &err));
    OK(gossip_pool_config_set(late, "ready_timeout", "30", &err));
    EXPECT(GOSSIP_ERR_CONFIG, gossip_pool_config_set(late, "ready_timeout", "soon", NULL));

    logged[0] = 0;
    OK(gossip_new(config, &node, &err));
    OK(gossip_register_pool(node, early, NULL, NULL, &err));
    OK(gossip_set_log(node, GOSSIP_LOG_WARN, keep, NULL, NULL, &err));
    OK(gossip_start(node, &err));
    OK(gossip_register_pool(node, late, NULL, NULL, &err));
    gossip_free(node);

    CHECK(times_logged("sniff_timeout_ms") == 1 && times_logged("key_file is empty") == 1);
    CHECK(times_logged("ready_timeout_ms") == 1 && times_logged("tcp_timeout") == 0);
    gossip_config_free(config);
    gossip_pool_config_free(early);
    gossip_pool_config_free(late);
}

int main(void)
{
    start_watchdog();
    open_warns_only_about_unclear_values();
    every_log_level_has_an_effect();
    durations_are_read_as_in_go();
    the_warnings_of_setters_reach_a_log_that_is_set_later();
    return 0;
}
