// A cache whose keys are divided among its copies, with one thread for each connection.
//
//     ./sharded_cache ada                       prints its address
//     ./sharded_cache bob 127.0.0.1:PORT        further copies, also of examples/python/sharded_cache.py
//     printf 'SET colour blue\nGET colour\n' | nc -N 127.0.0.1 PORT
//
// Any copy forwards a request to the key's owner. The response starts with the name of the copy that
// served it. Only the owner stores a value: while it doesn't respond, GET misses, and SET fails and
// may or may not have taken effect. During a network partition each side has its own owners, so a
// client may get an older value until that expires.
//
// The copies encrypt their traffic with the 16, 24 or 32 characters in the variable CACHE_KEY. Clients aren't authenticated.
#include <gossip/gossip.hpp>

#include <algorithm>
#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <functional>
#include <map>
#include <mutex>
#include <optional>
#include <print>
#include <set>
#include <thread>

#include <sys/socket.h>

using namespace std::chrono_literals;

namespace {

using steady = std::chrono::steady_clock;

// The members that serve this topic own the keys. An agent that joins to look at the cluster owns none.
constexpr std::string_view topic = "cache";
// How long an owner has to respond.
constexpr auto response_timeout = 500ms;
constexpr auto ttl = 60s;
constexpr std::size_t most_values = 10000;
constexpr std::size_t longest_line = 65536;

// A blocking connection that carries lines.
class lines {
public:
    explicit lines(gossip::unique_fd fd) : fd_(std::move(fd)) {}

    int fd() const { return fd_.get(); }

    bool write(std::string line)
    {
        line += '\n';
        for (std::string_view rest = line; !rest.empty();) {
            const ssize_t sent = ::send(fd(), rest.data(), rest.size(), MSG_NOSIGNAL);
            if (sent < 0 && errno != EINTR)
                return false;
            if (sent > 0)
                rest.remove_prefix(static_cast<std::size_t>(sent));
        }
        return true;
    }

    std::optional<std::string> read()
    {
        std::size_t end = buffer_.find('\n');
        while (end == std::string::npos && buffer_.size() <= longest_line) {
            char data[4096];
            const ssize_t size = ::recv(fd(), data, sizeof data, 0);
            if (size < 0 && errno == EINTR)
                continue;
            if (size <= 0)
                return std::nullopt;
            const std::size_t searched = buffer_.size();
            buffer_.append(data, static_cast<std::size_t>(size));
            end = buffer_.find('\n', searched);
        }
        if (end > longest_line)
            return std::nullopt;
        std::string line = buffer_.substr(0, end);
        buffer_.erase(0, end + 1);
        return line;
    }

private:
    gossip::unique_fd fd_;
    std::string buffer_;
};

// Removes the first word and the space after it, and returns the word.
std::string take_word(std::string_view &text)
{
    const std::string word(text.substr(0, text.find(' ')));
    text.remove_prefix(std::min(text.size(), word.size() + 1));
    return word;
}

// The values of this copy.
class shard {
public:
    shard(std::string name, const gossip::pool &pool) : name_(std::move(name)), pool_(pool) {}

    bool owns(const std::string &key) const
    {
        const gossip::members servers = pool_.servers(topic);
        const std::vector<gossip::member> owners = gossip::owners(key, servers, 1);
        return !owners.empty() && owners[0].name() == name_;
    }

    std::string respond(std::string_view request)
    {
        const auto spaces = std::count(request.begin(), request.end(), ' ');
        const std::string command = take_word(request);
        const std::string key = take_word(request);
        const std::lock_guard<std::mutex> lock(mutex_);
        if (command == "SET" && spaces >= 2) {
            // The owner would never learn of this value, and would go on serving its own.
            if (!owns(key))
                return name_ + " ERROR the owner is unavailable";
            if (values_.size() == most_values && !values_.contains(key))
                values_.erase(values_.begin());
            values_[key] = {std::string(request), steady::now() + ttl};
            return name_ + " OK";
        }
        if (command == "GET" && spaces == 1) {
            const auto found = values_.find(key);
            if (found == values_.end() || found->second.expiry <= steady::now() || !owns(key))
                return name_ + " MISS";
            return name_ + " VALUE " + found->second.value;
        }
        return name_ + " ERROR send GET key, or SET key value";
    }

    void keep_if(const std::function<bool(const std::string &)> &is_kept)
    {
        const std::lock_guard<std::mutex> lock(mutex_);
        for (auto at = values_.begin(); at != values_.end();)
            at = is_kept(at->first) ? std::next(at) : values_.erase(at);
    }

private:
    struct entry {
        std::string value;
        steady::time_point expiry;
    };

    const std::string name_;
    const gossip::pool &pool_;
    std::mutex mutex_;
    std::map<std::string, entry> values_;
};

// Sends each request to the owner of its key.
class router {
public:
    router(const gossip::pool &pool, shard &own) : pool_(pool), shard_(own) {}

