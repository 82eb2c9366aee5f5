// A std::chrono duration has a unit, so only a plain number causes the warning about one.
#include "check.hpp"

int main()
{
    std::string logged;
    {
        gossip::config config;
        config.set("bind_addr", "127.0.0.1").set("bind_port", 0).set("sniff_timeout", 2s);
        CHECK(config.get("sniff_timeout_ms") == "2000");
        gossip::pool_config lan(1, gossip::preset::lan);
        lan.set("ready_timeout", 30);
        // A setting that isn't a duration gets the plain number.
        CHECK(lan.set("meta", 1500ms).get("meta") == "1500");
        CHECK(lan.set("probe_interval_ms", 2s).get("probe_interval") == "2000");

        gossip::node node(config);
        node.set_log(gossip::log_level::warn, [&logged](const auto &record) { logged += record.fields(); });
        const auto pool = node.register_pool(lan);
        node.start();
    }
    CHECK(logged.find("ready_timeout_ms") != std::string::npos);
    CHECK(logged.find("sniff_timeout") == std::string::npos);
}
