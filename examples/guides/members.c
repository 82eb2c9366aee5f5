/* Lists the members. Its argument, and then each line of its input, becomes its metadata.
 * guides/members.md in the manual explains it, and shows how to run it. */
#include <gossip/gossip.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

static void check(gossip_status_t status, const char *what)
{
    if (status != GOSSIP_OK) {
        fprintf(stderr, "%s: %s\n", what, gossip_status_name(status));
        exit(1);
    }
}

static void print_members(const gossip_pool_t *pool)
{
    gossip_members_t *members;

    check(gossip_pool_members(pool, &members), "members");
    for (size_t i = 0; i < gossip_members_len(members); i++) {
        const gossip_member_t *member = gossip_members_get(members, i);
        const char *name = gossip_member_name(member, nullptr);
        const char *address = gossip_member_addr_text(member);
        size_t len;
        const uint8_t *meta = gossip_member_meta(member, &len);

        printf("%s at %s: %.*s\n", name, address, (int)len, (const char *)meta);
    }
    gossip_members_free(members);
}

int main(int argc, char **argv)
{
    const char *settings[] = {"meta", argc > 1 ? argv[1] : "", nullptr};
    gossip_pool_t *pool;
    gossip_error_t *err;
    char line[256];

    if (gossip_connect("shop", settings, nullptr, 30000, &pool, &err) != GOSSIP_OK) {
        fprintf(stderr, "%s\n", gossip_error_message(err));
        return 1;
    }

    print_members(pool);
    while (fgets(line, sizeof line, stdin) != nullptr) {
        size_t len = strcspn(line, "\n");

        check(gossip_pool_update_node(pool, line, len, 5000, nullptr), "update_node");
        print_members(pool);
    }

    check(gossip_disconnect(pool, 5000, nullptr, nullptr), "disconnect");
    return 0;
}
