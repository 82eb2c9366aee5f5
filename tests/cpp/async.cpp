// Asynchronous calls, and the events about senders, suspicions and room for broadcasts.
#include "check.hpp"

namespace {

gossip::event next(const gossip::queue &queue, gossip::event_type type = gossip::event_type::result)
{
    for (gossip::event &event : queue.events(patience))
        if (event.type() == type)
            return std::move(event);
    check_failed(__FILE__, __LINE__, to_string(type));
}

void calls_report_their_results()
{
    const gossip::queue queue(100, 1 << 20), inbox(100, 1 << 20);
    const gossip::node ada_node = open_node("ada"), bob_node = open_node("bob");
    gossip::pool_config config = fast_pool(1);
    config.set("probe_interval_ms", 30s).set("probe_timeout_ms", 500ms).add_key("the first key 12");
    const gossip::pool ada = ada_node.register_pool(config), bob = bob_node.register_pool(config.set_queue(inbox));
    const gossip::listener service = bob_node.listen(0x0101);
    THROWS(gossip::errc::invalid_state, ada.leave_async(patience, queue, 0));
    ada_node.start();
    bob_node.start();

    ada.join_async(bob_node.local_addr().str(), patience, queue, 1);
    CHECK(next(queue).joined().reached() == 1);
    EVENTUALLY(ada.num_members() == 2 && bob.num_members() == 2);
    ada.send_reliable_async("bob", "one", patience, queue, 2);
    CHECK(next(queue).delivery() == gossip::delivery::acknowledged);
    ada.send_best_effort_async("bob", "two", patience, queue, 3);
    CHECK(next(queue).tag() == 3);
    for (const char *text : {"one", "two"})
        CHECK(next(inbox, gossip::event_type::message).data() == text);
    ada.update_node_async("web", patience, queue, 4);
    next(queue).result();
    CHECK(next(inbox, gossip::event_type::update).member().meta() == "web");

    ada.dial_async("bob", 0x0101, patience, queue, 5);
    say(next(queue).take_fd(), "a");
    CHECK(hear(service.accept(patience).fd, 1) == "a");
    say(ada.dial("bob", 0x0101, patience), "b");
    CHECK(hear(service.accept(patience).fd, 1) == "b");
    ada.dial_async(closed_addr(), gossip::native, patience, queue, 6);
    THROWS(gossip::errc::connect, next(queue).take_fd());

    ada.doctor_async("bob", patience, queue, 7);
    CHECK(next(queue).diagnosis().check_count() > 3);
    ada.keyring().add("the next key 456");
    ada.rotate_held_key_async("the next key 456", patience, queue, 8);
    THROWS(gossip::errc::not_migrated, next(queue).migration());
    ada.migrate_async(gossip::migration_kind::key, "the next key 456", patience, queue, 9);
    CHECK(next(queue).migration().members().size() == 2);

    ada.ping_async(closed_addr(), gossip::forever, queue, 10);
    CHECK(queue.cancel(10) && !queue.cancel(10));
    THROWS(gossip::errc::cancelled, next(queue).result());
    ada.leave_async(patience, queue, 11);
    next(queue).result();
    CHECK(next(inbox, gossip::event_type::leave).member().state() == gossip::state::left);
}

void events_reach_queues_and_callbacks()
{
    std::atomic<bool> has_state = false, is_suspect = false, has_room = false;
    gossip::callbacks hooks;
    hooks.merge_remote_state_from = [&](gossip::bytes state, bool, gossip::state_sender sender) {
        has_state = has_state || (state == "cache" && sender.name == "bob" && sender.addr.is_v4());
    };
    hooks.notify_suspect = [&](gossip::member who) { is_suspect = who.name() == "bob"; };
    hooks.notify_broadcast_room = [&] { has_room = true; };
    const gossip::queue queue(1000, 1 << 20);
    const gossip::node ada = open_node("ada"), bob = open_node("bob");
    const gossip::pool called = ada.register_pool(fast_pool(1).set("broadcast_queue_depth", 1).set("broadcast_mode", "plain"), hooks);
    ada.register_pool(fast_pool(2).set_queue(queue).include(gossip::event_type::suspect).leave_out(gossip::event_type::ping_complete));
    ada.start();
    bob.start();
    for (const std::int32_t id : {1, 2}) {
        const gossip::pool other = bob.register_pool(fast_pool(id));
        other.set_local_state("cache");
        join_two(ada.get_pool(id), other, bob);
    }

    const gossip::event state = next(queue, gossip::event_type::remote_state);
    CHECK(has_state && state.state_sender().name == "bob");
    std::error_code ec;
    while (!ec)
        called.broadcast("x", 0ms, ec);
    EVENTUALLY(has_room);
    bob.shutdown(patience);
    CHECK(next(queue, gossip::event_type::suspect).member().name() == "bob");
    EVENTUALLY(is_suspect);
}

void a_loop_releases_an_ignored_question_before_it_waits()
{
    const gossip::queue queue(100, 1 << 20);
    const gossip::node ada = open_node("ada"), bob = open_node("bob");
    gossip::pool_config asking = fast_pool(1);
    asking.set("query_timeout_ms", 1h).set_queue(queue, 0, gossip::ask::local_state);
    for (const gossip::event_type type : {gossip::event_type::join, gossip::event_type::ping_complete})
        asking.leave_out(type);
    ada.register_pool(asking);
    const gossip::pool pool = bob.register_pool(fast_pool(1));
    ada.start();
    bob.start();
    int questions = 0;
    std::thread loop([&] {
        for (const gossip::event &event : queue.events())
            questions += event.type() == gossip::event_type::ask_local_state;
    });

    pool.join(ada.local_addr().str(), patience);

    queue.close();
    loop.join();
    CHECK(questions > 0);
}

} // namespace

int main()
{
    start_watchdog();
    calls_report_their_results();
    events_reach_queues_and_callbacks();
    a_loop_releases_an_ignored_question_before_it_waits();
}
