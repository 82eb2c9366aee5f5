/* The workload from which optimise.py records the profile of the C library. All nodes are in this process, on loopback.
 *
 * The compiler optimises code that never runs here for size. So each feature whose speed matters needs a share. */
#include <gossip/gossip.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum { TIMEOUT_MS = 120000, SERVERS = 4, CROWD = 64, BATCH = 64, LISTENER_ID = 7 };

#define CHECK(condition) ((condition) ? (void)0 : fail(#condition, "false", ""))
#define OK(call) \
    do { \
        gossip_error_t *err = NULL; \
        gossip_status_t status = (call); \
        if (status != GOSSIP_OK) \
            fail(#call, gossip_status_name(status), err ? gossip_error_message(err) : ""); \
    } while (0)

struct node {
    char name[32], address[GOSSIP_ADDR_TEXT_SIZE];
    gossip_t *gossip;
    gossip_pool_t *pool;
    gossip_listener_t *listener, *native;
    gossip_packets_t *packets;
};

static struct node nodes[CROWD];
static gossip_queue_t *queue;
static char text[GOSSIP_REQUEST_MAX], noise[GOSSIP_REQUEST_MAX];

static void fail(const char *call, const char *status, const char *message)
{
    fprintf(stderr, "the training has failed: %s: %s %s\n", call, status, message);
    _exit(1);
}

static size_t below(size_t limit) { return (size_t)rand() % limit; }

static const char *some_data(void) { return below(2) ? text : noise; }

/* Most payloads are short, and a few need many frames. */
static size_t some_size(void) { return 1 + below(below(1000) == 0 ? sizeof text : below(10) == 0 ? 8000 : 500); }

static void answer(void *user, const gossip_event_t *request)
{
    size_t len;
    const uint8_t *data = gossip_event_data(request, &len);

    (void)user;
    OK(gossip_event_reply_bytes(request, data, len % 3 ? len % 400 : len));
}

static void on_message(void *user, const uint8_t *data, size_t len, const gossip_message_t *message)
{
    (void)user;
    CHECK(data && len && gossip_message_pool_id(message) == 1);
}

static void on_member(void *user, const gossip_member_t *member)
{
    (void)user;
    CHECK(gossip_member_name(member, NULL));
}

static void on_entry(void *user, const gossip_entry_t *entry)
{
    (void)user;
    (void)gossip_entry_key(entry);
}

/* Handles the events that are there, and waits for this many results and publications. */
static void handle_events(size_t results)
{
    gossip_event_t *events[BATCH];
    size_t count, len;

    while (gossip_queue_poll_batch(queue, results ? TIMEOUT_MS : 0, events, BATCH, &count) == GOSSIP_OK) {
        for (size_t i = 0; i < count; i++) {
            if (gossip_event_type(events[i]) == GOSSIP_EVENT_REQUEST) {
                answer(NULL, events[i]);
            } else if (gossip_event_type(events[i]) == GOSSIP_EVENT_RESULT) {
                OK(gossip_event_result(events[i], &err));
                results--;
            } else if (gossip_event_type(events[i]) == GOSSIP_EVENT_PUBLICATION) {
                CHECK(gossip_event_subject(events[i]) && gossip_event_data(events[i], &len) && len);
                results--;
            }
            gossip_event_free(events[i]);
        }
    }
    CHECK(results == 0);
}

static void join(const struct node *node, const struct node *seed)
{
    const char *address = seed->address;

    OK(gossip_pool_join(node->pool, &address, 1, TIMEOUT_MS, NULL, &err));
}

/* Every second node has callbacks, and the others use the queue. */
static void start(size_t index, size_t key_len)
{
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate,
                                        .notify_join = on_member,
                                        .notify_update = on_member,
                                        .notify_leave = on_member,
                                        .notify_msg = on_message,
                                        .notify_entry = on_entry};
    struct node *node = &nodes[index];
    gossip_config_t *config;
    gossip_pool_config_t *lan;
    gossip_addr_t address;
    size_t len;

    snprintf(node->name, sizeof node->name, "worker-%zu", index);
    OK(gossip_config_new(&config));
    OK(gossip_config_set(config, "name", node->name, &err));
    OK(gossip_config_set(config, "bind_addr", "127.0.0.1", &err));
    OK(gossip_config_set(config, "bind_port", "0", &err));
    OK(gossip_new(config, &node->gossip, &err));
    OK(gossip_set_log(node->gossip, GOSSIP_LOG_OFF, NULL, NULL, NULL, &err));
    OK(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, &err));
    OK(gossip_pool_config_set(lan, "map_size", "67108864", &err));
    /* In a temporary working directory. Each later pool restores the file. */
    if (index == 1)
        OK(gossip_pool_config_set(lan, "map_file", "training.map", &err));
    /* A busy build machine must not make members look dead. */
    OK(gossip_pool_config_set(lan, "suspicion_mult", "60", &err));
    OK(gossip_pool_config_set(lan, "tcp_timeout_ms", "60000", &err));
    if (key_len)
        OK(gossip_pool_config_add_key(lan, noise, key_len, &err));
    else
        OK(gossip_pool_config_set(lan, "allow_unencrypted", "true", &err));
    if (index % 2 == 0)
        OK(gossip_pool_config_set_queue(lan, queue, 0, GOSSIP_ASK_NOTHING, &err));
    OK(gossip_register_pool(node->gossip, lan, index % 2 ? &delegate : NULL, &node->pool, &err));
    if (index < SERVERS) {
        OK(gossip_pool_serve_with(node->pool, "store", 2, answer, NULL, NULL, &err));
        OK(gossip_pool_serve(node->pool, "search", GOSSIP_SERVE_LIMIT, queue, 0, &err));
        OK(gossip_listen(node->gossip, LISTENER_ID, &node->listener, &err));
        OK(gossip_listen_tcp(node->gossip, &node->native, &err));
        OK(gossip_packets(node->gossip, &node->packets, &err));
    }
    OK(gossip_start(node->gossip, &err));
    OK(gossip_local_addr(node->gossip, &address));
    OK(gossip_addr_format(&address, node->address, sizeof node->address, &len));
    gossip_pool_config_free(lan);
    gossip_config_free(config);
    if (index > 0)
        join(node, &nodes[below(index)]);
}

