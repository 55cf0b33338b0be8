#include "store/schema/installer.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "store/loggers.hpp"
#include "store/pool/server_settings.hpp"
#include "store/results.hpp"

#include <algorithm>

namespace queen::store {
namespace {

using std::chrono::milliseconds;

constexpr milliseconds kLockQueryTime{10'000};
constexpr milliseconds kTurnPoll{500}; // between two tries to get the installers' lock
constexpr milliseconds kTurnLogEvery{10'000};

// A try, not a wait: a session that waits inside the server keeps a snapshot, and an index that the
// holder builds concurrently would wait for that in turn.
constexpr Statement kTryLock{"install_try_lock", "select pg_try_advisory_lock($1)"};
constexpr Statement kUnlock{"install_unlock", "select pg_advisory_unlock($1)"};
constexpr Statement kHolder{"install_holder", R"sql(
select format('pid %s (%s %s, since %s)', l.pid, a.usename, a.application_name, a.backend_start)
from pg_locks l left join pg_stat_activity a using (pid)
where l.locktype = 'advisory' and l.granted and l.objsubid = 1
  and l.classid::bigint = $1 >> 32 and l.objid::bigint = $1 & 4294967295
  and l.database = (select oid from pg_database where datname = current_database()))sql"};
constexpr Statement kLook{"install_look", R"sql(
select obj_description(n.oid, 'pg_namespace'),
       exists (select from pg_class c where c.relnamespace = n.oid)
       or exists (select from pg_proc p where p.pronamespace = n.oid)
from pg_namespace n where n.nspname = 'queen')sql"};
constexpr Statement kHasRecord{"install_has_record",
                               "select to_regclass('queen.migrations') is not null"};
constexpr Statement kSteps{"install_steps", "select name || ' ' || step from queen.migrations"};
constexpr Statement kRevision{"install_revision",
                              "select revision, checksum from queen.function_revision"};
constexpr Statement kInvalid{"install_invalid", R"sql(
select string_agg(c.relname, ', ') from pg_index i join pg_class c on c.oid = i.indexrelid
where c.relnamespace = 'queen'::regnamespace and not i.indisvalid)sql"};

std::string transaction_preamble() {
    return "set transaction isolation level read committed;\n" + transaction_settings({}) + ";\n";
}

std::optional<std::int64_t> version_of(std::string_view comment) {
    if (!comment.starts_with(kSchemaMark)) {
        return std::nullopt;
    }
    return parse_int(comment.substr(kSchemaMark.size()));
}

/// The value of a diagnostic query, if it succeeded and found something.
std::optional<std::string> first_value(const Result<Rows>& rows) {
    return read_result<std::optional<std::string>>(rows).value_or(std::nullopt);
}

} // namespace

Result<void> fit_server(int version, bool standby) {
    if (version < kOldestServer) {
        return fail(Errc::unsupported,
                    formatted("PostgreSQL {} is too old: Queen broker needs PostgreSQL {} or newer",
                              version / 10'000, kOldestServer / 10'000));
    }
    if (standby) {
        return fail(Errc::unavailable, "the database server is a read-only standby: connect to the "
                                       "primary, or add target_session_attrs=read-write");
    }
    return {};
}

Installer::Installer(std::string conninfo, InstallOptions options)
    : Installer(std::make_shared<DatabaseAddress>(std::move(conninfo)), options) {}

Installer::Installer(std::shared_ptr<DatabaseAddress> address, InstallOptions options)
    : address_(std::move(address)), options_(options), session_(address_, StatementLimits{}),
      lock_session_(address_, StatementLimits{}) {}

Installer::~Installer() = default;

Result<InstallReport> Installer::run() {
    if (auto connected = session_.connect(); !connected) {
        return fail(std::move(connected.error()));
    }
    if (auto fit = fit_server(session_.server_version(), session_.in_recovery()); !fit) {
        return fail(std::move(fit.error()));
    }
    if (session_.pooled()) {
        store_logger().information("connected through a pooler; statements are not prepared");
    }
    if (options_.apply) {
        if (auto locked = lock(); !locked) {
            return fail(std::move(locked.error()));
        }
    }
    const auto found = inspect_schema(session_);
    if (!found) {
        return fail(found.error());
    }
    if (auto ours = judge(*found); !ours) {
        return fail(std::move(ours.error()));
    }
    if (auto encoding = check_encoding(*found); !encoding) {
        return fail(std::move(encoding.error()));
    }
    const auto installed = read_installed(*found);
    if (!installed) {
        return fail(installed.error());
    }
    auto plan = plan_installation(options_.files, options_.version, *installed);
    if (!options_.apply) {
        if (plan.empty()) {
            return report_;
        }
        return fail(Errc::conflict, "schema \"queen\" lacks " + plan.at(1).description +
                                        ", and database.apply_schema is false");
    }
    if (!found->version) {
        report_.created = true;
        // IF NOT EXISTS would need the CREATE privilege on the database even if the schema exists.
        plan.insert(plan.begin(),
                    {(found->exists ? "" : "create schema queen;\n") + mark_statement(0),
                     "creating the schema"});
    }
    for (const InstallStep& step : plan) {
        if (auto applied = apply(step); !applied) {
            return fail(std::move(applied.error()));
        }
    }
    unlock();
    store_logger().information(
        formatted("schema ready version={} created={} statements={} retries={}", options_.version,
                  report_.created ? "yes" : "no", report_.statements, report_.retries));
    return report_;
}

/// A pooler would pass a session lock on to its next client. Behind one, a second connection holds
/// the lock in an open transaction. That transaction keeps no snapshot while it is idle.
Result<bool> Installer::try_lock() {
    if (!session_.pooled()) {
        return read_result<bool>(session_.run(kTryLock, parameters_of(kSchemaLock)));
    }
    if (!lock_session_.check()) {
        if (auto connected = lock_session_.connect(); !connected) {
            return fail(std::move(connected.error()));
        }
    }
    const auto locked =
        lock_session_.script(formatted("begin;\n{}set local idle_in_transaction_session_timeout = "
                                       "0;\nselect where pg_try_advisory_xact_lock({})",
                                       transaction_preamble(), kSchemaLock),
                             kLockQueryTime);
    if (!locked) {
        return fail(locked.error());
    }
    if (locked->count() == 0) {
        unlock();
        return false;
    }
    if (const auto second = session_.script("select", kLockQueryTime); !second) {
        return fail(second.error().code,
                    "schema: installing through a pooler needs two server connections: " +
                        second.error().message);
    }
    return true;
}

/// A failure does not matter: closing the connection releases the lock too.
void Installer::unlock() {
    static_cast<void>(session_.pooled() ? lock_session_.script("rollback", kLockQueryTime)
                                        : session_.run(kUnlock, parameters_of(kSchemaLock)));
}

Result<void> Installer::lock() {
    milliseconds waited{0};
    milliseconds log_at{0};
    for (;;) {
        const auto locked = try_lock();
        if (!locked) {
            return fail(locked.error());
        }
        if (*locked) {
            return {};
        }
        if (waited >= options_.turn) {
            return fail(Errc::unavailable,
                        formatted("schema: another installer did not finish within {} ms: {}",
                                  options_.turn.count(), lock_holder()));
        }
        if (waited >= log_at) {
            store_logger().information("waiting for another schema installer holder=\"" +
                                       lock_holder() + "\"");
            log_at = waited + kTurnLogEvery;
        }
        const milliseconds pause = std::min(kTurnPoll, options_.turn - waited);
        if (auto rested = session_.idle(pause); !rested) {
            return rested;
        }
        waited += pause;
    }
}

std::string Installer::lock_holder() {
    return first_value(session_.run(kHolder, parameters_of(kSchemaLock)))
        .value_or("the lock is now free");
}

Result<SchemaState> inspect_schema(Session& session) {
    struct Schema {
        std::optional<std::string> comment;
        bool has_objects;
    };
    const auto schema = read_result<std::optional<Schema>>(session.run(kLook, {}));
    if (!schema) {
        return fail(schema.error());
    }
    SchemaState found;
    if (*schema) {
        const auto& [comment, has_objects] = **schema;
        found.exists = true;
        found.empty = !has_objects;
        found.version = comment ? version_of(*comment) : std::nullopt;
    }
    return found;
}

Result<void> Installer::judge(const SchemaState& found) const {
    if (found.exists && !found.empty && !found.version) {
        return fail(
            Errc::conflict,
            "schema \"queen\" was not created by Queen broker (it has no version comment): use "
            "another database, or rename that schema");
    }
    const std::int64_t version = found.version.value_or(0);
    if (version > options_.version) {
        return fail(Errc::conflict, formatted("schema \"queen\" is at version {} and this broker "
                                              "supports only versions up to {}: use a newer broker",
                                              version, options_.version));
    }
    if (!options_.apply && version < options_.version) {
        return fail(Errc::conflict,
                    formatted("schema \"queen\" is {}, this broker needs version {}, and "
                              "database.apply_schema is false",
                              version == 0 ? std::string("not installed")
                                           : "at version " + std::to_string(version),
                              options_.version));
    }
    return {};
}

Result<void> Installer::check_encoding(const SchemaState& found) const {
    const std::string encoding = session_.server_encoding();
    if (encoding == "UTF8") {
        return {};
    }
    const std::string problem = "the database encoding is " + encoding + ", not UTF8: ";
    if (!found.version) {
        return fail(Errc::unsupported,
                    problem + "create the database with ENCODING 'UTF8' TEMPLATE template0");
    }
    store_logger().warning(problem +
                           "requests with names or error texts outside that encoding fail; "
                           "dump the database and restore it into a UTF8 database");
    return {};
}

Result<Installed> Installer::read_installed(const SchemaState& found) {
    Installed installed{.version = found.version.value_or(0)};
    const auto recorded = read_result<bool>(session_.run(kHasRecord, {}));
    if (!recorded) {
        return fail(recorded.error());
    }
    if (!*recorded) {
        return installed;
    }
    const auto steps = read_result<std::vector<std::string>>(session_.run(kSteps, {}));
    const auto revision = read_result<std::optional<FunctionRevision>>(session_.run(kRevision, {}));
    if (!steps || !revision) {
        return fail(steps ? revision.error() : steps.error());
    }
    installed.steps.insert(steps->begin(), steps->end());
    installed.functions = revision->value_or(FunctionRevision());
    return installed;
}

Result<void> Installer::apply(const InstallStep& step) {
    auto applied = retry(step);
    if (applied) {
        ++report_.statements;
        return applied;
    }
    Error& error = applied.error();
    error.message = "schema: " + step.description + ": " + error.message;
    if (!error.sqlstate.empty()) {
        error.message += " [" + error.sqlstate + "]";
    }
    return applied;
}

Result<void> Installer::retry(const InstallStep& step) {
    if (session_.pooled() && !lock_session_.check()) {
        return fail(Errc::unavailable,
                    "the pooler closed the connection that holds the schema lock");
    }
    if (step.concurrent) { // waits by design, and a second attempt would find its own ruins
        auto built = session_.script(std::string(StrongLocks::kTag) + step.sql,
                                     options_.statement_timeout, std::chrono::seconds(1), [&] {
                                         store_logger().information(
                                             "schema statement is still running statement=\"" +
                                             step.description + "\" blockers=\"" +
                                             locks_.find_blockers() + "\"");
                                     });
        if (!built) {
            return fail(std::move(built.error()));
        }
        warn_invalid_indexes();
        return {};
    }
    const std::string sql = formatted("{}set local lock_timeout = {};\n{}",
                                      session_.pooled() ? transaction_preamble() : "",
                                      options_.locks.timeout.count(), step.sql);
    return locks_.run(sql, options_.statement_timeout, [&](int attempt, const auto& blockers) {
        ++report_.retries;
        store_logger().information(formatted(
            "schema statement is waiting for a lock statement=\"{}\" attempt={} blockers=\"{}\"",
            step.description, attempt, blockers));
    });
}

void Installer::warn_invalid_indexes() {
    if (const auto names = first_value(session_.run(kInvalid, {}))) {
        store_logger().warning("schema has invalid indexes names=\"" + *names + "\"");
    }
}

} // namespace queen::store
