/* worker ID [script]
 *
 * A worker of the campaign. It executes the commands on its input, and leaves at their end. A script doesn't serve or
 * subscribe. Each line of the output is "SECONDS ID WHAT DETAILS", with the seconds since the variable EPOCH.
 *
 * With the variable PLAIN_NAME, it is a plain node of that name, which never calls gossip_pool_wait_ready.
 *
 * It is also compiled with the last release, so it must use only the functions of that one. */
#define _GNU_SOURCE
#include <gossip/gossip.h>

#include <inttypes.h>
#include <poll.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { TIMEOUT_MS = 5000, ROTATION_MS = 30000, HANDLER_US = 30000, BALLAST_BYTES = 64000 };

static const char *id;
static double epoch;
/* NULL unless it is a plain node. */
static gossip_t *plain_node;
static gossip_pool_t *pool;
static gossip_queue_t *events;

/* Ends the process if a call of the library fails. The call may pass `&err`. */
#define OK(call) \
    do { \
        gossip_error_t *err = nullptr; \
        gossip_status_t status = (call); \
        if (status != GOSSIP_OK) { \
            say("error %s: %s %s", #call, gossip_status_name(status), err ? gossip_error_message(err) : ""); \
            _exit(1); \
        } \
    } while (0)

static double now()
{
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return (double)time.tv_sec + (double)time.tv_nsec / 1e9 - epoch;
}

/* All workers append to one file, so each line is a single write. */
__attribute__((format(printf, 1, 2))) static void say(const char *format, ...)
{
    char line[16384];
    int start = sprintf(line, "%.3f %s ", now(), id);
    va_list arguments;
    va_start(arguments, format);
    vsnprintf(line + start, sizeof line - (size_t)start - 1, format, arguments);
    va_end(arguments);
    for (char *end = strchr(line, '\n'); end; end = strchr(end, '\n'))
        *end = ' ';
    strcat(line, "\n");
    if (write(STDOUT_FILENO, line, strlen(line)) < 0)
        _exit(3);
}

static void on_log(void *, const gossip_record_t *record)
{
    const char *what = gossip_record_level(record) <= GOSSIP_LOG_WARN ? "warning" : "log";
    say("%s %s | %s", what, gossip_record_message(record), gossip_record_fields(record));
}

static void on_request(void *, const gossip_event_t *request)
{
    size_t len;
    const uint8_t *number = gossip_event_data(request, &len);
    say("ran %.*s", (int)len, number);
    usleep(HANDLER_US);
    gossip_event_reply_bytes(request, "", 0);
}

static void *report_events(void *unused)
{
    gossip_event_t *event;
    while (gossip_queue_poll(events, -1, &event) == GOSSIP_OK) {
        size_t len;
        const uint8_t *data = gossip_event_data(event, &len);
        int32_t type = gossip_event_type(event);
        if (type == GOSSIP_EVENT_PUBLICATION)
            say("got %.*s", (int)len, data);
        else if (type == GOSSIP_EVENT_PUBLICATIONS_LOST)
            say("gap");
        else if (type == GOSSIP_EVENT_RESULT)
            say("result %ld %s", (long)gossip_event_tag(event), gossip_status_name(gossip_event_result(event, nullptr)));
        gossip_event_free(event);
    }
    return unused;
}

static size_t count_entries(const char *prefix)
{
    gossip_entries_t *entries;
    OK(gossip_pool_entries(pool, prefix, &entries, &err));
    size_t count = gossip_entries_len(entries);
    gossip_entries_free(entries);
    return count;
}

static uint64_t gauge(const char *name)
{
    gossip_stats_t *stats;
    uint64_t value;
    OK(gossip_pool_stats(pool, &stats));
    OK(gossip_stats_find(stats, name, &value));
    gossip_stats_free(stats);
    return value;
}

/* Prints the state as JSON. The campaign has fewer than a hundred keys, each with a number as its value. */
static void report_state(const char *what)
{
    char map[8192] = "", *end = map;
    gossip_entries_t *entries;
    size_t len, members;
    OK(gossip_pool_entries(pool, "key", &entries, &err));
    for (size_t i = 0; i < gossip_entries_len(entries); i++) {
        const gossip_entry_t *entry = gossip_entries_get(entries, i);
        const char *value = gossip_entry_value(entry, &len);
        end += sprintf(end, "%s\"%s\":%.*s", i ? "," : "", gossip_entry_key(entry), (int)len, value);
    }
    gossip_entries_free(entries);
    OK(gossip_pool_num_members(pool, &members));
    say("%s {\"members\":%zu,\"own\":%zu,\"lost\":%" PRIu64 ",\"isolated\":%" PRIu64 ",\"ballast\":%zu,\"map\":{%s}}", what,
        members, count_entries("own"), gauge("members_lost"), gauge("isolated"), count_entries("ballast"), map);
}

/* A value is the time of its write. */
static void put(const char *key)
{
    char time[32];
    sprintf(time, "%.3f", now());
    OK(gossip_pool_put(pool, key, time, strlen(time), GOSSIP_PUT_SHARED, 0, &err));
    say("wrote %s %s", key, time);
}

/* The deletion is announced first, because it can reach others although this process is killed. */
static void delete_entry(const char *key)
{
    if (!count_entries(key))
        return;
    double time = now();
    say("deletes %s %.3f", key, time);
    OK(gossip_pool_put(pool, key, nullptr, 0, GOSSIP_PUT_SHARED, 0, &err));
    say("wrote %s %.3f", key, time);
}

/* The values are random, because the pool compresses them. */
static void put_ballast(int count)
{
    static char value[BALLAST_BYTES];
    char key[32];
    for (int number = 0; number < count; number++) {
        for (size_t i = 0; i < sizeof value; i++)
            value[i] = (char)rand();
        sprintf(key, "ballast%d", number);
        OK(gossip_pool_put(pool, key, value, sizeof value, GOSSIP_PUT_SHARED, 0, &err));
    }
}

static void publish(const char *number)
{
    char text[256];
    sprintf(text, "%s %s", id, number);
    bool has_failed = gossip_pool_publish(pool, "news", text, strlen(text), TIMEOUT_MS, nullptr);
    say("%s %s", has_failed ? "unpublished" : "published", number);
}

static void rotate(const char *key)
{
    gossip_error_t *error = nullptr;
    say("rotates");
    if (gossip_pool_rotate_key(pool, key, strlen(key), ROTATION_MS, &error))
        say("unrotated %s", gossip_error_message(error));
    else
        say("rotated");
    gossip_error_free(error);
}

static void execute(const char *command, const char *argument)
{
    if (!strcmp(command, "state"))
        report_state("state");
    else if (!strcmp(command, "put"))
        put(argument);
    else if (!strcmp(command, "delete"))
        delete_entry(argument);
    else if (!strcmp(command, "ballast"))
        put_ballast(atoi(argument));
    else if (!strcmp(command, "call"))
        OK(gossip_pool_call_async(pool, "price", nullptr, 0, argument, strlen(argument), TIMEOUT_MS, events,
                                  strtoull(argument, nullptr, 10), &err));
    else if (!strcmp(command, "publish"))
        publish(argument);
    else if (!strcmp(command, "rotate"))
        rotate(argument);
    else
        abort();
}

/* Returns false if the server ends this worker first. A script has its commands from the start, and always waits. */
static bool await_readiness(bool is_script)
{
    char why[1024], reported[1024] = "";
    struct pollfd input = {.fd = STDIN_FILENO};
    while (is_script || poll(&input, 1, 0) == 0) {
        int32_t readiness;
        size_t len;
        if (!plain_node) {
            OK(gossip_pool_wait_ready(pool, 1000, &readiness, &err));
            if (readiness != GOSSIP_READINESS_INCOMPLETE)
                return true;
        }
        OK(gossip_pool_why_not_ready(pool, why, sizeof why, &len));
        if (plain_node && !len)
            return true;
        if (len && strcmp(why, reported)) {
            say("waits %s", why);
            strcpy(reported, why);
        }
        /* Beside another application, the wait ends at once. */
        usleep(plain_node ? 20000 : 2000);
    }
    return false;
}

static void begin_serving()
{
    pthread_t thread;
    if (pthread_create(&thread, nullptr, report_events, nullptr))
        abort();
    OK(gossip_pool_put(pool, "own", "", 0, GOSSIP_PUT_OWN, 0, &err));
    OK(gossip_pool_serve_with(pool, "price", 1, on_request, nullptr, nullptr, &err));
    OK(gossip_pool_subscribe(pool, "news", 0, events, 0, &err));
    say("subscribed");
}

/* Apart from its map, it has only the settings that a worker gets from its name and its variables. */
static void start_plain_node(const char *name)
{
    const char *settings[][2] = {
        {"label", "shop"},
        {"map_size", "67108864"},
        {"seeds", getenv("GOSSIP_SEEDS")},
        {"key_file", getenv("GOSSIP_KEY_FILE")},
        {"map_file", getenv("GOSSIP_MAP_FILE")},
        {"min_hosts", getenv("GOSSIP_MIN_HOSTS")},
    };
    gossip_config_t *config;
    gossip_pool_config_t *pool_config;
    OK(gossip_config_new(&config));
    OK(gossip_config_set(config, "name", name, &err));
    OK(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &pool_config, &err));
    for (size_t i = 0; i < sizeof settings / sizeof *settings; i++) {
        if (settings[i][1])
            OK(gossip_pool_config_set(pool_config, settings[i][0], settings[i][1], &err));
    }
    OK(gossip_new(config, &plain_node, &err));
    OK(gossip_register_pool(plain_node, pool_config, nullptr, &pool, &err));
    OK(gossip_start(plain_node, &err));
    gossip_pool_config_free(pool_config);
    gossip_config_free(config);
}

