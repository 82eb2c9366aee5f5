#include <gossip/gossip.hpp>
#include <gossip/gossip.hpp>
