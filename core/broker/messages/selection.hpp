#pragma once
#include "base/clock.hpp"
#include "base/sql_row.hpp"

#include <optional>
#include <string>

namespace queen::broker {

/// Selects tracked jobs, retrying messages or dead letters. An absent field matches everything.
struct JobSelection {
    std::optional<std::string> consumer_group{}, partition{};
    std::optional<std::string> task{}, error_type{}; ///< empty: those that have none
    std::optional<std::string> error{};              ///< a part of the last error
    std::optional<std::string> state{}, id_prefix{}; ///< of a job
    std::optional<WallTime> from_at{}, to_at{};      ///< `to_at` is exclusive
    std::optional<std::string> error_place{};        ///< empty: those that have none
    QUEEN_SQL_ROW(selection_v2, consumer_group, partition, task, error_type, error, state,
                  id_prefix, from_at, to_at, error_place)

    bool names_failure() const noexcept { return task || error_type || error_place || error; }
};

} // namespace queen::broker
