// A std::stop_token ends every call that blocks, and changes nothing while no stop is requested.
// ctest: standard(23)
#include "check.hpp"

#include <latch>
#include <source_location>

#include <netinet/in.h>

namespace {

using token = std::stop_token;

// Checks that `call` throws `cancelled` after a stop. The stop comes from another thread, usually while the call is blocked.
void is_cancelled(const std::function<void(token)> &call, std::source_location where = std::source_location::current())
{
    std::stop_source stop;
    const std::jthread user([&] {
        std::this_thread::sleep_for(30ms);
        stop.request_stop();
    });
    const auto start = std::chrono::steady_clock::now();
    std::string result = "it has succeeded";
    try {
        call(stop.get_token());
    } catch (const gossip::error &error) {
        if (error.code() == gossip::errc::cancelled && std::chrono::steady_clock::now() - start < patience)
            return;
        result = error.what();
    }
    check_failed(where.file_name(), static_cast<int>(where.line()), ("the call is cancelled at once, but: " + result).c_str());
}

// A port that answers no datagram, and accepts no connection after its backlog is full.
class silent_port {
public:
    silent_port()
    {
        sockaddr_in in = {};
        in.sin_family = AF_INET;
        in.sin_addr.s_addr = htonl(INADDR_LOOPBACK);
        socklen_t length = sizeof in;
        const auto raw = reinterpret_cast<sockaddr *>(&in);
        CHECK(::bind(listening_.get(), raw, length) == 0 && ::getsockname(listening_.get(), raw, &length) == 0);
        CHECK(::listen(listening_.get(), 0) == 0);
        addr = "127.0.0.1:" + std::to_string(ntohs(in.sin_port));
        filling_ = gossip::dial(addr, gossip::native, patience);
        CHECK(readable(listening_.get(), patience));
    }

