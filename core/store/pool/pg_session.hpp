// One PostgreSQL connection, direct or through a pooler.
//
// Statements are sent and awaited without blocking calls, so a deadline holds even if the network
// drops every packet. At the deadline the statement is cancelled. If it does not end within a grace
// period, the connection is closed, because a late result could be mistaken for the next one.
//
// A direct connection prepares each statement once and keeps the broker's settings for the session.
// Behind a pooler, each transaction may run on another backend that other clients share. There the
// connection keeps no server state: statements are unnamed and carry their own settings.
#pragma once
#include "base/clock.hpp"
#include "store/pool/database_address.hpp"
#include "store/pool/session.hpp"

#include <chrono>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <unordered_set>
#include <vector>

struct pg_conn;
struct pg_result;

namespace Poco::Data::PostgreSQL {
class SessionHandle;
}

namespace queen::store {

struct StatementLimits {
    std::chrono::milliseconds normal{30'000};
    /// First contact seeds a cursor per partition in one statement: 14.6 s for 1,000,000 partitions
    /// on an idle machine (see README).
    std::chrono::milliseconds seed{120'000};
    std::chrono::milliseconds maintenance{600'000};
    std::chrono::milliseconds probe{2'000};
    std::chrono::milliseconds cancel_grace{2'000}; ///< for the end of a cancelled statement

    /// The limits that belong to a configured time-out: the longer classes never fall below it.
    static StatementLimits around(std::chrono::milliseconds statement_timeout);
    std::chrono::milliseconds of(StatementClass limit) const noexcept;
    /// The server's own timeout, which comes after the broker has given up; 0 for none.
    std::chrono::milliseconds in_server(StatementClass limit) const noexcept;
};

/// @thread one at a time, but for interrupt()
class PgSession final : public Session {
public:
    /// A changed synchronous_commit applies to a direct connection after at most this time.
    static constexpr std::chrono::seconds kDurabilityRefresh{5};

    /// Does not connect yet.
    PgSession(std::shared_ptr<DatabaseAddress> address, StatementLimits limits,
              const Clock& clock = SystemClock::instance());
    /// For a fixed address. @param conninfo a result of complete_conninfo()
    PgSession(std::string conninfo, StatementLimits limits,
              const Clock& clock = SystemClock::instance());
    ~PgSession() override;

    Result<void> connect() override;
    bool open() const noexcept override { return open_; }
    bool check() override;
    Result<Rows> run(const Statement& statement, const Parameters& parameters) override;
    void quarantine() noexcept override;
    void interrupt() noexcept override;

    /// Several statements in one string, as one transaction unless they say otherwise. Answers in
    /// text format, the last one counts. For start-up only. `watch` is called once if the statement
    /// still runs after `watch_after`.
    Result<Rows> script(const std::string& sql, std::chrono::milliseconds timeout,
                        std::chrono::milliseconds watch_after = std::chrono::milliseconds::max(),
                        const std::function<void()>& watch = {});
    /// Waits for `time`; ends early, with an error, when the link breaks or on interrupt().
    Result<void> idle(std::chrono::milliseconds time);

    const std::shared_ptr<DatabaseAddress>& address() const noexcept { return address_; }
    int backend_pid() const noexcept { return backend_pid_; }
    int server_version() const noexcept; ///< 150020 for 15.20; 0 while closed
    bool in_recovery() const noexcept { return in_recovery_; }
    /// The connection string of the latest attempt. It names one host of a host list.
    const std::string& conninfo() const noexcept { return conninfo_; }
    std::string server_encoding() const;
    /// Whether the connection goes through a pooler, in any pool mode.
    bool pooled() const noexcept { return pooled_; }

private:
    enum class Wait { ready, late, lost, interrupted };
    enum class OnTimeout { cancel, close };

    pg_conn* connection() const noexcept { return connection_; }
    Result<void> connect_to(const std::string& conninfo);
    Result<void> set_up();
    /// Changes the server's timeout for a direct connection, if it has another.
    Result<void> use_timeout(std::chrono::milliseconds timeout, SteadyTime deadline);
    /// The statements that go before one in its transaction.
    std::vector<std::string> settings_for(const Statement& statement) const;
    Result<void> prepare(const Statement& statement, const Parameters& parameters,
                         SteadyTime deadline);
    Result<Rows> execute(const Statement& statement, const Parameters& parameters,
                         SteadyTime deadline);
    bool send_statement(const Statement& statement, const Parameters& parameters);
    /// Reads the results of everything that was sent and returns the last one.
    Result<Rows> collect(SteadyTime deadline, OnTimeout on_timeout = OnTimeout::cancel);
    /// Extends `deadline` by the grace period if it cancels. A failure closes the connection.
    Result<void> await_result(SteadyTime& deadline, OnTimeout on_timeout);
    void finish_cancel(std::optional<Error>& error);
    /// Turns a commit that the synchronous standby did not confirm into an error.
    Result<Rows> require_replicated(Result<Rows> rows) const;
    void on_notice(const pg_result* notice);
    Wait wait_until(SteadyTime deadline);
    Error lost_error();
    /// Whether a pooler or another proxy has invented the backend id that libpq knows.
    bool is_proxied() const;

    const std::shared_ptr<DatabaseAddress> address_;
    const StatementLimits limits_;
    const Clock& clock_;
    /// By connection string. A broken handle cannot be destroyed, so each host's is reused.
    std::map<std::string, std::unique_ptr<Poco::Data::PostgreSQL::SessionHandle>> handles_;
    std::string conninfo_;
    pg_conn* connection_ = nullptr; ///< owned by the handle of `conninfo_`
    int interrupt_fd_ = -1;         ///< an eventfd, readable for good after interrupt()
    bool open_ = false;
    bool in_recovery_ = false;
    bool read_only_ = false;
    int backend_pid_ = 0;
    bool pooled_ = false;
    bool read_committed_ = true; ///< is the server's default
    std::chrono::milliseconds server_timeout_{};
    bool cancelled_ = false;    ///< a cancel request was sent for the current statement
    bool unreplicated_ = false; ///< the current statement committed without the standby
    SteadyTime refresh_at_{};
    std::unordered_set<std::string_view> prepared_;
};

} // namespace queen::store
