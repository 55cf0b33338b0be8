#include "store/pool/vacuum.hpp"

#include "store/results.hpp"

namespace queen::store {
namespace {

constexpr Statement kTableSizes{"table_sizes", R"sql(
select format('queen.%I', c.relname), coalesce(pg_total_relation_size(c.oid), 0),
       pg_has_role(c.relowner, 'usage')
from pg_class c
where c.relnamespace = to_regnamespace('queen') and c.relkind = 'r'
order by 2, 1)sql"};

} // namespace

Result<std::vector<TableSize>> table_sizes(PgSession& session) {
    return read_result<std::vector<TableSize>>(session.run(kTableSizes, {}));
}

Result<void> vacuum(PgSession& session, const std::string& table, Vacuum mode) {
    // Without the index cleanup, a few dead rows could keep their pages from being cut off.
    const std::string options = mode == Vacuum::rewrite ? "full" : "truncate, index_cleanup on";
    const auto done = session.script("vacuum (" + options + ") " + table, std::chrono::days(365));
    return done ? Result<void>() : fail(done.error());
}

} // namespace queen::store
