#pragma once
#include "base/task.hpp"
#include "base/workers.hpp"
#include "broker/engine.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/pop/consumers.hpp"
#include "broker/work_probe.hpp"
#include "model/uuid7.hpp"

#include <functional>
#include <map>

namespace queen::broker {

/// Finds the messages that other brokers have stored. One statement for each interval lists the
/// recently written partitions of all queues that have consumers. Another exchanges the partitions
/// that acks have freed. It also runs beside a mesh, which may not link every pair of brokers.
/// @thread run() on a worker
class PeerWrites {
public:
    struct Dependencies {
        store::Database& database;
        const Consumers& consumers;
        Announcer& announcer;
        WorkProbe& probe;
        Ticker& ticker;
        Workers& workers;
        const Clock& clock;
        std::function<void()> cursors_changed;
    };

    /// @param interval zero: it only tells the other brokers that this one is running
    PeerWrites(Dependencies dependencies, Nanoseconds interval)
        : with_(std::move(dependencies)), interval_(interval) {}

    Task<> run(std::stop_token stop);

    /// Identifies this broker among those with a heartbeat.
    const Uuid& process() const noexcept { return process_; }

    struct Written;

private:
    struct Watch {
        SteadyTime until;
        std::optional<WallTime> since{};
        std::map<Uuid, Offset> seen{}; ///< the last offsets in the previous result
    };

    Task<SteadyTime> run_round(std::stop_token stop);
    Task<> poll();
    Task<> exchange_freed(Announcer::Unannounced own);
    void announce(const std::string& key, Watch& watch, const Written& written) const;

    const Dependencies with_;
    const Nanoseconds interval_;
    const Uuid process_ = Uuid7().next();
    SteadyTime next_heartbeat_ = SteadyTime::min();
    SteadyTime last_round_ = SteadyTime::min();
    std::optional<WallTime> repaired_at_;
    std::map<std::string, Watch> watches_; ///< by queue_key()
    bool others_running_ = false;          ///< as far as the last poll has shown
    std::optional<WallTime> freed_since_;
    std::set<std::pair<WallTime, std::string>> freed_seen_; ///< the rows of the previous result
};

} // namespace queen::broker
