/*
 * libgossip for C++17: gossip pools and application protocols on one port.
 *
 * SPDX-License-Identifier: MIT OR Apache-2.0
 *
 * This file is the reference for the C++ interface; docs/cpp.md is the guide. It contains only
 * inline functions on top of gossip.h, so link with -lgossip. It also compiles with -fno-exceptions and
 * -fno-rtti.
 *
 *
 * Overview
 * --------
 *     #include <gossip/gossip.hpp>
 *     #include <iostream>
 *
 *     int main()
 *     {
 *         using namespace std::chrono_literals;
 *
 *         gossip::config config;
 *         config.set("name", "ada").set("bind_addr", "127.0.0.1").set("bind_port", 7946);
 *         gossip::node node(config);                                  // binds
 *
 *         gossip::callbacks hooks;
 *         hooks.notify_join = [](gossip::member who) { std::cout << who.name() << " is here\n"; };
 *         hooks.notify_msg = [](gossip::bytes data, gossip::message) { std::cout << data.text() << "\n"; };
 *         gossip::pool pool = node.register_pool(gossip::pool_config(1), hooks);
 *
 *         gossip::listener http = node.listen_tcp();                  // all other connections
 *         node.start();                                               // serves
 *         pool.join({"10.0.0.2", "10.0.0.3:7946"}, 5s);
 *         pool.broadcast("hello, everyone");
 *         while (gossip::connection got = http.accept())
 *             serve(got.fd.release());                                // an ordinary socket
 *         node.leave(5s);
 *     }
 *
 * The function with the same name in gossip.h has more details. examples/cpp has complete programs.
 *
 *
 * Errors
 * ------
 * Every function that can fail takes an `on_error` as its last argument:
 *
 *     node.start();              throws gossip::error
 *     node.start(ec);            sets or clears a std::error_code
 *     node.start({ec, why});     also stores the details in a gossip::failure
 *
 * To pass it, also pass the optional arguments before it: pool.broadcast("hi", 0ms, ec).
 * With -fno-exceptions the first form doesn't compile. You can compare codes with gossip::errc
 * and, where an equivalent exists, with std::errc. If a failure isn't thrown, the result is empty:
 * false, 0 or "". Functions that return strings or containers may also throw std::bad_alloc.
 *
 * `accept`, `recv` and `poll` don't throw after a timeout or a close. They return an empty value,
 * and set the error_code, if you pass one, to `timeout`, `again` or `closed`.
 *
 *
 * Ownership
 * ---------
 * handles      own a C handle. They can be moved but not copied, and destroyed in any order. A
 *              default-constructed or moved-from handle is false, and its calls fail with `null_arg`.
 * views        (member, member_list, message, buffer, record, keyring, bytes) are cheap to copy.
 *              They borrow from a handle or a callback. A view of a temporary handle or of a
 *              kept_member owns its data: gossip::member me = pool.local_node();
 * strings      (std::string_view, const char *) never own their data.
 * lists        have `size`, `empty`, `begin` and `end`, like the standard containers.
 * arguments    are copied, or used only during the call.
 * sockets      are returned in a unique_fd, which closes them unless you call `release`.
 * delegates    belong to the library until their pool is shut down.
 * c_handle()   returns the wrapped pointer, for the functions of gossip.h. The explicit constructor of a
 *              view borrows such a pointer, and `owner` keeps its target alive.
 *
 *
 * Threads and timeouts
 * --------------------
 * const functions are thread-safe, and may be called in callbacks. Other functions, moves and
 * destructors need exclusive access. A function blocks only if its comment says so. Its timeout is
 * gossip::forever, 0ms not to wait, or a duration, which is capped at 24 days. A negative duration
 * means 0ms. If `forever` is a macro, as it is with Qt, write gossip::no_limit.
 *
 *
 * Event loops
 * -----------
 * The `fd` of a listener, packet receiver or queue is readable while `accept`, `recv` or `poll`
 * wouldn't block. Watch it with poll(2), epoll or kqueue, then call with 0ms until the result is
 * empty. It doesn't become readable for an item that goes to a blocked thread. Use the `_async`
 * functions of `pool` in the loop. If your loop closes what it watches, give it a duplicate:
 *
 *     asio::posix::stream_descriptor ready(io, queue.watch_fd().release());
 *     ready.async_wait(ready.wait_read, [&](auto) { for (auto &event : queue.events(0ms)) ... });
 *
 * Connections are ordinary sockets: asio::ip::tcp::socket(io, tcp::v4(), got.fd.release()).
 */

#ifndef GOSSIP_HPP
#define GOSSIP_HPP

// Qt's headers define it.
#pragma push_macro("forever")
#undef forever

#include <gossip/gossip.h>

#include <algorithm>
#include <array>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstdio>
#include <cstring>
#include <exception>
#include <functional>
#include <initializer_list>
#include <iterator>
#include <limits>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <system_error>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include <fcntl.h>
#include <pthread.h>
#include <unistd.h>

// A program may mix files that are compiled with and without exceptions, or with an older version of this
// header. Each variant has its own inline namespace. Raise its number when the layout of a class changes
// after a release.
#if defined(__cpp_exceptions) || defined(_CPPUNWIND)
#define GOSSIP_HPP_EXCEPTIONS 1
#define GOSSIP_HPP_NAMESPACE with_exceptions_2
#define GOSSIP_HPP_OR(value) = value
#define GOSSIP_HPP_OR_THROW = {}
#else
#define GOSSIP_HPP_EXCEPTIONS 0
#define GOSSIP_HPP_NAMESPACE without_exceptions_2
#define GOSSIP_HPP_OR(value)
#define GOSSIP_HPP_OR_THROW
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

static_assert(sizeof(gossip_addr_t) == 32, "gossip.h does not match gossip.hpp");
static_assert(GOSSIP_ABI_VERSION == 1, "gossip.h does not match gossip.hpp");

// ---------------------------------------------------------------------------------------------
// Basic types
// ---------------------------------------------------------------------------------------------

using std::chrono::milliseconds;

namespace detail {

/// The length of a string in an array of `size` bytes.
inline std::size_t text_size(const char *text, std::size_t size) noexcept
{
    const void *end = std::memchr(text, 0, size);
    return end == nullptr ? size : static_cast<std::size_t>(static_cast<const char *>(end) - text);
}

} // namespace detail

/// A timeout that never expires. Subtracting two times can't produce this value. Converted to `int` it is
/// -1, as poll(2) expects.
inline constexpr milliseconds no_limit{~(std::int64_t{1} << 62)};
/// The same as `no_limit`.
inline constexpr milliseconds forever = no_limit;

/// A pointer and a length, made from a string or a container of bytes. An array of `char` is treated as a
/// string and ends before its first NUL; for binary data, write `bytes(data, sizeof data)`. Encryption keys
/// are an exception: see `key_bytes`.
class bytes {
public:
    /// No bytes.
    bytes() noexcept = default;

    /// `size` bytes at `data`, which `owner` keeps alive, if there is one.
    bytes(const void *data, std::size_t size, std::shared_ptr<const void> owner = nullptr) noexcept
        : data_(static_cast<const std::uint8_t *>(data)), size_(size), owner_(std::move(owner))
    {
    }

    /// A NUL-terminated string.
    template <class Text, class = std::enable_if_t<std::is_same_v<Text, const char *> || std::is_same_v<Text, char *>>>
    bytes(const Text &text) noexcept : bytes(std::string_view(text))
    {
    }

    /// A literal, or a string in an array. A string that fills the array needs no NUL.
    template <std::size_t Size> bytes(const char (&text)[Size]) noexcept : bytes(text, detail::text_size(text, Size)) {}

    /// The bytes of a string, which may include NULs.
    bytes(std::string_view text) noexcept : bytes(text.data(), text.size()) {}

    /// The elements of a std::string, std::vector, std::array, std::span of bytes, or an array of other bytes.
    template <class Container, class Element = std::remove_pointer_t<decltype(std::data(std::declval<const Container &>()))>,
              class = std::enable_if_t<sizeof(Element) == 1 && std::is_trivially_copyable_v<Element> &&
                                       !(std::is_array_v<Container> && std::is_same_v<std::remove_cv_t<Element>, char>)>>
    bytes(const Container &container) noexcept : bytes(std::data(container), std::size(container))
    {
    }

    /// Access to the bytes, as in a standard container. `operator[]` doesn't check the index.
    const std::uint8_t *data() const noexcept { return data_; }
    std::size_t size() const noexcept { return size_; }
    bool empty() const noexcept { return size_ == 0; }
    const std::uint8_t *begin() const noexcept { return data_; }
    const std::uint8_t *end() const noexcept { return data_ + size_; }
    std::uint8_t operator[](std::size_t index) const noexcept { return data_[index]; }

    /// A view of the bytes, which may not be valid UTF-8.
    std::string_view text() const noexcept { return {reinterpret_cast<const char *>(data_), size_}; }

    /// A copy of the bytes.
    std::string str() const { return std::string(text()); }

    /// Compares the contents.
    friend bool operator==(bytes left, bytes right) noexcept { return left.text() == right.text(); }
    friend bool operator!=(bytes left, bytes right) noexcept { return !(left == right); }

private:
    const std::uint8_t *data_ = nullptr;
    std::size_t size_ = 0;
    std::shared_ptr<const void> owner_;
};

/// An encryption key as an argument. Unlike `bytes`, it uses all of a `char` array that has the size of a
/// key, including NULs, unless the array contains a string.
class key_bytes : public bytes {
public:
    /// The constructors accept the same arguments as those of `bytes`.
    key_bytes() noexcept = default;
    template <class Source, class = std::enable_if_t<std::is_convertible_v<const Source &, bytes>>>
    key_bytes(const Source &key) noexcept : bytes(key)
    {
    }
    template <std::size_t Size> key_bytes(const char (&key)[Size]) noexcept : bytes(key, size_in_array(key, Size)) {}
    key_bytes(const void *key, std::size_t size) noexcept : bytes(key, size) {}

private:
    static bool is_key(std::size_t size) noexcept { return size == 16 || size == 24 || size == GOSSIP_KEY_MAX; }

    /// A string is followed only by NULs, and is printable or has the length of a key. One in 256 random
    /// keys also ends with a NUL, but isn't printable.
    static std::size_t size_in_array(const char *key, std::size_t size) noexcept
    {
        const std::size_t text = detail::text_size(key, size);
        const bool is_last = std::all_of(key + text, key + size, [](char byte) { return byte == 0; });
        const bool is_printable = std::all_of(key, key + text, [](char byte) { return byte >= ' ' && byte <= '~'; });
        return is_key(size) && !(is_last && (is_key(text) || is_printable)) ? size : text;
    }
};

/// The new key or label of a migration. As a label, an array of `char` is always a string.
class key_or_label {
public:
    /// No label.
    key_or_label() noexcept = default;
    template <class Source, class = std::enable_if_t<std::is_convertible_v<const Source &, bytes>>>
    key_or_label(const Source &source) noexcept : key(source), label(source)
    {
    }
    key_or_label(const void *data, std::size_t size) noexcept : key(data, size), label(data, size) {}

    /// The argument, read as a key.
    key_bytes key;
    /// The argument, read as a label.
    bytes label;
};

/// Owns a file descriptor and closes it.
///
/// Threads: one at a time.
class unique_fd {
public:
    /// No file descriptor.
    unique_fd() noexcept = default;

    /// Takes ownership of `fd`.
    explicit unique_fd(gossip_fd_t fd) noexcept : fd_(fd) {}
    unique_fd(unique_fd &&other) noexcept : fd_(other.release()) {}
    unique_fd &operator=(unique_fd &&other) noexcept
    {
        reset(other.release());
        return *this;
    }
    ~unique_fd() { reset(); }

    /// The file descriptor, or -1.
    gossip_fd_t get() const noexcept { return fd_; }

    /// Transfers ownership to the caller.
    [[nodiscard]] gossip_fd_t release() noexcept { return std::exchange(fd_, -1); }

    /// Closes the current file descriptor and takes ownership of `fd`.
    void reset(gossip_fd_t fd = -1) noexcept
    {
        const gossip_fd_t old = std::exchange(fd_, fd);
        if (old < 0)
            return;
        // close(2) is a cancellation point, and unwinding from a noexcept function ends the process.
        int before = PTHREAD_CANCEL_ENABLE;
        ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
        ::close(old);
        ::pthread_setcancelstate(before, &before);
    }

    /// Whether it has a file descriptor.
    explicit operator bool() const noexcept { return fd_ >= 0; }

private:
    gossip_fd_t fd_ = -1;
};

/// Whether a returned socket has O_NONBLOCK.
enum class fd_mode : std::uint32_t { blocking = GOSSIP_FD_BLOCKING, nonblocking = GOSSIP_FD_NONBLOCK };

/// Short names for the two modes.
inline constexpr fd_mode blocking = fd_mode::blocking;
inline constexpr fd_mode nonblocking = fd_mode::nonblocking;

/// memberlist's presets of a pool's configuration.
enum class preset : std::int32_t {
    lan = GOSSIP_PRESET_LAN,
    wan = GOSSIP_PRESET_WAN,
    local = GOSSIP_PRESET_LOCAL,
};

/// The states of a member.
enum class state : std::int32_t {
    none = -1,
    alive = GOSSIP_STATE_ALIVE,
    suspect = GOSSIP_STATE_SUSPECT,
    dead = GOSSIP_STATE_DEAD,
    left = GOSSIP_STATE_LEFT,
};

/// How the arrival of a reliable message was confirmed.
enum class delivery : std::int32_t {
    /// The receiver's callback has returned, or its queue holds the message.
    acknowledged = GOSSIP_DELIVERY_ACKNOWLEDGED,
    /// The receiver closed the connection normally. Go nodes do this instead of acknowledging.
    closed = GOSSIP_DELIVERY_CLOSED,
};

/// How `pool::wait_ready` has ended.
enum class readiness : std::int32_t {
    /// The node has joined another member, and has loaded the shared map if the pool has one.
    joined = GOSSIP_READINESS_JOINED,
    /// The node has no sign of another member. It is the first to start, or can't reach its seeds.
    alone = GOSSIP_READINESS_ALONE,
    /// There are other members, but they refuse the node, or it hasn't loaded their map. Wait again.
    incomplete = GOSSIP_READINESS_INCOMPLETE,
};

/// `alive`, `suspect`, `dead`, `left`. The string is static.
inline const char *to_string(state value) noexcept
{
    return gossip_state_name(static_cast<std::int32_t>(value));
}

/// The version of the library that was loaded, such as `0.1.0`. The string is static.
inline const char *version() noexcept
{
    return gossip_version_string();
}

// ---------------------------------------------------------------------------------------------
// Errors
// ---------------------------------------------------------------------------------------------

/// The status codes. gossip.h explains them.
enum class errc : gossip_status_t {
    invalid_arg = GOSSIP_ERR_INVALID_ARG,
    null_arg = GOSSIP_ERR_NULL_ARG,
    invalid_utf8 = GOSSIP_ERR_INVALID_UTF8,
    invalid_state = GOSSIP_ERR_INVALID_STATE,
    closed = GOSSIP_ERR_CLOSED,
    again = GOSSIP_ERR_AGAIN,
    timeout = GOSSIP_ERR_TIMEOUT,
    buffer_too_small = GOSSIP_ERR_BUFFER_TOO_SMALL,
    too_large = GOSSIP_ERR_TOO_LARGE,
    not_found = GOSSIP_ERR_NOT_FOUND,
    exists = GOSSIP_ERR_EXISTS,
    reserved = GOSSIP_ERR_RESERVED,
    in_use = GOSSIP_ERR_IN_USE,
    deadlock = GOSSIP_ERR_DEADLOCK,
    rejected = GOSSIP_ERR_REJECTED,
    unsupported = GOSSIP_ERR_UNSUPPORTED,
    abi_mismatch = GOSSIP_ERR_ABI_MISMATCH,
    out_of_memory = GOSSIP_ERR_OUT_OF_MEMORY,
    resource_limit = GOSSIP_ERR_RESOURCE_LIMIT,
    io = GOSSIP_ERR_IO,
    addr_in_use = GOSSIP_ERR_ADDR_IN_USE,
    addr_invalid = GOSSIP_ERR_ADDR_INVALID,
    resolve = GOSSIP_ERR_RESOLVE,
    connect = GOSSIP_ERR_CONNECT,
    no_response = GOSSIP_ERR_NO_RESPONSE,
    join_failed = GOSSIP_ERR_JOIN_FAILED,
    protocol = GOSSIP_ERR_PROTOCOL,
    crypto = GOSSIP_ERR_CRYPTO,
    config = GOSSIP_ERR_CONFIG,
    cancelled = GOSSIP_ERR_CANCELLED,
    forked = GOSSIP_ERR_FORKED,
    fatal = GOSSIP_ERR_FATAL,
    panic = GOSSIP_ERR_PANIC,
    internal = GOSSIP_ERR_INTERNAL,
    not_taken = GOSSIP_ERR_NOT_TAKEN,
    not_migrated = GOSSIP_ERR_NOT_MIGRATED,
    map_full = GOSSIP_ERR_MAP_FULL,
    request_failed = GOSSIP_ERR_REQUEST_FAILED,
};

/// The kinds of migration.
enum class migration_kind : std::int32_t {
    key = GOSSIP_MIGRATION_KEY,
    encryption = GOSSIP_MIGRATION_ENCRYPTION,
    label = GOSSIP_MIGRATION_LABEL,
};

/// The steps of a migration. All members complete a step before the next begins.
enum class step : std::int32_t {
    accept = GOSSIP_STEP_ACCEPT,
    speak = GOSSIP_STEP_SPEAK,
    require = GOSSIP_STEP_REQUIRE,
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip

namespace std {
template <> struct is_error_code_enum<gossip::errc> : true_type {
};
} // namespace std

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

namespace detail {

class category_type final : public std::error_category {
public:
    const char *name() const noexcept override { return "gossip"; }
    std::string message(int code) const override { return gossip_status_message(code); }
    std::error_condition default_error_condition(int code) const noexcept override
    {
        switch (static_cast<errc>(code)) {
        case errc::invalid_arg:
        case errc::null_arg: return std::errc::invalid_argument;
        case errc::again: return std::errc::resource_unavailable_try_again;
        case errc::timeout: return std::errc::timed_out;
        case errc::too_large: return std::errc::message_size;
        case errc::deadlock: return std::errc::resource_deadlock_would_occur;
        case errc::unsupported: return std::errc::not_supported;
        case errc::out_of_memory: return std::errc::not_enough_memory;
        case errc::io: return std::errc::io_error;
        case errc::addr_in_use: return std::errc::address_in_use;
        case errc::addr_invalid: return std::errc::address_not_available;
        case errc::cancelled: return std::errc::operation_canceled;
        case errc::protocol: return std::errc::protocol_error;
        default: return {code, *this};
        }
    }
};

} // namespace detail

/// The category of this library's codes; the message is gossip_status_message.
inline const std::error_category &category() noexcept
{
    static const detail::category_type only;
    return only;
}

/// Lets an errc convert to std::error_code.
inline std::error_code make_error_code(errc code) noexcept
{
    return {static_cast<int>(code), category()};
}

/// One of several causes of a failure.
struct problem {
    /// The name of a setting, `seeds` for a join, or `members` for a migration.
    std::string_view field;
    /// The value of the setting, the seed, or the name of the member.
    std::string_view value;
    /// The rule that the value breaks, or the reason for the failure.
    std::string_view rule;
};

/// The details of a failed call. It is immutable and cheap to copy.
///
/// Memory: strings live as long as a copy of the failure. Threads: any.
class failure {
public:
    /// No failure.
    failure() noexcept = default;

