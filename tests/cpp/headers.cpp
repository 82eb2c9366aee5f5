// The headers of requests.
#include "check.hpp"

#include <map>

namespace {

std::string list_headers(gossip::event &request)
{
    std::string text;
    for (const auto &[name, value] : request.headers()) {
        CHECK(request.header(name) == value);
        text.append(name).append("=").append(value).append(";");
    }
    CHECK(!request.header("other") && !request.header(static_cast<const char *>(nullptr)));
    return text;
}

std::string seen_with(const gossip::pool &pool)
{
    return pool.call("list", "", patience).data.str();
}

void a_handle_sends_its_own_headers(const gossip::pool &pool)
{
    const gossip::pool traced = pool.with_headers({{"TraceParent", std::string("00-1")}, {"empty", ""}});
    const std::map<std::string, std::string> map = {{"a", "1"}, {"b", "2"}};

    CHECK(seen_with(traced) == "traceparent=00-1;empty=;");
    CHECK(seen_with(traced.with_headers({{"id", "2"}})) == "id=2;");
    CHECK(seen_with(traced.with_headers(map)) == "a=1;b=2;");
    CHECK(seen_with(traced.with_headers({})).empty() && seen_with(pool).empty());
}

void a_handler_passes_them_on(const gossip::pool &pool)
{
    const gossip::server relay =
        pool.serve("relay", [&](gossip::event &request) { return seen_with(pool.with_headers(request.headers())); });

    CHECK(pool.with_headers({{"id", "7"}}).call("relay", "", patience).data == "id=7;");
}

void bad_headers_are_refused(const gossip::pool &pool)
{
    const char *const unset = nullptr;
    std::error_code code;
    gossip::failure why;

    THROWS(gossip::errc::invalid_arg, (void)pool.with_headers({{"a b", "1"}}));
    THROWS(gossip::errc::too_large, (void)pool.with_headers({{"a", std::string(GOSSIP_HEADERS_SIZE_MAX, 'v')}}));
    THROWS(gossip::errc::null_arg, (void)pool.with_headers({{"a", unset}}));
    THROWS(gossip::errc::null_arg, (void)pool.with_headers({{unset, "1"}}));
    CHECK(!pool.with_headers({{"id", std::string("1\0002", 3)}}, {code, why}));
    CHECK(code == gossip::errc::invalid_arg && std::string(why.message()).find("NUL") != std::string::npos);
}

} // namespace

int main()
{
    start_watchdog();
    const gossip::node node = open_node("ada");
    const gossip::pool pool = node.register_pool(fast_pool(1));
    const gossip::server server = pool.serve("list", list_headers);
    node.start();

    a_handle_sends_its_own_headers(pool);
    a_handler_passes_them_on(pool);
    bad_headers_are_refused(pool);
}
