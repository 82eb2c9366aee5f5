/* A child that was forked and does not execute another program: it holds no descriptor of the
 * library, keeps those of its program, and may have a node of its own.
 *
 * how the child comes about      what is shown by
 * fork, of a busy node           a_child_holds_nothing_of_the_library
 * fork, and the child runs late  a_shutdown_waits_until_a_slow_child_has_closed_the_port
 * fork, in a callback            a_child_of_a_callback_has_a_node_of_its_own
 * fork, while others connect     children_of_a_busy_node_hold_nothing_either
 * vfork, posix_spawn, system     programs_are_started_as_ever
 * the parent has ended           a_child_takes_the_port_over
 */
// ctest: leaks, because it ends processes in the middle of their work.
// ctest: not_with(thread), which allows no threads after a fork.
#include "check.h"

#include <arpa/inet.h>
#include <fcntl.h>
#include <pthread.h>
#include <signal.h>
#include <spawn.h>
#include <stdatomic.h>
#include <sys/socket.h>
#include <sys/wait.h>

enum { MOST = 1024 };

/* The open descriptors of this process, as a map. */
static int look(char *open)
{
    int count = 0;

    for (int fd = 0; fd < MOST; fd++)
        count += open[fd] = fcntl(fd, F_GETFD) != -1;
    return count;
}

static void ends_well(pid_t child)
{
    int result = -1;

    CHECK(child > 0 && waitpid(child, &result, 0) == child);
    CHECK(WIFEXITED(result) && WEXITSTATUS(result) == 0);
}

/* A node on this port of loopback. */
static gossip_status_t open_at(uint16_t port, gossip_t **node)
{
    gossip_config_t *config;
    char text[8];
    gossip_status_t status;

    snprintf(text, sizeof text, "%u", port);
    EXPECT(GOSSIP_OK, gossip_config_new(&config));
    OK(gossip_config_set(config, "bind_addr", "127.0.0.1", &err));
    OK(gossip_config_set(config, "bind_port", text, &err));
    status = gossip_new(config, node, nullptr);
    gossip_config_free(config);
    return status;
}

static uint16_t port_of(const gossip_t *node)
{
    return (uint16_t)atoi(strrchr(addr_of(node), ':') + 1);
}

static uint64_t pending(const gossip_listener_t *listener)
{
    uint64_t waiting;

    EXPECT(GOSSIP_OK, gossip_listener_stats(listener, nullptr, nullptr, &waiting, nullptr));
    return waiting;
}

