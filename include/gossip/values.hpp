// The types that all other parts use: bytes, handles and addresses.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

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

/// A string as an argument. It accepts everything that `std::string_view` does. A null pointer, such as the
/// result of `getenv` for an unset variable, makes the call fail with `null_arg`.
class string_arg {
public:
    /// An empty string.
    string_arg() noexcept = default;

    /// The constructors accept the same arguments as those of `std::string_view`.
    string_arg(const char *text) noexcept : view_(text == nullptr ? "" : text), is_null_(text == nullptr) {}
    string_arg(const char *text, std::size_t size) noexcept : view_(text, size) {}
    template <class Text, class = std::enable_if_t<std::is_class_v<std::remove_reference_t<Text>> &&
                                                   std::is_convertible_v<Text, std::string_view>>>
    string_arg(Text &&text) : view_(view_of(std::forward<Text>(text)))
    {
    }
    template <class Begin, class End,
              class = std::enable_if_t<!std::is_convertible_v<End, std::size_t> &&
                                       std::is_constructible_v<std::string_view, Begin, End>>>
    string_arg(Begin begin, End end) : view_(begin, end)
    {
    }

    /// The string, which is empty for a null pointer.
    std::string_view view() const noexcept { return view_; }

    /// Whether it was made from a null pointer.
    bool is_null() const noexcept { return is_null_; }

private:
    static std::string_view view_of(std::string_view text) noexcept { return text; }

    std::string_view view_;
    bool is_null_ = false;
};

/// A pointer and a length, made from a string or a container of bytes. An array of `char` is treated as a
/// string and ends before its first NUL; for binary data, write `bytes(data, sizeof data)`. Encryption keys
/// are an exception: see `key_bytes`.
///
/// Memory: bytes from the library keep their data alive. Bytes that you make from your own data only borrow it.
class bytes {
public:
    /// No bytes.
    bytes() noexcept = default;

    /// `size` bytes at `data`, which `owner` keeps alive, if there is one.
    bytes(const void *data, std::size_t size, std::shared_ptr<const void> owner = nullptr) noexcept
        : data_(static_cast<const std::uint8_t *>(data)), size_(size), owner_(std::move(owner))
    {
    }

    /// A NUL-terminated string. A null pointer gives no bytes, and makes calls fail with `null_arg`.
    template <class Text, class = std::enable_if_t<std::is_same_v<Text, const char *> || std::is_same_v<Text, char *>>>
    bytes(const Text &text) noexcept : bytes(of(text))
    {
    }

    /// A literal, or a string in an array. A string that fills the array needs no NUL.
    template <std::size_t Size> bytes(const char (&text)[Size]) noexcept : bytes(text, detail::text_size(text, Size)) {}

    /// The bytes of a string, which may include NULs.
    bytes(std::string_view text) noexcept : bytes(text.data(), text.size()) {}

    /// The bytes of a string from the library, which they keep alive.
    bytes(const shared_text &text) noexcept : bytes(text.data(), text.size(), text.owner_) {}

    /// The elements of a std::string, std::vector, std::array, std::span of bytes, or an array of other bytes.
    template <class Container, class Element = std::remove_pointer_t<decltype(std::data(std::declval<const Container &>()))>,
              class = std::enable_if_t<sizeof(Element) == 1 && std::is_trivially_copyable_v<Element> &&
                                       !std::is_base_of_v<bytes, Container> &&
                                       !(std::is_array_v<Container> && std::is_same_v<std::remove_cv_t<Element>, char>)>>
    bytes(const Container &container) noexcept : bytes(std::data(container), std::size(container))
    {
    }

    /// Copies `size` bytes at `data`.
    static bytes copy_of(const void *data, std::size_t size) { return shared_text::copy_of(bytes(data, size).view()); }

    /// Access to the bytes, as in a standard container. `operator[]` doesn't check the index.
    const std::uint8_t *data() const noexcept { return data_; }
    std::size_t size() const noexcept { return size_; }
    bool empty() const noexcept { return size_ == 0; }
    const std::uint8_t *begin() const noexcept { return data_; }
    const std::uint8_t *end() const noexcept { return data_ + size_; }
    std::uint8_t operator[](std::size_t index) const noexcept { return data_[index]; }

