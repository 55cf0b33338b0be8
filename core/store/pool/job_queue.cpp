#include "store/pool/job_queue.hpp"

#include <algorithm>

namespace queen::store {

void JobQueue::insert(std::unique_ptr<Job> job, bool first) {
    LaneState& lane = lanes_[index_of(job->flow.lane)];
    auto& queue = lane.flows[job->flow.owner].queue;
    const SteadyTime deadline = job->deadline;
    const auto position = queue.insert(first ? queue.begin() : queue.end(),
                                       Waiting{std::move(job), deadlines_.end()});
    ++lane.waiting;
    if (deadline != SteadyTime::max()) {
        position->deadline = deadlines_.emplace(deadline, position);
    }
}

std::optional<JobQueue::Position> JobQueue::select(std::size_t free) {
    const auto runs_nothing = [](const LaneState& lane) { return lane.running == 0; };
    const auto rank = [&](const LaneState& lane) {
        return std::pair(!runs_nothing(lane), lane.last_start);
    };
    const auto reserved = static_cast<std::size_t>(std::ranges::count_if(lanes_, runs_nothing));
    std::optional<Position> next;
    const LaneState* best = nullptr;
    for (LaneState& lane : lanes_) {
        if (lane.waiting == 0 || free <= (runs_nothing(lane) ? 0 : reserved) ||
            (best != nullptr && rank(*best) <= rank(lane))) {
            continue;
        }
        if (const auto position = next_in_turn(lane, free > reserved + spare_)) {
            next = position;
            best = &lane;
        }
    }
    return next;
}

/// The scan passes only flows that are running, so it is no longer than the pool.
std::optional<JobQueue::Position> JobQueue::next_in_turn(LaneState& lane, bool running_flows_too) {
    auto flow = lane.flows.upper_bound(lane.last_owner);
    for (std::size_t i = 0; i < lane.flows.size(); ++i, ++flow) {
        if (flow == lane.flows.end()) {
            flow = lane.flows.begin();
        }
        auto& [queue, running] = flow->second;
        if (!queue.empty() && (running == 0 || running_flows_too)) {
            return queue.begin();
        }
    }
    return std::nullopt;
}

std::unique_ptr<Job> JobQueue::start(std::size_t free) {
    const auto position = select(free);
    if (!position) {
        return nullptr;
    }
    const Flow& flow = (*position)->job->flow;
    LaneState& lane = lanes_[index_of(flow.lane)];
    lane.last_owner = flow.owner;
    lane.last_start = ++starts_;
    ++lane.flows.find(flow.owner)->second.running;
    ++lane.running;
    return take(*position);
}

void JobQueue::finished(const Flow& flow) {
    LaneState& lane = lanes_[index_of(flow.lane)];
    const auto state = lane.flows.find(flow.owner);
    --lane.running;
    --state->second.running;
    erase_if_idle(lane, state);
}

std::unique_ptr<Job> JobQueue::take_expired(SteadyTime now) {
    return has_expired(now) ? take(deadlines_.begin()->second) : nullptr;
}

std::unique_ptr<Job> JobQueue::take_any() {
    for (LaneState& lane : lanes_) {
        if (const auto position = next_in_turn(lane, true)) {
            return take(*position);
        }
    }
    return nullptr;
}

std::unique_ptr<Job> JobQueue::take(Position position) {
    std::unique_ptr<Job> job = std::move(position->job);
    if (position->deadline != deadlines_.end()) {
        deadlines_.erase(position->deadline);
    }
    LaneState& lane = lanes_[index_of(job->flow.lane)];
    const auto flow = lane.flows.find(job->flow.owner);
    flow->second.queue.erase(position);
    erase_if_idle(lane, flow);
    --lane.waiting;
    return job;
}

void JobQueue::erase_if_idle(LaneState& lane, Flows::iterator flow) {
    if (flow->second.queue.empty() && flow->second.running == 0) {
        lane.flows.erase(flow);
    }
}

bool JobQueue::has_expired(SteadyTime now) const {
    return has_deadlines() && deadlines_.begin()->first <= now;
}

SteadyTime JobQueue::first_deadline_after(SteadyTime now) const {
    const auto next = deadlines_.upper_bound(now);
    return next == deadlines_.end() ? SteadyTime::max() : next->first;
}

bool JobQueue::empty() const {
    return std::ranges::all_of(lanes_, [](const LaneState& lane) { return lane.waiting == 0; });
}

} // namespace queen::store
