// The shared map. tests/c/entries.c tests how it spreads.
#include "check.hpp"

int main()
{
    start_watchdog();
    const gossip::queue queue(100, 1 << 20);
    const gossip::node node = open_node("ada");
    const gossip::pool pool = node.register_pool(fast_pool(1).set("map_size", 2 << 20).set_queue(queue).leave_out(gossip::event_type::join));
    node.start();

    const std::string binary("a\0b", 3), large(GOSSIP_MAP_VALUE_MAX, 'x');
    pool.put("binary", binary);
    const gossip::event first = queue.poll(patience);
    CHECK(first.type() == gossip::event_type::entry && !first.entry() && !first.entry().is_removed());
    CHECK(pool.get("binary") == binary && !pool.get("missing") && !pool.get(binary) && pool.entries(binary).empty());
    pool.remove("binary");
    gossip::map_entry changed;
    EVENTUALLY((changed = queue.poll(patience).entry()).is_removed());
    CHECK(changed.key() == "binary" && changed.value().empty() && !pool.get("binary"));

    pool.put("empty", std::vector<char>());
    pool.put("large", large);
    CHECK(pool.get("empty") == "" && pool.get("large") == large);
    pool.put("web", "url", gossip::entry_kind::own, 1h);
    const gossip::map_entry own = pool.entries("web")[0];
    CHECK(pool.entries().size() == 3 && !pool.entries()[0].expires());
    CHECK(pool.each("web").size() == 1 && pool.each("we").empty() && pool.map_is_complete());
    pool.remove("web", gossip::entry_kind::own);
    CHECK(pool.entries("web").empty() && own.is_own() && own.writer() == "ada" && own.value() == "url");
    CHECK(std::chrono::abs(pool.wall_clock(*own.expires()) - own.written_at() - 1h) < 5min);

    CHECK(pool.wait_ready(patience) == gossip::readiness::alone);
    const gossip::queue results(10, 1 << 20);
    pool.wait_ready_async(patience, results, 7);
    CHECK(results.poll(patience).readiness() == gossip::readiness::alone);

    std::error_code full;
    CHECK(pool.put_many({{"a", "1"}, {"b", gossip::bytes()}, {"a", "2"}}) == 3 && pool.get("a") == "2" && pool.get("b") == "");
    CHECK(pool.put_many({{"c", "3"}, {"d", large}, {"e", "5"}}, gossip::entry_kind::own, 1h, full) == 1 && full == gossip::errc::map_full);
    CHECK(pool.each("c").size() == 1 && pool.each("e").empty());
    std::error_code refused;
    const std::string too_large(GOSSIP_MAP_VALUE_MAX + 1, 'x');
    CHECK(pool.put_many({{"f", "6"}, {"g", too_large}, {"h", "8"}}, gossip::entry_kind::shared, 1h, refused) == 1);
    CHECK(refused == gossip::errc::too_large && pool.get("f") == "6" && !pool.get("h"));
    CHECK(pool.put_many({{"f", "7"}, {binary, "x"}, {"h", "8"}}, gossip::entry_kind::shared, 1h, refused) == 1);
    CHECK(refused == gossip::errc::invalid_arg && pool.get("f") == "7" && !pool.get("h"));
    THROWS(gossip::errc::invalid_arg, pool.put_many({{binary, "x"}}));
    CHECK(pool.remove_many({"a", "missing", "c"}) == 3 && !pool.get("a") && pool.get("b") && pool.each("c").size() == 1);
    CHECK(pool.remove_many(std::vector<std::string>{"b", "c"}, gossip::entry_kind::own) == 2 && pool.get("b") && pool.each("c").empty());
    CHECK(pool.remove_many({"b", binary, "f"}, gossip::entry_kind::shared, refused) == 1);
    CHECK(refused == gossip::errc::invalid_arg && !pool.get("b") && pool.get("f") && pool.remove_many({}) == 0);
    THROWS(gossip::errc::too_large, pool.remove_many({"f", std::string(GOSSIP_MAP_KEY_MAX + 1, 'k')}));
    CHECK(!pool.get("f"));
    THROWS(gossip::errc::map_full, pool.put("second", large));
    THROWS(gossip::errc::invalid_arg, pool.put(binary, "x"));
    THROWS(gossip::errc::invalid_arg, pool.put("k", "x", gossip::entry_kind::shared, 0ms));
    THROWS(gossip::errc::config, node.register_pool(fast_pool(2)).get("k"));

    CHECK(!pool.leave_confirmed());
    pool.leave(patience);
    CHECK(pool.leave_confirmed());
}
