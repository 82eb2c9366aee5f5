#include <gossip/gossip.hpp>

bool gets_a_code()
{
    std::error_code ec;
    gossip::config().set("name", "\xff", ec);
    return ec == gossip::errc::invalid_utf8;
}
