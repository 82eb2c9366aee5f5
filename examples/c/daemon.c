/* A daemon that serves prices from the shared map, and counts the views of each item. It authenticates no client.
 *
 *     cc -std=c23 daemon.c -lgossip -pthread -o daemon
 *     ./daemon &                            # docs/start/production.md has the variables for several hosts
 *     gossip map --app shop --set tea 3.50
 *     echo price tea | nc 127.0.0.1 7946    # also over UDP; "view tea" needs TCP
 *     curl 127.0.0.1:7946/price/tea         # also /view/tea, /readyz and /metrics
 *
 * /readyz answers 200 while the daemon is ready and isn't stopping, and otherwise 503 with the reason. So does /, which
 * many load balancers check by default. Use one of these: the port accepts TCP connections even while it isn't ready.
 *
 * After SIGTERM it serves for 5 more seconds, or as many as its argument says. Allow it 30 s to stop.
 *
 * One thread serves all clients, and waits only in poll(). So neither a slow client nor a call to a frozen member
 * delays the other clients. The daemon knows just enough HTTP for probes and scrapes: it serves one request on each
 * connection, uses no header or body, and doesn't decode %XX. If you need more, start from http_server.c. */
#define _POSIX_C_SOURCE 200809L

#include <err.h>
#include <errno.h>
#include <gossip/gossip.h>
#include <poll.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>

enum {
    DRAIN_SECONDS = 5,  /* to keep serving after SIGTERM */
    CLIENT_SECONDS = 5, /* for a client to send its request, and again to read the response */
    LINGER_SECONDS = 2, /* for a client to close its connection after the response */
    CALL_MS = 3000,
    SCRAPE_MS = 1000, /* a worker that needs longer is left out of the metrics */
    LEAVE_MS = 5000,
    TICK_MS = 100, /* how often the loop checks its deadlines */
    MAX_CLIENTS = 2048,
    BATCH = 64,       /* connections, datagrams or results in one turn, so that none of them starves the others */
    LINE_SIZE = 8192, /* the first line of a request */
    TEXT_SIZE = 4096  /* a price, or the reason why a pool isn't ready */
};

/* A client goes through these states in this order, and skips those that it doesn't need. */
enum state { READING_LINE, SKIPPING_HEADERS, AWAITING_RESULT, SENDING, LINGERING, FINISHED };

struct client {
    int fd;
    enum state state;
    int64_t deadline_ms;
    char line[LINE_SIZE];
    size_t line_len;
    bool is_line_too_long;
    char header[sizeof "Host:"]; /* the beginning of the header that is being read */
    size_t header_len;
    size_t host_headers;
    bool is_http;
    bool is_head; /* the method HEAD gets no body */
    const char *allowed; /* the methods of the requested path */
    bool is_scrape;
    char *response;
    size_t response_len;
    size_t sent;
};

static gossip_t *node;
static gossip_pool_t *prices;
static gossip_pool_t *views; /* views change often, so they get a pool without a map file */
static gossip_listener_t *listener;
static gossip_packets_t *packets;
static gossip_queue_t *results; /* of calls and scrapes; the tag of each is the address of its client */

static struct client *clients[MAX_CLIENTS];
static size_t client_count;
static size_t client_limit;
static size_t running_calls;
static size_t running_scrapes;

static volatile sig_atomic_t is_stopping;

