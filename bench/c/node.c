/* `node node NAME` runs one node with libgossip.so until its input ends. cases/processes.py describes the dialogue. */
#include <gossip/gossip.h>

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "node: %s\n", gossip_status_name(status));
        exit(1);
    }
}

int main(int argc, char **argv)
{
    gossip_config_t *config;
    gossip_pool_config_t *lan;
    gossip_t *node;
    gossip_pool_t *pool;
    gossip_addr_t addr;
    char line[128];
    size_t count;

    if (argc != 3)
        return 2;
    setlinebuf(stdout);
    check(gossip_config_new(&config));
    check(gossip_config_set(config, "name", argv[2], nullptr));
    check(gossip_config_set(config, "bind_addr", "127.0.0.1", nullptr));
    check(gossip_config_set(config, "bind_port", "0", nullptr));
    check(gossip_new(config, &node, nullptr));
    check(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, nullptr));
    check(gossip_pool_config_set(lan, "allow_unencrypted", "true", nullptr));
    check(gossip_register_pool(node, lan, nullptr, &pool, nullptr));
    check(gossip_start(node, nullptr));
    check(gossip_local_addr(node, &addr));
    check(gossip_addr_format(&addr, line, sizeof line, &count));
    printf("{\"addr\": \"%s\"}\n", line);
    while (fgets(line, sizeof line, stdin)) {
        const char *seed = strtok(line, "\n");
        /* The harness sees a failure in the number of members, and asks again. */
        if (seed && gossip_pool_join(pool, &seed, 1, 5000, nullptr, nullptr) != GOSSIP_OK)
            fprintf(stderr, "node: cannot join %s\n", seed);
        check(gossip_pool_num_members(pool, &count));
        printf("{\"members\": %zu}\n", count);
    }
    return 0;
}
