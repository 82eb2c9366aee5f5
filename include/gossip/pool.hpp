// A pool, with the arguments and results of its functions.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// The result of `pool::request_first` and `pool::call`.
struct first_reply {
    /// The member that has replied. After a failure of `request_first`, the one that was tried last, if any.
    gossip::member member;
    /// The reply.
    bytes data;
};

/// The result of `pool::request_all` for one member.
struct member_reply {
    /// The member that was asked.
    gossip::member member;
    /// The reply. Empty after a failure.
    bytes data;
    /// Why there is no reply, as for `pool::request`. It converts to false after a success.
    gossip::failure failure;
};

/// A name and a value for `pool::with_headers`. It owns copies of both.
class header {
public:
    /// A null pointer, such as the result of `getenv` for an unset variable, makes `with_headers` fail.
    header(string_arg name, string_arg value)
        : name_(name.view()), value_(value.view()), has_null_(name.is_null() || value.is_null())
    {
    }

    /// An element of a `std::map`, or of `event::headers`.
    template <class Name, class Value> header(const std::pair<Name, Value> &both) : header(both.first, both.second) {}

private:
    friend class pool;

    std::string name_, value_;
    bool has_null_;
};

/// All subjects that begin with a text, for `pool::subscribe`. The empty prefix matches everything.
class prefix {
public:
    /// Copies `text`. A null pointer makes `subscribe` fail.
    explicit prefix(string_arg text) : text_(text.view()), is_null_(text.is_null()) {}

private:
    friend class pool;

    string_arg text() const { return is_null_ ? string_arg(nullptr) : string_arg(text_); }

    std::string text_;
    bool is_null_;
};

/// The result of `pool::subscribe`. Destroying or resetting it ends the subscription, and removes its publications
/// from the queue.
///
/// Memory: the pool and the queue may be destroyed before or after it. Threads: one at a time.
class [[nodiscard]] subscription : public handle<gossip_subscription_t, gossip_subscription_free> {
public:
    using handle::handle;
};

/// A handle for a pool. A pool can have several.
///
/// Memory: destroying the handle doesn't stop the pool, which runs until it or its node is shut down.
/// Threads: any. Errors: most functions also fail with invalid_state before the start, and with closed
/// after the shutdown.
class pool : public handle<gossip_pool_t, gossip_pool_free> {
public:
    using handle::handle;

    /// The pool's id, or -1 after an error.
    std::int32_t id(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int32_t id = -1;
        fail.ok(gossip_pool_id(c_handle(), &id));
        return id;
    }

    /// A copy of the configuration that the pool was registered with, without its queue.
    pool_config config(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return pool_config(detail::output<gossip_pool_config_t *>(fail, gossip_pool_get_config, c_handle()));
    }

    /// The memberlist protocol version that this node uses in the pool.
    std::int32_t protocol_version(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::output<std::int32_t>(fail, gossip_pool_protocol_version, c_handle());
    }

    /// Joins by exchanging state with the seeds: `host`, `host:port` or `name/host:port`. It succeeds if
    /// one responds, and returns when the state has been merged.
    ///
    /// Blocks: up to `timeout`. Errors: join_failed, with the reasons in `failure::problems`; crypto,
    /// protocol or rejected if all seeds failed for that reason; again, timeout, cancelled, invalid_arg.
    joined join(const texts &seeds, const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_joined_t *made = nullptr;
        if (!seeds.ok()) {
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
            return {};
        }
        const auto [list, lens] = seeds.c_texts();
        fail.ok(gossip_pool_join(c_handle(), list.data(), lens.size(), detail::stoppable(timeout).ms(), &made, fail.c_handle()));
        return joined(made);
    }

    /// Adds seeds that the pool keeps trying to join. The pool's queue receives the result of the first
    /// attempt as `seeds_tried`.
    ///
    /// Errors: config for an invalid seed.
    void add_seeds(const texts &seeds, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (!seeds.ok()) {
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
            return;
        }
        const auto [list, lens] = seeds.c_texts();
        fail.ok(gossip_pool_add_seeds(c_handle(), list.data(), lens.size(), fail.c_handle()));
    }

    /// Waits until this node has joined another member and loaded the shared map, and tries the seeds
    /// meanwhile. A timeout is not an error, because the first node of a cluster finds no other member.
    /// With `min_members`, the result is `incomplete` until the node has listed that many members.
    ///
    /// Blocks: up to `timeout`. Errors: invalid_state before the start or after a leave.
    readiness wait_ready(const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto result = detail::output<std::int32_t>(fail, gossip_pool_wait_ready, c_handle(), detail::stoppable(timeout).ms());
        return static_cast<readiness>(result);
    }

    /// Why this node isn't ready, as a text for operators. Empty if it is ready, or has been reported alone.
    ///
    /// Errors: invalid_state before the start.
    std::string why_not_ready(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_text(fail, gossip_pool_why_not_ready, c_handle());
    }

