// ctest: error(never asked)
#include <gossip/gossip.hpp>

struct silent : gossip::delegate {
    gossip::verdict allow_tcp_ping(std::string_view) override { return {}; }
};

void mistake(gossip::node &node) { node.register_pool(gossip::pool_config(1), std::make_unique<silent>()); }
