// A null string, as from an unset variable, is an error in every call. All other forms of a string still work.
#include "check.hpp"

namespace {

const char *const null = nullptr;

#define REFUSED(call) THROWS(gossip::errc::null_arg, (void)call)

void settings()
{
    gossip::pool_config config(1);
    char *unset = nullptr;

    REFUSED(config.set("key_file", unset));
    REFUSED(config.set(null, "x"));
    REFUSED(config.set(null, 1));
    REFUSED(config.set(null, 1s));
    REFUSED(config.get(null));
    REFUSED(config.add_key(null));
    REFUSED(config.set_meta(null));
    REFUSED(config.set_label(null, "x"));
    REFUSED(config.set_label("label", null));
    REFUSED(gossip::config().set("name", null));
    REFUSED(gossip::address::parse(null));
    REFUSED(gossip::dial(null, 1, 1s));

    std::error_code ec;
    gossip::failure why;
    config.set("key_file", null, {ec, why});
    CHECK(ec == gossip::errc::null_arg && std::strstr(why.message(), "key_file") != nullptr);
    CHECK(config.get(null, ec).empty() && ec == gossip::errc::null_arg);
    CHECK(gossip::bytes(null).empty() && gossip::bytes(null).str().empty());
}

void members(const gossip::pool &pool)
{
    const gossip::members all = pool.members();

    REFUSED(pool.join(null, 1s));
    REFUSED(pool.join({null}, 1s));
    REFUSED(pool.add_seeds(std::vector<const char *>{null}));
    REFUSED(pool.disable_tcp_pings_for({"ada", null}));
    REFUSED(pool.update_node(null, 1s));
    REFUSED(pool.set_local_state(null));
    REFUSED(pool.set_ack_payload(null));
    REFUSED(pool.forget(null));
    REFUSED(pool.explain(null));
    REFUSED(pool.doctor(null, 1s));
    REFUSED(pool.ping_to(null, 1s));
    REFUSED(pool.dial(null, 1, 1s));
    REFUSED(pool.keyring().add(null));
    REFUSED(pool.keyring().use(null));
    REFUSED(pool.keyring().remove(null));
    REFUSED(pool.accept_label(null));
    REFUSED(pool.speak_label(null));
    REFUSED(pool.require_label(null));
    REFUSED(pool.rotate_key(null, 1s));
    REFUSED(pool.rotate_held_key(null, 1s));
    REFUSED(pool.migrate(gossip::migration_kind::label, null, 1s));
    REFUSED(pool.migrate(gossip::migration_kind::key, null, 1s));
    REFUSED(gossip::owners(null, all));
    CHECK(!all.find(null) && !pool.stats().find(null));
}

void map(const gossip::pool &pool)
{
    pool.put("kept", "1");

    REFUSED(pool.put(null, "1"));
    REFUSED(pool.put("kept", null));
    REFUSED(pool.put_many({{"first", "1"}, {null, "1"}}));
    REFUSED(pool.put_many({{"kept", null}}));
    REFUSED(pool.remove(null));
    REFUSED(pool.remove_many({"missing", null, "kept"}));
    REFUSED(pool.remove_many(std::vector<const char *>{null, "kept"}));
    REFUSED(pool.get(null));
    REFUSED(pool.entries(null));
    REFUSED(pool.each(null));
    CHECK(pool.get("kept") == "1" && pool.get("first") == "1");
}

void messages(const gossip::pool &pool, const gossip::queue &queue)
{
    const gossip::member me = pool.local_node();
    const auto reply_null = [](gossip::bytes, gossip::message) { return null; };

    REFUSED(pool.broadcast(null));
    REFUSED(pool.broadcast_named(null, "x"));
    REFUSED(pool.send_best_effort(me, null));
    REFUSED(pool.send_best_effort_to(null, "x", 1s));
    REFUSED(pool.send_reliable(me, null, 1s));
    REFUSED(pool.send_reliable_to(null, "x", 1s));
    REFUSED(pool.request(null, "topic", "x", 1s));
    REFUSED(pool.request("ada", null, "x", 1s));
    REFUSED(pool.request(me, "topic", null, 1s));
    REFUSED(pool.request_first({me}, null, "x", 1s));
    REFUSED(pool.request_all(null, "x", 1s));
    REFUSED(pool.call(null, "x", 1s));
    REFUSED(pool.call("topic", null, "x", 1s));
    REFUSED(pool.servers(null));
    REFUSED(pool.serve(null, reply_null));
    REFUSED(pool.serve(null, queue));
    REFUSED(pool.stop_serving(null));

    REFUSED(pool.join_async(null, 1s, queue, 0));
    REFUSED(pool.update_node_async(null, 1s, queue, 0));
    REFUSED(pool.send_reliable_async(null, "x", 1s, queue, 0));
    REFUSED(pool.send_best_effort_async("ada", null, 1s, queue, 0));
    REFUSED(pool.request_async("ada", null, "x", 1s, queue, 0));
    REFUSED(pool.request_first_async({me}, null, "x", 1s, queue, 0));
    REFUSED(pool.call_async("topic", null, "x", 1s, queue, 0));
    REFUSED(pool.ping_async(null, 1s, queue, 0));
    REFUSED(pool.dial_async(null, 1, 1s, queue, 0));
    REFUSED(pool.doctor_async(null, 1s, queue, 0));
    REFUSED(pool.rotate_held_key_async(null, 1s, queue, 0));
    REFUSED(pool.migrate_async(gossip::migration_kind::key, null, 1s, queue, 0));
    REFUSED(pool.migrate_async(gossip::migration_kind::label, null, 1s, queue, 0));

    const gossip::server server = pool.serve("null", reply_null);
    THROWS(gossip::errc::request_failed, pool.request(me, "null", "", patience));

    pool.serve("queued", queue);
    pool.request_async("ada", "queued", "", patience, queue, 0);
    const gossip::event request = queue.poll(patience);
    REFUSED(request.reply(null));
    REFUSED(request.reply(gossip::verdict::reject, null));
    REFUSED(request.reject(null));
    request.reply("still open");
}

void other_forms(const gossip::pool &pool)
{
    struct convertible {
        operator std::string_view() { return "key"; }
    } custom;
    char array[8] = "key";
    const std::string text = "key";

    pool.put(text, "1");
    CHECK(pool.get(array) && pool.get(&array[0]) && pool.get({"keys", 3}) && pool.get({text}));
    CHECK(pool.get(custom) && pool.get(std::string_view(text)));
#if __cplusplus >= 202002L
    CHECK(pool.get({text.begin(), text.end()}));
#endif
    CHECK(!pool.entries({}).empty() && !pool.entries(std::string_view()).empty());
    std::error_code ec;
    CHECK(std::invoke(&gossip::pool::get, pool, "key", ec));
    pool.put("empty", std::vector<char>());
    CHECK(pool.get("empty") == "");

    const std::vector<std::pair<std::string_view, gossip::bytes>> batch = {{"a", "1"}, {text, text}};
    CHECK(pool.put_many(batch) == 2 && pool.put_many({batch.begin(), batch.end()}) == 2);
    CHECK(pool.put_many({batch[0]}) == 1 && pool.put_many({}) == 0 && pool.put_many({{text, text}, {"a", "1"}}) == 2);
    pool.disable_tcp_pings_for({text, "a", std::string_view("b")});
    pool.disable_tcp_pings_for({});
}

} // namespace

int main()
{
    start_watchdog();
    const gossip::node node = open_node("ada");
    const gossip::pool pool = node.register_pool(fast_pool(1).set("map_size", "1MiB"));
    node.start();

    settings();
    REFUSED(node.listen_prefix(null));
    REFUSED(node.packets().send(node.local_addr(), null));
    members(pool);
    map(pool);
    messages(pool, gossip::queue(16, 1 << 20));
    other_forms(pool);
}
