/* Builds a worker with a callback and a second pool, and runs until the end of its input.
 * integrations/own-node.md in the manual explains it, and shows how to run it. */
#include <gossip/gossip.h>
#include <stdio.h>
#include <stdlib.h>

static gossip_error_t *err;

static void check(gossip_status_t status)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s\n", err != nullptr ? gossip_error_message(err) : gossip_status_name(status));
        exit(1);
    }
}

static void on_join(void *, const gossip_member_t *member)
{
    printf("%s has joined\n", gossip_member_name(member, nullptr));
}

static void wait_until_ready(const gossip_pool_t *pool, const char *name)
{
    int32_t readiness;
    size_t count;

    check(gossip_pool_wait_ready(pool, 30000, &readiness, &err));
    if (readiness == GOSSIP_READINESS_INCOMPLETE)
        exit(1); /* the library has logged the reason */
    check(gossip_pool_num_members(pool, &count));
    printf("members of %s: %zu\n", name, count);
}

int main()
{
    gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_join = on_join};
    gossip_config_t *config;
    gossip_pool_config_t *shop_config, *cache_config;
    gossip_t *node;
    gossip_pool_t *shop, *cache;

    /* 1. Prepare the settings of the node and of each pool. */
    check(gossip_connect_config("shop", nullptr, &config, &shop_config, &err));
    check(gossip_pool_config_further_pool(shop_config, 2, &cache_config, &err));

    /* 2. Create the node, and add the pools. */
    check(gossip_new(config, &node, &err));
    check(gossip_register_pool(node, shop_config, &delegate, &shop, &err));
    check(gossip_register_pool(node, cache_config, nullptr, &cache, &err));
    gossip_config_free(config);
    gossip_pool_config_free(shop_config);
    gossip_pool_config_free(cache_config);

    /* 3. Start it. */
    check(gossip_start(node, &err));
    wait_until_ready(shop, "shop");
    wait_until_ready(cache, "cache");

    while (getchar() != EOF)
        continue;

    /* 4. Leave all pools, and free everything. */
    check(gossip_leave(node, 5000, &err));
    gossip_pool_free(shop);
    gossip_pool_free(cache);
    gossip_free(node);
    return 0;
}
