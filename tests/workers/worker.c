/* worker APPLICATION TIMEOUT_MS [SETTING VALUE]...
 *
 * A worker that serves a topic, subscribes to a subject, and has an own entry. It prints a line of JSON when it is ready
 * or has failed, after each command on its input, and when it has left at the end of its input. */
#define _GNU_SOURCE
#include "../rig/ok.h"

#include <inttypes.h>
#include <signal.h>
#include <stdatomic.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { TIMEOUT_MS = 30000, CALLS = 8, HANDLER_US = 30000 };

static gossip_pool_t *pool;
static gossip_queue_t *events, *results;
/* Publications are numbered from 1. Those from before the subscription may arrive in part, so `first_publication` is the
 * start of the latest unbroken run. `gaps` counts reported losses and repetitions. */
static uint64_t first_publication, last_publication, gaps, deaths;
static atomic_int signal_in_save;
static atomic_long synced_bytes;

/* The library calls this instead of libc's function, between the write of a temporary file and its rename. */
int fsync(int fd)
{
    struct stat file;
    if (fstat(fd, &file) == 0 && S_ISREG(file.st_mode)) {
        synced_bytes += file.st_size;
        raise(atomic_exchange(&signal_in_save, 0));
    }
    return (int)syscall(SYS_fsync, fd);
}

static void serve(void *, const gossip_event_t *request)
{
    usleep(HANDLER_US);
    gossip_event_reply_bytes(request, "3.50", 4);
}

static void print_text(const char *text)
{
    putchar('"');
    for (; *text; text++)
        printf((unsigned char)*text < ' ' || strchr("\"\\", *text) ? "\\u%04x" : "%c", *text);
    putchar('"');
}

static void count_events()
{
    gossip_event_t *event;
    while (gossip_queue_poll(events, 0, &event) == GOSSIP_OK) {
        int32_t type = gossip_event_type(event);
        deaths += type == GOSSIP_EVENT_LEAVE && gossip_member_state(gossip_event_member(event)) == GOSSIP_STATE_DEAD;
        if (type == GOSSIP_EVENT_PUBLICATIONS_LOST) {
            fprintf(stderr, "publications lost after number %" PRIu64 "\n", last_publication);
            gaps++;
        }
        if (type == GOSSIP_EVENT_PUBLICATION) {
            uint64_t number;
            size_t len;
            memcpy(&number, gossip_event_data(event, &len), sizeof number);
            if (!first_publication || number != last_publication + 1)
                first_publication = number;
            gaps += number <= last_publication;
            last_publication = number;
        }
        gossip_event_free(event);
    }
}

static void print_map()
{
    gossip_entries_t *entries;
    size_t own = 0, shared = 0, len;
    OK(gossip_pool_entries(pool, "", &entries, &err));
    printf("\"map\": {");
    for (size_t i = 0; i < gossip_entries_len(entries); i++) {
        const gossip_entry_t *entry = gossip_entries_get(entries, i);
        const char *value = gossip_entry_value(entry, &len);
        if (gossip_entry_is_own(entry))
            own++;
        else
            printf("%s\"%s\": \"%.*s\"", shared++ ? ", " : "", gossip_entry_key(entry), (int)len, value);
    }
    printf("}, \"own\": %zu, ", own);
    gossip_entries_free(entries);
}

static void print_counter(const char *name)
{
    gossip_stats_t *stats;
    uint64_t value;
    OK(gossip_pool_stats(pool, &stats));
    OK(gossip_stats_find(stats, name, &value));
    printf("\"%s\": %" PRIu64 ", ", name, value);
    gossip_stats_free(stats);
}

static void print_state()
{
    char name[256];
    gossip_addr_t addr;
    size_t len, members;
    OK(gossip_node_name(gossip_pool_node(pool), name, sizeof name, &len));
    OK(gossip_local_addr(gossip_pool_node(pool), &addr));
    OK(gossip_pool_num_members(pool, &members));
    count_events();
    print_map();
    print_counter("members_lost");
    print_counter("rejoins_failed");
    printf("\"synced_bytes\": %ld, ", (long)synced_bytes);
    printf("\"name\": \"%s\", \"port\": %d, \"members\": %zu, \"deaths\": %" PRIu64 ", ", name, addr.port, members, deaths);
    printf("\"first\": %" PRIu64 ", \"last\": %" PRIu64 ", \"gaps\": %" PRIu64, first_publication, last_publication, gaps);
}

