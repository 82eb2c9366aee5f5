// A node, which owns the port and the pools.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// A node: one TCP and UDP port, shared by up to 256 pools and your own listeners. The constructor binds
/// the port, and `start` starts serving it.
///
/// Memory: the destructor shuts the node down without leaving, and waits for running callbacks. Unless
/// `shutdown` was called, the other members treat that as a crash. Pools and listeners may be destroyed
/// before or after it. Threads: any. Errors: most functions also fail with closed after the shutdown.
class node : public handle<gossip_t, gossip_free> {
public:
    using handle::handle;

    /// Empty.
    node() noexcept = default;

    /// Checks the configuration and binds the port.
    ///
    /// Memory: copies the configuration. Errors: config with `failure::problems`, addr_in_use,
    /// addr_invalid, resource_limit, io; abi_mismatch if the library is incompatible.
    explicit node(const config &with, on_error fail GOSSIP_HPP_OR_THROW) { open(with, nullptr, fail); }

    /// Uses sockets that are already bound: a TCP and a UDP socket for each address.
    ///
    /// Memory: empties `sockets` on success. Errors: as above; invalid_arg for missing or unsuitable
    /// sockets.
    node(const config &with, std::vector<unique_fd> &sockets, on_error fail GOSSIP_HPP_OR_THROW)
    {
        std::vector<gossip_fd_t> fds;
        for (const unique_fd &socket : sockets)
            fds.push_back(socket.get());
        if (!open(with, &fds, fail))
            return;
        for (unique_fd &socket : sockets)
            (void)socket.release(); // Closed by the library.
        sockets.clear();
    }

    /// Starts serving the port and all registered pools. If it fails, nothing is started.
    ///
    /// Errors: resource_limit, io, rejected.
    void start(on_error fail GOSSIP_HPP_OR_THROW) const { fail.ok(gossip_start(c_handle(), fail.c_handle())); }

