#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "cli/operations/backup_files.hpp"
#include "cli/operations/pg_tools.hpp"
#include "cli/progress_line.hpp"
#include "cli/text_table.hpp"
#include "model/encryption.hpp"
#include "store/pool/conninfo.hpp"
#include "store/schema/installer.hpp"

#include <array>
#include <ostream>

namespace queen::ctl {
namespace {

namespace fs = std::filesystem;
using store::Statement;

constexpr std::array kBackup{kConfigFlag, kDataFlag, kDatabaseFlag};
constexpr std::array kRestore{
    kConfigFlag, kDataFlag, kDatabaseFlag,
    Flag{"ignore-key", "", "Restore although encryption.key is not the key of the backup."}};

constexpr Statement kEncryptedQueue{
    "backup_encrypted_queue", "select name from queen.queues where encryption_enabled limit 1"};
/// pg_restore leaves no planner statistics.
constexpr Statement kAnalyze{"restore_analyze", R"sql(
do $$ begin
    execute (select 'analyze ' || string_agg(oid::regclass::text, ', ') from pg_class
             where relnamespace = 'queen'::regnamespace and relkind = 'r');
end $$)sql",
                             store::StatementClass::maintenance};

/// A restore drops all privileges, also those that the schema gives or denies to every role.
constexpr Statement kPublicPrivileges{"restore_public_privileges", R"sql(
do $$ declare f regprocedure; begin
    if to_regclass('queen.replication_barrier') is not null then
        grant update on sequence queen.replication_barrier to public;
    end if;
    for f in select oid from pg_proc where pronamespace = 'queen'::regnamespace
                                       and proname in ('enqueue', 'enqueue_batch', 'enqueue_for_tenant') loop
        execute format('revoke all on function %s from public', f);
    end loop;
end $$)sql",
                                      store::StatementClass::maintenance};

void report(Session& session, const std::string& line) {
    session.terminal.err << printable(line) << std::endl;
}

Result<fs::path> backup_directory(const Arguments& arguments) {
    if (const auto words = arguments.expect(1, 1, "DIR"); !words) {
        return fail(words.error());
    }
    std::error_code error;
    const fs::path path = fs::absolute(arguments.words()[0], error);
    if (error) {
        return fail(Errc::invalid_argument, "DIR is not a valid path: " + error.message());
    }
    return path.has_filename() ? path : path.parent_path();
}

std::uintmax_t archive_size(const fs::path& backup) {
    std::error_code error;
    const auto size = fs::file_size(backup / kArchiveName, error);
    return error ? 0 : size;
}

/// PostgreSQL's tools change session settings, which a pooler in transaction mode would pass on to
/// other clients.
Result<Database> connect_directly(Session& session, const settings::Settings& settings,
                                  Embedded mode) {
    auto database = Database::open(settings, mode);
    if (database && database->connection->pooled() && !session.arguments.has("database")) {
        return fail(Errc::unsupported, "database.url points to a connection pooler; pass "
                                       "--database with a direct or session-mode connection");
    }
    return database;
}

Result<Manifest> describe_source(Session& session, const settings::Settings& settings,
                                 const Database& database) {
    const auto schema = store::inspect_schema(*database.connection);
    if (!schema) {
        return fail(schema.error());
    }
    if (schema->version.value_or(0) == 0) {
        return fail(Errc::not_found, "no broker has installed its schema in " +
                                         store::describe_conninfo(database.conninfo));
    }
    if (database.connection->in_recovery()) {
        report(session, "warning: this server is a standby; the backup omits what it has not "
                        "replayed yet");
    }
    Manifest manifest{format_micros(SystemClock::wall()), *schema->version, database.major(), {}};
    if (const auto cipher = Cipher::from_hex(settings.encryption.key)) {
        manifest.key_check = cipher->seal("true");
    }
    if (!manifest.key_check.empty() || !database.text(kEncryptedQueue).value_or("").empty()) {
        report(session, "the backup does not contain encryption.key; keep a copy of the key");
    }
    return manifest;
}

Result<void> check_usable(const Manifest& manifest, const settings::EncryptionSettings& keys,
                          bool ignore_key) {
    if (manifest.schema_version > store::kSchemaVersion) {
        return fail(
            Errc::unsupported,
            formatted("the backup has schema version {}, which needs a later release of the broker",
                      manifest.schema_version));
    }
    const auto cipher = Cipher::from_hex(keys.key, keys.decryption_keys);
    if (ignore_key || manifest.key_check.empty() || (cipher && cipher->open(manifest.key_check))) {
        return {};
    }
    return fail(Errc::conflict, "encryption.key is not the key that the backup was taken with; set "
                                "that key, add it to encryption.decryption_keys, or pass "
                                "--ignore-key to restore without it");
}

