// The half of a program that is compiled as C++17. It gets objects from in_cpp23.cpp.
#include <gossip/gossip.hpp>

static_assert(__cplusplus == 201703L);

gossip::members members_of(const gossip::pool &pool)
{
    return pool.members();
}

bool is_cancelled(const gossip::pool &pool, const gossip::queue &queue, gossip::wait_limit limit)
{
    std::error_code of_call, of_poll;
    pool.call("nobody", "", limit, of_call);
    queue.poll(limit, of_poll);
    return of_call == gossip::errc::cancelled && of_poll == gossip::errc::cancelled;
}
