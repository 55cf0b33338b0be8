#include "broker/peers/peer_writes.hpp"

#include "base/await.hpp"
#include "base/repeat.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

namespace queen::broker {

struct PeerWrites::Written {
    std::size_t position; ///< of the queue, from 1
    WallTime since;
    std::vector<std::string> names;
    std::vector<Uuid> ids;
    std::vector<Offset> last_offsets;
    std::vector<std::int32_t> priorities; ///< empty for a queue with ordering
    std::optional<WallTime> repaired_at;
};

namespace {

using namespace store;

constexpr std::chrono::seconds kHeartbeatInterval{20};
/// A queue stays watched while its consumers work between two pops. By the end of this time, a
/// source has dropped what it knew of the queue, or scans it at the next pop.
constexpr std::chrono::minutes kWatchTime{5};
constexpr std::int32_t kMaxWrittenPartitions = 10'000; ///< of one queue; a guess

struct WatchArgument {
    Tenant tenant;
    Text queue;
    std::optional<WallTime> since;
    QUEEN_SQL_ROW(watched_queue, tenant, queue, since)
};

const Query<void(Uuid process)> kHeartbeat{
    "heartbeat", "select queen.broker_heartbeat_v1($1)", {.repeat = Repeat::once}};
const Query<std::vector<PeerWrites::Written>(Uuid process, std::vector<WatchArgument>,
                                             std::int32_t)>
    kRecentWrites{"recent_writes", "select * from queen.recent_writes_v2($1, $2, $3)", kRead};

struct FreedArgument {
    Tenant tenant;
    Text queue, partition;
    QUEEN_SQL_ROW(freed_partition, tenant, queue, partition)
};
struct FreedRow {
    WallTime since, at;
    std::string tenant, queue;
    std::vector<std::string> partitions;
};
const Query<std::vector<FreedRow>(Uuid process, std::vector<FreedArgument>,
                                  std::optional<WallTime> since)>
    kExchangeFreed{"exchange_freed",
                   "select * from queen.exchange_freed_v1($1, $2, $3)",
                   {.repeat = Repeat::once}};

std::pair<std::string_view, std::string_view> tenant_and_queue(std::string_view key) {
    const std::size_t separator = key.find(kKeySeparator);
    return {key.substr(0, separator), key.substr(separator + 1)};
}

} // namespace

Task<> PeerWrites::run(std::stop_token stop) {
    // The next round, and the sources' own scans, make up for one that fails.
    return repeat_until_stopped(
        with_.ticker, with_.workers, with_.clock,
        {[this, stop] { return run_round(stop); }, [](const std::string&) {}, kHeartbeatInterval},
        stop);
}

Task<SteadyTime> PeerWrites::run_round(std::stop_token stop) {
    const SteadyTime now = with_.clock.now();
    if (now >= next_heartbeat_) {
        const auto sent = co_await with_.database.run(kHeartbeat(process_));
        next_heartbeat_ = sent ? now + kHeartbeatInterval : now;
    }
    if (interval_.count() == 0) {
        co_return now + kHeartbeatInterval;
    }
    std::erase_if(watches_, [&](const auto& entry) { return entry.second.until < now; });
    with_.consumers.visit_active(
        std::exchange(last_round_, now), [&](std::string_view tenant, const Consumer& consumer) {
            watches_[queue_key(tenant, consumer.queue)].until = now + kWatchTime;
        });
    const bool has_peers = with_.probe.may_have(WorkProbe::kPeers);
    others_running_ = false;
    if (has_peers && !watches_.empty()) {
        co_await poll();
    }
    if (auto own = with_.announcer.take_unannounced(); others_running_ || !own.empty()) {
        co_await exchange_freed(std::move(own));
    }
    if (!has_peers) {
        co_await with_.probe.wait_for(WorkProbe::kPeers, stop, interval_);
        co_return now;
    }
    co_return now + interval_;
}

Task<> PeerWrites::poll() {
    std::vector<WatchArgument> arguments;
    std::vector<decltype(watches_)::value_type*> entries;
    for (auto& entry : watches_) {
        const auto [tenant, queue] = tenant_and_queue(entry.first);
        arguments.push_back({tenant, queue, entry.second.since});
        entries.push_back(&entry);
    }
    const auto rows =
        co_await with_.database.run(kRecentWrites(process_, arguments, kMaxWrittenPartitions));
    others_running_ = rows && !rows->empty();
    if (others_running_ &&
        std::exchange(repaired_at_, rows->front().repaired_at) != rows->front().repaired_at) {
        with_.cursors_changed();
    }
    for (std::size_t i = 0; rows && i < rows->size(); ++i) {
        auto& [key, watch] = *entries.at((*rows)[i].position - 1);
        announce(key, watch, (*rows)[i]);
    }
}

Task<> PeerWrites::exchange_freed(Announcer::Unannounced own) {
    std::vector<FreedArgument> arguments;
    arguments.reserve(own.size());
    for (const auto& [tenant, queue, partition] : own) {
        arguments.push_back({tenant, queue, partition});
    }
    const auto rows =
        co_await with_.database.run(kExchangeFreed(process_, arguments, freed_since_));
    if (!rows) {
        co_return;
    }
    const auto before = std::exchange(freed_seen_, {});
    for (const FreedRow& row : *rows) {
        freed_since_ = row.since;
        if (before.contains(*freed_seen_.emplace(row.at, queue_key(row.tenant, row.queue)).first)) {
            continue;
        }
        std::vector<Arrival> arrivals;
        arrivals.reserve(row.partitions.size());
        for (const std::string& partition : row.partitions) {
            arrivals.push_back({.partition = partition, .partition_id = {}});
        }
        with_.announcer.arrived(row.tenant, row.queue, plugin::Origin::peer, arrivals);
    }
}

void PeerWrites::announce(const std::string& key, Watch& watch, const Written& written) const {
    std::vector<Arrival> arrivals;
    std::map<Uuid, Offset> seen;
    for (std::size_t i = 0; i < written.ids.size(); ++i) {
        seen.emplace(written.ids[i], written.last_offsets.at(i));
        if (const auto known = watch.seen.find(written.ids[i]);
            known == watch.seen.end() || known->second != written.last_offsets[i]) {
            arrivals.push_back(
                {.partition = written.names.at(i),
                 .partition_id = written.ids[i],
                 .priority = written.priorities.empty() ? 0 : written.priorities.at(i)});
        }
    }
    watch.seen = std::move(seen);
    watch.since = written.since;
    if (!arrivals.empty()) {
        const auto [tenant, queue] = tenant_and_queue(key);
        with_.announcer.arrived(tenant, queue, plugin::Origin::peer, arrivals);
    }
}

} // namespace queen::broker
