// Reads the stored payloads of a queue, to find jobs by their tasks and arguments. Nothing is
// indexed, so pushes pay nothing, and encrypted queues can be searched.
#pragma once
#include "base/result.hpp"
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "model/argument_filter.hpp"

#include <queen/plugin/types.hpp>

#include <set>

namespace queen::broker {

/// Where a scan continues. sql/functions/reports/find_jobs.sql describes the fields.
struct ScanPlace {
    static constexpr std::int32_t kTimers = 0, kMessages = 1, kDeadLetters = 2, kEnd = 5;

    std::int32_t source = kTimers;
    std::optional<std::string> key{};
    std::int64_t position = 0;

    /// @errors invalid_argument
    static Result<ScanPlace> of_cursor(std::string_view cursor);
    /// @return nullopt at the end
    std::optional<std::string> cursor() const;
};

struct JobSearch {
    std::optional<std::string> task{}, state{};
    ArgumentFilter arguments{};
    ScanPlace after{};
};

/// The matches in a part of one source. The first three members have an element for each.
struct ScannedPart {
    struct Match {
        std::string task, payload, transaction_id;
    };

    std::vector<Match> matches;
    std::vector<std::string> keys;
    std::vector<std::int64_t> positions;
    std::set<std::string> paths; ///< at which the first matches have the wanted values
    std::int64_t examined = 0;
    std::int64_t unreadable = 0; ///< damaged, or encrypted with a key that the broker lacks
    ScanPlace next;
};

struct ScanBounds {
    std::size_t matches;
    std::size_t partitions; ///< that have matches
};

/// Reads a bounded part of the next source that has anything left. Only the caller checks the
/// state.
Task<Result<ScannedPart>> scan_payloads(Engine& engine, std::string_view tenant, Uuid queue,
                                        const JobSearch& search, ScanBounds bounds);

} // namespace queen::broker
