#pragma once
#include "base/counter.hpp"
#include "model/source_health.hpp"

#include <queen/plugin/candidates.hpp>

#include <atomic>
#include <functional>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace queen::settings {
struct RouteSettings;
}

namespace queen::broker {

class CanaryHistory;
class CountedSource;
class Experiment;
class SplitStop;
struct ClaimResult;
using SourcePtr = std::shared_ptr<plugin::CandidateSource>;

/// The cost and the yield of pops. The broker measures them, so they are comparable across sources.
struct PopCost {
    Counter polls;
    Counter probes;
    Counter claims; ///< includes the next two
    Counter scans;
    Counter empty_claims;
    Counter messages;
    std::atomic<double> claim_seconds{0};
    std::atomic<double> lag_seconds{0}; ///< from stored to claimed, summed over the messages
};

/// What the two arms of a split share.
struct Split {
    std::shared_ptr<SplitStop> stop{};
    std::shared_ptr<Experiment> experiment{}; ///< null for a canary
};

/// A candidate source as a pop sees it: either on its own or as one arm of a split.
/// @thread any
struct Serving {
    Serving(std::string plugin_name, const std::shared_ptr<CountedSource>& counted_source,
            const Split& part_of = {}, std::size_t arm_index = 0);

    /// Whether it is an arm of a split in which both arms serve.
    bool is_compared() const noexcept;
    /// Always `running` unless the source is isolated.
    SourceHealth::State state() const noexcept;
    void count_probe(const plugin::Scope& scope) const;
    /// @param pick Pick::scan if the database chose the partitions
    void count_claim(const plugin::Scope& scope, plugin::Pick pick, const ClaimResult& result,
                     Nanoseconds elapsed) const;

    const std::string name; ///< of the plugin in YAML
    const SourcePtr source;
    CountedSource& counted; ///< the same object as `source`
    mutable PopCost cost;   ///< of this use only; `counted` has the total of the source
    const std::shared_ptr<SplitStop> stop;        ///< null unless this is an arm
    const std::shared_ptr<Experiment> experiment; ///< null unless this is an arm of one
    const std::size_t arm;                        ///< 0 for a, 1 for b
    const std::shared_ptr<CanaryHistory> history; ///< null unless this is an arm of a canary
    std::shared_ptr<const Serving> other_arm{};   ///< in a split, the other source on its own
};
using ServingPtr = std::shared_ptr<const Serving>;

/// The loaded candidate sources, and the routes that assign queues to them.
///
/// Readers work on an immutable table, and replace() publishes a new one. No message is missed in
/// between: marks follow their commit, so a mark that still goes to the old table concerns a
/// message that a new source finds with its first scan.
///
/// Locks: `mutex_` is a leaf.
/// @thread any; replace() from one thread at a time
class Sources {
public:
    struct Entry {
        std::string name; ///< of the plugin in YAML
        SourcePtr source;
        std::string library{};                                      ///< the name of its file
        std::vector<std::pair<std::string, std::string>> options{}; ///< as configured
        std::shared_ptr<SourceHealth> health{};                     ///< null unless it is isolated
        std::string content{}; ///< a digest of its library and options
        std::string id{};      ///< of the plugin, such as "queen.hotlist"
    };
    struct Route {
        std::string queue, tenant;
        ServingPtr a;
        ServingPtr b;         ///< null unless the route is a split
        int percent = 0;      ///< the share of `b`
        std::string text{};   ///< see settings::format_route()
        std::string digest{}; ///< of the text and the content of the sources
    };
    struct Table {
        std::vector<Entry> entries;
        std::vector<ServingPtr> unsplit; ///< one per entry
        std::vector<Route> routes;
        ServingPtr fallback;
        ServingPtr keyed; ///< the fallback of keyed queues

        const Entry& entry(std::string_view name) const;
    };
    /// A range of entries that stays valid across replace().
    struct Snapshot {
        std::shared_ptr<const Table> table;
        auto begin() const noexcept { return table->entries.begin(); }
        auto end() const noexcept { return table->entries.end(); }
    };
    /// Whether the queue with this key has a windowBuffer.
    using HasWindow = std::function<bool(std::string_view queue_key)>;

    Sources(const std::vector<Entry>& entries, std::string_view default_name,
            HasWindow has_window = {});

    /// Every name must be among `entries`. Unchanged sources and splits keep their counters and
    /// results.
    void replace(const std::vector<Entry>& entries, std::string_view default_name,
                 const std::vector<settings::RouteSettings>& routes,
                 std::string_view keyed_name = {});

    /// Chooses the source for one attempt of a pop, and counts the attempt. Never null.
    ServingPtr serving(const plugin::Scope& scope, bool keyed = false) const;
    /// The source that serves an attempt while `failed` is dead, late or paused: the other arm of
    /// its split, or else the shipped default for such a queue. Counts the attempt.
    /// @return null if there is none, and the database must scan
    ServingPtr stand_in(const Serving& failed, bool keyed) const;
    /// The source that a pop of the queue would get now.
    Entry entry_for(const plugin::Queue& queue, bool keyed) const;
    /// Gives the queue's experiment, if it has one, the time that some jobs have taken to finish.
    void count_finished(const plugin::Scope& scope, double jobs, double seconds) const;
    Snapshot all() const { return {table()}; }
    std::shared_ptr<const Table> table() const;

private:
    static const Route* route_of(const Table& table, const plugin::Queue& queue);
    const ServingPtr& choose_arm(const Route& split) const;
    const ServingPtr& choose(const Table& table, const plugin::Queue& queue, bool keyed) const;

    const HasWindow has_window_;
    mutable std::atomic<std::uint64_t> draws_{0};
    mutable std::mutex mutex_;
    std::shared_ptr<const Table> table_ = std::make_shared<Table>();
};

} // namespace queen::broker
