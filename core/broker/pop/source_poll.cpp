// Polls a whole queue: asks its CandidateSource for partitions, claims among them, and reports the
// verdicts to the source.
#include "broker/candidates/counted_source.hpp"
#include "broker/candidates/selection.hpp"
#include "broker/pop/gathering_poll.hpp"
#include "model/polling.hpp"

#include <algorithm>
#include <limits>

namespace queen::broker {
namespace {

using plugin::Pick;
using plugin::ReadyState;

/// A source's wait for windowBuffer counts only if the setting was read this recently.
constexpr std::chrono::seconds kMaxSettingsAge{30};

class SourcePoll final : Poll {
public:
    SourcePoll(PopState& state, bool known_pending) : Poll(state), known_pending_(known_pending) {
        choose_source();
    }

    Polled run() {
        if (const auto parked = wait_for_room()) {
            co_return *parked;
        }
        const auto registered = context.seeded.conflates(pop.key, request.group);
        conflates_ = registered.value_or(request.conflation.value_or(false));
        if (!registered) {
            QUEEN_TRY(const ClaimResult joined, register_group());
            if (joined.traits &&
                std::exchange(traits_, *joined.traits).keyed != joined.traits->keyed) {
                choose_source();
            }
            known_pending_ = !joined.pending_queues.empty();
            if (!known_pending_) {
                const auto hold =
                    !joined.registered && joined.has_queue ? hold_while_loading() : std::nullopt;
                if (hold) {
                    co_return *hold;
                }
                co_return co_await nothing_taken();
            }
        }
        co_return co_await poll_source();
    }

    /// An ack would peek at the source, and must not wait for an isolated one.
    void finish() const {
        const bool may_peek = !traits_.unordered && !is_isolated();
        gathering_.finish(may_peek ? serving_->source : nullptr);
    }

private:
    using Turn = GroupWatch::Turn;
    using Cause = StarvationGuard::Cause;
    using Event = metrics::QueueEvent::Kind;

    Polled poll_source() {
        plugin::Readiness ready = co_await peek_and_choose_size();
        for (std::uint32_t round = 0; round < polling::kMaxRounds && pop.watch; ++round) {
            const bool idle =
                ready.state == ReadyState::nothing || pop.watch->source_found_nothing();
            auto overdue = take_overdue(idle);
            if (overdue.empty()) {
                break;
            }
            const Cause cause = cause_of(overdue, idle);
            const bool overlooked = has_overlooked(overdue, ready);
            QUEEN_TRY(auto result, claim_overdue(std::move(overdue), idle));
            if (result.partitions.empty() && result.full_for) {
                co_return co_await nothing_taken();
            }
            if (!result.partitions.empty()) {
                serving_->counted.count_starved(result.partitions.size());
                context.guard.served(*pop.watch, serving_->name, cause);
                if (overlooked) {
                    pop.watch->note_overlooked();
                }
                report_if_stuck();
                co_return deliver(result, true);
            }
            ready = co_await peek_and_choose_size();
        }

        if (ready.state == ReadyState::nothing) {
            pop.fill.end(context.clock.now());
            co_return co_await without_candidates(ready);
        }
        // A pop that waits for a fuller batch has already found messages.
        if (ready.state == ReadyState::ask_store && !known_pending_ && !pop.fill.waits()) {
            probed_ = true;
            QUEEN_TRY(const bool pending, probe(false));
            if (!pending) {
                co_return PollOutcome();
            }
        }
        if (ready.state != ReadyState::cold && !known_pending_) {
            if (const auto hold =
                    gathering_.hold(messages_in(ready), ready.partitions, may_gather(ready))) {
                co_return *hold;
            }
        }
        if (traits_.keyed && source_->wants_backlog()) {
            const bool contended = ready.partitions > 1;
            auto queue = co_await context.keyed_queues.get(request, contended, deadline());
            keys_.emplace(std::move(queue));
        }
        co_return co_await claim_candidates();
    }

