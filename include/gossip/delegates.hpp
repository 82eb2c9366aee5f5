// Callbacks, as a base class or as functions.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// The answer to a question.
enum class verdict : std::int32_t { accept = GOSSIP_VERDICT_ACCEPT, reject = GOSSIP_VERDICT_REJECT };

/// A buffer for the answer of a callback.
///
/// Memory: lives until the callback returns. Threads: the callback's.
class buffer {
public:
    explicit buffer(gossip_buffer_t *borrowed) noexcept : buffer_(borrowed) {}

    /// Appends data. On failure the buffer is unchanged.
    ///
    /// Errors: too_large above `limit`.
    void append(bytes data, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_buffer_append(buffer_, data.data(), data.c_size()));
    }

    /// Empties the buffer.
    void clear() const noexcept { (void)gossip_buffer_clear(buffer_); }

    /// The number of bytes that have been appended.
    std::size_t size() const noexcept { return gossip_buffer_len(buffer_); }

    /// How many bytes fit.
    std::size_t limit() const noexcept { return gossip_buffer_limit(buffer_); }

    gossip_buffer_t *c_handle() const noexcept { return buffer_; }

private:
    gossip_buffer_t *buffer_;
};

/// The identity of a relayed broadcast.
struct origin {
    /// A random number that the sender chose at its start.
    std::uint64_t instance = 0;
    /// Counts its broadcasts since then, from 1.
    std::uint64_t sequence = 0;
};

/// The details of a received message.
///
/// Memory: it keeps its data alive, and is cheap to copy. Threads: any.
class message {
public:
    explicit message(const gossip_message_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : message_(borrowed), owner_(std::move(owner))
    {
    }

    /// Copies the details from gossip.h, such as the argument of a callback. The copy's `c_handle` is still `borrowed`.
    static message copy_of(const gossip_message_t *borrowed)
    {
        const message of(borrowed);
        const auto copy = std::make_shared<fields>(
            fields{of.from(), of.is_reliable(), of.is_encrypted(), std::string(of.sender_name()), std::string(of.origin_name()),
                   std::string(of.broadcast_name()), of.origin(), of.pool_id(), of.received()});
        message made(borrowed, copy);
        made.copy_ = copy.get();
        return made;
    }

    /// The source address: the sender's gossip port for a datagram, an ephemeral port for a reliable
    /// message.
    address from() const noexcept { return copy_ ? copy_->from : detail::address_of(gossip_message_from, message_); }

    /// True for a reliable message, and false for datagrams and broadcasts.
    bool is_reliable() const noexcept { return copy_ ? copy_->is_reliable : gossip_message_is_reliable(message_) != 0; }

    /// Whether it was encrypted.
    bool is_encrypted() const noexcept { return copy_ ? copy_->is_encrypted : gossip_message_is_encrypted(message_) != 0; }

    /// The member that sent or forwarded it. Empty if the sender is unknown or isn't a member.
    shared_text sender_name() const noexcept
    {
        return {copy_ ? copy_->sender_name : detail::text_of(gossip_message_sender_name, message_), owner_};
    }

    /// The member that started a relayed broadcast. Empty for other messages.
    shared_text origin_name() const noexcept
    {
        return {copy_ ? copy_->origin_name : detail::text_of(gossip_message_origin_name, message_), owner_};
    }

    /// The name that a relayed broadcast was given by `pool::broadcast_named`, or an empty string.
    shared_text broadcast_name() const noexcept
    {
        return {copy_ ? copy_->broadcast_name : detail::text_of(gossip_message_broadcast_name, message_), owner_};
    }

    /// The identity of a relayed broadcast, if it is one.
    std::optional<gossip::origin> origin() const noexcept
    {
        if (copy_)
            return copy_->origin;
        gossip::origin found;
        if (gossip_message_origin(message_, &found.instance, &found.sequence) != GOSSIP_OK)
            return std::nullopt;
        return found;
    }

    /// The pool in which it arrived.
    std::int32_t pool_id() const noexcept { return copy_ ? copy_->pool_id : gossip_message_pool_id(message_); }

    /// When it arrived, counted from the start of the node; `pool::wall_clock` gives the time of day.
    std::chrono::nanoseconds received() const noexcept
    {
        return copy_ ? copy_->received : std::chrono::nanoseconds(static_cast<std::int64_t>(gossip_message_received_ns(message_)));
    }

    const gossip_message_t *c_handle() const noexcept { return message_; }

private:
    struct fields {
        address from;
        bool is_reliable, is_encrypted;
        std::string sender_name, origin_name, broadcast_name;
        std::optional<gossip::origin> origin;
        std::int32_t pool_id;
        std::chrono::nanoseconds received;
    };

    const gossip_message_t *message_;
    /// If it is set, `message_` may have been freed.
    const fields *copy_ = nullptr;
    detail::data_owner owner_;
};

/// The node that sent a state.
struct state_sender {
    /// Empty if the member is unknown.
    shared_text name;
    /// The peer address of the connection.
    address addr;
};

/// The callbacks of a pool as a base class. Override those that you need.
///
/// Memory: the library shares ownership until the pool is shut down. A `buffer` or a `std::string_view` is
/// valid until the callback returns. You can store all other arguments.
///
/// Threads: the notifications of a pool run one at a time, in order, but not always on the same thread.
/// Questions, and the callbacks of other pools, run concurrently with them. Callbacks may call any function,
/// but a shutdown of their own node or pool fails with `deadlock`. A slow callback delays only the later
/// callbacks of its pool.
///
/// Errors: exceptions are caught, logged, counted and passed to `on_exception`. A question then gets its
/// default answer. A reliable message is still acknowledged.
class delegate {
public:
    delegate() = default;
    delegate(const delegate &) = delete;
    delegate &operator=(const delegate &) = delete;

