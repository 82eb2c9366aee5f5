/*
 * A complete service for production, whose copies share settings in the map.
 *
 *     (umask 077; gossip keys generate > key)
 *     export KEY_FILE=key NODE_ADDR=127.0.0.1 SEEDS=127.0.0.1:7001,127.0.0.1:7002
 *     NODE_NAME=ada NODE_PORT=7001 ./service &
 *     NODE_NAME=bob NODE_PORT=7002 ./service &
 *     curl -X PUT -d on 127.0.0.1:7001/entries/dark-mode
 *     curl 127.0.0.1:7002/entries/dark-mode
 *
 * examples/service.yaml runs it in Kubernetes, and explains the variables and `--min-members N`.
 * examples/python/service.py is the same service in Python. The few lines of HTTP stand for your
 * own server, and have no access control.
 */
#define _POSIX_C_SOURCE 200809L

#include <gossip/gossip.h>

#include <ctype.h>
#include <errno.h>
#include <poll.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

#define LETTERS_AND_DIGITS "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"

enum {
    WORKERS = 32,
    REQUEST_TIMEOUT_MS = 10000, /* for a whole request, so it also limits the stop */
    LEAVE_TIMEOUT_MS = 5000
};

static gossip_t *node;
static gossip_pool_t *pool;
static gossip_listener_t *listener;

/* What the probes report. After the start, none of it depends on other members: a partition takes no copy down. */
enum { STARTED = 1, STOPPING = 2, ENDED = 4 };
static int health;
static pthread_mutex_t health_lock = PTHREAD_MUTEX_INITIALIZER;

/* Adds flags, and returns all of them. */
static int health_with(int flags)
{
    pthread_mutex_lock(&health_lock);
    flags = health |= flags;
    pthread_mutex_unlock(&health_lock);
    return flags;
}

/* HTTP, with one request for each connection. */

typedef struct {
    int fd;
    long long deadline_ms;
    char head[8192];
    size_t received; /* the bytes in `head`, which may include the start of the body */
    const char *body;
} request_t;

static long long now_ms()
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000LL + now.tv_nsec / 1000000;
}

/* Receives (POLLIN) or sends (POLLOUT) some bytes. Returns 0 if the client is gone or too slow. */
static size_t transfer(const request_t *request, short direction, char *data, size_t len)
{
    struct pollfd wait = {request->fd, direction, 0};
    long long left;

    while ((left = request->deadline_ms - now_ms()) > 0) {
        ssize_t done = direction == POLLIN ? recv(wait.fd, data, len, 0) : send(wait.fd, data, len, MSG_NOSIGNAL);
        if (done >= 0 || (errno != EAGAIN && errno != EINTR))
            return done > 0 ? (size_t)done : 0;
        poll(&wait, 1, (int)left);
    }
    return 0;
}

static int transfer_all(const request_t *request, short direction, char *data, size_t len)
{
    size_t done;

    for (; len > 0; data += done, len -= done)
        if ((done = transfer(request, direction, data, len)) == 0)
            return 0;
    return 1;
}

static void respond(const request_t *request, int status, const char *type, char *body, size_t len)
{
    char head[256];
    int size = sprintf(head, "HTTP/1.1 %d \r\nConnection: close\r\n", status);

    if (type != nullptr)
        size += sprintf(head + size, "Content-Type: %s\r\n", type);
    if (status != 204)
        size += sprintf(head + size, "Content-Length: %zu\r\n", len);
    size += sprintf(head + size, "\r\n");
    if (transfer_all(request, POLLOUT, head, (size_t)size))
        transfer_all(request, POLLOUT, body, len);
}

/* The value of Content-Length, or -1. */
static long content_length(const request_t *request)
{
    for (const char *line = request->head; (line = strstr(line, "\r\n")) + 4 != request->body; line += 2)
        if (strncasecmp(line, "\r\nContent-Length:", 17) == 0)
            return strtol(line + 17, nullptr, 10);
    return -1;
}

/* The routes. */

/* Returns the HTTP status. */
static int put_entry(const request_t *request, const char *key)
{
    const long len = content_length(request);
    size_t early = request->received - (size_t)(request->body - request->head);
    char *value;
    int status = 400;

    if (len < 0 || len > GOSSIP_MAP_VALUE_MAX)
        return len < 0 ? 411 : 413;
    if ((value = malloc((size_t)len + 1)) == nullptr)
        return 500;
    early = early < (size_t)len ? early : (size_t)len;
    memcpy(value, request->body, early);
    if (transfer_all(request, POLLIN, value + early, (size_t)len - early)) {
        gossip_status_t put = gossip_pool_put(pool, key, value, (size_t)len, GOSSIP_PUT_SHARED, 0, nullptr);
        status = put == GOSSIP_OK ? 204 : put == GOSSIP_ERR_MAP_FULL ? 507 : 500;
    }
    free(value);
    return status;
}

