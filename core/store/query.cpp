#include "store/query.hpp"

namespace queen::store {
namespace {

std::vector<const Declaration*>& declarations() {
    static std::vector<const Declaration*> all;
    return all;
}

} // namespace

Declaration::Declaration(const char* name, const char* sql, QueryOptions query_options,
                         std::vector<std::uint32_t> argument_types,
                         std::vector<ColumnType> column_types)
    : statement{name, sql, query_options.limit}, options(query_options),
      arguments(std::move(argument_types)), columns(std::move(column_types)) {
    declarations().push_back(this);
}

std::span<const Declaration* const> Declaration::all() {
    return declarations();
}

} // namespace queen::store
