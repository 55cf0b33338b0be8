// queen/plugin/candidates.hpp - the C++ interface of a candidate source, which can be tested like
// any other class. entry.hpp exports it as the C table in
// abi.h, and the broker wraps a loaded table in the same interface.
#pragma once
#include <queen/plugin/abi/weights.h>
#include <queen/plugin/common.hpp>
#include <queen/plugin/types.hpp>

#include <atomic>
#include <cstdint>
#include <memory>
#include <optional>
#include <span>
#include <string_view>
#include <utility>

namespace queen::plugin {

/// `key` is the tenant, the byte 0x1f and the name. The wake gate uses the same key.
struct Queue {
    std::string_view key;
    std::string_view tenant;
    std::string_view name;
};

struct Scope {
    Queue queue;
    std::string_view group;
};

enum class ReadyState {
    nothing,  ///< nothing is pending: the pop parks without a query
    ready,    ///< take() has candidates
    cold,     ///< no state yet: take() will return Pick::scan or Selection::loading
    ask_store ///< unknown: the host checks the database, once per scope
};

struct Readiness {
    ReadyState state = ReadyState::nothing;
    std::uint64_t partitions = 0;            ///< estimate, biased low
    std::uint64_t messages = 0;              ///< estimate, biased low
    SteadyTime next_due = SteadyTime::max(); ///< when a partition may become ready
};

/// Services for the keys of a keyed queue. They return immediately, and plugin locks may be held.
class Keys {
public:
    virtual ~Keys() = default;
    /// The weight that the queue stores for a key. It can be a few seconds old.
    virtual std::uint32_t weight_of(std::string_view key) const {
        const auto rules = weights();
        return queen_weight_of(rules.data(), rules.size(), {key.data(), key.size()});
    }
    /// The rules behind weight_of().
    virtual std::span<const queen_weight> weights() const { return {}; }
    /// Asks for a later report_running() with the partition's count. The requests of one take()
    /// share a query, and the first kMaxRecounts of them are served.
    virtual void recount(const Uuid& partition_id) = 0;

    static constexpr std::size_t kMaxRecounts = 1024;
};

/// A worker's labels. Names and values contain neither `=` nor `,`.
struct Labels {
    std::string_view text; ///< such as "gpu=yes,region=eu"

    /// Calls `visitor` with each name and value.
    void visit(const auto& visitor) const {
        for (std::string_view rest = text; !rest.empty();) {
            const std::string_view label = rest.substr(0, rest.find(','));
            visitor(label.substr(0, label.find('=')), label.substr(label.find('=') + 1));
            rest.remove_prefix(label.size() + (label.size() < rest.size() ? 1 : 0));
        }
    }
    /// The value of a label, or empty.
    std::string_view operator[](std::string_view wanted) const {
        std::string_view found;
        visit([&](auto name, auto value) { found = name == wanted ? value : found; });
        return found;
    }
};

struct Take {
    Scope scope;
    std::uint32_t round = 0;      ///< starts at 0; a pop has at most 4 rounds
    std::uint32_t partitions = 1; ///< maximum number of partitions to claim
    std::uint64_t messages = 1;   ///< maximum number of messages to deliver
    std::uint64_t limit = 16;     ///< maximum number of names to offer
    std::string_view consumer{};  ///< the pop's consumerId, or empty

    // These describe the pop, and the queue as far as its claims have shown.
    std::uint64_t batch = 0; ///< what the pop asks for; in a keyed queue, `messages` has no bound
    bool unordered = false;  ///< counts apply, and pops may share a partition
    bool keyed = false;
    bool rated = false; ///< a rate limits the starts of the whole queue

