// A service in C++23 with asio's coroutines. Its copies share a list of prices, and count the views of each item.
// It authenticates no client.
//
//     c++ -std=c++23 service.cpp $(pkg-config --cflags --libs gossip) -pthread -o service
//     ./service &                                  # start several; docs/start/production.md has the variables for several hosts
//     echo set tea 3.50 | nc -N 127.0.0.1 7946     # writes to the shared map
//     echo price tea | nc -N 127.0.0.1 7946        # reads this copy's map
//     echo view tea | nc -N 127.0.0.1 7946         # calls the copy that counts the views of tea
//     echo copies | nc -N 127.0.0.1 7946           # lists the copies that take calls
//     curl 127.0.0.1:7946/readyz                   # 200 while it is ready and isn't stopping, and otherwise 503
//
// Clients, probes and gossip all use one port. The counts are in memory, so an item's count starts again when another
// copy becomes its owner. After SIGTERM the service goes on for 5 seconds, or as many as its argument says. Allow it 30 s to stop.
#include <asio.hpp>
#include <gossip/gossip.hpp>

#include <charconv>
#include <csignal>
#include <format>
#include <map>
#include <print>
#include <ranges>
#include <set>

using namespace std::chrono_literals;
using asio::awaitable;
using asio::use_awaitable;
using asio::ip::tcp;

namespace {

constexpr auto client_timeout = 10s; // for a client to send a request, and again to read the response
constexpr auto call_timeout = 3s;
constexpr auto leave_timeout = 5s;
constexpr std::size_t longest_request = 8192;
constexpr std::size_t most_clients = 512; // The other members need file descriptors too.
constexpr std::size_t batch = 64;         // events or connections in one turn, so that they don't starve the clients

// Runs a coroutine in the background. Its exception ends the program.
void spawn(asio::io_context &io, awaitable<void> task)
{
    asio::co_spawn(io, std::move(task), [](std::exception_ptr failure) {
        if (failure)
            std::rethrow_exception(failure);
    });
}

// Lets one coroutine wait for another.
class notice {
public:
    explicit notice(asio::io_context &io) : timer_(io, asio::steady_timer::time_point::max()) {}

    void notify() { timer_.cancel(); }

    awaitable<void> wait()
    {
        asio::error_code cancelled;
        co_await timer_.async_wait(asio::redirect_error(use_awaitable, cancelled));
    }

private:
    asio::steady_timer timer_;
};

// Makes the `_async` functions of a pool awaitable. Each call gets a tag, by which its result finds its coroutine.
class async_calls {
public:
    explicit async_calls(asio::io_context &io) : io_(io) {}

    // Calls `start(tag)`, and returns the event with the result.
    awaitable<gossip::event> run(std::function<void(std::uint64_t)> start)
    {
        const std::uint64_t tag = next_tag_++;
        start(tag);
        call &mine = calls_.emplace(tag, call{notice(io_), {}}).first->second;
        co_await mine.finished.wait();
        co_return std::move(calls_.extract(tag).mapped().result);
    }

    void finish(gossip::event result)
    {
        call &waiting = calls_.at(result.tag());
        waiting.result = std::move(result);
        waiting.finished.notify();
    }

private:
    struct call {
        notice finished;
        gossip::event result;
    };

    asio::io_context &io_;
    std::map<std::uint64_t, call> calls_;
    std::uint64_t next_tag_ = 1;
};

// A connection whose reads and writes fail if the peer is too slow.
class client : public std::enable_shared_from_this<client> {
public:
    client(asio::io_context &io, gossip::connection accepted)
        : socket_(io, accepted.peer.is_v6() ? tcp::v6() : tcp::v4(), accepted.fd.release()), deadline_(io)
    {
    }

    // Returns the text before `end`.
    awaitable<std::string> read_until(std::string_view end)
    {
        restart_deadline();
        const std::size_t size =
            co_await asio::async_read_until(socket_, asio::dynamic_buffer(unread_, longest_request), end, use_awaitable);
        std::string text = unread_.substr(0, size - end.size());
        unread_.erase(0, size);
        co_return text;
    }

    awaitable<void> write(std::string text)
    {
        restart_deadline();
        co_await asio::async_write(socket_, asio::buffer(text), use_awaitable);
    }

