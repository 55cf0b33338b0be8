// Plays a recording under one set-up, and sums up what each customer gets.
#pragma once
#include "model/customers.hpp"
#include "what_if/self_check.hpp"
#include "what_if/setup.hpp"

namespace queen::bench::what_if {

/// A job that waits longer belongs to a backlog.
inline constexpr std::chrono::seconds kBacklogWait{1};

struct CustomerResult {
    Waits waits;
    double time_share = 0; ///< of the work that began while jobs were still arriving
};

using Curve = std::vector<std::pair<Nanoseconds, double>>; ///< times count from the opening

struct Prediction {
    std::map<std::string, CustomerResult> listed; ///< see Recording::listed_customers()
    double typical_wait_ms = 0;                   ///< see kTypicalWait
    double busy = 0;                              ///< the share of the slots' time
    double throughput = 0;                        ///< jobs per second, until the last has finished
    /// From the opening until its last job starts; missing if it outlasts the recording by a day.
    std::optional<Nanoseconds> backlog_ends;
    Curve backlog;
    Curve typical_waits, longest_waits; ///< in ms, by the time of arrival; the p95 of one customer
};

struct WorstWait {
    std::optional<std::string> customer{}; ///< missing if there is no job
    double milliseconds = 0;
};

class Predictor {
public:
    using Times = std::vector<conformance::JobTimes>;

    /// @param recording outlives the object
    Predictor(const replay::Recording& recording, std::optional<Nanoseconds> work_time);

    /// @throws std::runtime_error if the plugin fails
    conformance::SimulationResult play(const Setup& setup) const;
    Prediction summarize(const Setup& setup, const Times& times) const;
    SelfCheck check(const Times& times) const;
    /// The highest of the customers' quantiles.
    /// @param keys by the recording's partitions: whether their jobs count
    WorstWait worst_wait(const Times& times, double quantile, const std::vector<bool>& keys) const;
    /// The slots that the arriving work would keep busy if it continued. 0 if the recording is no
    /// longer than `burst`, because it then shows no rate.
    double offered_load(Nanoseconds burst) const;

private:
    Nanoseconds wait_of(std::size_t job, const Times& times) const;
    CustomerWaits waits_of(const Times& times, std::size_t first, std::size_t end,
                           const std::vector<bool>* keys = nullptr) const;
    void add_curves(Prediction& prediction, const Times& times) const;

    const replay::Recording& recording_;
    const conformance::JobTraffic traffic_;
    std::vector<Customer> customers_;
    std::vector<std::uint32_t> customer_of_; ///< by job
};

} // namespace queen::bench::what_if
