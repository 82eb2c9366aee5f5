// Events and their queue.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// The counters of a bounded queue.
struct queue_stats {
    /// Queued in total.
    std::uint64_t accepted = 0;
    /// Dropped because the queue was full or closed.
    std::uint64_t dropped = 0;
    /// In the queue now.
    std::uint64_t pending = 0;
    /// The size of the queue.
    std::uint64_t limit = 0;
};

namespace detail {

/// The file descriptor of a queue, a listener or a packet receiver, or -1.
template <class Function, class T> gossip_fd_t fd_of(on_error &fail, Function function, const T *source)
{
    gossip_fd_t fd = -1;
    fail.ok(function(source, &fd));
    return fd;
}

/// Duplicates one of the library's file descriptors.
inline unique_fd duplicate(gossip_fd_t fd, on_error &fail)
{
    if (fd < 0)
        return {};
    unique_fd copy(::fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
    if (!copy)
        fail.ok(GOSSIP_ERR_RESOURCE_LIMIT);
    return copy;
}

} // namespace detail

/// The log levels. Each includes those before it.
enum class log_level : std::int32_t {
    off = GOSSIP_LOG_OFF,
    error = GOSSIP_LOG_ERROR,
    warn = GOSSIP_LOG_WARN,
    info = GOSSIP_LOG_INFO,
    debug = GOSSIP_LOG_DEBUG,
    trace = GOSSIP_LOG_TRACE,
};

/// `error`, `warn` and so on. The string is static.
inline const char *to_string(log_level level) noexcept
{
    return gossip_log_level_name(static_cast<std::int32_t>(level));
}

/// A log record.
///
/// Memory: it keeps its data alive, and is cheap to copy. Its strings live as long as a copy of it. Threads: any.
class record {
public:
    explicit record(const gossip_record_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : record_(borrowed), owner_(std::move(owner))
    {
    }

    /// Copies a record of gossip.h, such as the argument of a callback. The copy's `c_handle` is still `borrowed`.
    static record copy_of(const gossip_record_t *borrowed)
    {
        const record from(borrowed);
        const auto copy =
            std::make_shared<contents>(contents{from.level(), from.target(), from.message(), from.fields(), from.pool(), from.time()});
        record made(borrowed, copy);
        made.copy_ = copy.get();
        return made;
    }

    /// The level at which it was logged.
    log_level level() const noexcept { return copy_ ? copy_->level : static_cast<log_level>(gossip_record_level(record_)); }

    /// The module that logged it.
    const char *target() const noexcept { return copy_ ? copy_->target.c_str() : gossip_record_target(record_); }

    /// A short, fixed text that says what happened.
    const char *message() const noexcept { return copy_ ? copy_->message.c_str() : gossip_record_message(record_); }

    /// The details as `key=value` pairs, separated by spaces, on one line.
    const char *fields() const noexcept { return copy_ ? copy_->fields.c_str() : gossip_record_fields(record_); }

    /// The id of the pool that it concerns; -1 if none.
    std::int32_t pool() const noexcept { return copy_ ? copy_->pool : gossip_record_pool(record_); }

    /// When it happened.
    std::chrono::system_clock::time_point time() const noexcept
    {
        return copy_ ? copy_->time : detail::unix_time(gossip_record_time_ns(record_));
    }

    const gossip_record_t *c_handle() const noexcept { return record_; }

private:
    struct contents {
        log_level level;
        std::string target, message, fields;
        std::int32_t pool;
        std::chrono::system_clock::time_point time;
    };

    const gossip_record_t *record_;
    /// If it is set, `record_` may have been freed.
    const contents *copy_ = nullptr;
    detail::data_owner owner_;
};

/// An address that a join tried.
struct joined_address {
    /// The address, or the seed as you gave it if it didn't resolve.
    shared_text addr;
    /// Why it was not reached; empty if it was.
    shared_text reason;
};

namespace detail {

inline std::optional<joined_address> joined_at(const gossip_joined_t *from, std::size_t index, const std::shared_ptr<const void> &owner)
{
    const char *addr = nullptr, *reason = nullptr;
    if (index >= gossip_joined_len(from) || gossip_joined_at(from, index, &addr, &reason) != GOSSIP_OK)
        return std::nullopt;
    return joined_address{{addr == nullptr ? "" : addr, owner}, {reason == nullptr ? "" : reason, owner}};
}

} // namespace detail

/// The result of a join: an immutable list of the addresses that were tried, including seeds that didn't resolve.
/// Addresses that were reached come first.
///
/// Memory: the list and each address keep their data alive. Threads: any.
class joined : public detail::struct_list_handle<gossip_joined_t, gossip_joined_free, joined_address, detail::joined_at> {
public:
    using struct_list_handle::struct_list_handle;