    /// Takes ownership of `error`. If it is NULL, the message is `message` or that of the status.
    explicit failure(gossip_status_t status, gossip_error_t *error = nullptr, const char *message = nullptr)
        : status_(status), message_(message)
    {
        if (error != nullptr)
            error_.reset(error, gossip_error_free);
    }

    /// The error code, which is clear if nothing failed.
    std::error_code code() const noexcept
    {
        return status_ == GOSSIP_OK ? std::error_code() : std::error_code(status_, category());
    }

    /// A readable description in UTF-8. Empty if nothing failed.
    const char *message() const noexcept
    {
        if (error_ != nullptr)
            return gossip_error_message(error_.get());
        if (message_ != nullptr)
            return message_;
        return status_ == GOSSIP_OK ? "" : gossip_status_message(status_);
    }

    /// The `errno` of the system call that failed, or 0.
    int os_errno() const noexcept { return gossip_error_os_errno(error_.get()); }

    /// The setting or argument that caused the error, or an empty string.
    const char *field() const noexcept { return gossip_error_field(error_.get()); }

    /// One entry for each invalid configuration value, failed seed, or member that blocks a migration.
    std::vector<problem> problems() const
    {
        std::vector<problem> all(gossip_error_problem_count(error_.get()));
        for (std::size_t i = 0; i < all.size(); i++) {
            const char *field = "", *value = "", *rule = "";
            if (gossip_error_problem_at(error_.get(), i, &field, &value, &rule) == GOSSIP_OK)
                all[i] = {field, value, rule};
        }
        return all;
    }

    /// Whether the same call may succeed later, such as after a timeout.
    bool is_retriable() const noexcept { return gossip_status_is_retriable(status_) != 0; }

    /// Whether something failed.
    explicit operator bool() const noexcept { return status_ != GOSSIP_OK; }

    /// The C error object, or NULL.
    const gossip_error_t *c_handle() const noexcept { return error_.get(); }

private:
    std::shared_ptr<gossip_error_t> error_;
    gossip_status_t status_ = GOSSIP_OK;
    const char *message_ = nullptr;
};

#if GOSSIP_HPP_EXCEPTIONS
/// The exception of this library.
///
/// Memory: strings live as long as a copy of the error. Threads: any.
class error : public std::system_error {
public:
    /// Wraps a failure.
    explicit error(failure why) : std::system_error(why.code()), why_(std::move(why)) {}

    /// The message of the failure.
    const char *what() const noexcept override { return why_.message(); }

    /// The details.
    const failure &why() const noexcept { return why_; }

private:
    failure why_;
};
#endif

/// The last parameter of every function that can fail. It selects whether errors are thrown or stored. Use
/// it only as a temporary.
class on_error {
public:
#if GOSSIP_HPP_EXCEPTIONS
    /// Throws gossip::error.
    on_error() noexcept = default;
#endif
    /// Sets `code`, or clears it.
    on_error(std::error_code &code) noexcept : code_(&code) {}

    /// Sets `code` and `why`, or clears both.
    on_error(std::error_code &code, failure &why) noexcept : code_(&code), why_(&why) {}

    on_error(const on_error &) = delete;
    on_error &operator=(const on_error &) = delete;
    ~on_error() { gossip_error_free(error_); }

    /// The `err` argument for a C function; pass that function's status to `ok`. Frees the previous error.
    gossip_error_t **c_handle() noexcept
    {
        gossip_error_free(std::exchange(error_, nullptr));
        return &error_;
    }

    /// Returns whether `status` is success, and stores or throws a failure. `message` describes errors that
    /// this header finds itself.
    bool ok(gossip_status_t status, const char *message = nullptr)
    {
#if GOSSIP_HPP_EXCEPTIONS
        if (status != GOSSIP_OK && code_ == nullptr)
            throw error(failure(status, std::exchange(error_, nullptr), message));
#endif
        if (code_ != nullptr)
            *code_ = status == GOSSIP_OK ? std::error_code() : std::error_code(status, category());
        if (why_ != nullptr)
            *why_ = status == GOSSIP_OK ? failure() : failure(status, std::exchange(error_, nullptr), message);
        return status == GOSSIP_OK;
    }

    /// Like `ok`, but never throws `again`, `timeout` or `closed`.
    bool got(gossip_status_t status)
    {
        const bool nothing =
            status == GOSSIP_ERR_AGAIN || status == GOSSIP_ERR_TIMEOUT || status == GOSSIP_ERR_CLOSED;
        if (!nothing || code_ != nullptr)
            return ok(status);
        return false;
    }

private:
    std::error_code *code_ = nullptr;
    failure *why_ = nullptr;
    gossip_error_t *error_ = nullptr;
};

// ---------------------------------------------------------------------------------------------
// Building blocks
// ---------------------------------------------------------------------------------------------

/// Owns a C handle. It can be moved but not copied.
///
/// Threads: one at a time.
template <class T, void (*Free)(T *)> class handle {
public:
    /// Empty.
    handle() noexcept = default;

    /// Takes ownership of a handle from gossip.h.
    explicit handle(T *taken) noexcept : handle_(taken) {}

    handle(handle &&other) noexcept : handle_(other.release()) {}
    handle &operator=(handle &&other) noexcept
    {
        reset(other.release());
        return *this;
    }
    ~handle() { Free(handle_); }

    /// The C handle, or NULL.
    T *c_handle() const noexcept { return handle_; }

    /// Transfers ownership to the caller.
    [[nodiscard]] T *release() noexcept { return std::exchange(handle_, nullptr); }

    /// Frees the current handle and takes ownership of `taken`.
    void reset(T *taken = nullptr) noexcept { Free(std::exchange(handle_, taken)); }

    /// False if it is empty.
    explicit operator bool() const noexcept { return handle_ != nullptr; }

protected:
    /// Transfers the handle to its views. The last view frees it.
    std::shared_ptr<const void> leave_to_views() { return {release(), Free}; }

private:
    T *handle_ = nullptr;
};

namespace detail {

/// The error for a string that contains a NUL.
inline constexpr const char *nul_in_text = "a string must not contain a NUL";

/// A NUL-terminated copy of a string.
class c_text {
public:
    c_text(std::string_view text)
    {
        ok = text.find('\0') == std::string_view::npos;
        if (text.size() < sizeof small_) {
            if (!text.empty())
                std::memcpy(small_, text.data(), text.size());
            small_[text.size()] = '\0';
        } else {
            large_ = text;
        }
    }

    const char *get() const noexcept { return large_.empty() ? small_ : large_.c_str(); }

    /// False if the string contains a NUL.
    bool ok;

private:
    char small_[256];
    std::string large_;
};

/// Converts a timeout for C. Negative timeouts become 0.
inline std::int32_t c_timeout(milliseconds time) noexcept
{
    constexpr milliseconds none{0}, longest{std::numeric_limits<std::int32_t>::max()};
    return time == no_limit ? -1 : static_cast<std::int32_t>(std::clamp(time, none, longest).count());
}

/// Converts nanoseconds since 1970.
inline std::chrono::system_clock::time_point unix_time(std::int64_t ns) noexcept
{
    using std::chrono::system_clock;
    return system_clock::time_point(std::chrono::duration_cast<system_clock::duration>(std::chrono::nanoseconds(ns)));
}

/// Reads a string with `call(buf, cap, len)`, and retries if it has grown.
template <class Call> std::string read_text(on_error &fail, Call call)
{
    char small[256];
    std::string text;
    std::size_t len = 0;
    gossip_status_t status = call(small, sizeof small, &len);
    if (status == GOSSIP_OK)
        text.assign(small, len);
    while (status == GOSSIP_ERR_BUFFER_TOO_SMALL) {
        text.resize(len + len / 8 + 1);
        status = call(text.data(), text.size(), &len);
        text.resize(std::min(len, text.size()));
    }
    if (!fail.ok(status))
        text.clear();
    return text;
}

/// Reads a list with `call(array, cap, count)`, and retries if it has grown.
template <class Element, class Call> std::vector<Element> read_list(on_error &fail, Call call)
{
    std::vector<Element> list;
    std::size_t count = 0;
    gossip_status_t status = call(nullptr, 0, &count);
    while (status == GOSSIP_ERR_BUFFER_TOO_SMALL) {
        list.resize(count);
        status = call(list.data(), list.size(), &count);
    }
    list.resize(fail.ok(status) ? count : 0);
    return list;
}

/// An iterator for classes with `operator[]`.
template <class Container> class iterator {
public:
    using iterator_category = std::input_iterator_tag;
    using value_type = std::decay_t<decltype(std::declval<const Container &>()[0])>;
    using reference = value_type;
    using pointer = void;
    using difference_type = std::ptrdiff_t;

    iterator() noexcept = default;
    iterator(const Container &container, std::size_t index) noexcept : container_(&container), index_(index) {}

    reference operator*() const { return (*container_)[index_]; }
    iterator &operator++() noexcept
    {
        ++index_;
        return *this;
    }
    iterator operator++(int) noexcept { return {*container_, index_++}; }
    friend bool operator==(const iterator &left, const iterator &right) noexcept { return left.index_ == right.index_; }
    friend bool operator!=(const iterator &left, const iterator &right) noexcept { return left.index_ != right.index_; }

private:
    const Container *container_ = nullptr;
    std::size_t index_ = 0;
};

} // namespace detail

/// A list of strings as an argument: `{"10.0.0.2", "10.0.0.3:7946"}`, one string, or a container. It copies
/// them.
class texts {
public:
    texts(std::initializer_list<std::string_view> list) : texts_(list.begin(), list.end()) {}
    texts(const char *one) : texts_(1, one) {}
    texts(std::string_view one) : texts_(1, std::string(one)) {}
    texts(const std::string &one) : texts_(1, one) {}
    template <class Container, class = std::enable_if_t<std::is_convertible_v<
                                   decltype(*std::begin(std::declval<const Container &>())), std::string_view>>>
    texts(const Container &container)
    {
        for (std::string_view text : container)
            texts_.emplace_back(text);
    }

    /// The pointers and lengths for C. The pointers are valid as long as this object.
    std::pair<std::vector<const char *>, std::vector<std::size_t>> c_texts() const
    {
        std::pair<std::vector<const char *>, std::vector<std::size_t>> both;
        for (const std::string &text : texts_) {
            both.first.push_back(text.c_str());
            both.second.push_back(text.size());
        }
        return both;
    }

    /// False if a string contains a NUL.
    bool ok() const noexcept
    {
        return std::all_of(texts_.begin(), texts_.end(),
                           [](const std::string &text) { return text.find('\0') == std::string::npos; });
    }

private:
    std::vector<std::string> texts_;
};

// ---------------------------------------------------------------------------------------------
// Addresses
// ---------------------------------------------------------------------------------------------

/// An IP address and a port.
///
/// For asio, write `{asio::ip::address_v4(addr.v4()), addr.port()}`.
class address {
public:
    /// An empty address.
    address() noexcept = default;

    /// Converts from the C struct.
    explicit address(const gossip_addr_t &addr) noexcept : addr_(addr) {}

    /// Parses `192.0.2.1:7946` or `[2001:db8::1]:7946`. It doesn't resolve host names.
    ///
    /// Errors: addr_invalid, invalid_utf8, invalid_arg.
    static address parse(std::string_view text, on_error fail GOSSIP_HPP_OR_THROW)
    {
        const detail::c_text copy(text);
        address made;
        if (!copy.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            fail.ok(gossip_addr_parse(copy.get(), &made.addr_, fail.c_handle()));
        return made;
    }

    /// Formats the address as `parse` expects it. Empty for an empty address.
    std::string str() const
    {
        char text[GOSSIP_ADDR_TEXT_SIZE];
        std::size_t len = 0;
        return gossip_addr_format(&addr_, text, sizeof text, &len) == GOSSIP_OK ? std::string(text, len) : std::string();
    }

    /// Whether it is an IPv4 address.
    bool is_v4() const noexcept { return addr_.family == 4; }

    /// Whether it is an IPv6 address.
    bool is_v6() const noexcept { return addr_.family == 6; }

    /// The port, in host byte order.
    std::uint16_t port() const noexcept { return addr_.port; }

    /// The interface of a link-local IPv6 address; otherwise 0.
    std::uint32_t scope_id() const noexcept { return addr_.scope_id; }

    /// The four bytes of an IPv4 address, most significant first.
    std::array<std::uint8_t, 4> v4() const noexcept { return {addr_.ip[0], addr_.ip[1], addr_.ip[2], addr_.ip[3]}; }

    /// The sixteen bytes of an IPv6 address, most significant first.
    std::array<std::uint8_t, 16> v6() const noexcept
    {
        std::array<std::uint8_t, 16> ip;
        std::copy(std::begin(addr_.ip), std::end(addr_.ip), ip.begin());
        return ip;
    }

    /// False for an empty address.
    explicit operator bool() const noexcept { return addr_.family != 0; }

    const gossip_addr_t *c_handle() const noexcept { return &addr_; }

    /// Compares family, IP address, port and scope, in that order.
    friend bool operator==(const address &left, const address &right) noexcept { return left.key() == right.key(); }
    friend bool operator!=(const address &left, const address &right) noexcept { return left.key() != right.key(); }
    friend bool operator<(const address &left, const address &right) noexcept { return left.key() < right.key(); }

private:
    std::tuple<std::uint16_t, std::array<std::uint8_t, 16>, std::uint16_t, std::uint32_t> key() const noexcept
    {
        return {addr_.family, v6(), addr_.port, addr_.scope_id};
    }

    gossip_addr_t addr_ = {};
};

// ---------------------------------------------------------------------------------------------
// Configurations
// ---------------------------------------------------------------------------------------------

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
    /// Errors: config for an unknown key or an invalid value; invalid_utf8.
    Self &set(std::string_view key, std::string_view value, on_error fail GOSSIP_HPP_OR_THROW)
    {
        return set_text(fail, key, value);
    }

    /// Changes a setting that is a flag or a whole number.
    ///
    /// Errors: as above.
    template <class Number, class = std::enable_if_t<std::is_integral_v<Number>>>
    Self &set(std::string_view key, Number value, on_error fail GOSSIP_HPP_OR_THROW)
    {
        if constexpr (std::is_same_v<Number, bool>)
            return set_text(fail, key, value ? "true" : "false");
        else
            return set_text(fail, key, std::to_string(value));
    }

    /// Sets a duration, whose key ends in `_ms`.
    ///
    /// Errors: as above.
    Self &set(std::string_view key, milliseconds value, on_error fail GOSSIP_HPP_OR_THROW)
    {
        return set_text(fail, key, std::to_string(value.count()));
    }

    /// Reads a setting as a string, in the format of `set`.
    ///
    /// Errors: config for an unknown key; invalid_utf8.
    std::string get(std::string_view key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const c_text name(key);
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
    Self &set_text(on_error &fail, std::string_view key, std::string_view value)
    {
        const c_text name(key), text(value);
        if (!name.ok || !text.ok)
            fail.ok(GOSSIP_ERR_CONFIG, nul_in_text);
        else
            fail.ok(Set(this->c_handle(), name.get(), text.get(), fail.c_handle()));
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
        gossip_pool_config_t *made = nullptr;
        fail.ok(gossip_pool_config_new(id, static_cast<std::int32_t>(like), &made, fail.c_handle()));
        reset(made);
    }

    /// Adds an AES key of 16, 24 or 32 bytes. The first one encrypts, all decrypt.
    ///
    /// Errors: invalid_arg for other lengths.
    pool_config &add_key(key_bytes key, on_error fail GOSSIP_HPP_OR_THROW)
    {
        fail.ok(gossip_pool_config_add_key(c_handle(), key.data(), key.size(), fail.c_handle()));
        return *this;
    }

    /// Sets the metadata that the node announces at its start, at most GOSSIP_META_MAX bytes.
    ///
    /// Errors: too_large. The exact limit is checked by `register_pool`.
    pool_config &set_meta(bytes meta, on_error fail GOSSIP_HPP_OR_THROW)
    {
        fail.ok(gossip_pool_config_set_meta(c_handle(), meta.data(), meta.size(), fail.c_handle()));
        return *this;
    }

    /// Sets a label of any bytes: `key` is `label`, `framing`, `next_label` or `former_label`.
    ///
    /// Errors: config for another key or more than GOSSIP_LABEL_MAX bytes.
    pool_config &set_label(std::string_view key, bytes label, on_error fail GOSSIP_HPP_OR_THROW)
    {
        const detail::c_text name(key);
        if (!name.ok)
            fail.ok(GOSSIP_ERR_CONFIG, detail::nul_in_text);
        else
            fail.ok(gossip_pool_config_set_label(c_handle(), name.get(), label.data(), label.size(), fail.c_handle()));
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
        left_out_ |= std::uint64_t{1} << static_cast<std::int32_t>(type);
        fail.ok(gossip_pool_config_set_queue_events(c_handle(), ~left_out_, fail.c_handle()));
        return *this;
    }

    /// Adds a type of event to the queue. Only `suspect` is off by default.
    pool_config &include(event_type type, on_error fail GOSSIP_HPP_OR_THROW)
    {
        left_out_ &= ~(std::uint64_t{1} << static_cast<std::int32_t>(type));
        fail.ok(gossip_pool_config_set_queue_events(c_handle(), ~left_out_, fail.c_handle()));
        return *this;
    }

private:
    std::uint64_t left_out_ = std::uint64_t{1} << GOSSIP_EVENT_SUSPECT;
};

// ---------------------------------------------------------------------------------------------
// Members
// ---------------------------------------------------------------------------------------------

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
    std::string_view name() const noexcept
    {
        std::size_t len = 0;
        const char *text = gossip_member_name(member_, &len);
        return {text, len};
    }

    /// The metadata that the member has announced.
    bytes meta() const noexcept
    {
        std::size_t len = 0;
        const std::uint8_t *data = gossip_member_meta(member_, &len);
        return {data, len, owner_};
    }