static void stop(struct node *node)
{
    OK(gossip_shutdown(node->gossip, TIMEOUT_MS, &err));
    gossip_packets_free(node->packets);
    gossip_listener_free(node->native);
    gossip_listener_free(node->listener);
    gossip_pool_free(node->pool);
    gossip_free(node->gossip);
}

/* Starts a pool, and waits until all members know each other. */
static void form_pool(size_t size, size_t key_len)
{
    for (size_t i = 0; i < size; i++)
        start(i, key_len);
    const time_t deadline = time(NULL) + TIMEOUT_MS / 1000;
    for (size_t i = 0, known; i < size;) {
        CHECK(time(NULL) < deadline);
        handle_events(0);
        OK(gossip_pool_num_members(nodes[i].pool, &known));
        if (known == size) {
            i++;
        } else {
            join(&nodes[i], &nodes[(i + 1 + below(size - 1)) % size]);
            usleep(20000);
        }
    }
}

/* A quarter of the members leave, and the others just disappear. */
static void end_pool(size_t size)
{
    for (size_t i = 0; i < size / 4; i++)
        OK(gossip_pool_leave_async(nodes[i].pool, TIMEOUT_MS, queue, 0, &err));
    handle_events(size / 4);
    for (size_t i = 0; i < size; i++)
        stop(&nodes[i]);
}

static void make_blocking_calls(gossip_pool_t *pool, const char *to)
{
    gossip_event_t *reply;

    for (size_t i = below(16); i > 0; i--) {
        if (i % 2)
            OK(gossip_pool_request(pool, to, "store", some_data(), some_size(), TIMEOUT_MS, &reply, &err));
        else
            OK(gossip_pool_call(pool, "store", &i, sizeof i, some_data(), some_size(), TIMEOUT_MS, &reply, &err));
        gossip_event_free(reply);
    }
}

