// The configurations of a node and of a pool.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// A setting, as `config::keys` and `pool_config::keys` list them.
struct config_key {
    /// The key for `set` and `get`.
    std::string_view name;
    /// A gossip_key_kind_t.
    std::int32_t kind = 0;
    /// The valid values, in words.
    std::string_view range;
    /// A description of the setting.
    std::string_view about;
};

namespace detail {

/// The base class of both configurations.
template <class Self, class T, void (*Free)(T *), auto Set, auto Get, auto Count, auto At>
class settings : public handle<T, Free> {
public:
    using handle<T, Free>::handle;

    /// Changes the setting named `key`. On failure nothing changes.
    ///
    /// Errors: config for an unknown key or an invalid value; null_arg, invalid_utf8.
    Self &set(string_arg key, string_arg value, on_error fail GOSSIP_HPP_OR_THROW)
    {
        return set_text(fail, key, value);
    }

    /// Changes a setting that is a flag or a whole number.
    ///
    /// Errors: as above.
    template <class Number, class = std::enable_if_t<std::is_integral_v<Number>>>
    Self &set(string_arg key, Number value, on_error fail GOSSIP_HPP_OR_THROW)
    {
        if constexpr (std::is_same_v<Number, bool>)
            return set_text(fail, key, value ? "true" : "false");
        else
            return set_text(fail, key, std::to_string(value));
    }

    /// Sets a duration. Its key may omit the `_ms`.
    ///
    /// Errors: as above.
    Self &set(string_arg key, time_limit time, on_error fail GOSSIP_HPP_OR_THROW)
    {
        // The unit goes into the key, because every library of this ABI accepts it there.
        const std::string with_unit = std::string(key.view()) + "_ms";
        for (const config_key &known : keys()) {
            if (known.name == with_unit)
                key = known.name;
        }
        return set_text(fail, key, std::to_string(time.value().count()));
    }

    /// Reads a setting as a string, in the format of `set`.
    ///
    /// Errors: config for an unknown key; invalid_utf8.
    std::string get(string_arg key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (!is_given(key, fail))
            return {};
        const c_text name(key.view());
        return read_text(fail, [&](char *buf, std::size_t cap, std::size_t *len) {
            return name.ok ? Get(this->c_handle(), name.get(), buf, cap, len) : GOSSIP_ERR_CONFIG;
        });
    }

    /// Every setting with its range and its meaning. The strings are static.
    static std::vector<config_key> keys()
    {
        std::vector<config_key> all(Count());
        for (std::size_t i = 0; i < all.size(); i++) {
            const char *name = "", *range = "", *about = "";
            if (At(i, &name, &all[i].kind, &range, &about) == GOSSIP_OK) {
                all[i].name = name;
                all[i].range = range;
                all[i].about = about;
            }
        }
        return all;
    }

private:
    Self &set_text(on_error &fail, string_arg key, string_arg value)
    {
        // The library's error for a null value names the key.
        const c_text name(key, fail, GOSSIP_ERR_CONFIG), text(value.view(), fail, GOSSIP_ERR_CONFIG);
        if (name && text)
            fail.ok(Set(this->c_handle(), name.get(), value.is_null() ? nullptr : text.get(), fail.c_handle()));
        return static_cast<Self &>(*this);
    }
};

} // namespace detail

/// The configuration of a node: name, address, port and limits.
///
/// Memory: a node copies it. Threads: one at a time.
class config : public detail::settings<config, gossip_config_t, gossip_config_free, gossip_config_set,
                                       gossip_config_get, gossip_config_key_count, gossip_config_key_at> {
public:
    using settings::settings;

    /// The defaults.
    config() noexcept
    {
        gossip_config_t *made = nullptr;
        (void)gossip_config_new(&made);
        reset(made);
    }
};

class queue;
enum class event_type : std::int32_t;

/// The questions that you answer. Combine them with `|`.
enum class ask : std::uint32_t {
    nothing = GOSSIP_ASK_NOTHING,
    local_state = GOSSIP_ASK_LOCAL_STATE,
    merge = GOSSIP_ASK_MERGE,
    alive = GOSSIP_ASK_ALIVE,
    tcp_ping = GOSSIP_ASK_TCP_PING,
};

/// Combines questions.
constexpr ask operator|(ask left, ask right) noexcept
{
    return static_cast<ask>(static_cast<std::uint32_t>(left) | static_cast<std::uint32_t>(right));
}