    /// The address of the member's pools and listeners.
    address addr() const noexcept
    {
        gossip_addr_t addr = {};
        (void)gossip_member_addr(member_, &addr);
        return address(addr);
    }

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
    member find(std::string_view name) const noexcept
    {
        return member(gossip_members_find(members_, name.data(), name.size()), owner_);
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
    member find(std::string_view name) const & noexcept { return list().find(name); }

    using iterator = detail::iterator<members>;
    iterator begin() const & noexcept { return {*this, 0}; }
    iterator end() const & noexcept { return {*this, size()}; }

    // On a temporary, these would return dangling views.
    operator member_list() const && = delete;
    member operator[](std::size_t) const && = delete;
    member find(std::string_view) const && = delete;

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
    gossip_members_t *made = nullptr;
    fail.ok(gossip_member_clone(member_, &made));
    return kept_member(members(made));
}

/// Orders members for a key, and returns the first `count`. The first owns the key, and the next ones are its
/// replicas or successors. `candidates` is a snapshot or a container of members; empty members are left out.
///
/// Memory: the results are valid as long as the members that they were copied from. Threads: any.
template <class Members>
std::vector<member> owners(bytes key, const Members &candidates, std::size_t count = std::numeric_limits<std::size_t>::max())
{
    std::vector<member> all;
    std::vector<const gossip_member_t *> handles;
    for (const member &candidate : candidates) {
        if (candidate) {
            all.push_back(candidate);
            handles.push_back(candidate.c_handle());
        }
    }
    std::vector<std::size_t> order(std::min(count, all.size()));
    order.resize(gossip_owners(key.data(), key.size(), handles.data(), handles.size(), order.data(), order.size()));
    std::vector<member> first;
    first.reserve(order.size());
    for (const std::size_t index : order)
        first.push_back(std::move(all[index]));
    return first;
}

// With a temporary snapshot, it would return dangling views.
void owners(bytes, const members &&, std::size_t = 0) = delete;

// ---------------------------------------------------------------------------------------------
// The shared map
// ---------------------------------------------------------------------------------------------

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
    bytes value() const noexcept
    {
        std::size_t len = 0;
        const void *data = gossip_entry_value(entry_, &len);
        return {data, len, owner_};
    }

    /// Whether an event reports that the entry was deleted, has expired, or has disappeared with its member.
    bool is_removed() const noexcept { return entry_ != nullptr && gossip_entry_value(entry_, nullptr) == nullptr; }

    /// Whether it was written with `entry_kind::own`.
    bool is_own() const noexcept { return gossip_entry_is_own(entry_) != 0; }

    /// The name of the member that wrote it.
    std::string_view writer() const noexcept
    {
        std::size_t len = 0;
        const char *name = gossip_entry_writer(entry_, &len);
        return {name, len};
    }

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

// ---------------------------------------------------------------------------------------------
// Delegates
// ---------------------------------------------------------------------------------------------

/// The answer to a question.
enum class verdict : std::int32_t { accept = GOSSIP_VERDICT_ACCEPT, reject = GOSSIP_VERDICT_REJECT };

/// A buffer for the answer of a callback.
///
/// Memory: lives until the callback returns. Threads: the callback's.
class buffer {
public:
    explicit buffer(gossip_buffer_t *borrowed) noexcept : buffer_(borrowed) {}

    /// Appends data. On failure the buffer is unchanged.
    ///
    /// Errors: too_large above `limit`.
    void append(bytes data, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_buffer_append(buffer_, data.data(), data.size()));
    }

    /// Empties the buffer.
    void clear() const noexcept { (void)gossip_buffer_clear(buffer_); }

    /// The number of bytes that have been appended.
    std::size_t size() const noexcept { return gossip_buffer_len(buffer_); }

    /// How many bytes fit.
    std::size_t limit() const noexcept { return gossip_buffer_limit(buffer_); }

    gossip_buffer_t *c_handle() const noexcept { return buffer_; }

private:
    gossip_buffer_t *buffer_;
};

/// The identity of a relayed broadcast.
struct origin {
    /// A random number that the sender chose at its start.
    std::uint64_t instance = 0;
    /// Counts its broadcasts since then, from 1.
    std::uint64_t sequence = 0;
};

/// A view of the details of a received message.
///
/// Memory: lives until the callback returns, or as long as the event. Threads: any.
class message {
public:
    explicit message(const gossip_message_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : message_(borrowed), owner_(std::move(owner))
    {
    }

    /// The source address: the sender's gossip port for a datagram, an ephemeral port for a reliable
    /// message.
    address from() const noexcept
    {
        gossip_addr_t addr = {};
        (void)gossip_message_from(message_, &addr);
        return address(addr);
    }

    /// True for a reliable message, and false for datagrams and broadcasts.
    bool is_reliable() const noexcept { return gossip_message_is_reliable(message_) != 0; }

    /// Whether it was encrypted.
    bool is_encrypted() const noexcept { return gossip_message_is_encrypted(message_) != 0; }

    /// The member that sent or forwarded it. Empty if the sender is unknown or isn't a member.
    std::string_view sender_name() const noexcept
    {
        std::size_t size = 0;
        const char *text = gossip_message_sender_name(message_, &size);
        return {text, size};
    }

    /// The member that started a relayed broadcast. Empty for other messages.
    std::string_view origin_name() const noexcept
    {
        std::size_t size = 0;
        const char *text = gossip_message_origin_name(message_, &size);
        return {text, size};
    }

    /// The name that a relayed broadcast was given by `pool::broadcast_named`, or an empty string.
    std::string_view broadcast_name() const noexcept
    {
        std::size_t size = 0;
        const char *text = gossip_message_broadcast_name(message_, &size);
        return {text, size};
    }

    /// The identity of a relayed broadcast, if it is one.
    std::optional<gossip::origin> origin() const noexcept
    {
        gossip::origin found;
        if (gossip_message_origin(message_, &found.instance, &found.sequence) != GOSSIP_OK)
            return std::nullopt;
        return found;
    }

    /// The pool in which it arrived.
    std::int32_t pool_id() const noexcept { return gossip_message_pool_id(message_); }

    /// When it arrived, counted from the start of the node; `pool::wall_clock` gives the time of day.
    std::chrono::nanoseconds received() const noexcept
    {
        return std::chrono::nanoseconds(static_cast<std::int64_t>(gossip_message_received_ns(message_)));
    }

    const gossip_message_t *c_handle() const noexcept { return message_; }

private:
    const gossip_message_t *message_;
    std::shared_ptr<const void> owner_;
};

/// The node that sent a state. `name` lives until the callback returns, or as long as the event.
struct state_sender {
    /// Empty if the member is unknown.
    std::string_view name;
    /// The peer address of the connection.
    address addr;
};

/// The callbacks of a pool as a base class. Override those that you need.
///
/// Memory: the library shares ownership until the pool is shut down. Arguments are valid until the callback
/// returns; use `member::keep` or `bytes::str` to copy them.
///
/// Threads: the notifications of a pool run one at a time, in order, but not always on the same thread.
/// Questions, and the callbacks of other pools, run concurrently with them. Callbacks may call any function,
/// but a shutdown of their own node or pool fails with `deadlock`. A slow callback delays only the later
/// callbacks of its pool.
///
/// Errors: exceptions are caught, logged, counted and passed to `on_exception`. A question then gets its
/// default answer. A reliable message is still acknowledged.
class delegate {
public:
    delegate() = default;
    delegate(const delegate &) = delete;
    delegate &operator=(const delegate &) = delete;

    /// Runs after the last callback, on the thread that releases the last reference.
    virtual ~delegate() = default;

    /// A member has joined or rejoined. Also called for this node when it starts.
    virtual void notify_join(member who) { (void)who; }

    /// A member has left or was declared dead. Its state says which.
    virtual void notify_leave(member who) { (void)who; }

    /// A member has changed its metadata.
    virtual void notify_update(member who) { (void)who; }

    /// The process of a member was restarted, so it has lost its state.
    virtual void notify_restart(member who) { (void)who; }

    /// A member has become suspect.
    virtual void notify_suspect(member who) { (void)who; }

    /// The broadcast queue has room again after it refused a broadcast.
    virtual void notify_broadcast_room() {}

    /// This node may have missed broadcasts. Fetch the data that you keep up to date with them.
    virtual void notify_broadcasts_lost() {}

    /// The shared map has changed. If `changed` converts to false, read the whole map.
    virtual void notify_entry(map_entry changed) { (void)changed; }

    /// Other members had declared this node dead. Drop any data that they may have taken over.
    virtual void notify_declared_dead() {}

    /// `other` claims the name of `existing`, and was refused.
    virtual void notify_conflict(member existing, member other) { (void)existing, (void)other; }

    /// This node can't reach any other member or seed. It keeps trying.
    virtual void notify_isolated() {}

    /// This node is no longer isolated, or `returned` lost members are back. `missing` members are still
    /// lost.
    virtual void notify_healed(std::size_t returned, std::size_t missing) { (void)returned, (void)missing; }

    /// The member `by` has changed this node's keys, encryption or label. Save the new values for the next
    /// start.
    virtual void notify_migrated(migration_kind kind, step taken, std::string_view by)
    {
        (void)kind, (void)taken, (void)by;
    }

    /// A message or broadcast has arrived.
    virtual void notify_msg(bytes data, message about) { (void)data, (void)about; }

    /// The state of another node has arrived.
    virtual void merge_remote_state(bytes state, bool join) { (void)state, (void)join; }

    /// Override this instead of `merge_remote_state` if you need the sender.
    virtual void merge_remote_state_from(bytes state, bool join, state_sender sender)
    {
        (void)sender;
        merge_remote_state(state, join);
    }

    /// A member has acknowledged a direct probe, with this ack payload.
    virtual void notify_ping_complete(member who, std::chrono::nanoseconds rtt, bytes payload)
    {
        (void)who, (void)rtt, (void)payload;
    }

    /// Events were dropped because the callbacks didn't keep up. Membership changes are never dropped.
    virtual void notify_overflow(std::uint64_t dropped) { (void)dropped; }

    /// The pool has been shut down. This is the last callback.
    virtual void notify_shutdown() {}

    /// Selects which of the questions below are asked. Called once, when the pool is registered.
    virtual ask asks() const noexcept { return ask::nothing; }

    /// Appends the state for a push/pull to `out` and returns true. If it returns false or is late, the
    /// state of `pool::set_local_state` is sent.
    virtual bool local_state(bool join, buffer out)
    {
        (void)join, (void)out;
        return false;
    }

    /// Decides whether to merge these members in a join. `reason` is for the log. An exception or a late
    /// answer rejects them.
    virtual verdict notify_merge(member_list with, buffer reason)
    {
        (void)with, (void)reason;
        return verdict::accept;
    }

    /// Decides whether a new or changed node may be a member. `reason` is for the log. An exception or a
    /// late answer rejects it.
    virtual verdict notify_alive(member who, buffer reason)
    {
        (void)who, (void)reason;
        return verdict::accept;
    }

    /// Decides whether a member that doesn't respond over UDP may be pinged over TCP. An exception or a
    /// late answer allows it.
    virtual verdict allow_tcp_ping(std::string_view name)
    {
        (void)name;
        return verdict::accept;
    }

#if GOSSIP_HPP_EXCEPTIONS
    /// The callback with this name has thrown an exception.
    virtual void on_exception(const char *callback, std::exception_ptr what) noexcept { (void)callback, (void)what; }
#endif
};

/// The callbacks of a pool as functions. Set those that you need, including questions. `delegate` describes
/// them.
struct callbacks {
    std::function<void(member)> notify_join;
    std::function<void(member)> notify_leave;
    std::function<void(member)> notify_update;
    std::function<void(member existing, member other)> notify_conflict;
    std::function<void()> notify_isolated;
    std::function<void(std::size_t returned, std::size_t missing)> notify_healed;
    std::function<void(migration_kind kind, step taken, std::string_view by)> notify_migrated;
    std::function<void(bytes, message)> notify_msg;
    std::function<void(bytes state, bool join)> merge_remote_state;
    std::function<void(member, std::chrono::nanoseconds rtt, bytes payload)> notify_ping_complete;
    std::function<void(std::uint64_t dropped)> notify_overflow;
    std::function<void()> notify_shutdown;
    std::function<bool(bool join, buffer out)> local_state;
    std::function<verdict(member_list, buffer reason)> notify_merge;
    std::function<verdict(member, buffer reason)> notify_alive;
    std::function<verdict(std::string_view name)> allow_tcp_ping;
#if GOSSIP_HPP_EXCEPTIONS
    std::function<void(const char *callback, std::exception_ptr what)> on_exception;
#endif
    std::function<void(member)> notify_restart = {};
    std::function<void(member)> notify_suspect = {};
    std::function<void()> notify_broadcast_room = {};
    std::function<void()> notify_broadcasts_lost = {};
    std::function<void(bytes state, bool join, state_sender)> merge_remote_state_from = {};
    std::function<void(map_entry)> notify_entry = {};
    std::function<void()> notify_declared_dead = {};
};

namespace detail {

#if GOSSIP_HPP_EXCEPTIONS
/// Lets the library log the exception that has ended a callback.
inline void report_exception(const char *callback) noexcept
{
    const auto report = [callback](const char *what) {
        char reason[512];
        std::snprintf(reason, sizeof reason, "%s: %s", callback, what);
        (void)gossip_callback_failed(reason);
    };
    try {
        throw;
    } catch (const std::exception &thrown) {
        report(thrown.what());
    } catch (...) {
        report("unknown exception");
    }
}

inline void pass_exception(delegate &target, const char *callback) noexcept
{
    target.on_exception(callback, std::current_exception());
}

inline void pass_exception(callbacks &target, const char *callback) noexcept
{
    try {
        if (target.on_exception)
            target.on_exception(callback, std::current_exception());
    } catch (...) {
        // There is nowhere to report it.
    }
}
#endif

/// Runs a callback and catches its exceptions.
template <class Target, class Call>
std::int32_t guarded(Target &target, const char *callback, Call call) noexcept
{
#if GOSSIP_HPP_EXCEPTIONS
    try {
        return call();
    } catch (...) {
        report_exception(callback);
        pass_exception(target, callback);
        return 0; // The callback failed.
    }
#else
    (void)target, (void)callback;
    return call();
#endif
}

inline delegate &target_of(std::shared_ptr<delegate> &cell) noexcept
{
    return *cell;
}

inline callbacks &target_of(callbacks &cell) noexcept
{
    return cell;
}

/// The functions that C calls, for a delegate in a heap cell.
template <class Cell> struct trampolines {
    static void destroy(void *user_data) noexcept { delete static_cast<Cell *>(user_data); }

    template <class Call> static std::int32_t run(void *user_data, const char *callback, Call call) noexcept
    {
        auto &target = target_of(*static_cast<Cell *>(user_data));
        return guarded(target, callback, [&]() -> std::int32_t {
            if constexpr (std::is_void_v<decltype(call(target))>)
                return call(target), 0;
            else
                return static_cast<std::int32_t>(call(target));
        });
    }

    static void notify_join(void *user_data, const gossip_member_t *who) noexcept
    {
        run(user_data, "notify_join", [&](auto &to) { to.notify_join(member(who)); });
    }

    static void notify_leave(void *user_data, const gossip_member_t *who) noexcept
    {
        run(user_data, "notify_leave", [&](auto &to) { to.notify_leave(member(who)); });
    }

    static void notify_update(void *user_data, const gossip_member_t *who) noexcept
    {
        run(user_data, "notify_update", [&](auto &to) { to.notify_update(member(who)); });
    }

    static void notify_restart(void *user_data, const gossip_member_t *who) noexcept
    {
        run(user_data, "notify_restart", [&](auto &to) { to.notify_restart(member(who)); });
    }

    static void notify_suspect(void *user_data, const gossip_member_t *who) noexcept
    {
        run(user_data, "notify_suspect", [&](auto &to) { to.notify_suspect(member(who)); });
    }

    static void notify_declared_dead(void *user_data) noexcept
    {
        run(user_data, "notify_declared_dead", [&](auto &to) { to.notify_declared_dead(); });
    }

    static void notify_broadcast_room(void *user_data) noexcept
    {
        run(user_data, "notify_broadcast_room", [&](auto &to) { to.notify_broadcast_room(); });
    }

    static void notify_broadcasts_lost(void *user_data) noexcept
    {
        run(user_data, "notify_broadcasts_lost", [&](auto &to) { to.notify_broadcasts_lost(); });
    }

    static void notify_entry(void *user_data, const gossip_entry_t *changed) noexcept
    {
        run(user_data, "notify_entry", [&](auto &to) { to.notify_entry(map_entry(changed)); });
    }

    static void notify_conflict(void *user_data, const gossip_member_t *existing, const gossip_member_t *other) noexcept
    {
        run(user_data, "notify_conflict", [&](auto &to) { to.notify_conflict(member(existing), member(other)); });
    }

    static void notify_isolated(void *user_data) noexcept
    {
        run(user_data, "notify_isolated", [&](auto &to) { to.notify_isolated(); });
    }

    static void notify_healed(void *user_data, std::size_t returned, std::size_t missing) noexcept
    {
        run(user_data, "notify_healed", [&](auto &to) { to.notify_healed(returned, missing); });
    }

    static void notify_migrated(void *user_data, std::int32_t kind, std::int32_t taken, const char *by) noexcept
    {
        run(user_data, "notify_migrated", [&](auto &to) {
            to.notify_migrated(static_cast<migration_kind>(kind), static_cast<step>(taken), by);
        });
    }

    static void notify_msg(void *user_data, const std::uint8_t *data, std::size_t len, const gossip_message_t *about) noexcept
    {
        run(user_data, "notify_msg", [&](auto &to) { to.notify_msg(bytes(data, len), message(about)); });
    }

    static void merge_remote_state(void *user_data, const std::uint8_t *data, std::size_t len, std::int32_t join) noexcept
    {
        run(user_data, "merge_remote_state", [&](auto &to) { to.merge_remote_state(bytes(data, len), join != 0); });
    }

    static void merge_remote_state_from(void *user_data, const std::uint8_t *data, std::size_t len, std::int32_t join,
                                        const char *name, std::size_t name_len, const gossip_addr_t *addr) noexcept
    {
        run(user_data, "merge_remote_state", [&](auto &to) {
            to.merge_remote_state_from(bytes(data, len), join != 0, state_sender{{name, name_len}, address(*addr)});
        });
    }

    static void notify_ping_complete(void *user_data, const gossip_member_t *who, std::int64_t rtt_ns,
                                     const std::uint8_t *payload, std::size_t len) noexcept
    {
        run(user_data, "notify_ping_complete", [&](auto &to) {
            to.notify_ping_complete(member(who), std::chrono::nanoseconds(rtt_ns), bytes(payload, len));
        });
    }

    static void notify_overflow(void *user_data, std::uint64_t dropped) noexcept
    {
        run(user_data, "notify_overflow", [&](auto &to) { to.notify_overflow(dropped); });
    }

    static void notify_shutdown(void *user_data) noexcept
    {
        run(user_data, "notify_shutdown", [&](auto &to) { to.notify_shutdown(); });
    }

    static std::int32_t local_state(void *user_data, std::int32_t join, gossip_buffer_t *out) noexcept
    {
        return run(user_data, "local_state", [&](auto &to) -> bool { return to.local_state(join != 0, buffer(out)); });
    }

    static std::int32_t notify_merge(void *user_data, const gossip_members_t *with, gossip_buffer_t *reason) noexcept
    {
        return run(user_data, "notify_merge",
                   [&](auto &to) -> verdict { return to.notify_merge(member_list(with), buffer(reason)); });
    }

    static std::int32_t notify_alive(void *user_data, const gossip_member_t *who, gossip_buffer_t *reason) noexcept
    {
        return run(user_data, "notify_alive",
                   [&](auto &to) -> verdict { return to.notify_alive(member(who), buffer(reason)); });
    }

    static std::int32_t allow_tcp_ping(void *user_data, const char *name, std::size_t len) noexcept
    {
        return run(user_data, "allow_tcp_ping",
                   [&](auto &to) -> verdict { return to.allow_tcp_ping(std::string_view(name, len)); });
    }

    static gossip_delegate_t table() noexcept
    {
        gossip_delegate_t table = {};
        table.struct_size = sizeof table;
        table.destroy = destroy;
        table.notify_join = notify_join;
        table.notify_leave = notify_leave;
        table.notify_update = notify_update;
        table.notify_conflict = notify_conflict;
        table.notify_msg = notify_msg;
        table.merge_remote_state = merge_remote_state;
        table.notify_ping_complete = notify_ping_complete;
        table.notify_overflow = notify_overflow;
        table.notify_shutdown = notify_shutdown;
        table.local_state = local_state;
        table.notify_merge = notify_merge;
        table.notify_alive = notify_alive;
        table.allow_tcp_ping = allow_tcp_ping;
        table.notify_isolated = notify_isolated;
        table.notify_healed = notify_healed;
        table.notify_migrated = notify_migrated;
        table.notify_restart = notify_restart;
        table.notify_suspect = notify_suspect;
        table.notify_broadcast_room = notify_broadcast_room;
        table.notify_broadcasts_lost = notify_broadcasts_lost;
        table.merge_remote_state_from = merge_remote_state_from;
        table.notify_entry = notify_entry;
        table.notify_declared_dead = notify_declared_dead;
        return table;
    }
};

template <class Pointer> void keep_if(Pointer &entry, bool wanted) noexcept
{
    if (!wanted)
        entry = nullptr;
}

inline gossip_delegate_t table_of(const std::shared_ptr<delegate> &cell) noexcept
{
    gossip_delegate_t table = trampolines<std::shared_ptr<delegate>>::table();
    const ask asks = cell->asks();
    keep_if(table.local_state, includes(asks, ask::local_state));
    keep_if(table.notify_merge, includes(asks, ask::merge));
    keep_if(table.notify_alive, includes(asks, ask::alive));
    keep_if(table.allow_tcp_ping, includes(asks, ask::tcp_ping));
    return table;
}

inline gossip_delegate_t table_of(const callbacks &cell) noexcept
{
    gossip_delegate_t table = trampolines<callbacks>::table();
    keep_if(table.notify_join, bool(cell.notify_join));
    keep_if(table.notify_leave, bool(cell.notify_leave));
    keep_if(table.notify_update, bool(cell.notify_update));
    keep_if(table.notify_conflict, bool(cell.notify_conflict));
    keep_if(table.notify_isolated, bool(cell.notify_isolated));
    keep_if(table.notify_healed, bool(cell.notify_healed));
    keep_if(table.notify_migrated, bool(cell.notify_migrated));
    keep_if(table.notify_msg, bool(cell.notify_msg));
    keep_if(table.merge_remote_state, bool(cell.merge_remote_state));
    keep_if(table.notify_ping_complete, bool(cell.notify_ping_complete));
    keep_if(table.notify_overflow, bool(cell.notify_overflow));
    keep_if(table.notify_shutdown, bool(cell.notify_shutdown));
    keep_if(table.local_state, bool(cell.local_state));
    keep_if(table.notify_merge, bool(cell.notify_merge));
    keep_if(table.notify_alive, bool(cell.notify_alive));
    keep_if(table.allow_tcp_ping, bool(cell.allow_tcp_ping));
    keep_if(table.notify_restart, bool(cell.notify_restart));
    keep_if(table.notify_suspect, bool(cell.notify_suspect));
    keep_if(table.notify_broadcast_room, bool(cell.notify_broadcast_room));
    keep_if(table.notify_broadcasts_lost, bool(cell.notify_broadcasts_lost));
    keep_if(table.merge_remote_state_from, bool(cell.merge_remote_state_from));
    keep_if(table.notify_entry, bool(cell.notify_entry));
    keep_if(table.notify_declared_dead, bool(cell.notify_declared_dead));
    return table;
}

// Whether a class overrides a function. A private override counts too.
#define GOSSIP_HPP_OVERRIDES(function) \
    template <class Derived, class = void> struct overrides_##function : std::true_type { \
    }; \
    template <class Derived> struct overrides_##function<Derived, std::void_t<decltype(&Derived::function)>> \
        : std::bool_constant<!std::is_same_v<decltype(&Derived::function), decltype(&delegate::function)>> { \
    };
GOSSIP_HPP_OVERRIDES(asks)
GOSSIP_HPP_OVERRIDES(local_state)
GOSSIP_HPP_OVERRIDES(notify_merge)
GOSSIP_HPP_OVERRIDES(notify_alive)
GOSSIP_HPP_OVERRIDES(allow_tcp_ping)
#undef GOSSIP_HPP_OVERRIDES

/// Detects a class that overrides a question but not `asks`.
template <class Derived>
inline constexpr bool declares_its_questions =
    overrides_asks<Derived>::value ||
    !(overrides_local_state<Derived>::value || overrides_notify_merge<Derived>::value ||
      overrides_notify_alive<Derived>::value || overrides_allow_tcp_ping<Derived>::value);

} // namespace detail

// ---------------------------------------------------------------------------------------------
// Queues
// ---------------------------------------------------------------------------------------------

/// The counters of a bounded queue.
struct queue_stats {
    /// Queued in total.
    std::uint64_t accepted = 0;
    /// Dropped because the queue was full or closed.
    std::uint64_t dropped = 0;
    /// In the queue now.
    std::uint64_t pending = 0;
    /// The size of the queue.
    std::uint64_t limit = 0;
};

namespace detail {

/// Duplicates one of the library's file descriptors.
inline unique_fd duplicate(gossip_fd_t fd, on_error &fail)
{
    if (fd < 0)
        return {};
    unique_fd copy(::fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1));
    if (!copy)
        fail.ok(GOSSIP_ERR_RESOURCE_LIMIT);
    return copy;
}

} // namespace detail