    /// Leaves gracefully, so that the other members list this node as left and not as dead.
    ///
    /// You needn't stop serving first: it refuses new requests, and finishes the accepted ones. Their handlers
    /// can still write, broadcast and call in this pool, and a successful leave loses none of that.
    ///
    /// Blocks: up to `timeout`, until the members have acknowledged it. Errors: again, timeout; the leave
    /// then continues in the background.
    void leave(const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_leave(c_handle(), detail::stoppable(timeout).ms(), fail.c_handle()));
    }

    /// A snapshot of the alive and suspect members, including this node, sorted by name. It also works
    /// before the start and after the shutdown.
    gossip::members members(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return gossip::members(detail::output<gossip_members_t *>(fail, gossip_pool_members, c_handle()));
    }

    /// The number of alive and suspect members, including this node.
    std::size_t num_members(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::output<std::size_t>(fail, gossip_pool_num_members, c_handle());
    }

    /// This node as a member. After the shutdown it returns the last value.
    kept_member local_node(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return kept_member(gossip::members(detail::output<gossip_members_t *>(fail, gossip_pool_local_node, c_handle())));
    }

    /// Whether the latest leave has succeeded and is confirmed: a member that stays has confirmed all shared
    /// entries and broadcasts that this node holds, or no member may stay. Otherwise data may be lost. It is
    /// false before a leave, and again after a join. It also works after the shutdown.
    bool leave_confirmed(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::output<std::int32_t>(fail, gossip_pool_leave_confirmed, c_handle()) != 0;
    }

    /// Whether the map outlives the latest leave: a member that stays has confirmed its shared entries, or
    /// they are saved in the `map_file`, or there are none. It is false before a leave, and again after a join.
    bool leave_kept_map(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::output<std::int32_t>(fail, gossip_pool_leave_kept_map, c_handle()) != 0;
    }

    /// This node's health score. 0 is healthy, and failed probes raise it.
    std::int32_t health_score(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::output<std::int32_t>(fail, gossip_pool_health_score, c_handle());
    }

    /// Converts `message::received` to the time of day, by the system clock as it is set now.
    std::chrono::system_clock::time_point wall_clock(std::chrono::nanoseconds received,
                                                     on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto received_ns = static_cast<std::uint64_t>(received.count());
        return detail::unix_time(detail::output<std::int64_t>(fail, gossip_pool_wall_clock, c_handle(), received_ns));
    }

    /// Announces new metadata of at most GOSSIP_META_MAX bytes, and waits until it has been gossiped.
    ///
    /// Blocks: up to `timeout`. Errors: too_large; again or timeout, after which it is still announced.
    void update_node(bytes meta, const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_update_node(c_handle(), meta.data(), meta.c_size(), detail::stoppable(timeout).ms(), fail.c_handle()));
    }

    /// Sets the state that other members receive in push/pulls.
    ///
    /// Errors: too_large.
    void set_local_state(bytes state, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_set_local_state(c_handle(), state.data(), state.c_size(), fail.c_handle()));
    }

    /// Sets the payload of this node's acks.
    ///
    /// Errors: too_large.
    void set_ack_payload(bytes payload, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_set_ack_payload(c_handle(), payload.data(), payload.c_size(), fail.c_handle()));
    }

    /// Makes all members forget a lost member that won't return. A member that still responds stays.
    /// The IP address of a host stands for all its members.
    ///
    /// Errors: not_found.
    void forget(bytes name, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_forget(c_handle(), name.data(), name.c_size(), fail.c_handle()));
    }

    /// Disables the fallback TCP ping for these members. The list replaces the previous one.
    ///
    /// Errors: invalid_arg.
    void disable_tcp_pings_for(const texts &names, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto [list, lens] = names.c_texts();
        fail.ok(gossip_pool_disable_tcp_pings_for(c_handle(), list.data(), lens.data(), lens.size(), fail.c_handle()));
    }

    /// Writes an entry of the shared map, which needs the setting `map_size`. `key` has 1 to 255
    /// bytes, and `value` up to 1 MiB. The entry expires after `ttl`. With a `map_file`,
    /// a shared write waits up to 250 ms for the journal.
    ///
    /// Errors: map_full, too_large, invalid_utf8; invalid_arg for an empty key or a `ttl` that isn't
    /// positive; config if `map_size` is 0; invalid_state after a leave.
    void put(string_arg key, bytes value, entry_kind kind GOSSIP_HPP_OR(entry_kind::shared),
             time_limit ttl GOSSIP_HPP_OR(no_limit), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        // An empty container may have a null pointer, which would delete the entry.
        if (const std::optional<std::int64_t> ttl_ms = c_ttl(ttl, fail))
            write_entry(key, value.c_size() == 0 ? bytes("") : value, kind, *ttl_ms, fail);
    }

    /// Writes pairs of key and value in order, as `put` does, but with less work for each. It isn't a
    /// transaction: it stops at the first entry that fails, and the earlier ones stay. Returns their number.
    /// If the disk has failed, that number includes only the entries that the journal has.
    ///
    /// Errors: as `put`.
    std::size_t put_many(const std::vector<std::pair<std::string_view, bytes>> &batch, entry_kind kind GOSSIP_HPP_OR(entry_kind::shared),
                         time_limit ttl GOSSIP_HPP_OR(no_limit), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return write_entries(batch, kind, ttl, fail);
    }

    /// As above, for a list in braces, whose keys may be null pointers.
    std::size_t put_many(std::initializer_list<std::pair<string_arg, bytes>> batch, entry_kind kind GOSSIP_HPP_OR(entry_kind::shared),
                         time_limit ttl GOSSIP_HPP_OR(no_limit), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return write_entries(batch, kind, ttl, fail);
    }

    /// Deletes the shared entry `key`, or this member's own. Errors: as `put`.
    void remove(string_arg key, entry_kind kind GOSSIP_HPP_OR(entry_kind::shared), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        write_entry(key, bytes(), kind, 0, fail);
    }

    /// Deletes the entries of a range of keys in order, as `remove` does, but with less work for each. It isn't a
    /// transaction: it stops at the first key that fails. Returns how many keys are done, including those without an entry.
    /// If the disk has failed, that number includes only the deletions that the journal has.
    ///
    /// Errors: as `put`.
    template <class Keys>
    std::size_t remove_many(Keys &&keys, entry_kind kind GOSSIP_HPP_OR(entry_kind::shared), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return remove_entries(keys, kind, fail);
    }

    /// As above, for a list in braces.
    std::size_t remove_many(std::initializer_list<string_arg> keys, entry_kind kind GOSSIP_HPP_OR(entry_kind::shared),
                            on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return remove_entries(keys, kind, fail);
    }

    /// The value of the shared entry `key`, if it exists. For own entries, use `each`. It reads this node's copy of
    /// the map, and never waits for the network.
    ///
    /// Errors: invalid_utf8; config if `map_size` is 0; again while the node isn't ready.
    std::optional<std::string> get(string_arg key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (!detail::is_given(key, fail))
            return {};
        const detail::c_text text(key.view());
        gossip_status_t status = GOSSIP_ERR_NOT_FOUND;
        std::string value = detail::read_text(fail, [&](char *buf, std::size_t cap, std::size_t *len) -> gossip_status_t {
            if (text.ok)
                status = gossip_pool_get(c_handle(), text.get(), buf, cap, len, fail.c_handle());
            return status == GOSSIP_ERR_NOT_FOUND ? GOSSIP_OK : status;
        });
        return status == GOSSIP_OK ? std::optional(std::move(value)) : std::nullopt;
    }

    /// The shared entries and the own entries of all live members whose keys begin with `prefix`.
    ///
    /// Errors: as `get`.
    map_entries entries(string_arg prefix GOSSIP_HPP_OR({}), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (!detail::is_given(prefix, fail))
            return {};
        const detail::c_text text(prefix.view());
        gossip_entries_t *made = nullptr;
        fail.ok(text.ok ? gossip_pool_entries(c_handle(), text.get(), &made, fail.c_handle()) : GOSSIP_OK);
        return map_entries(made);
    }

    /// The own entries that the live members have for exactly `key`, sorted by member.
    ///
    /// Errors: as `get`.
    map_entries each(string_arg key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (!detail::is_given(key, fail))
            return {};
        const detail::c_text text(key.view());
        gossip_entries_t *made = nullptr;
        fail.ok(text.ok ? gossip_pool_each(c_handle(), text.get(), &made, fail.c_handle()) : GOSSIP_OK);
        return map_entries(made);
    }

    /// Whether this node has the whole shared map. A node with seeds has it once it has loaded the map from a
    /// member, or if its only seed is the node itself. A worker without seeds has it as soon as it is ready. Any
    /// other node without seeds has it once it has written an entry, restored one from its file, or taken part in a join.
    ///
    /// Errors: as `get`.
    bool map_is_complete(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::output<std::int32_t>(fail, gossip_pool_map_is_complete, c_handle()) != 0;
    }

    /// Sends a message to all other members.
    ///
    /// Blocks: up to `timeout` for room in the queue, not for delivery. Errors: too_large above
    /// `max_broadcast_size`; again, timeout if the queue is full; invalid_state after a leave.
    void broadcast(bytes data, const wait_limit &timeout GOSSIP_HPP_OR(milliseconds(0)), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_broadcast(c_handle(), data.data(), data.c_size(), detail::stoppable(timeout).ms(), fail.c_handle()));
    }

    /// Broadcasts a message that replaces this node's older broadcasts with the same name, which has up to
    /// 255 bytes.
    void broadcast_named(bytes name, bytes data, const wait_limit &timeout GOSSIP_HPP_OR(milliseconds(0)),
                         on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_broadcast_named(c_handle(), name.data(), name.c_size(), data.data(), data.c_size(),
                                            detail::stoppable(timeout).ms(), fail.c_handle()));
    }

    /// The maximum size of a broadcast in bytes.
    std::size_t max_broadcast_size(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::output<std::size_t>(fail, gossip_pool_max_broadcast_size, c_handle());
    }

    /// Sends a message to one member in a datagram, which may be lost.
    ///
    /// Errors: too_large; null_arg for an empty member.
    void send_best_effort(const member &to, bytes data, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_send_best_effort(c_handle(), to.c_handle(), data.data(), data.c_size(), fail.c_handle()));
    }

    /// Sends a datagram to an address, which needn't belong to a member.
    ///
    /// Errors: too_large; invalid_arg for an empty address.
    void send_to_address(const address &to, bytes data, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_send_to_address(c_handle(), to.c_handle(), data.data(), data.c_size(), fail.c_handle()));
    }

    /// As above, but `to` is the name of a member, `host:port` or `name/host:port`.
    ///
    /// Blocks: up to `timeout`, only to resolve a host name. Errors: too_large, addr_invalid, resolve,
    /// invalid_utf8, again, timeout; invalid_arg if the pool requires a name.
    void send_best_effort_to(string_arg to, bytes data, const wait_limit &timeout,
                             on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (const detail::c_text text{to, fail, GOSSIP_ERR_ADDR_INVALID})
            fail.ok(gossip_pool_send_best_effort_to(c_handle(), text.get(), data.data(), data.c_size(),
                                                    detail::stoppable(timeout).ms(), fail.c_handle()));
    }

    /// Sends a message to one member over TCP, and waits until it has arrived. Messages to a member that
    /// supports requests arrive in the order of the calls.
    ///
    /// Blocks: up to `timeout`. Errors: too_large, not_taken, cancelled, again, rejected, protocol, crypto,
    /// null_arg; connect or timeout, after which the message may have arrived.
    delivery send_reliable(const member &to, bytes data, const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto arrived = detail::output<std::int32_t>(fail, gossip_pool_send_reliable, c_handle(), to.c_handle(),
                                                          data.data(), data.c_size(), detail::stoppable(timeout).ms());
        return static_cast<delivery>(arrived);
    }

    /// As above, but `to` is the name of a member, `host:port` or `name/host:port`.
    ///
    /// Blocks: up to `timeout`. Errors: as above, and those of `send_best_effort_to`.
    delivery send_reliable_to(string_arg to, bytes data, const wait_limit &timeout,
                              on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int32_t arrived = 0;
        if (const detail::c_text text{to, fail, GOSSIP_ERR_ADDR_INVALID})
            fail.ok(gossip_pool_send_reliable_to(c_handle(), text.get(), data.data(), data.c_size(),
                                                 detail::stoppable(timeout).ms(), &arrived, fail.c_handle()));
        return static_cast<delivery>(arrived);
    }

    /// Sends a request to the member named `to`, which may be this node, and returns the reply of its
    /// handler for `topic`. The handler runs at most once. Request and reply have up to 1 MiB.
    ///
    /// Blocks: up to `timeout`. Errors: request_failed, with the reason of the handler; not_taken if the
    /// handler never runs, so that you can try another member; timeout, connect, cancelled or closed if it
    /// may run; too_large, invalid_arg, invalid_utf8.
    bytes request(string_arg to, string_arg topic, bytes data, const wait_limit &timeout,
                  on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text name(to, fail), text(topic, fail);
        gossip_event_t *reply = nullptr;
        if (name && text)
            fail.ok(gossip_pool_request(c_handle(), name.get(), text.get(), data.data(), data.c_size(), detail::stoppable(timeout).ms(),
                                        &reply, fail.c_handle()));
        return reply == nullptr ? bytes() : event(reply).data();
    }

    /// As above, for a member of a snapshot or an event. With an empty member it fails with not_taken.
    bytes request(const member &to, string_arg topic, bytes data, const wait_limit &timeout,
                  on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return request_to_first({to}, topic, data, timeout, fail).data;
    }

    /// Sends a request to the first of `candidates` that takes it, for example to the `owners` of a key.
    /// It moves on only if it wasn't taken. Members that are suspect or don't respond are tried last, so two
    /// members can act for one key. If a key must have a single writer, pass only its first owner. Empty
    /// members are skipped.
    ///
    /// Blocks: up to `timeout` in all. Errors: as `request`; not_taken if no member has taken it.
    first_reply request_first(const std::vector<member> &candidates, string_arg topic, bytes data, const wait_limit &timeout,
                              on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return request_to_first(candidates, topic, data, timeout, fail);
    }

    /// A snapshot of the members that serve `topic`, sorted by name. A member serves a topic while it has a
    /// handler or a queue for it, has been ready, and hasn't begun to leave. This node is omitted as soon as it
    /// stops serving.
    gossip::members servers(string_arg topic, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_members_t *made = nullptr;
        if (const detail::c_text text{topic, fail})
            fail.ok(gossip_pool_servers(c_handle(), text.get(), &made));
        return gossip::members(made);
    }

    /// Calls a service (RPC): sends a request to one of the members that serve `topic`, and waits for the reply.
    /// It picks a server at random, unless `prefer_idle_servers` is set. If that server doesn't accept the request,
    /// the call tries the next one, as `request_first` does. If the topic has no server, the call waits for one.
    ///
    /// Blocks: up to `timeout` in all. Errors: as `request_first`; not_taken with `refusal::no_server` if no
    /// server has appeared. Its text names the cause.
    first_reply call(string_arg topic, bytes data, const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return call_server(topic, nullptr, 0, data, timeout, fail);
    }

    /// As above, but the request goes to the server that owns the routing key `key`. While this node is still
    /// joining, the call waits for the list of servers, for up to half of its timeout. Unless `sticky_keys` is off,
    /// the call fails with `not_taken` if the owner is overloaded, declines it or stays silent.
    first_reply call(string_arg topic, bytes key, bytes data, const wait_limit &timeout,
                     on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return call_server(topic, key_address(key), key.c_size(), data, timeout, fail);
    }

    /// Sends a request to all servers of `topic` at once, and returns one result for each, sorted by name. A
    /// member that doesn't respond delays the return until the timeout, but changes no other result. A node
    /// that is still joining waits up to half of the timeout for the servers to be listed.
    ///
    /// Blocks: up to `timeout`. Errors: too_large, invalid_arg, invalid_utf8, cancelled, closed. The failure
    /// of a single request is in its result.
    std::vector<member_reply> request_all(string_arg topic, bytes data, const wait_limit &timeout,
                                          on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return request_to_all(nullptr, 0, topic, data, timeout, fail);
    }

    /// As above, for these members and in their order. Empty members are skipped.
    std::vector<member_reply> request_all(const std::vector<member> &to, string_arg topic, bytes data,
                                          const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto handles = handles_of(to);
        // An empty vector may have no address, and NULL would stand for all servers.
        const gossip_member_t *const nobody = nullptr;
        return request_to_all(handles.empty() ? &nobody : handles.data(), handles.size(), topic, data, timeout, fail);
    }

    /// Another handle for this pool, whose requests and publications all carry `headers` instead of those of
    /// this handle. The receiver reads them with `event::header`.
    ///
    ///     pool.with_headers({{"traceparent", parent}}).call("orders", data, 1s);
    ///
    /// A name has 1 to 64 ASCII letters, digits, `-`, `_` or `.`, is turned into lower case, and must be
    /// unique.
    ///
    /// Errors: invalid_arg, invalid_utf8, null_arg; too_large above 64 headers or 16 KiB in all.
    [[nodiscard]] pool with_headers(std::initializer_list<header> headers, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return with_these(headers.begin(), headers.size(), fail);
    }

    /// As above, for a range of headers or pairs, such as a `std::map` or the result of `event::headers`.
    template <class Headers> [[nodiscard]] pool with_headers(Headers &&headers, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::vector<header> copies;
        for (const auto &one : headers)
            copies.emplace_back(one);
        return with_these(copies.data(), copies.size(), fail);
    }

    /// Serves `topic`, which has 1 to 255 bytes, for as long as the result exists. `handler` runs on the
    /// server's own threads, and has one of two forms:
    ///
    ///     std::string handler(gossip::bytes data, gossip::message about);
    ///     std::string handler(gossip::event &request);
    ///
    /// It returns the reply, of any type that converts to `bytes`. An exception fails the request with its
    /// `what()`. The second form can read `request.deadline()`. It can also reply, decline, or move the event
    /// to answer later. Its result is then ignored, so it may be `void` or a `std::optional`. A queued
    /// request that is cancelled, or can't be answered in time, never reaches the handler.
    ///
    /// Memory: the server owns `handler`. Errors: invalid_state if the topic is already served; invalid_arg
    /// for an invalid topic or an option that is 0; invalid_utf8, resource_limit.
    template <class Handler, class = std::enable_if_t<std::is_invocable_v<Handler &, bytes, message> ||
                                                      std::is_invocable_v<Handler &, event &>>>
    server serve(string_arg topic, Handler handler, const serve_options &options GOSSIP_HPP_OR({}),
                 on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (options.limit == 0 || options.threads == 0) {
            fail.ok(GOSSIP_ERR_INVALID_ARG, "limit and threads must be at least 1");
            return {};
        }
        // std::function must be copyable, but the handler needn't be.
        const auto respond = [shared = std::make_shared<Handler>(std::move(handler))](event &received) {
            if constexpr (std::is_invocable_v<Handler &, bytes, message>)
                server::reply(received, (*shared)(received.data(), received.about()));
            else if constexpr (std::is_void_v<std::invoke_result_t<Handler &, event &>>)
                (*shared)(received);
            else
                server::reply_if_open(received, (*shared)(received));
        };
        server made;
        if (!fail.ok(made.start(respond, options.threads)) || !set_server(topic, options.limit, made.shared_->requests.c_handle(), 0, fail))
            made.stop();
        return made;
    }

    /// Serves `topic` in an event loop: each request becomes an event of type `request` with `tag` in
    /// `into`. Answer it with `event::reply`. While `limit` requests are unanswered, further callers get
    /// `not_taken`. It ends with `stop_serving`, or when the queue is closed.
    ///
    /// Errors: as above; null_arg for an empty queue handle; closed, also for the queue.
    void serve(string_arg topic, const queue &into, std::uint64_t tag GOSSIP_HPP_OR(0),
               std::size_t limit GOSSIP_HPP_OR(GOSSIP_SERVE_LIMIT), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (!into)
            fail.ok(GOSSIP_ERR_NULL_ARG);
        else
            set_server(topic, limit, into.c_handle(), tag, fail);
    }

    /// Stops serving `topic`, if it is served. Requests that have been queued can still be answered.
    void stop_serving(string_arg topic, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        set_server(topic, 0, nullptr, 0, fail);
    }

    /// Publishes up to 1 MiB to the subscriptions of all members that match `subject`, including those of this
    /// node. A subject has 1 to 255 bytes. The publication is sent in the background, so leave before you shut down.
    ///
    /// Blocks: up to `timeout`, in the first call and while this node's queue of publications is full.
    /// Errors: invalid_arg, invalid_utf8, too_large, cancelled; invalid_state after a leave; again or timeout, after
    /// which nothing is published; those of `join` if a seed refuses this node.
    void publish(string_arg subject, bytes data, const wait_limit &timeout GOSSIP_HPP_OR(forever),
                 on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (const detail::c_text text{subject, fail})
            fail.ok(gossip_pool_publish(c_handle(), text.get(), data.data(), data.c_size(), detail::stoppable(timeout).ms(),
                                        fail.c_handle()));
    }

    /// Subscribes to `subject` for as long as the result exists. `into` receives events of the types `publication`
    /// and `publications_lost`, with `tag`. Its limits don't apply: each subscription holds `subscription_queue_size` bytes.
    ///
    /// Blocks: the first subscription waits for the join and for the members, up to 2 s each. Errors: invalid_arg,
    /// invalid_utf8, cancelled; invalid_state after a leave; closed, also for the queue.
    subscription subscribe(string_arg subject, const queue &into, std::uint64_t tag GOSSIP_HPP_OR(0),
                           on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return subscribe_to(subject, false, into, tag, fail);
    }

    /// As above, for all subjects with a prefix: `pool.subscribe(gossip::prefix{"room:"}, queue)`.
    subscription subscribe(const prefix &subjects, const queue &into, std::uint64_t tag GOSSIP_HPP_OR(0),
                           on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return subscribe_to(subjects.text(), true, into, tag, fail);
    }