    /// How many of the addresses were reached.
    std::size_t reached() const noexcept { return gossip_joined_reached(c_handle()); }

    /// The number of addresses that were skipped because a host name had more than 64.
    std::size_t untried() const noexcept { return gossip_joined_untried(c_handle()); }
};

/// The result of a join in an event. Its functions are those of `joined`.
class joined_view : public detail::struct_list<joined_address> {
public:
    joined_view() noexcept = default;
    explicit joined_view(const gossip_joined_t *borrowed, std::shared_ptr<const void> owner = nullptr)
        : joined_(borrowed), owner_(std::move(owner))
    {
        fill(detail::joined_at, joined_, owner_);
    }

    std::size_t reached() const noexcept { return gossip_joined_reached(joined_); }
    std::size_t untried() const noexcept { return gossip_joined_untried(joined_); }

    const gossip_joined_t *c_handle() const noexcept { return joined_; }

private:
    const gossip_joined_t *joined_ = nullptr;
    detail::data_owner owner_;
};

/// The types of events. gossip_event_type_t lists the getters for each.
enum class event_type : std::int32_t {
    none = GOSSIP_EVENT_NONE,
    join = GOSSIP_EVENT_JOIN,
    leave = GOSSIP_EVENT_LEAVE,
    update = GOSSIP_EVENT_UPDATE,
    conflict = GOSSIP_EVENT_CONFLICT,
    message = GOSSIP_EVENT_MESSAGE,
    remote_state = GOSSIP_EVENT_REMOTE_STATE,
    ping_complete = GOSSIP_EVENT_PING_COMPLETE,
    overflow = GOSSIP_EVENT_OVERFLOW,
    shutdown = GOSSIP_EVENT_SHUTDOWN,
    ask_local_state = GOSSIP_EVENT_ASK_LOCAL_STATE,
    ask_merge = GOSSIP_EVENT_ASK_MERGE,
    ask_alive = GOSSIP_EVENT_ASK_ALIVE,
    ask_tcp_ping = GOSSIP_EVENT_ASK_TCP_PING,
    isolated = GOSSIP_EVENT_ISOLATED,
    healed = GOSSIP_EVENT_HEALED,
    migrated = GOSSIP_EVENT_MIGRATED,
    seeds_tried = GOSSIP_EVENT_SEEDS_TRIED,
    log = GOSSIP_EVENT_LOG,
    broadcasts_lost = GOSSIP_EVENT_BROADCASTS_LOST,
    result = GOSSIP_EVENT_RESULT,
    restart = GOSSIP_EVENT_RESTART,
    suspect = GOSSIP_EVENT_SUSPECT,
    broadcast_room = GOSSIP_EVENT_BROADCAST_ROOM,
    entry = GOSSIP_EVENT_ENTRY,
    declared_dead = GOSSIP_EVENT_DECLARED_DEAD,
    request = GOSSIP_EVENT_REQUEST,
    servers = GOSSIP_EVENT_SERVERS,
    publication = GOSSIP_EVENT_PUBLICATION,
    publications_lost = GOSSIP_EVENT_PUBLICATIONS_LOST,
};

/// `join`, `ask_merge` and so on. The string is static.
inline const char *to_string(event_type type) noexcept
{
    return gossip_event_type_name(static_cast<std::int32_t>(type));
}

class diagnosis;
class migration;

/// An event from a queue. It can be moved but not copied.
///
/// Memory: the values that you read from it keep their data alive. Even so, destroying an unanswered question gives
/// it the default answer, and destroying an unanswered request fails it. Threads: any.
class event : public shared_handle<gossip_event_t, gossip_event_free> {
public:
    using shared_handle::shared_handle;

    /// Empty.
    event() noexcept = default;