/// Whether `all` includes `one`.
constexpr bool includes(ask all, ask one) noexcept
{
    return (static_cast<std::uint32_t>(all) & static_cast<std::uint32_t>(one)) != 0;
}

/// The configuration of a pool.
///
/// Memory: a pool copies it. Threads: one at a time.
class pool_config
    : public detail::settings<pool_config, gossip_pool_config_t, gossip_pool_config_free, gossip_pool_config_set,
                              gossip_pool_config_get, gossip_pool_config_key_count, gossip_pool_config_key_at> {
public:
    using settings::settings;

    /// Empty.
    pool_config() noexcept = default;

    /// `id` is between 0 and 255, and must be the same on all members.
    ///
    /// Errors: invalid_arg for an invalid id.
    explicit pool_config(std::int32_t id, preset like GOSSIP_HPP_OR(preset::lan), on_error fail GOSSIP_HPP_OR_THROW)
    {
        reset(detail::output<gossip_pool_config_t *>(fail, gossip_pool_config_new, id, static_cast<std::int32_t>(like)));
    }

    /// The configuration of the pool `id` on the same nodes, with this pool's seeds, keys and other settings. Its label is
    /// `LABEL/ID`. It has the default framing, no queue, and neither a `map_file` nor `min_hosts` or `min_members`.
    ///
    /// Errors: invalid_arg for an invalid id.
    pool_config further_pool(std::int32_t id, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return pool_config(detail::output<gossip_pool_config_t *>(fail, gossip_pool_config_further_pool, c_handle(), id));
    }

    /// Adds an AES key of 16, 24 or 32 bytes. The first one encrypts, all decrypt.
    ///
    /// Errors: invalid_arg for other lengths.
    pool_config &add_key(key_bytes key, on_error fail GOSSIP_HPP_OR_THROW)
    {
        fail.ok(gossip_pool_config_add_key(c_handle(), key.data(), key.c_size(), fail.c_handle()));
        return *this;
    }

    /// Sets the metadata that the node announces at its start, at most GOSSIP_META_MAX bytes.
    ///
    /// Errors: too_large. The exact limit is checked by `register_pool`.
    pool_config &set_meta(bytes meta, on_error fail GOSSIP_HPP_OR_THROW)
    {
        fail.ok(gossip_pool_config_set_meta(c_handle(), meta.data(), meta.c_size(), fail.c_handle()));
        return *this;
    }

    /// Sets a label of any bytes: `key` is `label`, `framing`, `next_label` or `former_label`.
    ///
    /// Errors: config for another key or more than GOSSIP_LABEL_MAX bytes.
    pool_config &set_label(string_arg key, bytes label, on_error fail GOSSIP_HPP_OR_THROW)
    {
        if (const detail::c_text name{key, fail, GOSSIP_ERR_CONFIG})
            fail.ok(gossip_pool_config_set_label(c_handle(), name.get(), label.data(), label.c_size(), fail.c_handle()));
        return *this;
    }

    /// Sends the events of pools with this configuration to `into` instead of a delegate. Each event
    /// carries `tag`. `asks` selects the questions that you will answer.
    ///
    /// Errors: null_arg for an empty queue handle.
    pool_config &set_queue(const queue &into, std::uint64_t tag GOSSIP_HPP_OR(0), ask asks GOSSIP_HPP_OR(ask::nothing),
                           on_error fail GOSSIP_HPP_OR_THROW);

    /// Removes a type of event from the queue, such as `ping_complete`, which is sent for every probe.
    /// Overflows, shutdowns, results, requests and questions can't be removed.
    pool_config &leave_out(event_type type, on_error fail GOSSIP_HPP_OR_THROW)
    {
        types_ &= ~(std::uint64_t{1} << static_cast<std::int32_t>(type));
        fail.ok(gossip_pool_config_set_queue_events(c_handle(), types_, fail.c_handle()));
        return *this;
    }

    /// Adds a type of event to the queue. Only `suspect` and `servers` are off by default.
    pool_config &include(event_type type, on_error fail GOSSIP_HPP_OR_THROW)
    {
        types_ |= std::uint64_t{1} << static_cast<std::int32_t>(type);
        fail.ok(gossip_pool_config_set_queue_events(c_handle(), types_, fail.c_handle()));
        return *this;
    }

private:
    std::uint64_t types_ = ((std::uint64_t{1} << GOSSIP_EVENT_SERVERS) - 1) & ~(std::uint64_t{1} << GOSSIP_EVENT_SUSPECT);
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
