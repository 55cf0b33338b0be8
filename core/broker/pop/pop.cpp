#include "broker/pop/pop.hpp"

#include "base/text.hpp"
#include "broker/pop/poll.hpp"
#include "model/names.hpp"

#include <algorithm>
#include <utility>

namespace queen::broker {
namespace {

using Shape = PopRequest::Shape;

/// How long a pop waits for the database after its own timeout has passed.
constexpr std::chrono::seconds kOverdueGrace{2};

WaitScope wait_scope(const PopState& pop) {
    WaitScope scope{.gate = pop.key, .group = pop.request.group};
    if (pop.request.shape == Shape::pinned) {
        scope.partition = pop.request.partition;
    } else if (pop.request.shape == Shape::discovery) {
        scope.gate = discovery_gate(pop.request.tenant);
        scope.labels = {pop.request.ns, pop.request.task};
    }
    return scope;
}

/// For a pop that never reached the database: the group's cached setting, or else the request's.
void assume_conflation(PopState& pop) {
    const auto asked = pop.request.conflation;
    const auto cached = pop.request.shape == Shape::wildcard
                            ? pop.context.seeded.conflates(pop.key, pop.request.group)
                            : std::nullopt;
    pop.batch.conflates = cached.value_or(asked.value_or(false));
    pop.batch.conflict = asked.has_value() && *asked != pop.batch.conflates;
}

/// The lag compares the wall clocks of two machines, so it is only used for metrics.
void count_delivered(const PopState& pop) {
    const auto now = SystemClock::wall();
    auto& counters = pop.context.activity->pop;
    counters.taken.add();
    for (const auto& partition : pop.batch.partitions) {
        metrics::QueueFigures figures;
        for (const auto& segment : partition.segments) {
            const auto lag = std::max<Nanoseconds>(now - segment.created_at, Nanoseconds::zero());
            counters.lag.observe(lag, segment.take);
            figures.pop_messages += segment.take;
            figures.lag_sum += std::chrono::duration<double>(lag) * segment.take;
            figures.lag_max = std::max(figures.lag_max, lag);
        }
        counters.messages.add(figures.pop_messages);
        pop.context.activity->count(
            pop.request.tenant, partition.queue.empty() ? pop.request.queue : partition.queue,
            figures, {.pops = &partition == pop.batch.partitions.data() ? 1U : 0U});
    }
}

/// A pop from its arrival to its response. Its PopTurn owns it.
struct RunningPop final : PopCall, PopState {
    using PopState::PopState;

    void abandon() override {
        if (const auto running = turn.lock()) {
            running->abandon();
        }
    }

    /// Responds while a poll is still waiting for the database.
    void time_out() {
        if (!responded.exchange(true)) {
            abandon();
            context.activity->pop.failed.add();
            std::exchange(done, nullptr)(
                fail(Errc::timeout, "the database did not respond within the pop's timeout"));
        }
    }

    void finish(PopTurn::End end, std::optional<Error> error) {
        context.ticker.cancel(overdue_timer);
        const auto respond = std::exchange(done, nullptr);
        auto& activity = *context.activity;
        fill.end(context.clock.now());
        if (!conflation_known) {
            assume_conflation(*this);
        }
        switch (end) {
        case PopTurn::End::taken:
            count_delivered(*this);
            respond(std::move(batch));
            break;
        case PopTurn::End::empty:
            activity.pop.empty.add();
            if (request.shape != Shape::discovery) {
                activity.count(request.tenant, request.queue, {.pop_empty = 1});
            }
            respond(std::move(batch));
            break;
        case PopTurn::End::failed:
            activity.pop.failed.add();
            respond(fail(std::move(*error)));
            break;
        case PopTurn::End::crowded:
            activity.pop.failed.add();
            respond(fail(Errc::overloaded, "too many pops are waiting: the limit is " +
                                               std::to_string(context.options.parked)));
            break;
        case PopTurn::End::abandoned:
            break;
        }
    }

