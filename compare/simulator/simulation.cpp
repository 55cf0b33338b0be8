#include "simulation.hpp"

#include "base/on_exit.hpp"
#include "check.hpp"
#include "simulated_broker.hpp"

#include <sys/mman.h>

#include <algorithm>
#include <list>
#include <sstream>

namespace queen::conformance {
namespace {

using namespace std::chrono_literals;

/// After this time, the libraries release a prefetched job that has not started.
constexpr auto kLongestPrefetch = 1s;

template <class T>
using MinHeap = std::priority_queue<T, std::vector<T>, std::greater<>>;

/// What the child process leaves in shared memory, before the times of the jobs.
struct alignas(JobTimes) Findings {
    bool chose_workers = false;
    std::array<char, 2'048> warnings{}; ///< ends with a zero
};

/// One process. A sequence is the jobs that one slot runs in a row.
struct SimulatedWorker {
    std::int64_t number;
    std::string id = "worker-" + std::to_string(number);
    MinHeap<SteadyTime> free_at{}; ///< for each slot
    std::int64_t sequences = 0;    ///< that it holds
    std::optional<Nanoseconds> usual_duration{};
    bool popping = true;

    /// The libraries prefetch what they expect to start within 100 ms.
    std::int64_t prefetch() const {
        return usual_duration
                   ? std::min<std::int64_t>(
                         std::ssize(free_at) * 100ms / std::max(*usual_duration, 1ns), 2'000)
                   : 0;
    }
};

class Simulation {
public:
    Simulation(const Scenario& scenario, const JobTraffic& traffic, std::span<JobTimes> times)
        : pool_(scenario.workers), reloads_(scenario.reloads), traffic_(traffic), times_(times),
          broker_(scenario.source, scenario.rules, scenario.unordered, scenario.guarded,
                  pool_.batch > 0 ? 0 : pool_.slots),
          retries_(times.size()) {
        for (const std::string& key : traffic.keys) {
            broker_.queue().key_of(key);
        }
        const std::int64_t processes =
            pool_.batch > 0 ? pool_.slots : std::min(pool_.processes, pool_.slots);
        for (std::int64_t slot = 0; slot < pool_.slots; ++slot) {
            if (slot < processes) {
                popping_.push_back(&workers_.emplace_back(SimulatedWorker{slot}));
            }
            workers_[static_cast<std::size_t>(slot % processes)].free_at.push(origin_);
        }
    }

    void run() {
        const SteadyTime opens = origin_ + traffic_.opens;
        auto arrival = traffic_.jobs.begin();
        const auto next_push = [&] {
            return arrival == traffic_.jobs.end() ? SteadyTime::max() : origin_ + arrival->stored;
        };
        const auto next_ack = [&] { return acks_.empty() ? SteadyTime::max() : acks_.top().at; };
        const auto next_reload = [&] {
            return reloads_.empty() ? SteadyTime::max() : origin_ + reloads_.front();
        };
        for (SteadyTime now = origin_; now <= origin_ + traffic_.horizon;
             now = std::min({next_push(), next_ack(), next_reload(),
                             now < opens ? opens : broker_.next_event()})) {
            broker_.advance(now);
            for (; next_reload() <= now; reloads_ = reloads_.subspan(1)) {
                broker_.reload();
            }
            for (; next_push() <= now; ++arrival) {
                broker_.push(arrival->key, arrival->priority);
            }
            for (; next_ack() <= now; acks_.pop()) {
                apply(acks_.top());
            }
            if (now >= opens) {
                serve_pops();
            }
        }
        require(broker_.violations().empty(), "contract violations: " + broker_.violations());
    }

    Findings findings() const {
        Findings found{broker_.chose_workers()};
        broker_.warnings().copy(found.warnings.data(), found.warnings.size() - 1);
        return found;
    }

private:
    using Job = SimulatedQueue::Job;
    struct Ack {
        SteadyTime at;
        Job job;
        JobTraffic::Run run;
        SimulatedWorker* worker;
        bool released = false; ///< without running
        bool ends_sequence = false;

        bool operator>(const Ack& other) const {
            return at != other.at ? at > other.at : job.id > other.job.id;
        }
    };