/* Responds with the value of an entry, or without a key with the metrics. */
static void get(const request_t *request, const char *key)
{
    char *body = nullptr, *larger;
    size_t len = 0, cap;
    gossip_status_t status = GOSSIP_ERR_BUFFER_TOO_SMALL;

    /* The size may change between two calls, so allocate a little more. */
    while (status == GOSSIP_ERR_BUFFER_TOO_SMALL && (larger = realloc(body, cap = len + 1024)) != nullptr) {
        body = larger;
        status = key != nullptr ? gossip_pool_get(pool, key, body, cap, &len, nullptr)
                             : gossip_metrics_text(node, body, cap, &len);
    }
    if (status == GOSSIP_OK)
        respond(request, 200, key != nullptr ? nullptr : "text/plain; version=0.0.4; charset=utf-8", body, len);
    else
        respond(request, status == GOSSIP_ERR_NOT_FOUND ? 404 : 500, nullptr, nullptr, 0);
    free(body);
}

static bool is_key(const char *text)
{
    const size_t len = strlen(text);

    return len > 0 && len <= GOSSIP_MAP_KEY_MAX && strspn(text, LETTERS_AND_DIGITS "._/-") == len;
}

static void serve(int fd)
{
    request_t request = {.fd = fd, .deadline_ms = now_ms() + REQUEST_TIMEOUT_MS};
    char method[8] = "", path[512] = "";
    const char *key = path + strlen("/entries/");
    int status = 0;

    while ((request.body = strstr(request.head, "\r\n\r\n")) == nullptr) {
        size_t room = sizeof request.head - 1 - request.received;
        size_t more = transfer(&request, POLLIN, request.head + request.received, room);
        if (more == 0)
            return;
        request.received += more;
    }
    request.body += 4;
    sscanf(request.head, "%7s %511[^ ?]", method, path);
    const bool is_entry = strncmp(path, "/entries/", strlen("/entries/")) == 0 && is_key(key);
    const int flags = health_with(0);

    if (is_entry && !(flags & STARTED))
        status = 503;
    else if (is_entry && strcmp(method, "PUT") == 0)
        status = put_entry(&request, key);
    else if (strcmp(method, "GET") != 0)
        status = 405;
    else if (is_entry || strcmp(path, "/metrics") == 0)
        get(&request, is_entry ? key : nullptr);
    else if (strcmp(path, "/readyz") == 0)
        status = flags == STARTED ? 200 : 503;
    else if (strcmp(path, "/healthz") == 0)
        status = flags & ENDED ? 503 : 200;
    else
        status = 404;
    if (status != 0)
        respond(&request, status, nullptr, nullptr, 0);
}

/* Serves until the listener is closed. */
static void *work(void *unused)
{
    gossip_fd_t fd;

    while (gossip_listener_accept(listener, -1, GOSSIP_FD_NONBLOCK, &fd, nullptr) == GOSSIP_OK) {
        serve(fd);
        close(fd);
    }
    return unused;
}

/* The configuration. */

static void refuse(const char *what, const char *why)
{
    fprintf(stderr, "%s: %s\n", what, why);
    exit(2);
}

#define TRY(call) \
    do \
        if ((call) != GOSSIP_OK) \
            refuse("cannot start", gossip_error_message(err)); \
    while (0)

static char *trimmed(char *text)
{
    size_t len = strlen(text);

    while (len > 0 && isspace((unsigned char)text[len - 1]))
        text[--len] = '\0';
    return text + strspn(text, " \t");
}

/* A variable of the environment, or NULL if it is empty. The next call overwrites the text. */
static const char *setting(const char *name)
{
    static char *copy;
    const char *text = getenv(name);

    free(copy);
    copy = text != nullptr ? strdup(text) : nullptr;
    return copy != nullptr && *(text = trimmed(copy)) != '\0' ? text : nullptr;
}

static int seconds(const char *name, int otherwise)
{
    const char *text = setting(name);

    if (text != nullptr && (strlen(text) > 6 || text[strspn(text, "0123456789")] != '\0'))
        refuse(name, "must be a whole number of seconds");
    return text != nullptr ? atoi(text) : otherwise;
}

/* The life of the node. */

static void pool_has_ended(void *)
{
    health_with(ENDED);
}

