// The logs and values of tracked jobs. sql/functions/output has the rules.
#pragma once
#include "base/sql_row.hpp"
#include "broker/jobs/jobs.hpp"

namespace queen::broker {

/// Lines or values that a worker appends to a job that it holds.
struct OutputWrite {
    Uuid partition_id;
    Offset offset{-1};
    std::string lease;
    std::int64_t seq = 0;
    bool is_log = false;
    std::string source{};  ///< the worker of lines, or the step of values
    bool restarts = false; ///< the step's earlier values are discarded first
    std::int32_t entries = 0;
    std::int32_t bytes = 0; ///< what counts against the limits
    std::string json{};     ///< an array
};

struct UnstoredOutput {
    std::size_t n; ///< of the write, from 1
    std::string status;
    std::optional<std::string> error;
};

struct OutputPosition {
    std::string queue, job_id;
    std::int64_t after = 0;
    QUEEN_SQL_ROW(output_position, queue, job_id, after)
};

struct OutputRead {
    bool is_log = false;
    std::vector<OutputPosition> positions{};
    std::chrono::milliseconds wait{}; ///< for the first job that has a page
};

/// The entries of one write. Some may precede the position that was asked for.
struct OutputBatch {
    std::int64_t first; ///< the offset
    std::int32_t run, attempt;
    std::string source;
    bool is_gap;                     ///< it stands for deleted values
    std::optional<std::string> json; ///< an array; absent for a start or a gap
};

struct OutputPage {
    std::size_t index = 0; ///< of the position
    std::vector<OutputBatch> batches{};
    bool has_more = false, has_ended = false;
    std::optional<Error> error{}; ///< not_found or undecryptable
};

Task<Result<std::vector<UnstoredOutput>>> write_output(Engine& engine, std::string_view tenant,
                                                       std::vector<OutputWrite> writes);
/// An unfinished job without new entries has no page. Nor do the jobs that follow 4 MiB of pages.
Task<Result<std::vector<OutputPage>>> read_output(Engine& engine, std::string_view tenant,
                                                  const OutputRead& read, std::stop_token stop);

} // namespace queen::broker
