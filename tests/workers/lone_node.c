/* lone_node connect|new|start
 *
 * Opens a node up to this step, prints a line, and waits for the end of its input. */
#include "../rig/ok.h"

#include <string.h>

int main(int argc, char **argv)
{
    gossip_config_t *config;
    gossip_pool_config_t *lan;
    gossip_t *node;
    gossip_pool_t *pool;

    if (argc != 2)
        return 2;
    if (strcmp(argv[1], "connect") == 0) {
        OK(gossip_connect("shop", nullptr, nullptr, 30000, &pool, &err));
    } else {
        OK(gossip_config_new(&config));
        OK(gossip_new(config, &node, &err));
    }
    if (strcmp(argv[1], "start") == 0) {
        OK(gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, &err));
        OK(gossip_register_pool(node, lan, nullptr, &pool, &err));
        OK(gossip_start(node, &err));
    }
    puts("open");
    fflush(stdout);
    getchar();
    return 0;
}
