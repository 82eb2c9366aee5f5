// A plain node or a worker in C++. nodes.h describes the dialogue.
#include "nodes.h"

#include <gossip/gossip.hpp>

constexpr std::chrono::milliseconds TIMEOUT(TIMEOUT_MS);

static gossip::node node;
static gossip::pool pool;

static bool open_node()
{
    std::vector<gossip::connected_pool::setting> settings{{"map_file", map_file}, {"key_file", key_file}, {"seeds", seeds}};
    std::erase_if(settings, [](const auto &setting) { return setting.value.empty(); });
    if (is_worker) {
        settings.emplace_back("bind_addr", address);
        settings.emplace_back("bind_port", port);
        pool = gossip::connected_pool(label, settings, TIMEOUT);
    } else {
        gossip::config of_node;
        of_node.set("name", address).set("bind_addr", address).set("bind_port", port);
        gossip::pool_config of_pool(1);
        of_pool.set("label", label).set("map_size", MAP_SIZE);
        for (const auto &setting : settings)
            of_pool.set(setting.key, setting.value);
        node = gossip::node(of_node);
        pool = node.register_pool(of_pool);
        node.start();
    }
    return pool.wait_ready(TIMEOUT) == gossip::readiness::joined;
}

static void fill()
{
    std::vector<std::pair<std::string_view, gossip::bytes>> batch;
    for (size_t i = 0; i < entries; i++)
        batch.emplace_back(keys[i], gossip::bytes(value, VALUE_SIZE));
    pool.put_many(batch);
}

static void put(const char *key, size_t size)
{
    pool.put(key, gossip::bytes(value, size));
}

static size_t get(const char *key)
{
    return pool.get(key).value().size();
}

static size_t count()
{
    return pool.entries().size();
}

static void leave()
{
    pool.leave(TIMEOUT);
}

int main(int argc, char **argv)
{
    converse(argc, argv);
    pool = {};
    node = {};
}
