/* gossip_owners passes keys and members on. The core tests the order itself. */
#include "check.h"

enum { COUNT = 3 };

/* The only member of a node with this name. */
static gossip_members_t *snapshot_of(const char *name)
{
    gossip_t *node = open_node(name);
    gossip_pool_t *pool = open_pool(node, 1, nullptr);
    gossip_members_t *members;

    OK(gossip_start(node, &err));
    EXPECT(GOSSIP_OK, gossip_pool_members(pool, &members));
    gossip_pool_free(pool);
    gossip_free(node);
    return members;
}

int main()
{
    start_watchdog();
    gossip_members_t *snapshots[COUNT] = {snapshot_of("ada"), snapshot_of("bob"), snapshot_of("cy")};
    const gossip_member_t *members[COUNT];
    size_t order[COUNT + 1] = {9, 9, 9, 9};

    for (size_t i = 0; i < COUNT; i++)
        members[i] = gossip_members_get(snapshots[i], 0);

    CHECK(gossip_owners("user:42", 7, members, COUNT, order, 1) == 1);
    CHECK(order[0] == 1 && order[1] == 9);
    CHECK(gossip_owners("user:42", 7, members, COUNT, order, SIZE_MAX) == COUNT);
    CHECK(order[0] == 1 && order[1] == 2 && order[2] == 0 && order[3] == 9);
    CHECK(gossip_owners("a\0b", 3, members, COUNT, order, 2) == 2 && order[0] == 2 && order[1] == 1);
    CHECK(gossip_owners(nullptr, 0, members, COUNT, order, 2) == 2 && order[0] == 2 && order[1] == 0);

    CHECK(gossip_owners("k", 1, nullptr, 0, order, 1) == 0);
    CHECK(gossip_owners("k", 1, members, COUNT, order, 0) == 0);
    CHECK(gossip_owners("k", 1, members, COUNT, nullptr, 1) == 0);
    CHECK(gossip_owners("k", SIZE_MAX, members, COUNT, order, 1) == 0);
    CHECK(gossip_owners("k", 1, members, SIZE_MAX, order, 1) == 0);
    members[1] = nullptr;
    CHECK(gossip_owners("k", 1, members, COUNT, order, 1) == 0);

    for (size_t i = 0; i < COUNT; i++)
        gossip_members_free(snapshots[i]);
    return 0;
}