    /// Runs after the last callback, on the thread that releases the last reference.
    virtual ~delegate() = default;

    /// A member has joined or rejoined. Also called for this node when it starts.
    virtual void notify_join(member who) { (void)who; }

    /// A member has left or was declared dead. Its state says which.
    virtual void notify_leave(member who) { (void)who; }

    /// A member has changed its metadata, or this node its own address.
    virtual void notify_update(member who) { (void)who; }

    /// The process of a member was restarted, so it has lost its state.
    virtual void notify_restart(member who) { (void)who; }

    /// A member has become suspect.
    virtual void notify_suspect(member who) { (void)who; }

    /// The broadcast queue has room again after it refused a broadcast.
    virtual void notify_broadcast_room() {}

    /// This node may have missed broadcasts. Fetch the data that you keep up to date with them.
    virtual void notify_broadcasts_lost() {}

    /// The shared map has changed. If `changed` converts to false, read the whole map.
    virtual void notify_entry(map_entry changed) { (void)changed; }

    /// Other members had declared this node dead. Drop any data that they may have taken over.
    virtual void notify_declared_dead() {}

    /// A server of some topic has come, gone or restarted. Read `pool::servers` again.
    virtual void notify_servers() {}

    /// `other` claims the name of `existing`, and was refused.
    virtual void notify_conflict(member existing, member other) { (void)existing, (void)other; }

    /// This node can't reach any other member or seed. It keeps trying.
    virtual void notify_isolated() {}

    /// This node is no longer isolated, or `returned` lost members are back. `missing` members are still
    /// lost.
    virtual void notify_healed(std::size_t returned, std::size_t missing) { (void)returned, (void)missing; }

    /// The member `by` has changed this node's keys, encryption or label. A pool with a `key_file` has
    /// already saved its keys. Save any other change for the next start.
    virtual void notify_migrated(migration_kind kind, step taken, std::string_view by)
    {
        (void)kind, (void)taken, (void)by;
    }

    /// A message or broadcast has arrived.
    virtual void notify_msg(bytes data, message about) { (void)data, (void)about; }

