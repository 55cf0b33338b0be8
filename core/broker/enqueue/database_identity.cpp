#include "broker/enqueue/database_identity.hpp"

#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

const Query<std::string()> kDatabaseIdentity{
    "database_identity",
    "select extract(epoch from pg_postmaster_start_time())::text || '/' || current_database()",
    {.lane = Lane::push, .repeat = Repeat::once}};

} // namespace

Task<Result<std::string>> read_database_identity(Database& database) {
    return database.run(kDatabaseIdentity());
}

} // namespace queen::broker
