// Your own protocols on the node's port: listeners, connections and datagrams.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// An accepted connection. It converts to false if there was none.
struct connection {
    /// An ordinary socket with close-on-exec and TCP_NODELAY. Send with MSG_NOSIGNAL to avoid SIGPIPE.
    unique_fd fd;
    /// The address of the peer.
    address peer;

    explicit operator bool() const noexcept { return static_cast<bool>(fd); }
};

/// The connections that a listener receives.
enum class listener_kind : std::int32_t {
    none = -1,
    native = GOSSIP_LISTENER_NATIVE,
    id = GOSSIP_LISTENER_ID,
    prefix = GOSSIP_LISTENER_PREFIX,
};

/// Receives the TCP connections of one of your own protocols.
///
/// Memory: the destructor closes the listener, but not accepted connections. Threads: any. Before you
/// destroy it, close it and join the threads that accept.
class listener : public handle<gossip_listener_t, gossip_listener_free> {
public:
    using handle::handle;

    /// Accepts the next connection. It is empty after a timeout or a stop, or if the listener is closed.
    ///
    /// Blocks: up to `timeout`. Errors: again, timeout, closed, cancelled (never thrown).
    connection accept(const wait_limit &timeout GOSSIP_HPP_OR(forever), fd_mode mode GOSSIP_HPP_OR(blocking),
                      on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_fd_t fd = -1;
        gossip_addr_t peer = {};
        const auto attempt = [&](std::int32_t ms) {
            return gossip_listener_accept(c_handle(), ms, static_cast<std::uint32_t>(mode), &fd, &peer);
        };
        if (!fail.got(detail::wait_for_item(timeout, attempt)))
            return {};
        return {unique_fd(fd), address(peer)};
    }

    /// A file descriptor that is readable while `accept` wouldn't block. Don't read or close it.
    ///
    /// Memory: the listener owns it. Errors: resource_limit.
    gossip_fd_t fd(on_error fail GOSSIP_HPP_OR_THROW) const { return detail::fd_of(fail, gossip_listener_fd, c_handle()); }

    /// A duplicate of `fd`, for event loops that close the file descriptors that they watch.
    ///
    /// Errors: resource_limit.
    unique_fd watch_fd(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::duplicate(detail::fd_of(fail, gossip_listener_fd, c_handle()), fail);
    }

    /// `none` for an empty listener.
    listener_kind kind() const noexcept { return static_cast<listener_kind>(gossip_listener_kind(c_handle())); }

    /// The name in logs and metrics: `native`, `id 0x0102` or `prefix SSH-`.
    std::string name(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_text(fail, gossip_listener_name, c_handle());
    }

    /// All addresses of its port.
    std::vector<address> local_addrs(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto all = detail::read_list<gossip_addr_t>(fail, gossip_listener_local_addrs, c_handle());
        return {all.begin(), all.end()};
    }

    /// Sets exactly how many connections may be pending, from 1 to 65536. Further ones are closed and
    /// counted.
    ///
    /// Errors: config for an invalid number.
    void set_backlog(std::uint32_t backlog, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_listener_set_backlog(c_handle(), backlog, fail.c_handle()));
    }

    /// The counters.
    queue_stats stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        queue_stats all;
        fail.ok(gossip_listener_stats(c_handle(), &all.accepted, &all.dropped, &all.pending, &all.limit));
        return all;
    }

    /// Stops listening and wakes blocked calls of `accept`.
    void close() const noexcept { (void)gossip_listener_close(c_handle()); }
};

/// Makes `dial` send no id. Use it for the native listener, prefix listeners and ordinary servers.
inline constexpr std::int32_t native = GOSSIP_DIAL_NATIVE;

namespace detail {

/// A dial that a stop can end. `gossip_dial` ignores interrupts and can't be resumed, so it gets a thread of its own.
class background_dial {
public:
    static unique_fd run(std::string_view addr, std::int32_t id, const wait_limit &timeout, fd_mode mode, on_error &fail)
    {
        const auto call = std::make_shared<background_dial>();
        call->addr_ = addr;
        call->id_ = id;
        call->timeout_ms_ = c_timeout(timeout.time());
        call->mode_ = mode;
        if (!fail.ok(timeout.stop_requested() ? GOSSIP_ERR_CANCELLED : start(call)))
            return {};
        // The thread keeps the time, because its error says more than that the timeout has expired.
        if (!fail.ok(call->running_.wait(0, timeout.without_time())))
            return {};
        *fail.c_handle() = call->error_.release();
        fail.ok(call->status_);
        return std::move(call->fd_);
    }

private:
    using pointer = std::shared_ptr<background_dial>;

    static gossip_status_t start(const pointer &call)
    {
        auto argument = std::make_unique<pointer>(call);
        call->running_.add();
        // The program's signal handlers must run on its own threads.
        sigset_t all, before;
        sigfillset(&all);
        ::pthread_sigmask(SIG_SETMASK, &all, &before);
        pthread_t thread;
        const int failed = ::pthread_create(&thread, nullptr, connect, argument.get());
        ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
        if (failed != 0)
            return GOSSIP_ERR_RESOURCE_LIMIT;
        (void)argument.release(); // `connect` deletes it.
        ::pthread_detach(thread);
        return GOSSIP_OK;
    }

    static void *connect(void *argument)
    {
        const std::unique_ptr<pointer> owner(static_cast<pointer *>(argument));
        background_dial &call = **owner;
        gossip_fd_t fd = -1;
        gossip_error_t *error = nullptr;
        call.status_ = gossip_dial(call.addr_.c_str(), call.id_, call.timeout_ms_, static_cast<std::uint32_t>(call.mode_), &fd, &error);
        call.fd_.reset(fd);
        call.error_.reset(error);
        call.running_.finish_one();
        return nullptr;
    }