    Labels labels{};
    /// Valid during take(). Null unless the queue is keyed and the source wants backlogs.
    Keys* keys = nullptr;
    std::uint64_t slots = 0;           ///< with `keys`: of the workers that report; 0 if not known
    std::uint64_t weights_version = 0; ///< with `keys`: changes with the weights; 0 for none
};

/// Receives the partition names that take() offers.
class Names {
public:
    virtual ~Names() = default;
    /// A duplicate name or a name over the limit is ignored and counted as a contract violation.
    /// @return false if there is no room for another name
    virtual bool add(std::string_view partition, std::uint64_t token) = 0;
    /// The same with the number of messages to take from the partition; 0 offers a spare one.
    /// PostgreSQL grants the counts as far as messages and limits allow, and deals the remainder in
    /// the offered order. A source that gives counts may offer a partition to several pops at once.
    /// The count is ignored unless Take::unordered is set.
    virtual bool add_counted(std::string_view partition, std::uint64_t token,
                             std::uint32_t /*count*/) {
        return add(partition, token);
    }
};

enum class Pick { none, names, scan };

/// State that a source keeps between take() and settle(). settle() receives it exactly once.
struct Cookie {
    virtual ~Cookie() = default;
};

struct Selection {
    Pick pick = Pick::none;
    bool holds_window = false; ///< the source has already applied windowBuffer
    Nanoseconds window{0};     ///< with holds_window: the windowBuffer applied
    std::unique_ptr<Cookie> cookie;
    /// With Pick::none: the source is loading the scope and will call wake(). Even a non-waiting
    /// pop waits for that, for up to kMaxLoadingWait, before the database selects the partitions.
    /// It does not select them for a source that withholds partitions: the pop then gets nothing.
    bool loading = false;
    /// With Pick::names: unless 0, the claim delivers at most this many messages.
    std::uint64_t max_messages = 0;
    /// With counts: a higher priority in one partition does not displace another's count.
    bool overrides_priorities = false;
    /// The source follows Running::weight. Otherwise a queue with weights gets a condition.
    bool uses_weights = false;
    /// Set by the host, with Pick::scan: the source is paused for slow calls and was not asked.
    bool paused = false;
    /// With counts: that of a locked partition goes to no other, however long the lock lasts. The
    /// first round then ends with Verdict::stalled, and a later one waits for up to a second.
    bool keeps_counts = false;
};

inline constexpr std::chrono::seconds kMaxLoadingWait{2};

/// The messages of a partition that a group has not consumed. See CandidateSource::wants_backlog().
struct Backlog {
    std::uint64_t messages = 0;
    SteadyTime oldest{}; ///< when the first of them was stored
};

enum class VerdictKind { took_leased = 1, took_acked, empty, leased, requeue };

struct Verdict {
    std::uint64_t token = 0; ///< from take(); 0 if the database selected the partition
    std::string_view partition;
    Uuid partition_id;
    VerdictKind kind = VerdictKind::requeue;
    bool drained = false; ///< the claim reached the partition's end
    std::uint64_t frames = 0;
    /// The end of the lease for took_leased and leased; see also shared(). With requeue, a time
    /// says that the claim did not fail, so the partition should keep its turn.
    SteadyTime until{};
    /// Excludes the batch that the pop took. Not set for requeue or after Pick::scan.
    std::optional<Backlog> backlog{};
    /// With requeue, after Selection::keeps_counts: the cursor has been locked for over 100 ms.
    bool stalled = false;

    /// Whether the messages come from an unordered queue, whose partitions serve several consumers
    /// at once.
    bool shared() const { return kind == VerdictKind::took_acked && until != SteadyTime{}; }
};

enum class Origin { push = 1, transaction, peer, timer };

struct Mark {
    std::string_view partition;
    Uuid partition_id;
    std::uint64_t frames = 1;
};

struct QueueConfig {
    Nanoseconds delay{0};                   ///< delayedProcessing
    Nanoseconds window{0};                  ///< windowBuffer
    SteadyTime read_at{};                   ///< when the configuration was read from the database
    std::optional<std::int32_t> priority{}; ///< set by scans only; see wants_backlog()
};

struct ReseedRow {
    std::string_view partition;
    Uuid partition_id;
    std::optional<Backlog> backlog{}; ///< includes leased messages
};

struct WaitingPriority {
    std::string_view partition;
    Uuid partition_id;         ///< may be unknown
    std::int32_t priority = 0; ///< 1 to 5; higher first
};

/// The leased messages of a partition in a queue without ordering.
struct Running {
    Uuid partition_id;
    std::uint64_t jobs = 0;
    std::uint64_t finished = 0; ///< unless 0, the number has fallen by this much; `jobs` is not set
    std::optional<Nanoseconds> duration{};   ///< of the finished jobs together, by their acks
    std::optional<Nanoseconds> leased_for{}; ///< since this broker delivered the finished jobs
    std::uint32_t weight = 0;                ///< of the key, after a claim; otherwise 0
    std::uint32_t limit = 0;                 ///< with a weight: of its running jobs; 0 for none