    event(event &&) noexcept = default;
    event &operator=(event &&other) noexcept
    {
        event taken(std::move(other));
        const event replaced(std::move(*this));
        shared_handle::operator=(std::move(taken));
        return *this;
    }
    ~event()
    {
        // Freeing the C event would answer it, but a value delays that.
        if (is_shared() && deadline().count() >= 0)
            give_default_answer();
    }

    /// Ends the current event, as the destructor does, and takes ownership of `taken`.
    void reset(gossip_event_t *taken = nullptr) { *this = event(taken); }

    /// The type, which decides which getters apply. `none` for an empty event.
    event_type type() const noexcept { return static_cast<event_type>(gossip_event_type(c_handle())); }

    /// The id of the event's pool, or -1.
    std::int32_t pool_id() const noexcept { return gossip_event_pool_id(c_handle()); }

    /// The tag that you passed to `set_queue`, `set_log`, `serve`, `subscribe` or the asynchronous call.
    std::uint64_t tag() const noexcept { return gossip_event_tag(c_handle()); }

    /// The member that the event is about, or an empty member.
    gossip::member member() const noexcept { return value_of<gossip::member>(gossip_event_member(c_handle())); }

    /// The node that claims the name of the member, in a conflict.
    gossip::member other_member() const noexcept { return value_of<gossip::member>(gossip_event_other_member(c_handle())); }

    /// The members of an `ask_merge`.
    member_list members() const noexcept { return value_of<member_list>(gossip_event_members(c_handle())); }

    /// The entry of an `entry` event. If it converts to false, read the whole map.
    map_entry entry() const noexcept { return value_of<map_entry>(gossip_event_entry(c_handle())); }

    /// The bytes of a message, a publication, a request, a reply, a state, an ack payload or a name.
    bytes data() const noexcept
    {
        std::size_t len = 0;
        const std::uint8_t *data = gossip_event_data(c_handle(), &len);
        return {data, len, owner_if(len > 0)};
    }

    /// The topic of a request. Empty for other events.
    shared_text topic() const noexcept { return text_of(gossip_event_topic(c_handle())); }

    /// The subject of a publication. Empty for other events.
    shared_text subject() const noexcept { return text_of(gossip_event_subject(c_handle())); }

    /// The name of the node that sent a publication, message, request or state. Empty if it is unknown, which it
    /// never is for a publication.
    shared_text sender_name() const noexcept { return text_of(detail::text_of(gossip_event_sender_name, c_handle())); }

    /// The value of a header of a request or publication, whatever the case of `name`. Empty if there is none.
    std::optional<shared_text> header(string_arg name) const
    {
        const detail::c_text text(name.view());
        const char *value = text ? gossip_event_header(c_handle(), text.get()) : nullptr;
        return value == nullptr ? std::nullopt : std::optional(shared_text(value, owner()));
    }

    /// The names and values of all headers, in the sender's order.
    std::vector<std::pair<shared_text, shared_text>> headers() const
    {
        std::vector<std::pair<shared_text, shared_text>> all;
        const char *name = nullptr, *value = nullptr;
        while (gossip_event_header_at(c_handle(), all.size(), &name, &value) == GOSSIP_OK)
            all.emplace_back(shared_text(name, owner()), shared_text(value, owner()));
        return all;
    }

    /// The source address of a message or request. Empty for other events.
    address from() const noexcept { return detail::address_of(gossip_event_from, c_handle()); }

    /// Whether it is a reliable message.
    bool is_reliable() const noexcept { return gossip_event_is_reliable(c_handle()) != 0; }

    /// The details of a message or request, such as its sender.
    message about() const noexcept { return value_of<message>(gossip_event_message(c_handle())); }

    /// Whether a state is exchanged in a join.
    bool is_join() const noexcept { return gossip_event_is_join(c_handle()) != 0; }

    /// The round-trip time of a `ping_complete` or a successful `pool::ping_async`.
    std::chrono::nanoseconds rtt() const noexcept { return std::chrono::nanoseconds(gossip_event_rtt_ns(c_handle())); }

    /// The number of dropped events that an `overflow` reports.
    std::uint64_t dropped() const noexcept { return gossip_event_dropped(c_handle()); }

    /// The number of lost members that are back after `healed`.
    std::size_t returned() const noexcept { return gossip_event_returned(c_handle()); }