    std::string addr;

private:
    gossip::unique_fd listening_{::socket(AF_INET, SOCK_STREAM, 0)}, filling_;
};

gossip::pool_config patient_pool()
{
    gossip::pool_config config = fast_pool(1);
    config.set("probe_interval", 120s).set("probe_timeout", 60s).set("tcp_timeout", 60s);
    return config;
}

void a_stop_ends_a_wait_for_an_item_without_an_exception()
{
    const gossip::node node = open_node("ada");
    const gossip::queue queue(10, 1 << 20);
    const gossip::listener listener = node.listen(7);
    const gossip::packets packets = node.packets();
    node.start();

    const auto throw_code = [](const auto &wait) {
        return [wait](token stop) {
            std::error_code code;
            wait(stop, code);
            throw gossip::error(gossip::failure(code.value()));
        };
    };
    char buffer[8];
    gossip::address from;
    is_cancelled(throw_code([&](token stop, std::error_code &code) { queue.poll(stop, code); }));
    is_cancelled(throw_code([&](token stop, std::error_code &code) { queue.poll_batch(8, {1h, stop}, code); }));
    is_cancelled(throw_code([&](token stop, std::error_code &code) { listener.accept(stop, gossip::blocking, code); }));
    is_cancelled(throw_code([&](token stop, std::error_code &code) { packets.recv(stop, code); }));
    is_cancelled(throw_code([&](token stop, std::error_code &code) { packets.recv_into(buffer, sizeof buffer, from, stop, code); }));

    // The destructors stop these loops, and leave their objects open.
    std::atomic<int> accepted{0};
    {
        const std::jthread reading([&](token stop) {
            for (const gossip::event &event : queue.events(stop))
                CHECK(!event);
        });
        const std::jthread accepting([&](token stop) {
            while (listener.accept(stop))
                accepted++;
        });
        const gossip::unique_fd client = gossip::dial(node.local_addr().str(), 7, patience);
        EVENTUALLY(accepted == 1);
    }

    // A stop comes before a pending item, which stays for the next call.
    const gossip::unique_fd client = gossip::dial(node.local_addr().str(), 7, patience);
    EVENTUALLY(listener.stats().pending == 1);
    std::stop_source stopped;
    stopped.request_stop();
    CHECK(!listener.accept(stopped.get_token()) && listener.accept(0ms));
}

void a_stop_ends_a_wait_for_the_network()
{
    const silent_port silent;
    const gossip::node node = open_node("ada");
    const gossip::pool pool = node.register_pool(patient_pool());
    const gossip::queue unread(10, 1 << 20);
    node.start();
    pool.serve("mute", unread);
    const gossip::member me = pool.local_node();

    is_cancelled([&](token stop) { pool.join(silent.addr, stop); });
    is_cancelled([&](token stop) { pool.ping_to(silent.addr, stop); });
    is_cancelled([&](token stop) { pool.send_reliable_to(silent.addr, "hi", stop); });
    is_cancelled([&](token stop) { pool.doctor(silent.addr, {1h, stop}); });
    is_cancelled([&](token stop) { pool.dial(silent.addr, 7, stop); });
    is_cancelled([&](token stop) { gossip::dial(silent.addr, 7, stop); });
    is_cancelled([&](token stop) { pool.call("mute", "hi", stop); });
    is_cancelled([&](token stop) { pool.call("mute", "key", "hi", {1h, stop}); });
    is_cancelled([&](token stop) { pool.request("ada", "mute", "hi", stop); });
    is_cancelled([&](token stop) { pool.request(me, "mute", "hi", stop); });
    is_cancelled([&](token stop) { pool.request_first({me}, "mute", "hi", stop); });
    is_cancelled([&](token stop) { pool.request_all({me}, "mute", "hi", stop); });
}

void a_stop_ends_a_wait_for_the_join()
{
    const silent_port silent;
    const gossip::node node = open_node("ada");
    const gossip::pool pool = node.register_pool(patient_pool().set("seeds", silent.addr).set("min_members", 2));
    const gossip::queue queue(10, 1 << 20);
    node.start();

    // These two wait for at most a few seconds, so the stop is requested in advance.
    std::stop_source stopped;
    stopped.request_stop();
    THROWS(gossip::errc::cancelled, (void)pool.subscribe("news", queue, 0, stopped.get_token()));
    THROWS(gossip::errc::cancelled, pool.publish("news", "", stopped.get_token()));
    is_cancelled([&](token stop) { pool.wait_ready(stop); });
    is_cancelled([](token stop) { gossip::connected_pool("shop", {{"bind_port", "0"}, {"min_members", "2"}}, stop); });
}

void a_stop_ends_a_wait_for_a_handler_or_a_callback()
{
    std::atomic<int> running{0};
    std::latch may_return(1);
    const auto hang = [&] {
        running++;
        may_return.wait();
    };
    gossip::callbacks hooks;
    hooks.notify_join = [&](gossip::member) { hang(); };
    const gossip::node node = open_node("ada");
    const gossip::pool pool = node.register_pool(patient_pool(), hooks);
    node.start();
    gossip::connected_pool worker("shop", {{"bind_port", "0"}}, patience);
    const gossip::queue results(10, 1 << 20);
    gossip::server server = pool.serve("hang", [&](gossip::event &) { hang(); });
    const gossip::server other = worker.serve("hang", [&](gossip::event &) { hang(); });
    pool.request_async("ada", "hang", "", 1h, results, 0);
    worker.call_async("hang", "", 1h, results, 0);
    EVENTUALLY(running == 3);

    is_cancelled([&](token stop) { worker.disconnect(stop); });
    is_cancelled([&](token stop) { pool.leave(stop); });
    is_cancelled([&](token stop) { node.leave(stop); });
    is_cancelled([&](token stop) { server.stop(stop); });
    THROWS(gossip::errc::timeout, server.stop(1ms));
    is_cancelled([&](token stop) { pool.shutdown(stop); });
    is_cancelled([&](token stop) { node.shutdown(stop); });

    CHECK(server);
    may_return.count_down();
    const std::stop_source unused;
    server.stop(unused.get_token());
    node.shutdown(unused.get_token());
    CHECK(!server);
}

void without_a_stop_calls_end_as_usual()
{
    const gossip::node node = open_node("ada");
    const gossip::pool pool = node.register_pool(patient_pool());
    const gossip::listener listener = node.listen(7);
    const gossip::queue queue(10, 1 << 20);
    node.start();
    const gossip::server echo = pool.serve("echo", [](gossip::bytes data, gossip::message) { return data; });
    std::stop_source source;
    const token stop = source.get_token();
    std::error_code code;
    gossip::failure why;

    CHECK(pool.call("echo", "hi", {patience, stop}).data == "hi" && pool.call("echo", "hi", token()).data == "hi");
    const auto start = std::chrono::steady_clock::now();
    CHECK(!queue.poll({50ms, stop}, code) && code == gossip::errc::timeout && std::chrono::steady_clock::now() - start >= 50ms);
    CHECK(!queue.poll({0ms, stop}, code) && code == gossip::errc::again);
    const gossip::unique_fd client = gossip::dial(node.local_addr().str(), 7, stop);
    say(client, "ping");
    CHECK(hear(listener.accept(stop).fd, 4) == "ping");
    CHECK(!gossip::dial(closed_addr(), 7, stop, gossip::blocking, {code, why}) && why.os_errno() == ECONNREFUSED);

    // A token affects only its own call, and an interrupt around that call counts again afterwards.
    source.request_stop();
    THROWS(gossip::errc::cancelled, pool.call("nobody", "", stop));
    CHECK(pool.call("echo", "hi", patience).data == "hi");
    const gossip::interrupt outer;
    outer.during([&] {
        THROWS(gossip::errc::cancelled, pool.call("nobody", "", stop));
        outer.raise();
        THROWS(gossip::errc::cancelled, pool.call("nobody", "", patience));
    });
}

// An asynchronous call would ignore a token, so it accepts none.
static_assert(!std::is_convertible_v<token, gossip::time_limit> && !std::is_convertible_v<gossip::wait_limit, gossip::time_limit>);

} // namespace

int main()
{
    start_watchdog();
    a_stop_ends_a_wait_for_an_item_without_an_exception();
    a_stop_ends_a_wait_for_the_network();
    a_stop_ends_a_wait_for_the_join();
    a_stop_ends_a_wait_for_a_handler_or_a_callback();
    without_a_stop_calls_end_as_usual();
}
