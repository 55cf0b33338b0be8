#include "broker/maintenance/lease_purge.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

constexpr std::int32_t kPagesPerStep = 128; ///< about 10,000 leases

/// Returns whether the table has more pages.
const store::Query<bool(std::int64_t first_page, std::int32_t pages)> kLeasePurgeStep{
    "lease_purge_step", "select queen.log_purge_leases_step_v1($1, $2)"};

Task<Result<bool>> purge_pages(store::Database& database, std::int64_t& page) {
    QUEEN_TRY(const bool more, database.run(kLeasePurgeStep(page, kPagesPerStep)));
    page = more ? page + kPagesPerStep : 0;
    co_return more;
}

} // namespace

BatchStep lease_purge_step(store::Database& database) {
    return [&database, page = std::make_shared<std::int64_t>(0)] {
        return purge_pages(database, *page);
    };
}

} // namespace queen::broker
