// Joins a pool, prints membership changes, and broadcasts each line that you type.
//
//     ./pool blue 7946                      in one terminal
//     ./pool green 7947 127.0.0.1:7946      in another
//
// `/who` lists the members, `/quit` or the end of input leaves.
#include <gossip/gossip.hpp>

#include <cstdio>
#include <iostream>
#include <print>

using namespace std::chrono_literals;

namespace {

void chat(const std::string &name, const std::string &port, const std::vector<std::string> &seeds)
{
    gossip::config config;
    config.set("name", name).set("bind_addr", "127.0.0.1").set("bind_port", port); // default: every interface, 7946
    const gossip::node node(config);

    // Callbacks run on threads of the library. std::println writes each line in one piece.
    gossip::callbacks hears;
    hears.notify_join = [](gossip::member who) { std::println("+ {} at {}", who.name(), who.addr_text()); };
    hears.notify_leave = [](gossip::member who) { std::println("- {} {}", who.name(), to_string(who.state())); };
    hears.notify_msg = [](gossip::bytes data, gossip::message) { std::println("{}", data.text()); };
    const gossip::pool pool = node.register_pool(gossip::pool_config(1), hears);

    node.start();
    if (!seeds.empty())
        pool.join(seeds, 10s);
    for (std::string line; std::getline(std::cin, line) && line != "/quit";) {
        if (line == "/who")
            for (const gossip::member who : pool.members())
                std::println("{} at {} is {}", who.name(), who.addr_text(), to_string(who.state()));
        else
            pool.broadcast(name + ": " + line);
    }
    node.leave(5s); // so that the others see "left" and not "dead"
}

} // namespace

int main(int argc, char **argv)
{
    if (argc < 3) {
        std::println(stderr, "usage: pool NAME PORT [SEED...]");
        return 2;
    }
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    try {
        chat(argv[1], argv[2], {argv + 3, argv + argc});
    } catch (const gossip::error &error) {
        std::println(stderr, "{}", error.what());
        return 1;
    }
}
