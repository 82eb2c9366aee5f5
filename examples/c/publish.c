/* Prints the publications of all rooms, or publishes one. Run ./publish, then ./publish room:42 hello. */
#include <gossip/gossip.h>
#include <stdio.h>
#include <string.h>

/* Runs until the process is stopped, unless it fails. */
static gossip_status_t print_rooms(const gossip_pool_t *pool, gossip_error_t **err)
{
    gossip_queue_t *queue = nullptr;
    gossip_event_t *event;
    gossip_status_t status;
    size_t len;

    if ((status = gossip_queue_new(10000, 64 << 20, &queue)) == GOSSIP_OK &&
        (status = gossip_pool_subscribe(pool, "room:", 1, queue, 0, err)) == GOSSIP_OK) /* 1: a prefix; 0: the tag */
        puts("subscribed");
    while (status == GOSSIP_OK && (status = gossip_queue_poll(queue, -1, &event)) == GOSSIP_OK) {
        const uint8_t *text = gossip_event_data(event, &len);
        if (gossip_event_type(event) == GOSSIP_EVENT_PUBLICATION)
            printf("%s in %s: %.*s\n", gossip_event_sender_name(event, nullptr), gossip_event_subject(event), (int)len, text);
        else if (gossip_event_type(event) == GOSSIP_EVENT_PUBLICATIONS_LOST)
            puts("some publications may be missing"); /* a real program reloads its data here */
        gossip_event_free(event);
    }
    gossip_queue_free(queue);
    return status;
}

int main(int argc, char **argv)
{
    gossip_pool_t *pool = nullptr;
    gossip_error_t *err;

    if (argc != 1 && argc != 3) {
        fputs("usage: publish [SUBJECT TEXT]\n", stderr);
        return 2;
    }
    setvbuf(stdout, nullptr, _IOLBF, 0);
    gossip_status_t status = gossip_connect("example", nullptr, nullptr, 30000, &pool, &err);
    if (status == GOSSIP_OK)
        status = argc == 3 ? gossip_pool_publish(pool, argv[1], argv[2], strlen(argv[2]), 10000, &err) : print_rooms(pool, &err);
    if (status != GOSSIP_OK)
        fprintf(stderr, "%s\n", err != nullptr ? gossip_error_message(err) : gossip_status_message(status));

    gossip_error_free(err);
    return gossip_disconnect(pool, 10000, nullptr, nullptr) != GOSSIP_OK || status != GOSSIP_OK; /* delivers the publications */
}
