/* A service registry in the shared map. Run ./map ada http://ada, then ./map bob http://bob SEED. */
#include <gossip/gossip.h>
#include <stdio.h>
#include <string.h>

static gossip_pool_t *pool;

static void print_servers(void *, const gossip_entry_t *)
{
    gossip_entries_t *entries;
    if (gossip_pool_entries(pool, "web", &entries, nullptr) != GOSSIP_OK)
        return;
    printf("web:");
    for (size_t i = 0, len; i < gossip_entries_len(entries); i++) {
        const char *url = gossip_entry_value(gossip_entries_get(entries, i), &len);
        printf(" %s=%.*s", gossip_entry_writer(gossip_entries_get(entries, i), nullptr), (int)len, url);
    }
    printf("\n");
    gossip_entries_free(entries);
}

int main(int argc, char **argv)
{
    const gossip_delegate_t delegate = {.struct_size = sizeof delegate, .notify_entry = print_servers};
    gossip_error_t *err = nullptr;
    gossip_config_t *config;
    gossip_pool_config_t *lan;
    gossip_t *node;
    gossip_addr_t addr;

    setvbuf(stdout, nullptr, _IOLBF, 0);
    if (argc < 3 || gossip_config_new(&config) || gossip_config_set(config, "name", argv[1], &err) ||
        gossip_config_set(config, "bind_addr", "127.0.0.1", &err) || gossip_config_set(config, "bind_port", "0", &err) ||
        gossip_new(config, &node, &err) || gossip_local_addr(node, &addr) ||
        gossip_pool_config_new(1, GOSSIP_PRESET_LAN, &lan, &err) || gossip_pool_config_set(lan, "map_size", "67108864", &err) ||
        gossip_register_pool(node, lan, &delegate, &pool, &err) || gossip_start(node, &err))
        goto failed;
    printf("seed: 127.0.0.1:%d\n", addr.port);
    if ((argc > 3 && gossip_pool_join(pool, (const char *const *)argv + 3, 1, 20000, nullptr, &err)) ||
        gossip_pool_put(pool, "web", argv[2], strlen(argv[2]), GOSSIP_PUT_OWN, 0, &err)) /* disappears with this node */
        goto failed;
    getchar(); /* press Enter to leave */
    return gossip_leave(node, 5000, nullptr) || gossip_shutdown(node, 5000, nullptr);
failed:
    fprintf(stderr, "%s\n", err != nullptr ? gossip_error_message(err) : "usage: map NAME URL [SEED]");
    return 1;
}