    /// The number of members that are still lost after `healed`.
    std::size_t missing() const noexcept { return gossip_event_missing(c_handle()); }

    /// The result of `pool::add_seeds` or a successful `pool::join_async`. Empty for other events.
    joined_view joined() const { return value_of<joined_view>(gossip_event_joined(c_handle())); }

    /// The record of a `log` event.
    gossip::record record() const noexcept { return value_of<gossip::record>(gossip_event_record(c_handle())); }

    /// The kind of a `migrated` event.
    gossip::migration_kind migration_kind() const noexcept
    {
        return static_cast<gossip::migration_kind>(gossip_event_migration_kind(c_handle()));
    }

    /// The step of a `migrated` event.
    gossip::step step() const noexcept { return static_cast<gossip::step>(gossip_event_step(c_handle())); }

    /// The sender of a `remote_state` event.
    gossip::state_sender state_sender() const noexcept
    {
        const char *name = "";
        std::size_t len = 0;
        gossip_addr_t addr = {};
        (void)gossip_event_state_sender(c_handle(), &name, &len, &addr);
        return {text_of({name, len}), address(addr)};
    }

    /// Reports how the asynchronous call of a `result` event ended, as the blocking function would.
    ///
    /// Errors: those of the blocking function; cancelled; not_found for other events.
    void result(on_error fail GOSSIP_HPP_OR_THROW) const { succeeded(fail); }

    /// The result of `pool::send_reliable_async`. Errors: as `result`.
    gossip::delivery delivery(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        succeeded(fail);
        return static_cast<gossip::delivery>(gossip_event_delivery(c_handle()));
    }

    /// The result of `pool::wait_ready_async`. Errors: as `result`.
    gossip::readiness readiness(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        succeeded(fail);
        return static_cast<gossip::readiness>(gossip_event_readiness(c_handle()));
    }

    /// Takes the connection of `pool::dial_async` out of the event. Errors: as `result`.
    unique_fd take_fd(fd_mode mode GOSSIP_HPP_OR(blocking), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_fd_t fd = -1;
        if (succeeded(fail))
            fail.ok(gossip_event_take_fd(c_handle(), static_cast<std::uint32_t>(mode), &fd));
        return unique_fd(fd);
    }

    /// The result of `pool::doctor_async`. Errors: as `result`.
    gossip::diagnosis diagnosis(on_error fail GOSSIP_HPP_OR_THROW) const;

    /// The result of `pool::migrate_async`. Errors: as `result`.
    gossip::migration migration(on_error fail GOSSIP_HPP_OR_THROW) const;

    /// The time that is left to answer a question or request. Negative if the event needs no answer.
    milliseconds deadline() const noexcept { return milliseconds(gossip_event_deadline_ms(c_handle())); }

    /// Answers `ask_merge`, `ask_alive` or `ask_tcp_ping`. `reason` is for the log. For a request,
    /// `reject` makes the caller fail with `request_failed` and `reason`, and `accept` sends an empty reply.
    ///
    /// Errors: invalid_arg for other events, invalid_state if it has been answered, timeout if it is too
    /// late (never thrown for a request), invalid_utf8; closed if the pool of a request is shut down.
    void reply(verdict answer, string_arg reason GOSSIP_HPP_OR({}), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (const detail::c_text text{reason, fail})
            report_reply(gossip_event_reply_verdict(c_handle(), static_cast<std::int32_t>(answer), text.get()), fail);
    }

    /// Answers a request with up to 1 MiB, or `ask_local_state` with up to 20 MiB.
    ///
    /// Errors: too_large, after which the event is still unanswered, and as above.
    void reply(bytes answer, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        report_reply(gossip_event_reply_bytes(c_handle(), answer.data(), answer.c_size()), fail);
    }

    /// Rejects a request on purpose. The caller gets `request_failed` with `reason`, but the topic doesn't count as
    /// failing.
    ///
    /// Errors: those of `reply`.
    void reject(string_arg reason GOSSIP_HPP_OR({}), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (const detail::c_text text{reason, fail})
            report_reply(gossip_event_reject(c_handle(), text.get()), fail);
    }

