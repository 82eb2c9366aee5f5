// Calls by topic, requests to all, and the notifications of servers.
#include "check.hpp"

#include <set>

namespace {

// A configuration in which a busy machine makes no member fail.
gossip::pool_config patient_pool()
{
    gossip::pool_config config = fast_pool(1);
    config.set("probe_interval_ms", 30s).set("probe_timeout_ms", 15s);
    return config;
}

gossip::server serve_name(const gossip::pool &pool, std::string_view topic, std::string name)
{
    return pool.serve(topic, [name](gossip::bytes data, gossip::message) { return name + data.str(); });
}

void a_call_goes_to_the_owner_of_its_key(const gossip::pool &ada)
{
    const gossip::members servers = ada.servers("who");
    const gossip::queue results(10, 1 << 20);
    std::set<std::string> without_key;

    for (std::string key; key.size() < 40; key += 'k') {
        const std::string owner(gossip::owners(key, servers, 1)[0].name());
        const gossip::first_reply reply = ada.call("who", key, "!", patience);
        CHECK(reply.member.name() == owner && reply.data == owner + "!");
        ada.call_async("who", key, "?", patience, results, 7);
        CHECK(results.poll(patience).data() == owner + "?");
        // A key without an address is the empty key.
        CHECK(ada.call("who", gossip::bytes(), "", patience).data == gossip::owners("", servers, 1)[0].name());
        without_key.insert(ada.call("who", "", patience).data.str());
    }
    CHECK(without_key.size() == 2);
    ada.call_async("who", "", patience, results, 7);
    CHECK(results.poll(patience).data().size() == 3);
}

void a_call_without_a_server_is_not_taken(const gossip::pool &ada)
{
    std::error_code code;
    gossip::failure why;

    CHECK(!ada.call("unserved", "", 20ms, {code, why}).member);
    CHECK(code == gossip::errc::not_taken && why.refusal() == gossip::refusal::no_server);
    THROWS(gossip::errc::invalid_arg, ada.call(std::string_view("a\0b", 3), "", patience));
    THROWS(gossip::errc::invalid_arg, ada.servers(std::string_view("a\0b", 3)));
}

void each_member_has_its_own_result(const gossip::pool &ada)
{
    std::vector<gossip::member_reply> replies = ada.request_all("who", "!", patience);
    CHECK(replies.size() == 2 && replies[0].data == "ada!" && replies[1].member.name() == "bob" && !replies[1].failure);

    const gossip::server only = serve_name(ada, "only ada", "ada");
    replies = ada.request_all({replies[1].member, gossip::member(), replies[0].member}, "only ada", "", patience);
    CHECK(replies.size() == 2 && replies[0].member.name() == "bob" && replies[1].data == "ada");
    CHECK(replies[0].failure.refusal() == gossip::refusal::unknown_topic);

    CHECK(ada.request_all(std::vector<gossip::member>(), "who", "", patience).empty());
    CHECK(ada.request_all("unserved", "", patience).empty());
    THROWS(gossip::errc::invalid_arg, ada.request_all("", "", patience));
}

bool gets_servers(gossip::pool_config &config)
{
    const gossip::queue events(100, 1 << 20);
    const gossip::node node = open_node("eve");
    const gossip::pool pool = node.register_pool(config.set_queue(events));
    const gossip::server server = serve_name(pool, "who", "eve");
    node.start();
    pool.call("who", "", patience);
    node.shutdown(patience);
    while (const gossip::event event = events.poll(0ms)) {
        if (event.type() == gossip::event_type::servers)
            return true;
    }
    return false;
}

struct counter : gossip::delegate {
    std::atomic<int> changes{0};

    void notify_servers() override { changes++; }
};

} // namespace

int main()
{
    start_watchdog();
    const auto notified = std::make_shared<counter>();
    const gossip::node ada_node = open_node("ada"), bob_node = open_node("bob");
    const gossip::pool ada = ada_node.register_pool(patient_pool(), notified), bob = bob_node.register_pool(patient_pool());
    ada_node.start();
    bob_node.start();
    join_two(ada, bob, bob_node);
    gossip::server at_ada = serve_name(ada, "who", "ada"), at_bob = serve_name(bob, "who", "bob");
    EVENTUALLY(ada.servers("who").size() == 2 && notified->changes > 0);

    a_call_goes_to_the_owner_of_its_key(ada);
    a_call_without_a_server_is_not_taken(ada);
    each_member_has_its_own_result(ada);
    CHECK(gets_servers(patient_pool().include(gossip::event_type::servers)));
    CHECK(!gets_servers(patient_pool().include(gossip::event_type::suspect)));

    at_bob.stop();
    EVENTUALLY(ada.servers("who").size() == 1);
}
