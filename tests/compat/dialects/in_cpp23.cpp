// Files in C++17 and in C++23 make one program, and share the library's objects. tests/compat/test_cpp_header.py builds it.
#include "check.hpp"

gossip::members members_of(const gossip::pool &pool);
bool is_cancelled(const gossip::pool &pool, const gossip::queue &queue, gossip::wait_limit limit);

int main()
{
    start_watchdog();
    const gossip::node node = open_node("ada");
    const gossip::pool pool = node.register_pool(fast_pool(1));
    const gossip::queue queue(10, 1000);
    node.start();
    std::stop_source source;
    source.request_stop();

    CHECK(std::format("{}", members_of(pool)[0]) == pool.members()[0].name());
    CHECK(is_cancelled(pool, queue, {patience, source.get_token()}));
    THROWS(gossip::errc::cancelled, pool.call("nobody", "", {patience, source.get_token()}));
}
