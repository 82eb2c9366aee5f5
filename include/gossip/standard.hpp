// What std::hash, std::ranges and std::format need to know about the types of this library.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

/// @cond
// The reference leaves out the specialisations of the standard library's templates.

template <> struct std::hash<gossip::shared_text> : std::hash<std::string_view> {
};

template <> struct std::hash<gossip::member> {
    std::size_t operator()(const gossip::member &who) const noexcept { return std::hash<std::string_view>()(who.name()); }
};

template <> struct std::hash<gossip::kept_member> : std::hash<gossip::member> {
};

template <> struct std::hash<gossip::address> {
    std::size_t operator()(const gossip::address &addr) const noexcept
    {
        const std::array<std::uint8_t, 16> ip = addr.v6();
        return std::hash<std::string_view>()(gossip::bytes(ip).text()) * 65599 + addr.port();
    }
};

#ifdef __cpp_lib_ranges
// <string_view> declares both templates, and <ranges> is slow to compile.

// A pipeline copies a view, so it may outlive the variable of the list.
template <> inline constexpr bool std::ranges::enable_view<gossip::members> = true;
template <> inline constexpr bool std::ranges::enable_view<gossip::member_list> = true;
template <> inline constexpr bool std::ranges::enable_view<gossip::map_entries> = true;
template <> inline constexpr bool std::ranges::enable_view<gossip::explanation> = true;
template <> inline constexpr bool std::ranges::enable_view<gossip::joined> = true;
template <> inline constexpr bool std::ranges::enable_view<gossip::joined_view> = true;
template <> inline constexpr bool std::ranges::enable_view<gossip::stats> = true;
template <> inline constexpr bool std::ranges::enable_view<gossip::listeners> = true;
template <> inline constexpr bool std::ranges::enable_view<gossip::diagnosis> = true;
template <> inline constexpr bool std::ranges::enable_view<gossip::shared_text> = true;

// These iterators keep their list alive, so an algorithm may return one for a temporary list.
template <> inline constexpr bool std::ranges::enable_borrowed_range<gossip::members> = true;
template <> inline constexpr bool std::ranges::enable_borrowed_range<gossip::member_list> = true;
template <> inline constexpr bool std::ranges::enable_borrowed_range<gossip::map_entries> = true;
template <> inline constexpr bool std::ranges::enable_borrowed_range<gossip::explanation> = true;
#endif

#ifdef __cpp_lib_format
// Each type is formatted as a string, so it accepts the same width, alignment and precision.
#define GOSSIP_HPP_FORMAT(type, text) \
    template <> struct std::formatter<gossip::type> : std::formatter<std::string_view> { \
        template <class Context> auto format(const gossip::type &value, Context &context) const \
        { \
            return std::formatter<std::string_view>::format(text, context); \
        } \
    };
GOSSIP_HPP_FORMAT(shared_text, value)
GOSSIP_HPP_FORMAT(member, value.name())
GOSSIP_HPP_FORMAT(kept_member, value.name())
GOSSIP_HPP_FORMAT(address, value.str())
GOSSIP_HPP_FORMAT(state, gossip::to_string(value))
GOSSIP_HPP_FORMAT(event_type, gossip::to_string(value))
GOSSIP_HPP_FORMAT(log_level, gossip::to_string(value))
GOSSIP_HPP_FORMAT(errc, gossip_status_message(static_cast<gossip_status_t>(value)))
GOSSIP_HPP_FORMAT(failure, value.message())
#if GOSSIP_HPP_EXCEPTIONS
GOSSIP_HPP_FORMAT(error, value.what())
#endif
#undef GOSSIP_HPP_FORMAT
#endif

/// @endcond
