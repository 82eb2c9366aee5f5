/*
 * A chat server with one thread, which waits only in epoll_wait. It needs no callbacks or locks.
 *
 *     ./event_loop ada 7946                       in one terminal
 *     ./event_loop bob 7947 127.0.0.1:7946        in another
 *
 *     /tell NAME TEXT     sends a reliable message
 *     /who NAME           connects to a member's service 0x0101, which lists the members
 *     /doctor NAME        checks the network path to a member
 *     any other line      is broadcast
 *
 * Without a key, only the programs of one user can join. The variable KEY_FILE names a file with a key.
 * It also replies to datagrams. It leaves at the end of input, on Ctrl-C and on SIGTERM.
 *
 * Unlike the other examples, it also compiles with -std=c99 on systems with an old compiler.
 */
#define _POSIX_C_SOURCE 200809L

#include <gossip/gossip.h>

#include <errno.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/epoll.h>
#include <sys/signalfd.h>
#include <sys/socket.h>
#include <unistd.h>

enum {
    WHO_ID = 0x0101,
    LINE = 1000, /* a broadcast must fit in a datagram */
    BATCH = 64,  /* events per iteration, so that other descriptors get their turn */
    TIMEOUT_MS = 5000
};

/* The tags of asynchronous calls. A larger program would pass a pointer to its request. */
enum { JOIN = 1, TELL, WHO, DOCTOR, LEAVE };

static enum { RUNNING, LEAVING, DONE } state;
static const char *name;
static int loop, exit_status;
static char input[LINE];
static size_t input_len;

static gossip_t *node;
static gossip_pool_t *pool;
static gossip_queue_t *queue;
static gossip_listener_t *listener;
static gossip_packets_t *packets;
static gossip_error_t *err;

/* Prints and frees the error of a failed call. */
static int ok(gossip_status_t status)
{
    if (status != GOSSIP_OK)
        fprintf(stderr, "%s\n", err != NULL ? gossip_error_message(err) : gossip_status_message(status));
    gossip_error_free(err);
    err = NULL;
    return status == GOSSIP_OK;
}

static void must(gossip_status_t status)
{
    if (!ok(status))
        exit(1);
}

static void watch(int fd)
{
    struct epoll_event interest = {.events = EPOLLIN, .data = {.fd = fd}};

    if (epoll_ctl(loop, EPOLL_CTL_ADD, fd, &interest) != 0 && errno != EEXIST) {
        perror("epoll_ctl"); /* standard input must be a terminal or a pipe */
        exit(1);
    }
}

static void unwatch(int fd)
{
    epoll_ctl(loop, EPOLL_CTL_DEL, fd, NULL);
}

static void leave(void)
{
    unwatch(STDIN_FILENO);
    gossip_queue_cancel(queue, JOIN);
    if (state == RUNNING)
        state = ok(gossip_pool_leave_async(pool, TIMEOUT_MS, queue, LEAVE, &err)) ? LEAVING : DONE;
}

/* Returns 0 if the line has to wait for room in the broadcast queue. */
static int run_line(const char *line)
{
    char to[201], text[LINE + 256];
    int rest = 0;

    if (sscanf(line, "/tell %200s %n", to, &rest) == 1) {
        snprintf(text, sizeof text, "%.200s: %s", name, line + rest);
        ok(gossip_pool_send_reliable_async(pool, to, text, strlen(text), TIMEOUT_MS, queue, TELL, &err));
    } else if (sscanf(line, "/who %200s", to) == 1) {
        ok(gossip_pool_dial_async(pool, to, WHO_ID, TIMEOUT_MS, queue, WHO, &err));
    } else if (sscanf(line, "/doctor %200s", to) == 1) {
        ok(gossip_pool_doctor_async(pool, to, 4 * TIMEOUT_MS, queue, DOCTOR, &err));
    } else {
        snprintf(text, sizeof text, "%.200s: %s", name, line);
        gossip_status_t status = gossip_pool_broadcast(pool, text, strlen(text), 0, NULL);
        if (status == GOSSIP_ERR_AGAIN)
            return 0;
        ok(status);
    }
    return 1;
}