Result<store::SchemaState> check_target(const Database& database, const Manifest& manifest) {
    if (database.major() < manifest.postgres_major) {
        return fail(Errc::unsupported,
                    formatted("the backup needs PostgreSQL {} or later, but the server runs {}",
                              manifest.postgres_major, database.major()));
    }
    if (database.connection->server_encoding() != "UTF8") {
        return fail(Errc::unsupported, "the database encoding must be UTF8");
    }
    auto schema = store::inspect_schema(*database.connection);
    if (schema && !schema->empty) {
        return fail(Errc::conflict,
                    "schema queen is not empty in " + store::describe_conninfo(database.conninfo) +
                        ", and restore never overwrites data; " +
                        (database.server ? "move postgres/ out of the data directory first"
                                         : "restore into a new database"));
    }
    return schema;
}

Exit print_result(Session& session, const char* action, const fs::path& backup,
                  const Manifest& manifest) {
    const auto bytes = archive_size(backup);
    std::string text;
    if (session.json()) {
        json::Writer out(text);
        out.begin_object().key("directory").string(backup.string());
        out.key("startedAt").string(manifest.started_at);
        out.key("databaseBytes").integer(static_cast<std::int64_t>(bytes)).end_object();
    } else {
        text = printable(action + (" " + backup.string()) + " (" + rounded_size(bytes) +
                         ", as of " + manifest.started_at + ")");
    }
    session.terminal.out << text << "\n";
    return Exit::ok;
}

} // namespace

const std::span<const Flag> kBackupFlags = kBackup, kRestoreFlags = kRestore;

Result<Exit> backup(Session& session) {
    const auto directory = backup_directory(session.arguments);
    const auto settings = broker_settings(session);
    if (const Error* error = first_error(directory, settings)) {
        return fail(*error);
    }
    const auto database = connect_directly(session, *settings, Embedded::attach_or_start);
    if (!database) {
        return fail(database.error());
    }
    const auto manifest = describe_source(session, *settings, *database);
    if (!manifest) {
        return fail(manifest.error());
    }
    const auto dump = [&] {
        report(session, "dumping " + store::describe_conninfo(database->conninfo));
        ProgressLine line(session.terminal);
        return dump_schema(*database, *directory / kArchiveName, [&](std::uintmax_t bytes) {
            line.show(rounded_size(bytes) + " written");
        });
    };
    const auto written = write_backup(*directory, *manifest, [&] {
        const std::string& spool = settings->spool.directory;
        std::error_code error;
        report(session, (fs::exists(spool, error) || error ? "copying " : "no spool in ") + spool);
        return save_spool(spool, *directory).and_then(dump);
    });
    if (!written) {
        return fail(Errc::store_failed, written.error().message);
    }
    return print_result(session, "created", *directory, *manifest);
}

Result<Exit> restore(Session& session) {
    const auto directory = backup_directory(session.arguments);
    const auto settings = broker_settings(session);
    if (const Error* error = first_error(directory, settings)) {
        return fail(*error);
    }
    report(session, "verifying " + directory->string());
    const auto manifest = verify_backup(*directory);
    if (!manifest) {
        return fail(manifest.error());
    }
    const auto database =
        check_usable(*manifest, settings->encryption, session.arguments.has("ignore-key"))
            .and_then([&] { return connect_directly(session, *settings, Embedded::take_over); });
    if (!database) {
        return fail(database.error());
    }
    const auto schema = check_target(*database, *manifest);
    if (!schema) {
        return fail(schema.error());
    }
    const auto restored = restore_spool(*directory, settings->spool.directory, [&] {
        report(session, "restoring into " + store::describe_conninfo(database->conninfo));
        ProgressLine line(session.terminal);
        const auto total = rounded_size(archive_size(*directory));
        return restore_schema(
            *database, *directory / kArchiveName, !schema->exists,
            [&](std::uintmax_t bytes) { line.show(rounded_size(bytes) + " of " + total); });
    });
    if (!restored) {
        return fail(Errc::store_failed, restored.error().message);
    }
    if (const auto revoked = database->connection->run(kPublicPrivileges, {}); !revoked) {
        return fail(Errc::store_failed, "the data is restored, but every role may still call "
                                        "queen.enqueue: " +
                                            revoked.error().message);
    }
    if (const auto analyzed = database->connection->run(kAnalyze, {}); !analyzed) {
        report(session, "warning: ANALYZE failed: " + analyzed.error().message);
    }
    return print_result(session, "restored", *directory, *manifest);
}

} // namespace queen::ctl
