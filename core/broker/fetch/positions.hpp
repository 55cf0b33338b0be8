// What a reader by offset needs besides messages: which partitions changed, and where groups stand.
#pragma once
#include "base/clock.hpp"
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"

#include <span>
#include <string>

namespace queen::broker {

struct NamedPartition {
    std::string queue, partition;
};

struct ChangedEntry {
    std::string queue;
    WallTime since{};
    std::string after; ///< the last partition of the previous page
    bool bad_cursor = false;
    std::int32_t limit = 0;
};

/// Lists one page of recently written partitions for each entry.
Task<Report> changed_partitions(Engine& engine, std::string_view tenant,
                                std::span<const ChangedEntry> entries);

Task<Result<std::string>> group_positions(Engine& engine, std::string_view tenant,
                                          std::string_view group,
                                          std::span<const NamedPartition> partitions);
Task<Report> all_group_positions(Engine& engine, std::string_view tenant, std::string_view group);

} // namespace queen::broker
