// The filters that the commands on jobs, retrying messages and dead letters share.
#pragma once
#include "cli/command.hpp"

namespace queen::ctl {

inline constexpr Flag kGroupFilter{"group", "NAME", "Filter by consumer group."};
inline constexpr Flag kPartitionFilter{"partition", "NAME", "Filter by partition."};
inline constexpr Flag kTaskFilter{"task", "NAME", "Filter by task name."};
inline constexpr Flag kErrorTypeFilter{"error-type", "NAME", "Filter by the last error's type."};
inline constexpr Flag kErrorPlaceFilter{"error-place", "PLACE",
                                        "Filter by a place that queenctl failures shows."};
inline constexpr Flag kErrorFilter{"error", "TEXT", "Filter by a part of the last error."};
inline constexpr Flag kAfterPage{"after", "CURSOR",
                                 "Continue from the cursor printed after the previous page."};
inline constexpr Flag kCountOnly{"count", "", "Print only how many match."};

/// The filters and --after, by their names in the API.
Query selection_of(const Arguments& arguments);

/// Prints a list with `print`, or its size with --count.
Result<Exit> show_selected(Session& session, const std::string& path,
                           void (*print)(Session&, json::Value));

struct BulkCommand {
    std::string path;
    std::string count; ///< the member of a response that counts what was changed
    std::string label; ///< for that number
    Query fields{};    ///< beside the filters
    std::optional<std::string> to_group{}; ///< JSON
};
/// Posts page after page, and shows the progress. It is safe to interrupt and repeat.
/// @return Exit::failed if something was skipped
Result<Exit> run_bulk(Session& session, const BulkCommand& command);

/// The line that names the cause: the first of a JavaScript stack, and otherwise the last.
std::string error_cell(const Session& session, json::Value error);

} // namespace queen::ctl
