// Members, their lists, and the owners of a key.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

class kept_member;

/// A view of a member.
///
/// Memory: valid as long as its snapshot or event, or until the callback returns. `keep` makes a
/// copy. Threads: any.
class member {
public:
    /// An empty member, which converts to false.
    member() noexcept = default;
    explicit member(const gossip_member_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : member_(borrowed), owner_(std::move(owner))
    {
    }

    /// The name may contain any bytes.
    std::string_view name() const noexcept { return detail::text_of(gossip_member_name, member_); }

    /// The metadata that the member has announced.
    bytes meta() const noexcept { return detail::bytes_of(gossip_member_meta, member_, owner_); }

    /// The address of the member's pools and listeners.
    address addr() const noexcept { return detail::address_of(gossip_member_addr, member_); }

    /// The address as a string, for `dial`.
    const char *addr_text() const noexcept { return gossip_member_addr_text(member_); }

    /// The state as this node sees it.
    gossip::state state() const noexcept { return static_cast<gossip::state>(gossip_member_state(member_)); }

    /// The incarnation to which state and metadata belong.
    std::uint32_t incarnation() const noexcept { return gossip_member_incarnation(member_); }

    /// The lowest, highest and current version of memberlist's protocol, then of the application's.
    std::array<std::uint8_t, 6> versions() const noexcept
    {
        std::array<std::uint8_t, 6> all = {};
        (void)gossip_member_versions(member_, all.data());
        return all;
    }

    /// Returns a copy that owns its data.
    ///
    /// Errors: null_arg for an empty member.
    kept_member keep(on_error fail GOSSIP_HPP_OR_THROW) const;

    /// False for an empty member.
    explicit operator bool() const noexcept { return member_ != nullptr; }

    const gossip_member_t *c_handle() const noexcept { return member_; }

private:
    const gossip_member_t *member_ = nullptr;
    /// Set if this view owns its data.
    std::shared_ptr<const void> owner_;
};

/// A view of a list of members, sorted by name.
///
/// Memory: the list and its members are valid as long as their snapshot or event, or until the callback
/// returns. Threads: any.
class member_list {
public:
    member_list() noexcept = default;
    explicit member_list(const gossip_members_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : members_(borrowed), owner_(std::move(owner))
    {
    }

    std::size_t size() const noexcept { return gossip_members_len(members_); }
    bool empty() const noexcept { return size() == 0; }

    /// Increases with every change of the pool. 0 unless the list is from `pool::members`.
    std::uint64_t version() const noexcept { return gossip_members_version(members_); }

    /// The member at `index`. Empty if `index` is out of range.
    member operator[](std::size_t index) const noexcept { return member(gossip_members_get(members_, index), owner_); }

    /// The member with this name, or an empty member.
    member find(string_arg name) const noexcept
    {
        const std::string_view text = name.view();
        return name.is_null() ? member() : member(gossip_members_find(members_, text.data(), text.size()), owner_);
    }

    using iterator = detail::iterator<member_list>;
    iterator begin() const noexcept { return {*this, 0}; }
    iterator end() const noexcept { return {*this, size()}; }

private:
    const gossip_members_t *members_ = nullptr;
    std::shared_ptr<const void> owner_;
};

/// A snapshot of a pool's members: `for (gossip::member who : pool.members())`. It is immutable and safe to
/// keep.
///
/// Memory: its members are valid until it is destroyed. Threads: any.
class members : public handle<gossip_members_t, gossip_members_free> {
public:
    using handle::handle;

    /// Converts to a view.
    operator member_list() const & noexcept { return list(); }

    std::size_t size() const noexcept { return list().size(); }
    bool empty() const noexcept { return size() == 0; }

    /// Increases with every change of the pool. Snapshots with the same version are equal.
    std::uint64_t version() const noexcept { return list().version(); }

    /// The member at `index`. Empty if `index` is out of range.
    member operator[](std::size_t index) const & noexcept { return list()[index]; }

    /// The member with this name, or an empty member.
    member find(string_arg name) const & noexcept { return list().find(name); }

    using iterator = detail::iterator<members>;
    iterator begin() const & noexcept { return {*this, 0}; }
    iterator end() const & noexcept { return {*this, size()}; }

    // On a temporary, these would return dangling views.
    operator member_list() const && = delete;
    member operator[](std::size_t) const && = delete;
    member find(string_arg) const && = delete;

private:
    member_list list() const noexcept { return member_list(c_handle()); }
};

/// A member that owns its data.
///
/// Memory: each `member` that is copied from it shares the ownership. Threads: any.
class kept_member : public member {
public:
    kept_member() noexcept = default;

    /// The first member of a snapshot.
    explicit kept_member(members of_one) : member(first(std::move(of_one))) {}
    kept_member(kept_member &&other) noexcept : member(std::exchange(static_cast<member &>(other), member())) {}
    kept_member &operator=(kept_member &&other) noexcept
    {
        static_cast<member &>(*this) = std::exchange(static_cast<member &>(other), member());
        return *this;
    }

private:
    static member first(members of_one)
    {
        const gossip_member_t *first = gossip_members_get(of_one.c_handle(), 0);
        return member(first, {of_one.release(), gossip_members_free});
    }
};

inline kept_member member::keep(on_error fail) const
{
    return kept_member(members(detail::output<gossip_members_t *>(fail, gossip_member_clone, member_)));
}

/// Orders members for a key, and returns the first `count`. The first owns the key, and the next ones succeed it,
/// even if they run on its host. `candidates` is a snapshot or a container of members; empty members are left out.
///
/// Memory: the results are valid as long as the members that they were copied from. Threads: any.
/// Errors: null_arg for a null string; without exceptions, the result is empty.
template <class Members>
std::vector<member> owners(bytes key, const Members &candidates, std::size_t count = std::numeric_limits<std::size_t>::max())
{
#if GOSSIP_HPP_EXCEPTIONS
    if (key.c_size() != key.size())
        throw error(failure(GOSSIP_ERR_NULL_ARG, nullptr, detail::null_text));
#endif
    std::vector<member> all;
    std::vector<const gossip_member_t *> handles;
    for (const member &candidate : candidates) {
        if (candidate) {
            all.push_back(candidate);
            handles.push_back(candidate.c_handle());
        }
    }
    std::vector<std::size_t> order(std::min(count, all.size()));
    order.resize(gossip_owners(key.data(), key.c_size(), handles.data(), handles.size(), order.data(), order.size()));
    std::vector<member> first;
    first.reserve(order.size());
    for (const std::size_t index : order)
        first.push_back(std::move(all[index]));
    return first;
}

// With a temporary snapshot, it would return dangling views.
void owners(bytes, const members &&, std::size_t = 0) = delete;

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