static void open_node(const char *min_members)
{
    static const char *const variables[][2] = {
        {"NODE_NAME", "name"}, {"NODE_ADDR", "bind_addr"}, {"NODE_PORT", "bind_port"}};
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_shutdown = pool_has_ended};
    gossip_error_t *err = nullptr;
    gossip_config_t *config;
    gossip_pool_config_t *lan;
    gossip_addr_t addr;
    char name[256], address[GOSSIP_ADDR_TEXT_SIZE];
    const char *text;

    if (setting("KEY_FILE") == nullptr)
        refuse("usage", "set KEY_FILE, and if needed NODE_NAME, NODE_ADDR, NODE_PORT and SEEDS");
    TRY(gossip_config_new(&config));
    for (size_t i = 0; i < sizeof variables / sizeof *variables; i++)
        if ((text = setting(variables[i][0])) != nullptr)
            TRY(gossip_config_set(config, variables[i][1], text, &err));
    TRY(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, &err));
    TRY(gossip_pool_config_set(lan, "map_size", "67108864", &err));
    TRY(gossip_pool_config_set(lan, "min_members", min_members, &err));
    if ((text = setting("SEEDS")) != nullptr)
        TRY(gossip_pool_config_set(lan, "seeds", text, &err));
    /* The pool saves a rotated key in this file, so that the next start has it. */
    TRY(gossip_pool_config_set(lan, "key_file", setting("KEY_FILE"), &err));

    TRY(gossip_new(config, &node, &err));
    TRY(gossip_register_pool(node, lan, &delegate, &pool, &err));
    TRY(gossip_listen_tcp(node, &listener, &err));
    TRY(gossip_start(node, &err));
    gossip_pool_config_free(lan);
    gossip_config_free(config);

    TRY(gossip_node_name(node, name, sizeof name, nullptr));
    TRY(gossip_local_addr(node, &addr));
    TRY(gossip_addr_format(&addr, address, sizeof address, nullptr));
    fprintf(stderr, "%s listens on %s\n", name, address);
}

static void *start(void *timeout_ms)
{
    const int32_t wait_ms = *(int32_t *)timeout_ms > 0 ? *(int32_t *)timeout_ms : 1000;
    int32_t readiness = GOSSIP_READINESS_INCOMPLETE;

    /* This copy lacks members or their map, and the pool logs why. Staying unready halts a rolling update. */
    while (readiness == GOSSIP_READINESS_INCOMPLETE)
        if (gossip_pool_wait_ready(pool, wait_ms, &readiness, nullptr) != GOSSIP_OK)
            return nullptr; /* The service stops. */
    if (readiness == GOSSIP_READINESS_ALONE && setting("SEEDS") != nullptr)
        fputs("serving without the whole map (alone); check SEEDS, unless this is the first copy\n", stderr);
    health_with(STARTED);
    return nullptr;
}

int main(int argc, char **argv)
{
    int32_t ready_timeout_ms = seconds("READY_TIMEOUT", 30) * 1000;
    const int stop_delay = seconds("STOP_DELAY", 5);
    pthread_t starter, workers[WORKERS];
    gossip_error_t *err = nullptr;
    sigset_t signals;
    int number, status = 0;

    /* All threads inherit this mask. So only `sigwait` receives the signals, and a repeated one changes nothing. */
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    pthread_sigmask(SIG_BLOCK, &signals, nullptr);

    if (argc != 1 && (argc != 3 || strcmp(argv[1], "--min-members") != 0))
        refuse("usage", "the only option is --min-members N");
    open_node(argc == 3 ? argv[2] : "0");
    number = pthread_create(&starter, nullptr, start, &ready_timeout_ms);
    for (int i = 0; i < WORKERS && number == 0; i++)
        number = pthread_create(&workers[i], nullptr, work, nullptr);
    if (number != 0)
        refuse("cannot start a thread", strerror(number));
    sigwait(&signals, &number);

    /* Step 1: the readiness probe fails, and the load balancers get time to notice. */
    if (health_with(STOPPING) & STARTED)
        sleep((unsigned)stop_delay);
    /* Step 2: the running requests end while the node is still a member. */
    gossip_listener_close(listener);
    for (int i = 0; i < WORKERS; i++)
        pthread_join(workers[i], nullptr);
    /* Step 3: the node hands over the map, and notifies the members. */
    if (gossip_leave(node, LEAVE_TIMEOUT_MS, &err) != GOSSIP_OK) {
        fprintf(stderr, "the last writes may be lost: %s\n", gossip_error_message(err));
        gossip_error_free(err);
        status = 1;
    }
    /* Step 4: the port closes. */
    gossip_shutdown(node, -1, nullptr);
    pthread_join(starter, nullptr);
    gossip_listener_free(listener);
    gossip_pool_free(pool);
    gossip_free(node);
    return status;
}
