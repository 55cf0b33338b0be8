// Decides which waiting statement gets the next free connection.
//
// The priority classes (lanes) with waiting jobs take turns. A lane that is running nothing goes
// first, and one connection stays reserved for each such lane, so a busy lane cannot block the
// others. The flows within a lane take turns too. A flow that is already running leaves the spare
// connections to flows that are not, so one tenant's statements cannot take every connection while
// they wait for locks. Within a flow, jobs start in order of arrival.
#pragma once
#include "base/clock.hpp"
#include "store/pool/session.hpp"

#include <array>
#include <functional>
#include <list>
#include <map>
#include <memory>
#include <optional>
#include <string>

namespace queen::store {

inline constexpr std::size_t kLanes = 4;

constexpr std::size_t index_of(Lane lane) {
    return static_cast<std::size_t>(lane);
}

/// A queue of jobs within a lane. The owner is usually a tenant; jobs without one share a flow.
struct Flow {
    Flow(Lane lane_in, std::string owner_in = {}) : lane(lane_in), owner(std::move(owner_in)) {}

    Lane lane;
    std::string owner;
};

/// A statement that needs a connection.
struct Job {
    Flow flow;
    SteadyTime submitted;
    SteadyTime deadline; ///< for getting a connection; max() for none
    Repeat repeat;
    std::function<Result<Rows>(Session&)> call;
    std::function<void(Result<Rows>)> done;
};

/// Locks: every function requires the executor's mutex.
class JobQueue {
public:
    /// @param spare the connections that only a flow that is running nothing may take
    explicit JobQueue(std::size_t spare) : spare_(spare) {}

    void push_back(std::unique_ptr<Job> job) { insert(std::move(job), false); }
    /// For a job that was started but could not run.
    void push_front(std::unique_ptr<Job> job) { insert(std::move(job), true); }

    /// Whether a job is entitled to one of `free` connections.
    bool can_start(std::size_t free) { return select(free).has_value(); }
    /// Removes that job, and counts it as running until finished(). @return null if there is none
    std::unique_ptr<Job> start(std::size_t free);
    void finished(const Flow& flow);

    /// Removes a job whose deadline has passed. @return null if there is none
    std::unique_ptr<Job> take_expired(SteadyTime now);
    /// Removes the next job of the first lane that has one. @return null if there is none
    std::unique_ptr<Job> take_any();

    bool has_deadlines() const { return !deadlines_.empty(); }
    bool has_expired(SteadyTime now) const;
    /// @return max() if there is none
    SteadyTime first_deadline_after(SteadyTime now) const;

    bool empty() const;
    std::size_t waiting(std::size_t lane) const { return lanes_[lane].waiting; }
    std::size_t running(std::size_t lane) const { return lanes_[lane].running; }

private:
    struct Waiting;
    using Position = std::list<Waiting>::iterator;
    using Deadlines = std::multimap<SteadyTime, Position>;
    struct Waiting {
        std::unique_ptr<Job> job;
        Deadlines::iterator deadline; ///< end() if it has none
    };
    struct FlowState {
        std::list<Waiting> queue;
        std::size_t running = 0;
    };
    using Flows = std::map<std::string, FlowState>;
    struct LaneState {
        Flows flows; ///< by owner; only those with waiting or running jobs
        std::size_t waiting = 0, running = 0;
        std::string last_owner;       ///< of the flow that started a job last
        std::uint64_t last_start = 0; ///< the value of `starts_` at that time
    };

    void insert(std::unique_ptr<Job> job, bool first);
    std::optional<Position> select(std::size_t free);
    static std::optional<Position> next_in_turn(LaneState& lane, bool running_flows_too);
    std::unique_ptr<Job> take(Position position);
    static void erase_if_idle(LaneState& lane, Flows::iterator flow);

    const std::size_t spare_;
    std::array<LaneState, kLanes> lanes_;
    Deadlines deadlines_;
    std::uint64_t starts_ = 0;
};

} // namespace queen::store
