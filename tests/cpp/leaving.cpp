// A leave waits for a handler until it returns, also after its reply.
#include "check.hpp"

#include <atomic>

int main()
{
    start_watchdog();
    const gossip::node node = open_node("ada");
    const gossip::pool pool = node.register_pool(fast_pool(1));
    node.start();
    std::atomic<bool> has_broadcast{false};
    const gossip::server server = pool.serve("work", [&](gossip::event &request) {
        request.reply("done");
        // The leave withdraws the topic first.
        EVENTUALLY(pool.servers("work").size() == 0);
        pool.broadcast("paid", patience);
        has_broadcast = true;
    });
    CHECK(pool.call("work", "", patience).data == "done");

    node.leave(patience);

    CHECK(has_broadcast);
}
