// What PostgreSQL achieves without a broker. The client is one epoll thread that runs prepared
// statements, each in its own transaction. Every function returns messages per second, works on
// scratch tables that it drops afterwards, and throws std::runtime_error if a statement fails.
#pragma once
#include "load/workload.hpp"

#include <optional>

namespace queen::bench {

/// The unit U: a single-row INSERT of 256 bytes from 16 connections.
double measure_unit(const std::string& conninfo, Nanoseconds duration);

/// The operation that a push-only or pop-only workload asks of the database.
struct SqlOperation {
    bool push = true;
    std::int64_t messages = 1;

    auto operator<=>(const SqlOperation&) const = default;
};

/// Set-based statements on copies of the broker's tables, from two connections on disjoint
/// partitions, without name lookup or deduplication. A push appends one segment to each of 32
/// partitions. A pop claims 16 cursors and reads their segments, then acknowledges them.
double measure_sql_limit(const std::string& conninfo, SqlOperation operation, Nanoseconds duration);

/// pgmq's send, or its read and delete, from 16 connections.
/// @return nothing if pgmq is not installed in the database
std::optional<double> measure_pgmq(const std::string& conninfo, SqlOperation operation,
                                   Nanoseconds duration);

} // namespace queen::bench
