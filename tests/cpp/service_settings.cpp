// A configuration passes on min_members, prefer_idle_servers and sticky_keys.
#include "check.hpp"

int main()
{
    start_watchdog();
    gossip::pool_config config = fast_pool(1);
    config.set("probe_interval_ms", 30s).set("probe_timeout_ms", 15s);
    config.set("min_members", 2).set("prefer_idle_servers", true).set("sticky_keys", true);
    const gossip::node ada_node = open_node("ada"), bob_node = open_node("bob");
    const gossip::pool ada = ada_node.register_pool(config), bob = bob_node.register_pool(config);
    const gossip::queue at_bob(100, 1 << 20), results(100, 1 << 20);
    const gossip::server at_ada = ada.serve("work", [](gossip::bytes, gossip::message) { return std::string("ada"); });
    bob.serve("work", at_bob);
    ada_node.start();
    bob_node.start();

    CHECK(ada.wait_ready(20ms) == gossip::readiness::incomplete);
    join_two(ada, bob, bob_node);
    CHECK(ada.wait_ready(patience) == gossip::readiness::joined);
    EVENTUALLY(ada.servers("work").size() == 2);

    const gossip::members servers = ada.servers("work");
    std::string key;
    while (gossip::owners(key, servers, 1)[0].name() != "bob")
        key += 'k';
    ada.call_async("work", key, "", patience, results, 0);
    const gossip::event held = at_bob.poll(patience);
    for (int i = 0; i < 20; i++)
        CHECK(ada.call("work", "", patience).data == "ada");

    held.decline();
    CHECK(gossip_event_result(results.poll(patience).c_handle(), nullptr) == GOSSIP_ERR_NOT_TAKEN);
}
