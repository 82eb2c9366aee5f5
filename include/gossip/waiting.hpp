// Timeouts, and how to end a call that blocks.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// A timeout that never expires. It is about 139 years, so it also fits into nanoseconds. Converted to `int` it is
/// -1, as poll(2) expects.
inline constexpr milliseconds no_limit{(std::int64_t{1} << 42) - 1};
/// The same as `no_limit`.
inline constexpr milliseconds forever = no_limit;

namespace detail {

/// A timeout or a time to live of this length or more never expires.
inline constexpr milliseconds century{std::chrono::hours(100 * 365 * 24)};

inline milliseconds whole_milliseconds(milliseconds time) noexcept
{
    return time;
}

/// Rounds up, so that a call never waits less than it was told to. Unlike std::chrono::ceil, it can't overflow.
template <class Rep, class Period> milliseconds whole_milliseconds(std::chrono::duration<Rep, Period> time) noexcept
{
    const long double exact = std::chrono::duration<long double, std::milli>(time).count();
    if (!(exact >= 0))
        return milliseconds(-1); // This includes NaN.
    if (exact >= static_cast<long double>(milliseconds::max().count()))
        return milliseconds::max();
    // A binary fraction can't hold 0.1 s exactly, and its error must not add a millisecond.
    const auto whole = static_cast<milliseconds::rep>(exact);
    const long double error = exact * static_cast<long double>(std::numeric_limits<Rep>::epsilon());
    return milliseconds(exact - static_cast<long double>(whole) > error ? whole + 1 : whole);
}

/// Attaches an interrupt to this thread, and restores the previous one in its destructor.
class attachment {
public:
    explicit attachment(const gossip_interrupt_t *next) noexcept : previous_(attach(next)) {}
    attachment(const attachment &) = delete;
    attachment &operator=(const attachment &) = delete;
    ~attachment() { attach(previous_); }

private:
    /// gossip.h can't say which interrupt is attached.
    static const gossip_interrupt_t *attach(const gossip_interrupt_t *next) noexcept
    {
        static thread_local const gossip_interrupt_t *current = nullptr;
        (void)gossip_interrupt_attach(next);
        return std::exchange(current, next);
    }

    const gossip_interrupt_t *previous_;
};

/// The state of a stop token, in a form that C++17 can read too.
struct stop_state {
    stop_state() noexcept
    {
        gossip_interrupt_t *made = nullptr;
        if (gossip_interrupt_new(&made) == GOSSIP_OK)
            interrupt.reset(made);
    }

    handle<gossip_interrupt_t, gossip_interrupt_free> interrupt;
    std::atomic<bool> is_requested{false};
};

#ifdef __cpp_lib_jthread
/// Keeps a stop_state up to date.
class token_follower : public stop_state {
public:
    explicit token_follower(const std::stop_token &token) : callback_(token, request{this}) {}

private:
    struct request {
        void operator()() const noexcept
        {
            state->is_requested = true;
            gossip_interrupt_raise(state->interrupt.c_handle());
        }

        stop_state *state;
    };

    std::stop_callback<request> callback_;
};
#endif

} // namespace detail

/// Any `std::chrono` duration as an argument, rounded up to whole milliseconds.
class time_limit {
public:
    /// 0ms.
    time_limit() noexcept = default;

    /// Accepts durations, and everything that converts to `milliseconds`.
    template <class Duration, class = decltype(detail::whole_milliseconds(std::declval<const Duration &>()))>
    time_limit(const Duration &time) : value_(detail::whole_milliseconds(time))
    {
    }

    /// The duration, or `no_limit`.
    milliseconds value() const noexcept { return value_; }

private:
    milliseconds value_{0};
};

/// The timeout of a call that blocks: a duration, a `std::stop_token`, or both.
///
///     pool.call("price", "tea", 1.5s);
///     pool.call("price", "tea", {1.5s, token});
///     queue.poll(token);
///
/// After a stop is requested, the call fails with `cancelled` within about 20 ms.
class wait_limit {
public:
    /// 0ms.
    wait_limit() noexcept = default;

    /// Waits for up to `time`.
    template <class Duration, class = std::enable_if_t<std::is_convertible_v<const Duration &, time_limit>>>
    wait_limit(const Duration &time) : time_(time)
    {
    }

#ifdef __cpp_lib_jthread
    /// Waits until a stop is requested.
    wait_limit(const std::stop_token &token) : wait_limit(no_limit, token) {}

    /// Waits for up to `time`, or until a stop is requested.
    wait_limit(time_limit time, const std::stop_token &token) : time_(time)
    {
        if (token.stop_possible())
            stop_ = std::make_shared<detail::token_follower>(token);
    }
#endif

    /// The duration.
    time_limit time() const noexcept { return time_; }

    /// A limit that has only the stop token.
    wait_limit without_time() const noexcept
    {
        wait_limit copy = *this;
        copy.time_ = no_limit;
        return copy;
    }

    /// The interrupt that a stop raises, for the functions of gossip.h. It is NULL if no stop is possible.
    const gossip_interrupt_t *c_handle() const noexcept { return stop_ ? stop_->interrupt.c_handle() : nullptr; }

