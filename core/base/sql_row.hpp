#pragma once
#include <string_view>

/// Makes a struct the counterpart of the composite type queen.`type`. It lists the fields, which
/// have the names and the order of the type's attributes. `visit_sql_fields(visit)` passes them all
/// to `visit`.
#define QUEEN_SQL_ROW(type, ...)                                                                   \
    static constexpr std::string_view kSqlName = #type, kSqlFields = #__VA_ARGS__;                 \
    template <class Visit>                                                                         \
    auto visit_sql_fields(Visit visit) const {                                                     \
        return visit(__VA_ARGS__);                                                                 \
    }                                                                                              \
    template <class Visit>                                                                         \
    auto visit_sql_fields(Visit visit) {                                                           \
        return visit(__VA_ARGS__);                                                                 \
    }