#ifdef __cpp_lib_jthread
    /// As above, but a stop ends the wait.
    subscription subscribe(string_arg subject, const queue &into, std::uint64_t tag, const std::stop_token &token,
                           on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const wait_limit limit(token);
        const detail::stoppable during_the_call(limit);
        return subscribe_to(subject, false, into, tag, fail);
    }

    /// As above, for all subjects with a prefix.
    subscription subscribe(const prefix &subjects, const queue &into, std::uint64_t tag, const std::stop_token &token,
                           on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const wait_limit limit(token);
        const detail::stoppable during_the_call(limit);
        return subscribe_to(subjects.text(), true, into, tag, fail);
    }
#endif

    /// Ends all subscriptions that have this queue and tag, such as those of `subscribe_async`, and removes their
    /// publications from the queue. Returns whether there was one.
    bool unsubscribe(const queue &from, std::uint64_t tag, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const gossip_status_t status = gossip_pool_unsubscribe(c_handle(), from.c_handle(), tag);
        fail.ok(status == GOSSIP_ERR_NOT_FOUND ? GOSSIP_OK : status);
        return status == GOSSIP_OK;
    }

    /// Pings a member and returns the round-trip time.
    ///
    /// Blocks: up to `timeout`. Errors: no_response, again, timeout; null_arg for an empty member.
    std::chrono::nanoseconds ping(const member &to, const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int64_t rtt = 0;
        fail.ok(gossip_pool_ping(c_handle(), to.c_handle(), detail::stoppable(timeout).ms(), &rtt, fail.c_handle()));
        return std::chrono::nanoseconds(rtt);
    }

    /// As above, but `to` is the name of a member, `host:port` or `name/host:port`.
    ///
    /// Blocks: up to `timeout`. Errors: as above, and those of `send_best_effort_to`.
    std::chrono::nanoseconds ping_to(string_arg to, const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int64_t rtt = 0;
        if (const detail::c_text text{to, fail, GOSSIP_ERR_ADDR_INVALID})
            fail.ok(gossip_pool_ping_to(c_handle(), text.get(), detail::stoppable(timeout).ms(), &rtt, fail.c_handle()));
        return std::chrono::nanoseconds(rtt);
    }

    /// Like `gossip::dial`, but `to` may also be the name of a member.
    ///
    /// Blocks: up to `timeout`.
    unique_fd dial(string_arg to, std::int32_t listener_id, const wait_limit &timeout,
                   fd_mode mode GOSSIP_HPP_OR(blocking), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_fd_t fd = -1;
        if (const detail::c_text text{to, fail, GOSSIP_ERR_ADDR_INVALID})
            fail.ok(gossip_pool_dial(c_handle(), text.get(), listener_id, detail::stoppable(timeout).ms(),
                                     static_cast<std::uint32_t>(mode), &fd, fail.c_handle()));
        return unique_fd(fd);
    }

    /// Explains why a member is alive, suspect or dead.
    ///
    /// Errors: not_found if no member has that name.
    gossip::explanation explain(string_arg name, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (!detail::is_given(name, fail))
            return {};
        return gossip::explanation(detail::output<gossip_explanation_t *>(fail, gossip_pool_explain, c_handle(),
                                                                          name.view().data(), name.view().size()));
    }

    /// Checks the network path to a member or to `host:port`.
    ///
    /// Blocks: up to `timeout`, which should be a few seconds. Errors: again while another diagnosis is
    /// running in this pool, and those of `send_best_effort_to`.
    gossip::diagnosis doctor(string_arg target, const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_diagnosis_t *made = nullptr;
        if (const detail::c_text text{target, fail, GOSSIP_ERR_ADDR_INVALID})
            fail.ok(gossip_pool_doctor(c_handle(), text.get(), detail::stoppable(timeout).ms(), &made, fail.c_handle()));
        return gossip::diagnosis(made);
    }

    /// The pool's keys.
    gossip::keyring keyring() const
    {
        // The keyring gets a handle of its own. If that fails, as in a forked child, its calls report the reason.
        const char *const no_headers[] = {nullptr};
        gossip_pool_t *own = nullptr;
        if (gossip_pool_with_headers(c_handle(), no_headers, &own, nullptr) != GOSSIP_OK)
            return gossip::keyring(c_handle());
        return gossip::keyring(own, {own, gossip_pool_free});
    }

    /// Sets whether a pool with keys refuses unencrypted traffic and encrypts its own. To encrypt a running
    /// cluster, turn both off and add a key, then turn `outgoing` on, then `incoming`.
    void set_gossip_verify(bool incoming, bool outgoing, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_set_gossip_verify(c_handle(), incoming, outgoing, fail.c_handle()));
    }

    /// Accepts a second label. This is the first of three steps that change the label; complete each on all
    /// nodes before the next. An empty label means no label.
    ///
    /// Errors: config above GOSSIP_LABEL_MAX bytes or if the pool can't have a label; exists, too_large.
    void accept_label(bytes label, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_accept_label(c_handle(), label.data(), label.c_size(), fail.c_handle()));
    }

    /// The second step: sends with this label, and still accepts the previous one.
    ///
    /// Errors: as above.
    void speak_label(bytes label, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_speak_label(c_handle(), label.data(), label.c_size(), fail.c_handle()));
    }

    /// The last step: sends with this label and accepts no other.
    ///
    /// Errors: as above.
    void require_label(bytes label, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_require_label(c_handle(), label.data(), label.c_size(), fail.c_handle()));
    }

    /// Replaces the key on all members: they install it, then use it, then remove all other keys. The new
    /// key is sent encrypted with the old one.
    ///
    /// Blocks: up to `timeout`. Errors: not_migrated, with the blocking members in `failure::problems`;
    /// invalid_arg for other lengths or an unencrypted pool; again while another migration is running;
    /// cancelled.
    void rotate_key(key_bytes key, const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_rotate_key(c_handle(), key.data(), key.c_size(), detail::stoppable(timeout).ms(), fail.c_handle()));
    }

    /// Rotates to a key that every member already has, without sending it. Use it if the old key may have
    /// leaked. If members lack the key, nothing changes. With `by_hand` they are skipped instead, which
    /// locks them out.
    ///
    /// Blocks: up to `timeout`. Errors: as `rotate_key`.
    migration rotate_held_key(key_bytes key, const wait_limit &timeout, const migration_options &options GOSSIP_HPP_OR({}),
                              on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return migrate_with(GOSSIP_MIGRATION_NEVER_SEND, migration_kind::key, key, timeout, options, fail);
    }

    /// Migrates all members to another key, to encryption, or to another label.
    ///
    /// Blocks: up to `timeout`. Errors: as above, and too_large for a label.
    migration migrate(migration_kind kind, const key_or_label &to, const wait_limit &timeout,
                      const migration_options &options GOSSIP_HPP_OR({}), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return migrate_with(0, kind, kind == migration_kind::label ? to.label : to.key, timeout, options, fail);
    }

    /// Starts `join`. Read the result with `event::joined`.
    ///
    /// All `_async` functions return at once. Unless the function fails, `results` receives exactly
    /// one event of type `result` with `tag`. `queue::cancel` cancels the call.
    ///
    /// Errors: again if the queue has `max_events` calls whose results you haven't polled yet.
    void join_async(const texts &seeds, time_limit timeout, const queue &results, std::uint64_t tag,
                    on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto [list, lens] = seeds.c_texts();
        if (!seeds.ok())
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
        else
            start(gossip_pool_join_async, timeout, results, tag, fail, list.data(), lens.size());
    }

    /// Starts `wait_ready`. Read the result with `event::readiness`.
    void wait_ready_async(time_limit timeout, const queue &results, std::uint64_t tag,
                          on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start(gossip_pool_wait_ready_async, timeout, results, tag, fail);
    }

    /// Starts `leave`.
    void leave_async(time_limit timeout, const queue &results, std::uint64_t tag,
                     on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start(gossip_pool_leave_async, timeout, results, tag, fail);
    }

    /// Starts `update_node`.
    void update_node_async(bytes meta, time_limit timeout, const queue &results, std::uint64_t tag,
                           on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start(gossip_pool_update_node_async, timeout, results, tag, fail, meta.data(), meta.c_size());
    }

    /// Starts `send_reliable_to`. Read the result with `event::delivery`.
    void send_reliable_async(string_arg to, bytes data, time_limit timeout, const queue &results, std::uint64_t tag,
                             on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (const detail::c_text text{to, fail, GOSSIP_ERR_ADDR_INVALID})
            start(gossip_pool_send_reliable_async, timeout, results, tag, fail, text.get(), data.data(), data.c_size());
    }

    /// Starts `request`. Check the result with `event::result`, and read the reply with `event::data`.
    void request_async(string_arg to, string_arg topic, bytes data, time_limit timeout, const queue &results,
                       std::uint64_t tag, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text name(to, fail), text(topic, fail);
        if (name && text)
            start(gossip_pool_request_async, timeout, results, tag, fail, name.get(), text.get(), data.data(), data.c_size());
    }

    /// Starts `request_first`, like `request_async`. `event::member` is the member that was tried last.
    void request_first_async(const std::vector<member> &candidates, string_arg topic, bytes data, time_limit timeout,
                             const queue &results, std::uint64_t tag, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto handles = handles_of(candidates);
        if (const detail::c_text text{topic, fail})
            start(gossip_pool_request_first_async, timeout, results, tag, fail, handles.data(), handles.size(), text.get(),
                  data.data(), data.c_size());
    }

    /// Starts `call`, like `request_first_async`.
    void call_async(string_arg topic, bytes data, time_limit timeout, const queue &results, std::uint64_t tag,
                    on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start_call(topic, nullptr, 0, data, timeout, results, tag, fail);
    }

    /// As above, for the owner of `key`.
    void call_async(string_arg topic, bytes key, bytes data, time_limit timeout, const queue &results, std::uint64_t tag,
                    on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start_call(topic, key_address(key), key.c_size(), data, timeout, results, tag, fail);
    }

    /// Starts `publish`. Publications keep the order of the calls.
    void publish_async(string_arg subject, bytes data, time_limit timeout, const queue &results, std::uint64_t tag,
                       on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (const detail::c_text text{subject, fail})
            start(gossip_pool_publish_async, timeout, results, tag, fail, text.get(), data.data(), data.c_size());
    }

    /// Starts `subscribe`. `into` also receives the result, with the same `tag`. The subscription ends with
    /// `unsubscribe`, or when the queue is closed.
    void subscribe_async(string_arg subject, const queue &into, std::uint64_t tag, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start_subscribe(subject, false, into, tag, fail);
    }

    /// As above, for all subjects with a prefix.
    void subscribe_async(const prefix &subjects, const queue &into, std::uint64_t tag, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start_subscribe(subjects.text(), true, into, tag, fail);
    }

    /// Starts `send_best_effort_to`.
    void send_best_effort_async(string_arg to, bytes data, time_limit timeout, const queue &results, std::uint64_t tag,
                                on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (const detail::c_text text{to, fail, GOSSIP_ERR_ADDR_INVALID})
            start(gossip_pool_send_best_effort_async, timeout, results, tag, fail, text.get(), data.data(), data.c_size());
    }

    /// Starts `ping_to`. Read the result with `event::rtt`.
    void ping_async(string_arg to, time_limit timeout, const queue &results, std::uint64_t tag,
                    on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (const detail::c_text text{to, fail, GOSSIP_ERR_ADDR_INVALID})
            start(gossip_pool_ping_async, timeout, results, tag, fail, text.get());
    }

    /// Starts `dial`. Take the connection with `event::take_fd`.
    void dial_async(string_arg to, std::int32_t listener_id, time_limit timeout, const queue &results, std::uint64_t tag,
                    on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (const detail::c_text text{to, fail, GOSSIP_ERR_ADDR_INVALID})
            start(gossip_pool_dial_async, timeout, results, tag, fail, text.get(), listener_id);
    }

    /// Starts `doctor`. Read the result with `event::diagnosis`.
    void doctor_async(string_arg target, time_limit timeout, const queue &results, std::uint64_t tag,
                      on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (const detail::c_text text{target, fail, GOSSIP_ERR_ADDR_INVALID})
            start(gossip_pool_doctor_async, timeout, results, tag, fail, text.get());
    }

    /// Starts `all_metrics`. Read the text with `event::data`.
    void all_metrics_async(time_limit timeout, const queue &results, std::uint64_t tag, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start(gossip_pool_all_metrics_async, timeout, results, tag, fail);
    }

    /// Starts `migrate`, without calling `options.progress`. Read the result with `event::migration`.
    void migrate_async(migration_kind kind, const key_or_label &to, time_limit timeout, const queue &results, std::uint64_t tag,
                       const migration_options &options GOSSIP_HPP_OR({}), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const bytes &value = kind == migration_kind::label ? to.label : to.key;
        start(gossip_pool_migrate_async, timeout, results, tag, fail, static_cast<std::int32_t>(kind), value.data(),
              value.c_size(), static_cast<std::int32_t>(options.until), flags_of(options));
    }

    /// Starts `rotate_held_key`, like `migrate_async`.
    void rotate_held_key_async(key_bytes key, time_limit timeout, const queue &results, std::uint64_t tag,
                               const migration_options &options GOSSIP_HPP_OR({}), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start(gossip_pool_migrate_async, timeout, results, tag, fail, std::int32_t(GOSSIP_MIGRATION_KEY), key.data(), key.c_size(),
              static_cast<std::int32_t>(options.until), flags_of(options) | GOSSIP_MIGRATION_NEVER_SEND);
    }