    std::string respond(std::string_view request)
    {
        std::string_view words = request;
        take_word(words);
        const std::string key = take_word(words);
        // While the owner is silent, the next copy responds. It stores nothing, so the key keeps a single writer.
        std::error_code failed;
        const gossip::first_reply reply = pool_.call(topic, key, request, response_timeout, failed);
        return failed ? shard_.respond(request) : reply.data.str();
    }

    // Drops the values that another copy may replace. They would be outdated if their keys came back.
    void follow(const gossip::event &event)
    {
        switch (event.type()) {
        case gossip::event_type::declared_dead:
            shard_.keep_if([](const std::string &) { return false; });
            std::println("declared dead: dropped all values");
            break;
        case gossip::event_type::servers:
            shard_.keep_if([this](const std::string &key) { return shard_.owns(key); });
            break;
        default:
            break;
        }
    }

private:
    const gossip::pool &pool_;
    shard &shard_;
};

// Responds to each line on the connections of a listener.
class line_server {
public:
    line_server(gossip::listener listener, std::function<std::string(std::string_view)> respond)
        : listener_(std::move(listener)), respond_(std::move(respond)), accepting_([this] { accept_all(); })
    {
    }

    ~line_server()
    {
        listener_.close();
        if (accepting_.joinable())
            accepting_.join();
        std::unique_lock<std::mutex> lock(mutex_);
        for (const int fd : open_)
            ::shutdown(fd, SHUT_RDWR);
        ended_.wait(lock, [this] { return open_.empty(); });
    }

    // Stops accepting, and waits for the clients to finish.
    void drain(std::chrono::seconds timeout)
    {
        listener_.close();
        accepting_.join();
        std::unique_lock<std::mutex> lock(mutex_);
        ended_.wait_for(lock, timeout, [this] { return open_.empty(); });
    }

private:
    void accept_all()
    {
        while (gossip::connection got = listener_.accept()) {
            const std::lock_guard<std::mutex> lock(mutex_);
            const int fd = got.fd.get();
            try {
                std::thread(&line_server::serve, this, lines(std::move(got.fd))).detach();
                open_.insert(fd);
            } catch (const std::system_error &error) {
                std::println(stderr, "closed a connection, because no thread can be started: {}", error.what());
            }
        }
    }

    void serve(lines connection)
    {
        while (std::optional<std::string> request = connection.read()) {
            if (!request->empty() && request->back() == '\r')
                request->pop_back();
            if (!connection.write(respond_(*request)))
                break;
        }
        const std::lock_guard<std::mutex> lock(mutex_);
        open_.erase(connection.fd());
        ended_.notify_all();
    }

    const gossip::listener listener_;
    const std::function<std::string(std::string_view)> respond_;
    std::mutex mutex_;
    std::condition_variable ended_;
    std::set<int> open_;
    std::thread accepting_;
};

void run(const std::string &name, const std::string &seeds)
{
    // All threads inherit this mask, so only `sigwait` receives the signals.
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop, nullptr);

    const char *const from_environment = std::getenv("CACHE_KEY");
    const char *const key = from_environment != nullptr ? from_environment : "only for trying this on loopback";
    const gossip::queue events(10000, 64 << 20);
    const gossip::node node(gossip::config().set("name", name).set("bind_addr", "127.0.0.1").set("bind_port", 0));
    gossip::pool_config lan(1);
    lan.add_key(key).set("seeds", seeds).set("ready_timeout_ms", 10s);
    // Only a key's owner has its value, so a call must not move on because the owner is overloaded.
    lan.set_queue(events).include(gossip::event_type::servers);
    const gossip::pool pool = node.register_pool(lan);
    shard own(name, pool);
    router routes(pool, own);
    const gossip::server copies = pool.serve(topic, [&](gossip::bytes request, gossip::message) { return own.respond(request.text()); });
    line_server clients(node.listen_tcp(), [&](std::string_view request) { return routes.respond(request); });
    node.start();

    std::thread following([&] {
        for (const gossip::event &event : events.events())
            routes.follow(event);
    });
    std::println("at {}", node.local_addr().str());
    int number = 0;
    sigwait(&stop, &number);

    clients.drain(2s);
    events.close();
    following.join();
    // The leave withdraws the topic, and finishes the requests that this copy has accepted.
    node.leave(5s);
}

} // namespace

int main(int argc, char **argv)
{
    if (argc < 2 || argc > 3) {
        std::println(stderr, "usage: sharded_cache NAME [SEED,SEED...]");
        return 2;
    }
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    try {
        run(argv[1], argc > 2 ? argv[2] : "");
    } catch (const gossip::error &error) {
        std::println(stderr, "{}", error.what());
        return 1;
    }
}
