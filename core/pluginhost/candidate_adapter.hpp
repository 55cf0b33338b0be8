// pluginhost/candidate_adapter.hpp - presents the C table of a loaded candidate source (abi.h) to
// the broker as an ordinary CandidateSource. The adapter validates each result. It counts a
// contract violation and substitutes a safe result, which usually makes the database select the
// partitions.
//
// The adapter and all unsettled selections share ownership of the instance. After a reload drops a
// source, pops that hold its selections still report their claim results to it, and the last of
// them destroys it.
#pragma once
#include "pluginhost/instance.hpp"

#include <queen/plugin/candidates.hpp>

#include <memory>
#include <string_view>

namespace queen::pluginhost {

/// The maximum number of names that one take() accepts, even if its limit is higher.
inline constexpr std::uint64_t kMostNames = 256;

class CandidateInstance final : public Instance {
public:
    static constexpr auto read = read_candidates_table;
    /// @thread main
    static std::expected<std::shared_ptr<CandidateInstance>, std::string> create(Parts parts);
    ~CandidateInstance() override { end(table_.destroy); }

    const queen_candidates& table() const noexcept { return table_; }
    bool wants_backlog() const noexcept { return (traits_ & QUEEN_WANTS_BACKLOG) != 0; }
    bool withholds() const noexcept { return (traits_ & QUEEN_WITHHOLDS) != 0; }
    void tick_if_due(SteadyTime now) override { run_tick(table_.tick, now); }
    void stats(plugin::Stats& out) { collect(table_.stats, out); }

private:
    friend class Instance;
    CandidateInstance(Parts parts, const queen_candidates& table)
        : Instance(std::move(parts)), table_(table) {}
    const void* extension(std::string_view id) const noexcept override;

    static void host_wake(const queen_host* host, const queen_queue* queue, const queen_str* group,
                          uint64_t ready) noexcept;
    static void host_reseed(const queen_host* host, const queen_scope* scope, uint64_t ticket,
                            int64_t window) noexcept;
    static void host_wake_consumer(const queen_host* host, const queen_scope* scope,
                                   queen_str consumer) noexcept;
    static double host_cluster_share(const queen_host* host, const queen_scope* scope,
                                     queen_str name, double demand) noexcept;
    static void host_scope_error(const queen_host* host, const queen_scope* scope,
                                 queen_str text) noexcept;
    static const queen_host_candidates kHostCandidates;

    const queen_candidates table_;
    std::uint32_t traits_ = 0;
};

/// The broker's interface to a candidate source. It copies only names and scopes, and adds two
/// clock reads to each call. Each selection is settled exactly once.
/// @thread any
class CandidateAdapter final : public plugin::CandidateSource {
public:
    explicit CandidateAdapter(std::shared_ptr<CandidateInstance> instance);

    plugin::Readiness peek(const plugin::Scope& scope) override;
    plugin::Selection take(const plugin::Take& take, plugin::Names& out) override;
    /// Passes the verdicts to the instance that created the cookie, which may be an instance from
    /// before a reload. Does nothing if the cookie is null.
    void settle(const plugin::Scope& scope, std::unique_ptr<plugin::Cookie> cookie,
                std::span<const plugin::Verdict> verdicts) override;
    void mark(const plugin::Queue& queue, std::string_view group, plugin::Origin origin,
              std::span<const plugin::Mark> marks) override;
    void released(const plugin::Queue& queue, std::string_view group, const Uuid& partition_id,
                  bool covered) override;
    void learn(const plugin::Queue& queue, std::string_view partition,
               const Uuid& partition_id) override;
    void forget(std::string_view tenant, std::string_view queue, std::string_view group) override;
    void configured(const plugin::Queue& queue, const plugin::QueueConfig& config) override;
    bool reseed_page(const plugin::Scope& scope, plugin::Ticket ticket,
                     std::span<const plugin::ReseedRow> rows) override;
    void reseed_done(const plugin::Scope& scope, plugin::Ticket ticket, bool complete) override;
    SteadyTime tick(SteadyTime now) override;
    void stats(plugin::Stats& out) override;
    /// Always returns true. If the source does not recheck its scopes itself, the adapter makes it
    /// forget each scope at that scope's next pop.
    bool missed() override;
    bool wants_backlog() const override { return instance_->wants_backlog(); }
    bool withholds_partitions() const override { return instance_->withholds(); }
    /// A plugin that fails or is paused withholds nothing.
    SteadyTime withheld_until(const plugin::Scope& scope, std::string_view partition) override;
    void prioritized(const plugin::Queue& queue, std::string_view group,
                     std::span<const plugin::WaitingPriority> partitions) override;
    void consumer_stopped(const plugin::Queue& queue, std::string_view consumer) override;
    void report_running(const plugin::Scope& scope,
                        std::span<const plugin::Running> partitions) override;

private:
    bool left_alone(const plugin::Scope& scope);
    void broadcast_failed(const plugin::Queue& queue, std::string_view group);

    const std::shared_ptr<CandidateInstance> instance_;
};

} // namespace queen::pluginhost
