// The metrics of a host. tests/c/host_metrics.c tests the C function.
#include "check.hpp"

int main()
{
    start_watchdog();
    gossip::connected_pool first("shop", {{"bind_port", "0"}}, patience);
    const std::string seed = first.own_node()->local_addr().str();
    gossip::connected_pool second("shop", {{"bind_port", "0"}, {"seeds", seed}}, patience);
    const std::string label = "worker=\"" + seed.substr(seed.rfind(':') + 1) + '"';

    CHECK(second.host_metrics(patience).find(label) != std::string::npos);
    CHECK(first.host_metrics().find(label) != std::string::npos);

    second.shutdown(patience);
    std::error_code failed;
    CHECK(second.host_metrics(failed).empty() && failed == gossip::errc::closed);
    THROWS(gossip::errc::closed, second.host_metrics(patience));
}
