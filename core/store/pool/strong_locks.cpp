#include "store/pool/strong_locks.hpp"

#include "base/text/formatted.hpp"
#include "store/results.hpp"

#include <algorithm>

namespace queen::store {
namespace {

// A prepared transaction has the process id 0.
constexpr Statement kBlockers{"lock_blockers", R"sql(
with blocking as (select unnest(pg_blocking_pids(w.pid)) as pid from pg_stat_activity w
                  where w.datname = current_database() and starts_with(w.query, $1))
select string_agg(name, ', ' order by name)
from (select format('pid %s (%s %s, %s: %s)', pid, usename, application_name, state,
                    left(regexp_replace(query, '\s+', ' ', 'g'), 80)) as name
      from pg_stat_activity where pid in (table blocking)
      union all
      select format('prepared transaction %L', gid) from pg_prepared_xacts
      where database = current_database() and 0 in (table blocking)) b)sql"};

} // namespace

StrongLocks::StrongLocks(PgSession& session, std::shared_ptr<DatabaseAddress> address,
                         LockPatience patience)
    : session_(session), patience_(patience), watcher_(std::move(address), StatementLimits{}) {}

Result<void> StrongLocks::run(const std::string& sql, std::chrono::milliseconds timeout,
                              const Blocked& blocked) {
    blockers_.clear();
    for (int attempt = 1;; ++attempt) {
        auto done = session_.script(std::string(kTag) + sql, timeout, patience_.timeout / 2,
                                    [this] { find_blockers(); });
        if (done) {
            return {};
        }
        Error& error = done.error();
        if (error.sqlstate != "55P03" && error.sqlstate != "40P01") {
            return fail(std::move(error));
        }
        if (attempt >= patience_.attempts) {
            error.message += formatted("; gave up after {} attempts; blocked by: {}", attempt,
                                       blockers_.empty() ? "unknown" : blockers_);
            return fail(std::move(error));
        }
        blocked(attempt, blockers_);
        if (auto rested = session_.idle(pause_after(attempt)); !rested) {
            return rested;
        }
    }
}

const std::string& StrongLocks::find_blockers() {
    if (watcher_.check() || watcher_.connect()) {
        const auto found = watcher_.run(kBlockers, parameters_of(Text(kTag)));
        blockers_ = read_result<std::optional<std::string>>(found)
                        .value_or(std::nullopt)
                        .value_or(blockers_);
    }
    return blockers_;
}

/// Between half and all of the doubled pause, so that two that met do not meet again in step.
std::chrono::milliseconds StrongLocks::pause_after(int attempt) {
    const std::chrono::milliseconds full =
        std::min(patience_.pause_first * (std::int64_t{1} << std::min(attempt - 1, 20)),
                 patience_.pause_longest);
    std::uniform_int_distribution<std::int64_t> jitter(full.count() / 2, full.count());
    return std::chrono::milliseconds{jitter(random_)};
}

} // namespace queen::store
