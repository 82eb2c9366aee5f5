/* A daemon that serves prices from the shared map, and counts the views of each item. It authenticates no client.
 *     ./daemon &                            # docs/deployment.md has the variables for several hosts
 *     gossip map --app shop --set tea 3.50
 *     echo price tea | nc 127.0.0.1 7946    # also over UDP; "view tea" needs TCP
 *     curl 127.0.0.1:7946/price/tea         # also /view/tea, /readyz and /metrics
 * After SIGTERM it serves for 5 more seconds, or as many as its argument says. Allow it 30 s to stop. */
#define _POSIX_C_SOURCE 200809L
#include <err.h>
#include <errno.h>
#include <gossip/gossip.h>
#include <pthread.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

enum { THREADS = 256, CLIENT_SECONDS = 5, CALL_MS = 3000, LEAVE_MS = 5000, TEXT = 512, SCRAPES = 16 };
static gossip_pool_t *prices, *views; /* views change often, so they get a pool without a map file */
static gossip_listener_t *listener;
static gossip_packets_t *packets;
static gossip_queue_t *scrapes; /* the tag of each result is its client's socket */
static int stopping, busy_threads; /* use them only through `add`, because C99 has no atomic_int */

static int add(int *counter, int amount) { return __atomic_add_fetch(counter, amount, __ATOMIC_SEQ_CST); }

static void on_log(void *log, const gossip_record_t *record)
{
    fprintf(log, "%s: %s pool=%d %s\n", gossip_log_level_name(gossip_record_level(record)),
            gossip_record_message(record), gossip_record_pool(record), gossip_record_fields(record));
}

static void on_join(void *log, const gossip_member_t *m) { fprintf(log, "up: %s\n", gossip_member_addr_text(m)); }
static void on_leave(void *log, const gossip_member_t *m) { fprintf(log, "down: %s\n", gossip_member_addr_text(m)); }

/* Runs at the item's owner, on one thread. A few views can be lost when the owner changes. */
static void count_view(void *pool, const gossip_event_t *request)
{
    char item[TEXT], count[32] = ""; /* a new item leaves `count` empty */
    size_t len;
    const char *data = (const char *)gossip_event_data(request, &len);
    snprintf(item, sizeof item, "%.*s", (int)len, data);
    gossip_pool_get(pool, item, count, sizeof count - 1, &len, NULL);
    snprintf(count, sizeof count, "%llu", strtoull(count, NULL, 10) + 1);
    if (gossip_pool_put(pool, item, count, strlen(count), GOSSIP_PUT_SHARED, 0, NULL) == GOSSIP_OK)
        gossip_event_reply_bytes(request, count, strlen(count));
}

static int is_ready(const gossip_pool_t *pool, char why[TEXT])
{
    return gossip_pool_why_not_ready(pool, why, TEXT, NULL) == GOSSIP_OK && why[0] == '\0';
}

/* Answers "price ITEM" or "view ITEM": it writes a text, and returns a status of HTTP. */
static int answer(const char *request, char text[TEXT])
{
    char item[256];
    gossip_event_t *reply;
    size_t len;
    const int is_view = sscanf(request, "view%*1[ /]%255s", item) == 1;
    if (!is_view && sscanf(request, "price%*1[ /]%255s", item) != 1)
        return 400;
    if (!is_ready(prices, text))
        return 503;
    const gossip_status_t status = gossip_pool_get(prices, item, text, TEXT - 1, &len, NULL);
    if (status != GOSSIP_OK)
        return status == GOSSIP_ERR_NOT_FOUND ? 404 : 500;
    text[len] = '\0';
    if (!is_view)
        return 200;
    if (gossip_pool_call(views, "view", item, strlen(item), item, strlen(item), CALL_MS, &reply, NULL) != GOSSIP_OK)
        return 503; /* the view may have been counted, so the call isn't repeated */
    const char *count = (const char *)gossip_event_data(reply, &len);
    snprintf(text, TEXT, "%.*s", (int)len, count);
    gossip_event_free(reply);
    return 200;
}

static void respond(int fd, int status, const void *body, size_t len)
{
    dprintf(fd, "HTTP/1.1 %d \r\nContent-Type: text/plain; version=0.0.4\r\nContent-Length: %zu\r\n"
                "Connection: close\r\n\r\n", status, len);
    send(fd, body, len, 0);
}

/* A scrape covers both pools of all workers on this host. It waits a second for a frozen one, but holds no thread. */
static int begin_scrape(int fd)
{
    const int client = dup(fd);
    if (client >= 0 && gossip_pool_all_metrics_async(prices, 1000, scrapes, (uint64_t)client, NULL) == GOSSIP_OK)
        return 1;
    if (client >= 0)
        close(client);
    return 0;
}

static void *finish_scrapes(void *unused)
{
    gossip_event_t *result;
    while (gossip_queue_poll(scrapes, -1, &result) == GOSSIP_OK) {
        const int client = (int)gossip_event_tag(result);
        size_t len;
        const void *text = gossip_event_data(result, &len);
        respond(client, gossip_event_result(result, NULL) == GOSSIP_OK ? 200 : 503, text, len);
        close(client);
        gossip_event_free(result);
    }
    return unused;
}

static void serve_http(int fd, const char *path)
{
    char text[TEXT] = "";
    const int is_scrape = strncmp(path, "metrics ", 8) == 0;
    int status;
    if (is_scrape && begin_scrape(fd))
        return;
    if (is_scrape)
        status = 503;
    else if (strncmp(path, "readyz ", 7) == 0)
        status = !add(&stopping, 0) && is_ready(prices, text) && is_ready(views, text) ? 200 : 503;
    else
        status = answer(path, text);
    respond(fd, status, text, strlen(text));
}

