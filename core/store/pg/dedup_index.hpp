#pragma once
#include "store/pg/statement_runner.hpp"

namespace queen::store {

/// Deletes one batch of expired entries from the dedup index, and reports whether there may be
/// more.
inline void purge_dedup_index(const StatementRunner& runner, Done<bool> done) {
    static const Statement kPurge{"dedup_index_purge", "select queen.log_purge_dedup_index_v1()"};
    runner.run<bool>(
        kPurge, [](Parameters&) {}, decode_bool, std::move(done));
}

} // namespace queen::store
