#pragma once
#include "harness/sql_session.hpp"
#include "support/paths.hpp"

#include <fstream>
#include <sstream>
#include <string>

namespace queen::test {

inline std::string file_text(const std::string& path) {
    const std::ifstream in(path);
    std::stringstream text;
    text << in.rdbuf();
    return text.str();
}

/// The text of sql/schema.sql for this database. It has comments only with the text of
/// `migrations`.
inline std::string describe_schema(SqlSession& session, bool sort_columns,
                                   const std::string& migrations = "") {
    return session.one(file_text(source_path("tests/sql/schema/describe.sql")),
                       {sort_columns, migrations});
}

} // namespace queen::test
