#include "cli/operations/checks.hpp"
#include "store/arguments.hpp"

#include <array>

namespace queen::ctl {
namespace {

using Status = Finding::Status;

struct Check {
    const char* name;
    Status severity;
    /// Describes the problem, or returns no value. $1 is the pool size, and $2 the maximum age of a
    /// transaction in seconds.
    const char* sql;
    const char* passed;
    const char* advice;
    const char* statement = nullptr; ///< name of the prepared statement, if not `name`
};

// Without pg_monitor, sync_state is hidden and the standbys have to be matched by name.
constexpr const char* kMissingStandbys = R"sql(
with setting as (
    select text, coalesce(part[1]::int, 1) as needed, coalesce(part[2], text) as names
    from current_setting('synchronous_standby_names') text,
         regexp_match(text, '^\s*(?:first|any)?\s*(\d+)\s*\((.*)\)\s*$', 'i') part
    where text <> '' and current_setting('synchronous_commit') <> 'local'
      and not pg_is_in_recovery())
select format('commits wait for %s of synchronous_standby_names = %L, and %s connected', needed,
              text, case connected when 0 then 'none is' when 1 then '1 is'
                                   else connected || ' are' end)
from setting, lateral (
    select count(*) as connected from pg_stat_replication
    where coalesce(sync_state in ('sync', 'quorum'), exists (
        select from regexp_matches(names, '"((?:[^"]|"")*)"|([^\s,"]+)', 'g') name
        where lower(coalesce(replace(name[1], '""', '"'), name[2]))
              in ('*', lower(application_name))))) standbys
where connected < needed)sql";

constexpr const char* kStandbyAdvice =
    "Start the standby, or put its application_name in synchronous_standby_names.";

// Consecutive rows with one name are one check, which reports the first problem that they find.
// The row and transaction counts are guesses, chosen well above those of a healthy, busy broker.
constexpr std::array kChecks{
    Check{"writes", Status::error, R"sql(
select case when pg_is_in_recovery() then 'the server is a standby'
            when current_setting('transaction_read_only')::bool then 'the database is read-only'
       end)sql",
          "the database accepts writes",
          "Point database.url to the primary, and turn default_transaction_read_only off."},
    Check{"writes", Status::error, kMissingStandbys, "the database accepts writes", kStandbyAdvice,
          "standbys"},

