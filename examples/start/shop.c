/* Keeps prices in the shared map, and serves them over HTTP on the gossip port. It authenticates no client. */
#define _POSIX_C_SOURCE 200809L
#include <err.h>
#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

static gossip_pool_t *pool;
static char text[4 << 20]; /* the body of the response */

static bool is_stopping()
{
    sigset_t pending;

    sigpending(&pending);
    return sigismember(&pending, SIGTERM) || sigismember(&pending, SIGINT);
}

/* Returns the status for HTTP. */
static int conclude(gossip_status_t status)
{
    if (status == GOSSIP_OK)
        return 200;
    strcpy(text, gossip_status_message(status));
    return status == GOSSIP_ERR_NOT_FOUND ? 404 : 503;
}

static int handle(const char *request)
{
    char key[128] = "price/", *item = key + strlen(key), price[32];
    size_t len = 0;

    if (strstr(request, "GET /metrics ") == request)
        return conclude(gossip_pool_all_metrics(pool, 1000, text, sizeof text, nullptr));
    if (gossip_pool_why_not_ready(pool, text, sizeof text, nullptr) != GOSSIP_OK || text[0] != '\0')
        return 503;
    if (strstr(request, "GET /readyz ") == request)
        return is_stopping() ? 503 : 200;
    if (sscanf(request, "PUT /prices/%100[^? ]?price=%31[^ ]", item, price) == 2)
        return conclude(gossip_pool_put(pool, key, price, strlen(price), GOSSIP_PUT_SHARED, 0, nullptr));
    if (sscanf(request, "GET /prices/%100[^ ]", item) != 1)
        return 404;
    const gossip_status_t status = gossip_pool_get(pool, key, text, sizeof text - 1, &len, nullptr);
    text[status == GOSSIP_OK ? len : 0] = '\0'; /* a value has no NUL at its end */
    return conclude(status);
}

static void serve_one_client(const gossip_listener_t *listener)
{
    const struct timeval limit = {.tv_sec = 1};
    char request[4096] = {};
    gossip_fd_t client;

    if (gossip_listener_accept(listener, 100, 0, &client, nullptr) != GOSSIP_OK) /* waits up to 100 ms */
        return;
    setsockopt(client, SOL_SOCKET, SO_RCVTIMEO, &limit, sizeof limit);
    setsockopt(client, SOL_SOCKET, SO_SNDTIMEO, &limit, sizeof limit);
    if (read(client, request, sizeof request - 1) > 0) {
        const int status = handle(request);
        dprintf(client, "HTTP/1.0 %d \r\nContent-Type: text/plain\r\n\r\n%s\n", status, text);
    }
    close(client);
}

int main()
{
    gossip_listener_t *listener;
    gossip_error_t *error;
    sigset_t signals;

    /* Block the signals before any thread starts. They then stay pending, where is_stopping sees them. */
    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigaddset(&signals, SIGPIPE);
    sigprocmask(SIG_BLOCK, &signals, nullptr);

    /* With the timeout 0, the worker becomes ready in the background. */
    if (gossip_connect("shop", nullptr, nullptr, 0, &pool, &error) != GOSSIP_OK ||
        gossip_listen_tcp(gossip_pool_node(pool), &listener, &error) != GOSSIP_OK)
        errx(1, "%s", gossip_error_message(error));
    fputs("listening\n", stderr);
    while (!is_stopping())
        serve_one_client(listener);

    /* /readyz now fails. Keep serving until the load balancer has noticed. */
    for (const time_t end = time(nullptr) + 5; time(nullptr) <= end;)
        serve_one_client(listener);
    gossip_listener_free(listener);
    if (gossip_disconnect(pool, 5000, nullptr, &error) != GOSSIP_OK)
        errx(1, "%s", gossip_error_message(error));
}
