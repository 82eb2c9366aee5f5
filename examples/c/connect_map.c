/*
 * Writes, reads, deletes and follows entries of the shared map.
 *
 *     ./connect_map follow            in one terminal, until Ctrl-C
 *     ./connect_map put colour red    in another
 *     ./connect_map get colour
 *     ./connect_map delete colour
 *
 * The map lasts while one copy runs. To keep it longer, set GOSSIP_MAP_FILE=example.map for all copies.
 */
#define _POSIX_C_SOURCE 200809L

#include <gossip/gossip.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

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

static void print_entry(const gossip_entry_t *entry)
{
    size_t len;
    const char *value = gossip_entry_value(entry, &len); /* bytes, not a C string */

    if (value == nullptr)
        printf("%s is gone\n", gossip_entry_key(entry));
    else
        printf("%s = %.*s\n", gossip_entry_key(entry), (int)len, value);
}

static void print_map(const gossip_pool_t *pool)
{
    gossip_entries_t *entries;

    check(gossip_pool_entries(pool, "", &entries, &err)); /* the prefix "" matches all keys */
    printf("entries: %zu\n", gossip_entries_len(entries));
    for (size_t i = 0; i < gossip_entries_len(entries); i++)
        print_entry(gossip_entries_get(entries, i));
    gossip_entries_free(entries);
}

static void follow(const gossip_pool_t *pool, const gossip_queue_t *queue)
{
    signal(SIGINT, stop);
    signal(SIGTERM, stop);
    while (!is_stopping) {
        gossip_event_t *event;
        gossip_status_t status = gossip_queue_poll(queue, 200, &event);
        if (status == GOSSIP_ERR_TIMEOUT)
            continue;
        check(status);
        if (gossip_event_type(event) == GOSSIP_EVENT_ENTRY) {
            const gossip_entry_t *entry = gossip_event_entry(event);
            if (entry != nullptr)
                print_entry(entry);
            else
                print_map(pool); /* anything may have changed: at the start, or after the queue was full */
        }
        gossip_event_free(event);
    }
}

static void get(const gossip_pool_t *pool, const char *key)
{
    static char value[GOSSIP_MAP_VALUE_MAX];
    size_t len;
    gossip_status_t status = gossip_pool_get(pool, key, value, sizeof value, &len, nullptr);

    if (status == GOSSIP_ERR_NOT_FOUND) {
        printf("%s is not set\n", key);
        return;
    }
    check(status);
    printf("%.*s\n", (int)len, value);
}

int main(int argc, char **argv)
{
    const bool is_follow = argc == 2 && strcmp(argv[1], "follow") == 0;
    const bool is_put = argc == 4 && strcmp(argv[1], "put") == 0;
    const bool is_get = argc == 3 && strcmp(argv[1], "get") == 0;
    const bool is_delete = argc == 3 && strcmp(argv[1], "delete") == 0;
    gossip_queue_t *queue;
    gossip_pool_t *pool;
    int32_t writes_may_be_lost;

    if (!is_follow && !is_put && !is_get && !is_delete) {
        fputs("usage: connect_map follow | put KEY VALUE | get KEY | delete KEY\n", stderr);
        return 2;
    }
    setvbuf(stdout, nullptr, _IOLBF, 0);

    check(gossip_queue_new(10000, 64 << 20, &queue)); /* limits: events, bytes */
    check(gossip_connect("example", nullptr, queue, 30000, &pool, &err)); /* returns when it has loaded the map */

    if (is_follow)
        follow(pool, queue);
    else if (is_get)
        get(pool, argv[2]);
    else if (is_put) /* with the time to live 0, the entry never expires */
        check(gossip_pool_put(pool, argv[2], argv[3], strlen(argv[3]), GOSSIP_PUT_SHARED, 0, &err));
    else /* the value NULL deletes the entry */
        check(gossip_pool_put(pool, argv[2], nullptr, 0, GOSSIP_PUT_SHARED, 0, &err));

    check(gossip_disconnect(pool, 5000, &writes_may_be_lost, &err));
    if (writes_may_be_lost)
        puts("no other copy and no file has the map, so it may be lost");
    gossip_queue_free(queue);
    return 0;
}
