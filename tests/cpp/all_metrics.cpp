// The metrics of all pools and ports of a host. tests/c/all_metrics.c tests the C functions.
#include "check.hpp"

int main()
{
    start_watchdog();
    gossip::connected_pool first("shop", {{"bind_port", "0"}}, patience);
    const gossip::listener listener = first.own_node()->listen(0x0101);
    const std::string seed = first.own_node()->local_addr().str();
    gossip::connected_pool second("shop", {{"bind_port", "0"}, {"seeds", seed}}, patience);
    const std::string series = "gossip_listener_dropped_total{worker=\"" + seed.substr(seed.rfind(':') + 1) + '"';

    CHECK(second.all_metrics(patience).find(series) != std::string::npos);
    CHECK(first.all_metrics().find(series) != std::string::npos);
    const gossip::queue results(1, 1);
    second.all_metrics_async(patience, results, 7);
    const gossip::event result = results.poll(patience);
    CHECK(result.tag() == 7 && result.data().str().find(series) != std::string::npos);

    second.shutdown(patience);
    THROWS(gossip::errc::closed, second.all_metrics(patience));
    THROWS(gossip::errc::closed, second.all_metrics_async(patience, results, 8));
}
