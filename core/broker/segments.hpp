#pragma once
#include "base/clock.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"

#include <memory>
#include <string>

namespace queen::store {
class Database;
template <class Request, class Outcome>
class Batcher;
} // namespace queen::store

namespace queen::broker {

struct StoredSegment {
    Offset base{-1};
    Offset end{-1}; ///< the last offset
    WallTime created_at{};
    std::string blob;
};

/// Reads stored segments by offset.
/// @thread any
class Segments {
public:
    /// @param wait the longest wait for a read to start
    Segments(store::Database& database, Workers& workers, const Clock& clock,
             std::chrono::milliseconds wait);
    ~Segments();

    /// Reads the segment that holds an offset. Concurrent reads share a statement.
    /// @return nullopt if retention has deleted it
    Task<Result<std::optional<StoredSegment>>> at(Uuid partition_id, Offset offset);

    struct Position {
        Uuid partition_id;
        Offset offset;
    };

private:
    using Reads = store::Batcher<Position, std::optional<StoredSegment>>;

    const Clock& clock_;
    const std::chrono::milliseconds wait_;
    const std::unique_ptr<Reads> reads_;
};

} // namespace queen::broker
