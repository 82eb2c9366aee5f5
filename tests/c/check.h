/* What the test programs share: checks that say where they failed, waiting for conditions
 * with a deadline, and nodes on loopback. A program that hangs is killed; valgrind on a busy
 * machine is a hundred times as slow as the program alone. */
#ifndef CHECK_H
#define CHECK_H

#define _GNU_SOURCE 1

#include <gossip/gossip.h>

#include <arpa/inet.h>
#include <dirent.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/resource.h>
#include <sys/socket.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

enum { PATIENCE_MS = 20000, LIFETIME_S = 300 };

#define CHECK(condition) \
    do \
        if (!(condition)) \
            check_failed(__FILE__, __LINE__, #condition); \
    while (0)

/* The status that is expected, or the names of both. */
#define EXPECT(expected, call) check_status(__FILE__, __LINE__, #call, (expected), (call))

/* Success, or the error's message. `call` uses `&err`. */
#define OK(call) \
    do { \
        gossip_error_t *err = nullptr; \
        const gossip_status_t check_of_call = (call); \
        check_ok(__FILE__, __LINE__, #call, check_of_call, err); \
        gossip_error_free(err); \
    } while (0)

/* Waits until a condition holds. */
#define EVENTUALLY(condition) \
    do { \
        int64_t deadline = now_ms() + PATIENCE_MS; \
        while (!(condition)) { \
            if (now_ms() > deadline) \
                check_failed(__FILE__, __LINE__, #condition); \
            pause_ms(5); \
        } \
    } while (0)

static inline void check_failed(const char *file, int line, const char *what)
{
    fprintf(stderr, "%s:%d: not true: %s\n", file, line, what);
    _exit(1);
}

static inline void check_status(const char *file, int line, const char *call, gossip_status_t expected,
                                gossip_status_t status)
{
    if (status == expected)
        return;
    fprintf(stderr, "%s:%d: %s, must be %s: %s\n", file, line, gossip_status_name(status),
            gossip_status_name(expected), call);
    _exit(1);
}

static inline void check_ok(const char *file, int line, const char *call, gossip_status_t status,
                            const gossip_error_t *err)
{
    if (status == GOSSIP_OK)
        return;
    fprintf(stderr, "%s:%d: %s (%s): %s\n", file, line, gossip_status_name(status),
            gossip_error_message(err), call);
    _exit(1);
}

static inline int64_t now_ms()
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    return (int64_t)now.tv_sec * 1000 + now.tv_nsec / 1000000;
}

static inline void pause_ms(long ms)
{
    struct timespec span = {ms / 1000, ms % 1000 * 1000000};
    nanosleep(&span, nullptr);
}

/* Entries of a folder such as /proc/self/fd, or -1. */
static inline int count_entries(const char *path)
{
    DIR *folder = opendir(path);
    int count = 0;

    if (folder == nullptr)
        return -1;
    while (readdir(folder) != nullptr)
        count++;
    closedir(folder);
    return count;
}

/* ThreadSanitizer has a thread of its own. */
#ifdef __SANITIZE_THREAD__
enum { SANITIZER = 1 };
#else
enum { SANITIZER = 0 };
#endif

/* Whether this is the only thread, apart from an emulator's and `others`. */
static inline int is_single_threaded(int others)
{
    const int dots = 2, emulator = getenv("GOSSIP_TEST_EMULATOR") != nullptr;
    return count_entries("/proc/self/task") <= dots + 1 + emulator + others;
}

/* The number by which the kernel knows this thread. */
static inline long thread_id()
{
    return syscall(SYS_gettid);
}

/* Whether a thread of this process is blocked in the kernel. */
static inline int is_asleep(long thread)
{
    char path[64], line[256] = "";
    FILE *file;

    snprintf(path, sizeof path, "/proc/self/task/%ld/stat", thread);
    file = fopen(path, "r");
    if (file == nullptr)
        return 0;
    if (fgets(line, sizeof line, file) == nullptr)
        line[0] = '\0';
    fclose(file);
    const char *state = strrchr(line, ')'); /* 12 (name) S ... */
    return state != nullptr && strlen(state) > 2 && state[2] == 'S';
}

/* A node on loopback with a free port. */
static inline gossip_t *open_node(const char *name)
{
    gossip_config_t *config;
    gossip_t *node;

    EXPECT(GOSSIP_OK, gossip_config_new(&config));
    OK(gossip_config_set(config, "name", name, &err));
    OK(gossip_config_set(config, "bind_addr", "127.0.0.1", &err));
    OK(gossip_config_set(config, "bind_port", "0", &err));
    OK(gossip_new(config, &node, &err));
    gossip_config_free(config);
    return node;
}

/* A configuration that is fast enough for tests. */
static inline gossip_pool_config_t *fast_pool(int32_t id)
{
    gossip_pool_config_t *config;

    OK(gossip_pool_config_new(id, GOSSIP_PRESET_LOCAL, &config, &err));
    OK(gossip_pool_config_set(config, "probe_interval_ms", "200", &err));
    OK(gossip_pool_config_set(config, "probe_timeout_ms", "100", &err));
    OK(gossip_pool_config_set(config, "gossip_interval_ms", "20", &err));
    /* On a busy machine an exchange may take long. */
    OK(gossip_pool_config_set(config, "tcp_timeout_ms", "20000", &err));
    /* In a pool of two, each broadcast goes out once, so that tests can count. */
    OK(gossip_pool_config_set(config, "retransmit_mult", "1", &err));
    return config;
}

/* A pool of that kind. */
static inline gossip_pool_t *open_pool(gossip_t *node, int32_t id, const gossip_delegate_t *delegate)
{
    gossip_pool_config_t *config = fast_pool(id);
    gossip_pool_t *pool;

    OK(gossip_register_pool(node, config, delegate, &pool, &err));
    gossip_pool_config_free(config);
    return pool;
}

/* The address of a node as text; a static buffer for each of the last two calls. */
static inline const char *addr_of(const gossip_t *node)
{
    static char texts[2][GOSSIP_ADDR_TEXT_SIZE];
    static int turn;
    gossip_addr_t addr;

    turn = !turn;
    EXPECT(GOSSIP_OK, gossip_local_addr(node, &addr));
    EXPECT(GOSSIP_OK, gossip_addr_format(&addr, texts[turn], sizeof texts[turn], nullptr));
    return texts[turn];
}

/* Binds a TCP and a UDP socket to the same free port on loopback, and returns the port. */
static inline unsigned bind_free_port(int sockets[2])
{
    for (;;) {
        struct sockaddr_in in = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}};
        socklen_t length = sizeof in;
        sockets[0] = socket(AF_INET, SOCK_STREAM, 0);
        sockets[1] = socket(AF_INET, SOCK_DGRAM, 0);
        CHECK(bind(sockets[0], (struct sockaddr *)&in, length) == 0);
        CHECK(getsockname(sockets[0], (struct sockaddr *)&in, &length) == 0);
        if (bind(sockets[1], (struct sockaddr *)&in, length) == 0)
            return ntohs(in.sin_port);
        close(sockets[0]);
        close(sockets[1]);
    }
}

