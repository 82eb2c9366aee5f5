/* Whether a leave is confirmed. */
#include "peer.h"

static int32_t is_confirmed(const gossip_pool_t *pool)
{
    int32_t confirmed = -1;

    EXPECT(GOSSIP_OK, gossip_pool_leave_confirmed(pool, &confirmed));
    return confirmed;
}

int main()
{
    int32_t confirmed;

    start_watchdog();
    const struct peer ada = start_peer(open_node("ada"), patient_pool(), nullptr);
    CHECK(is_confirmed(ada.pool) == 0);
    OK(gossip_leave(ada.node, PATIENCE_MS, &err));
    CHECK(is_confirmed(ada.pool) == 1);
    OK(gossip_shutdown(ada.node, PATIENCE_MS, &err));
    CHECK(is_confirmed(ada.pool) == 1);
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_leave_confirmed(nullptr, &confirmed));
    EXPECT(GOSSIP_ERR_NULL_ARG, gossip_pool_leave_confirmed(ada.pool, nullptr));
    free_peer(ada);
    return 0;
}
