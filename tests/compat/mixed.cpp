// One half of a program. test_cpp_header.py compiles it with two versions of gossip.hpp, and names the halves with PART.
#include <gossip/gossip.hpp>

#include <future>

using namespace std::chrono_literals;

bool former();
bool today();

namespace {

struct receiver : gossip::delegate {
    std::promise<std::string> text;
    void notify_msg(gossip::bytes data, gossip::message) override { text.set_value(std::string(data.text())); }
};

bool receives(const gossip::pool &pool, std::future<std::string> text)
{
    pool.send_reliable(pool.local_node(), "hello", 30s);
    return text.wait_for(30s) == std::future_status::ready && text.get() == "hello";
}

} // namespace

bool PART()
{
    auto delegate = std::make_unique<receiver>();
    auto by_delegate = delegate->text.get_future();
    std::promise<std::string> by_hook;
    gossip::callbacks hooks;
    hooks.notify_msg = [&](gossip::bytes data, gossip::message) { by_hook.set_value(std::string(data.text())); };

    gossip::config config;
    config.set("name", "ada").set("bind_addr", "127.0.0.1").set("bind_port", 0);
    gossip::node node(config);
    const gossip::pool first = node.register_pool(gossip::pool_config(1), std::move(delegate));
    const gossip::pool second = node.register_pool(gossip::pool_config(2), hooks);
    node.start();
    return receives(first, std::move(by_delegate)) && receives(second, by_hook.get_future());
}

// Weak, because both halves define it.
[[gnu::weak]] int main()
{
    return former() && today() ? 0 : 1;
}
