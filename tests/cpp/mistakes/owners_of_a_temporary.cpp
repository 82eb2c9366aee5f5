// ctest: error(deleted)
#include <gossip/gossip.hpp>

void mistake(gossip::pool &pool) { (void)gossip::owners("key", pool.members()); }