    /// The length to pass with `data` to a function of gossip.h. For a null string it is 1, so that the
    /// function fails.
    std::size_t c_size() const noexcept { return is_null_ ? 1 : size_; }

    /// The same bytes as a string, which may not be valid UTF-8.
    shared_text text() const noexcept { return {view(), owner_}; }

    /// A copy of the bytes.
    std::string str() const { return std::string(view()); }

    /// Compares the contents.
    friend bool operator==(bytes left, bytes right) noexcept { return left.view() == right.view(); }
    friend bool operator!=(bytes left, bytes right) noexcept { return !(left == right); }

private:
    static bytes of(string_arg text) noexcept
    {
        bytes made = text.is_null() ? bytes() : bytes(text.view());
        made.is_null_ = text.is_null();
        return made;
    }

    std::string_view view() const noexcept { return {reinterpret_cast<const char *>(data_), size_}; }

    const std::uint8_t *data_ = nullptr;
    std::size_t size_ = 0;
    detail::data_owner owner_;
    bool is_null_ = false;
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

private:
    T *handle_ = nullptr;
};

/// Owns a C handle together with its copies, and with the values that were read from it. The last of them frees it.
///
/// Threads: one at a time, unless it is const.
template <class T, void (*Free)(T *)> class shared_handle {
public:
    /// Empty.
    shared_handle() noexcept = default;

    /// Takes ownership of a handle from gossip.h.
    explicit shared_handle(T *taken) : handle_(taken)
    {
        if (taken == nullptr)
            return;
        std::unique_ptr<T, void (*)(T *)> if_allocation_fails(taken, Free);
        owner_ = std::make_shared<handle<T, Free>>(taken);
        (void)if_allocation_fails.release();
    }

    shared_handle(const shared_handle &) noexcept = default;
    shared_handle &operator=(const shared_handle &) noexcept = default;
    shared_handle(shared_handle &&other) noexcept
        : handle_(std::exchange(other.handle_, nullptr)), owner_(std::move(other.owner_))
    {
    }
    shared_handle &operator=(shared_handle &&other) noexcept
    {
        handle_ = std::exchange(other.handle_, nullptr);
        owner_ = std::exchange(other.owner_, nullptr);
        return *this;
    }

    /// The C handle, or NULL.
    T *c_handle() const noexcept { return handle_; }

    /// Transfers ownership to the caller. Any copies and values then only borrow the handle.
    [[nodiscard]] T *release() noexcept
    {
        handle_ = nullptr;
        return owner_ == nullptr ? nullptr : std::exchange(owner_, nullptr)->release();
    }

    /// Gives up the current handle and takes ownership of `taken`.
    void reset(T *taken = nullptr) { *this = shared_handle(taken); }

    /// False if it is empty.
    explicit operator bool() const noexcept { return handle_ != nullptr; }

protected:
    /// Keeps the handle alive.
    std::shared_ptr<const void> owner() const noexcept { return owner_; }

    /// Whether a copy or a value keeps the handle alive too.
    bool is_shared() const noexcept { return owner_.use_count() > 1; }

private:
    T *handle_ = nullptr;
    std::shared_ptr<handle<T, Free>> owner_;
};

namespace detail {

/// The error for a string that contains a NUL.
inline constexpr const char *nul_in_text = "a string must not contain a NUL";

/// The error for a null string.
inline constexpr const char *null_text = "a string must not be NULL; check for an unset variable";

/// Fails for a null string, and returns whether the call can go on.
inline bool is_given(string_arg text, on_error &fail)
{
    return !text.is_null() || fail.ok(GOSSIP_ERR_NULL_ARG, null_text);
}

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

    /// Reports a null string to `fail`, and a NUL as `status`.
    c_text(string_arg text, on_error &fail, gossip_status_t status = GOSSIP_ERR_INVALID_ARG) : c_text(text.view())
    {
        ok = ok ? is_given(text, fail) : fail.ok(status, nul_in_text);
    }