    /// Whether the finished jobs were released without starting.
    bool unstarted() const { return duration == Nanoseconds{0}; }
};

using Ticket = std::uint64_t;

/// Broker services for candidate sources. Every call returns immediately.
/// @thread any. Hold no plugin lock, because the broker may call back synchronously.
class CandidateHost {
public:
    virtual ~CandidateHost() = default;
    /// Wakes pops parked on the queue. An empty group means all groups. `ready` is the number of
    /// partitions that they may find.
    virtual void wake(const Queue& queue, std::string_view group, std::uint64_t ready) = 0;
    /// Starts a partition scan. A worker calls configured(), then reseed_page() for each page, then
    /// reseed_done() exactly once. A page covers up to 10,000 partitions and lists those that may
    /// have messages, so it can be empty. Several pages indicate a large queue. A non-zero `window`
    /// limits the scan to partitions written within that time.
    virtual void reseed(const Scope& scope, Ticket ticket, Nanoseconds window) = 0;
    /// Moves the next tick() to `when` if that is earlier.
    virtual void tick_at(SteadyTime when) = 0;
    /// Wakes one waiting pop of the scope that carries this consumer id, if there is one.
    virtual void wake_consumer(const Scope& scope, std::string_view /*consumer*/) {
        wake(scope.queue, scope.group, UINT32_MAX);
    }
    /// Reports this broker's demand for a limit that all brokers share, and returns its part of the
    /// limit; see abi.h.
    virtual double cluster_share(const Scope&, std::string_view /*name*/, double /*demand*/) {
        return 1;
    }
    /// Reports an error from which the source has recovered. It is logged and counts as a fault.
    virtual void report_error(std::string_view /*text*/) {}
    /// The same for an error in one scope. Its queue also gets a condition.
    virtual void report_scope_error(const Scope&, std::string_view text) { report_error(text); }
};

/// The metric by which a source says that it does not offer waiting priorities first.
inline constexpr std::string_view kIgnoresPriorities = "ignores_priorities";

/// Selects candidate partitions for pops. Candidates are advisory: only the database grants leases,
/// so a stale candidate costs one empty claim. See abi.h for the thread and memory rules.
class CandidateSource {
public:
    virtual ~CandidateSource() = default;
    /// Reports whether the scope has candidates. Must not create or change state. @thread worker
    virtual Readiness peek(const Scope& scope) = 0;
    /// Offers at most `take.limit` partitions to `out`. @thread worker
    virtual Selection take(const Take& take, Names& out) = 0;
    /// Reports the claim results. Called exactly once for each take() that returned a cookie or
    /// offered names. Treat a name without a verdict as requeue. An abandoned pop has no verdicts.
    /// @thread worker
    virtual void settle(const Scope& scope, std::unique_ptr<Cookie> cookie,
                        std::span<const Verdict> verdicts) = 0;
    /// Reports new messages after their commit. An empty `group` means all groups. @thread worker
    virtual void mark(const Queue&, std::string_view /*group*/, Origin, std::span<const Mark>) {}
    /// Reports the end of a lease. `covered` is set if the whole batch was completed.
    /// @thread worker
    virtual void released(const Queue&, std::string_view /*group*/, const Uuid& /*partition_id*/,
                          bool /*covered*/) {}
    /// Reports the id of a partition. @thread worker
    virtual void learn(const Queue&, std::string_view /*partition*/, const Uuid& /*partition_id*/) {
    }
    /// Discards cached state. An empty `queue` or `group` matches all. @thread worker
    virtual void forget(std::string_view /*tenant*/, std::string_view /*queue*/,
                        std::string_view /*group*/) {}
    /// Reports the configuration of a queue. @thread worker
    virtual void configured(const Queue&, const QueueConfig&) {}
    /// Delivers one page of a scan. @thread worker. @return false to stop the scan
    virtual bool reseed_page(const Scope&, Ticket, std::span<const ReseedRow>) { return false; }
    /// Called exactly once for each reseed() request. @thread worker
    virtual void reseed_done(const Scope&, Ticket, bool /*complete*/) {}
    /// Returns the time of the next tick, or max() for none. @thread ticker
    virtual SteadyTime tick(SteadyTime /*now*/) { return SteadyTime::max(); }
    /// @thread any
    virtual void stats(Stats&) {}
    /// Reports that marks from other brokers may have been lost in any scope. The source should
    /// soon recheck every scope that it reported as empty. @thread worker
    /// @return false to have the host discard the state of each scope at its next pop instead
    virtual bool missed() { return false; }
    /// Return true to receive Verdict::backlog, ReseedRow::backlog and QueueConfig::priority, at
    /// the cost of a few index lookups per partition. The result must not change. @thread any
    virtual bool wants_backlog() const { return false; }
    /// Return true if the source withholds claimable partitions on purpose. A pop that gets no
    /// candidates from it then does not search the database, and the host calls withheld_until()
    /// before it overrides the source. The result must not change. @thread any
    virtual bool withholds_partitions() const { return false; }
    /// Called for a claimable partition that has had no delivery for a long time. Only a wait after
    /// the returned time counts as starvation, up to the broker's pop.withhold_limit. To wake
    /// waiting pops, report the same time in Readiness::next_due. @thread worker
    /// @return the time until which the partition is or was withheld, or min() if it never was
    virtual SteadyTime withheld_until(const Scope&, std::string_view /*partition*/) {
        return SteadyTime::min();
    }
    /// Reports partitions in which messages with a priority above 0 are waiting. An empty `group`
    /// means all groups: the messages are new, and older ones may have a higher priority. Otherwise
    /// the priority is the partition's highest. A claim that reaches a partition reports it again
    /// before settle(), unless only priority 0 is left. @thread worker
    virtual void prioritized(const Queue&, std::string_view /*group*/,
                             std::span<const WaitingPriority>) {
        std::atomic_ref<bool>{ignored_priorities_}.store(true);
    }
    /// Tells a source that wants backlogs how many jobs of some partitions are running on all
    /// brokers. It follows each settle() and reseed_page() with the partitions that they have
    /// named, and each ack that this broker has applied. @thread worker
    virtual void report_running(const Scope&, std::span<const Running>) {}
    /// Reports that the worker with this consumer id has told this broker that it has stopped.
    /// @thread worker
    virtual void consumer_stopped(const Queue&, std::string_view /*consumer*/) {}
    /// Whether the default prioritized() was called, which adds the metric kIgnoresPriorities.
    bool has_ignored_priorities() { return std::atomic_ref<bool>{ignored_priorities_}; }

private:
    bool ignored_priorities_ = false;
};

} // namespace queen::plugin