    std::int64_t demand_of(const SimulatedWorker& worker) {
        const std::int64_t free = std::ssize(worker.free_at) - worker.sequences;
        if (pool_.batch > 0) {
            return free * pool_.batch;
        }
        const std::int64_t ahead = broker_.queue().rules().limited() ? 0 : worker.prefetch();
        return -free > ahead / 2 ? 0 : std::min<std::int64_t>(free + ahead, 1'000);
    }

    /// The worker that has waited longest goes first.
    void serve_pops() {
        const QueueRules& rules = broker_.queue().rules();
        for (auto next = popping_.begin(); next != popping_.end();) {
            SimulatedWorker& worker = **next;
            const std::int64_t batch = demand_of(worker);
            if (batch <= 0) {
                worker.popping = false;
                next = popping_.erase(next);
                continue;
            }
            const std::int64_t partitions = pool_.batch > 0 ? pool_.partitions
                                            : rules.keyed || rules.limited()
                                                ? batch
                                                : std::min<std::int64_t>(batch, 64);
            if (auto jobs = broker_.pop(worker.id, batch, partitions); !jobs.empty()) {
                receive(worker, jobs);
                popping_.push_back(&worker);
                next = popping_.erase(next);
            } else if (broker_.may_prefer_consumers() && broker_.queue().waiting() > 0) {
                ++next;
            } else {
                return;
            }
        }
    }

    void receive(SimulatedWorker& worker, std::span<Job> jobs) {
        const bool singly = pool_.batch == 0 && broker_.queue().unordered();
        if (singly && jobs.size() > 1) {
            std::ranges::stable_sort(jobs, std::greater{}, &Job::priority);
        }
        while (!jobs.empty()) {
            std::size_t count = 1;
            while (!singly && count < jobs.size() &&
                   (pool_.batch > 0 || jobs[count].key == jobs[0].key)) {
                ++count;
            }
            run_sequence(worker, jobs.first(count));
            jobs = jobs.subspan(count);
        }
    }

    /// Gives the jobs the slot that is free first, and plans their acks.
    void run_sequence(SimulatedWorker& worker, std::span<const Job> jobs) {
        const Nanoseconds one_way = pool_.round_trip / 2;
        const SteadyTime start = std::max(broker_.now() + one_way, worker.free_at.top());
        const SteadyTime stale_at = broker_.now() + one_way + kLongestPrefetch;
        SteadyTime end = start;
        planned_.clear();
        for (const Job& job : jobs) {
            if (start > stale_at) {
                planned_.push_back({stale_at + one_way, job, {0s, 0s}, &worker, true});
                continue;
            }
            // With ordering, a failure releases the later jobs of its key.
            if (!broker_.queue().unordered() && !planned_.empty() &&
                planned_.back().job.key == job.key && planned_.back().run.retry_after) {
                planned_.push_back({end + one_way, job, {0s, 0s}, &worker});
                continue;
            }
            const auto& run = traffic_.runs[traffic_.jobs[job.id].first_run + retries_[job.id]++];
            JobTimes& times = times_[job.id];
            times.started = std::min(times.started, (pool_.batch > 0 ? start : end) - origin_);
            times.worker = worker.number;
            times.worked += run.duration;
            end = std::min(end + run.duration, origin_ + traffic_.horizon + 1s);
            planned_.push_back({end + one_way, job, run, &worker});
        }
        planned_.back().ends_sequence = true;
        for (Ack& ack : planned_) {
            ack.at = pool_.batch > 0 ? end + one_way : ack.at;
            acks_.push(ack);
        }
        worker.free_at.pop();
        worker.free_at.push(end);
        ++worker.sequences;
    }

    void apply(const Ack& ack) {
        broker_.ack(ack.job, ack.released ? 0ns : std::max(ack.run.duration, 1ns),
                    ack.run.retry_after);
        if (!ack.run.retry_after) {
            times_[ack.job.id].finished = ack.at - origin_;
        }
        SimulatedWorker& worker = *ack.worker;
        worker.usual_duration =
            (ack.run.duration + 9 * worker.usual_duration.value_or(ack.run.duration)) / 10;
        if (ack.released) {
            worker.usual_duration.reset();
        }
        worker.sequences -= ack.ends_sequence ? 1 : 0;
        if (!std::exchange(worker.popping, true)) {
            popping_.push_back(&worker);
        }
    }

    const WorkerPool pool_;
    std::span<const Nanoseconds> reloads_; ///< those still to come
    const JobTraffic& traffic_;
    const std::span<JobTimes> times_;
    SimulatedBroker broker_;
    const SteadyTime origin_ = broker_.now();
    std::vector<std::uint32_t> retries_; ///< by job
    std::deque<SimulatedWorker> workers_;
    std::list<SimulatedWorker*> popping_;
    MinHeap<Ack> acks_;
    std::vector<Ack> planned_; ///< kept for its memory
};

} // namespace

Result<SimulationResult> simulate(const Scenario& scenario, const JobTraffic& traffic) {
    const std::size_t bytes = sizeof(Findings) + traffic.jobs.size() * sizeof(JobTimes);
    void* shared =
        ::mmap(nullptr, bytes, PROT_READ | PROT_WRITE, MAP_SHARED | MAP_ANONYMOUS, -1, 0);
    if (shared == MAP_FAILED) {
        return fail(Errc::internal, "there is not enough memory for the simulation");
    }
    const OnExit unmap([&]() noexcept { ::munmap(shared, bytes); });
    Findings* const findings = new (shared) Findings();
    void* const rest = findings + 1;
    const std::span times(static_cast<JobTimes*>(rest), traffic.jobs.size());
    std::uninitialized_fill(times.begin(), times.end(), JobTimes());
    const auto run = [&] {
        Simulation simulation(scenario, traffic, times);
        simulation.run();
        *findings = simulation.findings();
    };
    const auto failures = run_isolated({"", run});
    if (!failures) {
        return fail(failures.error());
    }
    if (!failures->empty()) {
        return fail(Errc::invalid_argument,
                    scenario.source.library.path + ": " + failures->front());
    }
    SimulationResult result{{times.begin(), times.end()}, findings->chose_workers};
    std::istringstream warnings(findings->warnings.data());
    for (std::string line; std::getline(warnings, line);) {
        result.warnings.push_back(line);
    }
    return result;
}

} // namespace queen::conformance
