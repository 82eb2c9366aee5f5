// ctest: error(deleted)
#include <gossip/gossip.hpp>

void mistake(gossip::pool &pool) { (void)pool.members().find("ada"); }
