// Storage for stream queries and their state.
#pragma once
#include "ports/transaction_store.hpp"

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <vector>

namespace queen {

struct StreamQuery {
    std::string tenant;
    std::string name;
    std::string source_queue;
    std::string sink_queue;  ///< may be empty
    std::string config_hash; ///< the client's fingerprint of its operators
    bool reset = false;      ///< delete the state if the stored hash differs
};

struct StreamRegistration {
    Uuid query_id;
    bool fresh = false;    ///< the query was created
    bool reset = false;    ///< its state was deleted
    bool mismatch = false; ///< the stored hash differs, and nothing was changed
};

/// Selects state of one query in one partition. An empty filter matches every row.
struct StateFilter {
    std::string tenant;
    Uuid query_id;
    Uuid partition_id;
    std::vector<std::string> keys;
    std::string key_prefix;
    std::optional<std::int64_t> ripe_at; ///< the latest window end, in ms since 1970
    std::int64_t max_bytes = 0;          ///< of the result
    bool may_flush = true;               ///< false for a caller that can only read
};

/// Asks for one page of the partitions in which a query has state.
struct StatePartitions {
    std::string tenant;
    Uuid query_id;
    Uuid after; ///< zeros for the first page
    std::int32_t limit = 0;
    std::chrono::milliseconds untouched{0}; ///< leaves out partitions that changed more recently
};

/// Asks for an empty lease on each of these partitions that is idle.
struct StreamClaim {
    std::string tenant;
    Uuid query_id;
    std::vector<Uuid> partition_ids;
    std::string group;
    std::chrono::seconds lease{0}; ///< 0: the queue's
};

struct StateValue {
    std::string json;
    std::optional<std::int64_t> window_end; ///< in ms since 1970
};

/// The part of a cycle that an ordinary transaction lacks.
struct StreamCycle {
    Uuid query_id;
    Uuid partition_id;
    std::string group;
    std::map<std::string, std::optional<StateValue>> changes; ///< by key; nullopt deletes it
    std::int32_t ack_count = 0; ///< messages that the client processed; 0 if unknown
    bool release_lease = true;
};

struct CycleOutcome {
    /// `settled` lists the call's only ack once for every message that it covered.
    TransactionOutcome transaction;
    std::string source_queue;
    std::string rejection; ///< set if the cycle was rejected before its transaction ran
    bool skipped = false;  ///< the rejected cycle was a flush that conflicted with another cycle
};

/// @thread any
class StreamStore {
public:
    virtual ~StreamStore() = default;

    virtual void register_query(SteadyTime deadline, StreamQuery query,
                                Done<StreamRegistration> done) = 0;
    /// Returns a JSON array of {key, value, updated_at} in key order.
    /// @errors not_found for an unknown query; too_large
    virtual void read_state(SteadyTime deadline, StateFilter filter, Done<std::string> done) = 0;
    /// These two return the response as JSON.
    /// @errors not_found for an unknown query
    virtual void list_partitions(SteadyTime deadline, StatePartitions page,
                                 Done<std::string> done) = 0;
    virtual void claim(SteadyTime deadline, StreamClaim claim, Done<std::string> done) = 0;
    /// Commits the state changes together with the segments of `call` and its ack, if it has one.
    virtual void commit(SteadyTime deadline, std::shared_ptr<const StreamCycle> cycle,
                        TransactionCall call, Done<CycleOutcome> done) = 0;
};

} // namespace queen
