/* The library works while dlopen and dlclose hold the loader's lock: host PLUGIN. If one of its threads waited for that
 * lock, a call here would time out or hang. */
#include "../check.h"

#include <dlfcn.h>
#include <stdatomic.h>

enum { POOLS = 3 };

static gossip_t *nodes[2];
static gossip_pool_t *pools[2][POOLS];
static atomic_int arrived, records;

/* Returns only when all pools are in a callback, so each needs a thread. */
static void on_message(void *, const uint8_t *, size_t, const gossip_message_t *)
{
    arrived++;
    EVENTUALLY(arrived >= POOLS);
}

static void on_record(void *, const gossip_record_t *)
{
    records++;
}

static void start()
{
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_msg = on_message};

    records = 0;
    for (int i = 0; i < 2; i++) {
        nodes[i] = open_node(i == 0 ? "ada" : "bob");
        OK(gossip_set_log(nodes[i], GOSSIP_LOG_INFO, on_record, nullptr, nullptr, &err));
        for (int id = 0; id < POOLS; id++)
            pools[i][id] = open_pool(nodes[i], id, &delegate);
        OK(gossip_start(nodes[i], &err));
    }
}

static void use()
{
    gossip_fd_t fd;

    arrived = 0;
    for (int id = 0; id < POOLS; id++) {
        join_two(pools[0][id], pools[1][id], nodes[1]);
        OK(gossip_pool_send_best_effort_to(pools[0][id], "bob", "x", 1, PATIENCE_MS, &err));
    }
    EVENTUALLY(arrived == POOLS && records > 0);
    OK(gossip_pool_send_reliable_to(pools[1][0], "ada", "x", 1, PATIENCE_MS, nullptr, &err));
    /* This needs two more threads. The name is reserved, so no server is asked. */
    EXPECT(GOSSIP_ERR_RESOLVE, gossip_dial("host.invalid:1", 1, PATIENCE_MS, 0, &fd, nullptr));
}

static void stop()
{
    for (int i = 0; i < 2; i++) {
        OK(gossip_leave(nodes[i], PATIENCE_MS, &err));
        OK(gossip_shutdown(nodes[i], PATIENCE_MS, &err));
        gossip_free(nodes[i]);
        for (int id = 0; id < POOLS; id++)
            gossip_pool_free(pools[i][id]);
        nodes[i] = nullptr;
    }
}

void while_loading()
{
    if (nodes[0] == nullptr)
        start();
    use();
}

void while_unloading()
{
    stop();
    start();
    use();
    stop();
}

static void load_and_unload(const char *path)
{
    void *plugin = dlopen(path, RTLD_NOW);

    CHECK(plugin != nullptr && nodes[0] != nullptr);
    CHECK(dlclose(plugin) == 0 && nodes[0] == nullptr);
}

int main(int argc, char **argv)
{
    alarm(100);
    CHECK(argc == 2);
    /* The first call of the process is in a constructor. */
    load_and_unload(argv[1]);
    /* The nodes are running when the plugin is loaded. */
    start();
    load_and_unload(argv[1]);
    return 0;
}