    /// A hold would leave a part of a limit unused. In a split, it would count against one arm.
    bool may_gather(const plugin::Readiness& ready) const {
        return !traits_.limited && !withholds_ && !serving_->is_compared() &&
               std::cmp_less_equal(ready.partitions, size.partitions);
    }

    bool is_isolated() const { return serving_->counted.health() != nullptr; }

    void choose_source() {
        use(context.sources.serving(scope(), traits_.keyed));
        report_failure(*serving_);
        if (serving_->other_arm) {
            report_failure(*serving_->other_arm);
        }
    }

    void use(ServingPtr serving) {
        serving_ = std::move(serving);
        source_ = serving_->source.get();
        withholds_ = source_->withholds_partitions();
    }

    /// Turns to another source if the selection shows that this one is dead, late or paused.
    bool use_stand_in() {
        const bool has_failed =
            selection_->paused() ||
            (selection_->pick() == Pick::scan && serving_->state() != SourceHealth::State::running);
        ServingPtr other =
            has_failed ? context.sources.stand_in(*serving_, traits_.keyed) : nullptr;
        if (!other) {
            return false;
        }
        selection_.reset();
        keys_.reset();
        use(std::move(other));
        stands_in_ = true;
        source_was_cold_ = false;
        round_ = 0;
        return true;
    }

    /// Precedes every call that has a result, because an isolated source makes its caller wait.
    Task<> reach_source() {
        if (SourceHealth* health = serving_->counted.health()) {
            const SteadyTime since = context.clock.now();
            co_await context.source_threads.enter(serving_->name);
            if (context.clock.now() - since > health->timeout()) {
                health->set_late();
            }
        }
    }

    void report(Event kind, const std::string& source, const std::string& detail = {}) const {
        context.activity->events.add({request.tenant, request.queue, kind, source, detail});
    }

    void report_failure(const Serving& serving) const {
        const SourceHealth* health = serving.counted.health();
        if (const auto failure = health != nullptr ? health->recent_failure() : std::nullopt) {
            report(failure->is_death ? Event::source_crashed : Event::source_late, serving.name,
                   "it " + failure->text);
        }
    }

    /// Whether the source has failed to offer these partitions. Slow consumers also leave some
    /// overdue, but the source then has candidates.
    bool has_overlooked(const std::vector<GroupWatch::Overdue>& overdue,
                        const plugin::Readiness& ready) const {
        return (ready.state == ReadyState::nothing || pop.watch->source_failed_recently()) &&
               serving_->state() == SourceHealth::State::running &&
               std::ranges::none_of(overdue, &GroupWatch::Overdue::withheld);
    }

    /// Follows each delivery that has bypassed the source.
    void report_if_stuck() const {
        if (pop.watch && pop.watch->source_is_stuck()) {
            report(Event::source_stuck, serving_->name);
        }
    }

    ClaimTerms scan_terms() const {
        ClaimTerms wanted = terms();
        if (known_pending_) { // a queue or group that was deleted meanwhile stays deleted
            wanted.subscription_mode = "none";
        }
        return wanted;
    }

    /// The group's cursors must exist before the source reads its backlog. The result also has the
    /// queue's traits, on which the choice of the source depends.
    Task<Result<ClaimResult>> register_group() {
        context.activity->pop.first_contacts.add();
        group_is_new_ = !known_pending_; // a discovery has registered the group before
        choose_size({}, conflates_);
        QUEEN_TRY(auto result, claim_by_scan(scan_terms(), Scan::queues));
        record(result, Pick::scan);
        co_return result;
    }