static void make_calls_at_once(gossip_pool_t *pool, const char *to)
{
    const size_t count = 1 + below(below(2) ? BATCH : 2);
    const char *topic = below(2) ? "store" : "search";

    for (size_t i = 0; i < count; i++) {
        if (count % 2)
            OK(gossip_pool_request_async(pool, to, topic, some_data(), some_size(), TIMEOUT_MS, queue, i, &err));
        else
            OK(gossip_pool_call_async(pool, topic, NULL, 0, some_data(), some_size(), TIMEOUT_MS, queue, i, &err));
    }
    handle_events(count);
}

static void send_messages(gossip_pool_t *pool, const char *to)
{
    const size_t count = below(8);

    OK(gossip_pool_send_reliable_to(pool, to, some_data(), some_size(), TIMEOUT_MS, NULL, &err));
    for (size_t i = 0; i < count; i++) {
        OK(gossip_pool_send_best_effort_to(pool, to, some_data(), 1 + below(300), TIMEOUT_MS, &err));
        OK(gossip_pool_send_reliable_async(pool, to, some_data(), some_size(), TIMEOUT_MS, queue, i, &err));
    }
    handle_events(count);
}

/* Half of the servers subscribe to all rooms, and the others only to the first. */
static void subscribe(void)
{
    for (size_t i = 0; i < SERVERS; i++)
        OK(gossip_pool_subscribe(nodes[i].pool, i % 2 ? "room:0" : "room:", i % 2 == 0, queue, i, &err));
}

/* A few publications, or a burst that travels in batches. Both fit a subscription's queue. */
static void publish(gossip_pool_t *pool)
{
    const int is_burst = below(20) == 0;
    size_t deliveries = 0;

    for (size_t i = 1 + below(is_burst ? 1000 : 3); i > 0; i--) {
        const int is_for_all = below(2);
        const size_t size = is_burst ? 1 + below(300) : some_size();
        const char *data = some_data() + (is_burst ? below(100000) : 0);

        OK(gossip_pool_publish(pool, is_for_all ? "room:0" : "room:1", data, size, TIMEOUT_MS, &err));
        deliveries += is_for_all ? SERVERS : SERVERS / 2;
    }
    handle_events(deliveries);
}

static void use_map(gossip_pool_t *pool, size_t count)
{
    char names[BATCH][32], value[200];
    const char *keys[BATCH] = {0};
    const void *values[BATCH] = {0};
    size_t lens[BATCH] = {0}, len;
    gossip_entries_t *entries;

    for (size_t i = 0; i < count; i++) {
        snprintf(names[i], sizeof names[i], "user/%zu", below(5000));
        keys[i] = names[i];
        values[i] = some_data() + below(1000);
        lens[i] = below(sizeof value);
    }
    OK(gossip_pool_put_many(pool, keys, values, lens, count, GOSSIP_PUT_SHARED, 0, &len, &err));
    for (size_t i = 0; i < count; i++)
        OK(gossip_pool_get(pool, keys[i], value, sizeof value, &len, &err));
    OK(gossip_pool_put(pool, names[0], text, below(100), below(4) ? GOSSIP_PUT_SHARED : GOSSIP_PUT_OWN, 0, &err));
    OK(gossip_pool_entries(pool, names[0], &entries, &err));
    gossip_entries_free(entries);
    if (below(3) == 0) {
        snprintf(names[0], sizeof names[0], "session/%d", rand());
        OK(gossip_pool_put(pool, names[0], text, below(100), GOSSIP_PUT_SHARED, 1000, &err));
        if (below(2))
            OK(gossip_pool_put(pool, names[0], NULL, 0, GOSSIP_PUT_SHARED, 0, &err));
    }
}

