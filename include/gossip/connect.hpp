// A pool of identical processes, which one call opens.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// The pool of an application's workers, as `gossip_connect` opens it:
///
///     gossip::connected_pool shop("shop", {{"map_file", "shop.map"}}, 30s);
///
/// Memory: it owns its node. Without `disconnect`, the destructor leaves within 3.5 s, and only logs a failure.
/// In a forked child it doesn't leave. Threads: any.
class connected_pool : public pool {
public:
    /// A configuration key and its value. A null pointer makes the constructor of the pool fail.
    struct setting {
        /// Copies both strings.
        setting(string_arg name, string_arg text)
            : key(name.view()), value(text.view()), is_null(name.is_null() || text.is_null())
        {
        }

        /// The copies, and whether one of the strings was null.
        std::string key, value;
        bool is_null;
    };

    /// The result of `disconnect`.
    struct outcome {
        /// The map has shared entries that are neither saved nor confirmed by a member that stays.
        bool writes_may_be_lost;
    };

    /// Points to the node while the pool exists.
    class node_pointer {
    public:
        /// Borrows the handle.
        explicit node_pointer(const gossip_t *borrowed) noexcept : node_(const_cast<gossip_t *>(borrowed)) {}
        node_pointer(const node_pointer &) = delete;
        node_pointer &operator=(const node_pointer &) = delete;
        ~node_pointer() { (void)node_.release(); }

        /// The node's functions.
        const gossip::node *operator->() const noexcept { return &node_; }

    private:
        gossip::node node_;
    };

    /// Empty.
    connected_pool() noexcept = default;

    /// Makes this process a worker of the application `name`, and waits until it is ready. With 0ms it
    /// succeeds without waiting. The settings override the environment.
    ///
    /// Blocks: up to `timeout`. Errors: config, addr_in_use; timeout, with the reason why the worker isn't
    /// ready; abi_mismatch if the library is incompatible.
    connected_pool(string_arg name, const std::vector<setting> &settings, const wait_limit &timeout,
                   on_error fail GOSSIP_HPP_OR_THROW)
    {
        open(name, settings, nullptr, timeout, fail);
    }

    /// The same, with a queue that receives the pool's events with the tag 0.
    connected_pool(string_arg name, const std::vector<setting> &settings, const queue &into, const wait_limit &timeout,
                   on_error fail GOSSIP_HPP_OR_THROW)
    {
        open(name, settings, into.c_handle(), timeout, fail);
    }

    /// The node, for its log, metrics and listeners: `shop.own_node()->metrics_text()`.
    node_pointer own_node() const noexcept { return node_pointer(gossip_pool_node(c_handle())); }

    /// Leaves, and shuts the node down. This handle is empty afterwards, also after an error.
    ///
    /// Blocks: up to `timeout`, and then until running handlers return. Errors: again, timeout; writes_lost if
    /// the worker has seeds or a map file, and its own shared writes are neither saved nor confirmed.
    outcome disconnect(const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW)
    {
        // `gossip_disconnect` reports a loss in its status or in its flag, so a second handle supplies the flag.
        std::int32_t pool_id = -1, kept = 0;
        gossip_pool_t *second = nullptr;
        if (gossip_pool_id(c_handle(), &pool_id) == GOSSIP_OK)
            (void)gossip_get_pool(gossip_pool_node(c_handle()), pool_id, &second);
        const pool ended(second);
        fail.ok(gossip_disconnect(release(), detail::stoppable(timeout).ms(), nullptr, fail.c_handle()));
        (void)gossip_pool_leave_kept_map(ended.c_handle(), &kept);
        return {kept == 0};
    }

private:
    friend struct connect_config;

    /// Empty after an error.
    static std::vector<const char *> as_list(const std::vector<setting> &settings, on_error &fail)
    {
        std::vector<const char *> list;
        for (const setting &each : settings) {
            if (each.is_null) {
                fail.ok(GOSSIP_ERR_NULL_ARG, detail::null_text);
                return {};
            }
            if (each.key.find('\0') != std::string::npos || each.value.find('\0') != std::string::npos) {
                fail.ok(GOSSIP_ERR_CONFIG, detail::nul_in_text);
                return {};
            }
            list.push_back(each.key.c_str());
            list.push_back(each.value.c_str());
        }
        list.push_back(nullptr);
        return list;
    }

    void open(string_arg name, const std::vector<setting> &settings, const gossip_queue_t *into, const wait_limit &timeout,
              on_error &fail)
    {
        const detail::c_text application(name, fail);
        if (!application)
            return;
        const std::vector<const char *> list = as_list(settings, fail);
        if (list.empty())
            return;
        gossip_pool_t *made = nullptr;
        gossip_status_t status = gossip_abi_check(GOSSIP_ABI_VERSION);
        if (status == GOSSIP_OK)
            status = gossip_connect(application.get(), list.data(), into, detail::stoppable(timeout).ms(), &made, fail.c_handle());
        reset(made);
        fail.ok(status);
    }
};

/// The configurations that `connected_pool` would use, with the same defaults, variables and checks. A node that you
/// build from them is a worker too, and can have a log, a delegate, listeners and further pools:
///
///     const gossip::connect_config shop("shop", {});
///     const gossip::node node(shop.of_node);
///     const gossip::pool pool = node.register_pool(shop.of_pool, hooks);
struct connect_config {
    /// It opens nothing. The node logs the warnings about the settings when you start it.
    ///
    /// Errors: config; both configurations are empty then.
    connect_config(string_arg name, const std::vector<connected_pool::setting> &settings, on_error fail GOSSIP_HPP_OR_THROW)
    {
        const detail::c_text application(name, fail);
        if (!application)
            return;
        const std::vector<const char *> list = connected_pool::as_list(settings, fail);
        if (list.empty())
            return;
        gossip_config_t *made_of_node = nullptr;
        gossip_pool_config_t *made_of_pool = nullptr;
        fail.ok(gossip_connect_config(application.get(), list.data(), &made_of_node, &made_of_pool, fail.c_handle()));
        of_node = gossip::config(made_of_node);
        of_pool = gossip::pool_config(made_of_pool);
    }

    /// For the constructor of `node`.
    gossip::config of_node{static_cast<gossip_config_t *>(nullptr)};
    /// For `node::register_pool`.
    gossip::pool_config of_pool;
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
