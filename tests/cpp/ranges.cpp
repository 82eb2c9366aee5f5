// The header with the ranges, coroutines, containers and formatting of C++23.
// ctest: standard(23)
#include "check.hpp"

#include <format>
#include <generator>
#include <ranges>
#include <set>
#include <unordered_set>

namespace {

namespace ranges = std::ranges;
namespace views = std::views;

template <class... Lists>
constexpr bool are_lists = ((ranges::random_access_range<const Lists> && ranges::sized_range<Lists> && ranges::common_range<Lists> &&
                             ranges::view<Lists>) && ...);

static_assert(are_lists<gossip::members, gossip::member_list, gossip::map_entries, gossip::joined, gossip::joined_view, gossip::stats,
                        gossip::listeners, gossip::explanation, gossip::diagnosis>);
static_assert(std::is_lvalue_reference_v<ranges::range_reference_t<gossip::listeners>> &&
              std::is_lvalue_reference_v<ranges::range_reference_t<gossip::joined>> &&
              std::is_lvalue_reference_v<ranges::range_reference_t<gossip::joined_view>> &&
              std::is_lvalue_reference_v<ranges::range_reference_t<gossip::diagnosis>>);
static_assert(ranges::input_range<gossip::queue::range> && ranges::contiguous_range<gossip::bytes>);
static_assert(std::regular<gossip::member> && std::three_way_comparable<gossip::member>);
static_assert(std::regular<gossip::address> && std::three_way_comparable<gossip::address>);

bool is_alive(const gossip::member &who)
{
    return who.state() == gossip::state::alive;
}

void pipelines_may_begin_with_a_temporary(const gossip::pool &pool)
{
    const gossip::server server = pool.serve("take", [](gossip::bytes data, gossip::message) { return data; });
    pool.call("take", "", patience);

    // The library caches the list of all members, but not the servers of a topic.
    const auto alive = pool.servers("take") | views::filter(is_alive) | ranges::to<std::vector>();
    const auto names = pool.servers("take") | views::transform(&gossip::member::name) | ranges::to<std::vector>();
    const gossip::member first = *ranges::min_element(pool.servers("take"), {}, &gossip::member::name);
    const gossip::member owner = gossip::owners("key", pool.servers("take") | views::filter(is_alive)).at(0);
    const gossip::member found = pool.servers("take").find("ada");
    CHECK(alive.at(0).name() == "ada" && names.at(0) == "ada" && first.name() == "ada" && owner == found);

    pool.put_many({{"a", "1"}, {"b", "2"}, {"c", "3"}});
    const auto keys = pool.entries() | views::reverse | views::transform(&gossip::map_entry::key) | ranges::to<std::vector>();
    CHECK(std::format("{}", keys) == R"(["c", "b", "a"])");
    const auto is_odd = [](const gossip::map_entry &entry) { return entry.value() != "2"; };
    CHECK(pool.remove_many(pool.entries() | views::filter(is_odd) | views::transform(&gossip::map_entry::key)) == 2);
    CHECK(pool.entries().size() == 1 && pool.entries().front().key() == "b");
}

void iterators_have_random_access(const gossip::pool &pool)
{
    const gossip::members all = pool.members();
    auto at = all.begin();
    CHECK(all.end() - at == 2 && at[1].name() == "bob" && (1 + at)->name() == "bob" && at < all.end());
    CHECK(at++ == all.begin() && at-- == all.end() - 1 && at == all.begin());
    CHECK(std::prev(all.end())->name() == "bob" && std::reverse_iterator(all.end())->name() == "bob" && all.back() == all[1]);
    CHECK(ranges::is_sorted(all) && ranges::lower_bound(all, "b", {}, &gossip::member::name) == all.begin() + 1);
    CHECK(ranges::contains(all, std::string("bob"), &gossip::member::name));
    CHECK(ranges::contains(all, std::string_view("bob"), &gossip::member::name));
    CHECK(gossip::members().empty() && !gossip::members().front() && !gossip::members().back());
}

auto pipeline_over_a_local_list(const gossip::pool &pool)
{
    const gossip::stats counters = pool.stats();
    return counters | views::take(2);
}

std::generator<gossip::counter> coroutine_over(gossip::stats counters)
{
    for (const gossip::counter &each : counters)
        co_yield each;
}

void lists_outlive_their_variables(const gossip::pool &pool)
{
    const std::string first(pool.stats()[0].name);
    const auto [name, value] = pipeline_over_a_local_list(pool).front();
    const auto yielded = coroutine_over(pool.stats()) | ranges::to<std::vector>();
    CHECK(name == first && yielded.at(0).name == first);

    // A pointer to a field makes a reference, so the element must be more than a temporary.
    const auto names = pool.stats() | views::transform(&gossip::counter::name) | ranges::to<std::vector>();
    CHECK(names.at(0) == first);
}

void events_are_an_input_range(const gossip::pool &pool)
{
    gossip::queue queue(100, 1 << 20);
    const gossip::subscription all = pool.subscribe(gossip::prefix{""}, queue);
    for (const char *subject : {"a", "b", "c", "d", "e", "f"})
        pool.publish(subject, subject, patience);
    EVENTUALLY(queue.stats().pending == 6);

    const auto data = queue.events() | views::transform(&gossip::event::data) | views::take(2) | ranges::to<std::vector>();
    CHECK(data.size() == 2 && data[0] == "a" && data[1] == "b" && queue.stats().pending == 4);
    const auto moved = queue.events() | views::drop(1) | views::take(1) | views::as_rvalue | ranges::to<std::vector>();
    CHECK(moved.at(0).subject() == "d");

    // The range takes the queue over.
    auto rest = gossip::queue(std::move(queue)).events(0ms);
    const auto is_last = [](const gossip::event &event) { return event.subject() == "f"; };
    CHECK(ranges::distance(rest | views::filter(is_last)) == 1);
}

void members_and_addresses_are_keys(const gossip::pool &pool, const gossip::pool &other)
{
    auto members = pool.members() | ranges::to<std::unordered_set>();
    CHECK(members.size() == 2 && members.erase(other.local_node()) == 1 && members.contains(pool.local_node()));
    CHECK(std::set<gossip::member>({other.local_node(), pool.local_node(), pool.local_node()}).size() == 2);

    std::unordered_set<std::size_t> hashes;
    for (const char *text : {"192.0.2.1:1", "192.0.2.1:2", "192.0.2.2:1", "[2001:db8::1]:1", "192.0.2.1:1"})
        hashes.insert(std::hash<gossip::address>()(gossip::address::parse(text)));
    CHECK(hashes.size() == 4);
    CHECK(std::hash<gossip::shared_text>()(pool.local_node().name()) == std::hash<std::string>()("ada"));
}

void values_can_be_formatted(const gossip::pool &pool)
{
    const gossip::member me = pool.local_node();
    CHECK(std::format("{} {:>4} {:.2} {:*<6}", me, pool.local_node(), me.name(), me.state()) == "ada  ada ad alive*");
    CHECK(std::format("{}", me.addr()) == me.addr_text() && std::format("{}{}", gossip::member(), gossip::address()).empty());
    CHECK(std::format("{}", pool.members()) == R"(["ada", "bob"])");
    CHECK(std::format("{} {}", gossip::event_type::join, gossip::log_level::warn) == "join warn");

    std::error_code code;
    gossip::failure why;
    gossip::config().set("bind_port", "many", {code, why});
    CHECK(std::format("{}", gossip::errc::config) == code.message() && std::format("{}", why).contains("bind_port"));
    CHECK(std::format("{}", gossip::error(why)) == why.message());
}

} // namespace

int main()
{
    start_watchdog();
    const gossip::node ada = open_node("ada"), bob = open_node("bob");
    gossip::pool_config patient = fast_pool(1);
    patient.set("map_size", 1 << 20).set("probe_interval_ms", 30s).set("probe_timeout_ms", 15s);
    const gossip::pool pool = ada.register_pool(patient), other = bob.register_pool(patient);
    ada.start();
    bob.start();
    join_two(pool, other, bob);

    pipelines_may_begin_with_a_temporary(pool);
    iterators_have_random_access(pool);
    lists_outlive_their_variables(pool);
    events_are_an_input_range(pool);
    members_and_addresses_are_keys(pool, other);
    values_can_be_formatted(pool);
}
