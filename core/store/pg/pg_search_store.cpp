#include "store/pg/pg_search_store.hpp"

#include "store/pool/parameters.hpp"
#include "store/pool/statements.hpp"

namespace queen::store {
namespace {

/// Indexed by SearchQuery::Kind.
const Statement kSearches[] = {
    {"search_queues", "select queen.search_queues_v1($1, $2, $3, $4, $5, $6, $7)"},
    {"search_partitions", "select queen.search_partitions_v1($1, $2, $3, $4, $5, $6, $7)"},
    {"search_groups", "select queen.search_groups_v1($1, $2, $3, $4, $5, $6, $7)"},
    {"search_timers", "select queen.search_timers_v1($1, $2, $3, $4, $5, $6, $7)"}};

} // namespace

void PgSearchStore::search(SteadyTime deadline, SearchQuery query,
                           Done<std::optional<std::string>> done) {
    asker_.ask<std::optional<std::string>>(
        Lane::admin, deadline,
        [query = std::move(query)](Session& session) -> Result<Rows> {
            const auto tenant = tenant_id(query.tenant);
            if (!tenant) {
                return fail(tenant.error());
            }
            Parameters parameters;
            parameters.uuid(*tenant).text_or_null(query.queue).text_or_null(query.group);
            parameters.text_or_null(query.text).text(query.sort);
            parameters.int4(query.limit).int4(query.offset);
            return session.run(kSearches[static_cast<std::size_t>(query.kind)], parameters);
        },
        decode_if_any, std::move(done), Repeat::once);
}

} // namespace queen::store
