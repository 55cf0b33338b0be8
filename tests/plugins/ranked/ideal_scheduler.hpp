// Worst-case fair queuing (WF2Q+) that learns each job's duration when it starts the job, and has
// no prefetching. Like a real scheduler, it cannot interrupt a job or prefer the short ones.
#pragma once
#include "simulator/simulation.hpp"

#include <deque>
#include <queue>

namespace queen::test {

class IdealScheduler {
public:
    IdealScheduler(const conformance::Scenario& scenario, const conformance::JobTraffic& traffic)
        : traffic_(traffic) {
        for (const std::string& key : traffic.keys) {
            keys_.push_back({static_cast<double>(scenario.rules.weight_of(key))});
        }
        for (const auto& run : traffic.runs) {
            longest_ = std::max(longest_, static_cast<double>(run.duration.count()));
        }
        for (std::int64_t slot = 0; slot < scenario.workers.slots; ++slot) {
            free_at_.push(traffic.opens);
        }
    }

    std::vector<conformance::JobTimes> run() {
        std::vector<conformance::JobTimes> times(traffic_.jobs.size());
        Nanoseconds now{};
        for (std::size_t arrived = 0, started = 0; started < times.size(); ++started) {
            now = std::max({now, free_at_.top(), traffic_.jobs[started].stored});
            for (; arrived < times.size() && traffic_.jobs[arrived].stored <= now; ++arrived) {
                add(arrived);
            }
            const std::size_t job = take();
            times[job] = {now, now + duration_of(job), duration_of(job)};
            free_at_.pop();
            free_at_.push(times[job].finished);
        }
        return times;
    }

private:
    template <class T>
    using MinHeap = std::priority_queue<T, std::vector<T>, std::greater<>>;
    struct Key {
        double weight;
        double service = 0;
        std::deque<std::size_t> jobs{};
    };

    Nanoseconds duration_of(std::size_t job) const {
        return traffic_.runs[traffic_.jobs[job].first_run].duration;
    }
    double next_cost(const Key& key) const {
        return static_cast<double>(duration_of(key.jobs.front()).count());
    }

    void add(std::size_t job) {
        Key& key = keys_[traffic_.jobs[job].key];
        if (key.jobs.empty()) {
            key.service = std::max(key.service, virtual_time_);
            weight_ += key.weight;
            by_start_.emplace(key.service, &key);
        }
        key.jobs.push_back(job);
    }

    std::size_t take() {
        if (by_finish_.empty()) {
            virtual_time_ = std::max(virtual_time_, by_start_.top().first);
        }
        for (; !by_start_.empty() && by_start_.top().first <= virtual_time_; by_start_.pop()) {
            Key* key = by_start_.top().second;
            by_finish_.emplace(key->service + longest_ / key->weight, key);
        }
        Key* key = by_finish_.top().second;
        by_finish_.pop();
        virtual_time_ += next_cost(*key) / weight_;
        key->service += next_cost(*key) / key->weight;
        const std::size_t job = key->jobs.front();
        key->jobs.pop_front();
        if (key->jobs.empty()) {
            weight_ -= key->weight;
        } else {
            by_start_.emplace(key->service, key);
        }
        return job;
    }

    const conformance::JobTraffic& traffic_;
    std::vector<Key> keys_;
    MinHeap<Nanoseconds> free_at_;
    MinHeap<std::pair<double, Key*>> by_start_, by_finish_;
    double longest_ = 0; ///< of all jobs
    double virtual_time_ = 0;
    double weight_ = 0; ///< of the keys that have jobs
};

} // namespace queen::test
