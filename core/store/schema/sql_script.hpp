#pragma once
#include <cstddef>
#include <string>
#include <string_view>
#include <vector>

namespace queen::store {

/// The part of a migration between two lines `-- @`. It runs as one transaction.
struct SqlStep {
    std::string text;
    std::size_t ordinal = 0; ///< within the file, from 1
    std::string preview;     ///< its first words, on one line
    bool concurrent = false; ///< builds or drops an index CONCURRENTLY, outside a transaction
};

/// Parts without a statement are left out, but counted.
std::vector<SqlStep> split_sql(std::string_view text);

} // namespace queen::store
