/*
 * A cache whose keys are divided among its copies, with one thread for each connection.
 *
 *     ./sharded_cache ada                       prints its address
 *     ./sharded_cache bob 127.0.0.1:PORT        further copies
 *     printf 'SET colour blue\nGET colour\n' | nc -N 127.0.0.1 PORT
 *
 * Any copy forwards a request to the key's owner. The response starts with the name of the copy that
 * served it. Only the owner stores a value: while it doesn't respond, GET misses, and SET fails and
 * may or may not have taken effect. During a network partition each side has its own owners, so a
 * client may get an older value until that expires.
 *
 * To encrypt the traffic between the copies, set KEY_FILE to a key file. Clients aren't authenticated.
 */
#define _POSIX_C_SOURCE 200809L

#include <gossip/gossip.h>

#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

constexpr int TIMEOUT_MS = 500;
constexpr int TTL_S = 60;
constexpr int SLOTS = 4096;
constexpr int LINE = 1024;
constexpr int RESPONSE = 2 * LINE;

/* The members that serve this topic own the keys. An agent that joins to look at the cluster owns none. */
static const char topic[] = "cache";

static char name[256];
static gossip_pool_t *pool;
static gossip_queue_t *events;
static gossip_listener_t *listener;

/* ---- the values of this copy ------------------------------------------------------ */

/* Each key has one slot, and replaces any other key that is there. */
static struct slot {
    char key[LINE], value[LINE];
    time_t expiry;
} slots[SLOTS];
static pthread_mutex_t slots_lock = PTHREAD_MUTEX_INITIALIZER;

static struct slot *slot_of(const char *key)
{
    unsigned hash = 0;

    for (; *key != '\0'; key++)
        hash = hash * 31 + (unsigned char)*key;
    return &slots[hash % SLOTS];
}

static time_t now()
{
    struct timespec time;

    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec;
}

static int owns(const char *key)
{
    gossip_members_t *servers;
    const gossip_member_t *owner = nullptr;

    if (gossip_pool_servers(pool, topic, &servers) != GOSSIP_OK)
        return 0;
    gossip_members_owners(servers, key, strlen(key), &owner, 1);
    const bool is_own = strcmp(gossip_member_name(owner, nullptr), name) == 0;
    gossip_members_free(servers);
    return is_own;
}

/* Ends `text` after its first word, and returns the rest, or NULL. */
static char *split(char *text)
{
    char *space = text != nullptr ? strchr(text, ' ') : nullptr;

    if (space == nullptr)
        return nullptr;
    *space = '\0';
    return space + 1;
}

static void respond(char *request, char response[RESPONSE])
{
    char *key = split(request), *value = split(key);
    const bool is_set = value != nullptr && strcmp(request, "SET") == 0;
    const bool is_get = key != nullptr && value == nullptr && strcmp(request, "GET") == 0;

    if (!is_set && !is_get) {
        snprintf(response, RESPONSE, "%s ERROR send GET key, or SET key value", name);
        return;
    }
    struct slot *slot = slot_of(key);
    pthread_mutex_lock(&slots_lock);
    if (!owns(key)) {
        /* The owner would never learn of a value that is stored here, and would go on serving its own. */
        snprintf(response, RESPONSE, "%s %s", name, is_set ? "ERROR the owner is unavailable" : "MISS");
    } else if (is_set) {
        strcpy(slot->key, key);
        strcpy(slot->value, value);
        slot->expiry = now() + TTL_S;
        snprintf(response, RESPONSE, "%s OK", name);
    } else if (strcmp(slot->key, key) == 0 && now() < slot->expiry) {
        snprintf(response, RESPONSE, "%s VALUE %s", name, slot->value);
    } else {
        snprintf(response, RESPONSE, "%s MISS", name);
    }
    pthread_mutex_unlock(&slots_lock);
}

static void drop_values(int even_own)
{
    pthread_mutex_lock(&slots_lock);
    for (struct slot *slot = slots; slot < slots + SLOTS; slot++) {
        if (slot->expiry != 0 && (even_own || !owns(slot->key)))
            slot->expiry = 0;
    }
    pthread_mutex_unlock(&slots_lock);
}

/* ---- the other copies ------------------------------------------------------------- */

static void handle_request(void *, const gossip_event_t *event)
{
    char request[LINE], response[RESPONSE];
    size_t len;
    const uint8_t *data = gossip_event_data(event, &len);

    if (len >= LINE || memchr(data, '\0', len) != nullptr) {
        gossip_event_reject(event, "the request is too long, or is not text");
        return;
    }
    memcpy(request, data, len);
    request[len] = '\0';
    respond(request, response);
    gossip_event_reply_bytes(event, response, strlen(response));
}

