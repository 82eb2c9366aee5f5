// ctest: error(no matching function)
// ctest: flags(-fno-exceptions)
#include <gossip/gossip.hpp>

void mistake(gossip::node &node) { node.start(); }
