#include "broker/pop/pop.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "broker/pop/decryption.hpp"
#include "broker/pop/first_deliveries.hpp"
#include "broker/pop/poll.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <utility>

namespace queen::broker {
namespace {

using Shape = PopRequest::Shape;

/// How long a pop waits for the database after its own timeout has passed.
constexpr std::chrono::seconds kOverdueGrace{2};
constexpr std::chrono::seconds kWarningInterval{1};
/// How often a poll starts again because it found only messages that had reached maxDeliveries.
constexpr int kMaxExhaustedRounds = 16;
/// The same for messages that no key decrypts. A guess.
constexpr int kMaxHeldBackRounds = 64;

WaitScope wait_scope(const PopState& pop) {
    WaitScope scope{
        .gate = pop.key, .group = pop.request.group, .consumer = pop.request.consumer_id};
    if (pop.request.shape == Shape::pinned) {
        scope.partition = pop.request.partition;
    } else if (pop.request.shape == Shape::discovery) {
        scope.gate = discovery_gate(pop.request.tenant);
        scope.labels = {pop.request.ns, pop.request.task};
    }
    return scope;
}

/// A waiting pop keeps waiting after an error, so only the log shows it.
void warn_of_failure(const PopState& pop, const Error& error) {
    PopContext& context = pop.context;
    const auto now = context.clock.now();
    auto due = context.next_warning.load();
    if (pop.request.wait && context.options.warn && now >= due &&
        context.next_warning.compare_exchange_strong(due, now + kWarningInterval)) {
        context.options.warn("a waiting pop could not claim and will try again queue=" +
                             json::quoted(pop.request.queue) +
                             " group=" + json::quoted(pop.request.group) +
                             " reason=" + json::quoted(error.message));
    }
}

Polled poll_scope(PopState& pop, bool again) {
    return pop.context.paused()                   ? poll_while_paused(pop)
           : pop.request.shape == Shape::wildcard ? poll_queue(pop, false)
           : pop.request.shape == Shape::pinned   ? poll_partition(pop, again)
                                                  : poll_labels(pop, again);
}

Polled poll_past_exhausted(PopState& pop, bool again) {
    auto outcome = co_await poll_scope(pop, again);
    for (int round = 0; std::exchange(pop.removed_exhausted, false) && pop.partitions.empty() &&
                        outcome && round < kMaxExhaustedRounds;
         ++round) {
        outcome = co_await poll_scope(pop, again);
    }
    co_return outcome;
}

void release_memory(PopState& pop) {
    pop.memory.reset();
    pop.max_bytes = pop.context.options.max_bytes;
}

Polled poll_once(PopState& pop, bool again) {
    auto outcome = co_await poll_past_exhausted(pop, again);
    for (int round = 1; decrypt_batches(pop); ++round) {
        const auto settled = co_await settle_batches(pop);
        if (!settled || !pop.partitions.empty()) {
            outcome = settled ? std::move(outcome) : fail(settled.error());
            break;
        }
        if (round == kMaxHeldBackRounds) {
            outcome = PollOutcome{.next_due = pop.context.clock.now()};
            break;
        }
        release_memory(pop);
        outcome = co_await poll_past_exhausted(pop, again);
    }
    pop.sweeps = false;
    if (!outcome) {
        warn_of_failure(pop, outcome.error());
    }
    if (pop.partitions.empty()) {
        release_memory(pop);
    } else if (!outcome || !outcome->took) { // what earlier claims took is delivered in any case
        co_return PollOutcome{.took = true, .more = true};
    }
    co_return outcome;
}

/// For a pop that never reached the database: the group's cached setting, or else the request's.
void assume_conflation(PopState& pop) {
    const auto asked = pop.request.conflation;
    const auto cached = pop.request.shape == Shape::wildcard
                            ? pop.context.seeded.conflates(pop.key, pop.request.group)
                            : std::nullopt;
    pop.info.conflates = cached.value_or(asked.value_or(false));
    pop.info.conflict = asked.has_value() && *asked != pop.info.conflates;
}

Task<Result<Delivery>> collect(Delivery delivery, PopState& pop, std::stop_token client_gone) {
    std::optional<SteadyTime> deadline;
    if (pop.request.wait) {
        deadline = pop.deadline;
    }
    const auto end =
        co_await pop.context.long_poll.run(wait_scope(pop), deadline, std::move(client_gone),
                                           [&pop](bool again) { return poll_once(pop, again); });
    pop.fill.end(pop.context.clock.now());
    if (!end) {
        co_return fail(end.error());
    }
    pop.abandoned = *end == LongPoll::End::abandoned;
    if (const auto clear =
            pop.partitions.empty() && !pop.info.paused ? check_held_back(pop) : Result<void>();
        !clear) {
        co_return fail(clear.error());
    }
    if (!pop.conflation_known) {
        assume_conflation(pop);
    }
    if (pop.request.dates_lost_deliveries &&
        std::ranges::any_of(pop.partitions, has_lost_delivery)) {
        co_await date_lost_deliveries(pop.context.database, pop.request.group, pop.partitions);
    }
    co_return std::move(delivery);
}

/// Fails at `limit` if the task is still waiting for the database. The task then runs on alone, and
/// its delivery releases whatever it has claimed.
Task<Result<Delivery>> within(PopContext& context, SteadyTime limit, Task<Result<Delivery>> task) {
    using Reply = Resume<Result<Delivery>>;
    co_return co_await suspend<Result<Delivery>>([&context, &task, limit](const Reply& reply) {
        auto running = std::move(task);
        const auto timer = context.ticker.at(limit, [&context, reply] {
            context.workers.post([reply] {
                reply(fail(Errc::timeout, "the database did not respond within the pop's timeout"));
            });
        });
        spawn(std::move(running), [&context, timer, reply](Result<Delivery> delivery) {
            context.ticker.cancel(timer);
            reply(std::move(delivery));
        });
    });
}

/// The lag compares the wall clocks of two machines, so it is only used for metrics.
void count_delivered(const PopState& pop) {
    const auto now = SystemClock::wall();
    auto& counters = pop.context.activity->pop;
    counters.taken.add();
    for (const auto& partition : pop.partitions) {
        metrics::QueueFigures figures;
        for (const auto& segment : partition.segments) {
            const auto lag = std::max<Nanoseconds>(now - segment.created_at, Nanoseconds::zero());
            counters.lag.observe(lag, segment.take);
            if (segment.attempt > 1) {
                counters.redeliveries.add(segment.take);
            }
            figures.pop_messages += segment.take;
            figures.lag_sum += std::chrono::duration<double>(lag) * segment.take;
            figures.lag_max = std::max(figures.lag_max, lag);
        }
        counters.messages.add(figures.pop_messages);
        pop.context.activity->count(pop.request.tenant, partition.queue, figures,
                                    {.pops = &partition == pop.partitions.data() ? 1U : 0U});
    }
}

void log_deliveries(const PopState& pop) {
    using Kind = metrics::DeliveryEvent::Kind;
    const std::uint32_t lease = metrics::lease_number(pop.lease_id);
    std::vector<metrics::DeliveryEvent> events;
    events.reserve(pop.partitions.size());
    for (auto batch = pop.partitions.begin(); batch != pop.partitions.end(); ++batch) {
        for (const ClaimedSegment& segment : batch->segments) {
            events.push_back({.kind = pop.request.auto_ack ? Kind::consumed : Kind::delivered,
                              .priority = static_cast<std::uint8_t>(segment.priority),
                              .lease = lease,
                              .partition_id = batch->partition_id,
                              .offset = segment.base.value() + segment.start,
                              .messages = static_cast<std::int32_t>(segment.take),
                              .stored_at = segment.created_at});
        }
        if (const auto next = batch + 1;
            next == pop.partitions.end() || next->queue != batch->queue) {
            pop.context.activity->deliveries.add(
                {pop.request.tenant, batch->queue, pop.request.group}, events);
            events.clear();
        }
    }
}

/// A discovery pop has no `open` pop. It counts for each queue that it has received from.
void credit_consumer(const PopState& pop, std::optional<Consumers::OpenPop>& open) {
    std::string_view queue = pop.request.queue;
    for (const auto& partition : pop.partitions) {
        if (pop.request.shape == Shape::discovery && partition.queue != queue) {
            queue = partition.queue;
            open.emplace(pop.context.consumers, pop.request, queue);
        }
        if (open) {
            open->delivered(partition.messages());
        }
    }
}

void count_empty(const PopState& pop) {
    pop.context.activity->pop.empty.add();
    if (pop.request.shape != Shape::discovery) {
        pop.context.activity->count(pop.request.tenant, pop.request.queue, {.pop_empty = 1});
    }
}

} // namespace

Pop::Pop(const Services& services, Options options)
    : context_(new PopContext{services, std::move(options)}) {}

Pop::~Pop() = default;

Task<Result<Delivery>> Pop::pop(PopRequest request, std::stop_token client_gone) {
    PopContext& context = *context_;
    context.activity->pop.requests.add();
    std::string lease = to_string(context.ids.next());
    lease.replace(lease.size() - kConsumerTagLength, kConsumerTagLength,
                  consumer_tag(request.consumer_id));
    auto state = std::make_unique<PopState>(context, std::move(request), std::move(lease));
    PopState& pop = *state;
    std::optional<Consumers::OpenPop> open;
    if (pop.request.shape != Shape::discovery) {
        open.emplace(context.consumers, pop.request, pop.request.queue);
    }
    auto task = collect(Delivery(std::move(state)), pop, std::move(client_gone));
    if (!pop.request.auto_ack) { // an auto-ack claim cannot be undone, so its pop must wait for it
        task = within(context, pop.deadline + kOverdueGrace, std::move(task));
    }
    auto delivery = co_await task;
    if (!delivery) {
        context.activity->pop.failed.add();
    } else if (!pop.partitions.empty()) {
        count_delivered(pop);
        log_deliveries(pop);
        credit_consumer(pop, open);
    } else if (!pop.abandoned) {
        count_empty(pop);
    }
    open.reset(); // the coroutine's frame may outlive the response
    co_return std::move(delivery);
}

void Pop::close() {
    context_->parking.close();
    context_->source_threads.close();
}

void Pop::configured(std::string_view tenant, std::string_view queue,
                     const QueueSettings& settings) {
    context_->configs.learn(queue_key(tenant, queue), settings);
}

void Pop::hide(const plugin::Scope& scope, const Uuid& id, std::string_view name,
               std::chrono::milliseconds left) {
    context_->shared.hide(scope, id, name, left);
}

QueueConfigs& Pop::configs() noexcept {
    return context_->configs;
}

const Consumers& Pop::consumers() const noexcept {
    return context_->consumers;
}

const HeldBack& Pop::held_back() const noexcept {
    return context_->held_back;
}

HeldMessages& Pop::held_messages() noexcept {
    return context_->held_messages;
}

metrics::DeliveryLog& Pop::deliveries() noexcept {
    return context_->activity->deliveries;
}

const Sources& Pop::sources() const noexcept {
    return context_->sources;
}

void Pop::forget(std::string_view tenant, std::string_view queue) {
    deliveries().forget(tenant, queue);
    context_->consumers.forget(tenant, queue);
    const auto key = queue_key(tenant, queue);
    context_->seeded.forget(key);
    context_->configs.forget(key);
}

void Pop::forget(std::string_view tenant, std::string_view queue, std::string_view group) {
    context_->seeded.forget(queue_key(tenant, queue), std::string(group));
}

} // namespace queen::broker