    /// Closes the listening sockets before a restart. `listener::accept` returns the pending connections
    /// and then `closed`. New connections are queued for the next process if it has copies of the sockets.
    ///
    /// Errors: invalid_state before the start.
    void stop_accepting(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_stop_accepting(c_handle(), fail.c_handle()));
    }

    /// Leaves all pools, like `pool::leave`.
    ///
    /// Blocks: up to `timeout`. Errors: invalid_state before the start; again, timeout.
    void leave(const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_leave(c_handle(), detail::stoppable(timeout).ms(), fail.c_handle()));
    }

    /// Stops the node without leaving, waits for its callbacks, and releases all delegates. After a
    /// timeout or a stop, call it again. It needs up to 200 ms to notice either.
    ///
    /// Blocks: up to `timeout`. Errors: deadlock from a callback of this node; again, timeout if a callback
    /// is still running.
    void shutdown(const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        detail::shut_down(fail, gossip_shutdown, c_handle(), timeout);
    }

    /// Whether it was started and not shut down.
    bool is_running() const noexcept { return gossip_is_running(c_handle()) != 0; }

    /// The node's name, which is the host name by default.
    std::string name(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_text(fail, gossip_node_name, c_handle());
    }

    /// The first bound address, with the actual port number.
    address local_addr(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return address(detail::output<gossip_addr_t>(fail, gossip_local_addr, c_handle()));
    }

    /// All bound addresses, with the actual port number.
    std::vector<address> local_addrs(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto all = detail::read_list<gossip_addr_t>(fail, gossip_local_addrs, c_handle());
        return {all.begin(), all.end()};
    }

    /// The address that the node advertises to other members.
    address advertise_addr(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return address(detail::output<gossip_addr_t>(fail, gossip_advertise_addr, c_handle()));
    }

    /// The receive buffer that the system granted the UDP sockets, in bytes.
    std::size_t udp_recv_buffer(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::output<std::size_t>(fail, gossip_udp_recv_buffer, c_handle());
    }

    /// Adds a pool without callbacks. On a running node it starts immediately.
    ///
    /// Memory: copies the configuration. Errors: config with `failure::problems`, exists, rejected; closed
    /// if the queue is closed.
    pool register_pool(const pool_config &with, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return add(with, nullptr, fail);
    }

    /// Adds a pool with callbacks.
    ///
    /// Memory: the library keeps the callbacks until the pool is shut down or this call fails. Errors: as above;
    /// invalid_arg if the configuration has a queue.
    pool register_pool(const pool_config &with, callbacks calls, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return add_delegate(with, std::make_unique<callbacks>(std::move(calls)), fail);
    }

    /// Adds a pool with a delegate, which may be null or shared with other pools.
    ///
    /// Memory: the library shares ownership until the pool is shut down or this call fails. Errors: as
    /// above.
    template <class Delegate, class = std::enable_if_t<std::is_base_of_v<delegate, Delegate>>>
    pool register_pool(const pool_config &with, std::shared_ptr<Delegate> calls, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        static_assert(detail::declares_its_questions<Delegate>,
                      "a delegate that overrides a question must override `asks`, or it is never asked");
        if (calls == nullptr)
            return add(with, nullptr, fail);
        return add_delegate(with, std::make_unique<std::shared_ptr<delegate>>(std::move(calls)), fail);
    }

    /// Adds a pool that owns its delegate.
    template <class Delegate, class = std::enable_if_t<std::is_base_of_v<delegate, Delegate>>>
    pool register_pool(const pool_config &with, std::unique_ptr<Delegate> calls, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        static_assert(detail::declares_its_questions<Delegate>,
                      "a delegate that overrides a question must override `asks`, or it is never asked");
        if (calls == nullptr)
            return add(with, nullptr, fail);
        return add_delegate(with, std::make_unique<std::shared_ptr<delegate>>(std::move(calls)), fail);
    }

    /// A new handle for the pool with this id.
    ///
    /// Errors: not_found, invalid_arg.
    pool get_pool(std::int32_t id, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return pool(detail::output<gossip_pool_t *>(fail, gossip_get_pool, c_handle(), id));
    }

    /// The ids of all pools, ascending.
    std::vector<std::int32_t> list_pools(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_list<std::int32_t>(fail, gossip_list_pools, c_handle());
    }

    /// Listens for connections that `dial` makes with this id: 0 to 0xFFFF, except 0xFE00 to 0xFEFF.
    ///
    /// Errors: reserved, exists, invalid_arg.
    listener listen(std::int32_t id, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return listener(detail::output<gossip_listener_t *>(fail, gossip_listen, c_handle(), id));
    }

    /// Listens for all connections that don't belong to a pool or another listener, such as HTTP. No bytes
    /// are consumed.
    ///
    /// Errors: exists.
    listener listen_tcp(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return listener(detail::output<gossip_listener_t *>(fail, gossip_listen_tcp, c_handle()));
    }

    /// Listens for connections that begin with a prefix of 1 to 64 bytes. No bytes are consumed.
    ///
    /// Errors: invalid_arg, reserved; exists if the prefix could also match another listener or a pool.
    listener listen_prefix(bytes prefix, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return listener(detail::output<gossip_listener_t *>(fail, gossip_listen_prefix, c_handle(), prefix.data(),
                                                            prefix.c_size()));
    }

    /// Starts receiving the datagrams that don't belong to a pool. A node has at most one receiver.
    ///
    /// Errors: exists.
    gossip::packets packets(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return gossip::packets(detail::output<gossip_packets_t *>(fail, gossip_packets, c_handle()));
    }

    /// The listeners that are open now.
    gossip::listeners listeners(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return gossip::listeners(detail::output<gossip_listeners_t *>(fail, gossip_listeners, c_handle()));
    }

    /// The counters of the port, its listeners and its packet receiver.
    gossip::stats stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return gossip::stats(detail::output<gossip_stats_t *>(fail, gossip_stats, c_handle()));
    }

    /// The metrics of port, listeners and pools as text for Prometheus, to be served as
    /// `text/plain; version=0.0.4; charset=utf-8`.
    std::string metrics_text(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_text(fail, gossip_metrics_text, c_handle());
    }

    /// Passes log records up to `level` to `sink`, replacing the previous sink. It runs on its own thread,
    /// one record at a time, and its exceptions are ignored. The node never waits for it. Without a sink,
    /// warnings and errors go to standard error unless `level` is `off`.
    ///
    /// Memory: the library keeps the sink until it is replaced or the node is shut down. Errors: resource_limit.
    void set_log(log_level level, std::function<void(record)> sink, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (!sink) {
            fail.ok(gossip_set_log(c_handle(), static_cast<std::int32_t>(level), nullptr, nullptr, nullptr, fail.c_handle()));
            return;
        }
        auto cell = std::make_unique<std::function<void(record)>>(std::move(sink));
        fail.ok(gossip_set_log(c_handle(), static_cast<std::int32_t>(level), log_record, cell.release(), free_log, fail.c_handle()));
    }

    /// Sends log records up to `level` to a queue, as `log` events with this tag. It replaces the previous
    /// sink, and an empty queue handle removes it.
    ///
    /// Errors: closed, also for the queue; resource_limit.
    void set_log(log_level level, const queue &into, std::uint64_t tag GOSSIP_HPP_OR(0), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_set_log_queue(c_handle(), static_cast<std::int32_t>(level), into.c_handle(), tag, fail.c_handle()));
    }

    /// The counters `delivered` and `dropped` of the log sink.
    gossip::stats log_stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return gossip::stats(detail::output<gossip_stats_t *>(fail, gossip_log_stats, c_handle()));
    }

