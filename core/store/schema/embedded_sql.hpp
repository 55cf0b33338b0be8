#pragma once
#include <span>
#include <string_view>

namespace queen::store {

struct SqlFile {
    std::string_view name; ///< relative to sql/, as in "functions/push/append.sql"
    std::string_view text;
};

/// The files of sql/ that the installer needs, compiled in, in name order.
std::span<const SqlFile> embedded_sql();

} // namespace queen::store