    explicit operator bool() const noexcept { return ok; }

    const char *get() const noexcept { return large_.empty() ? small_ : large_.c_str(); }

    /// False if the string is null or contains a NUL.
    bool ok;

private:
    char small_[256];
    std::string large_;
};

/// NUL-terminated copies of the keys of a batch. A key with a NUL ends the batch like one that the map refuses.
class batch_keys {
public:
    /// Returns false if the batch must end before this key.
    bool add(string_arg key)
    {
        has_nul_ = key.view().find('\0') != std::string_view::npos;
        if (has_nul_)
            return false;
        starts_.push_back(key.is_null() ? std::string::npos : texts_.size());
        texts_.append(key.view()).push_back('\0');
        return true;
    }

    /// They are valid until the next `add`.
    std::vector<const char *> pointers() const
    {
        std::vector<const char *> keys;
        keys.reserve(starts_.size());
        for (const std::size_t start : starts_)
            keys.push_back(start == std::string::npos ? nullptr : texts_.data() + start);
        return keys;
    }

    /// Reports the `status` of the call in C, or else the key with a NUL.
    void finish(gossip_status_t status, on_error &fail) const
    {
        if (fail.ok(status) && has_nul_)
            fail.ok(GOSSIP_ERR_INVALID_ARG, nul_in_text);
    }

private:
    std::string texts_;
    std::vector<std::size_t> starts_;
    bool has_nul_ = false;
};

/// Converts nanoseconds since 1970.
inline std::chrono::system_clock::time_point unix_time(std::int64_t ns) noexcept
{
    using std::chrono::system_clock;
    return system_clock::time_point(std::chrono::duration_cast<system_clock::duration>(std::chrono::nanoseconds(ns)));
}

/// Calls a C function that ends with an out-parameter, or with that and `err`, and returns the parameter. After a
/// failure it is zero.
template <class Result, class Function, class... Arguments>
Result output(on_error &fail, Function function, Arguments... arguments)
{
    Result result = {};
    if constexpr (std::is_invocable_v<Function, Arguments..., Result *>)
        fail.ok(function(arguments..., &result));
    else
        fail.ok(function(arguments..., &result, fail.c_handle()));
    return result;
}

/// Reads a string with `call(arguments..., buf, cap, len)`, and retries if it has grown.
template <class Call, class... Arguments> std::string read_text(on_error &fail, Call call, Arguments... arguments)
{
    char small[256];
    std::string text;
    std::size_t len = 0;
    gossip_status_t status = call(arguments..., small, sizeof small, &len);
    if (status == GOSSIP_OK)
        text.assign(small, len);
    while (status == GOSSIP_ERR_BUFFER_TOO_SMALL) {
        text.resize(len + len / 8 + 1);
        status = call(arguments..., text.data(), text.size(), &len);
        text.resize(std::min(len, text.size()));
    }
    if (!fail.ok(status))
        text.clear();
    return text;
}

/// Reads a list with `call(arguments..., array, cap, count)`, and retries if it has grown.
template <class Element, class Call, class... Arguments>
std::vector<Element> read_list(on_error &fail, Call call, Arguments... arguments)
{
    std::vector<Element> list;
    std::size_t count = 0;
    gossip_status_t status = call(arguments..., nullptr, 0, &count);
    while (status == GOSSIP_ERR_BUFFER_TOO_SMALL) {
        list.resize(count);
        status = call(arguments..., list.data(), list.size(), &count);
    }
    list.resize(fail.ok(status) ? count : 0);
    return list;
}

/// Gives a class that has `==` and `<` the other comparisons.
template <class T> class ordered {
    friend bool operator!=(const T &left, const T &right) noexcept { return !(left == right); }
    friend bool operator>(const T &left, const T &right) noexcept { return right < left; }
    friend bool operator<=(const T &left, const T &right) noexcept { return !(right < left); }
    friend bool operator>=(const T &left, const T &right) noexcept { return !(left < right); }
#ifdef __cpp_lib_three_way_comparison
    friend std::strong_ordering operator<=>(const T &left, const T &right) noexcept
    {
        if (left == right)
            return std::strong_ordering::equal;
        return left < right ? std::strong_ordering::less : std::strong_ordering::greater;
    }
#endif
};

} // namespace detail

