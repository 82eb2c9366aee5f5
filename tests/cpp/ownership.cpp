// Values outlive the lists, events and callbacks that they came from. The address sanitizer notices if they don't.
#include "check.hpp"

namespace {

const std::string long_text = "a text that needs memory of its own";

template <class List> auto collected(List list)
{
    CHECK(list.begin() != list.end());
    return std::vector(list.begin(), list.end());
}

// Returns the next event of this type.
gossip::event next(const gossip::queue &queue, gossip::event_type type)
{
    for (gossip::event &event : queue.events(patience))
        if (event.type() == type)
            return std::move(event);
    check_failed(__FILE__, __LINE__, to_string(type));
}

void elements_outlive_their_lists()
{
    gossip::node node = open_node("ada");
    gossip::pool pool = node.register_pool(fast_pool(1).set("map_size", 1 << 20).set_meta(long_text).add_key("a key of sixteen"));
    const gossip::listener listener = node.listen_prefix("SSH-");
    node.start();
    pool.put("colour", long_text);
    std::error_code code;
    gossip::failure why;
    pool.join(closed_addr(), patience, {code, why});

    const auto members = collected(pool.members());
    const auto counters = collected(node.stats());
    const auto listeners = collected(node.listeners());
    const auto tried = collected(pool.join(node.local_addr().str(), patience));
    const auto problems = std::exchange(why, {}).problems();
    const auto findings = collected(pool.doctor(closed_addr(), 500ms));
    const gossip::check check = pool.doctor(closed_addr(), 500ms).check(0);
    const gossip::bytes key = pool.keyring().list().front().get();
    const auto name = pool.local_node().name();
    const auto part = pool.entries()[0].key().substr(3);
    const auto value = pool.entries()[0].value().text();
    const std::string addr = node.local_addr().str();
    const std::string first_counter(node.stats()[0].name);
    const gossip::keyring keys = pool.keyring();
    pool.reset();
    CHECK(keys.list().size() == 1);
    node.reset();

    CHECK(members[0].name() == "ada" && members[0].meta() == long_text && name == "ada");
    CHECK(part == "our" && value == long_text && key == "a key of sixteen");
    const auto &[counter_name, count] = counters[0];
    CHECK(counter_name == first_counter);
    const auto [listener_name, backlog] = listeners[0];
    CHECK(listener_name == "prefix SSH-" && backlog.accepted == 0);
    const auto [tried_addr, reason] = tried[0];
    CHECK(tried_addr == addr && reason.empty());
    const auto [field, seed, rule] = problems.at(0);
    CHECK(field == "seeds" && seed == closed_addr() && !std::string(rule).empty());
    CHECK(!std::string(findings[0].name).empty() && !std::string(findings[0].sentence).empty());
    CHECK(!std::string(check.name).empty() && !std::string(check.detail).empty());
}

void values_outlive_their_event_and_do_not_keep_a_request_open()
{
    const gossip::node node = open_node("ada");
    const gossip::queue requests(10, 1 << 20), results(10, 1 << 20);
    const gossip::pool pool = node.register_pool(fast_pool(1));
    node.start();
    pool.serve("topic", requests);

    // The destructor, an assignment and `reset` each end an event.
    for (int way = 0; way < 3; way++) {
        pool.with_headers({{"id", long_text}}).request_async("ada", "topic", long_text, 1h, results, 0);
        std::optional<gossip::event> request = requests.poll(patience);
        const auto data = request->data();
        const auto topic = request->topic();
        const auto about = request->about();
        const auto id = request->header("id");
        const auto headers = request->headers();
        if (way == 0)
            request = std::nullopt;
        else if (way == 1)
            *request = gossip::event();
        else
            request->reset();

        THROWS(gossip::errc::request_failed, results.poll(patience).result());
        CHECK(data == long_text && topic == "topic" && about.sender_name() == "ada" && id == long_text);
        CHECK(headers.at(0).first == "id" && headers[0].second == long_text);
    }
}

void values_do_not_keep_a_question_open()
{
    const gossip::node ada = open_node("ada"), bob = open_node("bob");
    const gossip::queue questions(100, 1 << 20), results(10, 1 << 20);
    // The test would fail before a question expires.
    gossip::pool_config asking = fast_pool(1);
    asking.set("query_timeout_ms", 50s).set("tcp_timeout_ms", 120s);
    const gossip::pool at_bob = bob.register_pool(asking);
    asking.set_queue(questions, 0, gossip::ask::merge | gossip::ask::local_state);
    const gossip::pool at_ada = ada.register_pool(asking);
    ada.start();
    bob.start();

    at_ada.join_async(bob.local_addr().str(), 1h, results, 0);
    gossip::event question = next(questions, gossip::event_type::ask_local_state);
    const gossip::bytes nothing = question.data();
    question.reset();
    question = next(questions, gossip::event_type::ask_merge);
    const gossip::member_list offered = question.members();
    question.reset();

    THROWS(gossip::errc::rejected, results.poll(patience).result());
    CHECK(nothing.empty() && offered.find("bob").addr() == bob.local_addr());
}

// Stores the first value that a callback gives it.
template <class Value> class first {
public:
    void set(const Value &value)
    {
        const std::lock_guard<std::mutex> lock(mutex_);
        if (!value_)
            value_ = value;
    }

    bool is_set() const
    {
        const std::lock_guard<std::mutex> lock(mutex_);
        return value_.has_value();
    }

    const Value &get() const
    {
        CHECK(is_set());
        return *value_;
    }

private:
    mutable std::mutex mutex_;
    std::optional<Value> value_;
};

void arguments_outlive_their_callback()
{
    first<gossip::member> joined;
    first<gossip::member_list> offered;
    first<std::pair<gossip::bytes, gossip::message>> received;
    first<std::pair<gossip::bytes, gossip::state_sender>> state;
    first<gossip::map_entry> written, removed;
    first<gossip::record> logged;
    gossip::callbacks hooks;
    hooks.notify_join = [&](gossip::member who) { joined.set(who); };
    hooks.notify_merge = [&](gossip::member_list with, gossip::buffer) { return offered.set(with), gossip::verdict::accept; };
    hooks.notify_msg = [&](gossip::bytes data, gossip::message about) { received.set({data, about}); };
    hooks.merge_remote_state_from = [&](gossip::bytes data, bool, gossip::state_sender sender) { state.set({data, sender}); };
    hooks.notify_entry = [&](gossip::map_entry entry) {
        if (entry)
            (entry.is_removed() ? removed : written).set(entry);
    };

    const auto before = std::chrono::system_clock::now() - 1s;
    {
        const gossip::node ada = open_node("ada"), bob = open_node("bob");
        const gossip::pool at_ada = ada.register_pool(fast_pool(1).set("map_size", 1 << 20), hooks);
        const gossip::pool at_bob = bob.register_pool(fast_pool(1).set("map_size", 1 << 20));
        ada.set_log(gossip::log_level::info, [&](gossip::record record) { logged.set(record); });
        at_bob.set_local_state(long_text);
        ada.start();
        bob.start();
        join_two(at_bob, at_ada, ada);
        at_bob.send_reliable_to("ada", long_text, patience);
        EVENTUALLY((at_bob.put("colour", long_text, gossip::entry_kind::own, 1h), written.is_set()));
        at_bob.remove("colour", gossip::entry_kind::own);
        EVENTUALLY(removed.is_set() && state.is_set() && logged.is_set());
    }

    CHECK(joined.get().name() == "ada");
    CHECK(offered.get().size() == 1 && offered.get()[0].name() == "bob" && !offered.get()[1]);
    CHECK(offered.get().find("bob") && !offered.get().find("ada") && !offered.get().find("cy"));
    const auto &[data, about] = received.get();
    CHECK(data == long_text && about.sender_name() == "bob" && about.is_reliable() && about.is_encrypted() && about.from());
    CHECK(about.pool_id() == 1 && about.received() > 0ns && !about.origin() && about.origin_name().empty());
    CHECK(state.get().first == long_text && state.get().second.name == "bob");
    const gossip::map_entry &entry = written.get();
    CHECK(entry.key() == "colour" && entry.value() == long_text && entry.writer() == "bob" && entry.is_own());
    CHECK(entry.expires() && entry.written_at() > before && removed.get().key() == "colour" && removed.get().value().empty());
    const gossip::record &record = logged.get();
    CHECK(std::strlen(record.message()) > 0 && std::strlen(record.target()) > 0 && record.time() > before);
}

void a_text_can_be_used_as_a_string_view()
{
    auto text = gossip::shared_text::copy_of(long_text);
    text = std::string_view(text).substr(2, 4);
    CHECK(text == "text" && std::string("text") == text && text < long_text.substr(7) && gossip::bytes(text) == "text");
    CHECK(gossip::event().header("id").value_or("none") == "none");
}

void a_text_never_borrows()
{
    std::vector<gossip::shared_text> texts;
    texts.emplace_back(std::string(long_text));
    texts.emplace_back() = std::string(long_text);
    gossip::shared_text swapped;
    gossip::shared_text::copy_of(long_text).swap(swapped);
    CHECK(texts[0] == long_text && texts[1] == long_text && swapped == long_text);
}

// Moves the value into a temporary, which ends at once.
template <class Value> Value &moved_from(Value &value)
{
    (void)Value(std::move(value));
    return value;
}

void a_value_stays_valid_after_a_move()
{
    gossip::node node = open_node("ada");
    gossip::pool pool = node.register_pool(fast_pool(1).set("map_size", 1 << 20).set_meta(long_text));
    node.start();
    pool.put("colour", long_text);
    gossip::member who = pool.members()[0];
    gossip::bytes meta = pool.members()[0].meta();
    gossip::map_entry entry = pool.entries()[0];
    gossip::shared_text text = gossip::shared_text::copy_of(long_text);
    pool.reset();
    node.reset();
    CHECK(moved_from(who).name() == "ada" && moved_from(meta) == long_text);
    CHECK(moved_from(entry).value() == long_text && moved_from(text) == long_text);
}

} // namespace

int main()
{
    start_watchdog();
    elements_outlive_their_lists();
    values_outlive_their_event_and_do_not_keep_a_request_open();
    values_do_not_keep_a_question_open();
    arguments_outlive_their_callback();
    a_text_can_be_used_as_a_string_view();
    a_text_never_borrows();
    a_value_stays_valid_after_a_move();
}