    // Ends a wait for the next request. The client still gets the response to a running one.
    void stop_reading()
    {
        asio::error_code already_closed;
        socket_.shutdown(tcp::socket::shutdown_receive, already_closed);
    }

private:
    void restart_deadline()
    {
        deadline_.expires_after(client_timeout);
        deadline_.async_wait([weak = weak_from_this()](asio::error_code cancelled) {
            if (const auto self = weak.lock(); self && !cancelled)
                self->socket_.close();
        });
    }

    tcp::socket socket_;
    asio::steady_timer deadline_;
    std::string unread_;
};

class service {
public:
    // With the timeout 0s, the pool becomes ready in the background, so the probe can say why it isn't ready yet.
    explicit service(asio::io_context &io)
        : io_(io), calls_(io), client_ended_(io), events_(10000, 64 << 20), pool_("example", {}, events_, 0s),
          probes_(pool_.own_node()->listen_prefix("GET ")), commands_(pool_.own_node()->listen_tcp())
    {
        pool_.serve("views", events_);
        spawn(io_, handle_events());
        spawn(io_, accept_clients(probes_, &service::answer_probe));
        spawn(io_, accept_clients(commands_, &service::answer_commands));
        spawn(io_, report_readiness());
        std::println("listening at {}", pool_.own_node()->local_addr());
    }

    // Stops in the order that docs/guides/start-and-stop.md explains.
    awaitable<void> stop(std::chrono::seconds drain)
    {
        // Fail the probe, but keep serving until the load balancers have noticed.
        is_stopping_ = true;
        std::println("stopping");
        asio::steady_timer draining(io_, drain);
        co_await draining.async_wait(use_awaitable);

        // Finish the running requests, which still need the pool.
        is_closed_ = true;
        probes_.close();
        commands_.close();
        for (const auto &each : clients_)
            each->stop_reading();
        while (!clients_.empty())
            co_await client_ended_.wait();

        // The loop must keep answering the other copies during the leave. If the leave fails, `disconnect` tries again.
        co_await calls_.run([this](std::uint64_t tag) { pool_.leave_async(leave_timeout, events_, tag); });
    }

    // Call it after the loop has ended. It throws if writes may be lost.
    void disconnect() { pool_.disconnect(leave_timeout); }

private:
    using protocol = awaitable<void> (service::*)(client &);

    awaitable<void> handle_events()
    {
        asio::posix::stream_descriptor ready(io_, events_.watch_fd().release());
        for (;;) {
            co_await ready.async_wait(ready.wait_read, use_awaitable);
            for (gossip::event &event : events_.poll_batch(batch, 0ms))
                handle(std::move(event));
        }
    }

    void handle(gossip::event event)
    {
        switch (event.type()) {
        case gossip::event_type::result:
            calls_.finish(std::move(event));
            break;
        case gossip::event_type::request:
            event.reply(std::to_string(++views_[event.data().str()]));
            break;
        case gossip::event_type::join:
        case gossip::event_type::leave:
            std::println("{} at {} is now {}", event.member(), event.member().addr(), event.member().state());
            break;
        default:
            break;
        }
    }

    awaitable<void> report_readiness()
    {
        for (;;) {
            const gossip::event result = co_await calls_.run([this](std::uint64_t tag) { pool_.wait_ready_async(15s, events_, tag); });
            if (is_stopping_)
                co_return;
            if (result.readiness() != gossip::readiness::incomplete)
                break;
            std::println("not ready: {}", pool_.why_not_ready());
        }
        std::println("ready");
    }

    awaitable<void> accept_clients(const gossip::listener &listener, protocol answer)
    {
        asio::posix::stream_descriptor ready(io_, listener.watch_fd().release());
        while (!is_closed_) {
            for (std::size_t i = 0; i < batch; i++) {
                gossip::connection accepted = listener.accept(0ms, gossip::nonblocking);
                if (!accepted)
                    break;
                if (clients_.size() < most_clients) {
                    const auto added = clients_.insert(std::make_shared<client>(io_, std::move(accepted))).first;
                    spawn(io_, serve(*added, answer));
                }
            }
            co_await ready.async_wait(ready.wait_read, use_awaitable);
        }
    }

