// Workers that one call opens. tests/c/connect.c tests the C functions.
#include "check.hpp"

static void the_end_of_the_scope_leaves_and_a_disconnect_reports_lost_writes()
{
    gossip::connected_pool service("shop", {{"bind_port", "0"}}, patience);
    const std::string seed = service.own_node()->local_addr().str();
    gossip::connected_pool last("shop", {{"bind_port", "0"}, {"seeds", seed}}, patience);
    service.disconnect(patience);
    {
        const gossip::connected_pool tool("shop", {{"bind_port", "0"}, {"seeds", last.own_node()->local_addr().str()}}, patience);
        for (int number = 0; number < 50; number++)
            tool.put(std::to_string(number), "on");
    }
    CHECK(last.get("0") == "on" && last.get("49") == "on");

    last.put("flag", "on");
    THROWS(gossip::errc::writes_lost, last.disconnect(patience));
}

int main()
{
    start_watchdog();
    the_end_of_the_scope_leaves_and_a_disconnect_reports_lost_writes();
    const gossip::queue queue(100, 1 << 20);
    gossip::connected_pool first("shop", {{"bind_port", "0"}}, queue, patience);
    CHECK(queue.poll(patience) && first.own_node()->is_running());
    first.put("flag", "on");

    gossip::connected_pool second;
    second = gossip::connected_pool("shop", {{"bind_port", "0"}, {"seeds", first.own_node()->local_addr().str()}}, patience);
    CHECK(second.get("flag") == "on");
    first.leave(patience);
    CHECK(first.leave_kept_map() && !first.disconnect(patience).writes_may_be_lost && !first);
    CHECK(second.disconnect(patience).writes_may_be_lost);

    const char *unset = nullptr;
    THROWS(gossip::errc::null_arg, gossip::connected_pool("shop", {{"keys", unset}}, patience));
    THROWS(gossip::errc::config, gossip::connected_pool("", {}, patience));
    THROWS(gossip::errc::null_arg, second.disconnect(patience));
    std::error_code failed;
    CHECK(!gossip::connected_pool("shop", {{"bind_port", "0"}, {"min_members", "2"}}, 10ms, failed));
    CHECK(failed == gossip::errc::timeout);

    const gossip::connect_config shop("shop", {{"bind_port", "0"}, {"min_hosts", "2"}});
    const gossip::node node(shop.of_node);
    const gossip::pool waiting = node.register_pool(shop.of_pool), further = node.register_pool(shop.of_pool.further_pool(2));
    node.start();
    THROWS(gossip::errc::again, waiting.get("flag"));
    CHECK(waiting.why_not_ready().find("min_hosts") != std::string::npos);
    CHECK(further.wait_ready(10ms) == gossip::readiness::incomplete && !further.why_not_ready().empty());
    THROWS(gossip::errc::again, further.get("flag"));
    CHECK(!gossip::connect_config("", {}, failed).of_pool && failed == gossip::errc::config);
}
