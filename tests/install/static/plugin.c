/* A plugin that contains libgossip.a, and runs a node in its constructor. */
#include <gossip/gossip.h>
#include <stdlib.h>

__attribute__((constructor)) static void load(void)
{
    gossip_config_t *config;
    gossip_t *node;

    if (gossip_config_new(&config) || gossip_config_set(config, "bind_addr", "127.0.0.1", NULL) ||
        gossip_config_set(config, "bind_port", "0", NULL) || gossip_new(config, &node, NULL) || gossip_start(node, NULL))
        exit(2);
    gossip_free(node);
    gossip_config_free(config);
}