static int64_t now_ms()
{
    struct timespec now;

    if (clock_gettime(CLOCK_MONOTONIC, &now) != 0)
        err(1, "cannot read the clock");
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static bool starts_with(const char *text, const char *prefix)
{
    return strncmp(text, prefix, strlen(prefix)) == 0;
}

/* ---- Callbacks. They run on threads of the library, so they use none of the variables above. ---- */

static void on_log(void *log, const gossip_record_t *record)
{
    const char *level = gossip_log_level_name(gossip_record_level(record));
    const char *message = gossip_record_message(record);
    const char *fields = gossip_record_fields(record);

    fprintf(log, "%s: %s pool=%d %s\n", level, message, gossip_record_pool(record), fields);
}

static void on_join(void *log, const gossip_member_t *member)
{
    fprintf(log, "up: %s\n", gossip_member_addr_text(member));
}

static void on_leave(void *log, const gossip_member_t *member)
{
    fprintf(log, "down: %s\n", gossip_member_addr_text(member));
}

/* Runs at the member that owns the item, on one thread. A few views can be lost when the owner changes.
 * If it returns without a reply, the call fails. */
static void count_view(void *pool, const gossip_event_t *request)
{
    char item[512];
    char count[32] = ""; /* a new item leaves it empty */
    size_t len;
    const char *data = (const char *)gossip_event_data(request, &len);

    snprintf(item, sizeof item, "%.*s", (int)len, data);
    gossip_status_t status = gossip_pool_get(pool, item, count, sizeof count - 1, &len, nullptr);
    if (status != GOSSIP_OK && status != GOSSIP_ERR_NOT_FOUND)
        return;

    const unsigned long long before = strtoull(count, nullptr, 10);
    snprintf(count, sizeof count, "%llu", before + 1);
    len = strlen(count);
    status = gossip_pool_put(pool, item, count, len, GOSSIP_PUT_SHARED, 0, nullptr);
    if (status == GOSSIP_OK)
        gossip_event_reply_bytes(request, count, len);
}

/* ---- Responses. All protocols use the statuses of HTTP. ---- */

static void enter_state(struct client *client, enum state state, int seconds)
{
    client->state = state;
    client->deadline_ms = now_ms() + (int64_t)seconds * 1000;
}

static const char *reason_phrase(int status)
{
    switch (status) {
    case 200: return "OK";
    case 400: return "Bad Request";
    case 404: return "Not Found";
    case 405: return "Method Not Allowed";
    case 414: return "URI Too Long";
    case 503: return "Service Unavailable";
    default: return "Internal Server Error";
    }
}

static void write_http_response(FILE *out, const struct client *client, int status, const void *body, size_t len)
{
    const time_t now = time(nullptr);
    struct tm utc;
    char date[64];

    fprintf(out, "HTTP/1.1 %d %s\r\n", status, reason_phrase(status));
    if (gmtime_r(&now, &utc) != nullptr && strftime(date, sizeof date, "%a, %d %b %Y %H:%M:%S GMT", &utc) > 0)
        fprintf(out, "Date: %s\r\n", date);
    fputs("Content-Type: text/plain; version=0.0.4; charset=utf-8\r\n", out); /* the version is for Prometheus */
    fprintf(out, "Content-Length: %zu\r\n", len);
    if (status == 405)
        fprintf(out, "Allow: %s\r\n", client->allowed);
    fputs("Cache-Control: no-store\r\n", out);
    fputs("Connection: close\r\n\r\n", out);
    if (!client->is_head)
        fwrite(body, 1, len, out);
}

/* Prepares the response. The loop sends it when the socket has room. */
static void respond(struct client *client, int status, const void *body, size_t len)
{
    FILE *out = open_memstream(&client->response, &client->response_len);

    if (out == nullptr) {
        client->state = FINISHED;
        return;
    }
    if (client->is_http)
        write_http_response(out, client, status, body, len);
    else
        fprintf(out, "%d %.*s\n", status, (int)len, (const char *)body);

    const bool is_complete = !ferror(out);
    if (fclose(out) == 0 && is_complete)
        enter_state(client, SENDING, CLIENT_SECONDS);
    else
        client->state = FINISHED;
}

static void respond_text(struct client *client, int status, const char *text)
{
    respond(client, status, text, strlen(text));
}

/* ---- The service ---- */

/* If the pool isn't ready, `why` receives the reason. */
static bool is_ready(const gossip_pool_t *pool, char why[TEXT_SIZE])
{
    const gossip_status_t status = gossip_pool_why_not_ready(pool, why, TEXT_SIZE, nullptr);

    if (status != GOSSIP_OK)
        snprintf(why, TEXT_SIZE, "not ready: %s", gossip_status_name(status));
    return why[0] == '\0';
}

/* Returns a status. `text` receives the price, or the reason why the daemon isn't ready. */
static int find_price(const char *item, char text[TEXT_SIZE])
{
    size_t len;

    if (!is_ready(prices, text))
        return 503;
    const gossip_status_t status = gossip_pool_get(prices, item, text, TEXT_SIZE - 1, &len, nullptr);
    text[status == GOSSIP_OK ? len : 0] = '\0';
    if (status == GOSSIP_ERR_NOT_FOUND)
        return 404;
    if (status == GOSSIP_ERR_INVALID_UTF8)
        return 400;
    return status == GOSSIP_OK ? 200 : 500;
}

static void serve_price(struct client *client, const char *item)
{
    char text[TEXT_SIZE];
    const int status = find_price(item, text);

    respond_text(client, status, text);
}

static void serve_probe(struct client *client)
{
    char why[TEXT_SIZE];

    if (is_stopping)
        respond_text(client, 503, "stopping");
    else if (!is_ready(prices, why))
        respond_text(client, 503, why);
    else if (!is_ready(views, why))
        respond_text(client, 503, why);
    else
        respond_text(client, 200, "");
}

/* Calls may occupy half of the places for clients, and scrapes an eighth. So there is always room for a probe. */
static void begin_view(struct client *client, const char *item)
{
    char text[TEXT_SIZE];
    const size_t len = strlen(item);
    const int found = find_price(item, text);

    if (found != 200) {
        respond_text(client, found, text);
        return;
    }
    if (running_calls >= client_limit / 2) {
        respond_text(client, 503, "too many views are running");
        return;
    }
    /* The item is both the routing key and the data. */
    const gossip_status_t status =
        gossip_pool_call_async(views, "view", item, len, item, len, CALL_MS, results, (uintptr_t)client, nullptr);
    if (status != GOSSIP_OK) {
        respond_text(client, 503, gossip_status_name(status));
        return;
    }
    client->state = AWAITING_RESULT;
    running_calls++;
}

/* A scrape covers both pools, the port and the listener, for each copy of the daemon on this host. */
static void begin_scrape(struct client *client)
{
    if (running_scrapes >= client_limit / 8) {
        respond_text(client, 503, "too many scrapes are running");
        return;
    }
    const gossip_status_t status = gossip_pool_all_metrics_async(prices, SCRAPE_MS, results, (uintptr_t)client, nullptr);
    if (status != GOSSIP_OK) {
        respond_text(client, 503, gossip_status_name(status));
        return;
    }
    client->state = AWAITING_RESULT;
    client->is_scrape = true;
    running_scrapes++;
}

/* A view that has failed may have been counted, so the call isn't repeated. */
static void finish_call_or_scrape(const gossip_event_t *result)
{
    struct client *client = (struct client *)(uintptr_t)gossip_event_tag(result);
    const gossip_status_t status = gossip_event_result(result, nullptr);
    size_t len;
    const uint8_t *data = gossip_event_data(result, &len);

    if (client->is_scrape)
        running_scrapes--;
    else
        running_calls--;
    if (status == GOSSIP_OK)
        respond(client, 200, data, len);
    else
        respond_text(client, 503, gossip_status_name(status));
}

/* ---- Requests ---- */

/* Returns the next word, and moves `rest` past it. After the last word it returns an empty text. */
static char *next_word(char **rest)
{
    static const char spaces[] = " \t\r\n";
    char *word = *rest + strspn(*rest, spaces);
    char *end = word + strcspn(word, spaces);

    *rest = *end == '\0' ? end : end + 1;
    *end = '\0';
    return word;
}

/* Returns the item of "COMMAND ITEM" or "COMMAND/ITEM". Returns NULL for another command, or without an item. */
static const char *item_of(char *request, const char *command)
{
    if (!starts_with(request, command))
        return nullptr;
    char *rest = request + strlen(command);
    if (*rest != ' ' && *rest != '/')
        return nullptr;
    rest++;
    const char *item = next_word(&rest);
    return item[0] == '\0' ? nullptr : item;
}

/* A NUL would end the text early, so that the request would name another item. */
static bool has_nul(const char *text, size_t len)
{
    return memchr(text, '\0', len) != nullptr;
}

static void serve_line(struct client *client)
{
    const bool is_invalid = client->is_line_too_long || has_nul(client->line, client->line_len);
    const char *priced = item_of(client->line, "price");
    const char *viewed = item_of(client->line, "view");

    if (is_invalid)
        respond_text(client, 400, "");
    else if (priced != nullptr)
        serve_price(client, priced);
    else if (viewed != nullptr)
        begin_view(client, viewed);
    else
        respond_text(client, 400, "");
}

/* Returns the path of "/path?query" or "http://host/path?query", without its first slash. */
static char *path_of(char *target)
{
    target[strcspn(target, "?")] = '\0';
    char *after_scheme = strstr(target, "://");
    if (target[0] != '/' && after_scheme != nullptr) {
        target = after_scheme + strlen("://");
        target += strcspn(target, "/");
    }
    return target[0] == '/' ? target + 1 : target;
}

static void serve_http(struct client *client)
{
    const bool is_cut = has_nul(client->line, client->line_len);
    char *rest = client->line;
    const char *method = next_word(&rest);
    char *target = next_word(&rest);
    const bool needs_host = strcmp(next_word(&rest), "HTTP/1.1") == 0; /* RFC 9112, section 3.2 */
    char *path = path_of(target);
    const char *priced = item_of(path, "price");
    const char *viewed = item_of(path, "view");
    const bool is_probe = path[0] == '\0' || strcmp(path, "readyz") == 0;
    const bool is_get = strcmp(method, "GET") == 0;
    const bool is_options = strcmp(method, "OPTIONS") == 0; /* HAProxy's default for a probe */

    client->is_head = strcmp(method, "HEAD") == 0;
    client->allowed = is_probe ? "GET, HEAD, OPTIONS" : viewed != nullptr ? "GET" : "GET, HEAD";
    if (client->is_line_too_long)
        respond_text(client, 414, "");
    else if (is_cut || client->host_headers > 1 || (needs_host && client->host_headers == 0))
        respond_text(client, 400, "");
    else if (is_options && strcmp(path, "*") == 0) /* it asks about the whole server */
        serve_probe(client);
    else if (is_probe && (is_get || client->is_head || is_options))
        serve_probe(client);
    else if (viewed != nullptr && is_get) /* HEAD must not change anything */
        begin_view(client, viewed);
    else if (viewed != nullptr || !(is_get || client->is_head))
        respond_text(client, 405, "");
    else if (priced != nullptr)
        serve_price(client, priced);
    else if (strcmp(path, "metrics") == 0)
        begin_scrape(client);
    else
        respond_text(client, 404, "");
}

/* A request of HTTP begins with a method in capitals. If the line is too long, its version has been cut off. */
static bool is_http(const char *line)
{
    const char *rest = line + strspn(line, "ABCDEFGHIJKLMNOPQRSTUVWXYZ");

    if (rest == line || rest[0] != ' ')
        return false;
    return rest[1] == '/' || strstr(rest, "://") != nullptr || strstr(rest, " HTTP/") != nullptr;
}

static void add_to_line(struct client *client, char byte)
{
    if (client->line_len == 0 && (byte == '\r' || byte == '\n'))
        return; /* an empty line may precede a request (RFC 9112, section 2.2) */
    if (byte == '\n' && is_http(client->line)) {
        client->is_http = true;
        client->state = SKIPPING_HEADERS;
    } else if (byte == '\n') {
        serve_line(client);
    } else if (client->line_len < LINE_SIZE - 1) {
        client->line[client->line_len++] = byte;
    } else {
        client->is_line_too_long = true;
    }
}

/* Only the beginning of a header is stored, so it may have any length. An empty line ends the headers. */
static void skip_header(struct client *client, char byte)
{
    if (byte == '\n' && client->header_len == 0) {
        serve_http(client);
    } else if (byte == '\n') {
        client->header[client->header_len] = '\0';
        if (strcasecmp(client->header, "Host:") == 0)
            client->host_headers++;
        client->header_len = 0;
    } else if (byte != '\r' && client->header_len < sizeof client->header - 1) {
        client->header[client->header_len++] = byte;
    }
}

static void serve_datagram(char *request, size_t len, const gossip_addr_t *sender)
{
    char text[TEXT_SIZE] = "";
    char reply[TEXT_SIZE + 8];

    if (!starts_with(request, "price ")) /* a client may repeat a datagram, which would count a view twice */
        return;
    const char *item = has_nul(request, len) ? nullptr : item_of(request, "price");
    const int status = item == nullptr ? 400 : find_price(item, text);
    snprintf(reply, sizeof reply, "%d %s\n", status, text);
    gossip_packets_send(packets, sender, reply, strlen(reply), nullptr); /* a failure is like a loss in the network */
}

/* ---- Connections ---- */

static bool should_retry()
{
    return errno == EAGAIN || errno == EINTR;
}

/* Anything after the request is read and ignored. */
static void receive(struct client *client)
{
    char bytes[16384];
    const ssize_t len = recv(client->fd, bytes, sizeof bytes, 0);

    if (len == 0 || (len < 0 && !should_retry()))
        client->state = FINISHED;
    for (ssize_t i = 0; i < len; i++) {
        if (client->state == READING_LINE)
            add_to_line(client, bytes[i]);
        else if (client->state == SKIPPING_HEADERS)
            skip_header(client, bytes[i]);
    }
}

static void send_response(struct client *client)
{
    const ssize_t len = send(client->fd, client->response + client->sent, client->response_len - client->sent, 0);

    if (len < 0) {
        if (!should_retry())
            client->state = FINISHED;
        return;
    }
    client->sent += (size_t)len;
    if (client->sent < client->response_len)
        return;
    /* Closing a socket with unread data resets the connection, and the client can then lose the response.
     * So end only this direction, and read until the client closes. */
    if (shutdown(client->fd, SHUT_WR) == 0)
        enter_state(client, LINGERING, LINGER_SECONDS);
    else
        client->state = FINISHED;
}

/* The last client moves to the free place. */
static void remove_client(size_t index)
{
    struct client *client = clients[index];

    close(client->fd);
    free(client->response);
    free(client);
    clients[index] = clients[--client_count];
}

/* A client that awaits a result must stay, because the result's tag points to it. The call has its own timeout. */
static bool is_removable(const struct client *client)
{
    return client->state != AWAITING_RESULT;
}

static void remove_finished_and_late_clients(int64_t now)
{
    for (size_t i = client_count; i-- > 0;) {
        const struct client *client = clients[i];
        if (client->state == FINISHED || (is_removable(client) && client->deadline_ms < now))
            remove_client(i);
    }
}

/* Removes the client that is closest to its deadline, so that stalled clients can't keep a probe out. */
static void make_room()
{
    size_t chosen = 0;

    for (size_t i = 1; i < client_count; i++) {
        if (!is_removable(clients[i]))
            continue;
        if (!is_removable(clients[chosen]) || clients[i]->deadline_ms < clients[chosen]->deadline_ms)
            chosen = i;
    }
    remove_client(chosen);
}

static void add_client(int fd)
{
    struct client *client = calloc(1, sizeof *client);

    if (client == nullptr) {
        close(fd);
        return;
    }
    if (client_count == client_limit)
        make_room();
    client->fd = fd;
    enter_state(client, READING_LINE, CLIENT_SECONDS);
    clients[client_count++] = client;
}

/* ---- The event loop ---- */

/* The first entries of `watched` are file descriptors of the library. The clients follow. */
enum { LISTENER, PACKETS, RESULTS, FIRST_CLIENT };
static struct pollfd watched[FIRST_CLIENT + MAX_CLIENTS];

/* Returns whether more clients may be queued. */
static bool accept_clients()
{
    gossip_fd_t fd;

    for (int i = 0; i < BATCH; i++) {
        if (gossip_listener_accept(listener, 0, GOSSIP_FD_NONBLOCK, &fd, nullptr) != GOSSIP_OK)
            return false;
        add_client(fd);
    }
    return true;
}

static void receive_datagrams()
{
    static char request[65536];
    gossip_addr_t sender;
    size_t len;

    for (int i = 0; i < BATCH; i++) {
        if (gossip_packets_recv(packets, request, sizeof request - 1, &len, &sender, 0) != GOSSIP_OK)
            return;
        request[len] = '\0';
        serve_datagram(request, len, &sender);
    }
}

static void receive_results()
{
    gossip_event_t *result;

    for (int i = 0; i < BATCH; i++) {
        if (gossip_queue_poll(results, 0, &result) != GOSSIP_OK)
            return;
        finish_call_or_scrape(result);
        gossip_event_free(result);
    }
}

static void watch_clients()
{
    for (size_t i = 0; i < client_count; i++) {
        struct pollfd *entry = &watched[FIRST_CLIENT + i];
        entry->fd = clients[i]->state == AWAITING_RESULT ? -1 : clients[i]->fd; /* poll ignores -1 */
        entry->events = clients[i]->state == SENDING ? POLLOUT : POLLIN;
    }
}

static void serve_clients()
{
    for (size_t i = 0; i < client_count; i++) {
        if (watched[FIRST_CLIENT + i].revents == 0)
            continue;
        if (clients[i]->state != SENDING)
            receive(clients[i]);
        if (clients[i]->state == SENDING)
            send_response(clients[i]);
    }
}

/* Waits up to TICK_MS, and does the work that has arrived. */
static void run_one_turn()
{
    const int64_t began = now_ms(); /* before poll, so that a pause of this process makes no client late */

    watch_clients();
    if (poll(watched, (nfds_t)(FIRST_CLIENT + client_count), TICK_MS) < 0) {
        if (!should_retry())
            err(1, "cannot wait for clients");
        return;
    }
    serve_clients();
    if (watched[RESULTS].revents != 0)
        receive_results();
    remove_finished_and_late_clients(began);
    if (watched[PACKETS].revents != 0)
        receive_datagrams();
    if (watched[LISTENER].revents != 0)
        accept_clients();
}

/* ---- Start and stop ---- */

static gossip_error_t *error;

/* Ends the program if a call has failed. Pass `&error` to the call, if it has such a parameter. */
static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK)
        errx(1, "%s", error != nullptr ? gossip_error_message(error) : gossip_status_name(status));
}

