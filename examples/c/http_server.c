/* An HTTP server on the gossip port. The node accepts the connections, and libmicrohttpd speaks HTTP on them.
 *
 *     cc -std=c23 http_server.c -lgossip -lmicrohttpd -pthread -o http_server    # Debian: apt install libmicrohttpd-dev
 *     ./http_server &
 *     gossip map --app shop --set 'green tea' 3.50
 *     curl 127.0.0.1:7946/price/green%20tea                             # also /readyz and /metrics
 *
 * After SIGTERM it fails /readyz, and serves for 5 more seconds, or as many as its argument says. Connections that are
 * still open then are closed. Any HTTP library will do if it takes sockets that have already been accepted.
 *
 * At its limit on connections, libmicrohttpd closes each new one, also that of a probe. daemon.c makes room instead. */
#define _POSIX_C_SOURCE 200809L

#include <err.h>
#include <gossip/gossip.h>
#include <microhttpd.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#if MHD_VERSION < 0x00097200
#error "this example needs libmicrohttpd 0.9.72 or later, where any thread may call MHD_add_connection"
#endif

constexpr int IDLE_SECONDS = 30;
constexpr int SCRAPE_MS = 1000;
constexpr int LEAVE_MS = 5000;
constexpr int MAX_CONNECTIONS = 1000;
constexpr int TEXT_SIZE = 4096;
constexpr int METRICS_SIZE = 8 << 20;

static gossip_pool_t *pool;
static gossip_listener_t *listener;
static gossip_error_t *error;
static _Atomic bool is_stopping;

static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK)
        errx(1, "%s", error != nullptr ? gossip_error_message(error) : gossip_status_name(status));
}

static enum MHD_Result respond(struct MHD_Connection *connection, unsigned status, const char *text)
{
    struct MHD_Response *response = MHD_create_response_from_buffer(strlen(text), (void *)text, MHD_RESPMEM_MUST_COPY);

    if (response == nullptr)
        return MHD_NO;
    const char *type = "text/plain; version=0.0.4; charset=utf-8"; /* the version is for Prometheus */
    enum MHD_Result result = MHD_add_response_header(response, "Content-Type", type);
    if (result == MHD_YES)
        result = MHD_queue_response(connection, status, response);
    MHD_destroy_response(response);
    return result;
}

static bool is_ready(char why[TEXT_SIZE])
{
    const gossip_status_t status = gossip_pool_why_not_ready(pool, why, TEXT_SIZE, nullptr);

    if (status != GOSSIP_OK)
        snprintf(why, TEXT_SIZE, "not ready: %s", gossip_status_name(status));
    return why[0] == '\0';
}

static enum MHD_Result serve_probe(struct MHD_Connection *connection)
{
    char why[TEXT_SIZE];

    if (is_stopping)
        return respond(connection, 503, "stopping");
    if (!is_ready(why))
        return respond(connection, 503, why);
    return respond(connection, 200, "");
}

static enum MHD_Result serve_price(struct MHD_Connection *connection, const char *item)
{
    char text[TEXT_SIZE];
    size_t len;

    if (!is_ready(text))
        return respond(connection, 503, text);
    const gossip_status_t status = gossip_pool_get(pool, item, text, sizeof text - 1, &len, nullptr);
    if (status == GOSSIP_ERR_INVALID_UTF8)
        return respond(connection, 400, "");
    if (status != GOSSIP_OK)
        return respond(connection, status == GOSSIP_ERR_NOT_FOUND ? 404 : 500, "");
    text[len] = '\0';
    return respond(connection, 200, text);
}

static enum MHD_Result serve_metrics(struct MHD_Connection *connection)
{
    char *text = malloc(METRICS_SIZE);

    if (text == nullptr)
        return MHD_NO;
    const gossip_status_t status = gossip_pool_all_metrics(pool, SCRAPE_MS, text, METRICS_SIZE, nullptr);
    const enum MHD_Result result =
        status == GOSSIP_OK ? respond(connection, 200, text) : respond(connection, 503, gossip_status_name(status));
    free(text);
    return result;
}

static enum MHD_Result serve_path(struct MHD_Connection *connection, const char *path)
{
    if (strcmp(path, "/readyz") == 0 || strcmp(path, "/") == 0 || strcmp(path, "*") == 0)
        return serve_probe(connection);
    if (strcmp(path, "/metrics") == 0)
        return serve_metrics(connection);
    if (strncmp(path, "/price/", strlen("/price/")) == 0)
        return serve_price(connection, path + strlen("/price/"));
    return respond(connection, 404, "");
}

