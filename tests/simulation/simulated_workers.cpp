#include "simulation/simulated_workers.hpp"

#include <gtest/gtest.h>

namespace queen::test {

SimulatedWorkers::SimulatedWorkers(SimulatedCluster& cluster, const SimulatedQueue& queue,
                                   Options options)
    : cluster_(cluster), queue_(queue), options_(std::move(options)) {
    // They start apart. Their claims would otherwise all have the same time, which no real clock
    // allows.
    for (int worker = 0; worker < options_.workers; ++worker) {
        cluster_.after(std::chrono::milliseconds(worker),
                       [this, worker] { pop(static_cast<std::size_t>(worker)); });
    }
}

double SimulatedWorkers::share_of(const std::string& key, std::size_t first) const {
    std::chrono::duration<double> own{0};
    std::chrono::duration<double> total{0};
    for (const std::string& started : std::span(starts_).subspan(first)) {
        total += duration_of(started);
        if (started == key) {
            own += duration_of(started);
        }
    }
    return own / total;
}

std::chrono::milliseconds SimulatedWorkers::duration_of(const std::string& key) const {
    const auto found = options_.durations.find(key);
    return found != options_.durations.end() ? found->second : kUsualDuration;
}

void SimulatedWorkers::pop(std::size_t worker) {
    if (done()) {
        return;
    }
    auto request = queue_.pop(worker % cluster_.brokers(), options_.batch);
    request.target += "&consumerId=w" + std::to_string(worker);
    cluster_.send(std::move(request),
                  [this, worker](const http::Reply& reply) { run(worker, jobs_in(reply)); });
}

void SimulatedWorkers::run(std::size_t worker, const std::vector<PoppedJob>& jobs) {
    std::map<std::chrono::milliseconds, std::vector<PoppedJob>> by_duration;
    for (const PoppedJob& job : jobs) {
        starts_.push_back(job.key);
        by_duration[duration_of(job.key)].push_back(job);
    }
    if (jobs.empty()) {
        pop(worker);
    }
    for (const auto& [duration, ending] : by_duration) {
        const auto ack =
            SimulatedQueue::ack(random_() % cluster_.brokers(), ending, "completed",
                                R"(,"durationMs":)" + std::to_string(duration.count()));
        const bool is_last = duration == by_duration.rbegin()->first;
        cluster_.after(duration, [this, worker, ack, is_last] {
            cluster_.send(ack, [this, worker, is_last](const http::Reply& reply) {
                EXPECT_EQ(reply.status, 200) << reply.body;
                if (is_last) { // later than the claim of any pop that this ack has woken
                    cluster_.after(std::chrono::milliseconds(1), [this, worker] { pop(worker); });
                }
            });
        });
    }
}

} // namespace queen::test
