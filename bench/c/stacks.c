/* stacks ADDRESS MAP_FILE
 *
 * A worker. Each line of input names a step, which it runs on a new thread. It prints the bytes of stack that the step used. */
#include "basics.h"
#include "../../tests/rig/ok.h"

#include <pthread.h>
#include <string.h>

/* With less than 256 KiB, the library starts a node on a temporary thread. */
constexpr int TIMEOUT_MS = 30000;
constexpr int STACK = 128 << 10;
constexpr int PAINT = 0xa5;

static char **arguments;
static gossip_pool_t *pool;
static char data[100 << 10];

static void echo(void *, const gossip_event_t *request)
{
    gossip_event_reply_bytes(request, "", 0);
}

static void start()
{
    const char *settings[] = {"bind_addr", arguments[1], "map_file", arguments[2], nullptr};
    OK(gossip_connect("bench", settings, nullptr, TIMEOUT_MS, &pool, &err));
    OK(gossip_pool_serve_with(pool, "echo", 1, echo, nullptr, nullptr, &err));
}

static void work()
{
    for (int i = 0; i < 100; i++) {
        OK(gossip_pool_call(pool, "echo", nullptr, 0, data, sizeof data, TIMEOUT_MS, nullptr, &err));
        OK(gossip_pool_broadcast(pool, data, 100, TIMEOUT_MS, &err));
        OK(gossip_pool_put(pool, "key", data, sizeof data, GOSSIP_PUT_SHARED, 0, &err));
    }
}

static void *run(void *step)
{
    if (strcmp(step, "connect\n") == 0)
        start();
    else if (strcmp(step, "work\n") == 0)
        work();
    else
        OK(gossip_disconnect(pool, TIMEOUT_MS, nullptr, &err));
    return nullptr;
}

/* A stack grows downwards, so the lowest byte that has changed marks its largest extent. */
static size_t stack_used_by(char *step)
{
    static _Alignas(4096) unsigned char stack[STACK];
    pthread_attr_t attributes;
    pthread_t thread;
    size_t untouched = 0;

    memset(stack, PAINT, sizeof stack);
    if (pthread_attr_init(&attributes) != 0 || pthread_attr_setstack(&attributes, stack, sizeof stack) != 0 ||
        pthread_create(&thread, &attributes, run, step) != 0 || pthread_join(thread, nullptr) != 0)
        die("a thread");
    pthread_attr_destroy(&attributes);
    while (untouched < sizeof stack && stack[untouched] == PAINT)
        untouched++;
    return sizeof stack - untouched;
}

int main(int argc, char **argv)
{
    char line[32];
    if (argc < 3)
        return 2;
    arguments = argv;
    /* The user's variables could lead to a real pool. */
    clearenv();
    setvbuf(stdout, nullptr, _IOLBF, 0);
    printf("{\"addr\": \"%s:7946\"}\n", argv[1]);
    while (fgets(line, sizeof line, stdin))
        printf("{\"bytes\": %zu}\n", stack_used_by(line));
    return 0;
}