static void on_stop_signal(int)
{
    is_stopping = 1;
}

static void handle_signal(int number, void (*handler)(int))
{
    struct sigaction action = {.sa_handler = handler, .sa_flags = SA_RESTART};

    sigemptyset(&action.sa_mask);
    if (sigaction(number, &action, nullptr) != 0)
        err(1, "cannot handle signal %d", number);
}

/* Clients may use half of the file descriptors. The node needs the others, also for clients that it has queued. */
static void choose_client_limit()
{
    const rlim_t wanted = 2 * MAX_CLIENTS;
    struct rlimit files;

    if (getrlimit(RLIMIT_NOFILE, &files) != 0)
        err(1, "cannot read the limit on open files");
    if (files.rlim_cur < wanted) {
        files.rlim_cur = files.rlim_max < wanted ? files.rlim_max : wanted;
        if (setrlimit(RLIMIT_NOFILE, &files) != 0)
            err(1, "cannot raise the limit on open files");
    }
    client_limit = files.rlim_cur < wanted ? (size_t)files.rlim_cur / 2 : MAX_CLIENTS;
}

static void create_node_and_pools()
{
    const gossip_delegate_t delegate = {
        .struct_size = sizeof delegate,
        .user_data = stderr,
        .notify_join = on_join,
        .notify_leave = on_leave,
    };
    gossip_config_t *config;
    gossip_pool_config_t *prices_config;
    gossip_pool_config_t *views_config;

    check(gossip_connect_config("shop", nullptr, &config, &prices_config, &error));
    check(gossip_pool_config_further_pool(prices_config, 2, &views_config, &error));
    check(gossip_new(config, &node, &error));
    check(gossip_set_log(node, GOSSIP_LOG_INFO, on_log, stderr, nullptr, &error));
    check(gossip_register_pool(node, prices_config, &delegate, &prices, &error));
    check(gossip_register_pool(node, views_config, nullptr, &views, &error));
    check(gossip_pool_serve_with(views, "view", 1, count_view, views, nullptr, &error));
    gossip_config_free(config);
    gossip_pool_config_free(prices_config);
    gossip_pool_config_free(views_config);
}