/// The log levels. Each includes those before it.
enum class log_level : std::int32_t {
    off = GOSSIP_LOG_OFF,
    error = GOSSIP_LOG_ERROR,
    warn = GOSSIP_LOG_WARN,
    info = GOSSIP_LOG_INFO,
    debug = GOSSIP_LOG_DEBUG,
    trace = GOSSIP_LOG_TRACE,
};

/// `error`, `warn` and so on. The string is static.
inline const char *to_string(log_level level) noexcept
{
    return gossip_log_level_name(static_cast<std::int32_t>(level));
}

/// A view of a log record.
///
/// Memory: valid until the callback returns, or as long as the event. Threads: any.
class record {
public:
    explicit record(const gossip_record_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : record_(borrowed), owner_(std::move(owner))
    {
    }

    /// The level at which it was logged.
    log_level level() const noexcept { return static_cast<log_level>(gossip_record_level(record_)); }

    /// The module that logged it.
    const char *target() const noexcept { return gossip_record_target(record_); }

    /// A short, fixed text that says what happened.
    const char *message() const noexcept { return gossip_record_message(record_); }

    /// The details as `key=value` pairs, separated by spaces, on one line.
    const char *fields() const noexcept { return gossip_record_fields(record_); }

    /// The id of the pool that it concerns; -1 if none.
    std::int32_t pool() const noexcept { return gossip_record_pool(record_); }

    /// When it happened.
    std::chrono::system_clock::time_point time() const noexcept { return detail::unix_time(gossip_record_time_ns(record_)); }

    const gossip_record_t *c_handle() const noexcept { return record_; }

private:
    const gossip_record_t *record_;
    std::shared_ptr<const void> owner_;
};

/// An address that a join tried.
struct joined_address {
    /// The address, or the seed as you gave it if it didn't resolve.
    std::string_view addr;
    /// Why it was not reached; empty if it was.
    std::string_view reason;
};

namespace detail {

/// The functions that joined and joined_view share.
template <class List> class joined_addresses {
public:
    /// The number of addresses that were tried, including seeds that didn't resolve.
    std::size_t size() const noexcept { return gossip_joined_len(borrowed()); }

    /// How many of them were reached.
    std::size_t reached() const noexcept { return gossip_joined_reached(borrowed()); }

    /// The number of addresses that were skipped because a host name had more than 64.
    std::size_t untried() const noexcept { return gossip_joined_untried(borrowed()); }

    /// The address at `index`. Empty if `index` is out of range.
    joined_address operator[](std::size_t index) const noexcept
    {
        const char *addr = nullptr, *reason = nullptr;
        if (gossip_joined_at(borrowed(), index, &addr, &reason) != GOSSIP_OK)
            return {};
        return {addr == nullptr ? "" : addr, reason == nullptr ? "" : reason};
    }

    using iterator = detail::iterator<List>;
    iterator begin() const noexcept { return {static_cast<const List &>(*this), 0}; }
    iterator end() const noexcept { return {static_cast<const List &>(*this), size()}; }

private:
    const gossip_joined_t *borrowed() const noexcept { return static_cast<const List &>(*this).c_handle(); }
};

} // namespace detail

/// The result of a join: an immutable list of joined_address. Addresses that were reached come first.
///
/// Memory: owns the strings. Threads: any.
class joined : public handle<gossip_joined_t, gossip_joined_free>, public detail::joined_addresses<joined> {
public:
    using handle::handle;
};

/// A view of the result of a join. It is valid as long as its event.
class joined_view : public detail::joined_addresses<joined_view> {
public:
    explicit joined_view(const gossip_joined_t *borrowed, std::shared_ptr<const void> owner = nullptr) noexcept
        : joined_(borrowed), owner_(std::move(owner))
    {
    }

    const gossip_joined_t *c_handle() const noexcept { return joined_; }

private:
    const gossip_joined_t *joined_;
    std::shared_ptr<const void> owner_;
};

/// The types of events. gossip_event_type_t lists the getters for each.
enum class event_type : std::int32_t {
    none = GOSSIP_EVENT_NONE,
    join = GOSSIP_EVENT_JOIN,
    leave = GOSSIP_EVENT_LEAVE,
    update = GOSSIP_EVENT_UPDATE,
    conflict = GOSSIP_EVENT_CONFLICT,
    message = GOSSIP_EVENT_MESSAGE,
    remote_state = GOSSIP_EVENT_REMOTE_STATE,
    ping_complete = GOSSIP_EVENT_PING_COMPLETE,
    overflow = GOSSIP_EVENT_OVERFLOW,
    shutdown = GOSSIP_EVENT_SHUTDOWN,
    ask_local_state = GOSSIP_EVENT_ASK_LOCAL_STATE,
    ask_merge = GOSSIP_EVENT_ASK_MERGE,
    ask_alive = GOSSIP_EVENT_ASK_ALIVE,
    ask_tcp_ping = GOSSIP_EVENT_ASK_TCP_PING,
    isolated = GOSSIP_EVENT_ISOLATED,
    healed = GOSSIP_EVENT_HEALED,
    migrated = GOSSIP_EVENT_MIGRATED,
    seeds_tried = GOSSIP_EVENT_SEEDS_TRIED,
    log = GOSSIP_EVENT_LOG,
    broadcasts_lost = GOSSIP_EVENT_BROADCASTS_LOST,
    result = GOSSIP_EVENT_RESULT,
    restart = GOSSIP_EVENT_RESTART,
    suspect = GOSSIP_EVENT_SUSPECT,
    broadcast_room = GOSSIP_EVENT_BROADCAST_ROOM,
    entry = GOSSIP_EVENT_ENTRY,
    declared_dead = GOSSIP_EVENT_DECLARED_DEAD,
    request = GOSSIP_EVENT_REQUEST,
};

/// `join`, `ask_merge` and so on. The string is static.
inline const char *to_string(event_type type) noexcept
{
    return gossip_event_type_name(static_cast<std::int32_t>(type));
}

class diagnosis;
class migration;

/// An event from a queue.
///
/// Memory: views are valid as long as the event. Destroying an unanswered question gives it the default
/// answer, and destroying an unanswered request fails it. Threads: any.
class event : public handle<gossip_event_t, gossip_event_free> {
public:
    using handle::handle;

    /// The type, which decides which getters apply. `none` for an empty event.
    event_type type() const noexcept { return static_cast<event_type>(gossip_event_type(c_handle())); }

    /// The id of the event's pool, or -1.
    std::int32_t pool_id() const noexcept { return gossip_event_pool_id(c_handle()); }

    /// The tag that you passed to `set_queue`, `set_log`, `serve` or the asynchronous call.
    std::uint64_t tag() const noexcept { return gossip_event_tag(c_handle()); }

    /// The member that the event is about, or an empty member.
    gossip::member member() const & noexcept { return gossip::member(gossip_event_member(c_handle())); }

    /// The node that claims the name of the member, in a conflict.
    gossip::member other_member() const & noexcept { return gossip::member(gossip_event_other_member(c_handle())); }

    /// The members of an `ask_merge`.
    member_list members() const & noexcept { return member_list(gossip_event_members(c_handle())); }

    /// The entry of an `entry` event. If it converts to false, read the whole map.
    map_entry entry() const & noexcept { return map_entry(gossip_event_entry(c_handle())); }

    /// Views of a temporary event keep it alive: `gossip::member who = queue.poll().member();`
    gossip::member member() && { return view<gossip::member>(gossip_event_member(c_handle())); }
    gossip::member other_member() && { return view<gossip::member>(gossip_event_other_member(c_handle())); }
    member_list members() && { return view<member_list>(gossip_event_members(c_handle())); }
    message about() && { return view<message>(gossip_event_message(c_handle())); }
    joined_view joined() && { return view<joined_view>(gossip_event_joined(c_handle())); }
    gossip::record record() && { return view<gossip::record>(gossip_event_record(c_handle())); }
    map_entry entry() && { return view<map_entry>(gossip_event_entry(c_handle())); }
    bytes data() &&
    {
        std::size_t len = 0;
        const std::uint8_t *data = gossip_event_data(c_handle(), &len);
        return {data, len, leave_to_views()};
    }

    /// The bytes of a message, a request, a reply, a state, an ack payload or a name.
    bytes data() const & noexcept
    {
        std::size_t len = 0;
        const std::uint8_t *data = gossip_event_data(c_handle(), &len);
        return {data, len};
    }

    /// The topic of a request. Empty for other events.
    std::string_view topic() const & noexcept { return gossip_event_topic(c_handle()); }
    std::string_view topic() const && = delete;

    /// The source address of a message or request. Empty for other events.
    address from() const noexcept
    {
        gossip_addr_t addr = {};
        (void)gossip_event_from(c_handle(), &addr);
        return address(addr);
    }

    /// Whether it is a reliable message.
    bool is_reliable() const noexcept { return gossip_event_is_reliable(c_handle()) != 0; }

    /// The details of a message or request, such as its sender.
    message about() const & noexcept { return message(gossip_event_message(c_handle())); }

    /// Whether a state is exchanged in a join.
    bool is_join() const noexcept { return gossip_event_is_join(c_handle()) != 0; }

    /// The round-trip time of a `ping_complete` or a successful `pool::ping_async`.
    std::chrono::nanoseconds rtt() const noexcept { return std::chrono::nanoseconds(gossip_event_rtt_ns(c_handle())); }

    /// The number of dropped events that an `overflow` reports.
    std::uint64_t dropped() const noexcept { return gossip_event_dropped(c_handle()); }

    /// The number of lost members that are back after `healed`.
    std::size_t returned() const noexcept { return gossip_event_returned(c_handle()); }

    /// The number of members that are still lost after `healed`.
    std::size_t missing() const noexcept { return gossip_event_missing(c_handle()); }

    /// The result of `pool::add_seeds` or a successful `pool::join_async`. Empty for other events.
    joined_view joined() const & noexcept { return joined_view(gossip_event_joined(c_handle())); }

    /// The record of a `log` event.
    gossip::record record() const & noexcept { return gossip::record(gossip_event_record(c_handle())); }

    /// The kind of a `migrated` event.
    gossip::migration_kind migration_kind() const noexcept
    {
        return static_cast<gossip::migration_kind>(gossip_event_migration_kind(c_handle()));
    }

    /// The step of a `migrated` event.
    gossip::step step() const noexcept { return static_cast<gossip::step>(gossip_event_step(c_handle())); }

    /// The sender of a `remote_state` event.
    gossip::state_sender state_sender() const & noexcept
    {
        const char *name = "";
        std::size_t len = 0;
        gossip_addr_t addr = {};
        (void)gossip_event_state_sender(c_handle(), &name, &len, &addr);
        return {{name, len}, address(addr)};
    }
    gossip::state_sender state_sender() const && = delete;

    /// Reports how the asynchronous call of a `result` event ended, as the blocking function would.
    ///
    /// Errors: those of the blocking function; cancelled; not_found for other events.
    void result(on_error fail GOSSIP_HPP_OR_THROW) const { succeeded(fail); }

    /// The result of `pool::send_reliable_async`. Errors: as `result`.
    gossip::delivery delivery(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        succeeded(fail);
        return static_cast<gossip::delivery>(gossip_event_delivery(c_handle()));
    }

    /// The result of `pool::wait_ready_async`. Errors: as `result`.
    gossip::readiness readiness(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        succeeded(fail);
        return static_cast<gossip::readiness>(gossip_event_readiness(c_handle()));
    }

    /// Takes the connection of `pool::dial_async` out of the event. Errors: as `result`.
    unique_fd take_fd(fd_mode mode GOSSIP_HPP_OR(blocking), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_fd_t fd = -1;
        if (succeeded(fail))
            fail.ok(gossip_event_take_fd(c_handle(), static_cast<std::uint32_t>(mode), &fd));
        return unique_fd(fd);
    }