static void a_child_holds_nothing_of_the_library()
{
    char before[MOST], after[MOST], child_has[MOST];
    gossip_queue_t *queue;
    gossip_listener_t *listener;
    gossip_packets_t *packets;
    gossip_t *again;
    gossip_fd_t watched, dialled, accepted, waiting;
    int own[2], go[2];

    CHECK(pipe(own) == 0 && pipe(go) == 0);
    const int host = look(before);
    gossip_t *node = open_node("node"), *other = open_node("other");
    gossip_pool_t *pool = open_pool(node, 1, nullptr), *other_pool = open_pool(other, 1, nullptr);
    const uint16_t port = port_of(node);
    OK(gossip_listen(node, 1, &listener, &err));
    OK(gossip_packets(node, &packets, &err));
    EXPECT(GOSSIP_OK, gossip_queue_new(100, 1 << 20, &queue));
    OK(gossip_start(node, &err));
    OK(gossip_start(other, &err));
    join_two(pool, other_pool, other);
    EXPECT(GOSSIP_OK, gossip_queue_fd(queue, &watched));
    EXPECT(GOSSIP_OK, gossip_listener_fd(listener, &watched));
    EXPECT(GOSSIP_OK, gossip_packets_fd(packets, &watched));
    /* Two connections that the program has, and one that it has not accepted yet. */
    OK(gossip_dial(addr_of(node), 1, PATIENCE_MS, 0, &dialled, &err));
    EXPECT(GOSSIP_OK, gossip_listener_accept(listener, PATIENCE_MS, 0, &accepted, nullptr));
    OK(gossip_dial(addr_of(node), 1, PATIENCE_MS, 0, &waiting, &err));
    EVENTUALLY(pending(listener) == 1);

    pid_t child = fork();
    if (child == 0) {
        char byte;
        start_watchdog();
        /* Besides what was there before: both ends of the first connection, one end of the second. */
        const int kept = look(child_has);
        if (kept != host + 3)
            fprintf(stderr, "the child has %d descriptors, the program %d\n", kept, host + 3);
        CHECK(kept == host + 3);
        CHECK(child_has[dialled] && child_has[accepted] && child_has[waiting]);
        CHECK(send(dialled, "x", 1, MSG_NOSIGNAL) == 1 && recv(accepted, &byte, 1, 0) == 1);
        /* Freeing must not close what has those numbers now. */
        int reused[MOST], count = 0;
        while (count < 100 && (reused[count] = dup(own[0])) >= 0)
            count++;
        gossip_listener_free(listener);
        gossip_packets_free(packets);
        gossip_queue_free(queue);
        gossip_pool_free(pool);
        gossip_free(node);
        for (int i = 0; i < count; i++)
            CHECK(fcntl(reused[i], F_GETFD) != -1);
        close(go[1]);
        CHECK(read(go[0], &byte, 1) == 0); /* as long as the parent wants */
        _exit(0);
    }
    close(go[0]);
    CHECK(look(after) > host);
    OK(gossip_shutdown(node, PATIENCE_MS, &err));
    /* The child still runs, and the port is free. */
    CHECK(gossip_dial(addr_of(node), GOSSIP_DIAL_NATIVE, PATIENCE_MS, 0, &watched, nullptr) != GOSSIP_OK);
    EXPECT(GOSSIP_OK, open_at(port, &again));
    gossip_free(again);
    close(go[1]);
    ends_well(child);

    gossip_free(node);
    gossip_free(other);
    gossip_pool_free(pool);
    gossip_pool_free(other_pool);
    gossip_listener_free(listener);
    gossip_packets_free(packets);
    gossip_queue_free(queue);
    close(dialled);
    close(accepted);
    close(waiting);
    close(own[0]);
    close(own[1]);
    CHECK(look(after) == host - 4);
}

static int children_are_slow;

/* Runs before the library's handler, and stands for a busy scheduler. */
static void delay_child()
{
    if (children_are_slow)
        usleep(100 * 1000);
}

static void a_shutdown_waits_until_a_slow_child_has_closed_the_port()
{
    gossip_t *node = open_node("node"), *again;
    const uint16_t port = port_of(node);

    OK(gossip_start(node, &err));
    children_are_slow = 1;
    const pid_t child = fork();
    if (child == 0)
        _exit(0);
    children_are_slow = 0;
    OK(gossip_shutdown(node, PATIENCE_MS, &err));
    EXPECT(GOSSIP_OK, open_at(port, &again));
    ends_well(child);
    gossip_free(again);
    gossip_free(node);
}

static atomic_int forked_in_callback;

static void fork_here(void *, const gossip_member_t *)
{
    pid_t child = fork();
    if (child == 0) {
        start_watchdog();
        gossip_t *node = open_node("child"), *other = open_node("other child");
        gossip_pool_t *pool = open_pool(node, 1, nullptr), *other_pool = open_pool(other, 1, nullptr);
        OK(gossip_start(node, &err));
        OK(gossip_start(other, &err));
        join_two(pool, other_pool, other);
        OK(gossip_shutdown(node, PATIENCE_MS, &err));
        OK(gossip_shutdown(other, PATIENCE_MS, &err));
        _exit(0);
    }
    ends_well(child);
    forked_in_callback = 1;
}

static void a_child_of_a_callback_has_a_node_of_its_own()
{
    gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_join = fork_here};
    gossip_t *node = open_node("node");
    gossip_pool_t *pool = open_pool(node, 1, &delegate);

    OK(gossip_start(node, &err));
    EVENTUALLY(forked_in_callback);
    gossip_free(node);
    gossip_pool_free(pool);
}

/* Connects again and again, with what the library takes for its own, for the program, and with nothing. */
static void visit(uint16_t port)
{
    static const char *const openings[] = {"\x01\x01", "\xfe\x01", "", "G"};
    struct sockaddr_in to = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr = {htonl(INADDR_LOOPBACK)}};

    for (unsigned number = 0;; number++) {
        const char *opening = openings[number % 4];
        int fd = socket(AF_INET, SOCK_STREAM, 0);
        if (connect(fd, (struct sockaddr *)&to, sizeof to) == 0)
            (void)!send(fd, opening, strlen(opening), MSG_NOSIGNAL);
        close(fd);
    }
}