/* The target of a request can also be a whole URL (RFC 9112, section 3.2.2). */
static const char *path_of(const char *target)
{
    const char *after_scheme = strstr(target, "://");

    if (target[0] == '/' || after_scheme == nullptr)
        return target;
    const char *path = strchr(after_scheme + strlen("://"), '/');
    return path == nullptr ? "/" : path;
}

/* libmicrohttpd would turn %00 into a NUL, which silently ends the path. So on_request decodes the path instead. */
static size_t keep_escapes(void *, struct MHD_Connection *, char *text)
{
    return strlen(text);
}

/* libmicrohttpd calls this after the headers, for each part of the body, and once more at the end of the request. */
static enum MHD_Result on_request(void *context, struct MHD_Connection *connection, const char *target,
                                  const char *method, const char *version, const char *body, size_t *body_len,
                                  void **state)
{
    (void)context, (void)method, (void)body; /* no route changes anything, so any method will do */
    if (*state == nullptr || *body_len > 0) {
        *state = connection; /* anything but NULL */
        *body_len = 0;       /* discards this part */
        return MHD_YES;
    }
    const char *host = MHD_lookup_connection_value(connection, MHD_HEADER_KIND, "Host");
    if (host == nullptr && strcmp(version, MHD_HTTP_VERSION_1_1) == 0) /* RFC 9112, section 3.2 */
        return respond(connection, 400, "");

    char *path = strdup(path_of(target));
    if (path == nullptr)
        return MHD_NO;
    const size_t len = MHD_http_unescape(path);
    const enum MHD_Result result = len == strlen(path) ? serve_path(connection, path) : respond(connection, 400, "");
    free(path);
    return result;
}

/* This is all that joins the two libraries. It ends when the listener is closed. */
static void *hand_over_connections(void *server)
{
    gossip_fd_t fd;

    while (gossip_listener_accept(listener, -1, GOSSIP_FD_NONBLOCK, &fd, nullptr) == GOSSIP_OK) {
        struct sockaddr_storage peer;
        socklen_t len = sizeof peer;

        if (getpeername(fd, (struct sockaddr *)&peer, &len) == 0)
            MHD_add_connection(server, fd, (struct sockaddr *)&peer, len); /* it closes fd, even after an error */
        else
            close(fd);
    }
    return nullptr;
}

/* Clients may use half of the file descriptors. Without the others, the node couldn't talk to the other members. */
static unsigned connection_limit()
{
    const long files = sysconf(_SC_OPEN_MAX);

    return files > 0 && files / 2 < MAX_CONNECTIONS ? (unsigned)files / 2 : MAX_CONNECTIONS;
}

int main(int argc, char **argv)
{
    /* With a thread for each connection, a handler may block, for example in gossip_pool_call. */
    const unsigned flags =
        MHD_USE_NO_LISTEN_SOCKET | MHD_USE_THREAD_PER_CONNECTION | MHD_USE_POLL_INTERNAL_THREAD | MHD_USE_ITC;
    pthread_t acceptor;
    sigset_t stop;
    int number;

    sigemptyset(&stop); /* block the signals before any thread starts */
    sigaddset(&stop, SIGTERM);
    sigaddset(&stop, SIGINT);
    sigprocmask(SIG_BLOCK, &stop, nullptr);

    check(gossip_connect("shop", nullptr, nullptr, 0, &pool, &error)); /* it doesn't wait: /readyz says when it is ready */
    check(gossip_listen_tcp(gossip_pool_node(pool), &listener, &error));
    struct MHD_Daemon *server = MHD_start_daemon(flags, 0, nullptr, nullptr, on_request, nullptr,
                                                 MHD_OPTION_CONNECTION_LIMIT, connection_limit(),
                                                 MHD_OPTION_CONNECTION_TIMEOUT, (unsigned)IDLE_SECONDS,
                                                 MHD_OPTION_UNESCAPE_CALLBACK, keep_escapes, nullptr,
                                                 MHD_OPTION_END);
    if (server == nullptr)
        errx(1, "cannot start the HTTP server");
    if (pthread_create(&acceptor, nullptr, hand_over_connections, server) != 0)
        errx(1, "cannot start a thread");
    fputs("serving HTTP\n", stderr);

    sigwait(&stop, &number);
    is_stopping = true;
    sleep(argc > 1 ? (unsigned)atoi(argv[1]) : 5); /* until the load balancers have noticed */

    check(gossip_listener_close(listener));
    pthread_join(acceptor, nullptr);
    MHD_stop_daemon(server); /* it waits for the handlers, which use the pool */
    gossip_listener_free(listener);
    check(gossip_disconnect(pool, LEAVE_MS, nullptr, &error));
    return 0;
}
