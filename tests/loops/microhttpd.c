/* The recipe of docs/port.md: libmicrohttpd serves the connections of the native listener. */
#include "../c/check.h"

#include <microhttpd.h>
#include <pthread.h>

static enum MHD_Result answer(void *context, struct MHD_Connection *connection, const char *url, const char *method,
                              const char *version, const char *body, size_t *body_len, void **state)
{
    struct MHD_Response *response = MHD_create_response_from_buffer(strlen(url), (void *)url, MHD_RESPMEM_MUST_COPY);
    enum MHD_Result result = MHD_queue_response(connection, MHD_HTTP_OK, response);

    (void)context, (void)method, (void)version, (void)body, (void)body_len, (void)state;
    MHD_destroy_response(response);
    return result;
}

static void *serve(void *listener)
{
    unsigned flags = MHD_USE_AUTO_INTERNAL_THREAD | MHD_USE_NO_LISTEN_SOCKET | MHD_USE_ITC;
    struct MHD_Daemon *server = MHD_start_daemon(flags, 0, NULL, NULL, answer, NULL, MHD_OPTION_END);
    gossip_fd_t fd;

    CHECK(server != NULL);
    while (gossip_listener_accept(listener, -1, GOSSIP_FD_NONBLOCK, &fd, NULL) == GOSSIP_OK) {
        struct sockaddr_storage peer;
        socklen_t len = sizeof peer;
        if (getpeername(fd, (struct sockaddr *)&peer, &len) == 0)
            MHD_add_connection(server, fd, (struct sockaddr *)&peer, len); /* it closes fd, even after an error */
        else
            close(fd);
    }
    MHD_stop_daemon(server);
    return NULL;
}

int main(void)
{
    static const char request[] = "GET /hello HTTP/1.0\r\n\r\n";
    char response[1024] = "";
    gossip_listener_t *listener;
    gossip_t *node;
    gossip_fd_t client;
    pthread_t thread;

    start_watchdog();
    node = open_node("ada");
    OK(gossip_listen_tcp(node, &listener, &err));
    OK(gossip_start(node, &err));
    CHECK(pthread_create(&thread, NULL, serve, listener) == 0);

    OK(gossip_dial(addr_of(node), GOSSIP_DIAL_NATIVE, PATIENCE_MS, GOSSIP_FD_BLOCKING, &client, &err));
    CHECK(write(client, request, strlen(request)) == (ssize_t)strlen(request));
    CHECK(recv(client, response, sizeof response - 1, MSG_WAITALL) > 0);
    CHECK(strstr(response, " 200 OK") && strstr(response, "\r\n\r\n/hello"));

    close(client);
    gossip_listener_close(listener);
    CHECK(pthread_join(thread, NULL) == 0);
    gossip_listener_free(listener);
    gossip_free(node);
    return 0;
}