    awaitable<void> serve(std::shared_ptr<client> peer, protocol answer)
    {
        try {
            co_await (this->*answer)(*peer);
        } catch (const asio::system_error &) {
            // The client has gone, was too slow, or has sent too much.
        }
        clients_.erase(peer);
        client_ended_.notify();
    }

    // This is just enough HTTP for a probe.
    awaitable<void> answer_probe(client &peer)
    {
        const std::string request = co_await peer.read_until("\r\n\r\n");
        const std::string why = is_stopping_ ? "stopping" : pool_.why_not_ready();
        std::string status = "200 OK", body = "ready\n";
        if (!request.starts_with("GET /readyz ")) {
            status = "404 Not Found";
            body = "try /readyz\n";
        } else if (!why.empty()) {
            status = "503 Service Unavailable";
            body = why + "\n";
        }
        co_await peer.write(std::format("HTTP/1.1 {}\r\nContent-Length: {}\r\nConnection: close\r\n\r\n{}", status, body.size(), body));
    }

    // Our own protocol: each request and each response is one line.
    awaitable<void> answer_commands(client &peer)
    {
        do {
            std::string line = co_await peer.read_until("\n");
            if (line.ends_with('\r'))
                line.pop_back();
            std::string response;
            try {
                response = co_await execute(line | std::views::split(' ') | std::ranges::to<std::vector<std::string>>());
            } catch (const gossip::error &error) {
                response = std::format("error: {}", error);
            }
            co_await peer.write(response + "\n");
        } while (!is_closed_);
    }

    // Until the pool is ready, the functions of the map throw, so no client mistakes an item for an unknown one.
    awaitable<std::string> execute(std::vector<std::string> words)
    {
        if (words.size() == 1 && words[0] == "copies")
            co_return std::format("{}", pool_.servers("views"));
        if (words.size() == 3 && words[0] == "set") {
            pool_.put("price/" + words[1], words[2]); // With a map file, this can wait up to 250 ms for the disk.
            co_return "ok";
        }
        if (words.size() != 2 || (words[0] != "price" && words[0] != "view"))
            co_return "error: send set ITEM PRICE, price ITEM, view ITEM or copies";

        const std::string &item = words[1];
        const std::optional<std::string> price = pool_.get("price/" + item);
        if (!price)
            co_return "error: unknown item";
        if (words[0] == "price")
            co_return *price;

        // The item is also the routing key, so all copies call the same one.
        const gossip::event reply =
            co_await calls_.run([&](std::uint64_t tag) { pool_.call_async("views", item, item, call_timeout, events_, tag); });
        reply.result();
        co_return std::format("{} counted by {}", reply.data().text(), reply.member());
    }

    asio::io_context &io_;
    async_calls calls_;
    std::map<std::string, std::uint64_t> views_;
    std::set<std::shared_ptr<client>> clients_;
    notice client_ended_;
    bool is_stopping_ = false, is_closed_ = false;
    gossip::queue events_;
    gossip::connected_pool pool_;
    gossip::listener probes_, commands_;
};

awaitable<void> stop_on_signal(asio::io_context &io, asio::signal_set &signals, service &running, std::chrono::seconds drain)
{
    co_await signals.async_wait(use_awaitable);
    co_await running.stop(drain);
    io.stop();
}

std::chrono::seconds drain_time(int argc, char **argv)
{
    const std::string_view text = argc == 2 ? argv[1] : "5";
    std::uint16_t seconds = 0;
    const auto [end, problem] = std::from_chars(text.data(), text.data() + text.size(), seconds);
    if (argc > 2 || problem != std::errc() || end != text.data() + text.size())
        throw std::invalid_argument("usage: service [SECONDS]");
    return std::chrono::seconds(seconds);
}

} // namespace

int main(int argc, char **argv)
try {
    const std::chrono::seconds drain = drain_time(argc, argv);
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    asio::io_context io;
    asio::signal_set signals(io, SIGINT, SIGTERM); // While it exists, a repeated signal has no effect.
    service running(io);
    spawn(io, stop_on_signal(io, signals, running, drain));
    io.run();
    running.disconnect();
} catch (const std::exception &error) {
    std::println(stderr, "{}", error.what());
    return 1;
}
