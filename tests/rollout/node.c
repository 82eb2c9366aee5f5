/* A server or a caller for deployment.py, which describes the input and the output. */
#define _POSIX_C_SOURCE 200809L

#include <gossip/gossip.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

enum { THREADS = 8, TIMEOUT_MS = 10000 };

static const char *name;
static gossip_pool_t *pool;
static gossip_error_t *err;

static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s: %s\n", name, gossip_error_message(err));
        exit(1);
    }
}

static void work(void *, const gossip_event_t *request)
{
    size_t len;
    const char *id = (const char *)gossip_event_data(request, &len);
    struct timespec pause = {id[0] == 'h' ? 3600 : 0, 20000000};
    gossip_error_t *why = nullptr;
    char key[32];

    snprintf(key, sizeof key, "%.*s", (int)len, id);
    printf("took %s\n", key);
    nanosleep(&pause, nullptr);
    if (gossip_pool_put(pool, key, name, strlen(name), GOSSIP_PUT_SHARED, 0, &why) == GOSSIP_OK)
        (void)gossip_event_reply_bytes(request, name, strlen(name));
    else
        (void)gossip_event_reject(request, gossip_error_message(why));
    gossip_error_free(why);
}

static void serve()
{
    check(gossip_pool_serve_with(pool, "work", THREADS, work, nullptr, nullptr, &err));
    while (getchar() != EOF)
        continue;
}

static void call(const char *id, const char *key)
{
    gossip_event_t *reply = nullptr;
    gossip_error_t *why = nullptr;
    gossip_status_t status =
        gossip_pool_call(pool, "work", key, key ? strlen(key) : 0, id, strlen(id), TIMEOUT_MS, &reply, &why);

    if (status == GOSSIP_OK) {
        size_t len;
        const char *server = (const char *)gossip_event_data(reply, &len);
        printf("replied %s %.*s\n", id, (int)len, server);
    } else {
        printf("%s %s %s\n", status == GOSSIP_ERR_CONNECT ? "lost" : "failed", id, gossip_error_message(why));
    }
    gossip_event_free(reply);
    gossip_error_free(why);
}

static void *make_calls(void *unused)
{
    char line[80], id[32], key[32];

    while (fgets(line, sizeof line, stdin)) {
        int words = sscanf(line, "%31s %31s", id, key);
        call(id, words == 2 ? key : nullptr);
    }
    return unused;
}

int main(int argc, char **argv)
{
    if (argc != 4) {
        fprintf(stderr, "usage: node server|caller NAME SEEDS\n");
        return 2;
    }
    name = argv[2];
    setvbuf(stdout, nullptr, _IOLBF, 0);

    const int is_server = strcmp(argv[1], "caller") != 0;
    const char *settings[] = {
        "name",      name,
        "bind_addr", "127.0.0.1",
        "bind_port", "0",
        "seeds",     argv[3],
        "map_size",  is_server ? "67108864" : "0",
        "allow_unencrypted", "true",
        nullptr,
    };
    gossip_t *node;
    gossip_addr_t addr;
    check(gossip_open(settings, nullptr, &node, &pool, &err));
    check(gossip_local_addr(node, &addr));
    printf("port %d\n", addr.port);

    if (is_server) {
        serve();
    } else {
        pthread_t threads[THREADS];
        for (int i = 0; i < THREADS; i++)
            if (pthread_create(&threads[i], nullptr, make_calls, nullptr) != 0)
                return 1;
        for (int i = 0; i < THREADS; i++)
            pthread_join(threads[i], nullptr);
    }

    check(gossip_leave(node, TIMEOUT_MS, &err));
    gossip_pool_free(pool);
    gossip_free(node);
    return 0;
}
