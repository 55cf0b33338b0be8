#include "broker/pop/poll.hpp"

#include "base/json.hpp"
#include "model/names.hpp"
#include "model/segment.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

/// A pop may wait this long for a connection whatever its timeout. Otherwise a short timeout could
/// never claim on a busy broker.
constexpr std::chrono::seconds kMinStoreWait{1};
constexpr std::chrono::seconds kWarningInterval{1};

} // namespace

PopState::PopState(PopContext& shared, PopRequest pop, std::string lease)
    : context(shared), request(std::move(pop)), key(queue_key(request.tenant, request.queue)),
      lease_id(std::move(lease)), deadline(context.clock.now() + request.timeout),
      watch(request.shape == PopRequest::Shape::wildcard
                ? context.guard.watch(request.tenant, request.queue, request.group)
                : nullptr),
      fill(deadline, context.activity->pop) {}

std::int64_t PopState::byte_limit() {
    if (!memory && context.options.responses != nullptr) {
        max_bytes = memory.emplace(context.options.responses->reserve(max_bytes)).bytes();
    }
    return max_bytes;
}

Poll::Poll(std::shared_ptr<PopState> state, End end)
    : state_(std::move(state)), context_(state_->context),
      request_(state_->request), size_{request_.batch, request_.partitions}, end_(std::move(end)) {}

void Poll::start(bool again) {
    if (!context_.options.paused || !context_.options.paused()) {
        run(again);
        return;
    }
    const auto end_paused = [this] {
        state_->batch.paused = true;
        end({.over = true});
    };
    if (wants_only_new_messages() &&
        !context_.seeded.conflates(state_->key, request_.group).has_value()) {
        subscribe("new", end_paused);
    } else {
        end_paused();
    }
}

void Poll::choose_size(const std::optional<plugin::Readiness>& ready, bool conflates) {
    if (request_.autopilot) {
        size_ = broker::choose_size(size_, *request_.autopilot, ready, conflates);
        state_->batch.chosen = size_;
    }
}

bool Poll::hold_for_fuller_batch(std::optional<std::uint64_t> ready) {
    if (!request_.wait) {
        return false;
    }
    const auto until = state_->fill.until(context_.configs.min_pop_wait(state_->key), size_.batch,
                                          ready, context_.clock.now());
    if (until) {
        end({.hold_until = until, .need = static_cast<std::uint64_t>(size_.batch)});
    }
    return until.has_value();
}

void Poll::if_pending(Step next, bool recent_only) {
    auto query = pending_query(request_);
    query.recent_only = recent_only;
    context_.probe.ask(
        query, [self = shared_from_this(), next = std::move(next)](const Result<bool>& pending) {
            if (!pending) {
                self->fail(pending.error());
            } else if (*pending) {
                next();
            } else {
                self->end({});
            }
        });
}

void Poll::subscribe(std::string mode, Step next) {
    context_.store.subscribe(
        store_deadline(), pending_query(request_), std::move(mode), request_.conflation,
        [self = shared_from_this(), next = std::move(next)](const Result<void>& subscribed) {
            if (subscribed) {
                next();
            } else {
                self->fail(subscribed.error());
            }
        });
}

bool Poll::wants_only_new_messages() const {
    return request_.subscription.mode == Subscription::Mode::fresh &&
           request_.group != kQueueModeGroup;
}

Store::Deadline Poll::store_deadline() const {
    const auto now = context_.clock.now();
    const auto longest = now + context_.options.wait;
    return request_.wait ? std::min(longest, std::max(state_->deadline, now + kMinStoreWait))
                         : longest;
}

PopArgs Poll::claim_args(bool skip_window) const {
    return {.tenant = request_.tenant,
            .queue = request_.queue,
            .group = request_.group,
            .budget = size_.batch,
            .lease_seconds = request_.lease_seconds,
            .worker = state_->lease_id,
            .auto_ack = request_.auto_ack,
            .max_partitions = size_.partitions,
            .sub_mode = std::string(request_.subscription.sql_mode()),
            .sub_from = request_.subscription.sql_from(),
            .skip_window = skip_window,
            .conflate = request_.conflation,
            .max_bytes = state_->byte_limit()};
}

Done<PopResult> Poll::on_claim(std::function<void(PopResult&)> next) {
    claimed_at_ = context_.clock.now();
    return [this, self = shared_from_this(), next = std::move(next)](Result<PopResult> result) {
        if (!result) {
            fail(result.error());
            return;
        }
        // Sources get the settings before the verdicts, because delay and window change what
        // "empty" means. A discovery spans queues and has no settings.
        if (request_.shape != PopRequest::Shape::discovery) {
            const plugin::QueueConfig config{std::chrono::seconds(result->delay_seconds),
                                             std::chrono::seconds(result->window_seconds),
                                             claimed_at_};
            context_.configs.learn(state_->key, {config, result->min_pop_wait});
            for (const auto& entry : context_.sources.all()) {
                entry.source->configured(scope().queue, config);
            }
        }
        state_->batch.conflates = result->conflates;
        state_->batch.conflict = result->conflation_conflict;
        state_->conflation_known = true;
        next(*result);
    };
}

void Poll::add_to_batch(PoppedPartition partition) {
    --size_.partitions;
    for (const auto& segment : partition.segments) {
        size_.batch -= static_cast<std::int32_t>(segment.take);
        state_->max_bytes -= static_cast<std::int64_t>(stated_segment_size(segment.blob));
    }
    state_->batch.partitions.push_back(std::move(partition));
    state_->batch.lease_id = request_.auto_ack ? std::string() : state_->lease_id;
}

void Poll::add_to_batch(PopResult& result) {
    const auto sources = context_.sources.all();
    for (auto& partition : result.partitions) {
        for (const auto& entry : sources) {
            entry.source->learn(scope().queue, partition.partition, partition.partition_id);
        }
        add_to_batch(std::move(partition));
    }
}

void Poll::deliver(PopResult& result, bool more) {
    add_to_batch(result);
    end({.took = true, .more = more});
}

void Poll::end(LookOutcome outcome) const {
    if (!outcome.took && !state_->batch.partitions.empty()) {
        outcome = {.took = true, .more = true};
    }
    if (!outcome.took) {
        state_->memory.reset();
        state_->max_bytes = context_.options.max_bytes;
    }
    end_(std::move(outcome));
}

void Poll::fail(const Error& error) const {
    // A waiting pop keeps waiting after an error, so only the log shows it.
    const auto now = context_.clock.now();
    auto due = context_.next_warning.load();
    if (request_.wait && context_.options.warn && now >= due &&
        context_.next_warning.compare_exchange_strong(due, now + kWarningInterval)) {
        context_.options.warn("a waiting pop could not claim and will try again queue=" +
                              json::quoted(request_.queue) +
                              " group=" + json::quoted(request_.group) +
                              " reason=" + json::quoted(error.message));
    }
    end({.error = error});
}

} // namespace queen::broker