/* The program's own protocols, over TCP and UDP. */
static void use_port(const struct node *from, const struct node *to)
{
    char line[] = "GET / HTTP/1.1\r\n\r\n";
    const int is_native = below(2);
    const int32_t id = is_native ? GOSSIP_DIAL_NATIVE : LISTENER_ID;
    gossip_fd_t client, server;
    gossip_addr_t address;
    size_t len;

    OK(gossip_pool_dial(from->pool, to->name, id, TIMEOUT_MS, GOSSIP_FD_BLOCKING, &client, &err));
    CHECK(send(client, line, sizeof line, MSG_NOSIGNAL) == sizeof line);
    OK(gossip_listener_accept(is_native ? to->native : to->listener, TIMEOUT_MS, GOSSIP_FD_BLOCKING, &server, NULL));
    CHECK(recv(server, line, sizeof line, MSG_WAITALL) == sizeof line);
    close(server);
    close(client);

    OK(gossip_local_addr(to->gossip, &address));
    for (size_t i = below(8); i > 0; i--)
        OK(gossip_packets_send(from->packets, &address, line, sizeof line, &err));
    while (gossip_packets_recv(to->packets, line, sizeof line, &len, &address, 0) == GOSSIP_OK)
        continue;
}

static void inspect(const struct node *node)
{
    static char metrics[1 << 20];
    const gossip_member_t *owners[3];
    gossip_members_t *members;
    size_t len;

    OK(gossip_pool_members(node->pool, &members));
    for (size_t i = 0; i < gossip_members_len(members); i++)
        on_member(NULL, gossip_members_get(members, i));
    CHECK(gossip_members_owners(members, noise + below(1000), 12, owners, 3) > 0);
    gossip_members_free(members);
    if (below(50) == 0)
        OK(gossip_metrics_text(node->gossip, metrics, sizeof metrics, &len));
}

/* A few busy servers, and then a new member that fetches their map. */
static void run_service(size_t key_len, int rounds)
{
    int32_t readiness;

    form_pool(SERVERS, key_len);
    subscribe();
    while (rounds--) {
        const struct node *from = &nodes[rounds % SERVERS], *to = &nodes[(rounds + 1 + below(SERVERS - 1)) % SERVERS];

        make_blocking_calls(from->pool, to->name);
        /* LLVM optimises for speed only the code that makes up 95 % of the counts. Calls must be well within that part. */
        for (int i = 0; i < 5; i++)
            make_calls_at_once(from->pool, to->name);
        send_messages(from->pool, to->name);
        publish(from->pool);
        use_map(from->pool, below(10) ? 1 : 1 + below(BATCH));
        if (below(2)) {
            OK(gossip_pool_broadcast(from->pool, some_data(), 1 + below(200), TIMEOUT_MS, &err));
            use_port(from, to);
            inspect(from);
        }
    }
    start(SERVERS, key_len);
    OK(gossip_pool_wait_ready(nodes[SERVERS].pool, TIMEOUT_MS, &readiness, &err));
    end_pool(SERVERS + 1);
}

/* A large pool, whose members change their metadata and broadcast. */
static void run_crowd(size_t key_len)
{
    form_pool(CROWD, key_len);
    for (size_t i = 0; i < CROWD; i += 4) {
        gossip_pool_t *pool = nodes[i].pool;

        OK(gossip_pool_broadcast(pool, some_data(), 1 + below(200), TIMEOUT_MS, &err));
        OK(gossip_pool_update_node_async(pool, text + i, 1 + below(100), TIMEOUT_MS, queue, 0, &err));
        use_map(pool, 1);
        inspect(&nodes[i]);
        usleep(100000);
    }
    handle_events(CROWD / 4);
    end_pool(CROWD);
}

int main(void)
{
    struct rlimit files;

    CHECK(getrlimit(RLIMIT_NOFILE, &files) == 0);
    files.rlim_cur = files.rlim_max;
    CHECK(setrlimit(RLIMIT_NOFILE, &files) == 0);
    for (size_t i = 0; i < sizeof noise; i++)
        noise[i] = (char)rand();
    for (size_t at = 0; at < sizeof text;)
        at += snprintf(text + at, sizeof text - at, "{\"user\":%zu,\"zone\":\"eu-%zu\"},", below(100000), below(4));
    OK(gossip_queue_new(100000, 256 << 20, &queue));

    run_service(0, 1500);
    run_service(32, 1000);
    /* Each length of key has its own cipher. */
    run_service(24, 100);
    run_service(16, 100);
    run_crowd(0);
    run_crowd(32);
    gossip_queue_free(queue);
    return 0;
}
