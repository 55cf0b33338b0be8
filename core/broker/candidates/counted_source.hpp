#pragma once
#include "base/counter.hpp"
#include "broker/candidates/sources.hpp"

#include <queen/plugin/candidates.hpp>

#include <array>
#include <cstdint>
#include <string_view>

namespace queen::broker {

inline constexpr std::size_t kReadyStates = 4;
inline constexpr std::size_t kPicks = 3;
inline constexpr std::size_t kVerdicts = 4;

/// What a source was asked, what it answered and what became of it.
struct SourceCounters {
    enum Claim { took = 0, empty, leased, requeue };

    std::array<Counter, kReadyStates> peeks; ///< by plugin::ReadyState
    std::array<Counter, kPicks> takes;       ///< by plugin::Pick
    std::array<Counter, kVerdicts> claims;   ///< by Claim
    Counter names;                           ///< offered
    Counter marks;                           ///< partitions
    Counter starved; ///< partitions that the broker served under the delivery guarantee
};
std::string_view to_string(plugin::ReadyState state) noexcept;
std::string_view to_string(plugin::Pick pick) noexcept;
std::string_view to_string(SourceCounters::Claim claim) noexcept;

/// A candidate source that is counted: every call goes through unchanged.
/// @thread as the source's
class CountedSource final : public plugin::CandidateSource {
public:
    explicit CountedSource(SourcePtr source, std::shared_ptr<SourceHealth> health = nullptr)
        : source_(std::move(source)), health_(std::move(health)) {}
    /// Null unless the source is isolated.
    SourceHealth* health() const noexcept { return health_.get(); }
    std::uint64_t deaths() const noexcept { return health_ ? health_->deaths() : 0; }
    const SourceCounters& counters() const noexcept { return counters_; }
    void count_starved(std::size_t partitions) noexcept { counters_.starved.add(partitions); }
    PopCost& cost() noexcept { return cost_; }
    bool wraps(const SourcePtr& source) const noexcept { return source == source_; }

    plugin::Readiness peek(const plugin::Scope& scope) override;
    plugin::Selection take(const plugin::Take& take, plugin::Names& out) override;
    void settle(const plugin::Scope& scope, std::unique_ptr<plugin::Cookie> cookie,
                std::span<const plugin::Verdict> verdicts) override;
    void mark(const plugin::Queue& queue, std::string_view group, plugin::Origin origin,
              std::span<const plugin::Mark> marks) override {
        counters_.marks.add(marks.size());
        source_->mark(queue, group, origin, marks);
    }
    void released(const plugin::Queue& queue, std::string_view group, const Uuid& partition_id,
                  bool covered) override {
        source_->released(queue, group, partition_id, covered);
    }
    void learn(const plugin::Queue& queue, std::string_view partition,
               const Uuid& partition_id) override {
        source_->learn(queue, partition, partition_id);
    }
    void forget(std::string_view tenant, std::string_view queue, std::string_view group) override {
        source_->forget(tenant, queue, group);
    }
    void configured(const plugin::Queue& queue, const plugin::QueueConfig& config) override {
        source_->configured(queue, config);
    }
    bool reseed_page(const plugin::Scope& scope, plugin::Ticket ticket,
                     std::span<const plugin::ReseedRow> rows) override {
        return source_->reseed_page(scope, ticket, rows);
    }
    void reseed_done(const plugin::Scope& scope, plugin::Ticket ticket, bool complete) override {
        source_->reseed_done(scope, ticket, complete);
    }
    SteadyTime tick(SteadyTime now) override { return source_->tick(now); }
    void stats(plugin::Stats& out) override { source_->stats(out); }
    bool missed() override { return source_->missed(); }
    bool wants_backlog() const override { return source_->wants_backlog(); }
    bool withholds_partitions() const override { return source_->withholds_partitions(); }
    SteadyTime withheld_until(const plugin::Scope& scope, std::string_view partition) override {
        return source_->withheld_until(scope, partition);
    }
    void consumer_stopped(const plugin::Queue& queue, std::string_view consumer) override {
        source_->consumer_stopped(queue, consumer);
    }
    void report_running(const plugin::Scope& scope,
                        std::span<const plugin::Running> partitions) override {
        source_->report_running(scope, partitions);
    }
    void prioritized(const plugin::Queue& queue, std::string_view group,
                     std::span<const plugin::WaitingPriority> partitions) override {
        source_->prioritized(queue, group, partitions);
    }

private:
    const SourcePtr source_;
    const std::shared_ptr<SourceHealth> health_;
    SourceCounters counters_;
    PopCost cost_;
};

} // namespace queen::broker