    /// Asks the source for candidates and claims among them, until a claim takes something.
    Polled claim_candidates() {
        for (; round_ < polling::kMaxRounds; ++round_) {
            co_await reach_source();
            select();
            if (use_stand_in()) {
                co_return co_await poll_source();
            }
            if (keys_ && keys_->has_recounts()) {
                co_await keys_->report_recounts(context.database, *source_, scope(), deadline());
            }
            if (selection_->pick() == Pick::scan) {
                co_return co_await scan(Scan::full);
            }
            if (selection_->loading()) {
                selection_.reset();
                co_return co_await wait_for_source();
            }
            if (selection_->pick() == Pick::none || selection_->names().empty()) {
                selection_.reset();
                note_selection(false);
                co_return co_await without_candidates(co_await peek());
            }
            context.shared.offered(scope(), selection_->names(), !selection_->counts().empty());
            QUEEN_TRY(auto result,
                      claim_among(selection_->names(), selected_terms(), selected_counts()));
            record(result, Pick::names);
            if (result.partitions.empty() && result.full_for) {
                co_return co_await nothing_taken();
            }
            if (result.partitions.empty()) {
                continue;
            }
            if (result.full_for || withholds_) { // the next pop finds out when it has to wake
                co_return deliver(result, true);
            }
            if (!known_pending_ || !(group_is_new_ || source_was_cold_) ||
                reached_a_limit(result)) {
                co_return deliver(result, more_is_ready(true));
            }
            // A source that is new to the group may know only a part of its backlog.
            const PollOutcome partial = deliver(result, true);
            if (batch_is_full()) {
                co_return partial;
            }
            co_return co_await scan(Scan::full);
        }
        if (request.wait && !source_distrusted()) {
            co_return co_await nothing_taken();
        }
        co_return co_await without_candidates(co_await peek());
    }

    void select() {
        plugin::Take wanted = take();
        if (keys_) {
            keys_->add_to(wanted);
        }
        selection_.emplace(serving_->source, wanted);
        if (selection_->paused()) {
            report(Event::source_paused, serving_->name);
        }
    }

    Polled wait_for_source() {
        if (const auto hold = hold_while_loading()) {
            co_return *hold;
        }
        if (withholds_ && !source_distrusted()) { // the source wakes the pop once it has loaded
            co_return PollOutcome();
        }
        co_return co_await scan(Scan::full);
    }

    /// Lets the database find the candidates.
    Polled scan(Scan extent) {
        QUEEN_TRY(auto result, claim_by_scan(scan_terms(), extent));
        const bool source_asked = selection_.has_value();
        record(result, Pick::scan);
        if (result.partitions.empty()) {
            co_return co_await nothing_taken();
        }
        if (!source_asked) { // the source did not know of these messages, and there may be more
            context.probe.found(request);
            report_if_stuck();
        }
        co_return deliver(result, more_is_ready(reached_a_limit(result)));
    }

    /// Without ordering, the source's candidates may only be out with other pops, and can be
    /// shared.
    ///
    /// Without a mesh, the source learns of a push to another broker only at its next reseed. A pop
    /// that does not wait therefore asks the database now and then.
    ///
    /// Either would deliver partitions that a source withholds, so neither applies to such a
    /// source.
    Polled without_candidates(plugin::Readiness ready) {
        const PollOutcome empty{.next_due = ready.next_due,
                                .source_idle = ready.state == ReadyState::nothing};
        if (withholds_ && !source_distrusted()) {
            if (ready.next_due != SteadyTime::max()) {
                context.activity->events.add({request.tenant, request.queue, Event::throttled,
                                              request.group, serving_->name});
            }
            co_return empty;
        }
        if (const auto open = context.shared.open(scope());
            !open.empty() && !gathering_.has_caught_up()) {
            QUEEN_TRY(auto result, claim_among(open, terms()));
            record(result, Pick::names);
            if (!result.partitions.empty()) {
                co_return deliver(result, reached_a_limit(result));
            }
        }
        if (const auto parked = wait_for_room()) {
            co_return *parked;
        }
        const bool suspect = known_pending_ || source_distrusted();
        if (!suspect &&
            (request.wait || !context.probe.due(request, context.options.probe_interval))) {
            co_return empty;
        }
        if (!known_pending_ && !probed_) {
            QUEEN_TRY(const bool pending, probe(!suspect));
            if (!pending) {
                co_return PollOutcome();
            }
        }
        co_return co_await scan(suspect ? Scan::full : Scan::recent);
    }

    static Cause cause_of(const std::vector<GroupWatch::Overdue>& overdue, bool source_idle) {
        return std::ranges::all_of(overdue, &GroupWatch::Overdue::withheld) ? Cause::withhold_limit
               : source_idle                                                ? Cause::source_idle
                                                                            : Cause::source_busy;
    }

