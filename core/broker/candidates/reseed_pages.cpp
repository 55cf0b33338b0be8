#include "broker/candidates/reseed_pages.hpp"

#include "store/batcher.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;
using PageBatcher = Batcher<ReseedQuery, ReseedPage>;

constexpr std::size_t kPagesPerStatement = 128;

struct PageArguments {
    Tenant tenant;
    Text queue, group;
    std::int32_t partitions;
    Uuid after;
    std::chrono::milliseconds window;
    WallTime after_write;
    bool backlog;
};

struct PageRow {
    std::size_t position; ///< from 1
    ReseedPage page;
};

constexpr const char* kSql =
    "select n, queue_id, coalesce(delay_s, 0), coalesce(window_s, 0), coalesce(priority, 0), "
    "coalesce(deleted, 0), names, ids, next_id, next_write, messages, oldest, "
    "queen.log_waiting_priorities_v1(queue_id, ids, ($3::text[])[n]), "
    "queen.log_limited_ms_v1(queue_id, ids, ($3::text[])[n]), "
    "case when messages is not null then queen.log_running_v1(ids, ($3::text[])[n]) end "
    "from queen.log_reseed_v1($1, $2, $3, $4, $5, $6, $7, $8)";

// The metrics count a batch under the kind of its first scan.
using PageQuery = Query<std::vector<PageRow>(std::vector<PageArguments>)>;
const PageQuery kFullScan{"reseed_page", kSql, kRead};
const PageQuery kWindowScan{"reseed_window_page", kSql, kRead};

Task<Result<PageBatcher::Outcomes>>
read_pages(Database& database, std::span<const ReseedQuery> queries, SteadyTime deadline) {
    std::vector<PageArguments> arguments;
    for (const ReseedQuery& query : queries) {
        arguments.push_back({query.tenant, query.queue, query.group, query.partitions,
                             query.after.partition_id, query.window,
                             query.after.written.value_or(WallTime()), query.backlog});
    }
    const PageQuery& scan = queries.front().window.count() > 0 ? kWindowScan : kFullScan;
    QUEEN_TRY(auto rows, database.run(scan(arguments).until(deadline)));
    PageBatcher::Outcomes pages(queries.size());
    for (PageRow& row : rows) {
        pages.at(row.position - 1) = std::move(row.page);
    }
    co_return pages;
}

/// A scan that is past its first page belongs to a large queue, so it fills a statement.
std::size_t page_weight(const ReseedQuery& query) {
    return query.after.partition_id.known() ? kPagesPerStatement : 1;
}

} // namespace

ReadReseedPage reseed_page_reader(Database& database, Workers& workers, const Clock& clock,
                                  std::chrono::milliseconds wait) {
    const auto batcher = std::make_shared<PageBatcher>(
        workers, clock,
        PageBatcher::Options{.run = std::bind_front(read_pages, std::ref(database)),
                             .weight = page_weight,
                             .max_weight = kPagesPerStatement,
                             .background = true});
    return [batcher, &clock, wait](ReseedQuery query) {
        return batcher->submit(std::move(query), clock.now() + wait);
    };
}

} // namespace queen::broker