    /// The result of `pool::doctor_async`. Errors: as `result`.
    gossip::diagnosis diagnosis(on_error fail GOSSIP_HPP_OR_THROW) const;

    /// The result of `pool::migrate_async`. Errors: as `result`.
    gossip::migration migration(on_error fail GOSSIP_HPP_OR_THROW) const;

    /// The time that is left to answer a question or request. Negative if the event needs no answer.
    milliseconds deadline() const noexcept { return milliseconds(gossip_event_deadline_ms(c_handle())); }

    /// Answers `ask_merge`, `ask_alive` or `ask_tcp_ping`. `reason` is for the log. For a request,
    /// `reject` makes the caller fail with `request_failed` and `reason`, and `accept` sends an empty reply.
    ///
    /// Errors: invalid_arg for other events, invalid_state if it has been answered, timeout if it is too
    /// late for a question, invalid_utf8; closed if the pool of a request is shut down. A late reply to a
    /// request is dropped without an error.
    void reply(verdict answer, std::string_view reason GOSSIP_HPP_OR({}), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(reason);
        if (!text.ok)
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
        else
            fail.ok(unless_late(gossip_event_reply_verdict(c_handle(), static_cast<std::int32_t>(answer), text.get())));
    }

    /// Answers a request with up to 1 MiB, or `ask_local_state` with up to 20 MiB.
    ///
    /// Errors: too_large, after which the event is still unanswered, and as above.
    void reply(bytes answer, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(unless_late(gossip_event_reply_bytes(c_handle(), answer.data(), answer.size())));
    }

    /// Declines a request that you haven't acted on. The caller gets `not_taken`, and may try another member.
    ///
    /// Errors: invalid_arg for other events, invalid_state if it has been answered, closed.
    void decline(on_error fail GOSSIP_HPP_OR_THROW) const { fail.ok(gossip_event_decline(c_handle())); }

private:
    /// A caller that has given up must not cause an exception in the server.
    gossip_status_t unless_late(gossip_status_t status) const noexcept
    {
        return status == GOSSIP_ERR_TIMEOUT && type() == event_type::request ? gossip_status_t(GOSSIP_OK) : status;
    }

    bool succeeded(on_error &fail) const { return fail.ok(gossip_event_result(c_handle(), fail.c_handle())); }

    template <class View, class T> View view(const T *of) { return View(of, leave_to_views()); }
};

/// A bounded event queue for any number of pools and nodes: see `pool_config::set_queue`. When it is full,
/// messages are dropped and an `overflow` event says so. Membership changes are never lost.
///
/// Memory: owns the queue and its file descriptor. Pools and polled events may outlive it. Threads: any.
class queue : public handle<gossip_queue_t, gossip_queue_free> {
public:
    using handle::handle;

    /// Empty: no queue.
    queue() noexcept = default;

    /// Creates a queue for `max_events` events with a total of `max_bytes`, not counting membership
    /// changes. 10000 and 64 << 20 suit most programs.
    ///
    /// Errors: invalid_arg if a limit is 0.
    queue(std::size_t max_events, std::size_t max_bytes, on_error fail GOSSIP_HPP_OR_THROW)
    {
        gossip_queue_t *made = nullptr;
        fail.ok(gossip_queue_new(max_events, max_bytes, &made));
        reset(made);
    }

    /// Returns the oldest event. It is empty after a timeout, and when the queue is closed and drained.
    ///
    /// Blocks: up to `timeout`. Errors: again, timeout, closed (never thrown).
    event poll(milliseconds timeout GOSSIP_HPP_OR(forever), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_event_t *got = nullptr;
        fail.got(gossip_queue_poll(c_handle(), detail::c_timeout(timeout), &got));
        return event(got);
    }

    /// Returns up to `max` events. It waits only for the first.
    ///
    /// Blocks: up to `timeout`. Errors: invalid_arg if `max` is 0; as above.
    std::vector<event> poll_batch(std::size_t max, milliseconds timeout GOSSIP_HPP_OR(forever),
                                  on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::vector<gossip_event_t *> got(std::max<std::size_t>(max, 1));
        std::vector<event> batch;
        batch.reserve(max);
        std::size_t count = 0;
        if (fail.got(gossip_queue_poll_batch(c_handle(), detail::c_timeout(timeout), got.data(), max, &count)))
            for (std::size_t i = 0; i < count; i++)
                batch.emplace_back(got[i]);
        return batch;
    }

    /// The result of `events`. Each event is valid until the iterator advances.
    class range {
    public:
        class iterator {
        public:
            using iterator_category = std::input_iterator_tag;
            using value_type = event;
            using reference = event &;
            using pointer = event *;
            using difference_type = std::ptrdiff_t;

            event &operator*() const noexcept { return range_->now_; }
            event *operator->() const noexcept { return &range_->now_; }
            iterator &operator++()
            {
                range_->next();
                return *this;
            }
            void operator++(int) { ++*this; }
            friend bool operator==(const iterator &left, const iterator &right) noexcept
            {
                return left.at_end() == right.at_end();
            }
            friend bool operator!=(const iterator &left, const iterator &right) noexcept { return !(left == right); }

        private:
            friend class range;
            explicit iterator(range *over) noexcept : range_(over) {}
            bool at_end() const noexcept { return range_ == nullptr || !range_->now_; }
            range *range_;
        };

        iterator begin()
        {
            next();
            return iterator(this);
        }
        iterator end() noexcept { return iterator(nullptr); }

    private:
        friend class queue;
        range(const queue &from, milliseconds timeout) noexcept : from_(&from), timeout_(timeout) {}

        void next()
        {
            now_.reset();            // An unanswered question must not wait for the next event.
            std::error_code ignored; // Any error ends the range.
            now_ = from_->poll(timeout_, ignored);
        }

        const queue *from_;
        milliseconds timeout_;
        event now_;
    };

    /// `for (gossip::event &event : queue.events())` runs until the queue is closed, or no event arrives
    /// for `timeout`. With 0ms it drains the queue. To keep an event, move it.
    ///
    /// Memory: borrows the queue. Blocks: up to `timeout` for each event.
    range events(milliseconds timeout = forever) const noexcept { return {*this, timeout}; }

    /// A file descriptor that is readable while `poll` wouldn't block. Don't read or close it.
    ///
    /// Memory: the queue owns it. Errors: resource_limit, io.
    gossip_fd_t fd(on_error fail GOSSIP_HPP_OR_THROW) const { return fd_of(fail); }

    /// A duplicate of `fd`, for event loops that close the file descriptors that they watch.
    ///
    /// Errors: resource_limit, io.
    unique_fd watch_fd(on_error fail GOSSIP_HPP_OR_THROW) const { return detail::duplicate(fd_of(fail), fail); }

    /// Writes a byte to `wake_fd`, a pipe or socket with O_NONBLOCK, when an event arrives. -1 removes it.
    ///
    /// Memory: duplicates `wake_fd`. Errors: invalid_arg, resource_limit.
    void set_wake_fd(gossip_fd_t wake_fd, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_queue_set_wake_fd(c_handle(), wake_fd, fail.c_handle()));
    }

    /// The counters.
    queue_stats stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        queue_stats all;
        fail.ok(gossip_queue_stats(c_handle(), &all.accepted, &all.dropped, &all.pending, &all.limit));
        return all;
    }

    /// Cancels the asynchronous calls that have this tag, and returns whether one was running.
    bool cancel(std::uint64_t tag) const noexcept { return gossip_queue_cancel(c_handle(), tag) == GOSSIP_OK; }

    /// Closes the queue, cancels its calls, and stops serving its topics. Polls return the remaining events
    /// and then `closed`.
    void close() const noexcept { (void)gossip_queue_close(c_handle()); }

private:
    gossip_fd_t fd_of(on_error &fail) const
    {
        gossip_fd_t fd = -1;
        fail.ok(gossip_queue_fd(c_handle(), &fd));
        return fd;
    }
};

inline pool_config &pool_config::set_queue(const queue &into, std::uint64_t tag, ask asks, on_error fail)
{
    if (!into)
        fail.ok(GOSSIP_ERR_NULL_ARG);
    else
        fail.ok(gossip_pool_config_set_queue(c_handle(), into.c_handle(), tag, static_cast<std::uint32_t>(asks),
                                             fail.c_handle()));
    return *this;
}

// ---------------------------------------------------------------------------------------------
// Requests
// ---------------------------------------------------------------------------------------------

/// The result of `pool::request_first`.
struct first_reply {
    /// The member of the list that was tried last, even if the request has failed there. Empty if none was.
    gossip::member member;
    /// The reply, which owns its data.
    bytes data;
};

/// The options of `pool::serve` with a handler.
struct serve_options {
    /// How many requests may be queued or running. Further callers get `not_taken`.
    std::size_t limit = GOSSIP_SERVE_LIMIT;
    /// How many threads run the handler. With one, it gets each caller's requests in order.
    std::size_t threads = 1;
};

/// Runs the handler of a topic: see `pool::serve`. Its threads inherit the signal mask of their creator.
///
/// Memory: owns the handler and the threads. The destructor calls `stop`. The pool may be destroyed before
/// or after it. Threads: one at a time.
class [[nodiscard]] server {
public:
    /// Empty.
    server() noexcept = default;

    server(server &&other) noexcept = default;
    server &operator=(server &&other) noexcept
    {
        const server replaced(std::move(*this));
        shared_ = std::move(other.shared_);
        threads_.swap(other.threads_);
        return *this;
    }
    ~server() { stop(); }

    /// Stops serving, so that new callers get `not_taken`, and makes the server empty.
    ///
    /// Blocks: until the handler has run for the queued requests. In the handler, it waits only for the
    /// other threads.
    void stop() noexcept
    {
        // It fails in a forked child, where the threads don't exist.
        if (shared_ != nullptr && gossip_queue_close(shared_->requests.c_handle()) == GOSSIP_OK) {
            // pthread_join is a cancellation point, and unwinding from a noexcept function ends the process.
            int before = PTHREAD_CANCEL_ENABLE;
            ::pthread_setcancelstate(PTHREAD_CANCEL_DISABLE, &before);
            for (const pthread_t thread : threads_) {
                if (::pthread_equal(thread, ::pthread_self()))
                    ::pthread_detach(thread);
                else
                    ::pthread_join(thread, nullptr);
            }
            ::pthread_setcancelstate(before, &before);
        }
        threads_.clear();
        shared_.reset();
    }

    /// False if it is empty.
    explicit operator bool() const noexcept { return shared_ != nullptr; }

private:
    friend class pool;

    /// Each thread shares the ownership, because a handler may destroy its own server.
    struct shared {
        queue requests;
        std::function<void(event &)> handler;
    };

    /// It uses pthread_create because std::thread can't report a failure without exceptions.
    gossip_status_t start(std::function<void(event &)> handler, std::size_t threads)
    {
        shared_ = std::make_shared<shared>();
        shared_->handler = std::move(handler);
        gossip_queue_t *made = nullptr;
        // The limits of a queue don't apply to requests.
        const gossip_status_t status = gossip_queue_new(1, 1, &made);
        shared_->requests.reset(made);
        while (status == GOSSIP_OK && threads_.size() < threads) {
            auto owner = std::make_unique<std::shared_ptr<shared>>(shared_);
            threads_.emplace_back();
            if (::pthread_create(&threads_.back(), nullptr, run, owner.get()) != 0) {
                threads_.pop_back();
                return GOSSIP_ERR_RESOURCE_LIMIT;
            }
            (void)owner.release(); // `run` deletes it.
        }
        return status;
    }

    static void *run(void *argument) noexcept
    {
        const std::unique_ptr<std::shared_ptr<shared>> owner(static_cast<std::shared_ptr<shared> *>(argument));
        for (event &request : (*owner)->requests.events()) {
            // Skipping the requests whose callers have timed out lets an overloaded server catch up.
            if (request.type() == event_type::request && request.deadline().count() > 0)
                handle_request(**owner, request);
            else
                (void)gossip_event_decline(request.c_handle());
        }
        return nullptr;
    }

    static void handle_request(const shared &state, event &request) noexcept
    {
#if GOSSIP_HPP_EXCEPTIONS
        try {
            state.handler(request);
        } catch (const std::exception &thrown) {
            refuse(request, thrown.what());
        } catch (...) {
            refuse(request, "unknown exception");
        }
#else
        state.handler(request);
#endif
    }

    static void reply(const event &request, bytes data) noexcept
    {
        if (gossip_event_reply_bytes(request.c_handle(), data.data(), data.size()) == GOSSIP_ERR_TOO_LARGE)
            refuse(request, "reply is larger than 1 MiB");
    }

    /// If `reason` isn't UTF-8, the request fails without it when the event is destroyed.
    static void refuse(const event &request, const char *reason) noexcept
    {
        (void)gossip_event_reply_verdict(request.c_handle(), GOSSIP_VERDICT_REJECT, reason);
    }

    std::shared_ptr<shared> shared_;
    std::vector<pthread_t> threads_;
};

// ---------------------------------------------------------------------------------------------
// Your own protocols
// ---------------------------------------------------------------------------------------------

/// An accepted connection. It converts to false if there was none.
struct connection {
    /// An ordinary socket with close-on-exec and TCP_NODELAY. Send with MSG_NOSIGNAL to avoid SIGPIPE.
    unique_fd fd;
    /// The address of the peer.
    address peer;

    explicit operator bool() const noexcept { return static_cast<bool>(fd); }
};

/// The connections that a listener receives.
enum class listener_kind : std::int32_t {
    none = -1,
    native = GOSSIP_LISTENER_NATIVE,
    id = GOSSIP_LISTENER_ID,
    prefix = GOSSIP_LISTENER_PREFIX,
};

/// Receives the TCP connections of one of your own protocols.
///
/// Memory: the destructor closes the listener, but not accepted connections. Threads: any. Before you
/// destroy it, close it and join the threads that accept.
class listener : public handle<gossip_listener_t, gossip_listener_free> {
public:
    using handle::handle;

    /// Accepts the next connection. It is empty after a timeout, or if the listener is closed.
    ///
    /// Blocks: up to `timeout`. Errors: again, timeout, closed (never thrown).
    connection accept(milliseconds timeout GOSSIP_HPP_OR(forever), fd_mode mode GOSSIP_HPP_OR(blocking), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_fd_t fd = -1;
        gossip_addr_t peer = {};
        if (!fail.got(gossip_listener_accept(c_handle(), detail::c_timeout(timeout), static_cast<std::uint32_t>(mode),
                                             &fd, &peer)))
            return {};
        return {unique_fd(fd), address(peer)};
    }

    /// A file descriptor that is readable while `accept` wouldn't block. Don't read or close it.
    ///
    /// Memory: the listener owns it. Errors: resource_limit.
    gossip_fd_t fd(on_error fail GOSSIP_HPP_OR_THROW) const { return fd_of(fail); }

    /// A duplicate of `fd`, for event loops that close the file descriptors that they watch.
    ///
    /// Errors: resource_limit.
    unique_fd watch_fd(on_error fail GOSSIP_HPP_OR_THROW) const { return detail::duplicate(fd_of(fail), fail); }

    /// `none` for an empty listener.
    listener_kind kind() const noexcept { return static_cast<listener_kind>(gossip_listener_kind(c_handle())); }

    /// The name in logs and metrics: `native`, `id 0x0102` or `prefix SSH-`.
    std::string name(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_text(fail, [&](char *buf, std::size_t cap, std::size_t *len) {
            return gossip_listener_name(c_handle(), buf, cap, len);
        });
    }

    /// All addresses of its port.
    std::vector<address> local_addrs(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto all = detail::read_list<gossip_addr_t>(fail, [&](gossip_addr_t *addrs, std::size_t cap, std::size_t *count) {
            return gossip_listener_local_addrs(c_handle(), addrs, cap, count);
        });
        return {all.begin(), all.end()};
    }

    /// Sets how many connections may be pending, from 1 to 65536. Further connections are closed and
    /// counted.
    ///
    /// Errors: config for an invalid number.
    void set_backlog(std::uint32_t backlog, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_listener_set_backlog(c_handle(), backlog, fail.c_handle()));
    }

    /// The counters.
    queue_stats stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        queue_stats all;
        fail.ok(gossip_listener_stats(c_handle(), &all.accepted, &all.dropped, &all.pending, &all.limit));
        return all;
    }

    /// Stops listening and wakes blocked calls of `accept`.
    void close() const noexcept { (void)gossip_listener_close(c_handle()); }

private:
    gossip_fd_t fd_of(on_error &fail) const
    {
        gossip_fd_t fd = -1;
        fail.ok(gossip_listener_fd(c_handle(), &fd));
        return fd;
    }
};

/// Makes `dial` send no id. Use it for the native listener, prefix listeners and ordinary servers.
inline constexpr std::int32_t native = GOSSIP_DIAL_NATIVE;

/// Connects to the listener `id` at `host:port`. You don't need a node.
///
/// Threads: any. Blocks: up to `timeout`. Errors: addr_invalid, resolve, connect, again, timeout, reserved,
/// resource_limit, io.
inline unique_fd dial(std::string_view addr, std::int32_t id, milliseconds timeout, fd_mode mode GOSSIP_HPP_OR(blocking),
                      on_error fail GOSSIP_HPP_OR_THROW)
{
    const detail::c_text text(addr);
    gossip_fd_t fd = -1;
    if (!text.ok)
        fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
    else
        fail.ok(gossip_dial(text.get(), id, detail::c_timeout(timeout), static_cast<std::uint32_t>(mode), &fd,
                            fail.c_handle()));
    return unique_fd(fd);
}

/// A datagram; false if there was none.
struct packet {
    /// The payload.
    std::vector<std::uint8_t> data;
    /// The source address.
    address from;

    explicit operator bool() const noexcept { return static_cast<bool>(from); }
};

/// Receives the datagrams that aren't gossip, and sends from the shared port.
///
/// Memory: owns the receiver and its file descriptor. Threads: any. Before you destroy it, close it and
/// join the threads that receive.
class packets : public handle<gossip_packets_t, gossip_packets_free> {
public:
    using handle::handle;

    /// Receives the next datagram. The result is false after a timeout, or if the receiver is closed.
    ///
    /// Blocks: up to `timeout`. Errors: again, timeout, closed (never thrown).
    packet recv(milliseconds timeout GOSSIP_HPP_OR(forever), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::uint8_t usual[2048];
        std::vector<std::uint8_t> large;
        gossip_addr_t from = {};
        std::size_t len = 0;
        gossip_status_t status =
            gossip_packets_recv(c_handle(), usual, sizeof usual, &len, &from, detail::c_timeout(timeout));
        const bool fits = status != GOSSIP_ERR_BUFFER_TOO_SMALL;
        // A datagram that doesn't fit stays queued, but another thread may receive it first.
        while (status == GOSSIP_ERR_BUFFER_TOO_SMALL) {
            large.resize(len);
            status = gossip_packets_recv(c_handle(), large.data(), large.size(), &len, &from, detail::c_timeout(timeout));
        }
        if (!fail.got(status))
            return {};
        if (fits)
            large.assign(usual, usual + len);
        large.resize(len);
        return {std::move(large), address(from)};
    }

