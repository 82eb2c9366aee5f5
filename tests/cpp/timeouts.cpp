// A timeout, a time to live and a setting can be any std::chrono duration.
#include "check.hpp"

namespace {

using std::chrono::hours;
using seconds_in_double = std::chrono::duration<double>;

constexpr double infinity = std::numeric_limits<double>::infinity(), not_a_number = std::numeric_limits<double>::quiet_NaN();

void durations_are_rounded_up_and_never_overflow()
{
    using gossip::detail::c_timeout;
    CHECK(c_timeout(1ns) == 1 && c_timeout(1000us) == 1 && c_timeout(1001us) == 2 && c_timeout(0ns) == 0 && c_timeout({}) == 0);
    CHECK(c_timeout(1.5s) == 1500 && c_timeout(0.1s) == 100 && c_timeout(seconds_in_double(1.1)) == 1100);
    CHECK(c_timeout(std::chrono::duration<float>(0.1f)) == 100 && c_timeout(std::chrono::duration<float>(86400)) == 86400000);
    CHECK(c_timeout(std::chrono::duration<int, std::ratio<1, 3>>(1)) == 334 && c_timeout(seconds_in_double(1e-300)) == 1);
    CHECK(c_timeout(std::atomic<std::chrono::milliseconds>(5ms)) == 5);

    CHECK(c_timeout(-1ns) == 0 && c_timeout(-0.5s) == 0 && c_timeout(hours::min()) == 0);
    CHECK(c_timeout(seconds_in_double(-infinity)) == 0 && c_timeout(seconds_in_double(not_a_number)) == 0);

    CHECK(c_timeout(hours::max()) == -1 && c_timeout(std::chrono::seconds::max()) == -1);
    CHECK(c_timeout(std::chrono::milliseconds::max()) == -1 && c_timeout(std::chrono::nanoseconds::max()) == -1);
    CHECK(c_timeout(std::chrono::duration<std::uint64_t>::max()) == -1 && c_timeout(seconds_in_double(infinity)) == -1);
    CHECK(c_timeout(seconds_in_double(gossip::forever)) == -1 && c_timeout(std::chrono::nanoseconds(gossip::forever)) == -1);
    static_assert(!std::is_convertible_v<int, gossip::time_limit> && !std::is_convertible_v<int, gossip::wait_limit>);
}

void calls_accept_them()
{
    const gossip::node node = open_node("ada");
    const gossip::pool pool = node.register_pool(fast_pool(1).set("map_size", 1 << 20));
    node.start();
    const gossip::queue queue(10, 1 << 20);
    std::error_code code;

    const auto start = std::chrono::steady_clock::now();
    CHECK(!queue.poll(1500us, code) && code == gossip::errc::timeout && std::chrono::steady_clock::now() - start >= 1500us);
    CHECK(!queue.poll(start - std::chrono::steady_clock::now(), code) && code == gossip::errc::again);
    const gossip::server echo = pool.serve("echo", [](gossip::bytes data, gossip::message) { return data; });
    CHECK(pool.call("echo", "hi", hours::max()).data == "hi");
    pool.call_async("echo", "hi", 19.5s, queue, 0);
    CHECK(queue.poll(seconds_in_double(infinity)).data() == "hi");

    pool.put("lasting", "", gossip::entry_kind::shared, hours::max());
    pool.put_many({{"passing", ""}}, gossip::entry_kind::shared, 1.5h);
    CHECK(!pool.entries("lasting")[0].expires() && pool.entries("passing")[0].expires() >= 90min);
    pool.put("lasting", "", gossip::entry_kind::shared, std::chrono::nanoseconds(gossip::forever));
    CHECK(!pool.entries("lasting")[0].expires());
    pool.put("brief", "", gossip::entry_kind::shared, 1ns);
    EVENTUALLY(!pool.get("brief"));
    THROWS(gossip::errc::invalid_arg, pool.put("never", "", gossip::entry_kind::shared, -1ns));
    THROWS(gossip::errc::invalid_arg, pool.put("never", "", gossip::entry_kind::shared, seconds_in_double(not_a_number)));
}

void settings_accept_them()
{
    gossip::pool_config lan(1);
    CHECK(lan.set("probe_interval", 0.7s).get("probe_interval") == "700ms");
    THROWS(gossip::errc::config, lan.set("probe_interval", -1us));
    THROWS(gossip::errc::config, lan.set("probe_interval", hours::max()));
}

} // namespace

int main()
{
    start_watchdog();
    durations_are_rounded_up_and_never_overflow();
    calls_accept_them();
    settings_accept_them();
}
