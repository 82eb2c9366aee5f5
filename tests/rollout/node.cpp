// A server or a caller for deployment.py, which describes the input and the output.

#include <gossip/gossip.hpp>

#include <chrono>
#include <cstdio>
#include <sstream>
#include <string>
#include <thread>
#include <vector>

using namespace std::chrono_literals;

namespace {

constexpr std::size_t threads = 8;
constexpr auto timeout = 10s;

void say(const std::string &line)
{
    std::printf("%s\n", line.c_str());
}

void call(const gossip::pool &pool, const std::string &id, const std::string &key)
{
    try {
        const gossip::first_reply reply = key.empty() ? pool.call("work", id, timeout) : pool.call("work", key, id, timeout);
        say("replied " + id + " " + std::string(reply.data.text()));
    } catch (const gossip::error &error) {
        say((error.code() == gossip::errc::connect ? "lost " : "failed ") + id + " " + error.what());
    }
}

void make_calls(const gossip::pool &pool)
{
    char line[80];
    while (std::fgets(line, sizeof line, stdin) != nullptr) {
        std::string id, key;
        std::istringstream(line) >> id >> key;
        call(pool, id, key);
    }
}

void run_server(const gossip::node &node, const gossip::pool &pool, const std::string &name)
{
    const auto work = [&](gossip::bytes data, gossip::message) {
        const std::string id(data.text());
        say("took " + id);
        std::this_thread::sleep_for(id.front() == 'h' ? 3600000ms : 20ms);
        pool.put(id, name);
        return name;
    };
    gossip::serve_options options;
    options.threads = threads;
    const gossip::server server = pool.serve("work", work, options);
    while (std::getchar() != EOF)
        continue;
    node.leave(timeout);
}

void run_caller(const gossip::node &node, const gossip::pool &pool)
{
    std::vector<std::thread> callers;
    while (callers.size() < threads)
        callers.emplace_back([&] { make_calls(pool); });
    for (std::thread &caller : callers)
        caller.join();
    node.leave(timeout);
}

} // namespace

int main(int argc, char **argv)
{
    if (argc != 4) {
        std::fputs("usage: node server|caller NAME SEEDS\n", stderr);
        return 2;
    }
    const std::string role = argv[1], name = argv[2], seeds = argv[3];
    std::setvbuf(stdout, nullptr, _IOLBF, 0);

    const gossip::node node(gossip::config().set("name", name).set("bind_addr", "127.0.0.1").set("bind_port", 0));
    const int map_size = role == "server" ? 64 << 20 : 0;
    const gossip::pool pool = node.register_pool(
        gossip::pool_config(1).set("seeds", seeds).set("map_size", map_size).set("allow_unencrypted", "true"));
    node.start();
    const std::string address = node.local_addr().str();
    say("port " + address.substr(address.rfind(':') + 1));
    if (role == "server")
        run_server(node, pool, name);
    else
        run_caller(node, pool);
}
