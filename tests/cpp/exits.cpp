// Processes and threads that end abruptly: std::exit in a callback, and pthread_cancel.
// Its macros are those that Qt's headers define.
// ctest: apart, because those macros must come before the header.
#define emit
#define foreach(variable, container) for (variable : container)
#define forever for (;;)
#define signals public
#define slots
#include "check.hpp"

#include <sys/wait.h>

namespace {

constexpr int status_given = 7;

struct service {
    gossip::node node = open_node("static");
    gossip::pool pool;

    service()
    {
        gossip::callbacks calls;
        calls.notify_join = [](gossip::member) { std::exit(status_given); };
        pool = node.register_pool(fast_pool(1), std::move(calls));
        node.start();
    }
};

void a_static_node_does_not_keep_the_process()
{
    const pid_t child = ::fork();
    if (child == 0) {
        start_watchdog();
        static const service one;
        forever {
            ::pause();
        }
    }
    int status = 0;
    CHECK(child > 0 && ::waitpid(child, &status, 0) == child);
    CHECK(WIFEXITED(status) && WEXITSTATUS(status) == status_given);
}

void a_cancelled_thread_can_drop_a_connection()
{
    const auto drop = [](void *connection) -> void * {
        ::pthread_cancel(::pthread_self());
        static_cast<gossip::unique_fd *>(connection)->reset();
        ::pthread_testcancel();
        return nullptr;
    };
    gossip::unique_fd connection(::socket(AF_INET, SOCK_STREAM, 0));
    const int fd = connection.get();
    pthread_t thread;
    void *result = nullptr;

    CHECK(fd >= 0 && ::pthread_create(&thread, nullptr, drop, &connection) == 0);
    CHECK(::pthread_join(thread, &result) == 0 && result == PTHREAD_CANCELED);
    CHECK(::fcntl(fd, F_GETFD) == -1);
}

} // namespace

int main()
{
    start_watchdog();
    a_static_node_does_not_keep_the_process();
    a_cancelled_thread_can_drop_a_connection();
    return 0;
}