/* Publishes the number, makes several calls at once, and prints the error of each call, or "". */
static void work(uint64_t number)
{
    OK(gossip_pool_publish(pool, "news", &number, sizeof number, TIMEOUT_MS, &err));
    for (int i = 0; i < CALLS; i++)
        OK(gossip_pool_call_async(pool, "price", nullptr, 0, "tea", 3, TIMEOUT_MS, results, 0, &err));
    printf("\"calls\": [");
    for (int i = 0; i < CALLS; i++) {
        gossip_event_t *result;
        gossip_error_t *error = nullptr;
        OK(gossip_queue_poll(results, -1, &result));
        print_text(gossip_event_result(result, &error) ? gossip_error_message(error) : "");
        putchar(i + 1 < CALLS ? ',' : ']');
        gossip_error_free(error);
        gossip_event_free(result);
    }
}

static void doctor(const char *target)
{
    gossip_diagnosis_t *diagnosis;
    OK(gossip_pool_doctor(pool, target, 5000, &diagnosis, &err));
    printf("\"is_healthy\": %d, \"text\": ", gossip_diagnosis_is_healthy(diagnosis));
    print_text(gossip_diagnosis_text(diagnosis));
    gossip_diagnosis_free(diagnosis);
}

static void execute(char *line)
{
    const char *command = strtok(line, " \n");
    const char *argument = strtok(nullptr, " \n");
    const char *value = strtok(nullptr, "\n");
    if (!strcmp(command, "state"))
        print_state();
    else if (!strcmp(command, "put"))
        OK(gossip_pool_put(pool, argument, value, strlen(value), GOSSIP_PUT_SHARED, 0, &err));
    else if (!strcmp(command, "try-put"))
        printf("\"status\": \"%s\"",
               gossip_status_name(gossip_pool_put(pool, argument, value, strlen(value), GOSSIP_PUT_SHARED, 0, nullptr)));
    else if (!strcmp(command, "delete"))
        OK(gossip_pool_put(pool, argument, nullptr, 0, GOSSIP_PUT_SHARED, 0, &err));
    else if (!strcmp(command, "work"))
        work(strtoull(argument, nullptr, 10));
    else if (!strcmp(command, "doctor"))
        doctor(argument);
    else if (!strcmp(command, "rotate"))
        OK(gossip_pool_rotate_key(pool, argument, strlen(argument), TIMEOUT_MS, &err));
    else if (!strcmp(command, "signal-in-save"))
        signal_in_save = atoi(argument);
    else
        abort();
}

int main(int argc, const char **argv)
{
    char line[4096];
    gossip_error_t *error;
    int32_t may_be_lost;
    if (argc < 3)
        return 2;
    setvbuf(stdout, nullptr, _IOLBF, 0);
    OK(gossip_queue_new(100000, 64 << 20, &events));
    OK(gossip_queue_new(CALLS, 1 << 20, &results));
    if (gossip_connect(argv[1], argv + 3, events, atoi(argv[2]), &pool, &error)) {
        printf("{\"status\": \"%s\", \"error\": ", gossip_status_name(gossip_error_code(error)));
        print_text(gossip_error_message(error));
        puts("}");
        return 1;
    }
    /* The map is read first, because the subscription would give it time to arrive. */
    putchar('{');
    print_state();
    OK(gossip_pool_put(pool, "load", "0", 1, GOSSIP_PUT_OWN, 0, &err));
    OK(gossip_pool_serve_with(pool, "price", 2, serve, nullptr, nullptr, &err));
    OK(gossip_pool_subscribe(pool, "news", 0, events, 0, &err));
    puts("}");

    while (fgets(line, sizeof line, stdin)) {
        putchar('{');
        execute(line);
        puts("}");
    }
    count_events();
    OK(gossip_disconnect(pool, TIMEOUT_MS, &may_be_lost, &err));
    printf("{\"may_be_lost\": %d, \"gaps\": %" PRIu64 ", \"first\": %" PRIu64 "}\n", may_be_lost, gaps, first_publication);
    return 0;
}