/* An address that refuses connections and ignores datagrams. This program holds its port. */
static inline const char *closed_addr()
{
    static char text[32];
    int sockets[2];

    if (text[0] == 0)
        snprintf(text, sizeof text, "127.0.0.1:%u", bind_free_port(sockets));
    return text;
}

static inline uint64_t counted(const gossip_pool_t *pool, const char *name)
{
    gossip_stats_t *stats;
    uint64_t count = 0;

    EXPECT(GOSSIP_OK, gossip_pool_stats(pool, &stats));
    EXPECT(GOSSIP_OK, gossip_stats_find(stats, name, &count));
    gossip_stats_free(stats);
    return count;
}

static inline size_t num_members(const gossip_pool_t *pool)
{
    size_t count = 0;
    EXPECT(GOSSIP_OK, gossip_pool_num_members(pool, &count));
    return count;
}

/* Joins, and waits until both sides know both. */
static inline void join_two(const gossip_pool_t *pool, const gossip_pool_t *other, const gossip_t *other_node)
{
    const char *seed = addr_of(other_node);
    gossip_joined_t *joined;

    OK(gossip_pool_join(pool, &seed, 1, PATIENCE_MS, &joined, &err));
    CHECK(gossip_joined_reached(joined) == 1);
    gossip_joined_free(joined);
    EVENTUALLY(num_members(pool) == 2 && num_members(other) == 2);
}

/* Ends a member so that only probes can find out. gossip_free alone counts as a crash, which the others
 * notice at once. */
static inline void go_silent(gossip_t *node)
{
    OK(gossip_shutdown(node, PATIENCE_MS, &err));
}

/* Called first: nothing here may hang the build. */
static inline void start_watchdog()
{
    alarm(LIFETIME_S);
}

/* The limit of a listener whose backlog isn't set. */
static inline size_t default_backlog()
{
    struct rlimit files;

    CHECK(getrlimit(RLIMIT_NOFILE, &files) == 0);
    const rlim_t limit = files.rlim_cur - files.rlim_cur / 4;
    return limit < 128 ? 128 : limit > 2048 ? 2048 : (size_t)limit;
}

#endif
