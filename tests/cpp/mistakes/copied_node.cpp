// ctest: error(deleted)
#include <gossip/gossip.hpp>

void mistake(gossip::node &node) { gossip::node moved = std::move(node), copied = moved; }