int main(int argc, char **argv)
{
    char command[64], argument[64];
    gossip_error_t *error = nullptr;
    int32_t may_be_lost = 0;
    if (argc < 2 || !getenv("EPOCH") || !getenv("LOG_LEVEL"))
        return 2;
    bool is_script = argc > 2;
    id = argv[1];
    epoch = atof(getenv("EPOCH"));

    say("begun %d", getpid());
    OK(gossip_queue_new(1000, 1 << 20, &events));
    if (getenv("PLAIN_NAME"))
        start_plain_node(getenv("PLAIN_NAME"));
    else
        OK(gossip_connect("shop", nullptr, nullptr, 0, &pool, &err));
    const gossip_t *node = plain_node ? plain_node : gossip_pool_node(pool);
    OK(gossip_set_log(node, atoi(getenv("LOG_LEVEL")), on_log, nullptr, nullptr, &err));
    if (await_readiness(is_script)) {
        report_state("ready");
        if (!is_script)
            begin_serving();
        while (scanf("%63s %63s", command, argument) == 2)
            execute(command, argument);
    }

    double begun = now();
    if (plain_node) {
        may_be_lost = gossip_leave(plain_node, TIMEOUT_MS, &error) != GOSSIP_OK;
        gossip_free(plain_node);
    } else {
        gossip_disconnect(pool, TIMEOUT_MS, &may_be_lost, &error);
    }
    say("left after %.1f s, may_be_lost=%d %s", now() - begun, may_be_lost, error ? gossip_error_message(error) : "");
    return 0;
}
