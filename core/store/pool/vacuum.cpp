#include "store/pool/vacuum.hpp"

#include "store/pg/asker.hpp"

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
    return session.run(kTableSizes, {}).and_then([](const Rows& rows) {
        return read_each<TableSize>(rows, [](Row& row) {
            return TableSize{std::string(row.text(0)), row.integer(1), row.boolean(2)};
        });
    });
}

Result<void> vacuum(PgSession& session, const std::string& table, Vacuum mode) {
    // Without the index cleanup, a few dead rows could keep their pages from being cut off.
    const std::string options = mode == Vacuum::rewrite ? "full" : "truncate, index_cleanup on";
    const auto done = session.script("vacuum (" + options + ") " + table, std::chrono::days(365));
    return done ? Result<void>() : fail(done.error());
}

} // namespace queen::store