/* Whatever the library does at that moment, such as accepting a connection. */
static void children_of_a_busy_node_hold_nothing_either()
{
    char open[MOST];
    const int host = look(open);
    gossip_listener_t *listener;
    gossip_t *node = open_node("node");
    const uint16_t port = port_of(node);
    const pid_t visitor = fork();

    if (visitor == 0)
        visit(port);
    gossip_pool_t *pool = open_pool(node, 1, nullptr);
    OK(gossip_listen(node, 0x0101, &listener, &err));
    OK(gossip_start(node, &err));
    for (int i = 0; i < 100; i++) {
        uint64_t before, accepted;
        EXPECT(GOSSIP_OK, gossip_listener_stats(listener, &before, nullptr, nullptr, nullptr));
        do { /* until others have come */
            gossip_fd_t fd;
            if (gossip_listener_accept(listener, 1, 0, &fd, nullptr) == GOSSIP_OK)
                close(fd);
            EXPECT(GOSSIP_OK, gossip_listener_stats(listener, &accepted, nullptr, nullptr, nullptr));
        } while (accepted == before);
        const pid_t child = fork();
        if (child == 0)
            _exit(look(open) == host ? 0 : 1);
        ends_well(child);
    }
    CHECK(kill(visitor, SIGKILL) == 0 && waitpid(visitor, nullptr, 0) == visitor);
    gossip_listener_free(listener);
    gossip_free(node);
    gossip_pool_free(pool);
}

static void programs_are_started_as_ever()
{
    extern char **environ;
    char *arguments[] = {"true", nullptr};
    gossip_t *node = open_node("node"), *other = open_node("other");
    gossip_pool_t *pool = open_pool(node, 1, nullptr), *other_pool = open_pool(other, 1, nullptr);
    pid_t child;

    OK(gossip_start(node, &err));
    CHECK(posix_spawnp(&child, "true", nullptr, nullptr, arguments, environ) == 0);
    ends_well(child);
    CHECK(system("exit 0") == 0);
    child = vfork();
    if (child == 0) {
        execvp("true", arguments);
        _exit(1);
    }
    ends_well(child);
    /* The parent has all that it had. */
    OK(gossip_start(other, &err));
    join_two(other_pool, pool, node);
    gossip_free(node);
    gossip_free(other);
    gossip_pool_free(pool);
    gossip_pool_free(other_pool);
}

/* daemon(3) after the port was bound: the parent is still ending when the child begins anew. */
static void a_child_takes_the_port_over()
{
    int told[2];
    char result = 0;
    pid_t parent;

    CHECK(pipe(told) == 0);
    parent = fork();
    if (parent == 0) {
        start_watchdog();
        gossip_t *node = open_node("node"), *own;
        const uint16_t port = port_of(node);
        OK(gossip_start(node, &err));
        CHECK(daemon(1, 1) == 0);
        start_watchdog();
        gossip_free(node);
        EXPECT(GOSSIP_OK, open_at(port, &own));
        OK(gossip_start(own, &err));
        OK(gossip_shutdown(own, PATIENCE_MS, &err));
        gossip_free(own);
        CHECK(write(told[1], "y", 1) == 1);
        _exit(0);
    }
    ends_well(parent);
    close(told[1]);
    CHECK(read(told[0], &result, 1) == 1 && result == 'y');
    close(told[0]);
}

int main()
{
    CHECK(pthread_atfork(nullptr, nullptr, delay_child) == 0);
    start_watchdog();
    a_child_holds_nothing_of_the_library();
    a_shutdown_waits_until_a_slow_child_has_closed_the_port();
    programs_are_started_as_ever();
    a_child_takes_the_port_over();
    children_of_a_busy_node_hold_nothing_either();
#ifndef __SANITIZE_ADDRESS__
    /* As in process.c: the sanitizer's allocator takes no heed of forks. */
    a_child_of_a_callback_has_a_node_of_its_own();
#else
    (void)a_child_of_a_callback_has_a_node_of_its_own;
#endif
    return 0;
}
