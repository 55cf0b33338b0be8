#include "simulation/library_workers.hpp"

#include "base/json/json.hpp"

#include <gtest/gtest.h>

namespace queen::test {

using namespace std::chrono_literals;

LibraryWorkers::LibraryWorkers(SimulatedCluster& cluster, const SimulatedQueue& queue,
                               Options options)
    : cluster_(cluster), queue_(queue), options_(std::move(options)) {
    for (int number = 0; number < options_.workers; ++number) {
        Worker& worker = workers_.emplace_back(Worker{number});
        report(worker);
        cluster_.after(1ms * (number + 1), [this, &worker] { pop(worker); });
    }
}

void LibraryWorkers::stop(int worker) {
    Worker& stopping = workers_.at(static_cast<std::size_t>(worker));
    stopping.stopped.request_stop();
    report(stopping);
}

double LibraryWorkers::worked(const std::string& key, Milliseconds from, Milliseconds to) const {
    std::chrono::duration<double> sum{0};
    for (const Run& run : runs_) {
        if (run.job.key == key) {
            sum += std::max(std::min(run.end, to) - std::max(run.start, from), 0ms);
        }
    }
    return sum.count();
}

void LibraryWorkers::report(Worker& worker) {
    const bool stopped = worker.stopped.stop_requested();
    std::string body;
    json::Writer out(body);
    out.begin_object().key("id").string(worker.id).key("stopped").boolean(stopped);
    out.key("queues").begin_array().begin_object().key("name").string(queue_.name());
    out.key("slots").integer(options_.slots).end_object().end_array().end_object();
    cluster_.send({0, "POST", "/workers", body},
                  [](const http::Reply& reply) { EXPECT_EQ(reply.status, 200) << reply.body; });
    if (!stopped) {
        cluster_.after(8s, [this, &worker] { report(worker); });
    }
}

/// The libraries prefetch what they expect to start within 100 ms.
int LibraryWorkers::demand(const Worker& worker) const {
    const auto ahead =
        options_.prefetch && worker.usual > 0ms ? options_.slots * 100ms / worker.usual : 0;
    const auto fetched = std::ssize(worker.fetched);
    return worker.popping || fetched > ahead / 2
               ? 0
               : static_cast<int>(options_.slots - worker.running + ahead - fetched);
}

void LibraryWorkers::pop(Worker& worker) {
    if (const int batch = demand(worker); batch > 0) {
        auto request = queue_.pop(0, batch);
        request.target += "&consumerId=" + worker.id;
        worker.popping = true;
        cluster_.send(
            std::move(request),
            [this, &worker](const http::Reply& reply) { receive(worker, reply); },
            worker.stopped.get_token());
    }
}

void LibraryWorkers::receive(Worker& worker, const http::Reply& reply) {
    const auto jobs = jobs_in(reply);
    if (options_.on_pop) {
        options_.on_pop(jobs);
    }
    for (const PoppedJob& job : jobs) {
        ++held_[job.key];
        worker.fetched.push_back(job);
    }
    worker.popping = false;
    start_jobs(worker);
    pop(worker);
}

void LibraryWorkers::start_jobs(Worker& worker) {
    for (; worker.running < options_.slots && !worker.fetched.empty(); worker.fetched.pop_front()) {
        const PoppedJob& job = worker.fetched.front();
        const Milliseconds duration = options_.duration(job, worker.number);
        ++worker.running;
        runs_.push_back({job, worker.number, cluster_.now(), cluster_.now() + duration});
        cluster_.after(duration, [this, &worker, job, duration] { finish(worker, job, duration); });
    }
}

void LibraryWorkers::finish(Worker& worker, PoppedJob job, Milliseconds duration) {
    --worker.running;
    --held_[job.key];
    worker.usual = worker.usual > 0ms ? (9 * worker.usual + duration) / 10 : duration;
    job.fence += R"(,"durationMs":)" + std::to_string(duration.count());
    if (worker.finished.empty()) { // jobs that end together share a request
        cluster_.after(1ms, [this, &worker] { send_acks(worker); });
    }
    worker.finished.push_back(std::move(job));
    start_jobs(worker);
}

void LibraryWorkers::send_acks(Worker& worker) {
    auto acks = SimulatedQueue::ack(0, std::exchange(worker.finished, {}));
    const Milliseconds stall = random_() % 10 == 0 ? options_.stall : 0ms;
    if (const int batch = demand(worker); options_.next && batch > 0 && stall == 0ms) {
        std::string next;
        json::Writer out(next);
        out.begin_object().key("queue").string(queue_.name()).key("consumerId").string(worker.id);
        out.key("batch").integer(batch).key("partitions").integer(batch).end_object();
        acks.body.insert(1, R"("next":)" + next + ",");
        worker.popping = true;
        cluster_.send(acks, [this, &worker](const http::Reply& reply) { receive(worker, reply); });
        return;
    }
    pop(worker);
    cluster_.after(1ms + stall, [this, acks] {
        cluster_.send(acks,
                      [](const http::Reply& reply) { EXPECT_EQ(reply.status, 200) << reply.body; });
    });
}

} // namespace queen::test
