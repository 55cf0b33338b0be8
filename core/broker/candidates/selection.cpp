#include "broker/candidates/selection.hpp"

#include <algorithm>
#include <unordered_set>
#include <utility>

namespace queen::broker {

/// Collects the partitions that a source offers. It ignores repeated names and stops at the
/// requested limit. The plugin host counts such contract violations.
class HeldSelection::Collector final : public plugin::Names {
public:
    Collector(HeldSelection& held, std::uint64_t limit) : held_(held), limit_(limit) {}
    bool add(std::string_view partition, std::uint64_t token) override {
        if (held_.names_.size() >= limit_) {
            return false;
        }
        if (seen_.emplace(partition).second) {
            held_.names_.emplace_back(partition);
            held_.tokens_.push_back(token);
        }
        return held_.names_.size() < limit_;
    }
    bool add_counted(std::string_view partition, std::uint64_t token,
                     std::uint32_t count) override {
        held_.counts_.resize(held_.names_.size());
        held_.counts_.push_back(
            static_cast<std::int32_t>(std::min<std::uint32_t>(count, INT32_MAX)));
        const bool has_room = add(partition, token);
        held_.counts_.resize(held_.names_.size()); // the name may have been ignored
        return has_room;
    }

private:
    HeldSelection& held_;
    const std::uint64_t limit_;
    std::unordered_set<std::string> seen_;
};

HeldSelection::HeldSelection(SourcePtr source, const plugin::Take& take)
    : source_(std::move(source)), key_(take.scope.queue.key), tenant_(take.scope.queue.tenant),
      queue_(take.scope.queue.name), group_(take.scope.group) {
    Collector collector(*this, take.limit);
    selection_ = source_->take(take, collector);
    counts_.resize(take.unordered && !counts_.empty() ? names_.size() : 0);
}

HeldSelection::~HeldSelection() {
    if (settled_) {
        return;
    }
    std::vector<plugin::Verdict> verdicts;
    for (std::size_t i = 0; i < names_.size(); ++i) {
        verdicts.push_back({.token = tokens_[i], .partition = names_[i]});
    }
    settle_with(verdicts);
}

void HeldSelection::settle(const ClaimResult& result, bool auto_ack, SteadyTime asked) {
    std::unordered_map<std::string_view, plugin::Verdict> known;
    const bool takes_turns =
        !counts_.empty() || (result.unordered && result.traits && result.traits->keyed);
    for (const auto& state : result.states) {
        if (state.locked && takes_turns) {
            if (state.stalled && selection_.keeps_counts) {
                known[state.partition] = {
                    .partition = state.partition, .until = asked, .stalled = true};
            }
            continue; // it keeps its turn
        }
        plugin::Verdict verdict{.partition = state.partition, .partition_id = state.partition_id};
        verdict.kind = state.kind == CandidateState::Kind::leased ? plugin::VerdictKind::leased
                                                                  : plugin::VerdictKind::empty;
        verdict.until = verdict.kind == plugin::VerdictKind::leased ? asked + state.left : asked;
        verdict.backlog = state.backlog;
        known[state.partition] = verdict;
    }
    for (const auto& partition : result.partitions) {
        plugin::Verdict verdict{.partition = partition.partition,
                                .partition_id = partition.partition_id};
        const bool shared = partition.mode == ClaimedPartition::Mode::shared;
        const bool held = (!auto_ack || partition.lease_left) && !shared;
        verdict.kind = held ? plugin::VerdictKind::took_leased : plugin::VerdictKind::took_acked;
        verdict.drained = partition.drained;
        for (const auto& segment : partition.segments) {
            verdict.frames += segment.take;
        }
        if (held && partition.lease_left) {
            verdict.until = asked + *partition.lease_left;
        } else if (shared) {
            verdict.until = asked;
        }
        auto& state = known[partition.partition];
        verdict.backlog = state.backlog;
        state = verdict;
    }
    std::vector<plugin::Verdict> verdicts;
    for (std::size_t i = 0; i < names_.size(); ++i) {
        plugin::Verdict verdict{.partition = names_[i]}; // not evaluated: requeue
        verdict.until = takes_turns || result.full_for ? asked : SteadyTime{};
        if (const auto found = known.find(names_[i]); found != known.end()) {
            verdict = found->second;
            known.erase(found);
        }
        verdict.token = tokens_[i];
        verdicts.push_back(verdict);
    }
    // The database found the others itself. Those that it took keep their order.
    for (const auto& partition : result.partitions) {
        if (const auto found = known.extract(partition.partition)) {
            verdicts.push_back(found.mapped());
        }
    }
    for (const auto& [name, verdict] : known) {
        verdicts.push_back(verdict);
    }
    settle_with(verdicts);
    std::vector<plugin::Running> running;
    for (const auto& state : result.states) {
        if (state.running) {
            running.push_back(*state.running);
        }
    }
    if (!running.empty()) {
        source_->report_running({{key_, tenant_, queue_}, group_}, running);
    }
}

void HeldSelection::settle_with(std::span<const plugin::Verdict> verdicts) {
    settled_ = true;
    if (!selection_.cookie && names_.empty()) {
        return; // nothing to give back
    }
    source_->settle({{key_, tenant_, queue_}, group_}, std::move(selection_.cookie), verdicts);
}

} // namespace queen::broker
