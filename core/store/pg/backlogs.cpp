#include "store/pg/backlogs.hpp"

#include "base/clock.hpp"

#include <string>

namespace queen::store {

const Statement& claim_with_backlogs() {
    static const std::string sql =
        "select r.*, b.* from (" + std::string(statements::kPopList.sql) +
        ") r, queen.log_backlogs_v1(case when $16[r.pop] then array[r.partition_id] end, "
        "$5[r.pop], coalesce(r.batch_end, -1)) b";
    static const Statement statement{"pop_list_backlog", sql.c_str()};
    return statement;
}

std::vector<plugin::Backlog> read_backlogs(Row& row, int column) {
    std::vector<plugin::Backlog> backlogs;
    if (row.null(column)) {
        return backlogs;
    }
    const auto messages = row.int8_array(column);
    const auto oldest = row.timestamptz_array(column + 1);
    const SteadyTime now = SystemClock::instance().now();
    const WallTime wall = SystemClock::wall();
    backlogs.reserve(messages.size());
    for (std::size_t i = 0; i < messages.size(); ++i) {
        backlogs.push_back({static_cast<std::uint64_t>(messages[i]), now - (wall - oldest.at(i))});
    }
    return backlogs;
}

} // namespace queen::store