    Check{"durability", Status::error, R"sql(
select string_agg(name || ' is off', ', ' order by name) from pg_settings
where name in ('fsync', 'full_page_writes') and setting = 'off')sql",
          "fsync and full_page_writes are on, and the broker waits for every commit",
          "Turn both settings on and reload PostgreSQL. A power failure can corrupt the database."},

    Check{"replication", Status::error, kMissingStandbys, "synchronous, or not in use",
          kStandbyAdvice, "standbys"},
    Check{"replication", Status::warning, R"sql(
select 'a failover can lose confirmed messages' from pg_stat_replication
where current_setting('synchronous_standby_names') = ''
   or current_setting('synchronous_commit') = 'local' limit 1)sql",
          "synchronous, or not in use",
          "Name a running standby in synchronous_standby_names, and set synchronous_commit = on."},

    Check{
        "autovacuum", Status::error, R"sql(
select string_agg(problem, ', ') from (
    select name || ' is off' from pg_settings
    where name in ('autovacuum', 'track_counts') and setting = 'off'
    union all
    select 'disabled for queen.' || relname from pg_class, pg_options_to_table(reloptions)
    where relnamespace = to_regnamespace('queen')
      and case when option_name = 'autovacuum_enabled' then not option_value::bool end
) p (problem))sql",
        "enabled for every table",
        "Turn autovacuum and track_counts on, or run ALTER TABLE ... RESET (autovacuum_enabled)."},

    Check{"dead rows", Status::warning, R"sql(
select string_agg(format('%s in queen.%s', n_dead_tup, relname), ', ' order by n_dead_tup desc)
from pg_stat_user_tables where schemaname = 'queen' and n_dead_tup > n_live_tup + 100000)sql",
          "vacuum keeps up",
          "End old snapshots, set autovacuum_naptime = 10s, and raise autovacuum_max_workers."},

    Check{"wraparound", Status::error, R"sql(
select string_agg(format('database %I is %s transactions old', datname, age), ', ')
from (select datname, greatest(age(datfrozenxid), mxid_age(datminmxid)) as age from pg_database) d
where age > 1000000000)sql",
          "more than half of the transaction ids are available",
          "End old snapshots and run VACUUM there. PostgreSQL stops writes at about 2 billion."},

    // Other roles' start times are hidden without pg_monitor, but their transaction ids are not.
    // Autovacuum workers have no user, and do not hold back cleanup.
    Check{"snapshots", Status::warning, R"sql(
select 'vacuum is held back by ' || string_agg(holder, ', ') from (
    select format('process %s (%s)', pid, concat_ws(', ', usename, nullif(application_name, ''),
                                                    date_trunc('second', now() - xact_start)))
    from pg_stat_activity
    where pid <> pg_backend_pid() and usesysid is not null
      and (backend_xid is not null
           or backend_xmin is not null and (datname is null or datname = current_database()))
      and coalesce(xact_start <= now() - $2 * interval '1 second',
                   age(coalesce(backend_xid, backend_xmin)) > 100000)
    union all
    select format('prepared transaction %L', gid) from pg_prepared_xacts
    where prepared <= now() - $2 * interval '1 second'
) h (holder))sql",
          "no old transaction holds back vacuum",
          "Let it finish, or use pg_terminate_backend(PID) or ROLLBACK PREPARED. For a standby, "
          "turn hot_standby_feedback off."},

    Check{"replication slots", Status::warning, R"sql(
select string_agg(slot_name || case when active then ' holds back vacuum' else ' is inactive' end, ', ')
from pg_replication_slots where not active or age(xmin) > 100000)sql",
          "none is inactive or holds back vacuum",
          "Let its consumer catch up, or call pg_drop_replication_slot(). A slot retains WAL."},

    // A subscriber finds a row of such a table by reading all of it. The size is a guess.
    Check{"replication keys", Status::warning, R"sql(
select 'a subscriber before PostgreSQL 16 is slow with '
       || string_agg('queen.' || c.relname, ', ' order by c.relname)
from pg_class c
where c.relnamespace = to_regnamespace('queen') and c.relreplident = 'f' and c.reltuples > 10000
  and c.relname in (select tablename from pg_publication_tables where schemaname = 'queen'))sql",
          "no large table is published without a key",
          "Use PostgreSQL 16 or later for the subscriber, or move the data with a backup."},

    Check{"connections", Status::warning, R"sql(
with used as (
    select count(*) as total, count(*) filter (where usename = session_user) as by_role,
           count(*) filter (where datname = current_database()) as by_database
    from pg_stat_activity where datid is not null and usesysid is not null and pid <> pg_backend_pid())
select format('%s leaves %s free, and another broker needs up to %s', name, greatest(free, 0), $1)
from used, lateral (
    select 'max_connections', current_setting('max_connections')::int - total
           - current_setting('superuser_reserved_connections')::int
           - coalesce(current_setting('reserved_connections', true)::int, 0)
    union all
    select 'the role''s CONNECTION LIMIT', rolconnlimit - by_role from pg_roles
    where rolname = session_user and rolconnlimit >= 0
    union all
    select 'the database''s CONNECTION LIMIT', datconnlimit - by_database from pg_database
    where datname = current_database() and datconnlimit >= 0
) limits (name, free)
where free < $1 order by free limit 1)sql",
          "there is room for another broker's pool",
          "Raise that limit, lower database.sessions, or use PgBouncer."},
};

} // namespace

std::vector<Finding> check_database(const Database& database, std::size_t pool_size,
                                    std::chrono::seconds max_age) {
    const auto parameters =
        store::parameters_of(static_cast<std::int64_t>(pool_size), max_age.count());
    std::vector<Finding> findings;
    for (const Check& check : kChecks) {
        if (!findings.empty() && findings.back().check == check.name) {
            if (findings.back().status != Status::ok) {
                continue;
            }
            findings.pop_back();
        }
        const auto problem = database.text(
            {check.statement != nullptr ? check.statement : check.name, check.sql}, parameters);
        if (!problem) {
            findings.push_back({check.name, Status::error, problem.error().message,
                                "The check did not run. Make sure that the role can read "
                                "pg_catalog, and try again."});
        } else if (problem->empty()) {
            findings.push_back({check.name, Status::ok, check.passed});
        } else {
            findings.push_back({check.name, check.severity, *problem, check.advice});
        }
    }
    return findings;
}

Finding check_routes(const Database& database) {
    const auto differ = database.text(
        {"routes_differ", "select 'yes' where queen._routes_differ(queen._clock())"}, {});
    if (!differ) {
        return {"routes", Status::skipped, differ.error().message,
                "Start a broker of this release, which installs the schema."};
    }
    if (differ->empty()) {
        return {"routes", Status::ok, "no two brokers have different routes"};
    }
    return {"routes", Status::warning, "the brokers have different routes",
            "Give all the same configuration, and reload each. See queenctl candidates."};
}

} // namespace queen::ctl
