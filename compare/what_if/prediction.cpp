#include "what_if/prediction.hpp"

#include "cli/text_table.hpp"
#include "load/event_loop.hpp"

#include <algorithm>
#include <cmath>
#include <unordered_map>

namespace queen::bench::what_if {
namespace {

using namespace std::chrono_literals;
using conformance::JobTimes;

WorstWait highest_quantile(const CustomerWaits& customers, double quantile) {
    WorstWait highest;
    for (const auto& [name, waits] : customers) {
        if (const double wait = waits.milliseconds(quantile); wait > highest.milliseconds) {
            highest = {name, wait};
        }
    }
    return highest;
}

} // namespace

Predictor::Predictor(const replay::Recording& recording, std::optional<Nanoseconds> work_time)
    : recording_(recording), traffic_(recording.traffic(work_time)) {
    const auto names = recording.customers();
    const auto listed = recording.listed_customers();
    std::unordered_map<std::string, std::uint32_t> numbers;
    for (const auto& job : traffic_.jobs) {
        const auto [entry, added] = numbers.try_emplace(with_priority(names[job.key], job.priority),
                                                        static_cast<std::uint32_t>(numbers.size()));
        if (added) {
            customers_.push_back({entry->first, with_priority(listed[job.key], job.priority)});
        }
        ++customers_[customer_of_.emplace_back(entry->second)].jobs;
    }
}

conformance::SimulationResult Predictor::play(const Setup& setup) const {
    auto times = conformance::simulate(setup.scenario(), traffic_);
    if (!times) {
        throw std::runtime_error(ctl::printable(times.error().message));
    }
    return std::move(*times);
}

Nanoseconds Predictor::wait_of(std::size_t job, const Times& times) const {
    return std::min(times[job].started, traffic_.horizon) - traffic_.jobs[job].stored;
}

CustomerWaits Predictor::waits_of(const Times& times, std::size_t first, std::size_t end,
                                  const std::vector<bool>* keys) const {
    std::vector<Waits> by_number(customers_.size());
    for (std::size_t job = first; job < end; ++job) {
        if (keys == nullptr || (*keys)[traffic_.jobs[job].key]) {
            by_number[customer_of_[job]].add(wait_of(job, times));
        }
    }
    CustomerWaits by_name;
    for (std::size_t i = 0; i < by_number.size(); ++i) {
        if (by_number[i].count() > 0) {
            by_name[customers_[i].name] = std::move(by_number[i]);
        }
    }
    return by_name;
}

WorstWait Predictor::worst_wait(const Times& times, double quantile,
                                const std::vector<bool>& keys) const {
    return highest_quantile(waits_of(times, 0, times.size(), &keys), quantile);
}

Prediction Predictor::summarize(const Setup& setup, const Times& times) const {
    Prediction prediction{.typical_wait_ms = typical_wait(waits_of(times, 0, times.size()))};
    const Nanoseconds last_arrival = traffic_.jobs.back().stored;
    const bool all_at_once = std::ranges::min(times, {}, &JobTimes::started).started > last_arrival;
    double work = 0, contended_work = 0, finished = 0;
    Nanoseconds end = traffic_.opens + 1us;
    for (std::size_t job = 0; job < times.size(); ++job) {
        CustomerResult& customer = prediction.listed[customers_[customer_of_[job]].listed_as];
        customer.waits.add(wait_of(job, times));
        const double worked = to_seconds(times[job].worked);
        work += worked;
        if (all_at_once || times[job].started <= last_arrival) {
            customer.time_share += worked;
            contended_work += worked;
        }
        finished += times[job].finished == JobTimes::kNever ? 0 : 1;
        end = std::max(end, std::min(times[job].finished, traffic_.horizon));
    }
    for (auto& [name, customer] : prediction.listed) {
        customer.time_share /= contended_work > 0 ? contended_work : 1;
    }
    const double seconds = to_seconds(end - traffic_.opens);
    prediction.busy = std::min(work / seconds / static_cast<double>(setup.workers.slots), 1.0);
    prediction.throughput = finished / seconds;
    add_curves(prediction, times);
    return prediction;
}

void Predictor::add_curves(Prediction& prediction, const Times& times) const {
    constexpr std::int64_t kBacklogPoints = 200, kWaitPoints = 40;
    const auto arrived_by = [&](Nanoseconds time) {
        return std::ranges::upper_bound(traffic_.jobs, traffic_.opens + time, {},
                                        &conformance::JobTraffic::Job::stored) -
               traffic_.jobs.begin();
    };
    std::vector<Nanoseconds> starts;
    Nanoseconds waited_until = traffic_.opens;
    for (std::size_t job = 0; job < times.size(); ++job) {
        starts.push_back(times[job].started);
        waited_until = wait_of(job, times) > kBacklogWait ? std::max(waited_until, starts.back())
                                                          : waited_until;
    }
    if (waited_until != JobTimes::kNever) {
        prediction.backlog_ends = waited_until - traffic_.opens;
    }
    std::ranges::sort(starts);
    const Nanoseconds length = std::min(starts.back(), traffic_.horizon) - traffic_.opens;
    for (std::int64_t point = 0; point <= kBacklogPoints; ++point) {
        const Nanoseconds time = length * point / kBacklogPoints;
        const auto started =
            std::ranges::upper_bound(starts, traffic_.opens + time) - starts.begin();
        prediction.backlog.emplace_back(time, static_cast<double>(arrived_by(time) - started));
    }
    // Each point should have several jobs.
    const std::int64_t points = std::clamp<std::int64_t>(std::ssize(times) / 10, 1, kWaitPoints);
    std::size_t first = 0;
    for (std::int64_t point = 1; point <= points; ++point) {
        const Nanoseconds time = recording_.length() * point / points;
        const Nanoseconds middle = time - recording_.length() / points / 2;
        const auto end = static_cast<std::size_t>(arrived_by(time));
        if (const CustomerWaits waits = waits_of(times, std::exchange(first, end), end);
            !waits.empty()) {
            prediction.typical_waits.emplace_back(middle, typical_wait(waits));
            prediction.longest_waits.emplace_back(middle,
                                                  highest_quantile(waits, 0.95).milliseconds);
        }
    }
}

double Predictor::offered_load(Nanoseconds burst) const {
    const Nanoseconds period = recording_.closes - recording_.opens;
    double work = 0;
    for (const auto& job : traffic_.jobs) {
        bool more = job.stored > traffic_.opens;
        for (std::size_t run = job.first_run; more; ++run) {
            work += to_seconds(traffic_.runs[run].duration);
            more = traffic_.runs[run].retry_after.has_value();
        }
    }
    return period > burst ? work / to_seconds(period) : 0;
}

SelfCheck Predictor::check(const Times& times) const {
    if (std::ranges::none_of(recording_.arrivals,
                             [](const auto& arrival) { return arrival.wait.has_value(); })) {
        return {.text = "The recording has no waits, so the model cannot be checked against them."};
    }
    SelfChecker checker;
    for (std::size_t job = 0; job < times.size(); ++job) {
        if (const replay::Arrival& arrival = recording_.arrivals[job];
            arrival.wait || arrival.open) {
            checker.add(customers_[customer_of_[job]], arrival.wait, wait_of(job, times),
                        recording_.closes - arrival.time);
        }
    }
    return checker.result();
}

} // namespace queen::bench::what_if
