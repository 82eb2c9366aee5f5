// Counters, and the results of `explain`, `doctor` and migrations.
// SPDX-License-Identifier: MIT OR Apache-2.0

#ifndef GOSSIP_HPP_NAMESPACE
#error "include <gossip/gossip.hpp> instead of its parts"
#endif

namespace gossip {
inline namespace GOSSIP_HPP_NAMESPACE {

/// A counter: its name and its value.
struct counter {
    shared_text name;
    std::uint64_t value = 0;
};

namespace detail {

inline std::optional<counter> counter_at(const gossip_stats_t *from, std::size_t index, const std::shared_ptr<const void> &owner)
{
    const char *name = "";
    std::uint64_t value = 0;
    if (index >= gossip_stats_len(from) || gossip_stats_at(from, index, &name, &value) != GOSSIP_OK)
        return std::nullopt;
    return counter{{name, owner}, value};
}

} // namespace detail

/// A snapshot of counters: `for (gossip::counter count : node.stats())`.
///
/// Memory: the snapshot and each element keep their data alive. Threads: any.
class stats : public detail::struct_list_handle<gossip_stats_t, gossip_stats_free, counter, detail::counter_at> {
public:
    using struct_list_handle::struct_list_handle;

    /// The value of the counter with this name, if it exists.
    std::optional<std::uint64_t> find(string_arg name) const
    {
        const detail::c_text text(name.view());
        std::uint64_t value = 0;
        if (name.is_null() || !text.ok || gossip_stats_find(c_handle(), text.get(), &value) != GOSSIP_OK)
            return std::nullopt;
        return value;
    }
};

namespace detail {

/// Reads metrics. Unlike `read_text`, it begins with a large buffer, because a second try would wait for a frozen
/// worker again. Untouched pages cost no memory.
template <class Call>
std::string read_scrape(on_error &fail, Call call, const gossip_pool_t *pool, const wait_limit &timeout)
{
    for (std::size_t cap = std::size_t{16} << 20, len = 0;; cap = 2 * len) {
        const std::unique_ptr<char[]> text(new char[cap]);
        const gossip_status_t status = call(pool, stoppable(timeout).ms(), text.get(), cap, &len);
        if (status != GOSSIP_ERR_BUFFER_TOO_SMALL)
            return fail.ok(status) ? std::string(text.get(), len) : std::string();
    }
}

} // namespace detail

/// An element of `listeners`.
struct listener_stats {
    /// As `listener::name` returns it.
    shared_text name;
    /// The counters of its backlog.
    queue_stats stats;
};

namespace detail {

inline std::optional<listener_stats> listener_at(const gossip_listeners_t *from, std::size_t index,
                                                 const std::shared_ptr<const void> &owner)
{
    const char *name = "";
    queue_stats all;
    if (index >= gossip_listeners_len(from) ||
        gossip_listeners_at(from, index, &name, &all.accepted, &all.dropped, &all.pending, &all.limit) != GOSSIP_OK)
        return std::nullopt;
    return listener_stats{{name, owner}, all};
}

} // namespace detail

/// A snapshot of a node's listeners: first the native listener, then ids, then prefixes.
///
/// Memory: the snapshot and each element keep their data alive. Threads: any.
class listeners : public detail::struct_list_handle<gossip_listeners_t, gossip_listeners_free, listener_stats, detail::listener_at> {
public:
    using struct_list_handle::struct_list_handle;
};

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
/// Memory: the member and the names keep their data alive. `text` lives as long as a copy of the explanation.
/// Threads: any.
class explanation
    : public shared_handle<gossip_explanation_t, gossip_explanation_free>, public detail::list<explanation, shared_text> {
public:
    using shared_handle::shared_handle;

    /// A few readable lines that end with a conclusion.
    const char *text() const noexcept { return gossip_explanation_text(c_handle()); }

    /// The member, with the state that is explained.
    member who() const noexcept { return member(gossip_explanation_member(c_handle()), owner()); }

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
    shared_text operator[](std::size_t index) const noexcept
    {
        const char *name = nullptr;
        return {gossip_explanation_accuser_at(c_handle(), index, &name) == GOSSIP_OK ? name : "", owner()};
    }
};

/// A conclusion in a diagnosis.
struct finding {
    /// A gossip_finding_t, or -1.
    std::int32_t code = -1;
    /// Its short name, such as `udp_blocked`.
    shared_text name;
    /// What it means, and what to look at.
    shared_text sentence;
};

/// A check in a diagnosis.
struct check {
    /// Its short name, such as `udp_full`.
    shared_text name;
    /// A gossip_check_t, or -1.
    std::int32_t result = -1;
    /// The duration, or -1 ns if it has none.
    std::chrono::nanoseconds took{-1};
    /// A description of the result.
    shared_text detail;
};

namespace detail {

inline std::optional<finding> finding_at(const gossip_diagnosis_t *from, std::size_t index, const std::shared_ptr<const void> &owner)
{
    const char *name = nullptr, *sentence = nullptr;
    std::int32_t code = -1;
    if (index >= gossip_diagnosis_finding_count(from) || gossip_diagnosis_finding_at(from, index, &code, &name, &sentence) != GOSSIP_OK)
        return std::nullopt;
    return finding{code, {name, owner}, {sentence, owner}};
}

} // namespace detail

/// The result of `pool::doctor`: an immutable list of findings. The most important comes first.
///
/// Memory: findings and checks keep their data alive. `text` lives as long as a copy of the diagnosis.
/// Threads: any.
class diagnosis : public detail::struct_list_handle<gossip_diagnosis_t, gossip_diagnosis_free, finding, detail::finding_at> {
public:
    using struct_list_handle::struct_list_handle;

    /// A readable report: a line for each check, then the conclusions.
    const char *text() const noexcept { return gossip_diagnosis_text(c_handle()); }

    /// True if no problem was found.
    bool is_healthy() const noexcept { return gossip_diagnosis_is_healthy(c_handle()) != 0; }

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
        made.name = shared_text(name, owner());
        made.took = std::chrono::nanoseconds(took);
        made.detail = shared_text(detail, owner());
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
    /// Skip only the lost members whose crash was proved. Those that may be behind a network partition still
    /// block the migration. It can't be used for a label.
    bool without_crashed = false;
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

} // namespace GOSSIP_HPP_NAMESPACE
} // namespace gossip
