// A pool's encryption keys.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// An encryption key.
///
/// Memory: its copies and its `bytes` share the key, and the last of them wipes it. Threads: any.
class secret {
public:
    /// No key.
    secret() noexcept = default;

    /// Takes a copy of at most GOSSIP_KEY_MAX bytes.
    explicit secret(key_bytes key) : key_(std::make_shared<storage>())
    {
        key_->size = std::min(key.size(), key_->data.size());
        std::copy_n(key.begin(), key_->size, key_->data.begin());
    }

    /// The bytes of the key.
    bytes get() const noexcept { return key_ ? bytes(key_->data.data(), key_->size, key_) : bytes(); }

    /// Zeroes memory in a way that the compiler can't optimise away.
    static void wipe(std::uint8_t *data, std::size_t size) noexcept
    {
        for (volatile std::uint8_t *at = data; size > 0; size--)
            *at++ = 0;
    }

private:
    struct storage {
        ~storage() { wipe(data.data(), data.size()); }

        std::array<std::uint8_t, GOSSIP_KEY_MAX> data = {};
        std::size_t size = 0;
    };

    std::shared_ptr<storage> key_;
};

/// Access to a pool's keys. To rotate by hand, `add` the new key on all nodes, then `use` it on all, then
/// `remove` the old key from all.
///
/// Memory: it may outlive the handle of its pool. Threads: any.
class keyring {
public:
    explicit keyring(const gossip_pool_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : pool_(borrowed), owner_(std::move(owner))
    {
    }

    /// Adds a key of 16, 24 or 32 bytes, for decryption. In a pool without keys, this turns encryption on.
    ///
    /// Errors: invalid_arg for other lengths, invalid_state before the start, closed.
    void add(key_bytes key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_keyring_add(pool_, key.data(), key.c_size(), fail.c_handle()));
    }

    /// Makes a key of the keyring the primary one, which encrypts.
    ///
    /// Errors: not_found if it is not in the keyring, invalid_state before the start, closed.
    void use(key_bytes key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_keyring_use(pool_, key.data(), key.c_size(), fail.c_handle()));
    }

    /// Removes a key.
    ///
    /// Errors: in_use for the primary key, invalid_state before the start, closed.
    void remove(key_bytes key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_keyring_remove(pool_, key.data(), key.c_size(), fail.c_handle()));
    }

    /// All keys, the primary one first.
    ///
    /// Errors: invalid_state before the start, closed.
    std::vector<secret> list(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::vector<std::uint8_t> keys;
        const auto lens = detail::read_list<std::size_t>(fail, [&](std::size_t *array, std::size_t cap, std::size_t *count) {
            keys.resize(cap * GOSSIP_KEY_MAX);
            return gossip_pool_keyring_list(pool_, keys.data(), array, cap, count);
        });
        std::vector<secret> all;
        for (std::size_t i = 0; i < lens.size(); i++)
            all.emplace_back(bytes(keys.data() + i * GOSSIP_KEY_MAX, lens[i]));
        secret::wipe(keys.data(), keys.size());
        return all;
    }

private:
    const gossip_pool_t *pool_;
    detail::data_owner owner_;
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
