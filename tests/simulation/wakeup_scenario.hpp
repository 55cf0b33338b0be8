#pragma once
#include "simulation/simulated_queue.hpp"

#include <deque>
#include <initializer_list>
#include <optional>
#include <random>

namespace queen::test {

enum class QueueMode { cumulative, ordered, unordered, keyed };

/// Random events on one queue, with quiet periods in which a lost wake-up shows. It checks that
/// whenever the database could deliver a job, some waiting pop receives one in time.
class WakeupScenario {
public:
    using Time = std::chrono::milliseconds;
    static constexpr Time kLimit{2'000};
    /// The limit after another broker has ended a lease or a pause.
    static constexpr Time kLimitAfterPeer{10'000};

    /// Call it once for a cluster, before the first scenario.
    static void prepare(SimulatedCluster& cluster);
    /// Starts the scenario, which goes on while the cluster runs.
    WakeupScenario(SimulatedCluster& cluster, QueueMode mode, std::uint32_t seed);

    /// The first violation with the events before it; empty if there is none.
    const std::string& violation() const { return violation_; }
    int deliveries() const { return deliveries_; }

private:
    /// The consumer at one broker.
    struct Consumer {
        std::optional<std::stop_source> connection; ///< of its waiting pop
        std::optional<Time> owed_since;             ///< a job has been deliverable while it waited
        Time excused_until{0};
    };
    struct Lease {
        PoppedJob job;
        std::size_t broker;
        Time until;
    };

    bool chance(unsigned percent) { return random_() % 100 < percent; }
    template <class T>
    T any_of(std::initializer_list<T> choices) {
        return choices.begin()[random_() % choices.size()];
    }
    std::size_t any_broker() { return random_() % cluster_.brokers(); }
    std::string any_key() { return any_of({"a", "a", "b", "c"}); }
    bool is_individual() const { return mode_ != QueueMode::cumulative; }
    bool is_unordered() const { return is_individual() && mode_ != QueueMode::ordered; }

    void next_event();
    void push();
    void end_delivery();
    void operate_on_job();
    void change_limits();
    void pause_for_a_while();
    void clean_up_keys();
    void toggle_consumer(std::size_t broker);

    void pop(std::size_t broker);
    void send(SimulatedCluster::Request request);
    void excuse_peers_of(std::size_t broker, Time from);
    void check();
    void note(const std::string& event);
    void report(const std::string& problem);

    SimulatedCluster& cluster_;
    const QueueMode mode_;
    std::mt19937 random_;
    SimulatedQueue queue_;
    const std::chrono::seconds lease_time_{any_of({3, 20, 20})};
    const bool has_limits_ = is_individual() && chance(60);
    std::vector<Consumer> consumers_{cluster_.brokers()};
    std::vector<Lease> leases_;
    std::deque<std::string> tracked_; ///< the ids of the latest tracked jobs
    std::deque<std::string> events_;
    std::string violation_;
    int deliveries_ = 0;
};

} // namespace queen::test
