/*
 * A plugin for Mosquitto 2. The brokers form a pool, and each logs which brokers come and go.
 *
 *     cc -shared -fPIC gossip.c $(pkg-config --cflags --libs gossip) -o gossip.so
 *
 * Add "plugin /path/to/gossip.so" to mosquitto.conf, and give all brokers the same GOSSIP_SEEDS and GOSSIP_KEY.
 * Mosquitto loads its plugins after it has become a daemon, and keeps them during a reload.
 */
#define _GNU_SOURCE

#include <gossip/gossip.h>
#include <mosquitto.h>
#include <mosquitto_broker.h>
#include <mosquitto_plugin.h>
#include <stdio.h>
#include <sys/socket.h>
#include <unistd.h>

static mosquitto_plugin_id_t *plugin;
static gossip_t *node;

/* Only the broker's thread may use its log, so the library's threads send their lines through a socket pair. */
static int lines[2];

struct line {
    int level;
    char text[900];
};

static void report(int level, const char *first, const char *second)
{
    struct line line = {.level = level};

    snprintf(line.text, sizeof line.text, "%s %s", first, second);
    for (char *at = line.text; *at != '\0'; at++)
        if ((unsigned char)*at < ' ') /* a member's name must not forge a line */
            *at = '?';
    send(lines[1], &line, sizeof line, MSG_NOSIGNAL);
}

static int write_lines(int event, void *event_data, void *user_data)
{
    struct line line;

    (void)event, (void)event_data, (void)user_data;
    while (recv(lines[0], &line, sizeof line, MSG_DONTWAIT) > 0)
        mosquitto_log_printf(line.level, "gossip: %s", line.text);
    return MOSQ_ERR_SUCCESS;
}

static void on_record(void *user_data, const gossip_record_t *record)
{
    (void)user_data;
    report(MOSQ_LOG_WARNING, gossip_record_message(record), gossip_record_fields(record));
}

static void on_member(void *user_data, const gossip_member_t *member)
{
    (void)user_data;
    report(MOSQ_LOG_NOTICE, gossip_state_name(gossip_member_state(member)), gossip_member_name(member, NULL));
}

static void stop(void)
{
    shutdown(lines[0], SHUT_RD); /* releases a callback that waits for room */
    gossip_free(node);
    node = NULL;
    write_lines(0, NULL, NULL);
    close(lines[0]);
    close(lines[1]);
}

int mosquitto_plugin_version(int count, const int *versions)
{
    (void)count, (void)versions;
    return 5;
}

int mosquitto_plugin_init(mosquitto_plugin_id_t *id, void **user_data, struct mosquitto_opt *options, int count)
{
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_join = on_member, .notify_leave = on_member};
    gossip_config_t *config = NULL;
    gossip_pool_config_t *pool_config = NULL;
    gossip_error_t *err;

    (void)user_data, (void)options, (void)count;
    if (socketpair(AF_UNIX, SOCK_SEQPACKET | SOCK_CLOEXEC, 0, lines) != 0)
        return MOSQ_ERR_ERRNO;
    int has_failed = gossip_connect_config("mosquitto", NULL, &config, &pool_config, &err) ||
                     gossip_new(config, &node, &err) ||
                     gossip_set_log(node, GOSSIP_LOG_WARN, on_record, NULL, NULL, &err) ||
                     gossip_register_pool(node, pool_config, &delegate, NULL, &err) || gossip_start(node, &err);
    gossip_config_free(config);
    gossip_pool_config_free(pool_config);
    if (has_failed) {
        mosquitto_log_printf(MOSQ_LOG_ERR, "gossip: %s", gossip_error_message(err));
        gossip_error_free(err);
        stop();
        return MOSQ_ERR_UNKNOWN;
    }
    plugin = id;
    return mosquitto_callback_register(plugin, MOSQ_EVT_TICK, write_lines, NULL, NULL);
}

int mosquitto_plugin_cleanup(void *user_data, struct mosquitto_opt *options, int count)
{
    (void)user_data, (void)options, (void)count;
    if (node == NULL)
        return MOSQ_ERR_SUCCESS;
    gossip_leave(node, 3000, NULL);
    stop();
    return mosquitto_callback_unregister(plugin, MOSQ_EVT_TICK, write_lines, NULL);
}
