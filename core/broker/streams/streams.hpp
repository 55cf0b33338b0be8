// The broker's side of stream processing; the operators run in the client. A cycle is a transaction
// with state changes, so Transactions commits it.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"

#include <queen/plugin/types.hpp>

#include <chrono>
#include <optional>
#include <string>
#include <vector>

namespace queen::broker {

struct StreamQuery {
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
    Uuid query_id;
    Uuid after; ///< zeros for the first page
    std::int32_t limit = 0;
    std::chrono::milliseconds untouched{0}; ///< leaves out partitions that changed more recently
};

/// Asks for an empty lease on each of these partitions that is idle.
struct StreamClaim {
    Uuid query_id;
    std::vector<Uuid> partition_ids;
    std::string group;
    std::int32_t lease_seconds = 0; ///< 0: the queue's
};

Task<Result<StreamRegistration>> register_query(Engine& engine, std::string_view tenant,
                                                const StreamQuery& query);

/// @return a JSON array of {key, value, updated_at} in key order
/// @errors not_found for an unknown query; too_large
Task<Result<std::string>> read_state(Engine& engine, std::string_view tenant,
                                     const StateFilter& filter);

/// These two return a JSON document in the form of the API.
/// @errors not_found for an unknown query
Task<Result<std::string>> list_state_partitions(Engine& engine, std::string_view tenant,
                                                const StatePartitions& page);
Task<Result<std::string>> claim_idle_partitions(Engine& engine, std::string_view tenant,
                                                const StreamClaim& claim);

} // namespace queen::broker
