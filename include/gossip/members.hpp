// Members, their lists, and the owners of a key.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

class kept_member;

/// A member, as this node saw it at one moment. Members are compared and hashed by their names.
///
/// Memory: it keeps its data alive, and is cheap to copy. Threads: any.
class member : detail::ordered<member> {
public:
    /// An empty member, which converts to false.
    member() noexcept = default;
    explicit member(const gossip_member_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : member_(borrowed), owner_(std::move(owner))
    {
    }

    /// Copies a member of gossip.h, such as the argument of a callback.
    static member copy_of(const gossip_member_t *borrowed);

    /// The name may contain any bytes.
    shared_text name() const noexcept { return {borrowed_name(), owner_}; }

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

    /// Returns a copy that shares nothing with its snapshot or event.
    ///
    /// Errors: null_arg for an empty member.
    kept_member keep(on_error fail GOSSIP_HPP_OR_THROW) const;

    /// False for an empty member.
    explicit operator bool() const noexcept { return member_ != nullptr; }

    const gossip_member_t *c_handle() const noexcept { return member_; }

    /// Compares the names.
    friend bool operator==(const member &left, const member &right) noexcept { return left.borrowed_name() == right.borrowed_name(); }
    friend bool operator<(const member &left, const member &right) noexcept { return left.borrowed_name() < right.borrowed_name(); }

private:
    std::string_view borrowed_name() const noexcept { return detail::text_of(gossip_member_name, member_); }

    const gossip_member_t *member_ = nullptr;
    detail::data_owner owner_;
};

/// The members of an event or a callback, sorted by name.
///
/// Memory: the list and each member keep their data alive. Threads: any.
class member_list : public detail::list<member_list, member> {
public:
    member_list() noexcept = default;
    explicit member_list(const gossip_members_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : members_(borrowed), owner_(std::move(owner))
    {
    }

    /// Copies the members of a list of gossip.h, such as the argument of a callback.
    static member_list copy_of(const gossip_members_t *borrowed)
    {
        const auto copies = std::make_shared<std::vector<member>>(gossip_members_len(borrowed));
        for (std::size_t i = 0; i < copies->size(); i++)
            (*copies)[i] = member::copy_of(gossip_members_get(borrowed, i));
        member_list made(nullptr, copies);
        made.copies_ = copies.get();
        return made;
    }

    std::size_t size() const noexcept { return copies_ ? copies_->size() : gossip_members_len(members_); }

    /// Increases with every change of the pool. 0 unless the list is from `pool::members`.
    std::uint64_t version() const noexcept { return gossip_members_version(members_); }

    /// The member at `index`. Empty if `index` is out of range.
    member operator[](std::size_t index) const noexcept
    {
        if (copies_)
            return index < copies_->size() ? (*copies_)[index] : member();
        return member(gossip_members_get(members_, index), owner_);
    }

    /// The member with this name, or an empty member.
    member find(string_arg name) const noexcept
    {
        const std::string_view text = name.view();
        if (name.is_null())
            return {};
        if (!copies_)
            return member(gossip_members_find(members_, text.data(), text.size()), owner_);
        const auto found = std::partition_point(copies_->begin(), copies_->end(), [&](const member &who) { return who.name() < text; });
        return found != copies_->end() && found->name() == text ? *found : member();
    }

private:
    const gossip_members_t *members_ = nullptr;
    const std::vector<member> *copies_ = nullptr;
    detail::data_owner owner_;
};

/// An immutable snapshot of a pool's members, sorted by name: `for (gossip::member who : pool.members())`.
///
/// Memory: the snapshot and each member keep their data alive. Threads: any.
class members : public shared_handle<gossip_members_t, gossip_members_free>, public detail::list<members, member> {
public:
    using shared_handle::shared_handle;

    /// Converts to the type that events and callbacks have.
    operator member_list() const noexcept { return member_list(c_handle(), owner()); }

    std::size_t size() const noexcept { return gossip_members_len(c_handle()); }

    /// Increases with every change of the pool. Snapshots with the same version are equal.
    std::uint64_t version() const noexcept { return gossip_members_version(c_handle()); }

    /// The member at `index`. Empty if `index` is out of range.
    member operator[](std::size_t index) const noexcept { return member(gossip_members_get(c_handle(), index), owner()); }

    /// The member with this name, or an empty member.
    member find(string_arg name) const noexcept { return operator member_list().find(name); }
};

/// The result of `pool::local_node` and `member::keep`. Use it as a `member`.
class kept_member : public member {
public:
    kept_member() noexcept = default;

    /// The first member of a snapshot.
    explicit kept_member(const members &of_one) noexcept : member(of_one[0]) {}
    kept_member(const kept_member &) noexcept = default;
    kept_member &operator=(const kept_member &) noexcept = default;
    kept_member(kept_member &&other) noexcept : member(std::exchange(static_cast<member &>(other), member())) {}
    kept_member &operator=(kept_member &&other) noexcept
    {
        static_cast<member &>(*this) = std::exchange(static_cast<member &>(other), member());
        return *this;
    }
};

inline member member::copy_of(const gossip_member_t *borrowed)
{
    gossip_members_t *of_one = nullptr;
    (void)gossip_member_clone(borrowed, &of_one); // It fails only for NULL, which gives an empty member.
    return members(of_one)[0];
}

inline kept_member member::keep(on_error fail) const
{
    return kept_member(members(detail::output<gossip_members_t *>(fail, gossip_member_clone, member_)));
}

/// Orders members for a key, and returns the first `count`. The first owns the key, and the next ones succeed it,
/// even if they run on its host. `candidates` is a snapshot or another range of members; empty members are left out.
///
/// Threads: any. Errors: null_arg for a null string; without exceptions, the result is empty.
template <class Members>
std::vector<member> owners(bytes key, Members &&candidates, std::size_t count = std::numeric_limits<std::size_t>::max())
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

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
