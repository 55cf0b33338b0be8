// Brokers that share an experiment, with memory in place of the database.
#pragma once
#include "base/json/fields.hpp"
#include "broker/experiments/experiment.hpp"
#include "broker/experiments/verdict.hpp"

#include <deque>

namespace queen::broker {

class SimulatedBrokers {
public:
    static constexpr std::chrono::seconds kPeriod{30};
    static constexpr WallTime kStart{std::chrono::days{20'000}};

    SimulatedBrokers(std::string_view route, const Criterion& criterion, std::size_t count = 1)
        : design_{Schedule(route, kPeriod), criterion} {
        for (std::size_t i = 0; i < count; ++i) {
            brokers_.emplace_back("id", design_).set_state(state_);
        }
    }

    Experiment& at(std::size_t index) { return brokers_.at(index); }
    std::size_t arm_at(WallTime time) const { return design_.schedule.arm_at(time); }

    /// Collects the counts of all brokers, and judges the pairs whose following pair has ended.
    const ExperimentTotals& judge(WallTime now) {
        for (Experiment& broker : brokers_) {
            for (auto& [pair, counts] : broker.take_counts()) {
                pending_[pair].is_left_out |= counts.is_left_out;
                for (auto& [key, group] : counts.groups) {
                    pending_[pair].add(key, stored(std::move(group)));
                }
            }
        }
        state_.judged_pair = design_.schedule.pair_at(now) - 2;
        while (!pending_.empty() && pending_.begin()->first <= state_.judged_pair) {
            auto counts = std::move(pending_.extract(pending_.begin()).mapped());
            totals_->add(std::move(counts), design_, has_all_brokers);
        }
        for (auto& [key, group] : totals_->groups) {
            group = stored(std::move(group));
        }
        for (Experiment& broker : brokers_) {
            broker.set_state(state_);
        }
        return *totals_;
    }
    ExperimentAnalysis analysis(WallTime now) {
        return analyze(judge(now), design_.criterion, {"old", "new"}, has_all_brokers);
    }

    bool has_all_brokers = true;
    bool uses_stored_form = true; ///< long simulations are quicker without it

private:
    template <class Value>
    Value stored(Value value) const {
        if (!uses_stored_form) {
            return value;
        }
        return json::from_text<Value>(json::to_text(value)).value();
    }

    Design design_;
    std::shared_ptr<ExperimentTotals> totals_ = std::make_shared<ExperimentTotals>();
    Experiment::State state_{.start = kStart, .totals = totals_};
    std::deque<Experiment> brokers_;
    CountsByPair pending_;
};

} // namespace queen::broker