    std::string addr_;
    std::int32_t id_ = 0, timeout_ms_ = 0;
    fd_mode mode_ = blocking;
    countdown running_;
    gossip_status_t status_ = GOSSIP_OK;
    unique_fd fd_;
    handle<gossip_error_t, gossip_error_free> error_;
};

} // namespace detail

/// Connects to the listener `id` at `host:port`. You don't need a node.
///
/// With a stop token, it connects on a thread of its own. After a stop, that thread runs until the attempt has ended,
/// and closes the connection.
///
/// Threads: any. Blocks: up to `timeout`. Errors: addr_invalid, resolve, connect, again, timeout, reserved,
/// resource_limit, io, cancelled.
inline unique_fd dial(string_arg addr, std::int32_t id, const wait_limit &timeout, fd_mode mode GOSSIP_HPP_OR(blocking),
                      on_error fail GOSSIP_HPP_OR_THROW)
{
    const detail::c_text text(addr, fail, GOSSIP_ERR_ADDR_INVALID);
    if (!text)
        return {};
    if (timeout.c_handle() != nullptr)
        return detail::background_dial::run(addr.view(), id, timeout, mode, fail);
    gossip_fd_t fd = -1;
    fail.ok(gossip_dial(text.get(), id, detail::c_timeout(timeout.time()), static_cast<std::uint32_t>(mode), &fd, fail.c_handle()));
    return unique_fd(fd);
}

/// A datagram; false if there was none.
struct packet {
    /// The payload.
    std::vector<std::uint8_t> data;
    /// The source address.
    address from;

    explicit operator bool() const noexcept { return static_cast<bool>(from); }
};

/// Receives the datagrams that aren't gossip, and sends from the shared port.
///
/// Memory: owns the receiver and its file descriptor. Threads: any. Before you destroy it, close it and
/// join the threads that receive.
class packets : public handle<gossip_packets_t, gossip_packets_free> {
public:
    using handle::handle;

    /// Receives the next datagram. The result is false after a timeout or a stop, or if the receiver is closed.
    ///
    /// Blocks: up to `timeout`. Errors: again, timeout, closed, cancelled (never thrown).
    packet recv(const wait_limit &timeout GOSSIP_HPP_OR(forever), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::uint8_t usual[2048];
        std::vector<std::uint8_t> large;
        gossip_addr_t from = {};
        std::size_t len = 0;
        gossip_status_t status = receive(usual, sizeof usual, &len, &from, timeout);
        const bool fits = status != GOSSIP_ERR_BUFFER_TOO_SMALL;
        // A datagram that doesn't fit stays queued, but another thread may receive it first.
        while (status == GOSSIP_ERR_BUFFER_TOO_SMALL) {
            large.resize(len);
            status = receive(large.data(), large.size(), &len, &from, timeout);
        }
        if (!fail.got(status))
            return {};
        if (fits)
            large.assign(usual, usual + len);
        large.resize(len);
        return {std::move(large), address(from)};
    }

    /// Receives into `buf` and returns the length. 0 can mean an empty datagram or none; without a
    /// datagram, the error_code is set and `from` is unchanged. A datagram that doesn't fit stays
    /// queued. 65535 bytes are always enough.
    ///
    /// Blocks: up to `timeout`. Errors: buffer_too_small; again, timeout, closed, cancelled (not thrown).
    std::size_t recv_into(void *buf, std::size_t cap, address &from, const wait_limit &timeout GOSSIP_HPP_OR(forever),
                          on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_addr_t addr = {};
        std::size_t len = 0;
        if (!fail.got(receive(buf, cap, &len, &addr, timeout)))
            return 0;
        from = address(addr);
        return len;
    }

    /// Sends a datagram from the shared port. Only DNS and QUIC may begin with 0xFE.
    ///
    /// Errors: reserved, too_large, invalid_arg, closed, again if the socket has no room, io.
    void send(const address &to, bytes data, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_packets_send(c_handle(), to.c_handle(), data.data(), data.c_size(), fail.c_handle()));
    }

    /// A file descriptor that is readable while `recv` wouldn't block. Don't read or close it.
    ///
    /// Memory: the receiver owns it. Errors: resource_limit.
    gossip_fd_t fd(on_error fail GOSSIP_HPP_OR_THROW) const { return detail::fd_of(fail, gossip_packets_fd, c_handle()); }

    /// A duplicate of `fd`, for event loops that close the file descriptors that they watch.
    ///
    /// Errors: resource_limit.
    unique_fd watch_fd(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::duplicate(detail::fd_of(fail, gossip_packets_fd, c_handle()), fail);
    }

    /// All addresses from which it sends.
    std::vector<address> local_addrs(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto all = detail::read_list<gossip_addr_t>(fail, gossip_packets_local_addrs, c_handle());
        return {all.begin(), all.end()};
    }

    /// The counters.
    queue_stats stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        queue_stats all;
        fail.ok(gossip_packets_stats(c_handle(), &all.accepted, &all.dropped, &all.pending, &all.limit));
        return all;
    }

    /// Stops receiving and wakes blocked calls of `recv`.
    void close() const noexcept { (void)gossip_packets_close(c_handle()); }

private:
    gossip_status_t receive(void *buf, std::size_t cap, std::size_t *len, gossip_addr_t *from, const wait_limit &timeout) const
    {
        return detail::wait_for_item(timeout, [&](std::int32_t ms) { return gossip_packets_recv(c_handle(), buf, cap, len, from, ms); });
    }
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
