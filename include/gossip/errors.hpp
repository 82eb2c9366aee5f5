// Error codes, the details of a failure, and how a function reports it.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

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
    writes_lost = GOSSIP_ERR_WRITES_LOST,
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

/// Why a reliable message or a request was not taken. gossip_refusal_t explains the reasons.
enum class refusal : std::int32_t {
    none = GOSSIP_REFUSAL_NONE,
    // generated: refusals
    queue_full = GOSSIP_REFUSAL_QUEUE_FULL,
    unheard = GOSSIP_REFUSAL_UNHEARD,
    failed = GOSSIP_REFUSAL_FAILED,
    unknown_topic = GOSSIP_REFUSAL_UNKNOWN_TOPIC,
    topic_full = GOSSIP_REFUSAL_TOPIC_FULL,
    leaving = GOSSIP_REFUSAL_LEAVING,
    no_member = GOSSIP_REFUSAL_NO_MEMBER,
    unsupported = GOSSIP_REFUSAL_UNSUPPORTED,
    unreachable = GOSSIP_REFUSAL_UNREACHABLE,
    expired = GOSSIP_REFUSAL_EXPIRED,
    backlog = GOSSIP_REFUSAL_BACKLOG,
    declined = GOSSIP_REFUSAL_DECLINED,
    other = GOSSIP_REFUSAL_OTHER,
    other_name = GOSSIP_REFUSAL_OTHER_NAME,
    no_server = GOSSIP_REFUSAL_NO_SERVER,
    // end
};

/// One of several causes of a failure.
struct problem {
    /// The name of a setting, `seeds` for a join, or `members` for a migration.
    shared_text field;
    /// The value of the setting, the seed, or the name of the member.
    shared_text value;
    /// The rule that the value breaks, or the reason for the failure.
    shared_text rule;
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

    /// The reason for `not_taken`, or `none` for other failures.
    gossip::refusal refusal() const noexcept { return static_cast<gossip::refusal>(gossip_error_refusal(error_.get())); }

    /// The setting or argument that caused the error, or an empty string.
    const char *field() const noexcept { return gossip_error_field(error_.get()); }

    /// One entry for each invalid configuration value, failed seed, or member that blocks a migration.
    std::vector<problem> problems() const
    {
        std::vector<problem> all(gossip_error_problem_count(error_.get()));
        for (std::size_t i = 0; i < all.size(); i++) {
            const char *field = "", *value = "", *rule = "";
            if (gossip_error_problem_at(error_.get(), i, &field, &value, &rule) == GOSSIP_OK)
                all[i] = {{field, error_}, {value, error_}, {rule, error_}};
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

    /// Like `ok`, but never throws `again`, `timeout`, `closed` or `cancelled`.
    bool got(gossip_status_t status)
    {
        const bool nothing = status == GOSSIP_ERR_AGAIN || status == GOSSIP_ERR_TIMEOUT || status == GOSSIP_ERR_CLOSED ||
                             status == GOSSIP_ERR_CANCELLED;
        if (!nothing || code_ != nullptr)
            return ok(status);
        return false;
    }

private:
    std::error_code *code_ = nullptr;
    failure *why_ = nullptr;
    gossip_error_t *error_ = nullptr;
};

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
