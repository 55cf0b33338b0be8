#include "store/pg/reseed_pages.hpp"

#include "store/pg/backlogs.hpp"

#include <algorithm>

namespace queen::store {
namespace {

// The metrics count a batch under the kind of its first scan.
constexpr const char* kSql = "select * from queen.log_reseed_v1($1, $2, $3, $4, $5, $6, $7, $8)";
const Statement kFullScan{"reseed_page", kSql};
const Statement kWindowScan{"reseed_window_page", kSql};

ReseedPage read_page(Row& row, const ReseedQuery& query) {
    enum Column {
        kQueueId = 1,
        kDelay,
        kWindow,
        kPriority,
        kDeleted,
        kNames,
        kIds,
        kNextId,
        kNextWrite,
        kBacklogs
    };
    if (row.null(kQueueId)) {
        return {};
    }
    ReseedPage page{.exists = true,
                    .delay_seconds = row.integer(kDelay),
                    .window_seconds = row.integer(kWindow),
                    .queue_id = row.uuid(kQueueId),
                    .deleted = row.integer(kDeleted)};
    if (query.backlog) {
        page.priority = static_cast<std::int32_t>(row.integer(kPriority));
    }
    if (!row.null(kNames)) {
        const auto names = row.text_array(kNames);
        const auto ids = row.uuid_array(kIds);
        const auto backlogs = read_backlogs(row, kBacklogs);
        page.rows.reserve(names.size());
        for (std::size_t i = 0; i < names.size(); ++i) {
            page.rows.push_back({std::string(names[i]), ids.at(i),
                                 query.backlog ? std::optional(backlogs.at(i)) : std::nullopt});
        }
    }
    if (!row.null(kNextId)) {
        page.next = ReseedKey{row.uuid(kNextId), row.timestamptz(kNextWrite)};
    }
    return page;
}

} // namespace

Result<Rows> ReseedPages::run(Session& session, std::span<const Request> requests) {
    std::vector<Uuid> tenants, after;
    std::vector<std::string_view> queues, groups;
    std::vector<std::int32_t> limits;
    std::vector<std::int64_t> windows;
    std::vector<WallTime> written;
    std::vector<bool> backlogs;
    for (const auto& request : requests) {
        const auto tenant = tenant_id(request.tenant);
        if (!tenant) {
            return fail(tenant.error());
        }
        const ReseedKey key = request.after.value_or(ReseedKey{});
        tenants.push_back(*tenant);
        queues.push_back(request.queue);
        groups.push_back(request.group);
        limits.push_back(
            static_cast<std::int32_t>(std::min<std::uint32_t>(request.partitions, INT32_MAX)));
        after.push_back(key.partition_id);
        windows.push_back(request.window.count());
        written.push_back(key.written);
        backlogs.push_back(request.backlog);
    }
    Parameters parameters;
    parameters.uuid_array(tenants).text_array(queues).text_array(groups).int4_array(limits);
    parameters.uuid_array(after).int8_array(windows).timestamptz_array(written);
    parameters.boolean_array(backlogs);
    return session.run(windows.front() > 0 ? kWindowScan : kFullScan, parameters);
}

Result<std::vector<std::optional<ReseedPage>>>
ReseedPages::decode(const Rows& rows, std::span<const Request> requests) {
    std::vector<std::optional<ReseedPage>> pages(requests.size());
    return read_numbered(rows, pages.size(),
                         [&](std::size_t i, Row& row) { pages[i] = read_page(row, requests[i]); })
        .map([&] { return std::move(pages); });
}

} // namespace queen::store