    /// Whether a stop has been requested.
    bool stop_requested() const noexcept { return stop_ && stop_->is_requested; }

private:
    time_limit time_;
    std::shared_ptr<const detail::stop_state> stop_;
};

/// Cancels calls that are blocked in other threads, for example when a user cancels a query. Create one for
/// each query. Unlike a stop token, it also works in C++17 and in signal handlers, but it ends only the calls that
/// `gossip_interrupt_attach` lists.
///
/// Memory: owns the interrupt. Threads: any.
class interrupt : public handle<gossip_interrupt_t, gossip_interrupt_free> {
public:
    using handle::handle;

    /// Creates an interrupt that hasn't been raised.
    explicit interrupt(on_error fail GOSSIP_HPP_OR_THROW)
    {
        reset(detail::output<gossip_interrupt_t *>(fail, gossip_interrupt_new));
    }

    /// Runs `calls` in this thread. `raise` makes them fail with `cancelled`, except those that have a stop token.
    template <class Calls> decltype(auto) during(Calls &&calls) const
    {
        const detail::attachment here(c_handle());
        return std::forward<Calls>(calls)();
    }

    /// Cancels the calls. It is safe in any thread and in signal handlers.
    void raise() const noexcept { gossip_interrupt_raise(c_handle()); }
};

namespace detail {

/// Converts a timeout for C. Negative timeouts become 0, and those like `hours::max()` never expire.
inline std::int32_t c_timeout(time_limit timeout) noexcept
{
    constexpr milliseconds none{0}, longest{std::numeric_limits<std::int32_t>::max()};
    const milliseconds time = timeout.value();
    return time >= century ? -1 : static_cast<std::int32_t>(std::clamp(time, none, longest).count());
}

/// Lets a stop end a C function that obeys interrupts. As in `call(stoppable(timeout).ms())`, it must outlive the call.
class stoppable {
public:
    explicit stoppable(const wait_limit &timeout) noexcept : ms_(c_timeout(timeout.time()))
    {
        if (timeout.c_handle() != nullptr)
            attached_.emplace(timeout.c_handle());
    }

    std::int32_t ms() const noexcept { return ms_; }

private:
    std::int32_t ms_;
    std::optional<attachment> attached_;
};

/// Lets a stop end a wait that ignores interrupts, by repeating `attempt(timeout_ms)` with short timeouts.
template <class Attempt> gossip_status_t wait_in_steps(const wait_limit &timeout, Attempt attempt)
{
    using clock = std::chrono::steady_clock;
    // The library checks its interrupts equally often.
    constexpr milliseconds shortest{1}, longest{20};

    const std::int32_t total = c_timeout(timeout.time());
    if (timeout.c_handle() == nullptr || total == 0)
        return attempt(total);
    const clock::time_point deadline = total < 0 ? clock::time_point::max() : clock::now() + milliseconds(total);
    for (;;) {
        const milliseconds left = std::chrono::duration_cast<milliseconds>(deadline - clock::now());
        const gossip_status_t status = attempt(static_cast<std::int32_t>(std::clamp(left, shortest, longest).count()));
        if (status != GOSSIP_ERR_TIMEOUT || clock::now() >= deadline)
            return status;
        if (timeout.stop_requested())
            return GOSSIP_ERR_CANCELLED;
    }
}

/// Waits for the next item of a queue, a listener or a packet receiver. A stop comes before pending items, or it
/// couldn't end a busy loop.
template <class Attempt> gossip_status_t wait_for_item(const wait_limit &timeout, Attempt attempt)
{
    return timeout.stop_requested() ? GOSSIP_ERR_CANCELLED : wait_in_steps(timeout, attempt);
}

/// Shuts a node or a pool down.
template <class Function, class T> void shut_down(on_error &fail, Function function, const T *what, const wait_limit &timeout)
{
    const gossip_status_t status = wait_in_steps(timeout, [&](std::int32_t ms) { return function(what, ms, fail.c_handle()); });
    if (timeout.c_handle() != nullptr && (status == GOSSIP_ERR_CANCELLED || status == GOSSIP_ERR_TIMEOUT))
        (void)fail.c_handle(); // This frees the error, whose message has the timeout of the last step.
    fail.ok(status);
}

/// Counts threads that are still working, so that a wait for them can have a timeout.
class countdown {
public:
    void add()
    {
        const std::lock_guard<std::mutex> lock(mutex_);
        ++count_;
    }

    void finish_one()
    {
        const std::lock_guard<std::mutex> lock(mutex_);
        --count_;
        changed_.notify_all();
    }

    /// Waits until at most `rest` threads are working.
    gossip_status_t wait(std::size_t rest, const wait_limit &timeout)
    {
        std::unique_lock<std::mutex> lock(mutex_);
        const auto is_done = [&] { return count_ <= rest; };
        return wait_in_steps(timeout, [&](std::int32_t ms) -> gossip_status_t {
            if (ms < 0)
                changed_.wait(lock, is_done);
            else if (!changed_.wait_for(lock, milliseconds(ms), is_done))
                return ms == 0 ? GOSSIP_ERR_AGAIN : GOSSIP_ERR_TIMEOUT;
            return GOSSIP_OK;
        });
    }

private:
    std::mutex mutex_;
    std::condition_variable changed_;
    std::size_t count_ = 0;
};

} // namespace detail

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