    /// The state of another node has arrived.
    virtual void merge_remote_state(bytes state, bool join) { (void)state, (void)join; }

    /// Override this instead of `merge_remote_state` if you need the sender.
    virtual void merge_remote_state_from(bytes state, bool join, state_sender sender)
    {
        (void)sender;
        merge_remote_state(state, join);
    }

    /// A member has acknowledged a direct probe, with this ack payload.
    virtual void notify_ping_complete(member who, std::chrono::nanoseconds rtt, bytes payload)
    {
        (void)who, (void)rtt, (void)payload;
    }

    /// Events were dropped because the callbacks didn't keep up. Membership changes are never dropped.
    virtual void notify_overflow(std::uint64_t dropped) { (void)dropped; }

    /// The pool has been shut down. This is the last callback.
    virtual void notify_shutdown() {}

    /// Selects which of the questions below are asked. Called once, when the pool is registered.
    virtual ask asks() const noexcept { return ask::nothing; }

    /// Appends the state for a push/pull to `out` and returns true. If it returns false or is late, the
    /// state of `pool::set_local_state` is sent.
    virtual bool local_state(bool join, buffer out)
    {
        (void)join, (void)out;
        return false;
    }

    /// Decides whether to merge these members in a join. `reason` is for the log. An exception or a late
    /// answer rejects them.
    virtual verdict notify_merge(member_list with, buffer reason)
    {
        (void)with, (void)reason;
        return verdict::accept;
    }

    /// Decides whether a new or changed node may be a member. `reason` is for the log. An exception or a
    /// late answer rejects it.
    virtual verdict notify_alive(member who, buffer reason)
    {
        (void)who, (void)reason;
        return verdict::accept;
    }

