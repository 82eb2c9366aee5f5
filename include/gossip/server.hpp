// The threads that run the handler of a topic.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// The options of `pool::serve` with a handler.
struct serve_options {
    /// How many requests may be queued or running. Further callers get `not_taken`.
    std::size_t limit = GOSSIP_SERVE_LIMIT;
    /// How many threads run the handler. With one, it gets each caller's requests in order.
    std::size_t threads = 1;
};

/// Runs the handler of a topic: see `pool::serve`. Its threads inherit the signal mask of their creator.
///
/// Memory: owns the handler and the threads. The destructor calls `stop`. The pool may be destroyed before
/// or after it. Threads: one at a time.
class [[nodiscard]] server {
public:
    /// Empty.
    server() noexcept = default;

    server(server &&other) noexcept = default;
    server &operator=(server &&other) noexcept
    {
        const server replaced(std::move(*this));
        shared_ = std::move(other.shared_);
        threads_.swap(other.threads_);
        return *this;
    }
    ~server() { stop(); }

    /// Stops serving, so that new callers get `not_taken`, and makes the server empty.
    ///
    /// Blocks: until the handler has run for the queued requests. In the handler, it waits only for the
    /// other threads.
    void stop() noexcept
    {
        // It fails in a forked child, where the threads don't exist.
        if (shared_ != nullptr && gossip_queue_close(shared_->requests.c_handle()) == GOSSIP_OK) {
            // pthread_join is a cancellation point, and unwinding from a noexcept function ends the process.
            int before = PTHREAD_CANCEL_ENABLE;
            ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
            for (const pthread_t thread : threads_) {
                if (::pthread_equal(thread, ::pthread_self()))
                    ::pthread_detach(thread);
                else
                    ::pthread_join(thread, nullptr);
            }
            ::pthread_setcancelstate(before, &before);
        }
        threads_.clear();
        shared_.reset();
    }

    /// As above, with a limit for the wait. After a failure the server isn't empty: it gets no new requests, but its
    /// handler goes on, and the destructor waits for it.
    ///
    /// Blocks: up to `timeout`. Errors: again, timeout, cancelled.
    void stop(const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW)
    {
        gossip_status_t status = GOSSIP_OK;
        if (shared_ != nullptr && gossip_queue_close(shared_->requests.c_handle()) == GOSSIP_OK) {
            const auto is_caller = [](pthread_t thread) { return ::pthread_equal(thread, ::pthread_self()) != 0; };
            status = shared_->running.wait(std::any_of(threads_.begin(), threads_.end(), is_caller) ? 1 : 0, timeout);
        }
        if (fail.ok(status))
            stop();
    }

    /// False if it is empty.
    explicit operator bool() const noexcept { return shared_ != nullptr; }

private:
    friend class pool;

    /// Each thread shares the ownership, because a handler may destroy its own server.
    struct shared {
        queue requests;
        std::function<void(event &)> handler;
        detail::countdown running;
    };

    /// It uses pthread_create because std::thread can't report a failure without exceptions.
    gossip_status_t start(std::function<void(event &)> handler, std::size_t threads)
    {
        shared_ = std::make_shared<shared>();
        shared_->handler = std::move(handler);
        gossip_queue_t *made = nullptr;
        // The limits of a queue don't apply to requests.
        const gossip_status_t status = gossip_queue_new(1, 1, &made);
        shared_->requests.reset(made);
        while (status == GOSSIP_OK && threads_.size() < threads) {
            auto owner = std::make_unique<std::shared_ptr<shared>>(shared_);
            threads_.emplace_back();
            shared_->running.add();
            if (::pthread_create(&threads_.back(), nullptr, run, owner.get()) != 0) {
                threads_.pop_back();
                shared_->running.finish_one();
                return GOSSIP_ERR_RESOURCE_LIMIT;
            }
            (void)owner.release(); // `run` deletes it.
        }
        return status;
    }

    static void *run(void *argument) noexcept
    {
        const std::unique_ptr<std::shared_ptr<shared>> owner(static_cast<std::shared_ptr<shared> *>(argument));
        for (event &request : (*owner)->requests.events()) {
            // Skipping the requests whose callers have timed out lets an overloaded server catch up.
            if (request.type() == event_type::request && request.deadline().count() > 0)
                handle_request(**owner, request);
            else
                (void)gossip_event_decline(request.c_handle());
        }
        (*owner)->running.finish_one();
        return nullptr;
    }

    static void handle_request(const shared &state, event &request) noexcept
    {
        (void)gossip_event_set_running(request.c_handle());
#if GOSSIP_HPP_EXCEPTIONS
        try {
            state.handler(request);
        } catch (const std::exception &thrown) {
            refuse(request, thrown.what());
        } catch (...) {
            refuse(request, "unknown exception");
        }
#else
        state.handler(request);
#endif
        (void)gossip_event_set_running(nullptr);
    }

    /// Replies with the result of a handler that takes the event, if it contains bytes and the request is open.
    template <class Result> static void reply_if_open(const event &request, const Result &result)
    {
        if constexpr (std::is_convertible_v<const Result &, bytes>) {
            if constexpr (std::is_pointer_v<Result>)
                if (result == nullptr)
                    return;
            if (request.deadline().count() >= 0)
                reply(request, result);
        }
    }

    template <class Result> static void reply_if_open(const event &request, const std::optional<Result> &result)
    {
        if (result)
            reply_if_open(request, *result);
    }

    static void reply(const event &request, bytes data) noexcept
    {
        if (data.c_size() != data.size())
            refuse(request, "reply is a null string");
        else if (gossip_event_reply_bytes(request.c_handle(), data.data(), data.size()) == GOSSIP_ERR_TOO_LARGE)
            refuse(request, "reply is larger than 1 MiB");
    }

    /// If `reason` isn't UTF-8, the request fails without it when the event is destroyed.
    static void refuse(const event &request, const char *reason) noexcept
    {
        (void)gossip_event_reply_verdict(request.c_handle(), GOSSIP_VERDICT_REJECT, reason);
    }

    std::shared_ptr<shared> shared_;
    std::vector<pthread_t> threads_;
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
