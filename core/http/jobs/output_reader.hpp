#pragma once
#include "broker/jobs/output.hpp"
#include "http/parsing/query.hpp"

namespace queen::http {

inline constexpr std::int32_t kMaxOutputWaitMs = 60'000;

/// POST /output
Result<std::vector<broker::OutputWrite>> read_output_writes(std::string_view body);
/// POST /output/read
Result<broker::OutputRead> read_output_positions(std::string_view body);
/// The parameter `after`, or 0.
Result<std::int64_t> read_output_offset(const Query& query);

} // namespace queen::http
