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

/// An entry of the shared map. In an event it may convert to false, which means: read the whole map.
///
/// Memory: it keeps its data alive, and is cheap to copy. Threads: any.
class map_entry {
public:
    map_entry() noexcept = default;
    explicit map_entry(const gossip_entry_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : entry_(borrowed), owner_(std::move(owner))
    {
    }

    /// Copies an entry of gossip.h, such as the argument of a callback. The copy's `c_handle` is still `borrowed`.
    static map_entry copy_of(const gossip_entry_t *borrowed)
    {
        const map_entry from(borrowed);
        const auto copy = std::make_shared<fields>(fields{std::string(from.key()), from.value().str(), std::string(from.writer()),
                                                          from.is_removed(), from.is_own(), from.written_at(), from.expires()});
        map_entry made(borrowed, copy);
        made.copy_ = copy.get();
        return made;
    }

    /// The key, in UTF-8.
    shared_text key() const noexcept { return {copy_ ? copy_->key : std::string_view(gossip_entry_key(entry_)), owner_}; }

    /// Empty if the entry was removed.
    bytes value() const noexcept
    {
        if (copy_)
            return {copy_->value.data(), copy_->value.size(), owner_};
        return detail::bytes_of(gossip_entry_value, entry_, owner_);
    }

    /// Whether an event reports that the entry was deleted, has expired, or has disappeared with its member.
    bool is_removed() const noexcept
    {
        return copy_ ? copy_->is_removed : entry_ != nullptr && gossip_entry_value(entry_, nullptr) == nullptr;
    }

    /// Whether it was written with `entry_kind::own`.
    bool is_own() const noexcept { return copy_ ? copy_->is_own : gossip_entry_is_own(entry_) != 0; }

    /// The name of the member that wrote it.
    shared_text writer() const noexcept { return {copy_ ? copy_->writer : detail::text_of(gossip_entry_writer, entry_), owner_}; }

    /// The time of the write, by the writer's clock.
    std::chrono::system_clock::time_point written_at() const noexcept
    {
        return copy_ ? copy_->written_at : detail::unix_time(gossip_entry_written_ns(entry_));
    }

    /// When it expires, counted from the start of the node. `pool::wall_clock` gives the time of day.
    std::optional<std::chrono::nanoseconds> expires() const noexcept
    {
        if (copy_)
            return copy_->expires;
        constexpr auto latest = static_cast<std::uint64_t>(std::numeric_limits<std::int64_t>::max());
        const std::chrono::nanoseconds at(static_cast<std::int64_t>(std::min(gossip_entry_expires_ns(entry_), latest)));
        return at.count() == 0 ? std::nullopt : std::optional(at);
    }

    /// False for an empty entry.
    explicit operator bool() const noexcept { return entry_ != nullptr; }

    const gossip_entry_t *c_handle() const noexcept { return entry_; }

private:
    struct fields {
        std::string key, value, writer;
        bool is_removed, is_own;
        std::chrono::system_clock::time_point written_at;
        std::optional<std::chrono::nanoseconds> expires;
    };

    const gossip_entry_t *entry_ = nullptr;
    /// If it is set, `entry_` may have been freed.
    const fields *copy_ = nullptr;
    detail::data_owner owner_;
};

/// An immutable list of entries, sorted by key and then by member.
///
/// Memory: the list and each entry keep their data alive. Threads: any.
class map_entries : public shared_handle<gossip_entries_t, gossip_entries_free>, public detail::list<map_entries, map_entry> {
public:
    using shared_handle::shared_handle;

    std::size_t size() const noexcept { return gossip_entries_len(c_handle()); }

    /// The entry at `index`. Empty if `index` is out of range.
    map_entry operator[](std::size_t index) const noexcept { return map_entry(gossip_entries_get(c_handle(), index), owner()); }
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