    /// Receives into `buf` and returns the length. 0 can mean an empty datagram or none; without a
    /// datagram, the error_code is set and `from` is unchanged. A datagram that doesn't fit stays
    /// queued. 65535 bytes are always enough.
    ///
    /// Blocks: up to `timeout`. Errors: buffer_too_small; again, timeout, closed (not thrown).
    std::size_t recv_into(void *buf, std::size_t cap, address &from, milliseconds timeout GOSSIP_HPP_OR(forever),
                          on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_addr_t addr = {};
        std::size_t len = 0;
        if (!fail.got(gossip_packets_recv(c_handle(), buf, cap, &len, &addr, detail::c_timeout(timeout))))
            return 0;
        from = address(addr);
        return len;
    }

    /// Sends a datagram from the shared port. It must not begin with 0xFE.
    ///
    /// Errors: reserved, too_large, invalid_arg, closed, again if the socket has no room, io.
    void send(const address &to, bytes data, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_packets_send(c_handle(), to.c_handle(), data.data(), data.size(), fail.c_handle()));
    }

    /// A file descriptor that is readable while `recv` wouldn't block. Don't read or close it.
    ///
    /// Memory: the receiver owns it. Errors: resource_limit.
    gossip_fd_t fd(on_error fail GOSSIP_HPP_OR_THROW) const { return fd_of(fail); }

    /// A duplicate of `fd`, for event loops that close the file descriptors that they watch.
    ///
    /// Errors: resource_limit.
    unique_fd watch_fd(on_error fail GOSSIP_HPP_OR_THROW) const { return detail::duplicate(fd_of(fail), fail); }

    /// All addresses from which it sends.
    std::vector<address> local_addrs(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto all = detail::read_list<gossip_addr_t>(fail, [&](gossip_addr_t *addrs, std::size_t cap, std::size_t *count) {
            return gossip_packets_local_addrs(c_handle(), addrs, cap, count);
        });
        return {all.begin(), all.end()};
    }

    /// The counters.
    queue_stats stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        queue_stats all;
        fail.ok(gossip_packets_stats(c_handle(), &all.accepted, &all.dropped, &all.pending, &all.limit));
        return all;
    }

    /// Stops receiving and wakes blocked calls of `recv`.
    void close() const noexcept { (void)gossip_packets_close(c_handle()); }

private:
    gossip_fd_t fd_of(on_error &fail) const
    {
        gossip_fd_t fd = -1;
        fail.ok(gossip_packets_fd(c_handle(), &fd));
        return fd;
    }
};

// ---------------------------------------------------------------------------------------------
// Counters
// ---------------------------------------------------------------------------------------------

/// A counter: its name and its value.
struct counter {
    std::string_view name;
    std::uint64_t value = 0;
};

/// A snapshot of counters: `for (gossip::counter count : node.stats())`.
///
/// Memory: owns the names. Threads: any.
class stats : public handle<gossip_stats_t, gossip_stats_free> {
public:
    using handle::handle;

    std::size_t size() const noexcept { return gossip_stats_len(c_handle()); }

    /// The counter at `index`. Empty if `index` is out of range.
    counter operator[](std::size_t index) const noexcept
    {
        const char *name = "";
        counter found;
        if (gossip_stats_at(c_handle(), index, &name, &found.value) == GOSSIP_OK)
            found.name = name;
        return found;
    }

    /// The value of the counter with this name, if it exists.
    std::optional<std::uint64_t> find(std::string_view name) const
    {
        const detail::c_text text(name);
        std::uint64_t value = 0;
        if (!text.ok || gossip_stats_find(c_handle(), text.get(), &value) != GOSSIP_OK)
            return std::nullopt;
        return value;
    }

    using iterator = detail::iterator<stats>;
    iterator begin() const noexcept { return {*this, 0}; }
    iterator end() const noexcept { return {*this, size()}; }
};

/// An element of `listeners`.
struct listener_stats {
    /// As `listener::name` returns it.
    std::string_view name;
    /// The counters of its backlog.
    queue_stats stats;
};

/// A snapshot of a node's listeners: first the native listener, then ids, then prefixes.
///
/// Memory: owns the names. Threads: any.
class listeners : public handle<gossip_listeners_t, gossip_listeners_free> {
public:
    using handle::handle;

    std::size_t size() const noexcept { return gossip_listeners_len(c_handle()); }

    /// The listener at `index`. Empty if `index` is out of range.
    listener_stats operator[](std::size_t index) const noexcept
    {
        const char *name = "";
        queue_stats all;
        if (gossip_listeners_at(c_handle(), index, &name, &all.accepted, &all.dropped, &all.pending, &all.limit) != GOSSIP_OK)
            return {};
        return {name, all};
    }

    using iterator = detail::iterator<listeners>;
    iterator begin() const noexcept { return {*this, 0}; }
    iterator end() const noexcept { return {*this, size()}; }
};

// ---------------------------------------------------------------------------------------------
// Pools
// ---------------------------------------------------------------------------------------------

/// The network path to a member, according to the probes.
enum class path : std::int32_t {
    none = -1,
    unknown = GOSSIP_PATH_UNKNOWN,
    direct = GOSSIP_PATH_DIRECT,
    slow = GOSSIP_PATH_SLOW,
    one_way = GOSSIP_PATH_ONE_WAY,
    relayed = GOSSIP_PATH_RELAYED,
    stream_only = GOSSIP_PATH_STREAM_ONLY,
    cut = GOSSIP_PATH_CUT,
};

/// The durations in an explanation. They are -1 ns where they don't apply.
struct explanation_times {
    /// Since the member's state began.
    std::chrono::nanoseconds since{-1};
    /// Since the member's last ping or ack arrived.
    std::chrono::nanoseconds heard{-1};
    /// Since it last acknowledged a probe of this node, and the round-trip time of that probe.
    std::chrono::nanoseconds acked{-1}, rtt{-1};
    /// Until a suspect is declared dead.
    std::chrono::nanoseconds dead_in{-1};
};

/// The reasons for the state of a member. Iterate over it for the names of the members that suspect it.
///
/// Memory: owns the strings and the member. Threads: any.
class explanation : public handle<gossip_explanation_t, gossip_explanation_free> {
public:
    using handle::handle;

    /// A few readable lines that end with a conclusion.
    const char *text() const noexcept { return gossip_explanation_text(c_handle()); }

    /// The member, with the state that is explained.
    member who() const & noexcept { return member(gossip_explanation_member(c_handle())); }
    member who() &&
    {
        const gossip_member_t *who = gossip_explanation_member(c_handle());
        return member(who, leave_to_views());
    }

    /// The state of the network path to the member.
    gossip::path path() const noexcept { return static_cast<gossip::path>(gossip_explanation_path(c_handle())); }

    /// The durations that the conclusion is based on.
    explanation_times times() const noexcept
    {
        std::int64_t since = -1, heard = -1, acked = -1, rtt = -1, dead_in = -1;
        const gossip_status_t status = gossip_explanation_times(c_handle(), &since, &heard, &acked, &rtt, &dead_in);
        using std::chrono::nanoseconds;
        if (status != GOSSIP_OK)
            return {};
        return {nanoseconds(since), nanoseconds(heard), nanoseconds(acked), nanoseconds(rtt), nanoseconds(dead_in)};
    }

    /// The number of members that suspect it.
    std::size_t size() const noexcept { return gossip_explanation_accuser_count(c_handle()); }

    /// The name of the suspecting member at `index`. Empty if `index` is out of range.
    std::string_view operator[](std::size_t index) const noexcept
    {
        const char *name = nullptr;
        return gossip_explanation_accuser_at(c_handle(), index, &name) == GOSSIP_OK ? name : "";
    }

    using iterator = detail::iterator<explanation>;
    iterator begin() const noexcept { return {*this, 0}; }
    iterator end() const noexcept { return {*this, size()}; }
};

/// A conclusion in a diagnosis.
struct finding {
    /// A gossip_finding_t, or -1.
    std::int32_t code = -1;
    /// Its short name, such as `udp_blocked`.
    std::string_view name;
    /// What it means, and what to look at.
    std::string_view sentence;
};

/// A check in a diagnosis.
struct check {
    /// Its short name, such as `udp_full`.
    std::string_view name;
    /// A gossip_check_t, or -1.
    std::int32_t result = -1;
    /// The duration, or -1 ns if it has none.
    std::chrono::nanoseconds took{-1};
    /// A description of the result.
    std::string_view detail;
};

/// The result of `pool::doctor`: an immutable list of findings. The most important comes first.
///
/// Memory: owns the strings. Threads: any.
class diagnosis : public handle<gossip_diagnosis_t, gossip_diagnosis_free> {
public:
    using handle::handle;

    /// A readable report: a line for each check, then the conclusions.
    const char *text() const noexcept { return gossip_diagnosis_text(c_handle()); }

    /// True if no problem was found.
    bool is_healthy() const noexcept { return gossip_diagnosis_is_healthy(c_handle()) != 0; }

    /// How many conclusions there are.
    std::size_t size() const noexcept { return gossip_diagnosis_finding_count(c_handle()); }

    /// The conclusion at `index`. Empty if `index` is out of range.
    finding operator[](std::size_t index) const noexcept
    {
        const char *name = nullptr, *sentence = nullptr;
        finding found;
        if (gossip_diagnosis_finding_at(c_handle(), index, &found.code, &name, &sentence) != GOSSIP_OK)
            return {};
        found.name = name;
        found.sentence = sentence;
        return found;
    }

    using iterator = detail::iterator<diagnosis>;
    iterator begin() const noexcept { return {*this, 0}; }
    iterator end() const noexcept { return {*this, size()}; }

    /// How many checks were made.
    std::size_t check_count() const noexcept { return gossip_diagnosis_check_count(c_handle()); }

    /// The check at `index`. Empty if `index` is out of range.
    gossip::check check(std::size_t index) const noexcept
    {
        const char *name = nullptr, *detail = nullptr;
        std::int64_t took = -1;
        gossip::check made;
        if (gossip_diagnosis_check_at(c_handle(), index, &name, &made.result, &took, &detail) != GOSSIP_OK)
            return {};
        made.name = name;
        made.took = std::chrono::nanoseconds(took);
        made.detail = detail;
        return made;
    }
};

/// The options of a migration.
struct migration_options {
    /// The last step to run.
    step until = step::require;
    /// Skip members that don't accept migration requests, such as Go nodes. An operator must migrate them
    /// by hand.
    bool by_hand = false;
    /// Skip lost members, although they may return with the old key or label.
    bool without_lost = false;
    /// Called in the calling thread when a member completes or blocks a step. `trouble` is empty, or says
    /// why it blocks. It must not throw.
    std::function<void(step taken, std::string_view member, std::string_view trouble, std::size_t done, std::size_t total)>
        progress;
};

/// The report of a successful migration.
///
/// Memory: owns the strings. Threads: any.
class migration : public handle<gossip_migration_t, gossip_migration_free> {
public:
    using handle::handle;

    /// A readable summary.
    const char *text() const noexcept { return gossip_migration_text(c_handle()); }

    /// The members that completed the last step, including this node.
    std::vector<std::string> members() const { return part(GOSSIP_MIGRATION_MEMBERS); }

    /// The members that were skipped because they don't accept migration requests.
    std::vector<std::string> by_hand() const { return part(GOSSIP_MIGRATION_MANUAL); }

    /// The lost members that were skipped.
    std::vector<std::string> lost() const { return part(GOSSIP_MIGRATION_LOST); }

private:
    std::vector<std::string> part(std::int32_t which) const
    {
        std::vector<std::string> names(gossip_migration_count(c_handle(), which));
        const char *name = nullptr;
        for (std::size_t i = 0; gossip_migration_at(c_handle(), which, i, &name) == GOSSIP_OK; i++)
            names[i] = name;
        return names;
    }
};

inline diagnosis event::diagnosis(on_error fail) const
{
    gossip_diagnosis_t *made = nullptr;
    if (succeeded(fail))
        fail.ok(gossip_event_diagnosis(c_handle(), &made));
    return gossip::diagnosis(made);
}

inline migration event::migration(on_error fail) const
{
    gossip_migration_t *made = nullptr;
    if (succeeded(fail))
        fail.ok(gossip_event_migration(c_handle(), &made));
    return gossip::migration(made);
}

/// An encryption key. Its destructor wipes it.
///
/// Threads: one at a time, unless it is const.
class secret {
public:
    /// No key.
    secret() noexcept = default;
    secret(const secret &) noexcept = default;
    secret &operator=(const secret &) noexcept = default;
    ~secret() { wipe(data_.data(), data_.size()); }

    /// Takes a copy of at most GOSSIP_KEY_MAX bytes.
    explicit secret(key_bytes key) noexcept : size_(std::min(key.size(), data_.size()))
    {
        std::copy_n(key.begin(), size_, data_.begin());
    }

    /// The bytes, which are valid as long as this object.
    bytes get() const noexcept { return {data_.data(), size_}; }

    /// Zeroes memory in a way that the compiler can't optimise away.
    static void wipe(std::uint8_t *data, std::size_t size) noexcept
    {
        for (volatile std::uint8_t *at = data; size > 0; size--)
            *at++ = 0;
    }

private:
    std::array<std::uint8_t, GOSSIP_KEY_MAX> data_ = {};
    std::size_t size_ = 0;
};

