/* Serves and calls the topic "echo" from one loop around poll(2), until the end of its input.
 * integrations/event-loops.md in the manual explains it, and shows how to run it. */
#include <gossip/gossip.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#define LEAVE_TAG 0 /* the calls have the tags 1, 2, 3 and so on */

static bool has_left;

static void check(gossip_status_t status, const char *what)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s: %s\n", what, gossip_status_message(status));
        exit(1);
    }
}

static void print_result(const gossip_event_t *result)
{
    unsigned number = (unsigned)gossip_event_tag(result);
    gossip_error_t *err;
    size_t len;

    if (gossip_event_result(result, &err) != GOSSIP_OK) {
        printf("call %u failed: %s\n", number, gossip_error_message(err));
        gossip_error_free(err);
        return;
    }
    const uint8_t *reply = gossip_event_data(result, &len);
    printf("reply %u: %.*s", number, (int)len, (const char *)reply);
}

static void answer(const gossip_event_t *request)
{
    size_t len;
    const uint8_t *data = gossip_event_data(request, &len);

    printf("request: %.*s", (int)len, (const char *)data);
    gossip_event_reply_bytes(request, data, len); /* if this fails, the caller gets an error */
}

static void handle_event(const gossip_event_t *event)
{
    switch (gossip_event_type(event)) {
    case GOSSIP_EVENT_JOIN:
        printf("%s has joined\n", gossip_member_name(gossip_event_member(event), nullptr));
        break;
    case GOSSIP_EVENT_REQUEST:
        answer(event);
        break;
    case GOSSIP_EVENT_RESULT:
        if (gossip_event_tag(event) == LEAVE_TAG) {
            printf("left: %s\n", gossip_status_name(gossip_event_result(event, nullptr)));
            has_left = true;
        } else {
            print_result(event);
        }
        break;
    }
}

static void handle_events(const gossip_queue_t *queue)
{
    gossip_event_t *event;

    /* Under load the queue is never empty. The limit gives other work its turn. */
    for (int i = 0; i < 64; i++) {
        if (gossip_queue_poll(queue, 0, &event) != GOSSIP_OK)
            break;
        handle_event(event);
        gossip_event_free(event);
    }
}

int main()
{
    struct pollfd watched[] = {{.fd = STDIN_FILENO, .events = POLLIN}, {.events = POLLIN}};
    gossip_queue_t *queue;
    gossip_pool_t *pool;
    gossip_error_t *err;
    uint64_t calls = 0;

    check(gossip_queue_new(10000, 64 << 20, &queue), "queue"); /* room for 10,000 events and 64 MiB */
    check(gossip_queue_fd(queue, &watched[1].fd), "file descriptor");
    if (gossip_connect("shop", nullptr, queue, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }
    /* Up to 1024 requests may be unanswered. Their events have the tag 0, which this program doesn't read. */
    check(gossip_pool_serve(pool, "echo", 1024, queue, 0, nullptr), "serve");

    while (!has_left && poll(watched, 2, -1) > 0) {
        if (watched[1].revents != 0)
            handle_events(queue);
        if (watched[0].revents != 0) {
            char line[256];
            ssize_t len = read(STDIN_FILENO, line, sizeof line);

            if (len <= 0) {
                watched[0].fd = -1; /* stop watching the input, but keep answering requests */
                check(gossip_pool_leave_async(pool, 5000, queue, LEAVE_TAG, nullptr), "leave");
                continue;
            }
            calls++; /* the tag, which comes back with the result */
            /* Without a routing key (NULL, 0), any member that serves the topic may answer. */
            check(gossip_pool_call_async(pool, "echo", nullptr, 0, line, (size_t)len, 5000, queue, calls, nullptr), "call");
        }
    }
    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect");
    gossip_queue_free(queue);
    return 0;
}