private:
    first_reply request_to_first(const std::vector<member> &candidates, string_arg topic, const bytes &data,
                                 const wait_limit &timeout, on_error &fail) const
    {
        const auto handles = handles_of(candidates);
        std::size_t chosen = handles.size();
        gossip_event_t *reply = nullptr;
        if (const detail::c_text text{topic, fail})
            fail.ok(gossip_pool_request_first(c_handle(), handles.data(), handles.size(), text.get(), data.data(), data.c_size(),
                                              detail::stoppable(timeout).ms(), &chosen, &reply, fail.c_handle()));
        first_reply result{member(), reply == nullptr ? bytes() : event(reply).data()};
        if (chosen < handles.size())
            result.member = *std::find_if(candidates.begin(), candidates.end(),
                                          [&](const member &candidate) { return candidate.c_handle() == handles[chosen]; });
        return result;
    }

    /// An empty key may have no address, and NULL would stand for no key.
    static const void *key_address(const bytes &key) noexcept
    {
        return key.c_size() == 0 ? static_cast<const void *>("") : key.data();
    }

    /// The member and the data of `result`, which `owner` keeps alive.
    static first_reply reply_in(const gossip_event_t *result, const std::shared_ptr<gossip_event_t> &owner)
    {
        return {member(gossip_event_member(result), owner), detail::bytes_of(gossip_event_data, result, owner)};
    }

    first_reply call_server(string_arg topic, const void *key, std::size_t key_len, const bytes &data,
                            const wait_limit &timeout, on_error &fail) const
    {
        gossip_event_t *reply = nullptr;
        if (const detail::c_text text{topic, fail})
            fail.ok(gossip_pool_call(c_handle(), text.get(), key, key_len, data.data(), data.c_size(), detail::stoppable(timeout).ms(),
                                     &reply, fail.c_handle()));
        return reply == nullptr ? first_reply() : reply_in(reply, std::shared_ptr<gossip_event_t>(reply, gossip_event_free));
    }

    void start_call(string_arg topic, const void *key, std::size_t key_len, const bytes &data, time_limit timeout,
                    const queue &results, std::uint64_t tag, on_error &fail) const
    {
        if (const detail::c_text text{topic, fail})
            start(gossip_pool_call_async, timeout, results, tag, fail, text.get(), key, key_len, data.data(), data.c_size());
    }

    std::vector<member_reply> request_to_all(const gossip_member_t *const *to, std::size_t count, string_arg topic,
                                             const bytes &data, const wait_limit &timeout, on_error &fail) const
    {
        gossip_event_t *made = nullptr;
        if (const detail::c_text text{topic, fail})
            fail.ok(gossip_pool_request_all(c_handle(), to, count, text.get(), data.data(), data.c_size(),
                                            detail::stoppable(timeout).ms(), &made, fail.c_handle()));
        const std::shared_ptr<gossip_event_t> results(made, gossip_event_free);
        std::vector<member_reply> replies;
        while (const gossip_event_t *result = gossip_event_result_at(made, replies.size())) {
            gossip_error_t *why = nullptr;
            const gossip_status_t status = gossip_event_result(result, &why);
            first_reply reply = reply_in(result, results);
            replies.push_back({std::move(reply.member), std::move(reply.data), failure(status, why)});
        }
        return replies;
    }

    /// Leaves out empty members, such as the result of `find` for a member that has left.
    static std::vector<const gossip_member_t *> handles_of(const std::vector<member> &candidates)
    {
        std::vector<const gossip_member_t *> handles;
        handles.reserve(candidates.size());
        for (const member &candidate : candidates)
            if (candidate)
                handles.push_back(candidate.c_handle());
        return handles;
    }

    bool set_server(string_arg topic, std::size_t limit, const gossip_queue_t *into, std::uint64_t tag, on_error &fail) const
    {
        const detail::c_text text(topic, fail);
        return text && fail.ok(gossip_pool_serve(c_handle(), text.get(), limit, into, tag, fail.c_handle()));
    }

    subscription subscribe_to(string_arg subject, bool is_prefix, const queue &into, std::uint64_t tag, on_error &fail) const
    {
        gossip_subscription_t *made = nullptr;
        if (const detail::c_text text{subject, fail})
            fail.ok(gossip_subscription_new(c_handle(), text.get(), is_prefix, into.c_handle(), tag, &made, fail.c_handle()));
        return subscription(made);
    }

    void start_subscribe(string_arg subject, bool is_prefix, const queue &into, std::uint64_t tag, on_error &fail) const
    {
        if (const detail::c_text text{subject, fail})
            fail.ok(gossip_pool_subscribe_async(c_handle(), text.get(), is_prefix, into.c_handle(), tag, fail.c_handle()));
    }

    /// In C, 0 means that the entry never expires.
    static std::optional<std::int64_t> c_ttl(time_limit ttl, on_error &fail)
    {
        if (ttl.value() >= detail::century)
            return 0;
        if (ttl.value().count() > 0)
            return ttl.value().count();
        fail.ok(GOSSIP_ERR_INVALID_ARG, "ttl must be positive");
        return std::nullopt;
    }

    void write_entry(string_arg key, const bytes &value, entry_kind kind, std::int64_t ttl_ms, on_error &fail) const
    {
        if (const detail::c_text text{key, fail})
            fail.ok(gossip_pool_put(c_handle(), text.get(), value.data(), value.c_size(), static_cast<std::int32_t>(kind), ttl_ms,
                                    fail.c_handle()));
    }

    template <class Batch> std::size_t write_entries(const Batch &batch, entry_kind kind, time_limit ttl, on_error &fail) const
    {
        detail::batch_keys texts;
        std::vector<const void *> values;
        std::vector<std::size_t> lens;
        for (const auto &pair : batch) {
            if (!texts.add(pair.first))
                break;
            values.push_back(pair.second.data());
            lens.push_back(pair.second.c_size());
        }
        const std::vector<const char *> keys = texts.pointers();
        std::size_t written = 0;
        const std::optional<std::int64_t> ttl_ms = c_ttl(ttl, fail);
        if (!ttl_ms)
            return 0;
        const auto status = gossip_pool_put_many(c_handle(), keys.data(), values.data(), lens.data(), keys.size(),
                                                 static_cast<std::int32_t>(kind), *ttl_ms, &written, fail.c_handle());
        texts.finish(status, fail);
        return written;
    }

    template <class Keys> std::size_t remove_entries(Keys &keys, entry_kind kind, on_error &fail) const
    {
        detail::batch_keys texts;
        for (const auto &key : keys)
            if (!texts.add(key))
                break;
        const std::vector<const char *> pointers = texts.pointers();
        std::size_t written = 0;
        texts.finish(gossip_pool_remove_many(c_handle(), pointers.data(), pointers.size(), static_cast<std::int32_t>(kind), &written,
                                             fail.c_handle()),
                     fail);
        return written;
    }

    template <class Function, class... Arguments>
    void start(Function function, time_limit timeout, const queue &results, std::uint64_t tag, on_error &fail,
               Arguments... arguments) const
    {
        fail.ok(function(c_handle(), arguments..., detail::c_timeout(timeout), results.c_handle(), tag, fail.c_handle()));
    }

    pool with_these(const header *headers, std::size_t count, on_error &fail) const
    {
        std::vector<const char *> pairs;
        for (const header *one = headers; one != headers + count; one++) {
            if (one->has_null_) {
                fail.ok(GOSSIP_ERR_NULL_ARG, detail::null_text);
                return {};
            }
            if (one->name_.find('\0') != std::string::npos || one->value_.find('\0') != std::string::npos) {
                fail.ok(GOSSIP_ERR_INVALID_ARG, "a header must not contain a NUL");
                return {};
            }
            pairs.insert(pairs.end(), {one->name_.c_str(), one->value_.c_str()});
        }
        pairs.push_back(nullptr);
        gossip_pool_t *made = nullptr;
        fail.ok(gossip_pool_with_headers(c_handle(), pairs.data(), &made, fail.c_handle()));
        return pool(made);
    }

    static std::uint32_t flags_of(const migration_options &options) noexcept
    {
        return (options.by_hand ? std::uint32_t(GOSSIP_MIGRATION_BY_HAND) : 0) |
               (options.without_lost ? std::uint32_t(GOSSIP_MIGRATION_WITHOUT_LOST) : 0) |
               (options.without_crashed ? std::uint32_t(GOSSIP_MIGRATION_WITHOUT_CRASHED) : 0);
    }

    migration migrate_with(std::uint32_t more, migration_kind kind, bytes to, const wait_limit &timeout,
                           const migration_options &options, on_error &fail) const
    {
        const std::uint32_t flags = more | flags_of(options);
        const auto on_progress = [](void *user_data, std::int32_t taken, const char *member, const char *trouble, std::size_t done,
                             std::size_t total) noexcept {
            const auto &progress = static_cast<const migration_options *>(user_data)->progress;
            if (progress)
                progress(static_cast<step>(taken), member, trouble == nullptr ? "" : trouble, done, total);
        };
        gossip_migration_t *made = nullptr;
        fail.ok(gossip_pool_migrate(c_handle(), static_cast<std::int32_t>(kind), to.data(), to.c_size(),
                                    static_cast<std::int32_t>(options.until), flags, detail::stoppable(timeout).ms(), on_progress,
                                    const_cast<migration_options *>(&options), &made, fail.c_handle()));
        return migration(made);
    }