/* While the owner is silent, the next copy responds. It stores nothing, so the key keeps a single writer. */
static void ask_owner(char *request, char response[RESPONSE])
{
    const char *space = strchr(request, ' '), *key = space != nullptr ? space + 1 : "";
    gossip_event_t *reply;
    size_t len;

    if (gossip_pool_call(pool, topic, key, strcspn(key, " "), request, strlen(request), TIMEOUT_MS, &reply, nullptr) != GOSSIP_OK) {
        respond(request, response);
        return;
    }
    const uint8_t *data = gossip_event_data(reply, &len);
    snprintf(response, RESPONSE, "%.*s", (int)len, (const char *)data);
    gossip_event_free(reply);
}

/* Drops the values that another copy may replace. They would be outdated if their keys came back. */
static void *follow_servers(void *unused)
{
    gossip_event_t *event;

    while (gossip_queue_poll(events, -1, &event) == GOSSIP_OK) {
        const int32_t type = gossip_event_type(event);
        if (type == GOSSIP_EVENT_SERVERS || type == GOSSIP_EVENT_DECLARED_DEAD)
            drop_values(type == GOSSIP_EVENT_DECLARED_DEAD);
        gossip_event_free(event);
    }
    return unused;
}

/* ---- clients ---------------------------------------------------------------------- */

/* Responds to each line, and closes the connection if one is too long. */
static void *serve_client(void *connection)
{
    char request[LINE], response[RESPONSE];

    while (fgets(request, sizeof request, connection) != nullptr && strchr(request, '\n') != nullptr) {
        request[strcspn(request, "\r\n")] = '\0';
        ask_owner(request, response);
        if (dprintf(fileno(connection), "%s\n", response) < 0)
            break;
    }
    fclose(connection);
    return nullptr;
}

static void *accept_clients(void *unused)
{
    gossip_fd_t fd;
    pthread_t thread;

    while (gossip_listener_accept(listener, -1, GOSSIP_FD_BLOCKING, &fd, nullptr) == GOSSIP_OK) {
        FILE *connection = fdopen(fd, "r");
        if (connection == nullptr)
            close(fd);
        else if (pthread_create(&thread, nullptr, serve_client, connection) != 0)
            fclose(connection);
        else
            pthread_detach(thread);
    }
    return unused;
}

/* ---- from start to end ------------------------------------------------------------ */

static gossip_t *start(const char *own_name, const char *seeds)
{
    const char *key_file = getenv("KEY_FILE");
    const char *settings[] = {
        "name",      own_name,
        "bind_addr", "127.0.0.1",
        "bind_port", "0",
        "seeds",     seeds,
        key_file != nullptr ? "key_file" : nullptr, key_file, /* without a file, the list ends here */
        nullptr,
    };
    gossip_error_t *err = nullptr;
    gossip_t *node;

    if (gossip_queue_new(10000, 64 << 20, &events) != GOSSIP_OK ||
        gossip_open(settings, events, &node, &pool, &err) != GOSSIP_OK ||
        gossip_node_name(node, name, sizeof name, nullptr) != GOSSIP_OK ||
        gossip_pool_serve_with(pool, topic, 1, handle_request, nullptr, nullptr, &err) != GOSSIP_OK ||
        gossip_listen_tcp(node, &listener, &err) != GOSSIP_OK) {
        fprintf(stderr, "cannot start: %s\n", gossip_error_message(err));
        exit(1);
    }
    return node;
}

int main(int argc, char **argv)
{
    char text[GOSSIP_ADDR_TEXT_SIZE];
    gossip_addr_t addr;
    pthread_t following, accepting;
    sigset_t stop;
    int number;

    if (argc < 2 || argc > 3) {
        fprintf(stderr, "usage: sharded_cache NAME [SEED,SEED...]\n");
        return 2;
    }
    /* All threads inherit this mask, so only `sigwait` receives the signals. */
    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop, nullptr);
    signal(SIGPIPE, SIG_IGN);

    gossip_t *node = start(argv[1], argc > 2 ? argv[2] : "");
    if (pthread_create(&following, nullptr, follow_servers, nullptr) != 0 || pthread_create(&accepting, nullptr, accept_clients, nullptr) != 0)
        return 1;
    gossip_local_addr(node, &addr);
    gossip_addr_format(&addr, text, sizeof text, nullptr);
    printf("at %s\n", text);
    fflush(stdout);
    sigwait(&stop, &number);

    /* The leave withdraws the topic, and finishes the requests that this copy has accepted. The handles stay,
     * because the threads of clients may use them until the process ends. */
    gossip_leave(node, 5000, nullptr);
    gossip_shutdown(node, 5000, nullptr);
    gossip_queue_close(events);
    pthread_join(following, nullptr);
    pthread_join(accepting, nullptr);
    return 0;
}
