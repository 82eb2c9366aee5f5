/* Runs a block of C from the guides, with the names that docs/README.md introduces. The test fills the two gaps. */
#include <gossip/gossip.h>
#include <stdio.h>
#include <stdlib.h>

#define OK(call) check(call, #call)

static void check(gossip_status_t status, const char *call)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s: %s\n", call, gossip_status_name(status));
        exit(1);
    }
}

/* functions */

int main(void)
{
    const char *settings[] = {"name", "ada", "bind_addr", "127.0.0.1", "bind_port", "0", "map_size", "1048576", NULL};
    gossip_t *node;
    gossip_pool_t *pool;

    OK(gossip_open(settings, NULL, &node, &pool, NULL));
    OK(gossip_pool_wait_ready(pool, 30000, NULL, NULL));
    /* statements */
    gossip_pool_free(pool);
    gossip_free(node);
}
