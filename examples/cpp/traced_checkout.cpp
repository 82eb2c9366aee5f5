// Continues its callers' traces without an SDK, by passing their headers on. It has no span of its own.
//
//     ./traced_checkout ADDRESS      the address that examples/python/traced_shop.py prints
#include <gossip/gossip.hpp>

#include <csignal>
#include <cstdio>
#include <print>

using namespace std::chrono_literals;

namespace {

std::string check_out(const gossip::pool &pool, const gossip::event &request)
{
    // These are the headers of W3C Trace Context and Baggage, which OpenTelemetry sends by default.
    std::vector<gossip::header> passed_on;
    for (const char *name : {"traceparent", "tracestate", "baggage"})
        if (const auto value = request.header(name))
            passed_on.emplace_back(name, *value);

    const gossip::first_reply stock = pool.with_headers(passed_on).call("stock", request.data(), request.deadline());
    return "paid for " + stock.data.str();
}

void run(const char *seed)
{
    // All threads inherit this mask, so only `sigwait` receives the signals.
    sigset_t stop;
    sigemptyset(&stop);
    sigaddset(&stop, SIGINT);
    sigaddset(&stop, SIGTERM);
    pthread_sigmask(SIG_BLOCK, &stop, nullptr);

    const gossip::node node(gossip::config().set("name", "checkout").set("bind_addr", "127.0.0.1").set("bind_port", 0));
    const gossip::pool pool = node.register_pool(gossip::pool_config(1).set("seeds", seed));
    const gossip::server server = pool.serve("checkout", [&](gossip::event &request) { return check_out(pool, request); });
    node.start();

    int number = 0;
    sigwait(&stop, &number);
    node.leave(5s);
}

} // namespace

int main(int argc, char **argv)
{
    if (argc != 2) {
        std::println(stderr, "usage: traced_checkout SEED");
        return 2;
    }
    try {
        run(argv[1]);
    } catch (const gossip::error &error) {
        std::println(stderr, "{}", error.what());
        return 1;
    }
}
