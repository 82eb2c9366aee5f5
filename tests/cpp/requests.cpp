// Requests: both forms of handler, the life of a server, and serving in an event loop.
#include "check.hpp"

#include <future>
#include <stdexcept>

namespace {

// A configuration in which a busy machine makes no member fail.
gossip::pool_config patient_pool()
{
    gossip::pool_config config = fast_pool(1);
    config.set("probe_interval_ms", 30s).set("probe_timeout_ms", 15s).add_key("a key of sixteen");
    return config;
}

std::string greet(gossip::bytes data, gossip::message about)
{
    if (data == "throw")
        throw std::runtime_error("out of greetings");
    if (data == "large")
        return std::string(GOSSIP_REQUEST_MAX + 1, 'x');
    return data.str() + ", " + std::string(about.sender_name());
}

void a_handler_returns_the_reply_or_throws(const gossip::pool &ada, const gossip::pool &bob)
{
    gossip::server server = bob.serve("greet", greet);
    const gossip::bytes reply = ada.request("bob", "greet", "hello", patience);
    CHECK(reply == "hello, ada");
    CHECK(bob.request(bob.local_node(), "greet", "hi", patience) == "hi, bob");

    std::error_code code;
    gossip::failure why;
    for (const auto &[data, reason] : {std::pair("throw", "out of greetings"), std::pair("large", "1 MiB")}) {
        CHECK(ada.request("bob", "greet", data, patience, {code, why}).empty());
        CHECK(code == gossip::errc::request_failed && std::strstr(why.message(), reason) != nullptr);
    }
    THROWS(gossip::errc::invalid_state, (void)bob.serve("greet", greet));
    CHECK(!bob.serve("other", greet, {1, 0}, code) && code == gossip::errc::invalid_arg);
    THROWS(gossip::errc::invalid_arg, ada.request("bob", std::string_view("a\0b", 3), "", patience));

    // The assignment stops the first server.
    server = bob.serve("count", [count = std::make_unique<int>(0)](gossip::bytes, gossip::message) { return std::to_string(++*count); });
    THROWS(gossip::errc::not_taken, ada.request("bob", "greet", "hello", patience));
    CHECK(ada.request("bob", "count", "", patience) == "1");
    server.stop();
    CHECK(!server && bob.serve("count", greet));
}

void a_handler_of_the_event_returns_the_reply_unless_it_has_answered(const gossip::pool &ada, const gossip::pool &bob)
{
    std::promise<gossip::event> kept;
    const gossip::server server = bob.serve("event", [&](gossip::event &request) -> std::optional<std::string> {
        const std::string data = request.data().str();
        if (data == "reply")
            request.reply("replied");
        if (data == "decline")
            request.decline();
        if (data == "move")
            kept.set_value(std::move(request));
        return data == "nothing" ? std::nullopt : std::optional("returned " + data);
    });
    CHECK(ada.request("bob", "event", "it", patience) == "returned it");
    CHECK(ada.request("bob", "event", "reply", patience) == "replied");
    THROWS(gossip::errc::not_taken, ada.request("bob", "event", "decline", patience));
    THROWS(gossip::errc::request_failed, ada.request("bob", "event", "nothing", patience));
    const gossip::queue results(1, 1);
    ada.request_async("bob", "event", "move", patience, results, 0);
    // The server has one thread, so the handler of the moved request has returned after this call.
    ada.request("bob", "event", "next", patience);
    kept.get_future().get().reply("later");
    CHECK(results.poll(patience).data() == "later");

    const gossip::server view = bob.serve("view", [](const gossip::event &request) { return request.data(); });
    const gossip::server null = bob.serve("null", [](gossip::event &) -> const char * { return nullptr; });
    const gossip::server flag = bob.serve("flag", [](gossip::event &request) { return request.reply("own"), true; });
    CHECK(ada.request("bob", "view", "same", patience) == "same" && ada.request("bob", "flag", "", patience) == "own");
    THROWS(gossip::errc::request_failed, ada.request("bob", "null", "", patience));
}

void a_handler_may_answer_later(const gossip::pool &ada, const gossip::pool &bob)
{
    const gossip::queue results(10, 1 << 20);
    std::promise<gossip::event> kept;
    gossip::server server = bob.serve("later", [&](gossip::event &request) { kept.set_value(std::move(request)); }, {1, 1});

    ada.request_async("bob", "later", "first", patience, results, 5);
    const gossip::event request = kept.get_future().get();
    THROWS(gossip::errc::not_taken, ada.request("bob", "later", "above the limit", patience));
    server.stop();
    request.reply("done");

    const gossip::event result = results.poll(patience);
    result.result();
    CHECK(result.tag() == 5 && result.data() == "done");
}

void threads_run_at_once_and_stopping_waits_for_them(const gossip::pool &ada, const gossip::pool &bob)
{
    const gossip::queue results(10, 1 << 20);
    std::atomic<int> begun{0}, ended{0};
    {
        const auto meet = [&](gossip::bytes, gossip::message) {
            begun++;
            EVENTUALLY(begun == 3);
            ended++;
            return "met";
        };
        const gossip::server server = bob.serve("meet", meet, {10, 2});
        for (std::uint64_t tag = 0; tag < 2; tag++)
            ada.request_async("bob", "meet", "", patience, results, tag);
        EVENTUALLY(begun == 2);
        begun++;
    }
    CHECK(ended == 2);
    for (int i = 0; i < 2; i++)
        CHECK(results.poll(patience).data() == "met");
}

void a_handler_may_stop_its_own_server(const gossip::pool &ada, const gossip::pool &bob)
{
    auto captured = std::make_shared<std::string>("stopped");
    const std::weak_ptr<std::string> watched = captured;
    std::promise<gossip::server> own;
    own.set_value(bob.serve("stop", [server = own.get_future(), text = std::move(captured)](gossip::bytes, gossip::message) mutable {
        server.get().stop();
        return *text;
    }));

    CHECK(ada.request("bob", "stop", "", patience) == "stopped");
    EVENTUALLY(watched.expired());
}

void an_event_loop_serves_from_its_queue(const gossip::pool &ada, const gossip::pool &bob)
{
    const gossip::queue events(10, 1 << 20);
    bob.serve("loop", events, 3);
    ada.request_async("bob", "loop", "question", patience, events, 4);

    const gossip::event request = events.poll(patience);
    CHECK(request.type() == gossip::event_type::request && request.tag() == 3);
    CHECK(request.topic() == "loop" && request.data() == "question" && request.deadline() > 0ms);
    request.reply(gossip::verdict::reject, "no");
    THROWS(gossip::errc::request_failed, events.poll(patience).result());

    bob.stop_serving("loop");
    THROWS(gossip::errc::not_taken, ada.request("bob", "loop", "", patience));
    THROWS(gossip::errc::null_arg, bob.serve("loop", gossip::queue()));
}

void a_declined_request_goes_to_the_next_member(const gossip::pool &ada, const gossip::pool &bob)
{
    const gossip::server busy = ada.serve("first", [](gossip::event &request) { request.decline(); });
    const gossip::server willing = bob.serve("first", greet);
    const std::vector<gossip::member> members{ada.local_node(), bob.local_node()};

    const auto [member, reply] = ada.request_first(members, "first", "hello", patience);
    CHECK(member.name() == "bob" && reply == "hello, ada");
    std::error_code code;
    CHECK(ada.request_first(members, "first", "throw", patience, code).member.name() == "bob" && code == gossip::errc::request_failed);
    const gossip::queue results(1, 1);
    ada.request_first_async(members, "first", "hi", patience, results, 0);
    CHECK(results.poll(patience).member().name() == "bob");
}

void a_refusal_has_its_reason_as_a_value(const gossip::pool &ada, const gossip::pool &bob)
{
    const gossip::server busy = bob.serve("busy", [](gossip::event &request) { request.decline(); });
    const gossip::queue results(1, 1);
    std::error_code code;
    gossip::failure why;
    ada.request_async("bob", "busy", "", patience, results, 0);
    results.poll(patience).result({code, why});
    CHECK(why.refusal() == gossip::refusal::declined);
    ada.request(gossip::member(), "busy", "", patience, {code, why});
    CHECK(why.refusal() == gossip::refusal::no_member);
    ada.send_reliable_to("bob", "", patience, {code, why});
    CHECK(why.refusal() == gossip::refusal::unheard);
    ada.request("bob", "", "", patience, {code, why});
    CHECK(why && why.refusal() == gossip::refusal::none);
}

void an_empty_member_takes_no_request(const gossip::pool &ada, const gossip::pool &bob)
{
    const gossip::server server = bob.serve("greet", greet);
    const gossip::member gone, here = bob.local_node();
    THROWS(gossip::errc::not_taken, ada.request(gone, "greet", "hi", patience));
    std::error_code code;
    CHECK(!ada.request_first({gone, gone}, "greet", "hi", patience, code).member && code == gossip::errc::not_taken);
    CHECK(ada.request_first({gone, ada.local_node(), gone, here}, "greet", "hi", patience).member.name() == "bob");

    const gossip::queue results(1, 1);
    ada.request_first_async({gone, here}, "greet", "hi", patience, results, 0);
    CHECK(results.poll(patience).data() == "hi, ada");
    ada.request_first_async({gone}, "greet", "hi", patience, results, 0);
    THROWS(gossip::errc::not_taken, results.poll(patience).result());
}

void a_late_reply_sets_its_code_but_does_not_throw(const gossip::pool &bob)
{
    const gossip::queue queue(10, 1);
    bob.serve("late", queue);
    const auto expired = [&] {
        gossip::event request;
        // On a busy machine, a request may expire before it is read.
        while (request.type() != gossip::event_type::request) {
            bob.request_async("bob", "late", "", 50ms, queue, 0);
            request = queue.poll(patience);
        }
        CHECK(queue.poll(patience).type() == gossip::event_type::result);
        EVENTUALLY(request.deadline() == 0ms);
        return request;
    };
    std::error_code code;
    gossip::failure why;
    expired().reply("too late");
    expired().reply(gossip::verdict::reject);
    expired().reply("too late", code);
    CHECK(code == gossip::errc::timeout);
    expired().reply(gossip::verdict::reject, "too late", {code, why});
    CHECK(why.code() == gossip::errc::timeout);
}

} // namespace

int main()
{
    start_watchdog();
    gossip::server outliving;
    const gossip::node ada_node = open_node("ada"), bob_node = open_node("bob");
    const gossip::pool ada = ada_node.register_pool(patient_pool()), bob = bob_node.register_pool(patient_pool());
    outliving = bob.serve("early", greet);
    ada_node.start();
    bob_node.start();
    join_two(ada, bob, bob_node);
    CHECK(ada.request("bob", "early", "hello", patience) == "hello, ada");

    a_handler_returns_the_reply_or_throws(ada, bob);
    a_handler_of_the_event_returns_the_reply_unless_it_has_answered(ada, bob);
    a_handler_may_answer_later(ada, bob);
    a_declined_request_goes_to_the_next_member(ada, bob);
    a_refusal_has_its_reason_as_a_value(ada, bob);
    an_empty_member_takes_no_request(ada, bob);
    a_late_reply_sets_its_code_but_does_not_throw(bob);
    threads_run_at_once_and_stopping_waits_for_them(ada, bob);
    a_handler_may_stop_its_own_server(ada, bob);
    an_event_loop_serves_from_its_queue(ada, bob);
}