static void listen_for_clients()
{
    check(gossip_listen_tcp(node, &listener, &error));
    check(gossip_packets(node, &packets, &error));
    check(gossip_queue_new(MAX_CLIENTS, 64 << 20, &results));
    check(gossip_listener_fd(listener, &watched[LISTENER].fd));
    check(gossip_packets_fd(packets, &watched[PACKETS].fd));
    check(gossip_queue_fd(results, &watched[RESULTS].fd));
    for (int i = 0; i < FIRST_CLIENT; i++)
        watched[i].events = POLLIN;
}

/* Step 1 of the stop: the probe fails, and the daemon keeps serving until the load balancers have noticed. */
static void drain(int seconds)
{
    const int64_t end = now_ms() + (int64_t)seconds * 1000;
    char why[TEXT_SIZE];

    if (!is_ready(prices, why)) /* no load balancer sends it any clients */
        return;
    while (now_ms() < end)
        run_one_turn();
}

/* Step 2: the running requests end. They can still use the pools, and each of their states has a time limit. */
static void finish_clients()
{
    /* Closing the listener would drop the clients that it has queued, which are at most MAX_CLIENTS. */
    for (int taken = 0; taken < MAX_CLIENTS && accept_clients(); taken += BATCH)
        run_one_turn();
    watched[LISTENER].fd = -1;
    watched[PACKETS].fd = -1;
    check(gossip_listener_close(listener));
    check(gossip_packets_close(packets));
    while (client_count > 0)
        run_one_turn();
}

/* Step 3: the leave saves the map. The node is freed even if that fails, so that the log is complete. */
static void leave()
{
    const gossip_status_t status = gossip_leave(node, LEAVE_MS, &error);

    gossip_free(node);
    gossip_queue_free(results);
    gossip_packets_free(packets);
    gossip_listener_free(listener);
    gossip_pool_free(views);
    gossip_pool_free(prices);
    check(status);
}

int main(int argc, char **argv)
{
    const int drain_seconds = argc > 1 ? atoi(argv[1]) : DRAIN_SECONDS;

    handle_signal(SIGPIPE, SIG_IGN);
    handle_signal(SIGTERM, on_stop_signal);
    handle_signal(SIGINT, on_stop_signal);
    choose_client_limit();
    create_node_and_pools();
    listen_for_clients();
    check(gossip_start(node, &error)); /* it doesn't wait: /readyz says when the pools are ready */

    while (!is_stopping)
        run_one_turn();

    drain(drain_seconds);
    finish_clients();
    leave();
    return 0;
}
