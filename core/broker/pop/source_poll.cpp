// Polls a whole queue: asks its CandidateSource for partitions, claims among them, and reports the
// verdicts to the source.
#include "broker/candidates/counted_source.hpp"
#include "broker/candidates/selection.hpp"
#include "broker/pop/poll.hpp"

#include <algorithm>
#include <limits>

namespace queen::broker {
namespace {

using plugin::ReadyState;

/// How often one poll asks the source while its candidates turn out to be empty.
constexpr std::uint32_t kMaxRounds = 4;
constexpr std::uint64_t kMinCandidates = 16;
constexpr std::uint64_t kMaxCandidates = 256;
/// The pause after an empty poll when the source offers more. It bounds the cost of a source whose
/// candidates never hold anything.
constexpr std::chrono::milliseconds kRetryPause{10};
/// A source's wait for windowBuffer counts only if the setting was read this recently.
constexpr std::chrono::seconds kMaxSettingsAge{30};
/// How often a pop asks a source that is loading, unless the source wakes it first.
constexpr std::chrono::milliseconds kLoadingPause{20};

class SourcePoll final : public Poll {
public:
    SourcePoll(std::shared_ptr<PopState> state, End end, bool known_pending)
        : Poll(std::move(state), std::move(end)), known_pending_(known_pending) {}

private:
    void run(bool) override {
        const auto registered = context_.seeded.conflates(state_->key, request_.group);
        conflates_ = registered.value_or(request_.conflation.value_or(false));
        if (registered || known_pending_) {
            serve();
        } else {
            register_group();
        }
    }

    /// The group's cursors must exist before the source reads its backlog.
    void register_group() {
        context_.activity->pop.first_contacts.add();
        source_is_new_ = true;
        choose_size({}, conflates_);
        auto args = claim_args();
        args.scan = PopArgs::Scan::queues;
        context_.store.pop_wildcard(store_deadline(), std::move(args),
                                    on_claim([this](PopResult& result) {
                                        record(result, plugin::Pick::scan);
                                        known_pending_ = !result.pending_queues.empty();
                                        if (known_pending_) {
                                            serve();
                                        } else {
                                            end_empty();
                                        }
                                    }));
    }

    void serve() {
        const auto ready = source_->peek(scope());
        const bool idle = ready.state == ReadyState::nothing ||
                          (state_->watch && state_->watch->source_found_nothing());
        source_is_new_ |= ready.state == ReadyState::cold;
        choose_size(ready, conflates_);
        auto overdue =
            state_->watch && overdue_round_++ < kMaxRounds
                ? state_->watch->take_overdue(static_cast<std::size_t>(size_.partitions), idle)
                : std::vector<std::string>{};
        if (overdue.empty()) {
            ask_source(ready);
        } else {
            claim_overdue(std::move(overdue), idle);
        }
    }

    void claim_overdue(std::vector<std::string> partitions, bool source_idle) {
        auto done = on_claim([this, source_idle](PopResult& result) {
            record(result, plugin::Pick::names);
            if (result.partitions.empty()) {
                serve();
                return;
            }
            serving_->counted.count_starved(result.partitions.size());
            context_.guard.served(*state_->watch, serving_->name, source_idle);
            deliver(result, true);
        });
        context_.store.pop_list(store_deadline(), claim_args(), std::move(partitions),
                                std::move(done));
    }

    void ask_source(const plugin::Readiness& ready) {
        switch (ready.state) {
        case ReadyState::ready:
            select_when_full(conflates_ ? ready.partitions : ready.messages);
            break;
        case ReadyState::cold:
            select();
            break;
        case ReadyState::ask_store:
            if (known_pending_ || state_->fill.waits()) { // or an earlier poll found messages
                select_when_full(0);
            } else {
                probed_ = true;
                serving_->count_probe();
                if_pending([this] { select_when_full(0); });
            }
            break;
        case ReadyState::nothing:
            state_->fill.end(context_.clock.now());
            source_exhausted(ready);
            break;
        }
    }

    /// @param ready messages that the source knows of; 0 if it does not count them
    void select_when_full(std::uint64_t ready) {
        if (known_pending_ ||
            !hold_for_fuller_batch(ready > 0 ? std::optional(ready) : std::nullopt)) {
            select();
        }
    }

    void select() {
        const auto partitions = static_cast<std::uint32_t>(size_.partitions);
        selection_.emplace(
            source_,
            plugin::Take{
                .scope = scope(),
                .round = round_,
                .partitions = partitions,
                // A conflating group takes one message per partition, so only the partitions count.
                .messages = conflates_ ? std::numeric_limits<std::uint64_t>::max()
                                       : static_cast<std::uint64_t>(size_.batch),
                // Later rounds ask for more, so that many stale candidates do not hide a good one.
                .limit = round_ > 0 ? kMaxCandidates
                                    : std::clamp(std::uint64_t{8} * partitions, kMinCandidates,
                                                 kMaxCandidates)});
        if (selection_->pick() == plugin::Pick::scan) {
            scan();
        } else if (selection_->loading()) {
            selection_.reset();
            wait_for_source();
        } else if (selection_->pick() == plugin::Pick::none || selection_->names().empty()) {
            selection_.reset();
            note_selection(false);
            source_exhausted(source_->peek(scope()));
        } else {
            auto args = claim_args(source_waited_for_window());
            args.backlog = source_->wants_backlog();
            context_.store.pop_list(store_deadline(), std::move(args), selection_->names(),
                                    on_claim([this](PopResult& result) { claimed(result); }));
        }
    }

