#include "store/replication.hpp"

namespace queen::store {
namespace {

const Query<void()> kAwaitReplication{"await_replication", "select queen._await_replication()"};

} // namespace

Task<Result<void>> await_replication(Database& database, Lane lane, std::string_view owner) {
    return database.run(kAwaitReplication().in(lane).owned_by(owner));
}

} // namespace queen::store