/// A view of a pool's keys. To rotate by hand, `add` the new key on all nodes, then `use` it on all, then
/// `remove` the old key from all.
///
/// Memory: borrows from its pool. Threads: any.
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
        fail.ok(gossip_pool_keyring_add(pool_, key.data(), key.size(), fail.c_handle()));
    }

    /// Makes a key of the keyring the primary one, which encrypts.
    ///
    /// Errors: not_found if it is not in the keyring, invalid_state before the start, closed.
    void use(key_bytes key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_keyring_use(pool_, key.data(), key.size(), fail.c_handle()));
    }

    /// Removes a key.
    ///
    /// Errors: in_use for the primary key, invalid_state before the start, closed.
    void remove(key_bytes key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_keyring_remove(pool_, key.data(), key.size(), fail.c_handle()));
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
    std::shared_ptr<const void> owner_;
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
        gossip_pool_config_t *made = nullptr;
        fail.ok(gossip_pool_get_config(c_handle(), &made));
        return pool_config(made);
    }

    /// The memberlist protocol version that this node uses in the pool.
    std::int32_t protocol_version(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int32_t version = 0;
        fail.ok(gossip_pool_protocol_version(c_handle(), &version));
        return version;
    }

    /// Joins by exchanging state with the seeds: `host`, `host:port` or `name/host:port`. It succeeds if
    /// one responds, and returns when the state has been merged.
    ///
    /// Blocks: up to `timeout`. Errors: join_failed, with the reasons in `failure::problems`; crypto,
    /// protocol or rejected if all seeds failed for that reason; again, timeout, cancelled, invalid_arg.
    joined join(const texts &seeds, milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_joined_t *made = nullptr;
        if (!seeds.ok()) {
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
            return {};
        }
        const auto [list, lens] = seeds.c_texts();
        fail.ok(gossip_pool_join(c_handle(), list.data(), lens.size(), detail::c_timeout(timeout), &made, fail.c_handle()));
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
    ///
    /// Blocks: up to `timeout`. Errors: invalid_state before the start or after a leave.
    readiness wait_ready(milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int32_t result = 0;
        fail.ok(gossip_pool_wait_ready(c_handle(), detail::c_timeout(timeout), &result, fail.c_handle()));
        return static_cast<readiness>(result);
    }

    /// Leaves gracefully, so that the other members list this node as left and not as dead.
    ///
    /// Blocks: up to `timeout`, until the members have acknowledged it. Errors: again, timeout; the leave
    /// then continues in the background.
    void leave(milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_leave(c_handle(), detail::c_timeout(timeout), fail.c_handle()));
    }

    /// A snapshot of the alive and suspect members, including this node, sorted by name. It also works
    /// before the start and after the shutdown.
    gossip::members members(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_members_t *made = nullptr;
        fail.ok(gossip_pool_members(c_handle(), &made));
        return gossip::members(made);
    }

    /// The number of alive and suspect members, including this node.
    std::size_t num_members(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::size_t count = 0;
        fail.ok(gossip_pool_num_members(c_handle(), &count));
        return count;
    }

    /// This node as a member. After the shutdown it returns the last value.
    kept_member local_node(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_members_t *made = nullptr;
        fail.ok(gossip_pool_local_node(c_handle(), &made));
        return kept_member(gossip::members(made));
    }

    /// This node's health score. 0 is healthy, and failed probes raise it.
    std::int32_t health_score(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int32_t score = 0;
        fail.ok(gossip_pool_health_score(c_handle(), &score));
        return score;
    }

    /// Converts `message::received` to the time of day, by the system clock as it is set now.
    std::chrono::system_clock::time_point wall_clock(std::chrono::nanoseconds received,
                                                     on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int64_t unix_ns = 0;
        fail.ok(gossip_pool_wall_clock(c_handle(), static_cast<std::uint64_t>(received.count()), &unix_ns));
        return detail::unix_time(unix_ns);
    }

    /// Announces new metadata of at most GOSSIP_META_MAX bytes, and waits until it has been gossiped.
    ///
    /// Blocks: up to `timeout`. Errors: too_large; again or timeout, after which it is still announced.
    void update_node(bytes meta, milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_update_node(c_handle(), meta.data(), meta.size(), detail::c_timeout(timeout), fail.c_handle()));
    }

    /// Sets the state that other members receive in push/pulls.
    ///
    /// Errors: too_large.
    void set_local_state(bytes state, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_set_local_state(c_handle(), state.data(), state.size(), fail.c_handle()));
    }

    /// Sets the payload of this node's acks.
    ///
    /// Errors: too_large.
    void set_ack_payload(bytes payload, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_set_ack_payload(c_handle(), payload.data(), payload.size(), fail.c_handle()));
    }

    /// Makes all members forget a lost member that won't return. A member that still responds stays.
    ///
    /// Errors: not_found.
    void forget(bytes name, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_forget(c_handle(), name.data(), name.size(), fail.c_handle()));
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
    /// bytes, and `value` up to 1 MiB. The entry expires after `ttl`.
    ///
    /// Errors: map_full, too_large, invalid_utf8; invalid_arg for an empty key or a `ttl` that isn't
    /// positive; config if `map_size` is 0; invalid_state after a leave.
    void put(std::string_view key, bytes value, entry_kind kind GOSSIP_HPP_OR(entry_kind::shared),
             milliseconds ttl GOSSIP_HPP_OR(no_limit), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        // An empty container may have a null pointer, which would delete the entry.
        if (ttl == no_limit || ttl.count() > 0)
            write_entry(key, value.empty() ? bytes("") : value, kind, ttl == no_limit ? 0 : ttl.count(), fail);
        else
            fail.ok(GOSSIP_ERR_INVALID_ARG, "ttl must be positive");
    }

    /// Writes pairs of key and value in order, as `put` does, but with less work for each. It isn't a
    /// transaction: it stops at the first entry that fails, and the earlier ones stay. Returns their number.
    ///
    /// Errors: as `put`.
    std::size_t put_many(const std::vector<std::pair<std::string_view, bytes>> &batch, entry_kind kind GOSSIP_HPP_OR(entry_kind::shared),
                         milliseconds ttl GOSSIP_HPP_OR(no_limit), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::vector<std::string> texts;
        std::vector<const char *> keys;
        std::vector<const void *> values;
        std::vector<std::size_t> lens;
        // `keys` points into these strings, so they must not move.
        texts.reserve(batch.size());
        for (const auto &pair : batch) {
            if (pair.first.find('\0') != std::string_view::npos)
                break;
            keys.push_back(texts.emplace_back(pair.first).c_str());
            values.push_back(pair.second.data());
            lens.push_back(pair.second.size());
        }
        std::size_t written = 0;
        if (ttl != no_limit && ttl.count() <= 0) {
            fail.ok(GOSSIP_ERR_INVALID_ARG, "ttl must be positive");
            return 0;
        }
        const auto status = gossip_pool_put_many(c_handle(), keys.data(), values.data(), lens.data(), keys.size(), static_cast<std::int32_t>(kind),
                                                 ttl == no_limit ? 0 : ttl.count(), &written, fail.c_handle());
        if (fail.ok(status) && written < batch.size())
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
        return written;
    }

    /// Deletes the shared entry `key`, or this member's own. Errors: as `put`.
    void remove(std::string_view key, entry_kind kind GOSSIP_HPP_OR(entry_kind::shared), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        write_entry(key, bytes(), kind, 0, fail);
    }

    /// The value of the shared entry `key`, if it exists. For own entries, use `entries`.
    ///
    /// Errors: invalid_utf8; config if `map_size` is 0.
    std::optional<std::string> get(std::string_view key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(key);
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
    map_entries entries(std::string_view prefix GOSSIP_HPP_OR({}), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(prefix);
        gossip_entries_t *made = nullptr;
        fail.ok(text.ok ? gossip_pool_entries(c_handle(), text.get(), &made, fail.c_handle()) : GOSSIP_OK);
        return map_entries(made);
    }

    /// The own entries that the live members have for exactly `key`, sorted by member.
    ///
    /// Errors: as `get`.
    map_entries each(std::string_view key, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(key);
        gossip_entries_t *made = nullptr;
        fail.ok(text.ok ? gossip_pool_each(c_handle(), text.get(), &made, fail.c_handle()) : GOSSIP_OK);
        return map_entries(made);
    }

    /// Whether this node has loaded the shared map from a member, or has no seed other than itself.
    ///
    /// Errors: as `get`.
    bool map_is_complete(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int32_t is_complete = 0;
        fail.ok(gossip_pool_map_is_complete(c_handle(), &is_complete, fail.c_handle()));
        return is_complete != 0;
    }

    /// Sends a message to all other members.
    ///
    /// Blocks: up to `timeout` for room in the queue, not for delivery. Errors: too_large above
    /// `max_broadcast_size`; again, timeout if the queue is full; invalid_state after a leave.
    void broadcast(bytes data, milliseconds timeout GOSSIP_HPP_OR(milliseconds(0)), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_broadcast(c_handle(), data.data(), data.size(), detail::c_timeout(timeout), fail.c_handle()));
    }

    /// Broadcasts a message that replaces this node's older broadcasts with the same name, which has up to
    /// 255 bytes.
    void broadcast_named(bytes name, bytes data, milliseconds timeout GOSSIP_HPP_OR(milliseconds(0)),
                         on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_broadcast_named(c_handle(), name.data(), name.size(), data.data(), data.size(),
                                            detail::c_timeout(timeout), fail.c_handle()));
    }

    /// The maximum size of a broadcast in bytes.
    std::size_t max_broadcast_size(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::size_t size = 0;
        fail.ok(gossip_pool_max_broadcast_size(c_handle(), &size));
        return size;
    }

    /// Sends a message to one member in a datagram, which may be lost.
    ///
    /// Errors: too_large; null_arg for an empty member.
    void send_best_effort(const member &to, bytes data, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_send_best_effort(c_handle(), to.c_handle(), data.data(), data.size(), fail.c_handle()));
    }

    /// Sends a datagram to an address, which needn't belong to a member.
    ///
    /// Errors: too_large; invalid_arg for an empty address.
    void send_to_address(const address &to, bytes data, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_send_to_address(c_handle(), to.c_handle(), data.data(), data.size(), fail.c_handle()));
    }

    /// As above, but `to` is the name of a member, `host:port` or `name/host:port`.
    ///
    /// Blocks: up to `timeout`, only to resolve a host name. Errors: too_large, addr_invalid, resolve,
    /// invalid_utf8, again, timeout; invalid_arg if the pool requires a name.
    void send_best_effort_to(std::string_view to, bytes data, milliseconds timeout,
                             on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(to);
        if (!text.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            fail.ok(gossip_pool_send_best_effort_to(c_handle(), text.get(), data.data(), data.size(),
                                                    detail::c_timeout(timeout), fail.c_handle()));
    }

    /// Sends a message to one member over TCP, and waits until it has arrived. Messages to a member that
    /// supports requests arrive in the order of the calls.
    ///
    /// Blocks: up to `timeout`. Errors: too_large, not_taken, cancelled, again, rejected, protocol, crypto,
    /// null_arg; connect or timeout, after which the message may have arrived.
    delivery send_reliable(const member &to, bytes data, milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int32_t arrived = 0;
        fail.ok(gossip_pool_send_reliable(c_handle(), to.c_handle(), data.data(), data.size(),
                                          detail::c_timeout(timeout), &arrived, fail.c_handle()));
        return static_cast<delivery>(arrived);
    }

    /// As above, but `to` is the name of a member, `host:port` or `name/host:port`.
    ///
    /// Blocks: up to `timeout`. Errors: as above, and those of `send_best_effort_to`.
    delivery send_reliable_to(std::string_view to, bytes data, milliseconds timeout,
                              on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int32_t arrived = 0;
        const detail::c_text text(to);
        if (!text.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            fail.ok(gossip_pool_send_reliable_to(c_handle(), text.get(), data.data(), data.size(),
                                                 detail::c_timeout(timeout), &arrived, fail.c_handle()));
        return static_cast<delivery>(arrived);
    }

    /// Sends a request to the member named `to`, which may be this node, and returns the reply of its
    /// handler for `topic`. The handler runs at most once. Request and reply have up to 1 MiB.
    ///
    /// Memory: the result owns its data. Blocks: up to `timeout`. Errors: request_failed, with the reason
    /// of the handler; not_taken if the handler never runs, so that you can try another member; timeout,
    /// connect, cancelled or closed if it may run; too_large, invalid_arg, invalid_utf8.
    bytes request(std::string_view to, std::string_view topic, bytes data, milliseconds timeout,
                  on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return request_to(to, topic, data, timeout, fail);
    }

    /// As above, for a member of a snapshot or an event.
    bytes request(const member &to, std::string_view topic, bytes data, milliseconds timeout,
                  on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return request_to_first({to}, topic, data, timeout, fail).data;
    }

    /// Sends a request to the first of `candidates` that takes it, for example to the `owners` of a key.
    /// It moves on only if it wasn't taken. Members that are suspect or don't respond are tried last, so two
    /// members can act for one key. If a key must have a single writer, pass only its first owner.
    ///
    /// Memory: the result's member is valid as long as the candidate. Blocks: up to `timeout` in all.
    /// Errors: as `request`; not_taken if no member has taken it.
    first_reply request_first(const std::vector<member> &candidates, std::string_view topic, bytes data, milliseconds timeout,
                              on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return request_to_first(candidates, topic, data, timeout, fail);
    }

    /// Serves `topic`, which has 1 to 255 bytes, for as long as the result exists. `handler` runs on the
    /// server's own threads, and has one of two forms:
    ///
    ///     std::string handler(gossip::bytes data, gossip::message about);   // returns the reply
    ///     void handler(gossip::event &request);   // calls `request.reply`, or moves it to answer later
    ///
    /// The reply may be of any type that converts to `bytes`. An exception fails the request with its
    /// `what()`. The second form can also read `request.deadline()` and call `request.decline()`. A queued
    /// request that is cancelled, or can't be answered in time, never reaches the handler.
    ///
    /// Memory: the server owns `handler`. Errors: invalid_state if the topic is already served; invalid_arg
    /// for an invalid topic or an option that is 0; invalid_utf8, resource_limit.
    template <class Handler, class = std::enable_if_t<std::is_invocable_v<Handler &, bytes, message> ||
                                                      std::is_invocable_v<Handler &, event &>>>
    server serve(std::string_view topic, Handler handler, const serve_options &options GOSSIP_HPP_OR({}),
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
            else
                (*shared)(received);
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
    void serve(std::string_view topic, const queue &into, std::uint64_t tag GOSSIP_HPP_OR(0),
               std::size_t limit GOSSIP_HPP_OR(GOSSIP_SERVE_LIMIT), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (!into)
            fail.ok(GOSSIP_ERR_NULL_ARG);
        else
            set_server(topic, limit, into.c_handle(), tag, fail);
    }

    /// Stops serving `topic`, if it is served. Requests that have been queued can still be answered.
    void stop_serving(std::string_view topic, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        set_server(topic, 0, nullptr, 0, fail);
    }

    /// Pings a member and returns the round-trip time.
    ///
    /// Blocks: up to `timeout`. Errors: no_response, again, timeout; null_arg for an empty member.
    std::chrono::nanoseconds ping(const member &to, milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::int64_t rtt = 0;
        fail.ok(gossip_pool_ping(c_handle(), to.c_handle(), detail::c_timeout(timeout), &rtt, fail.c_handle()));
        return std::chrono::nanoseconds(rtt);
    }

    /// As above, but `to` is the name of a member, `host:port` or `name/host:port`.
    ///
    /// Blocks: up to `timeout`. Errors: as above, and those of `send_best_effort_to`.
    std::chrono::nanoseconds ping_to(std::string_view to, milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(to);
        std::int64_t rtt = 0;
        if (!text.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            fail.ok(gossip_pool_ping_to(c_handle(), text.get(), detail::c_timeout(timeout), &rtt, fail.c_handle()));
        return std::chrono::nanoseconds(rtt);
    }

    /// Like `gossip::dial`, but `to` may also be the name of a member.
    ///
    /// Blocks: up to `timeout`.
    unique_fd dial(std::string_view to, std::int32_t listener_id, milliseconds timeout,
                   fd_mode mode GOSSIP_HPP_OR(blocking), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(to);
        gossip_fd_t fd = -1;
        if (!text.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            fail.ok(gossip_pool_dial(c_handle(), text.get(), listener_id, detail::c_timeout(timeout),
                                     static_cast<std::uint32_t>(mode), &fd, fail.c_handle()));
        return unique_fd(fd);
    }

    /// Explains why a member is alive, suspect or dead.
    ///
    /// Errors: not_found if no member has that name.
    gossip::explanation explain(std::string_view name, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_explanation_t *made = nullptr;
        fail.ok(gossip_pool_explain(c_handle(), name.data(), name.size(), &made, fail.c_handle()));
        return gossip::explanation(made);
    }

    /// Checks the network path to a member or to `host:port`.
    ///
    /// Blocks: up to `timeout`, which should be a few seconds. Errors: again while another diagnosis is
    /// running in this pool, and those of `send_best_effort_to`.
    gossip::diagnosis doctor(std::string_view target, milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(target);
        gossip_diagnosis_t *made = nullptr;
        if (!text.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            fail.ok(gossip_pool_doctor(c_handle(), text.get(), detail::c_timeout(timeout), &made, fail.c_handle()));
        return gossip::diagnosis(made);
    }

    /// The pool's keys.
    gossip::keyring keyring() const & noexcept { return gossip::keyring(c_handle()); }
    gossip::keyring keyring() &&
    {
        const gossip_pool_t *borrowed = c_handle();
        return gossip::keyring(borrowed, leave_to_views());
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
        fail.ok(gossip_pool_accept_label(c_handle(), label.data(), label.size(), fail.c_handle()));
    }

    /// The second step: sends with this label, and still accepts the previous one.
    ///
    /// Errors: as above.
    void speak_label(bytes label, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_speak_label(c_handle(), label.data(), label.size(), fail.c_handle()));
    }

    /// The last step: sends with this label and accepts no other.
    ///
    /// Errors: as above.
    void require_label(bytes label, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_require_label(c_handle(), label.data(), label.size(), fail.c_handle()));
    }

    /// Replaces the key on all members: they install it, then use it, then remove all other keys. The new
    /// key is sent encrypted with the old one.
    ///
    /// Blocks: up to `timeout`. Errors: not_migrated, with the blocking members in `failure::problems`;
    /// invalid_arg for other lengths or an unencrypted pool; again while another migration is running;
    /// cancelled.
    void rotate_key(key_bytes key, milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_rotate_key(c_handle(), key.data(), key.size(), detail::c_timeout(timeout), fail.c_handle()));
    }

    /// Rotates to a key that every member already has, without sending it. Use it if the old key may have
    /// leaked. If members lack the key, nothing changes. With `by_hand` they are skipped instead, which
    /// locks them out.
    ///
    /// Blocks: up to `timeout`. Errors: as `rotate_key`.
    migration rotate_held_key(key_bytes key, milliseconds timeout, const migration_options &options GOSSIP_HPP_OR({}),
                              on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return migrate_with(GOSSIP_MIGRATION_NEVER_SEND, migration_kind::key, key, timeout, options, fail);
    }

    /// Migrates all members to another key, to encryption, or to another label.
    ///
    /// Blocks: up to `timeout`. Errors: as above, and too_large for a label.
    migration migrate(migration_kind kind, const key_or_label &to, milliseconds timeout,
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
    void join_async(const texts &seeds, milliseconds timeout, const queue &results, std::uint64_t tag,
                    on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto [list, lens] = seeds.c_texts();
        if (!seeds.ok())
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
        else
            start(gossip_pool_join_async, timeout, results, tag, fail, list.data(), lens.size());
    }

    /// Starts `wait_ready`. Read the result with `event::readiness`.
    void wait_ready_async(milliseconds timeout, const queue &results, std::uint64_t tag,
                          on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start(gossip_pool_wait_ready_async, timeout, results, tag, fail);
    }

    /// Starts `leave`.
    void leave_async(milliseconds timeout, const queue &results, std::uint64_t tag,
                     on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start(gossip_pool_leave_async, timeout, results, tag, fail);
    }

    /// Starts `update_node`.
    void update_node_async(bytes meta, milliseconds timeout, const queue &results, std::uint64_t tag,
                           on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start(gossip_pool_update_node_async, timeout, results, tag, fail, meta.data(), meta.size());
    }

    /// Starts `send_reliable_to`. Read the result with `event::delivery`.
    void send_reliable_async(std::string_view to, bytes data, milliseconds timeout, const queue &results, std::uint64_t tag,
                             on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(to);
        if (!text.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            start(gossip_pool_send_reliable_async, timeout, results, tag, fail, text.get(), data.data(), data.size());
    }

    /// Starts `request`. Check the result with `event::result`, and read the reply with `event::data`.
    void request_async(std::string_view to, std::string_view topic, bytes data, milliseconds timeout, const queue &results,
                       std::uint64_t tag, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text name(to), text(topic);
        if (!name.ok || !text.ok)
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
        else
            start(gossip_pool_request_async, timeout, results, tag, fail, name.get(), text.get(), data.data(), data.size());
    }

    /// Starts `request_first`, like `request_async`. `event::member` is the member that was tried last.
    void request_first_async(const std::vector<member> &candidates, std::string_view topic, bytes data, milliseconds timeout,
                             const queue &results, std::uint64_t tag, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(topic);
        if (!text.ok)
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
        else
            start(gossip_pool_request_first_async, timeout, results, tag, fail, handles_of(candidates).data(), candidates.size(),
                  text.get(), data.data(), data.size());
    }

    /// Starts `send_best_effort_to`.
    void send_best_effort_async(std::string_view to, bytes data, milliseconds timeout, const queue &results, std::uint64_t tag,
                                on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(to);
        if (!text.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            start(gossip_pool_send_best_effort_async, timeout, results, tag, fail, text.get(), data.data(), data.size());
    }

    /// Starts `ping_to`. Read the result with `event::rtt`.
    void ping_async(std::string_view to, milliseconds timeout, const queue &results, std::uint64_t tag,
                    on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(to);
        if (!text.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            start(gossip_pool_ping_async, timeout, results, tag, fail, text.get());
    }

    /// Starts `dial`. Take the connection with `event::take_fd`.
    void dial_async(std::string_view to, std::int32_t listener_id, milliseconds timeout, const queue &results, std::uint64_t tag,
                    on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(to);
        if (!text.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            start(gossip_pool_dial_async, timeout, results, tag, fail, text.get(), listener_id);
    }

    /// Starts `doctor`. Read the result with `event::diagnosis`.
    void doctor_async(std::string_view target, milliseconds timeout, const queue &results, std::uint64_t tag,
                      on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const detail::c_text text(target);
        if (!text.ok)
            fail.ok(GOSSIP_ERR_ADDR_INVALID, detail::nul_in_text);
        else
            start(gossip_pool_doctor_async, timeout, results, tag, fail, text.get());
    }

    /// Starts `migrate`, without calling `options.progress`. Read the result with `event::migration`.
    void migrate_async(migration_kind kind, const key_or_label &to, milliseconds timeout, const queue &results, std::uint64_t tag,
                       const migration_options &options GOSSIP_HPP_OR({}), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const bytes &value = kind == migration_kind::label ? to.label : to.key;
        start(gossip_pool_migrate_async, timeout, results, tag, fail, static_cast<std::int32_t>(kind), value.data(),
              value.size(), static_cast<std::int32_t>(options.until), flags_of(options));
    }

    /// Starts `rotate_held_key`, like `migrate_async`.
    void rotate_held_key_async(key_bytes key, milliseconds timeout, const queue &results, std::uint64_t tag,
                               const migration_options &options GOSSIP_HPP_OR({}), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        start(gossip_pool_migrate_async, timeout, results, tag, fail, std::int32_t(GOSSIP_MIGRATION_KEY), key.data(), key.size(),
              static_cast<std::int32_t>(options.until), flags_of(options) | GOSSIP_MIGRATION_NEVER_SEND);
    }

private:
    bytes request_to(std::string_view to, std::string_view topic, const bytes &data, milliseconds timeout, on_error &fail) const
    {
        const detail::c_text name(to), text(topic);
        gossip_event_t *reply = nullptr;
        if (!name.ok || !text.ok)
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
        else
            fail.ok(gossip_pool_request(c_handle(), name.get(), text.get(), data.data(), data.size(), detail::c_timeout(timeout),
                                        &reply, fail.c_handle()));
        return reply == nullptr ? bytes() : event(reply).data();
    }

    first_reply request_to_first(const std::vector<member> &candidates, std::string_view topic, const bytes &data,
                                 milliseconds timeout, on_error &fail) const
    {
        const detail::c_text text(topic);
        std::size_t chosen = candidates.size();
        gossip_event_t *reply = nullptr;
        if (!text.ok)
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
        else
            fail.ok(gossip_pool_request_first(c_handle(), handles_of(candidates).data(), candidates.size(), text.get(), data.data(),
                                              data.size(), detail::c_timeout(timeout), &chosen, &reply, fail.c_handle()));
        return {chosen < candidates.size() ? candidates[chosen] : member(), reply == nullptr ? bytes() : event(reply).data()};
    }

    static std::vector<const gossip_member_t *> handles_of(const std::vector<member> &candidates)
    {
        std::vector<const gossip_member_t *> handles;
        handles.reserve(candidates.size());
        for (const member &candidate : candidates)
            handles.push_back(candidate.c_handle());
        return handles;
    }

    bool set_server(std::string_view topic, std::size_t limit, const gossip_queue_t *into, std::uint64_t tag, on_error &fail) const
    {
        const detail::c_text text(topic);
        if (!text.ok)
            return fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
        return fail.ok(gossip_pool_serve(c_handle(), text.get(), limit, into, tag, fail.c_handle()));
    }

    void write_entry(std::string_view key, const bytes &value, entry_kind kind, std::int64_t ttl_ms, on_error &fail) const
    {
        const detail::c_text text(key);
        if (!text.ok)
            fail.ok(GOSSIP_ERR_INVALID_ARG, detail::nul_in_text);
        else
            fail.ok(gossip_pool_put(c_handle(), text.get(), value.data(), value.size(), static_cast<std::int32_t>(kind), ttl_ms,
                                    fail.c_handle()));
    }

    template <class Function, class... Arguments>
    void start(Function function, milliseconds timeout, const queue &results, std::uint64_t tag, on_error &fail,
               Arguments... arguments) const
    {
        fail.ok(function(c_handle(), arguments..., detail::c_timeout(timeout), results.c_handle(), tag, fail.c_handle()));
    }

    static std::uint32_t flags_of(const migration_options &options) noexcept
    {
        return (options.by_hand ? std::uint32_t(GOSSIP_MIGRATION_BY_HAND) : 0) |
               (options.without_lost ? std::uint32_t(GOSSIP_MIGRATION_WITHOUT_LOST) : 0);
    }

    migration migrate_with(std::uint32_t more, migration_kind kind, bytes to, milliseconds timeout,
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
        fail.ok(gossip_pool_migrate(c_handle(), static_cast<std::int32_t>(kind), to.data(), to.size(),
                                    static_cast<std::int32_t>(options.until), flags, detail::c_timeout(timeout), on_progress,
                                    const_cast<migration_options *>(&options), &made, fail.c_handle()));
        return migration(made);
    }

public:
    /// The counters of a running pool.
    gossip::stats stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_stats_t *made = nullptr;
        fail.ok(gossip_pool_stats(c_handle(), &made));
        return gossip::stats(made);
    }

    /// The pool's metrics in the Prometheus text format. It also works before the start and after the
    /// shutdown.
    std::string metrics_text(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_text(fail, [&](char *buf, std::size_t cap, std::size_t *len) {
            return gossip_pool_metrics_text(c_handle(), buf, cap, len);
        });
    }

    /// Stops this pool without leaving, waits for its callbacks, and releases its delegate.
    ///
    /// Blocks: up to `timeout`. Errors: deadlock from a callback of this pool; again, timeout if a callback
    /// is still running.
    void shutdown(milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_pool_shutdown(c_handle(), detail::c_timeout(timeout), fail.c_handle()));
    }
};

// ---------------------------------------------------------------------------------------------
// Nodes
// ---------------------------------------------------------------------------------------------

/// A node: one TCP and UDP port, shared by up to 256 pools and your own listeners. The constructor binds
/// the port, and `start` starts serving it.
///
/// Memory: the destructor shuts the node down without leaving, and waits for running callbacks. Unless
/// `shutdown` was called, the other members treat that as a crash. Pools and listeners may be destroyed
/// before or after it. Threads: any. Errors: most functions also fail with closed after the shutdown.
class node : public handle<gossip_t, gossip_free> {
public:
    using handle::handle;

    /// Empty.
    node() noexcept = default;

    /// Checks the configuration and binds the port.
    ///
    /// Memory: copies the configuration. Errors: config with `failure::problems`, addr_in_use,
    /// addr_invalid, resource_limit, io; abi_mismatch if the library is incompatible.
    explicit node(const config &with, on_error fail GOSSIP_HPP_OR_THROW) { open(with, nullptr, fail); }

    /// Uses sockets that are already bound: a TCP and a UDP socket for each address.
    ///
    /// Memory: empties `sockets` on success. Errors: as above; invalid_arg for missing or unsuitable
    /// sockets.
    node(const config &with, std::vector<unique_fd> &sockets, on_error fail GOSSIP_HPP_OR_THROW)
    {
        std::vector<gossip_fd_t> fds;
        for (const unique_fd &socket : sockets)
            fds.push_back(socket.get());
        if (!open(with, &fds, fail))
            return;
        for (unique_fd &socket : sockets)
            (void)socket.release(); // Closed by the library.
        sockets.clear();
    }

    /// Starts serving the port and all registered pools. If it fails, nothing is started.
    ///
    /// Errors: resource_limit, io, rejected.
    void start(on_error fail GOSSIP_HPP_OR_THROW) const { fail.ok(gossip_start(c_handle(), fail.c_handle())); }

    /// Closes the listening sockets before a restart. `listener::accept` returns the pending connections
    /// and then `closed`. New connections are queued for the next process if it has copies of the sockets.
    ///
    /// Errors: invalid_state before the start.
    void stop_accepting(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_stop_accepting(c_handle(), fail.c_handle()));
    }

    /// Leaves all pools, like `pool::leave`.
    ///
    /// Blocks: up to `timeout`. Errors: invalid_state before the start; again, timeout.
    void leave(milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_leave(c_handle(), detail::c_timeout(timeout), fail.c_handle()));
    }

    /// Stops the node without leaving, waits for its callbacks, and releases all delegates. After a
    /// timeout, call it again.
    ///
    /// Blocks: up to `timeout`. Errors: deadlock from a callback of this node; again, timeout if a callback
    /// is still running.
    void shutdown(milliseconds timeout, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_shutdown(c_handle(), detail::c_timeout(timeout), fail.c_handle()));
    }

    /// Whether it was started and not shut down.
    bool is_running() const noexcept { return gossip_is_running(c_handle()) != 0; }

    /// The node's name, which is the host name by default.
    std::string name(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_text(fail, [&](char *buf, std::size_t cap, std::size_t *len) {
            return gossip_node_name(c_handle(), buf, cap, len);
        });
    }

    /// The first bound address, with the actual port number.
    address local_addr(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_addr_t addr = {};
        fail.ok(gossip_local_addr(c_handle(), &addr));
        return address(addr);
    }

    /// All bound addresses, with the actual port number.
    std::vector<address> local_addrs(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        const auto all = detail::read_list<gossip_addr_t>(fail, [&](gossip_addr_t *addrs, std::size_t cap, std::size_t *count) {
            return gossip_local_addrs(c_handle(), addrs, cap, count);
        });
        return {all.begin(), all.end()};
    }

    /// The address that the node advertises to other members.
    address advertise_addr(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_addr_t addr = {};
        fail.ok(gossip_advertise_addr(c_handle(), &addr));
        return address(addr);
    }

    /// The receive buffer that the system granted the UDP sockets, in bytes.
    std::size_t udp_recv_buffer(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        std::size_t size = 0;
        fail.ok(gossip_udp_recv_buffer(c_handle(), &size));
        return size;
    }

    /// Adds a pool without callbacks. On a running node it starts immediately.
    ///
    /// Memory: copies the configuration. Errors: config with `failure::problems`, exists, rejected; closed
    /// if the queue is closed.
    pool register_pool(const pool_config &with, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return add(with, nullptr, fail);
    }

    /// Adds a pool with callbacks.
    ///
    /// Memory: the library keeps the callbacks until the pool is shut down or this call fails. Errors: as above;
    /// invalid_arg if the configuration has a queue.
    pool register_pool(const pool_config &with, callbacks calls, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return add_delegate(with, std::make_unique<callbacks>(std::move(calls)), fail);
    }

    /// Adds a pool with a delegate, which may be null or shared with other pools.
    ///
    /// Memory: the library shares ownership until the pool is shut down or this call fails. Errors: as
    /// above.
    template <class Delegate, class = std::enable_if_t<std::is_base_of_v<delegate, Delegate>>>
    pool register_pool(const pool_config &with, std::shared_ptr<Delegate> calls, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        static_assert(detail::declares_its_questions<Delegate>,
                      "a delegate that overrides a question must override `asks`, or it is never asked");
        if (calls == nullptr)
            return add(with, nullptr, fail);
        return add_delegate(with, std::make_unique<std::shared_ptr<delegate>>(std::move(calls)), fail);
    }

    /// Adds a pool that owns its delegate.
    template <class Delegate, class = std::enable_if_t<std::is_base_of_v<delegate, Delegate>>>
    pool register_pool(const pool_config &with, std::unique_ptr<Delegate> calls, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        static_assert(detail::declares_its_questions<Delegate>,
                      "a delegate that overrides a question must override `asks`, or it is never asked");
        if (calls == nullptr)
            return add(with, nullptr, fail);
        return add_delegate(with, std::make_unique<std::shared_ptr<delegate>>(std::move(calls)), fail);
    }

    /// A new handle for the pool with this id.
    ///
    /// Errors: not_found, invalid_arg.
    pool get_pool(std::int32_t id, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_pool_t *made = nullptr;
        fail.ok(gossip_get_pool(c_handle(), id, &made));
        return pool(made);
    }

    /// The ids of all pools, ascending.
    std::vector<std::int32_t> list_pools(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_list<std::int32_t>(fail, [&](std::int32_t *ids, std::size_t cap, std::size_t *count) {
            return gossip_list_pools(c_handle(), ids, cap, count);
        });
    }

    /// Listens for connections that `dial` makes with this id: 0 to 0xFFFF, except 0xFE00 to 0xFEFF.
    ///
    /// Errors: reserved, exists, invalid_arg.
    listener listen(std::int32_t id, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_listener_t *made = nullptr;
        fail.ok(gossip_listen(c_handle(), id, &made, fail.c_handle()));
        return listener(made);
    }

    /// Listens for all connections that don't belong to a pool or another listener, such as HTTP. No bytes
    /// are consumed.
    ///
    /// Errors: exists.
    listener listen_tcp(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_listener_t *made = nullptr;
        fail.ok(gossip_listen_tcp(c_handle(), &made, fail.c_handle()));
        return listener(made);
    }

    /// Listens for connections that begin with a prefix of 1 to 64 bytes. No bytes are consumed.
    ///
    /// Errors: invalid_arg, reserved; exists if the prefix could also match another listener or a pool.
    listener listen_prefix(bytes prefix, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_listener_t *made = nullptr;
        fail.ok(gossip_listen_prefix(c_handle(), prefix.data(), prefix.size(), &made, fail.c_handle()));
        return listener(made);
    }

    /// Starts receiving the datagrams that don't belong to a pool. A node has at most one receiver.
    ///
    /// Errors: exists.
    gossip::packets packets(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_packets_t *made = nullptr;
        fail.ok(gossip_packets(c_handle(), &made, fail.c_handle()));
        return gossip::packets(made);
    }

    /// The listeners that are open now.
    gossip::listeners listeners(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_listeners_t *made = nullptr;
        fail.ok(gossip_listeners(c_handle(), &made));
        return gossip::listeners(made);
    }

    /// The counters of the port, its listeners and its packet receiver.
    gossip::stats stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_stats_t *made = nullptr;
        fail.ok(gossip_stats(c_handle(), &made));
        return gossip::stats(made);
    }

    /// The metrics of port, listeners and pools as text for Prometheus, to be served as
    /// `text/plain; version=0.0.4; charset=utf-8`.
    std::string metrics_text(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        return detail::read_text(fail, [&](char *buf, std::size_t cap, std::size_t *len) {
            return gossip_metrics_text(c_handle(), buf, cap, len);
        });
    }

    /// Passes log records up to `level` to `sink`, replacing the previous sink. It runs on its own thread,
    /// one record at a time, and its exceptions are ignored. The node never waits for it. Without a sink,
    /// warnings and errors go to standard error unless `level` is `off`.
    ///
    /// Memory: the library keeps the sink until it is replaced or the node is shut down. Errors: resource_limit.
    void set_log(log_level level, std::function<void(record)> sink, on_error fail GOSSIP_HPP_OR_THROW) const
    {
        if (!sink) {
            fail.ok(gossip_set_log(c_handle(), static_cast<std::int32_t>(level), nullptr, nullptr, nullptr, fail.c_handle()));
            return;
        }
        auto cell = std::make_unique<std::function<void(record)>>(std::move(sink));
        fail.ok(gossip_set_log(c_handle(), static_cast<std::int32_t>(level), log_record, cell.release(), free_log, fail.c_handle()));
    }

    /// Sends log records up to `level` to a queue, as `log` events with this tag. It replaces the previous
    /// sink, and an empty queue handle removes it.
    ///
    /// Errors: closed, also for the queue; resource_limit.
    void set_log(log_level level, const queue &into, std::uint64_t tag GOSSIP_HPP_OR(0), on_error fail GOSSIP_HPP_OR_THROW) const
    {
        fail.ok(gossip_set_log_queue(c_handle(), static_cast<std::int32_t>(level), into.c_handle(), tag, fail.c_handle()));
    }

    /// The counters `delivered` and `dropped` of the log sink.
    gossip::stats log_stats(on_error fail GOSSIP_HPP_OR_THROW) const
    {
        gossip_stats_t *made = nullptr;
        fail.ok(gossip_log_stats(c_handle(), &made));
        return gossip::stats(made);
    }

private:
    bool open(const config &with, const std::vector<gossip_fd_t> *fds, on_error &fail)
    {
        gossip_t *made = nullptr;
        gossip_status_t status = gossip_abi_check(GOSSIP_ABI_VERSION);
        if (!with)
            status = GOSSIP_ERR_NULL_ARG; // C would use the defaults.
        if (status == GOSSIP_OK)
            status = fds == nullptr ? gossip_new(with.c_handle(), &made, fail.c_handle())
                                    : gossip_new_with_sockets(with.c_handle(), fds->data(), fds->size(), &made, fail.c_handle());
        reset(made);
        return fail.ok(status);
    }

    pool add(const pool_config &with, const gossip_delegate_t *table, on_error &fail) const
    {
        gossip_pool_t *made = nullptr;
        fail.ok(gossip_register_pool(c_handle(), with.c_handle(), table, &made, fail.c_handle()));
        return pool(made);
    }

    template <class Cell> pool add_delegate(const pool_config &with, std::unique_ptr<Cell> cell, on_error &fail) const
    {
        gossip_delegate_t table = detail::table_of(*cell);
        table.user_data = cell.release(); // `destroy` is called even if the call fails.
        return add(with, &table, fail);
    }

    static void log_record(void *user_data, const gossip_record_t *borrowed) noexcept
    {
        auto &sink = *static_cast<std::function<void(record)> *>(user_data);
#if GOSSIP_HPP_EXCEPTIONS
        try {
            sink(record(borrowed));
        } catch (...) {
            // Logging it would call the sink again.
        }
#else
        sink(record(borrowed));
#endif
    }

    static void free_log(void *user_data) noexcept { delete static_cast<std::function<void(record)> *>(user_data); }
};

/// Cancels calls that are blocked in other threads, for example when a user cancels a query. Create one for
/// each query.
///
/// Memory: owns the interrupt. Threads: any.
class interrupt : public handle<gossip_interrupt_t, gossip_interrupt_free> {
public:
    using handle::handle;

    /// Creates an interrupt that hasn't been raised.
    explicit interrupt(on_error fail GOSSIP_HPP_OR_THROW)
    {
        gossip_interrupt_t *made = nullptr;
        fail.ok(gossip_interrupt_new(&made));
        reset(made);
    }

    /// Runs `calls` in this thread. `raise` makes them fail with `cancelled`. Afterwards no interrupt is
    /// attached to the thread.
    template <class Calls> decltype(auto) during(Calls &&calls) const
    {
        struct attached {
            explicit attached(const gossip_interrupt_t *to) { (void)gossip_interrupt_attach(to); }
            attached(const attached &) = delete;
            attached &operator=(const attached &) = delete;
            ~attached() { (void)gossip_interrupt_attach(nullptr); }
        };
        const attached here(c_handle());
        return std::forward<Calls>(calls)();
    }

    /// Cancels the calls. It is safe in any thread and in signal handlers.
    void raise() const noexcept { gossip_interrupt_raise(c_handle()); }
};

/// The sockets that systemd passed, for the constructor of `node`. `unset` removes the environment
/// variables, so that child processes don't see them.
///
/// Threads: call it before you start other threads. Errors: not_found if nothing was passed, config for an
/// invalid variable.
inline std::vector<unique_fd> sockets_from_systemd(bool unset, on_error fail GOSSIP_HPP_OR_THROW)
{
    const auto fds = detail::read_list<gossip_fd_t>(fail, [&](gossip_fd_t *array, std::size_t cap, std::size_t *count) {
        return gossip_sockets_from_systemd(unset, array, cap, count, fail.c_handle());
    });
    std::vector<unique_fd> all;
    for (const gossip_fd_t fd : fds)
        all.emplace_back(fd);
    return all;
}

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip

#undef GOSSIP_HPP_OR_THROW
#undef GOSSIP_HPP_OR
#undef GOSSIP_HPP_NAMESPACE

#pragma pop_macro("forever")

#endif // GOSSIP_HPP
