#include "simulated_broker.hpp"

#include "check.hpp"
#include "model/names.hpp"
#include "model/polling.hpp"
#include "settings/settings.hpp"

#include <algorithm>

namespace queen::conformance {
namespace {

constexpr settings::PopSettings kDefaults;
constexpr Nanoseconds kAuditInterval = polling::audit_interval(kDefaults.starvation_limit);

} // namespace

SimulatedBroker::SimulatedBroker(const Target& source, const QueueRules& rules, bool unordered,
                                 bool guarded, std::int64_t slots)
    : target_(source), key_(queue_key(kDefaultTenant, target_.queue)),
      scope_{{key_, kDefaultTenant, target_.queue}, kQueueModeGroup},
      queue_(clock_, rules, unordered),
      audit_at_(guarded ? now() + kAuditInterval : SteadyTime::max()), host_(load_source()),
      source_(host_->sources().at(0).source), withholds_(source_->withholds_partitions()),
      wants_backlog_(source_->wants_backlog()),
      slots_(rules.limit.running > 0 ? std::min(slots, rules.limit.running) : slots) {}

Host SimulatedBroker::load_source() {
    return load_plugin(
        target_, {.clock = &clock_,
                  .reseed = [this](auto, const auto&, plugin::Ticket ticket,
                                   Nanoseconds window) { reseeds_.emplace_back(ticket, window); },
                  .tick_at = [this](SteadyTime when) { tick_at_ = std::min(tick_at_, when); }});
}

void SimulatedBroker::reload() {
    require(violations().empty(), "contract violations: " + violations());
    source_.reset();
    host_ = load_source();
    source_ = host_->sources().at(0).source;
    reseeds_.clear();
    tick_at_ = now();
}

bool SimulatedBroker::chose_workers() const {
    struct Finder final : plugin::Stats {
        bool found = false;
        void add(std::string_view name, double /*value*/) override {
            found |= name == "chooses_workers";
        }
    } metric;
    source_->stats(metric);
    return metric.found;
}

std::string SimulatedBroker::warnings() const {
    const QueueRules& rules = queue_.rules();
    const bool weighted = !rules.weights.empty() || !rules.operator_weights.empty();
    return (weighted && ignored_weights_ ? "the queue has weights, and the source " +
                                               target_.library.path + " ignores them\n"
                                         : "") +
           host_->warnings();
}

SteadyTime SimulatedBroker::next_event() const {
    if (queue_.waiting() == 0) {
        return SteadyTime::max(); // the ticks of an idle source run late, with the next push
    }
    // The lower bound lets time pass even for a source that is always due.
    return std::max(now() + 100us,
                    std::min({reseeds_.empty() ? tick_at_ : now(), poll_at_, audit_at_,
                              hidden_.empty() ? SteadyTime::max() : hidden_.top().first}));
}

void SimulatedBroker::advance(SteadyTime to) {
    clock_.advance(to - now());
    poll_at_ = SteadyTime::max();
    if (tick_at_ <= to) {
        tick_at_ = SteadyTime::max();
        const SteadyTime next = host_->run_ticks(to);
        tick_at_ = std::min(tick_at_, next);
    }
    run_reseeds();
    for (; !hidden_.empty() && hidden_.top().first <= to; hidden_.pop()) {
        offer(hidden_.top().second);
    }
    if (audit_at_ <= to) {
        overdue_ = queue_.unserved(to - kAuditInterval);
        audited_at_ = to;
        audit_at_ = to + kAuditInterval;
    }
}

void SimulatedBroker::run_reseeds() {
    for (std::size_t left = reseeds_.size(); left > 0; --left) {
        const auto [ticket, window] = reseeds_.front();
        reseeds_.pop_front();
        source_->configured(scope_.queue, {queue_.rules().delay, queue_.rules().window, now(), 0});
        const auto all = queue_.pending(window > 0s ? window + 2min : window);
        std::span rest(all);
        bool wants_more = true;
        do {
            const auto page =
                rest.first(std::min<std::size_t>(rest.size(), polling::kReseedPartitions));
            wants_more = source_->reseed_page(scope_, ticket, page);
            for (const plugin::ReseedRow& row : page) {
                report_priority(queue_.key_of(row.partition));
            }
            rest = rest.subspan(page.size());
        } while (wants_more && !rest.empty());
        source_->reseed_done(scope_, ticket, rest.empty());
    }
}

void SimulatedBroker::push(std::uint32_t key, std::uint8_t priority) {
    queue_.push(key, priority);
    const plugin::Mark mark = queue_.mark_of(key);
    source_->mark(scope_.queue, {}, plugin::Origin::push, {&mark, 1});
    report_priority(key);
}

void SimulatedBroker::offer(std::uint32_t key) {
    const plugin::Mark mark = queue_.mark_of(key);
    source_->learn(scope_.queue, mark.partition, mark.partition_id);
    if (wants_backlog_) {
        source_->mark(scope_.queue, scope_.group, plugin::Origin::transaction, {&mark, 1});
    }
    source_->released(scope_.queue, scope_.group, mark.partition_id, false);
    report_priority(key);
}

void SimulatedBroker::report_priority(std::uint32_t key) {
    if (const int priority = queue_.priority_of(key); priority > 0) {
        const plugin::Mark mark = queue_.mark_of(key);
        const plugin::WaitingPriority waiting{mark.partition, mark.partition_id, priority};
        source_->prioritized(scope_.queue, scope_.group, {&waiting, 1});
    }
}

void SimulatedBroker::ack(const Job& job, std::optional<Nanoseconds> duration,
                          std::optional<Nanoseconds> retry_after) {
    const bool freed =
        queue_.finish(job, retry_after ? std::optional(now() + *retry_after) : std::nullopt);
    const Uuid id = queue_.mark_of(job.key).partition_id;
    if (wants_backlog_) {
        const plugin::Running change{.partition_id = id,
                                     .finished = 1,
                                     .duration = duration,
                                     .leased_for = now() - job.claimed};
        source_->report_running(scope_, {&change, 1});
    }
    if (freed && (queue_.unordered() || retry_after)) {
        offer(job.key);
    } else if (freed || queue_.unordered()) {
        source_->released(scope_.queue, scope_.group, id, true);
    }
}

std::vector<SimulatedBroker::Job>
SimulatedBroker::pop(std::string_view consumer, std::int64_t batch, std::int64_t partitions) {
    if (queue_.limiter().room(now()) <= 0) {
        if (const SteadyTime due = queue_.limiter().next_start(); due > now()) {
            poll_at_ = std::min(poll_at_, due);
        }
        return {};
    }
    std::vector<Job> jobs = pop_overdue(false, batch, partitions);
    if (jobs.empty() && source_->peek(scope_).state != plugin::ReadyState::nothing) {
        jobs = pop_offered(consumer, batch, partitions);
        owed_starts_ = std::max<std::int64_t>(owed_starts_ - std::ssize(jobs), 0);
        delivered_at_ = jobs.empty() ? delivered_at_ : now();
    }
    if (jobs.empty()) {
        jobs = pop_overdue(true, batch, partitions);
    }
    if (jobs.empty() && queue_.waiting() > 0) {
        const plugin::Readiness ready = source_->peek(scope_);
        poll_at_ = std::min({poll_at_, now() + kDefaults.backoff_max,
                             ready.state == plugin::ReadyState::ready ? now() + polling::kRetryPause
                                                                      : ready.next_due});
    }
    return jobs;
}

std::vector<SimulatedBroker::Job> SimulatedBroker::pop_overdue(bool source_idle, std::int64_t batch,
                                                               std::int64_t partitions) {
    const bool one_in_eight = !source_idle && (queue_.rules().keyed || queue_.rules().limited());
    const std::int64_t most = std::min({batch, partitions, queue_.limiter().room(now())});
    const bool may_release = now() >= next_release_;
    Offers offers;
    for (;
         !overdue_.empty() && (source_idle || owed_starts_ == 0) && std::ssize(offers.list) < most;
         overdue_.pop_back()) {
        const std::string_view name = queue_.mark_of(overdue_.back()).partition;
        const SteadyTime served = queue_.served_at(overdue_.back());
        const SteadyTime until =
            withholds_ ? source_->withheld_until(scope_, name) : SteadyTime::min();
        const bool excused = until > now() - kAuditInterval &&
                             now() - std::max(served, delivered_at_) < kDefaults.withhold_limit;
        if (served < audited_at_ && !excused && (until <= now() || may_release)) {
            offers.add_counted(name, 0, 1);
            next_release_ = until > now() ? now() + kDefaults.withhold_limit : next_release_;
        }
    }
    if (offers.list.empty()) {
        return {};
    }
    auto claim = queue_.claim(offers, one_in_eight ? std::ssize(offers.list) : batch, partitions);
    announce(claim);
    owed_starts_ = one_in_eight ? 7 * std::ssize(claim.jobs) : 1;
    return std::move(claim.jobs);
}

std::vector<SimulatedBroker::Job> SimulatedBroker::pop_offered(std::string_view consumer,
                                                               std::int64_t batch,
                                                               std::int64_t partitions) {
    using plugin::Pick;
    const QueueRules& rules = queue_.rules();
    plugin::Take take{.scope = scope_,
                      .partitions = static_cast<std::uint32_t>(
                          rules.keyed ? std::min(partitions, batch) : partitions),
                      .messages = rules.keyed ? UINT64_MAX : static_cast<std::uint64_t>(batch),
                      .consumer = consumer,
                      .batch = static_cast<std::uint64_t>(batch),
                      .unordered = queue_.unordered(),
                      .keyed = rules.keyed,
                      .rated = rules.limit.rate.count > 0};
    if (rules.keyed && wants_backlog_) {
        take.keys = this;
        take.slots = static_cast<std::uint64_t>(slots_);
        take.weights_version = weights_.version();
    }
    for (; take.round < polling::kMaxRounds; ++take.round) {
        const std::uint64_t usual = (rules.keyed ? 2U : 8U) * take.partitions;
        take.limit = take.round > 0
                         ? polling::kMaxCandidates
                         : std::clamp(usual, polling::kMinCandidates, polling::kMaxCandidates);
        offers_.list.clear();
        offers_.counted = false;
        plugin::Selection selection = source_->take(take, offers_);
        ignored_weights_ |= !selection.uses_weights && !selection.paused && !offers_.list.empty();
        offers_.by_priority = !(selection.overrides_priorities && offers_.counted);
        const bool must_settle = selection.cookie || !offers_.list.empty();
        const bool scans = selection.pick == Pick::scan || (selection.loading && reseeds_.empty());
        if (scans) {
            offers_ = queue_.scan(take.partitions);
        }
        const auto most = selection.max_messages > 0 && !scans
                              ? std::min(selection.max_messages, take.batch)
                              : take.batch;
        auto claim = queue_.claim(offers_, static_cast<std::int64_t>(most), take.partitions,
                                  selection.holds_window);
        announce(claim);
        if (scans) {
            claim.reduce_to_scan();
        }
        if (must_settle) {
            source_->settle(scope_, std::move(selection.cookie), claim.verdicts);
        }
        if (wants_backlog_ && !claim.running.empty()) {
            source_->report_running(scope_, claim.running);
        }
        for (const plugin::Verdict& verdict : claim.verdicts) {
            if (verdict.frames > 0) {
                source_->learn(scope_.queue, verdict.partition, verdict.partition_id);
            }
        }
        if (!claim.jobs.empty() || selection.pick != Pick::names) {
            return std::move(claim.jobs);
        }
    }
    return {};
}

/// What follows every claim, before its verdicts.
void SimulatedBroker::announce(const SimulatedQueue::Claim& claim) {
    source_->configured(scope_.queue, {queue_.rules().delay, queue_.rules().window, now()});
    if (!claim.priorities.empty()) {
        source_->prioritized(scope_.queue, scope_.group, claim.priorities);
    }
    for (const Timed& key : claim.hidden) {
        hidden_.push(key);
    }
}

} // namespace queen::conformance
