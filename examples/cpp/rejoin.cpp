// Nodes that find each other whichever starts first, and again after a crash or a network partition.
// When a member fails, they print a diagnosis.
//
//     ./rejoin ada 7946 127.0.0.1:7946,127.0.0.1:7947        in one terminal
//     ./rejoin ben 7947 127.0.0.1:7946,127.0.0.1:7947        in another
//
// All nodes use the same seeds, which may include their own address. The end of input leaves.
#include <gossip/gossip.hpp>

#include <cstdio>
#include <iostream>
#include <limits>
#include <print>
#include <thread>

using namespace std::chrono_literals;

namespace {

void print_event(const gossip::pool &pool, const gossip::event &event)
{
    const gossip::member who = event.member();

    switch (event.type()) {
    case gossip::event_type::join:
        std::println("+ {}", who.name());
        break;
    case gossip::event_type::leave:
        std::println("- {} {}", who.name(), to_string(who.state()));
        if (who.state() == gossip::state::dead) {
            // Explain the member's state and check the network path to it.
            std::error_code ended; // the results are empty if the node shuts down meanwhile
            std::println("{}", pool.explain(who.name(), ended).text());
            std::println("{}", pool.doctor(who.name(), 5s, ended).text());
        }
        break;
    case gossip::event_type::isolated:
        std::println("! isolated; still trying");
        break;
    case gossip::event_type::healed:
        std::println("* healed: {} are back, {} are missing", event.returned(), event.missing());
        break;
    default:
        break;
    }
}

void run(const std::string &name, const std::string &port, const std::string &seeds)
{
    gossip::config config;
    config.set("name", name).set("bind_addr", "127.0.0.1").set("bind_port", port); // default: every interface, 7946
    const gossip::node node(config);

    const gossip::queue queue(10000, 64 << 20);
    gossip::pool_config local(1, gossip::preset::local);
    local.set("seeds", seeds).set("reconnect_interval_ms", 5000).set_queue(queue);
    const gossip::pool pool = node.register_pool(local);

    node.start(); // does not wait for the seeds
    std::thread printing([&] {
        for (const gossip::event &event : queue.events())
            print_event(pool, event);
    });
    std::cin.ignore(std::numeric_limits<std::streamsize>::max());
    queue.close();
    printing.join();
    node.leave(5s);
}

} // namespace

int main(int argc, char **argv)
{
    if (argc != 4) {
        std::println(stderr, "usage: rejoin NAME PORT SEED,SEED...");
        return 2;
    }
    std::setvbuf(stdout, nullptr, _IOLBF, 0);
    try {
        run(argv[1], argv[2], argv[3]);
    } catch (const gossip::error &error) {
        std::println(stderr, "{}", error.what());
        return 1;
    }
}