/// A list of strings as an argument: `{"10.0.0.2", "10.0.0.3:7946"}`, one string, or a range. It copies them.
class texts {
public:
    texts(std::initializer_list<string_arg> list)
    {
        for (const string_arg text : list)
            add(text);
    }
    texts(const char *one) { add(one); }
    texts(std::string_view one) { add(one); }
    texts(const std::string &one) { add(one); }
    template <class Container, class = std::enable_if_t<std::is_convertible_v<
                                   decltype(*std::begin(std::declval<Container &>())), std::string_view>>>
    texts(Container &&container)
    {
        for (auto &&text : container)
            add(std::forward<decltype(text)>(text));
    }

    /// The pointers and lengths for C. The pointers are valid as long as this object.
    std::pair<std::vector<const char *>, std::vector<std::size_t>> c_texts() const
    {
        std::pair<std::vector<const char *>, std::vector<std::size_t>> both;
        for (const std::optional<std::string> &text : texts_) {
            both.first.push_back(text ? text->c_str() : nullptr);
            // With the length 0, C would accept a null pointer as an empty name.
            both.second.push_back(text ? text->size() : 1);
        }
        return both;
    }

    /// False if a string contains a NUL.
    bool ok() const noexcept
    {
        return std::none_of(texts_.begin(), texts_.end(),
                            [](const std::optional<std::string> &text) { return text && text->find('\0') != std::string::npos; });
    }

private:
    void add(string_arg text) { texts_.push_back(text.is_null() ? std::nullopt : std::optional<std::string>(text.view())); }

    /// A null string has no value.
    std::vector<std::optional<std::string>> texts_;
};

// ---------------------------------------------------------------------------------------------
// Addresses
// ---------------------------------------------------------------------------------------------

/// An IP address and a port.
///
/// For asio, write `{asio::ip::address_v4(addr.v4()), addr.port()}`.
class address : detail::ordered<address> {
public:
    /// An empty address.
    address() noexcept = default;

    /// Converts from the C struct.
    explicit address(const gossip_addr_t &addr) noexcept : addr_(addr) {}

    /// Parses `192.0.2.1:7946` or `[2001:db8::1]:7946`. It doesn't resolve host names.
    ///
    /// Errors: addr_invalid, invalid_utf8, invalid_arg.
    static address parse(string_arg text, on_error fail GOSSIP_HPP_OR_THROW)
    {
        address made;
        if (const detail::c_text copy{text, fail, GOSSIP_ERR_ADDR_INVALID})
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
    friend bool operator<(const address &left, const address &right) noexcept { return left.key() < right.key(); }

private:
    std::tuple<std::uint16_t, std::array<std::uint8_t, 16>, std::uint16_t, std::uint32_t> key() const noexcept
    {
        return {addr_.family, v6(), addr_.port, addr_.scope_id};
    }

    gossip_addr_t addr_ = {};
};

namespace detail {

/// Calls a C getter that returns a string and writes its length.
template <class Getter, class T> std::string_view text_of(Getter getter, const T *object) noexcept
{
    std::size_t len = 0;
    const char *text = getter(object, &len);
    return {text, len};
}

/// Calls a C getter that returns bytes and writes their length.
template <class Getter, class T> bytes bytes_of(Getter getter, const T *object, std::shared_ptr<const void> owner) noexcept
{
    std::size_t len = 0;
    const void *data = getter(object, &len);
    return {data, len, std::move(owner)};
}

/// Calls a C getter that writes an address. The result is empty if it fails.
template <class Getter, class T> address address_of(Getter getter, const T *object) noexcept
{
    gossip_addr_t addr = {};
    (void)getter(object, &addr);
    return address(addr);
}

} // namespace detail

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