/* Runs the complete lines. While one has to wait, no more input is read. */
static void run_input(void)
{
    char *end, line[LINE + 1];

    while ((end = memchr(input, '\n', input_len)) != NULL || input_len == sizeof input) {
        size_t len = end == NULL ? input_len : (size_t)(end - input), used = end == NULL ? len : len + 1;
        memcpy(line, input, len);
        line[len] = '\0';
        if (!run_line(line)) {
            unwatch(STDIN_FILENO);
            return;
        }
        input_len -= used;
        memmove(input, input + used, input_len);
    }
    watch(STDIN_FILENO);
}

static void on_input(void)
{
    ssize_t got = read(STDIN_FILENO, input + input_len, sizeof input - input_len);

    if (got > 0) {
        input_len += (size_t)got;
    } else if (input_len > 0) {
        input[input_len++] = '\n'; /* the last line had none */
    } else {
        leave();
        return;
    }
    run_input();
}

static void on_result(const gossip_event_t *event)
{
    const int succeeded = ok(gossip_event_result(event, &err));
    gossip_diagnosis_t *diagnosis;
    gossip_fd_t fd;

    switch (gossip_event_tag(event)) {
    case JOIN:
        if (state == RUNNING && succeeded) {
            watch(STDIN_FILENO);
        } else if (state == RUNNING) {
            exit_status = 1;
            leave();
        }
        break;
    case TELL:
        puts(succeeded ? "* delivered" : "* not acknowledged");
        break;
    case WHO:
        if (succeeded && ok(gossip_event_take_fd(event, GOSSIP_FD_NONBLOCK, &fd)))
            watch(fd);
        break;
    case DOCTOR:
        if (succeeded && ok(gossip_event_diagnosis(event, &diagnosis))) {
            printf("* diagnosis:\n%s\n", gossip_diagnosis_text(diagnosis));
            gossip_diagnosis_free(diagnosis);
        }
        break;
    case LEAVE:
        state = DONE;
        break;
    }
}

static void on_event(const gossip_event_t *event)
{
    const gossip_member_t *member = gossip_event_member(event);
    size_t len;
    const uint8_t *data = gossip_event_data(event, &len);

    switch (gossip_event_type(event)) {
    case GOSSIP_EVENT_JOIN:
        printf("* %s is here, at %s\n", gossip_member_name(member, NULL), gossip_member_addr_text(member));
        break;
    case GOSSIP_EVENT_LEAVE:
        printf("* %s is gone: %s\n", gossip_member_name(member, NULL), gossip_state_name(gossip_member_state(member)));
        break;
    case GOSSIP_EVENT_MESSAGE:
        fwrite(data, 1, len, stdout); /* not NUL-terminated */
        putchar('\n');
        break;
    case GOSSIP_EVENT_OVERFLOW:
        printf("* %llu events were dropped\n", (unsigned long long)gossip_event_dropped(event));
        break;
    case GOSSIP_EVENT_BROADCAST_ROOM:
        if (state == RUNNING)
            run_input();
        break;
    case GOSSIP_EVENT_RESULT:
        on_result(event);
        break;
    }
}

static void on_events(void)
{
    gossip_event_t *events[BATCH];
    size_t count;

    if (gossip_queue_poll_batch(queue, 0, events, BATCH, &count) != GOSSIP_OK)
        return;
    for (size_t i = 0; i < count; i++) {
        on_event(events[i]);
        gossip_event_free(events[i]);
    }
}

/* The list is cut off if it doesn't fit in the socket's buffer. For longer replies, wait for EPOLLOUT. */
static void on_connection(void)
{
    gossip_members_t *members;
    gossip_fd_t fd;

    if (gossip_listener_accept(listener, 0, GOSSIP_FD_NONBLOCK, &fd, NULL) != GOSSIP_OK)
        return;
    must(gossip_pool_members(pool, &members));
    for (size_t i = 0, len; i < gossip_members_len(members); i++) {
        const char *who = gossip_member_name(gossip_members_get(members, i), &len);
        if (send(fd, who, len, MSG_NOSIGNAL) != (ssize_t)len || send(fd, "\n", 1, MSG_NOSIGNAL) != 1)
            break;
    }
    gossip_members_free(members);
    close(fd);
}

