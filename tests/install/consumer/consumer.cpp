// consumer.c in C++. It compiles only if all parts of the C++ header are installed.
#include <gossip/gossip.hpp>

#include "consumer.c"
