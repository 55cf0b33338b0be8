// Brings the schema `queen` of a database to the version of this program, by running the steps of
// install_plan.hpp. An advisory lock lets any number of brokers start at once.
//
// A step that must wait for a lock gives up after a short time and tries again later, because every
// request behind it in the lock queue waits too. It never cancels another session. When it has used
// all its attempts, the installation fails and names the sessions that blocked it.
//
// Whose schema it is stands in the comment on the schema, written in the transaction that creates
// it: "queen broker schema, version N", N = 0 until the first installation is complete. A schema
// without it, unless empty, belongs to somebody else.
#pragma once
#include "base/result.hpp"
#include "store/pool/strong_locks.hpp"
#include "store/schema/install_plan.hpp"

#include <chrono>
#include <cstdint>
#include <memory>
#include <span>
#include <string>

namespace queen::store {

/// Raise this when brokers of the previous release must not start on the schema any more.
inline constexpr std::int64_t kSchemaVersion = 15;
/// The session lock that serialises installers of one database.
inline constexpr std::int64_t kSchemaLock = 778'120'010;
inline constexpr int kOldestServer = 150'000; ///< PostgreSQL 15

struct InstallOptions {
    bool apply = true; ///< false: only look whether the schema is there and fits
    LockPatience locks{};
    std::chrono::milliseconds turn{300'000}; ///< how long to wait for other installers
    std::chrono::milliseconds statement_timeout{600'000};
    std::span<const SqlFile> files = embedded_sql();
    std::int64_t version = kSchemaVersion;
};

struct InstallReport {
    bool created = false; ///< there was no schema before
    int statements = 0;
    int retries = 0;
};

struct SchemaState {
    bool exists = false;
    bool empty = true;
    std::optional<std::int64_t> version; ///< nullopt if no broker created the schema
};

Result<SchemaState> inspect_schema(Session& session);

/// Checks that the broker can use this server: it must run PostgreSQL 15 or later and must not be a
/// standby.
/// @errors unsupported for an older version, unavailable for a standby
Result<void> fit_server(int version, bool standby);

/// @thread main, but for interrupt()
class Installer {
public:
    explicit Installer(std::string conninfo, InstallOptions options = {});
    explicit Installer(std::shared_ptr<DatabaseAddress> address, InstallOptions options = {});
    ~Installer();

    /// @errors unavailable: no connection, or a standby; unsupported: server too old, or a new
    /// database that is not UTF-8; conflict: the schema is not ours, is newer, or is missing
    /// although `apply` is off; else what the server said of the statement that failed
    Result<InstallReport> run();
    /// Makes run() fail soon. @thread any
    void interrupt() noexcept {
        session_.interrupt();
        lock_session_.interrupt();
    }

private:
    Result<void> lock();
    Result<bool> try_lock();
    void unlock();
    Result<void> check_encoding(const SchemaState& found) const;
    std::string lock_holder();
    Result<void> judge(const SchemaState& found) const;
    Result<Installed> read_installed(const SchemaState& found);
    Result<void> apply(const InstallStep& step);
    Result<void> retry(const InstallStep& step);
    void warn_invalid_indexes();

    const std::shared_ptr<DatabaseAddress> address_;
    const InstallOptions options_;
    PgSession session_;
    PgSession lock_session_; ///< connected only behind a pooler; see try_lock()
    StrongLocks locks_{session_, address_, options_.locks};
    InstallReport report_;
};

} // namespace queen::store