    /// Declines a request that you haven't acted on. The caller gets `not_taken`, and may try another member.
    ///
    /// Errors: invalid_arg for other events, invalid_state if it has been answered, closed.
    void decline(on_error fail GOSSIP_HPP_OR_THROW) const { fail.ok(gossip_event_decline(c_handle())); }

private:
    /// A caller that has given up must not cause an exception in the server.
    void report_reply(gossip_status_t status, on_error &fail) const
    {
        if (status == GOSSIP_ERR_TIMEOUT && type() == event_type::request)
            fail.got(status);
        else
            fail.ok(status);
    }

    bool succeeded(on_error &fail) const { return fail.ok(gossip_event_result(c_handle(), fail.c_handle())); }

    /// An empty value gets no owner. So an `ask_local_state`, whose values are all empty, is freed with this object.
    /// Nothing else gives that question its default answer.
    std::shared_ptr<const void> owner_if(bool has_data) const noexcept { return has_data ? owner() : nullptr; }

    template <class Value, class T> Value value_of(const T *part) const { return Value(part, owner_if(part != nullptr)); }

    shared_text text_of(std::string_view part) const noexcept { return {part, owner_if(!part.empty())}; }

    void give_default_answer() const noexcept
    {
        const std::int32_t answer = type() == event_type::ask_tcp_ping ? GOSSIP_VERDICT_ACCEPT : GOSSIP_VERDICT_REJECT;
        const char *reason = type() == event_type::request ? "the handler dropped the request" : "the program dropped the question";
        (void)gossip_event_reply_verdict(c_handle(), answer, reason);
    }
};

/// A bounded event queue for any number of pools and nodes: see `pool_config::set_queue`. When it is full,
/// messages are dropped and an `overflow` event says so. Membership changes are never lost.
///
/// Memory: owns the queue and its file descriptor. Pools and polled events may outlive it. Threads: any.
class queue : public handle<gossip_queue_t, gossip_queue_free> {
public:
    using handle::handle;

    /// Empty: no queue.
    queue() noexcept = default;

    /// Creates a queue for `max_events` events with a total of `max_bytes`, not counting membership
    /// changes. 10000 and 64 << 20 suit most programs.
    ///
    /// Errors: invalid_arg if a limit is 0.
    queue(std::size_t max_events, std::size_t max_bytes, on_error fail GOSSIP_HPP_OR_THROW)
    {
        reset(detail::output<gossip_queue_t *>(fail, gossip_queue_new, max_events, max_bytes));
    }

    /// Returns the oldest event. It is empty after a timeout or a stop, and when the queue is closed and drained.
    ///
    /// Blocks: up to `timeout`. Errors: again, timeout, closed, cancelled (never thrown).
    event poll(const wait_limit &timeout GOSSIP_HPP_OR(forever), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_event_t *got = nullptr;
        fail.got(take(c_handle(), timeout, &got));
        return event(got);
    }

    /// Returns up to `max` events. It waits only for the first.
    ///
    /// Blocks: up to `timeout`. Errors: invalid_arg if `max` is 0; as above.
    std::vector<event> poll_batch(std::size_t max, const wait_limit &timeout GOSSIP_HPP_OR(forever),
                                  on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::vector<gossip_event_t *> got(std::max<std::size_t>(max, 1));
        std::vector<event> batch;
        batch.reserve(max);
        std::size_t count = 0;
        const auto attempt = [&](std::int32_t ms) { return gossip_queue_poll_batch(c_handle(), ms, got.data(), max, &count); };
        if (fail.got(detail::wait_for_item(timeout, attempt)))
            for (std::size_t i = 0; i < count; i++)
                batch.emplace_back(got[i]);
        return batch;
    }

    /// The result of `events`: an input range. It takes an event from the queue only when you look at it, so
    /// `std::views::take` leaves the next one there.
    class range {
    public:
        class iterator {
        public:
            using iterator_category = std::input_iterator_tag;
            using value_type = event;
            using reference = event &;
            using pointer = event *;
            using difference_type = std::ptrdiff_t;

            /// The end of every range.
            iterator() noexcept = default;

            event &operator*() const { return range_->current(); }
            event *operator->() const { return &range_->current(); }
            iterator &operator++()
            {
                range_->current();
                range_->drop_current();
                return *this;
            }
            void operator++(int) { ++*this; }
            friend bool operator==(const iterator &left, const iterator &right) { return left.at_end() == right.at_end(); }
            friend bool operator!=(const iterator &left, const iterator &right) { return !(left == right); }