private:
    bool open(const config &with, const std::vector<gossip_fd_t> *fds, on_error &fail)
    {
        gossip_t *made = nullptr;
        gossip_status_t status = gossip_abi_check(GOSSIP_ABI_VERSION);
        if (!with)
            status = GOSSIP_ERR_NULL_ARG; // C would use the defaults.
        if (status == GOSSIP_OK)
            status = fds == nullptr ? gossip_new(with.c_handle(), &made, fail.c_handle())
                                    : gossip_new_with_sockets(with.c_handle(), fds->data(), fds->size(), &made, fail.c_handle());
        reset(made);
        return fail.ok(status);
    }

    pool add(const pool_config &with, const gossip_delegate_t *table, on_error &fail) const
    {
        return pool(detail::output<gossip_pool_t *>(fail, gossip_register_pool, c_handle(), with.c_handle(), table));
    }

    template <class Cell> pool add_delegate(const pool_config &with, std::unique_ptr<Cell> cell, on_error &fail) const
    {
        gossip_delegate_t table = detail::table_of(*cell);
        table.user_data = cell.release(); // `destroy` is called even if the call fails.
        return add(with, &table, fail);
    }

    static void log_record(void *user_data, const gossip_record_t *borrowed) noexcept
    {
        auto &sink = *static_cast<std::function<void(record)> *>(user_data);
#if GOSSIP_HPP_EXCEPTIONS
        try {
            sink(record::copy_of(borrowed));
        } catch (...) {
            // Logging it would call the sink again.
        }
#else
        sink(record::copy_of(borrowed));
#endif
    }

    static void free_log(void *user_data) noexcept { delete static_cast<std::function<void(record)> *>(user_data); }
};

/// The sockets that systemd passed, for the constructor of `node`. `unset` removes the environment
/// variables, so that child processes don't see them.
///
/// Threads: call it before you start other threads. Errors: not_found if nothing was passed, config for an
/// invalid variable.
inline std::vector<unique_fd> sockets_from_systemd(bool unset, on_error fail GOSSIP_HPP_OR_THROW)
{
    const auto fds = detail::read_list<gossip_fd_t>(fail, [&](gossip_fd_t *array, std::size_t cap, std::size_t *count) {
        return gossip_sockets_from_systemd(unset, array, cap, count, fail.c_handle());
    });
    std::vector<unique_fd> all;
    for (const gossip_fd_t fd : fds)
        all.emplace_back(fd);
    return all;
}

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