/* Prints the reply to /who. */
static void on_reply(int fd)
{
    char text[4096];
    ssize_t got = read(fd, text, sizeof text);

    if (got > 0)
        fwrite(text, 1, (size_t)got, stdout);
    else if (got == 0 || errno != EAGAIN)
        close(fd);
}

static void on_datagram(void)
{
    static char data[65535];
    gossip_addr_t from;
    size_t len;

    if (gossip_packets_recv(packets, data, sizeof data, &len, &from, 0) == GOSSIP_OK) {
        snprintf(data, sizeof data, "%.200s got %zu bytes", name, len);
        ok(gossip_packets_send(packets, &from, data, strlen(data), &err));
    }
}

static void start_node(const char *port)
{
    gossip_config_t *config;
    gossip_pool_config_t *lan;

    must(gossip_config_new(&config));
    must(gossip_config_set(config, "name", name, &err));
    must(gossip_config_set(config, "bind_addr", "127.0.0.1", &err)); /* default: every interface */
    must(gossip_config_set(config, "bind_port", port, &err));
    must(gossip_new(config, &node, &err));
    gossip_config_free(config);

    must(gossip_queue_new(10000, 64 << 20, &queue));
    must(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, &err));
    if (getenv("KEY_FILE") != NULL)
        must(gossip_pool_config_set(lan, "key_file", getenv("KEY_FILE"), &err));
    must(gossip_pool_config_set_queue(lan, queue, 0, GOSSIP_ASK_NOTHING, &err));
    must(gossip_register_pool(node, lan, NULL, &pool, &err));
    gossip_pool_config_free(lan);

    must(gossip_listen(node, WHO_ID, &listener, &err));
    must(gossip_packets(node, &packets, &err));
    must(gossip_start(node, &err));
}

/* Blocks SIGTERM and SIGINT, and returns a descriptor that they make readable. */
static int open_signals(void)
{
    sigset_t signals;

    sigemptyset(&signals);
    sigaddset(&signals, SIGTERM);
    sigaddset(&signals, SIGINT);
    sigprocmask(SIG_BLOCK, &signals, NULL);
    return signalfd(-1, &signals, SFD_CLOEXEC);
}

static void run(int signal_fd)
{
    gossip_fd_t queue_fd, listener_fd, packets_fd;
    struct epoll_event ready;

    /* These are level-triggered: they stay readable while there is more. */
    must(gossip_queue_fd(queue, &queue_fd));
    must(gossip_listener_fd(listener, &listener_fd));
    must(gossip_packets_fd(packets, &packets_fd));
    watch(queue_fd);
    watch(listener_fd);
    watch(packets_fd);
    watch(signal_fd);

    while (state != DONE) {
        if (epoll_wait(loop, &ready, 1, -1) != 1)
            continue;
        if (ready.data.fd == queue_fd) {
            on_events();
        } else if (ready.data.fd == listener_fd) {
            on_connection();
        } else if (ready.data.fd == packets_fd) {
            on_datagram();
        } else if (ready.data.fd == STDIN_FILENO) {
            on_input();
        } else if (ready.data.fd == signal_fd) {
            unwatch(signal_fd);
            leave();
        } else {
            on_reply(ready.data.fd);
        }
        fflush(stdout);
    }
}

int main(int argc, char **argv)
{
    if (argc < 3) {
        fprintf(stderr, "usage: event_loop NAME PORT [SEED...]\n");
        return 2;
    }
    const int signal_fd = open_signals();
    name = argv[1];
    loop = epoll_create1(EPOLL_CLOEXEC);
    start_node(argv[2]);
    if (argc > 3)
        must(gossip_pool_join_async(pool, (const char *const *)argv + 3, (size_t)argc - 3, TIMEOUT_MS, queue, JOIN, &err));
    else
        watch(STDIN_FILENO);
    run(signal_fd);

    close(loop);
    close(signal_fd);
    gossip_free(node);
    gossip_pool_free(pool);
    gossip_listener_free(listener);
    gossip_packets_free(packets);
    gossip_queue_free(queue);
    return exit_status;
}