    /// Decides whether a member that doesn't respond over UDP may be pinged over TCP. An exception or a
    /// late answer allows it.
    virtual verdict allow_tcp_ping(std::string_view name)
    {
        (void)name;
        return verdict::accept;
    }

#if GOSSIP_HPP_EXCEPTIONS
    /// The callback with this name has thrown an exception.
    virtual void on_exception(const char *callback, std::exception_ptr what) noexcept { (void)callback, (void)what; }
#endif
};

/// The callbacks of a pool as functions. Set those that you need, including questions. `delegate` describes
/// them.
struct callbacks {
    std::function<void(member)> notify_join;
    std::function<void(member)> notify_leave;
    std::function<void(member)> notify_update;
    std::function<void(member existing, member other)> notify_conflict;
    std::function<void()> notify_isolated;
    std::function<void(std::size_t returned, std::size_t missing)> notify_healed;
    std::function<void(migration_kind kind, step taken, std::string_view by)> notify_migrated;
    std::function<void(bytes, message)> notify_msg;
    std::function<void(bytes state, bool join)> merge_remote_state;
    std::function<void(member, std::chrono::nanoseconds rtt, bytes payload)> notify_ping_complete;
    std::function<void(std::uint64_t dropped)> notify_overflow;
    std::function<void()> notify_shutdown;
    std::function<bool(bool join, buffer out)> local_state;
    std::function<verdict(member_list, buffer reason)> notify_merge;
    std::function<verdict(member, buffer reason)> notify_alive;
    std::function<verdict(std::string_view name)> allow_tcp_ping;
#if GOSSIP_HPP_EXCEPTIONS
    std::function<void(const char *callback, std::exception_ptr what)> on_exception;
#endif
    std::function<void(member)> notify_restart = {};
    std::function<void(member)> notify_suspect = {};
    std::function<void()> notify_broadcast_room = {};
    std::function<void()> notify_broadcasts_lost = {};
    std::function<void(bytes state, bool join, state_sender)> merge_remote_state_from = {};
    std::function<void(map_entry)> notify_entry = {};
    std::function<void()> notify_declared_dead = {};
    std::function<void()> notify_servers = {};
};

namespace detail {

#if GOSSIP_HPP_EXCEPTIONS
/// Lets the library log the exception that has ended a callback.
inline void report_exception(const char *callback) noexcept
{
    const auto report = [callback](const char *what) {
        char reason[512];
        std::snprintf(reason, sizeof reason, "%s: %s", callback, what);
        (void)gossip_callback_failed(reason);
    };
    try {
        throw;
    } catch (const std::exception &thrown) {
        report(thrown.what());
    } catch (...) {
        report("unknown exception");
    }
}

inline void pass_exception(delegate &target, const char *callback) noexcept
{
    target.on_exception(callback, std::current_exception());
}

inline void pass_exception(callbacks &target, const char *callback) noexcept
{
    try {
        if (target.on_exception)
            target.on_exception(callback, std::current_exception());
    } catch (...) {
        // There is nowhere to report it.
    }
}
#endif

/// Runs a callback and catches its exceptions.
template <class Target, class Call>
std::int32_t guarded(Target &target, const char *callback, Call call) noexcept
{
#if GOSSIP_HPP_EXCEPTIONS
    try {
        return call();
    } catch (...) {
        report_exception(callback);
        pass_exception(target, callback);
        return 0; // The callback failed.
    }
#else
    (void)target, (void)callback;
    return call();
#endif
}

inline delegate &target_of(std::shared_ptr<delegate> &cell) noexcept
{
    return *cell;
}

inline callbacks &target_of(callbacks &cell) noexcept
{
    return cell;
}

/// The functions that C calls, for a delegate in a heap cell. They copy the arguments, which C frees after the call.
template <class Cell> struct trampolines {
    static void destroy(void *user_data) noexcept { delete static_cast<Cell *>(user_data); }

    template <class Call> static std::int32_t run(void *user_data, const char *callback, Call call) noexcept
    {
        auto &target = target_of(*static_cast<Cell *>(user_data));
        return guarded(target, callback, [&]() -> std::int32_t {
            if constexpr (std::is_void_v<decltype(call(target))>)
                return call(target), 0;
            else
                return static_cast<std::int32_t>(call(target));
        });
    }

    static gossip_delegate_t table() noexcept
    {
        gossip_delegate_t table = {};
        table.struct_size = sizeof table;
        table.destroy = destroy;
        table.notify_join = [](void *user_data, const gossip_member_t *who) noexcept {
            run(user_data, "notify_join", [&](auto &to) { to.notify_join(member::copy_of(who)); });
        };
        table.notify_leave = [](void *user_data, const gossip_member_t *who) noexcept {
            run(user_data, "notify_leave", [&](auto &to) { to.notify_leave(member::copy_of(who)); });
        };
        table.notify_update = [](void *user_data, const gossip_member_t *who) noexcept {
            run(user_data, "notify_update", [&](auto &to) { to.notify_update(member::copy_of(who)); });
        };
        table.notify_restart = [](void *user_data, const gossip_member_t *who) noexcept {
            run(user_data, "notify_restart", [&](auto &to) { to.notify_restart(member::copy_of(who)); });
        };
        table.notify_suspect = [](void *user_data, const gossip_member_t *who) noexcept {
            run(user_data, "notify_suspect", [&](auto &to) { to.notify_suspect(member::copy_of(who)); });
        };
        table.notify_declared_dead = [](void *user_data) noexcept {
            run(user_data, "notify_declared_dead", [&](auto &to) { to.notify_declared_dead(); });
        };
        table.notify_servers = [](void *user_data) noexcept {
            run(user_data, "notify_servers", [&](auto &to) { to.notify_servers(); });
        };
        table.notify_broadcast_room = [](void *user_data) noexcept {
            run(user_data, "notify_broadcast_room", [&](auto &to) { to.notify_broadcast_room(); });
        };
        table.notify_broadcasts_lost = [](void *user_data) noexcept {
            run(user_data, "notify_broadcasts_lost", [&](auto &to) { to.notify_broadcasts_lost(); });
        };
        table.notify_entry = [](void *user_data, const gossip_entry_t *changed) noexcept {
            run(user_data, "notify_entry", [&](auto &to) { to.notify_entry(map_entry::copy_of(changed)); });
        };
        table.notify_conflict = [](void *user_data, const gossip_member_t *existing, const gossip_member_t *other) noexcept {
            run(user_data, "notify_conflict", [&](auto &to) { to.notify_conflict(member::copy_of(existing), member::copy_of(other)); });
        };
        table.notify_isolated = [](void *user_data) noexcept {
            run(user_data, "notify_isolated", [&](auto &to) { to.notify_isolated(); });
        };
        table.notify_healed = [](void *user_data, std::size_t returned, std::size_t missing) noexcept {
            run(user_data, "notify_healed", [&](auto &to) { to.notify_healed(returned, missing); });
        };
        table.notify_migrated = [](void *user_data, std::int32_t kind, std::int32_t taken, const char *by) noexcept {
            run(user_data, "notify_migrated", [&](auto &to) {
                to.notify_migrated(static_cast<migration_kind>(kind), static_cast<step>(taken), by);
            });
        };
        table.notify_msg = [](void *user_data, const std::uint8_t *data, std::size_t len, const gossip_message_t *about) noexcept {
            run(user_data, "notify_msg", [&](auto &to) { to.notify_msg(bytes::copy_of(data, len), message::copy_of(about)); });
        };
        table.merge_remote_state = [](void *user_data, const std::uint8_t *data, std::size_t len, std::int32_t join) noexcept {
            run(user_data, "merge_remote_state", [&](auto &to) { to.merge_remote_state(bytes::copy_of(data, len), join != 0); });
        };
        table.merge_remote_state_from = [](void *user_data, const std::uint8_t *data, std::size_t len, std::int32_t join,
                                           const char *name, std::size_t name_len, const gossip_addr_t *addr) noexcept {
            run(user_data, "merge_remote_state", [&](auto &to) {
                const state_sender sender{shared_text::copy_of({name, name_len}), address(*addr)};
                to.merge_remote_state_from(bytes::copy_of(data, len), join != 0, sender);
            });
        };
        table.notify_ping_complete = [](void *user_data, const gossip_member_t *who, std::int64_t rtt_ns,
                                        const std::uint8_t *payload, std::size_t len) noexcept {
            run(user_data, "notify_ping_complete", [&](auto &to) {
                to.notify_ping_complete(member::copy_of(who), std::chrono::nanoseconds(rtt_ns), bytes::copy_of(payload, len));
            });
        };
        table.notify_overflow = [](void *user_data, std::uint64_t dropped) noexcept {
            run(user_data, "notify_overflow", [&](auto &to) { to.notify_overflow(dropped); });
        };
        table.notify_shutdown = [](void *user_data) noexcept {
            run(user_data, "notify_shutdown", [&](auto &to) { to.notify_shutdown(); });
        };
        table.local_state = [](void *user_data, std::int32_t join, gossip_buffer_t *out) noexcept {
            return run(user_data, "local_state", [&](auto &to) -> bool { return to.local_state(join != 0, buffer(out)); });
        };
        table.notify_merge = [](void *user_data, const gossip_members_t *with, gossip_buffer_t *reason) noexcept {
            return run(user_data, "notify_merge",
                       [&](auto &to) -> verdict { return to.notify_merge(member_list::copy_of(with), buffer(reason)); });
        };
        table.notify_alive = [](void *user_data, const gossip_member_t *who, gossip_buffer_t *reason) noexcept {
            return run(user_data, "notify_alive",
                       [&](auto &to) -> verdict { return to.notify_alive(member::copy_of(who), buffer(reason)); });
        };
        table.allow_tcp_ping = [](void *user_data, const char *name, std::size_t len) noexcept {
            return run(user_data, "allow_tcp_ping",
                       [&](auto &to) -> verdict { return to.allow_tcp_ping(std::string_view(name, len)); });
        };
        return table;
    }
};

template <class Pointer> void keep_if(Pointer &entry, bool wanted) noexcept
{
    if (!wanted)
        entry = nullptr;
}

inline gossip_delegate_t table_of(const std::shared_ptr<delegate> &cell) noexcept
{
    gossip_delegate_t table = trampolines<std::shared_ptr<delegate>>::table();
    const ask asks = cell->asks();
    keep_if(table.local_state, includes(asks, ask::local_state));
    keep_if(table.notify_merge, includes(asks, ask::merge));
    keep_if(table.notify_alive, includes(asks, ask::alive));
    keep_if(table.allow_tcp_ping, includes(asks, ask::tcp_ping));
    return table;
}

inline gossip_delegate_t table_of(const callbacks &cell) noexcept
{
    gossip_delegate_t table = trampolines<callbacks>::table();
    keep_if(table.notify_join, bool(cell.notify_join));
    keep_if(table.notify_leave, bool(cell.notify_leave));
    keep_if(table.notify_update, bool(cell.notify_update));
    keep_if(table.notify_conflict, bool(cell.notify_conflict));
    keep_if(table.notify_isolated, bool(cell.notify_isolated));
    keep_if(table.notify_healed, bool(cell.notify_healed));
    keep_if(table.notify_migrated, bool(cell.notify_migrated));
    keep_if(table.notify_msg, bool(cell.notify_msg));
    keep_if(table.merge_remote_state, bool(cell.merge_remote_state));
    keep_if(table.notify_ping_complete, bool(cell.notify_ping_complete));
    keep_if(table.notify_overflow, bool(cell.notify_overflow));
    keep_if(table.notify_shutdown, bool(cell.notify_shutdown));
    keep_if(table.local_state, bool(cell.local_state));
    keep_if(table.notify_merge, bool(cell.notify_merge));
    keep_if(table.notify_alive, bool(cell.notify_alive));
    keep_if(table.allow_tcp_ping, bool(cell.allow_tcp_ping));
    keep_if(table.notify_restart, bool(cell.notify_restart));
    keep_if(table.notify_suspect, bool(cell.notify_suspect));
    keep_if(table.notify_broadcast_room, bool(cell.notify_broadcast_room));
    keep_if(table.notify_broadcasts_lost, bool(cell.notify_broadcasts_lost));
    keep_if(table.merge_remote_state_from, bool(cell.merge_remote_state_from));
    keep_if(table.notify_entry, bool(cell.notify_entry));
    keep_if(table.notify_declared_dead, bool(cell.notify_declared_dead));
    keep_if(table.notify_servers, bool(cell.notify_servers));
    return table;
}

// Whether a class overrides a function. A private override counts too.
#define GOSSIP_HPP_OVERRIDES(function) \
    template <class Derived, class = void> struct overrides_##function : std::true_type { \
    }; \
    template <class Derived> struct overrides_##function<Derived, std::void_t<decltype(&Derived::function)>> \
        : std::bool_constant<!std::is_same_v<decltype(&Derived::function), decltype(&delegate::function)>> { \
    };
GOSSIP_HPP_OVERRIDES(asks)
GOSSIP_HPP_OVERRIDES(local_state)
GOSSIP_HPP_OVERRIDES(notify_merge)
GOSSIP_HPP_OVERRIDES(notify_alive)
GOSSIP_HPP_OVERRIDES(allow_tcp_ping)
#undef GOSSIP_HPP_OVERRIDES

/// Detects a class that overrides a question but not `asks`.
template <class Derived>
inline constexpr bool declares_its_questions =
    overrides_asks<Derived>::value ||
    !(overrides_local_state<Derived>::value || overrides_notify_merge<Derived>::value ||
      overrides_notify_alive<Derived>::value || overrides_allow_tcp_ping<Derived>::value);

} // namespace detail

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