public:
    /// The counters of a running pool.
    gossip::stats stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return gossip::stats(detail::output<gossip_stats_t *>(fail, gossip_pool_stats, c_handle()));
    }

    /// The pool's metrics in the Prometheus text format. It also works before the start and after the
    /// shutdown.
    std::string metrics_text(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_text(fail, gossip_pool_metrics_text, c_handle());
    }

    /// The metrics of this pool from all workers on this host, each with its port as the label `worker`. It
    /// works before the pool is ready. A worker that doesn't answer in time is left out.
    ///
    /// Blocks: up to `timeout`, and once more for a text above 16 MiB. Errors: invalid_state before the start.
    std::string host_metrics(const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_scrape(fail, gossip_pool_host_metrics, c_handle(), timeout);
    }

    /// The same with a timeout of one second.
    std::string host_metrics(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_scrape(fail, gossip_pool_host_metrics, c_handle(), milliseconds(1000));
    }

    /// The metrics of all workers on this host, with all their pools, their ports and their listeners. Each
    /// series has the worker's port as the label `worker`. Any pool of the node returns the same text. A worker
    /// that doesn't answer in time is left out.
    ///
    /// Blocks: up to `timeout`, and once more for a text above 16 MiB. Errors: invalid_state before the start.
    std::string all_metrics(const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_scrape(fail, gossip_pool_all_metrics, c_handle(), timeout);
    }

    /// The same with a timeout of one second.
    std::string all_metrics(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_scrape(fail, gossip_pool_all_metrics, c_handle(), milliseconds(1000));
    }

    /// Stops this pool without leaving, waits for its callbacks, and releases its delegate.
    ///
    /// Blocks: up to `timeout`. Errors: deadlock from a callback of this pool; again, timeout if a callback
    /// is still running.
    void shutdown(const wait_limit &timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        detail::shut_down(fail, gossip_pool_shutdown, c_handle(), timeout);
    }
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
