/* A member of the chat's lobby: `chat_member LABEL SEED`. It publishes each line of its input, and prints each publication. */
#define _POSIX_C_SOURCE 200809L

#include <gossip/gossip.h>
#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { TIMEOUT_MS = 60000 };

static gossip_error_t *err;

static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        exit(1);
    }
}

static void *print_publications(void *queue)
{
    gossip_event_t *event;
    size_t len;

    while (gossip_queue_poll(queue, -1, &event) == GOSSIP_OK) {
        if (gossip_event_type(event) == GOSSIP_EVENT_PUBLICATION) {
            const char *data = (const char *)gossip_event_data(event, &len);
            printf("%.*s\n", (int)len, data);
        } else if (gossip_event_type(event) == GOSSIP_EVENT_PUBLICATIONS_LOST) {
            puts("lost");
        }
        gossip_event_free(event);
    }
    return NULL;
}

int main(int argc, char **argv)
{
    const char *settings[] = {"name", "c", "bind_addr", "127.0.0.1", "bind_port", "0", "worker_ports", "0",
                              "label", argv[1], "seeds", argv[argc - 1], NULL};
    gossip_t *node;
    gossip_pool_t *pool;
    gossip_queue_t *queue;
    pthread_t printer;
    char line[256];

    setvbuf(stdout, NULL, _IOLBF, 0);
    check(gossip_open(settings, NULL, &node, &pool, &err));
    check(gossip_queue_new(10000, 64 << 20, &queue));
    check(gossip_pool_subscribe(pool, "room:lobby", 0, queue, 0, &err));
    puts("subscribed");
    if (pthread_create(&printer, NULL, print_publications, queue) != 0)
        return 1;
    while (fgets(line, sizeof line, stdin))
        check(gossip_pool_publish(pool, "room:lobby", line, strcspn(line, "\n"), TIMEOUT_MS, &err));

    check(gossip_leave(node, TIMEOUT_MS, &err));
    gossip_queue_close(queue);
    pthread_join(printer, NULL);
    gossip_queue_free(queue);
    gossip_pool_free(pool);
    gossip_free(node);
    return 0;
}
