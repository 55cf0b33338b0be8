#pragma once
#include "broker/fetch/fetcher.hpp"

namespace queen::http {

struct PositionsRequest {
    std::string group;
    std::optional<std::vector<broker::NamedPartition>>
        entries; ///< nullopt: all of the group's cursors
};

// Errors name the field: invalid_argument, name_too_long.
Result<broker::FetchRequest> read_fetch(std::string_view text);
Result<std::vector<broker::ChangedEntry>> read_changed(std::string_view text);
Result<PositionsRequest> read_positions(std::string_view text);

} // namespace queen::http
