// A service registry in the shared map. Run ./map http://ada and ./map http://bob.
#include <gossip/gossip.hpp>

#include <iostream>

using namespace std::chrono_literals;

int main(int argc, char **argv)
try {
    if (argc != 2)
        throw std::invalid_argument("usage: map URL");
    gossip::connected_pool pool("example", {}, 30s);
    pool.put("web", argv[1], gossip::entry_kind::own); // disappears with this process
    do {
        std::cout << "web:";
        for (const gossip::map_entry &entry : pool.entries("web"))
            std::cout << " " << entry.value().text();
        std::cout << std::endl;
    } while (std::cin.get() != EOF); // Enter lists them again, and Ctrl-D leaves
    pool.disconnect(5s);
} catch (const std::exception &error) {
    std::cerr << error.what() << "\n";
    return 1;
}