    Turn overdue_turn(bool source_idle) const {
        return source_idle                        ? Turn::every_pop
               : traits_.keyed || traits_.limited ? Turn::one_start_in_eight
                                                  : Turn::every_other_pop;
    }

    Task<Result<ClaimResult>> claim_overdue(std::vector<GroupWatch::Overdue> overdue,
                                            bool source_idle) {
        std::vector<std::string> names;
        std::ranges::transform(overdue, std::back_inserter(names), &GroupWatch::Overdue::name);
        ClaimTerms wanted = terms();
        std::vector<std::int32_t> counts;
        if (overdue_turn(source_idle) == Turn::one_start_in_eight) {
            wanted.messages = std::min(wanted.messages, static_cast<std::int32_t>(names.size()));
            counts.assign(names.size(), 1);
        }
        const ClaimCounts each{counts, !counts.empty()};
        QUEEN_TRY(auto result, claim_among(names, std::move(wanted), each));
        record(result, Pick::names, std::move(overdue));
        co_return result;
    }

    std::vector<GroupWatch::Overdue> take_overdue(bool source_idle) const {
        return pop.watch->take_overdue(
            static_cast<std::size_t>(size.partitions), overdue_turn(source_idle), context.clock,
            [this](std::string_view partition) {
                return withholds_ ? source_->withheld_until(scope(), partition) : SteadyTime::min();
            });
    }

    ClaimCounts selected_counts() const {
        const OnStall kept = round_ == 0 ? OnStall::report : OnStall::wait;
        return {selection_->counts(), selection_->overrides_priorities(),
                selection_->keeps_counts() ? kept : OnStall::deal};
    }

    ClaimTerms selected_terms() const {
        ClaimTerms selected = terms();
        selected.skip_window = source_waited_for_window();
        selected.wants_load = source_->wants_backlog();
        if (const auto limit = selection_->max_messages();
            limit > 0 && std::cmp_less(limit, selected.messages)) {
            selected.messages = static_cast<std::int32_t>(limit);
        }
        return selected;
    }

    Task<Result<bool>> probe(bool recent_only) const {
        serving_->count_probe(scope());
        return context.probe.pending(request, recent_only);
    }

    Task<plugin::Readiness> peek() {
        co_await reach_source();
        co_return source_->peek(scope());
    }

    Task<plugin::Readiness> peek_and_choose_size() {
        const auto ready = co_await peek();
        source_was_cold_ |= ready.state == ReadyState::cold;
        choose_size(ready, conflates_ || traits_.keyed);
        co_return ready;
    }

    /// The size of the batch that is ready, if the source counts it.
    std::optional<std::uint64_t> messages_in(const plugin::Readiness& ready) const {
        const std::uint64_t count = conflates_ ? ready.partitions : ready.messages;
        return ready.state == ReadyState::ready && count > 0 ? std::optional(count) : std::nullopt;
    }

    plugin::Take take() const {
        const bool spreads = traits_.keyed;
        const auto partitions = static_cast<std::uint32_t>(
            spreads ? std::min(size.partitions, size.batch) : size.partitions);
        const std::uint64_t usual =
            std::max(std::uint64_t{spreads ? 2U : 8U} * partitions, polling::kMinCandidates);
        return {.scope = scope(),
                .round = round_,
                .partitions = partitions,
                // A conflating group or a spread pop may take one message per partition, so only
                // the partitions count.
                .messages = conflates_ || spreads ? std::numeric_limits<std::uint64_t>::max()
                                                  : static_cast<std::uint64_t>(size.batch),
                // Later rounds ask for more, so that many stale candidates do not hide a good one.
                .limit =
                    round_ > 0 ? polling::kMaxCandidates : std::min(usual, polling::kMaxCandidates),
                .consumer = request.consumer_id,
                .batch = static_cast<std::uint64_t>(size.batch),
                .unordered = traits_.unordered && !conflates_,
                .keyed = traits_.keyed,
                .rated = traits_.rated,
                .labels = {request.consumer_labels}};
    }

