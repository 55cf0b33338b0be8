// pluginhost/isolation/isolated_source.hpp - presents a source in a child process to the broker as
// an ordinary CandidateSource.
//
// While the child is late or dead, it asks for a scan, and the pop turns to another source. A
// source that withholds partitions offers nothing instead while it is late, and for a while after
// its first death.
#pragma once
#include "pluginhost/instance.hpp"
#include "pluginhost/isolation/supervisor.hpp"

#include <map>
#include <set>
#include <unordered_map>

namespace queen::pluginhost::isolation {

/// Locks: `mutex_` is a leaf.
/// @thread any
class IsolatedSource final : public plugin::CandidateSource {
public:
    /// @return the source, or a printable error message
    static std::expected<std::shared_ptr<IsolatedSource>, std::string> create(Instance::Parts parts,
                                                                              const Limits& limits);
    /// Use create().
    IsolatedSource(Instance::Parts parts, const Limits& limits);

    std::shared_ptr<SourceHealth> health() const { return supervisor_.health(); }
    /// The sums over all children.
    GuardCounters counters();

    plugin::Readiness peek(const plugin::Scope& scope) override;
    plugin::Selection take(const plugin::Take& take, plugin::Names& out) override;
    void settle(const plugin::Scope& scope, std::unique_ptr<plugin::Cookie> cookie,
                std::span<const plugin::Verdict> verdicts) override;
    SteadyTime withheld_until(const plugin::Scope& scope, std::string_view partition) override;
    void stats(plugin::Stats& out) override;
    bool reseed_page(const plugin::Scope& scope, plugin::Ticket scan,
                     std::span<const plugin::ReseedRow> rows) override;
    void reseed_done(const plugin::Scope& scope, plugin::Ticket scan, bool complete) override;
    bool wants_backlog() const override { return wants_backlog_; }
    bool withholds_partitions() const override { return withholds_; }

    void mark(const plugin::Queue& queue, std::string_view group, plugin::Origin origin,
              std::span<const plugin::Mark> marks) override {
        channel().tell(Kind::mark, queue, group, origin, marks);
    }
    void released(const plugin::Queue& queue, std::string_view group, const Uuid& partition_id,
                  bool covered) override {
        channel().tell(Kind::released, queue, group, partition_id, covered);
    }
    void learn(const plugin::Queue& queue, std::string_view partition,
               const Uuid& partition_id) override {
        channel().tell(Kind::learn, queue, partition, partition_id);
    }
    void forget(std::string_view tenant, std::string_view queue, std::string_view group) override {
        channel().tell(Kind::forget, tenant, queue, group);
    }
    void configured(const plugin::Queue& queue, const plugin::QueueConfig& config) override {
        channel().tell(Kind::configured, queue, config);
    }
    /// The adapter in the child handles a source that does not recheck its scopes.
    bool missed() override {
        channel().tell(Kind::missed);
        return true;
    }
    void prioritized(const plugin::Queue& queue, std::string_view group,
                     std::span<const plugin::WaitingPriority> partitions) override {
        channel().tell(Kind::prioritized, queue, group, partitions);
    }
    void report_running(const plugin::Scope& scope,
                        std::span<const plugin::Running> partitions) override {
        channel().tell(Kind::running, scope, partitions);
    }
    void consumer_stopped(const plugin::Queue& queue, std::string_view consumer) override {
        channel().tell(Kind::consumer_stopped, queue, consumer);
    }

private:
    struct Ready {
        plugin::Readiness readiness;
        SteadyTime until;
    };

    Channel& channel() noexcept { return supervisor_.channel(); }
    Supervisor::Setup setup(const Limits& limits);
    SteadyTime now() const noexcept { return parts_.services.clock->now(); }
    bool holds_jobs_back() const;
    void remember(std::string scope_key, const plugin::Readiness& readiness);
    void send_weights(Writer& writer, const plugin::Take& take);
    void on_event(Kind kind, Reader& event);
    void on_reseed(Reader& event);
    void on_death();

    const Instance::Parts parts_;
    bool wants_backlog_ = false, withholds_ = false;
    /// Numbers takes and scans. None is used twice, so that of an earlier child does no harm.
    std::atomic<std::uint64_t> last_number_{0};

    std::mutex mutex_;
    /// Whether each scan is still wanted. The broker numbers them, because each child counts its
    /// tickets from the start.
    std::map<std::uint64_t, bool> scans_;
    std::unordered_map<std::string, Ready> ready_;
    std::set<std::uint64_t> sent_weights_; ///< the versions that the child has
    GuardCounters earlier_, latest_;       ///< of the dead children, and of the present one

    Supervisor supervisor_; ///< is last, because its thread uses the other members
};

} // namespace queen::pluginhost::isolation
