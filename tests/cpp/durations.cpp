// A std::chrono duration has a unit, so only a plain number needs a key that ends in _ms.
#include "check.hpp"

int main()
{
    gossip::config config;
    CHECK(config.set("sniff_timeout", 2s).get("sniff_timeout_ms") == "2000");
    gossip::pool_config lan(1, gossip::preset::lan);
    THROWS(gossip::errc::config, lan.set("ready_timeout", 30));
    CHECK(lan.set("ready_timeout_ms", 30).get("ready_timeout") == "30ms");
    // A setting that isn't a duration gets the plain number.
    CHECK(lan.set("meta", 1500ms).get("meta") == "1500");
    CHECK(lan.set("probe_interval_ms", 2s).get("probe_interval") == "2000ms");
}
