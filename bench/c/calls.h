/* What messages.c and requests.c share: two nodes, and a kept TCP connection.
 *
 * The mode is `tcp` for the connection. For two nodes it is `default` or `key`.
 * measure.h describes the rest of the command line.
 */
#include "measure.h"
#include "pool_cipher.h"

#include <arpa/inet.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <pthread.h>
#include <sys/socket.h>
#include <unistd.h>

#define MODES "tcp|default|key"

constexpr int BATCH = 64;

/* This library */

static gossip_pool_t *sender, *receiver;
static gossip_queue_t *results;

static gossip_pool_t *start_node(const char *name, const gossip_delegate_t *delegate, gossip_addr_t *addr)
{
    gossip_config_t *config;
    gossip_pool_config_t *lan;
    gossip_t *node;
    gossip_pool_t *pool;

    OK(gossip_config_new(&config));
    OK(gossip_config_set(config, "name", name, &err));
    OK(gossip_config_set(config, "bind_addr", "127.0.0.1", &err));
    OK(gossip_config_set(config, "bind_port", "0", &err));
    OK(gossip_new(config, &node, &err));
    gossip_config_free(config);
    OK(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, &err));
    if (mode_is("key"))
        OK(gossip_pool_config_add_key(lan, "a key of 32 bytes, for AES-256..", 32, &err));
    else
        OK(gossip_pool_config_set(lan, "allow_unencrypted", "true", &err));
    OK(gossip_register_pool(node, lan, delegate, &pool, &err));
    gossip_pool_config_free(lan);
    OK(gossip_start(node, &err));
    note_cipher_of(pool);
    OK(gossip_advertise_addr(node, addr));
    return pool;
}

/* `delegate` is the receiver's. */
static void start_nodes(const gossip_delegate_t *delegate)
{
    gossip_addr_t addr;
    char text[GOSSIP_ADDR_TEXT_SIZE];
    const char *seed = text;

    receiver = start_node("receiver", delegate, &addr);
    OK(gossip_addr_format(&addr, text, sizeof text, nullptr));
    sender = start_node("sender", nullptr, &addr);
    OK(gossip_pool_join(sender, &seed, 1, TIMEOUT_MS, nullptr, &err));
    OK(gossip_queue_new(10000, 64 << 20, &results));
}

/* Waits for results, and returns their number. With one call in flight, the blocking function has already waited. */
static long results_of_node()
{
    gossip_event_t *events[BATCH];
    size_t count;

    if (in_flight == 1)
        return 1;
    OK(gossip_queue_poll_batch(results, TIMEOUT_MS, events, BATCH, &count));
    for (size_t i = 0; i < count; i++) {
        OK(gossip_event_result(events[i], &err));
        gossip_event_free(events[i]);
    }
    return (long)count;
}

/* A kept connection: one write for each call, and one for each response */

static int near_end, far_end;
static size_t response_size;

static void *respond_on_connection(void *)
{
    static unsigned char buffer[DATA_MAX];

    while (recv(far_end, buffer, size, MSG_WAITALL) == (ssize_t)size) {
        count_arrival(buffer, size);
        if (send(far_end, buffer, response_size, MSG_NOSIGNAL) != (ssize_t)response_size)
            break;
    }
    die("respond");
    return nullptr;
}

static inline void start_connection(size_t response)
{
    struct sockaddr_in addr = {.sin_family = AF_INET, .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    socklen_t len = sizeof addr;
    int listener = socket(AF_INET, SOCK_STREAM, 0), yes = 1;
    pthread_t thread;

    response_size = response;
    if (bind(listener, (struct sockaddr *)&addr, len) < 0 || listen(listener, 1) < 0
        || getsockname(listener, (struct sockaddr *)&addr, &len) < 0)
        die("listen");
    near_end = socket(AF_INET, SOCK_STREAM, 0);
    if (connect(near_end, (struct sockaddr *)&addr, len) < 0 || (far_end = accept(listener, nullptr, nullptr)) < 0)
        die("connect");
    setsockopt(near_end, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    setsockopt(far_end, IPPROTO_TCP, TCP_NODELAY, &yes, sizeof yes);
    if (pthread_create(&thread, nullptr, respond_on_connection, nullptr) != 0)
        die("pthread_create");
}

static inline void send_on_connection()
{
    if (send(near_end, data, size, MSG_NOSIGNAL) != (ssize_t)size)
        die("send");
}

/* Reads what has arrived, and returns the number of responses that are now complete. */
static inline long responses_on_connection()
{
    static char buffer[1 << 16];
    static size_t partial;
    const ssize_t len = recv(near_end, buffer, sizeof buffer, 0);

    if (len <= 0)
        die("recv");
    const size_t total = partial + (size_t)len;
    partial = total % response_size;
    return (long)(total / response_size);
}