    Polled nothing_taken() {
        if (const auto parked = wait_for_room()) {
            co_return *parked;
        }
        const auto ready = co_await peek();
        co_return PollOutcome{.next_due = ready.state == ReadyState::ready
                                              ? context.clock.now() + polling::kRetryPause
                                              : ready.next_due};
    }

    /// Reports the verdicts to the source, and notes whether the group is registered.
    void record(const ClaimResult& result, Pick pick,
                std::vector<GroupWatch::Overdue> overdue = {}) {
        serving_->count_claim(scope(), pick, result, context.clock.now() - claimed_at);
        if (pop.watch) {
            pop.watch->note_claim(result, std::move(overdue));
        }
        if (selection_ && result.traits && result.traits->weighted &&
            result.traits->keyed == traits_.keyed && !selection_->uses_weights() &&
            !selection_->paused() && !stands_in_) {
            report(Event::weights_ignored, serving_->name);
        }
        if (selection_ && pop.watch && !result.partitions.empty()) {
            pop.watch->note_delivery(context.clock.now());
        }
        if (selection_) {
            note_selection(!result.partitions.empty() || result.full_for ||
                           round_ + 1 < polling::kMaxRounds);
            selection_->settle(result, request.auto_ack, claimed_at);
            selection_.reset();
        }
        if (result.registered) {
            context.seeded.add(pop.key, request.group, result.conflates);
            conflates_ = result.conflates;
        } else {
            context.seeded.forget(pop.key, request.group);
        }
    }

    /// @param useful false once a poll gives up on the source
    void note_selection(bool useful) const {
        if (pop.watch) {
            pop.watch->note_selection(useful);
        }
    }

    /// A source that withholds is often idle on purpose, so it is trusted while it delivers at all.
    bool source_distrusted() const {
        return pop.watch && pop.watch->source_distrusted() &&
               !(withholds_ && pop.watch->source_delivers());
    }

    /// A delivery does not wait for an isolated source. The pop that it wakes asks that instead.
    /// @param guess the result if the source does not know
    bool more_is_ready(bool guess) const {
        if (is_isolated()) {
            return true;
        }
        const auto state = source_->peek(scope()).state;
        return state == ReadyState::ready || (state != ReadyState::nothing && guess);
    }

    /// A scan that reached none of its limits has seen everything that was pending.
    bool reached_a_limit(const ClaimResult& result) const {
        std::size_t messages = 0;
        for (const auto& partition : result.partitions) {
            messages += partition.messages();
        }
        return std::cmp_greater_equal(messages, size.batch) ||
               std::ssize(result.partitions) >= size.partitions ||
               !std::ranges::all_of(result.partitions, &ClaimedPartition::drained);
    }

    /// The database applies windowBuffer itself, unless the source has held these candidates back
    /// for exactly the queue's window.
    bool source_waited_for_window() const {
        const auto config = context.configs.known(pop.key, context.clock.now(), kMaxSettingsAge);
        return config && config->visible.window > Nanoseconds{0} &&
               selection_->window_held() == config->visible.window;
    }

    QueueTraits traits_ = context.configs.traits(pop.key);
    GatheringPoll gathering_{*this};
    ServingPtr serving_;
    plugin::CandidateSource* source_ = nullptr;
    bool withholds_ = false;
    std::optional<HeldSelection> selection_; ///< requeues its candidates if the claim fails
    std::optional<PollKeys> keys_;
    std::uint32_t round_ = 0;
    bool conflates_ = false;
    bool probed_ = false;
    bool group_is_new_ = false;
    bool source_was_cold_ = false;
    bool stands_in_ = false; ///< `serving_` serves in place of the queue's own source
    bool known_pending_;     ///< the database has just found messages, whatever the source reports
};

} // namespace

Polled poll_queue(PopState& pop, bool known_pending) {
    SourcePoll poll(pop, known_pending);
    auto outcome = co_await poll.run();
    poll.finish();
    co_return outcome;
}

} // namespace queen::broker
