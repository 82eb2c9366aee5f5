/*
 * Serves the topic "shout", or calls it (RPC). If several copies serve it, one of them answers each call.
 *
 *     ./connect_calls serve         in one or more terminals, until Ctrl-C
 *     ./connect_calls call hello    in another
 */
#define _POSIX_C_SOURCE 200809L

#include <gossip/gossip.h>
#include <ctype.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

static gossip_error_t *err;

/* Ends the program if a call has failed. Some functions have no `err`, and return only a status. */
static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s\n", err != nullptr ? gossip_error_message(err) : gossip_status_message(status));
        exit(1);
    }
}

static volatile sig_atomic_t is_stopping;

static void stop(int)
{
    is_stopping = 1;
}

/* Runs on a thread of the library. It responds before it returns, and doesn't free the event. */
static void shout(void *, const gossip_event_t *request)
{
    char reply[100];
    size_t len;
    const uint8_t *text = gossip_event_data(request, &len); /* bytes, not a C string */

    if (len > sizeof reply) {
        gossip_event_reject(request, "the text is too long");
        return;
    }
    for (size_t i = 0; i < len; i++)
        reply[i] = (char)toupper(text[i]);
    gossip_event_reply_bytes(request, reply, len); /* a failure, such as a caller that has given up, needs no action */
}

static void serve(const gossip_pool_t *pool)
{
    const struct timespec interval = {.tv_nsec = 200 * 1000 * 1000};

    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    check(gossip_pool_serve_with(pool, "shout", 1, shout, nullptr, nullptr, &err)); /* 1 thread; no user_data, no destroy */
    puts("serving");
    while (!is_stopping)
        nanosleep(&interval, nullptr);
}

/* Returns the program's exit status. */
static int call(const gossip_pool_t *pool, const char *text)
{
    gossip_event_t *reply;
    size_t len;

    /* The routing key is NULL, so any server will do. */
    gossip_status_t status = gossip_pool_call(pool, "shout", nullptr, 0, text, strlen(text), 5000, &reply, &err);
    if (status != GOSSIP_OK) {
        /* After NOT_TAKEN it is safe to call again. After TIMEOUT or CONNECT, the handler may have run. */
        fprintf(stderr, "%s: %s\n", gossip_status_name(status), gossip_error_message(err));
        gossip_error_free(err);
        return 1;
    }
    const uint8_t *data = gossip_event_data(reply, &len);
    const char *server = gossip_member_name(gossip_event_member(reply), nullptr);
    printf("%.*s from %s\n", (int)len, (const char *)data, server);
    gossip_event_free(reply);
    return 0;
}

int main(int argc, char **argv)
{
    const bool is_serve = argc == 2 && strcmp(argv[1], "serve") == 0;
    const bool is_call = argc == 3 && strcmp(argv[1], "call") == 0;
    gossip_pool_t *pool;
    int exit_status = 0;

    if (!is_serve && !is_call) {
        fputs("usage: connect_calls serve | call TEXT\n", stderr);
        return 2;
    }
    setvbuf(stdout, nullptr, _IOLBF, 0);

    check(gossip_connect("example", nullptr, nullptr, 30000, &pool, &err)); /* no settings, no queue */
    if (is_serve)
        serve(pool);
    else
        exit_status = call(pool, argv[2]);
    check(gossip_disconnect(pool, 5000, nullptr, &err)); /* finishes the requests that it has accepted */
    return exit_status;
}
