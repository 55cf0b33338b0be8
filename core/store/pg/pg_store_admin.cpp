#include "store/pg/pg_store.hpp"
#include "store/pool/statements.hpp"

namespace queen::store {
namespace {

namespace sql = statements;

} // namespace

void PgStore::ping(Deadline deadline, Done<void> done) {
    asker_.ask<void>(
        Lane::admin, deadline,
        [](Session& session) { return session.run(sql::kPing, Parameters{}); },
        [](const Rows&) { return Result<void>{}; }, std::move(done), Repeat::once);
}

} // namespace queen::store
