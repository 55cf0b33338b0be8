#pragma once
#include "load/clients.hpp"
#include "replay/recording.hpp"

#include <memory>

namespace queen::bench::replay {

/// Pushes recorded messages, with their names and sizes, and consumes and verifies them for every
/// group. Its clients stay connected between calls, but send requests only during them.
class Player {
public:
    /// Creates the queue. @param recording outlives the object
    /// @param clients the numbers of producers and consumers, and how the consumers pop
    /// @param speed divides the recorded times
    Player(const Recording& recording, Workload clients, Endpoint broker, double speed);
    ~Player();

    /// Resets the statistics, pushes each message when it is due, and lets the consumers catch up.
    /// A pause in the recording ends early once they have, so a backlog lasts as long as it did.
    /// @param arrivals at least one; the first, and the opening backlog, are due at once
    /// @return false if, after the last message was due, none is delivered for `grace` longer
    /// than the limits, durations and retries explain
    /// @throws std::runtime_error if the broker rejects a request
    bool play(std::span<const Arrival> arrivals, Nanoseconds grace);

    const Statistics& statistics() const noexcept { return context_.statistics; }
    const std::deque<Group>& groups() const noexcept { return groups_; }
    /// Checks all groups now. Messages that are still in the queue count as lost.
    Verification verification() const;

private:
    class Sender;
    class Receiver;
    struct Planned {
        const Arrival* arrival;
        SteadyTime due;
    };

    std::string_view filler(const Message& message, const Arrival& arrival) const;
    Nanoseconds scaled(Nanoseconds time) const;
    Run next_run(const Group& group, const Planned& planned);
    void count_wait(const Group& group, const Planned& planned, SteadyTime received,
                    Nanoseconds work);
    std::int64_t undelivered() const;

    const Recording& recording_;
    const Workload clients_;
    const Endpoint broker_;
    const double speed_;
    const conformance::JobTraffic traffic_;
    Nanoseconds longest_pause_{};
    std::map<std::pair<const Group*, const Planned*>, std::uint32_t>
        retries_; ///< of unfinished jobs
    std::int64_t runs_ = 0;
    std::string noise_; ///< every payload is a part of it
    const std::vector<std::string_view> customers_, listed_customers_; ///< by partition
    ClientContext context_;
    std::deque<Group> groups_;
    std::vector<std::deque<Planned>> planned_; ///< by producer and sequence
    std::vector<std::unique_ptr<Sender>> senders_;
    std::vector<std::unique_ptr<Receiver>> receivers_;
};

} // namespace queen::bench::replay