    Done<PopBatch> done;
    std::weak_ptr<PopTurn> turn;
    Ticker::Id overdue_timer = 0;
    std::atomic<bool> responded{false}; ///< the thread that sets it owns `done`
};

} // namespace

Pop::Pop(Store& store, const Sources& sources, Announcer& announcer, Parking& parking,
         Workers& workers, Ticker& ticker, const Clock& clock, Options options)
    : context_(new PopContext{store, sources, announcer, parking, workers, ticker, clock,
                              std::move(options)}) {}

Pop::~Pop() = default;

std::shared_ptr<PopCall> Pop::pop(PopRequest request, Done<PopBatch> done) {
    auto& context = *context_;
    context.activity->pop.requests.add();
    auto pop =
        std::make_shared<RunningPop>(context, std::move(request), to_string(context.ids.next()));
    const auto make_poll = pop->request.shape == Shape::wildcard ? make_source_poll
                           : pop->request.shape == Shape::pinned ? make_pinned_poll
                                                                 : make_discovery_poll;
    const auto turn = std::make_shared<PopTurn>(
        context.parking, context.workers, context.burst, context.ticker, context.clock,
        wait_scope(*pop),
        PopTurn::Waiting{pop->request.wait, pop->deadline, context.options.parked},
        [pop, make_poll](bool again, Poll::End end) {
            make_poll(pop, std::move(end))->start(again);
        },
        [this, pop](PopTurn::End end, std::optional<Error> error) {
            if (pop->responded.exchange(true)) {
                undelivered(pop->request, pop->batch);
            } else {
                pop->finish(end, std::move(error));
            }
        });
    pop->done = std::move(done);
    pop->turn = turn;
    // An autoAck claim cannot be undone, so such a pop waits for its result.
    if (!pop->request.auto_ack) {
        pop->overdue_timer =
            context.ticker.at(pop->deadline + kOverdueGrace, [weak = std::weak_ptr(pop)] {
                if (const auto overdue = weak.lock()) {
                    overdue->context.workers.post([overdue] { overdue->time_out(); });
                }
            });
    }
    turn->start();
    return pop;
}

void Pop::undelivered(const PopRequest& request, const PopBatch& batch) {
    if (batch.lease_id.empty() || batch.partitions.empty()) {
        return; // auto-ack: at most once, and this was the once
    }
    std::vector<Uuid> ids;
    std::vector<std::pair<std::string, std::string>> names; // queue, partition
    for (const auto& partition : batch.partitions) {
        ids.push_back(partition.partition_id);
        names.emplace_back(partition.queue.empty() ? request.queue : partition.queue,
                           partition.partition);
    }
    context_->store.release_undelivered(
        context_->clock.now() + context_->options.wait, ids, request.group, batch.lease_id,
        [this, tenant = request.tenant, group = request.group, ids,
         names = std::move(names)](const Result<std::vector<bool>>& released) {
            for (std::size_t i = 0; released && i < ids.size(); ++i) {
                if (released->at(i)) {
                    context_->activity->pop.given_back.add();
                    context_->announcer.released(tenant, names[i].first, names[i].second, ids[i],
                                                 group, false);
                }
            }
        });
}

void Pop::close() {
    context_->parking.close();
}

void Pop::configured(std::string_view tenant, std::string_view queue,
                     const QueueSettings& settings) {
    context_->configs.learn(queue_key(tenant, queue), settings);
}

QueueConfigs& Pop::configs() noexcept {
    return context_->configs;
}

void Pop::forget(std::string_view tenant, std::string_view queue) {
    const auto key = queue_key(tenant, queue);
    context_->seeded.forget(key);
    context_->configs.forget(key);
}

void Pop::forget(std::string_view tenant, std::string_view queue, std::string_view group) {
    context_->seeded.forget(queue_key(tenant, queue), std::string(group));
}

} // namespace queen::broker
