// A string that keeps its characters alive.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

namespace detail {

/// Keeps the data of a value alive. A move copies it, because the source still points to that data afterwards.
struct data_owner : std::shared_ptr<const void> {
    data_owner() noexcept = default;
    explicit data_owner(std::shared_ptr<const void> owner) noexcept : std::shared_ptr<const void>(std::move(owner)) {}
    data_owner(const data_owner &) noexcept = default;
    data_owner &operator=(const data_owner &) noexcept = default;
};

} // namespace detail

/// A `std::string_view` that keeps its characters alive. The library returns names, keys and other strings in
/// this form, so you can collect them and store them.
///
/// Memory: a plain `std::string_view` that you make from it only borrows the characters. Threads: any.
class shared_text : public std::string_view {
    template <class Text>
    using if_plain = std::enable_if_t<std::is_convertible_v<const Text &, std::string_view> && !std::is_same_v<Text, shared_text>>;

public:
    /// An empty string.
    shared_text() noexcept = default;

    /// The characters of `text`, which `owner` keeps alive.
    shared_text(std::string_view text, std::shared_ptr<const void> owner) noexcept
        : std::string_view(text), owner_(std::move(owner))
    {
    }

    /// Copies a string of your own: `event.header("id").value_or("none")`.
    template <class Text, class = if_plain<Text>> shared_text(const Text &text) : shared_text(copy_of(text)) {}

    /// Copies the characters of `text`.
    static shared_text copy_of(std::string_view text)
    {
        auto copy = std::make_shared<const std::string>(text);
        const std::string_view characters = *copy;
        return {characters, std::move(copy)};
    }

    /// As in `std::string_view`, but the part keeps the characters alive too.
    shared_text substr(size_type first = 0, size_type count = npos) const
    {
        return {std::string_view::substr(first, count), owner_};
    }

    /// Exchanges the characters together with their owners.
    void swap(shared_text &other) noexcept { std::swap(*this, other); }

private:
    friend class bytes;

    detail::data_owner owner_;
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
