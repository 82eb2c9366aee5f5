/* The same promises hold for each way to open a node. */
// ctest: portable
// ctest: not_with(thread), which allows no threads after a fork.
#include "check.h"

#include <signal.h>
#include <sys/wait.h>

#define SETTINGS(...) ((const char *[]){__VA_ARGS__, nullptr})

static const char APP[] = "every-node-in-c";

typedef enum { CONNECT, CONNECT_CONFIG, OPEN, NEW, WAYS } way_t;

typedef struct {
    gossip_t *node; /* NULL if the pool owns it */
    gossip_pool_t *pool;
} member_t;

/* Starts a node whose pool has one further setting, and doesn't wait. */
static member_t start(way_t way, const char *name, const char *key, const char *value)
{
    const char *const *settings = SETTINGS("name", name, "bind_addr", "127.0.0.1", "bind_port", "0", "label", APP,
                                           "map_size", "64MiB", "map_save_interval_ms", "60000", key, value);
    gossip_config_t *config;
    gossip_pool_config_t *pool_config;
    member_t member = {nullptr, nullptr};

    if (way == CONNECT) {
        OK(gossip_connect(APP, settings, nullptr, 0, &member.pool, &err));
        return member;
    }
    if (way == OPEN) {
        OK(gossip_open(settings, nullptr, &member.node, &member.pool, &err));
        return member;
    }
    if (way == CONNECT_CONFIG) {
        OK(gossip_connect_config(APP, settings, &config, &pool_config, &err));
        OK(gossip_new(config, &member.node, &err));
        gossip_config_free(config);
    } else {
        member.node = open_node(name);
        OK(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &pool_config, &err));
        for (const char *const *of_pool = settings + 6; *of_pool != nullptr; of_pool += 2)
            OK(gossip_pool_config_set(pool_config, of_pool[0], of_pool[1], &err));
    }
    OK(gossip_register_pool(member.node, pool_config, nullptr, &member.pool, &err));
    gossip_pool_config_free(pool_config);
    OK(gossip_start(member.node, &err));
    return member;
}

/* Returns whether the program learns that writes are lost. */
static int stop(member_t member)
{
    int32_t is_kept;

    if (member.node == nullptr) {
        const gossip_status_t status = gossip_disconnect(member.pool, PATIENCE_MS, nullptr, nullptr);
        CHECK(status == GOSSIP_OK || status == GOSSIP_ERR_WRITES_LOST);
        return status == GOSSIP_ERR_WRITES_LOST;
    }
    OK(gossip_leave(member.node, PATIENCE_MS, &err));
    EXPECT(GOSSIP_OK, gossip_pool_leave_kept_map(member.pool, &is_kept));
    gossip_pool_free(member.pool);
    gossip_free(member.node);
    return !is_kept;
}

static const char *address(member_t member)
{
    return addr_of(member.node != nullptr ? member.node : gossip_pool_node(member.pool));
}

static gossip_status_t put(member_t member, const char *value)
{
    return gossip_pool_put(member.pool, "token", value, strlen(value), GOSSIP_PUT_SHARED, 0, nullptr);
}

static int has(member_t member, const char *value)
{
    char found[16];
    size_t len;

    return gossip_pool_get(member.pool, "token", found, sizeof found, &len, nullptr) == GOSSIP_OK &&
           len == strlen(value) && memcmp(found, value, len) == 0;
}

static void the_map_is_withheld_until_it_has_been_loaded(way_t way)
{
    gossip_t *node = open_node("seed"); /* silent until it starts */
    gossip_pool_config_t *config = fast_pool(1);
    member_t seed = {node, nullptr};
    char found[16];
    size_t len;

    OK(gossip_pool_config_set(config, "label", APP, &err));
    OK(gossip_pool_config_set(config, "map_size", "64MiB", &err));
    OK(gossip_register_pool(node, config, nullptr, &seed.pool, &err));
    gossip_pool_config_free(config);
    const member_t member = start(way, "ada", "seeds", address(seed));

    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_get(member.pool, "token", found, sizeof found, &len, nullptr));
    EXPECT(GOSSIP_ERR_AGAIN, put(member, "default"));
    EXPECT(GOSSIP_ERR_AGAIN, gossip_pool_publish(member.pool, "news", "", 0, 0, nullptr));

    OK(gossip_start(node, &err));
    EXPECT(GOSSIP_OK, put(seed, "valid"));
    EVENTUALLY(has(member, "valid"));
    CHECK(!stop(member));
    (void)stop(seed);
}

static void a_write_survives_a_kill(way_t way)
{
    char folder[] = "/tmp/gossip-every-node-XXXXXX", file[64], command[64];
    int status;

    CHECK(mkdtemp(folder) != nullptr);
    snprintf(file, sizeof file, "%s/map", folder);
    EVENTUALLY(is_single_threaded(SANITIZER));
    const pid_t child = fork();
    if (child == 0) {
        const member_t member = start(way, "ada", "map_file", file);
        EXPECT(GOSSIP_OK, put(member, "valid"));
        EVENTUALLY(counted(member.pool, "map_saves") > 0);
        EXPECT(GOSSIP_OK, put(member, "revoked"));
        raise(SIGKILL);
    }
    CHECK(waitpid(child, &status, 0) == child && WIFSIGNALED(status) && WTERMSIG(status) == SIGKILL);

    const member_t member = start(way, "ada", "map_file", file);
    EVENTUALLY(has(member, "revoked"));
    CHECK(!stop(member));
    snprintf(command, sizeof command, "rm -r %s", folder);
    CHECK(system(command) == 0);
}

static void without_a_key_only_nodes_with_the_key_of_this_user_can_join(way_t way)
{
    const member_t member = start(way, "ada", nullptr, nullptr), friend = start(NEW, "bob", nullptr, nullptr);
    const member_t stranger = start(NEW, "go", "allow_unencrypted", "true");
    const char *seed = address(member);
    gossip_error_t *error;

    CHECK(gossip_pool_join(stranger.pool, &seed, 1, PATIENCE_MS, nullptr, nullptr) != GOSSIP_OK);
    OK(gossip_pool_join(friend.pool, &seed, 1, PATIENCE_MS, nullptr, &err));
    seed = address(stranger);
    CHECK(gossip_pool_join(member.pool, &seed, 1, PATIENCE_MS, nullptr, &error) != GOSSIP_OK);
    CHECK(strstr(gossip_error_message(error), ": set allow_unencrypted") != nullptr);
    gossip_error_free(error);
    CHECK(!stop(stranger) && !stop(friend) && !stop(member));
}

static void the_stop_reports_lost_writes(way_t way)
{
    const member_t seed = start(NEW, "seed", nullptr, nullptr), member = start(way, "ada", "seeds", address(seed));

    OK(gossip_pool_wait_ready(member.pool, PATIENCE_MS, nullptr, &err));
    CHECK(!stop(seed));
    EXPECT(GOSSIP_OK, put(member, "valid"));
    CHECK(stop(member));
}

int main()
{
    start_watchdog();
    for (way_t way = CONNECT; way < WAYS; way++) {
        a_write_survives_a_kill(way);
        the_map_is_withheld_until_it_has_been_loaded(way);
        without_a_key_only_nodes_with_the_key_of_this_user_can_join(way);
        the_stop_reports_lost_writes(way);
    }
    return 0;
}