        private:
            friend class range;
            explicit iterator(range *over) noexcept : range_(over) {}

            bool at_end() const
            {
                if (range_ != nullptr)
                    range_->current();
                return range_ == nullptr || range_->has_ended_;
            }

            range *range_ = nullptr;
        };

        iterator begin()
        {
            drop_current();
            return iterator(this);
        }
        iterator end() noexcept { return {}; }

    private:
        friend class queue;
        using owned_queue = handle<gossip_queue_t, gossip_queue_free>;

        range(const gossip_queue_t *from, owned_queue owned, wait_limit timeout) noexcept
            : from_(from), owned_(std::move(owned)), timeout_(std::move(timeout))
        {
        }

        event &current()
        {
            if (!has_polled_) {
                gossip_event_t *got = nullptr;
                has_ended_ = take(from_, timeout_, &got) != GOSSIP_OK; // Any error ends the range.
                has_polled_ = true;
                current_.reset(got);
            }
            return current_;
        }

        void drop_current()
        {
            current_.reset(); // An unanswered question must not wait for the next event.
            has_polled_ = false;
        }

        const gossip_queue_t *from_;
        owned_queue owned_;
        wait_limit timeout_;
        event current_;
        bool has_polled_ = false, has_ended_ = false;
    };

    /// `for (gossip::event &event : queue.events())` runs until the queue is closed, a stop is requested, or no
    /// event arrives for `timeout`. To keep an event, move it. Under load it doesn't end even with 0ms, so use
    /// `poll` or `poll_batch` in an event loop.
    ///
    /// Memory: borrows the queue, or takes over a temporary one. Blocks: up to `timeout` for each event.
    range events(const wait_limit &timeout = forever) const & noexcept { return {c_handle(), {}, timeout}; }
    range events(const wait_limit &timeout = forever) && noexcept
    {
        const gossip_queue_t *from = c_handle();
        return {from, range::owned_queue(release()), timeout};
    }

    /// A file descriptor that is readable while `poll` wouldn't block. Don't read or close it.
    ///
    /// Memory: the queue owns it. Errors: resource_limit, io.
    gossip_fd_t fd(on_error fail GOSSIP_HPP_OR_THROW) const { return detail::fd_of(fail, gossip_queue_fd, c_handle()); }

    /// A duplicate of `fd`, for event loops that close the file descriptors that they watch.
    ///
    /// Errors: resource_limit, io.
    unique_fd watch_fd(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::duplicate(detail::fd_of(fail, gossip_queue_fd, c_handle()), fail);
    }

    /// Writes a byte to `wake_fd`, a pipe or socket with O_NONBLOCK, when an event arrives. -1 removes it.
    ///
    /// Memory: duplicates `wake_fd`. Errors: invalid_arg, resource_limit.
    void set_wake_fd(gossip_fd_t wake_fd, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_queue_set_wake_fd(c_handle(), wake_fd, fail.c_handle()));
    }

    /// The counters.
    queue_stats stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        queue_stats all;
        fail.ok(gossip_queue_stats(c_handle(), &all.accepted, &all.dropped, &all.pending, &all.limit));
        return all;
    }

    /// Cancels the asynchronous calls that have this tag, and returns whether one was running.
    bool cancel(std::uint64_t tag) const noexcept { return gossip_queue_cancel(c_handle(), tag) == GOSSIP_OK; }

    /// Closes the queue, cancels its calls, stops serving its topics, and ends its subscriptions. Polls return the
    /// remaining events and then `closed`.
    void close() const noexcept { (void)gossip_queue_close(c_handle()); }

private:
    static gossip_status_t take(const gossip_queue_t *from, const wait_limit &timeout, gossip_event_t **got)
    {
        return detail::wait_for_item(timeout, [&](std::int32_t ms) { return gossip_queue_poll(from, ms, got); });
    }
};

inline pool_config &pool_config::set_queue(const queue &into, std::uint64_t tag, ask asks, on_error fail)
{
    if (!into)
        fail.ok(GOSSIP_ERR_NULL_ARG);
    else
        fail.ok(gossip_pool_config_set_queue(c_handle(), into.c_handle(), tag, static_cast<std::uint32_t>(asks),
                                             fail.c_handle()));
    return *this;
}

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