    void wait_for_source() {
        const auto now = context_.clock.now();
        if (!state_->loading_until) {
            state_->loading_until = std::min(now + plugin::kMaxLoadingWait, state_->deadline);
        }
        if (now < *state_->loading_until) {
            end({.hold_until = now + kLoadingPause});
        } else {
            scan();
        }
    }

    void claimed(PopResult& result) {
        record(result, plugin::Pick::names);
        if (!result.partitions.empty() && known_pending_ && source_is_new_ &&
            !reached_a_limit(result)) {
            fill_by_scan(result);
        } else if (!result.partitions.empty()) {
            deliver(result, more_is_ready(true));
        } else if (++round_ < kMaxRounds) {
            select();
        } else if (request_.wait && !source_distrusted()) {
            end_empty();
        } else {
            source_exhausted(source_->peek(scope()));
        }
    }

    /// A source that is new to the group may know only a part of its backlog.
    void fill_by_scan(PopResult& result) {
        add_to_batch(result);
        if (batch_is_full()) {
            end({.took = true, .more = true});
        } else {
            scan();
        }
    }

    /// Lets the database find the candidates.
    void scan(PopArgs::Scan extent = PopArgs::Scan::full) {
        auto args = claim_args();
        args.scan = extent;
        if (known_pending_) {
            args.sub_mode = "none"; // a queue or group that was deleted meanwhile stays deleted
        }
        context_.store.pop_wildcard(store_deadline(), std::move(args),
                                    on_claim([this](PopResult& result) { scanned(result); }));
    }

    void scanned(PopResult& result) {
        const bool source_asked = selection_.has_value();
        record(result, plugin::Pick::scan);
        if (result.partitions.empty()) {
            end_empty();
            return;
        }
        if (!source_asked) { // the source did not know of these messages, and there may be more
            context_.probe.found(pending_query(request_));
        }
        deliver(result, more_is_ready(reached_a_limit(result)));
    }

    /// Without a mesh, the source learns of a push to another broker only at its next reseed. A pop
    /// that does not wait therefore asks the database now and then.
    void source_exhausted(const plugin::Readiness& ready) {
        if (known_pending_) {
            scan();
        } else if (source_distrusted()) {
            scan_if_pending(PopArgs::Scan::full);
        } else if (!request_.wait &&
                   context_.probe.due(pending_query(request_), context_.options.probe_interval)) {
            scan_if_pending(PopArgs::Scan::recent);
        } else {
            end({.next_due = ready.next_due, .source_idle = ready.state == ReadyState::nothing});
        }
    }

    void scan_if_pending(PopArgs::Scan extent) {
        if (probed_) {
            scan(extent);
        } else {
            serving_->count_probe();
            if_pending([this, extent] { scan(extent); }, extent == PopArgs::Scan::recent);
        }
    }

    void end_empty() {
        const auto ready = source_->peek(scope());
        end({.next_due = ready.state == ReadyState::ready ? context_.clock.now() + kRetryPause
                                                          : ready.next_due});
    }

    /// Reports the verdicts to the source, and notes whether the group is registered.
    void record(const PopResult& result, plugin::Pick pick) {
        serving_->count_claim(pick, result, context_.clock.now() - claimed_at_);
        if (selection_) {
            note_selection(!result.partitions.empty() || round_ + 1 < kMaxRounds);
            selection_->settle(result, request_.auto_ack, claimed_at_);
            selection_.reset();
        }
        if (result.seeded) {
            context_.seeded.add(state_->key, request_.group, result.conflates);
            conflates_ = result.conflates;
        } else {
            context_.seeded.forget(state_->key, request_.group);
        }
    }

    /// @param useful false once a poll gives up on the source
    void note_selection(bool useful) const {
        if (state_->watch) {
            state_->watch->note_selection(useful);
        }
    }

    bool source_distrusted() const { return state_->watch && state_->watch->source_distrusted(); }

    /// @param guess the result if the source does not know
    bool more_is_ready(bool guess) const {
        const auto state = source_->peek(scope()).state;
        return state == ReadyState::ready || (state != ReadyState::nothing && guess);
    }

    /// A scan that reached none of its limits has seen everything that was pending.
    bool reached_a_limit(const PopResult& result) const {
        std::int64_t messages = 0;
        for (const auto& partition : result.partitions) {
            for (const auto& segment : partition.segments) {
                messages += segment.take;
            }
        }
        return messages >= size_.batch || std::ssize(result.partitions) >= size_.partitions ||
               !std::ranges::all_of(result.partitions, &PoppedPartition::drained);
    }

    /// The database applies windowBuffer itself, unless the source has held these candidates back
    /// for exactly the queue's window.
    bool source_waited_for_window() const {
        const auto config =
            context_.configs.known(state_->key, context_.clock.now(), kMaxSettingsAge);
        return config && config->visible.window > Nanoseconds{0} &&
               selection_->window_held() == config->visible.window;
    }

    const ServingPtr serving_ = context_.sources.serving(scope());
    const SourcePtr& source_ = serving_->source;
    std::optional<HeldSelection> selection_; ///< requeues its candidates if the claim fails
    std::uint32_t round_ = 0;
    std::uint32_t overdue_round_ = 0;
    bool conflates_ = false;
    bool probed_ = false;
    bool source_is_new_ = false; ///< to the group
    bool known_pending_; ///< the database has just found messages, whatever the source reports
};

} // namespace

std::shared_ptr<Poll> make_source_poll(std::shared_ptr<PopState> state, Poll::End end) {
    return std::make_shared<SourcePoll>(std::move(state), std::move(end), false);
}

std::shared_ptr<Poll> make_pending_queue_poll(std::shared_ptr<PopState> state, Poll::End end) {
    return std::make_shared<SourcePoll>(std::move(state), std::move(end), true);
}

} // namespace queen::broker