/* Serves one line, or one GET of HTTP. A client has 5 s to send it, but only two reads if no other thread is free. */
static void serve_client(int fd)
{
    const struct timeval per_read = {.tv_usec = 100000}, per_send = {.tv_sec = CLIENT_SECONDS};
    const time_t deadline = time(NULL) + CLIENT_SECONDS;
    char request[8192] = "", text[TEXT] = "";
    setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &per_read, sizeof per_read);
    setsockopt(fd, SOL_SOCKET, SO_SNDTIMEO, &per_send, sizeof per_send);
    for (size_t len = 0, reads = 0; !strstr(request, strncmp(request, "GET /", 5) ? "\n" : "\r\n\r\n"); reads++) {
        if (time(NULL) > deadline || (reads >= 2 && add(&busy_threads, 0) == THREADS - 1))
            return;
        const ssize_t got = recv(fd, request + len, sizeof request - 1 - len, 0);
        if (got == 0 || (got < 0 && errno != EAGAIN && errno != EINTR))
            return;
        len += got > 0 ? (size_t)got : 0;
    }
    if (strncmp(request, "GET /", 5) == 0)
        serve_http(fd, request + 5);
    else
        dprintf(fd, "%d %s\n", answer(request, text), text);
}

static void *serve_tcp(void *unused)
{
    gossip_fd_t fd;
    while (gossip_listener_accept(listener, -1, 0, &fd, NULL) == GOSSIP_OK) {
        add(&busy_threads, 1);
        serve_client(fd);
        add(&busy_threads, -1);
        close(fd);
    }
    return unused;
}

static void *serve_udp(void *unused)
{
    static char request[65536];
    gossip_addr_t client;
    size_t len;
    while (gossip_packets_recv(packets, request, sizeof request - 1, &len, &client, -1) == GOSSIP_OK) {
        char text[TEXT] = "", reply[2 * TEXT];
        request[len] = '\0';
        if (strncmp(request, "price ", 6) != 0) /* a view waits for another host, and would delay all datagrams */
            continue;
        snprintf(reply, sizeof reply, "%d %s\n", answer(request, text), text);
        gossip_packets_send(packets, &client, reply, strlen(reply), NULL);
    }
    return unused;
}

int main(int argc, char **argv)
{
    const gossip_delegate_t delegate = {
        .struct_size = sizeof delegate, .user_data = stderr, .notify_join = on_join, .notify_leave = on_leave};
    gossip_config_t *config;
    gossip_pool_config_t *first, *second;
    gossip_t *node;
    gossip_error_t *error;
    pthread_t threads[THREADS], senders[SCRAPES];
    sigset_t stop;
    char why[TEXT];
    int number;
    signal(SIGPIPE, SIG_IGN);
    sigemptyset(&stop); /* block the signals before any thread starts */
    sigaddset(&stop, SIGTERM);
    sigaddset(&stop, SIGINT);
    sigprocmask(SIG_BLOCK, &stop, NULL);

    if (gossip_connect_config("shop", NULL, &config, &first, &error) ||
        gossip_pool_config_further_pool(first, 2, &second, &error) ||
        gossip_new(config, &node, &error) ||
        gossip_set_log(node, GOSSIP_LOG_INFO, on_log, stderr, NULL, &error) ||
        gossip_register_pool(node, first, &delegate, &prices, &error) ||
        gossip_register_pool(node, second, NULL, &views, &error) ||
        gossip_pool_serve_with(views, "view", 1, count_view, views, NULL, &error) ||
        gossip_listen_tcp(node, &listener, &error) ||
        gossip_packets(node, &packets, &error))
        errx(1, "%s", gossip_error_message(error));
    if (gossip_queue_new(SCRAPES, 1, &scrapes))
        errx(1, "cannot create a queue");
    for (int i = 0; i < SCRAPES; i++) /* a client that reads slowly must not delay the other scrapes */
        if (pthread_create(&senders[i], NULL, finish_scrapes, NULL) != 0)
            errx(1, "cannot start a thread");
    gossip_config_free(config);
    gossip_pool_config_free(first);
    gossip_pool_config_free(second);
    for (int i = 0; i < THREADS; i++) /* before the node starts, or /readyz could succeed while threads are missing */
        if (pthread_create(&threads[i], NULL, i == 0 ? serve_udp : serve_tcp, NULL) != 0)
            errx(1, "cannot start a thread");
    if (gossip_start(node, &error)) /* it doesn't wait: /readyz says when the pools are ready */
        errx(1, "%s", gossip_error_message(error));

    sigwait(&stop, &number);
    /* 1. Fail the probe, and keep serving until the load balancers have noticed. */
    add(&stopping, 1);
    if (is_ready(prices, why))
        sleep(argc > 1 ? (unsigned)atoi(argv[1]) : 5);
    /* 2. Finish the running requests, which can still use the pools. */
    gossip_listener_close(listener);
    gossip_packets_close(packets);
    for (int i = 0; i < THREADS; i++)
        pthread_join(threads[i], NULL);
    gossip_queue_close(scrapes);
    for (int i = 0; i < SCRAPES; i++)
        pthread_join(senders[i], NULL);
    gossip_queue_free(scrapes);
    /* 3. Leave, which saves the map. Shut down even if that fails, so that the log is complete. */
    const gossip_status_t status = gossip_leave(node, LEAVE_MS, &error);
    gossip_free(node);
    if (status != GOSSIP_OK)
        errx(1, "%s", gossip_error_message(error));
}
