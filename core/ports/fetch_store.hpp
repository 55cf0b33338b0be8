#pragma once
#include "ports/store.hpp"

namespace queen {

struct NamedPartition {
    std::string queue, partition;
};

struct FetchEntry : NamedPartition {
    std::int64_t offset = 0;
    std::int64_t max_bytes = 0;
};

/// The bounds of a partition, and its segments from the one that holds the requested offset.
struct LogSlice {
    struct Segment {
        std::int64_t base = 0;
        WallTime created_at{};
        std::string blob;
    };
    bool found = false;
    std::int64_t start = -1; ///< the oldest stored offset
    std::int64_t end = -1;   ///< the offset of the next message to be pushed
    std::vector<Segment> segments;
};

struct ChangedEntry {
    std::string queue;
    WallTime since{};
    std::string after; ///< the last partition of the previous page
    bool bad_cursor = false;
    std::int32_t limit = 0;
};

/// Reads the log without a lease. Strings are response bodies. Callbacks run on a worker.
/// @thread any
class FetchStore {
public:
    virtual ~FetchStore() = default;
    /// Returns one slice per entry. The limits apply to compressed bytes, to within a segment.
    virtual void read(std::string_view tenant, std::vector<FetchEntry> entries,
                      std::int64_t total_bytes, Done<std::vector<LogSlice>> done) = 0;
    /// Returns one slice without segments per partition. Concurrent calls share a statement.
    virtual void bounds(std::string_view tenant, std::vector<NamedPartition> partitions,
                        Done<std::vector<LogSlice>> done) = 0;
    virtual void changed(std::string_view tenant, std::vector<ChangedEntry> entries,
                         Done<std::string> done) = 0;
    virtual void positions(std::string_view tenant, std::string group,
                           std::vector<NamedPartition> entries, Done<std::string> done) = 0;
    virtual void all_positions(std::string_view tenant, std::string group,
                               Done<std::string> done) = 0;
};

} // namespace queen
