// Entries of the shared map.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// Who may write an entry.
enum class entry_kind : std::int32_t {
    /// Any member may replace or delete it.
    shared = GOSSIP_PUT_SHARED,
    /// It belongs to its writer, and disappears when that member leaves, fails or restarts.
    own = GOSSIP_PUT_OWN,
};

/// A view of an entry. In an event it may convert to false, which means: read the whole map.
///
/// Memory: an entry from `pool::entries` owns its data. Other entries are valid as long as their event,
/// or until the callback returns. Threads: any.
class map_entry {
public:
    map_entry() noexcept = default;
    explicit map_entry(const gossip_entry_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : entry_(borrowed), owner_(std::move(owner))
    {
    }

    /// The key, in UTF-8.
    std::string_view key() const noexcept { return gossip_entry_key(entry_); }

    /// Empty if the entry was removed.
    bytes value() const noexcept { return detail::bytes_of(gossip_entry_value, entry_, owner_); }

    /// Whether an event reports that the entry was deleted, has expired, or has disappeared with its member.
    bool is_removed() const noexcept { return entry_ != nullptr && gossip_entry_value(entry_, nullptr) == nullptr; }

    /// Whether it was written with `entry_kind::own`.
    bool is_own() const noexcept { return gossip_entry_is_own(entry_) != 0; }

    /// The name of the member that wrote it.
    std::string_view writer() const noexcept { return detail::text_of(gossip_entry_writer, entry_); }

    /// The time of the write, by the writer's clock.
    std::chrono::system_clock::time_point written_at() const noexcept { return detail::unix_time(gossip_entry_written_ns(entry_)); }

    /// When it expires, counted from the start of the node. `pool::wall_clock` gives the time of day.
    std::optional<std::chrono::nanoseconds> expires() const noexcept
    {
        constexpr auto latest = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
        const std::chrono::nanoseconds at(static_cast<std::int64_t>(std::min(gossip_entry_expires_ns(entry_), latest)));
        return at.count() == 0 ? std::nullopt : std::optional(at);
    }

    /// False for an empty entry.
    explicit operator bool() const noexcept { return entry_ != nullptr; }

    const gossip_entry_t *c_handle() const noexcept { return entry_; }

private:
    const gossip_entry_t *entry_ = nullptr;
    std::shared_ptr<const void> owner_;
};

/// An immutable list of entries, sorted by key and then by member.
///
/// Memory: copies of the list and its entries share the ownership. Threads: any.
class map_entries {
public:
    map_entries() noexcept = default;

    /// Takes ownership of a list from gossip.h.
    explicit map_entries(gossip_entries_t *taken) : entries_(taken, gossip_entries_free) {}

    std::size_t size() const noexcept { return gossip_entries_len(c_handle()); }
    bool empty() const noexcept { return size() == 0; }

    /// The entry at `index`. Empty if `index` is out of range.
    map_entry operator[](std::size_t index) const noexcept { return map_entry(gossip_entries_get(c_handle(), index), entries_); }

    using iterator = detail::iterator<map_entries>;
    iterator begin() const noexcept { return {*this, 0}; }
    iterator end() const noexcept { return {*this, size()}; }

    const gossip_entries_t *c_handle() const noexcept { return entries_.get(); }

private:
    std::shared_ptr<gossip_entries_t> entries_;
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
