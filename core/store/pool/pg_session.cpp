#include "store/pool/pg_session.hpp"

#include "base/log_throttle.hpp"
#include "base/text/formatted.hpp"
#include "store/loggers.hpp"
#include "store/pool/cancel_request.hpp"
#include "store/pool/conninfo.hpp"
#include "store/pool/pg_errors.hpp"
#include "store/pool/server_settings.hpp"
#include "store/pool/sqlstate.hpp"
#include "store/results.hpp"

#include <Poco/Data/PostgreSQL/SessionHandle.h>
#include <Poco/Exception.h>
#include <libpq-fe.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/socket.h>
#include <unistd.h>

#include <algorithm>
#include <limits>
#include <mutex>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::store {
namespace {

using Poco::Data::PostgreSQL::SessionHandle;
using std::chrono::milliseconds;

/// A proxy that starts one backend for each client, as Neon's does, passes on the client's startup
/// parameters. A pooler logs in with its own, and applies those of each client with SET.
/// This returns the application name with which the backend was started, if that still applies.
constexpr const char* kStartupName =
    "select case when count(*) = 2 then current_setting('application_name') else '' end "
    "from pg_settings where source = 'client' and name in ('application_name', 'client_encoding')";

constexpr milliseconds kSetUpTime{5'000};
constexpr std::chrono::seconds kTimeoutLogInterval{30};

/// Sends a statement that has no parameters and returns binary results.
bool send(PGconn* connection, const std::string& sql) {
    return PQsendQueryParams(connection, sql.c_str(), 0, nullptr, nullptr, nullptr, nullptr, 1) ==
           1;
}

struct ClearResult {
    void operator()(PGresult* result) const noexcept { PQclear(result); }
};
using OwnedResult = std::unique_ptr<PGresult, ClearResult>;

/// Poco 1.11 frees a PGconn only while it is connected. We free a broken one ourselves; the handle
/// still points to it and must then never be destroyed.
void dispose(std::unique_ptr<SessionHandle> shell) {
    PGconn* const connection = *shell;
    if (connection == nullptr || PQstatus(connection) == CONNECTION_OK) {
        return;
    }
    static std::mutex mutex;
    static auto* const shells = new std::vector<std::unique_ptr<SessionHandle>>; // never destroyed
    PQfinish(connection);
    const std::lock_guard lock(mutex);
    shells->push_back(std::move(shell));
}

int poll_timeout(SteadyTime now, SteadyTime deadline) {
    if (deadline == SteadyTime::max()) {
        return -1;
    }
    const auto left = std::chrono::ceil<milliseconds>(deadline - now);
    return static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, 3'600'000));
}

SteadyTime after(SteadyTime now, milliseconds time) {
    return SteadyTime::max() - now <= time ? SteadyTime::max() : now + time;
}

} // namespace

StatementLimits StatementLimits::around(milliseconds statement_timeout) {
    StatementLimits limits;
    limits.normal = statement_timeout;
    limits.seed = std::max(limits.seed, statement_timeout);
    limits.maintenance = std::max(limits.maintenance, statement_timeout);
    return limits;
}

milliseconds StatementLimits::of(StatementClass limit) const noexcept {
    switch (limit) {
    case StatementClass::normal:
        return normal;
    case StatementClass::probe:
        return probe;
    case StatementClass::seed:
        return seed;
    case StatementClass::maintenance:
        return maintenance;
    }
    return normal;
}

milliseconds StatementLimits::in_server(StatementClass limit) const noexcept {
    constexpr milliseconds kMargin{1'000}, kLongest{std::numeric_limits<std::int32_t>::max() / 2};
    // A probe shares the usual timeout, because each change of it costs a round trip.
    const milliseconds own = std::max(of(limit), normal);
    return own < kLongest ? own + cancel_grace + kMargin : milliseconds{};
}

PgSession::PgSession(std::string conninfo, StatementLimits limits, const Clock& clock)
    : PgSession(std::make_shared<DatabaseAddress>(std::move(conninfo)), limits, clock) {}

PgSession::PgSession(std::shared_ptr<DatabaseAddress> address, StatementLimits limits,
                     const Clock& clock)
    : address_(std::move(address)), limits_(limits), clock_(clock),
      interrupt_fd_(::eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK)) {}

PgSession::~PgSession() {
    for (auto& [conninfo, handle] : handles_) {
        dispose(std::move(handle));
    }
    if (interrupt_fd_ >= 0) {
        ::close(interrupt_fd_);
    }
}

int PgSession::server_version() const noexcept {
    return open_ ? PQserverVersion(connection()) : 0;
}

std::string PgSession::server_encoding() const {
    return one_line(PQparameterStatus(connection(), "server_encoding"));
}

void PgSession::quarantine() noexcept {
    if (std::exchange(open_, false)) {
        ::shutdown(PQsocket(connection()), SHUT_RDWR); // frees the server's connection slot
    }
}

void PgSession::interrupt() noexcept {
    const std::uint64_t one = 1;
    // A full counter is readable as well, so a failed write changes nothing.
    [[maybe_unused]] const ssize_t written = ::write(interrupt_fd_, &one, sizeof one);
}

Result<void> PgSession::connect() {
    using Target = ConnectionPlan::Target;
    quarantine();
    connection_ = nullptr;
    const ConnectionPlan plan = plan_connection(address_->conninfo());
    for (auto it = handles_.begin(); it != handles_.end();) {
        if (!std::ranges::contains(plan.conninfos, it->first)) { // the URL has changed
            dispose(std::move(handles_.extract(it++).mapped()));
        } else {
            ++it;
        }
    }
    std::string reasons;
    for (const std::string& conninfo : plan.conninfos) {
        pollfd interrupted{interrupt_fd_, POLLIN, 0};
        if (::poll(&interrupted, 1, 0) > 0) {
            return fail(Errc::shutting_down, "the broker is shutting down");
        }
        auto connected = connect_to(conninfo);
        if (connected && in_recovery_ && plan.target != Target::any) {
            connected = fail(Errc::unavailable, "the server is a standby");
        } else if (connected && read_only_ && plan.target == Target::read_write) {
            connected = fail(Errc::unavailable, "the server is read-only");
        }
        if (connected) {
            if (!in_recovery_) {
                address_->prefer(PQhost(connection()), PQport(connection()), pooled_);
            }
            return {};
        }
        quarantine();
        reasons += reasons.empty() ? "" : "; ";
        reasons += plan.conninfos.size() > 1 ? describe_conninfo(conninfo) + ": " : "";
        reasons += connected.error().message;
    }
    return fail(Errc::unavailable, "database: " + reasons);
}

Result<void> PgSession::connect_to(const std::string& conninfo) {
    prepared_.clear();
    conninfo_ = conninfo;
    auto& handle = handles_[conninfo];
    if (!handle) {
        handle = std::make_unique<SessionHandle>();
    }
    std::string refusal;
    if (static_cast<PGconn*>(*handle) != nullptr) {
        handle->reset();
    } else {
        try {
            handle->connect(conninfo);
        } catch (const Poco::Exception& refused) {
            refusal = refused.displayText();
        }
    }
    PGconn* const link = connection_ = *handle;
    if (PQstatus(link) != CONNECTION_OK) {
        return fail(Errc::unavailable, link == nullptr ? refusal : one_line(PQerrorMessage(link)));
    }
    if (PQsetnonblocking(link, 1) != 0) {
        return fail(Errc::unavailable, "cannot make the connection non-blocking");
    }
    PQsetNoticeReceiver(
        link,
        [](void* self, const PGresult* notice) {
            static_cast<PgSession*>(self)->on_notice(notice);
        },
        this);
    open_ = true;
    auto ready = set_up();
    if (!ready && ready.error().code == Errc::timeout) {
        ready.error().message = "no response to the first statement; if there is a pooler, its "
                                "pool may be full or its server down";
    }
    return ready;
}

Result<void> PgSession::set_up() {
    const SteadyTime deadline = clock_.now() + kSetUpTime;
    const auto query = [&](const std::string& sql) -> Result<Rows> {
        return send(connection(), sql) ? collect(deadline, OnTimeout::close) : fail(lost_error());
    };
    struct Server {
        bool in_recovery;
        int backend_pid;
        bool read_only;
        std::string isolation;
    };
    const auto server = read_result<Server>(query("select pg_is_in_recovery(), pg_backend_pid(), "
                                                  "current_setting('transaction_read_only')::bool, "
                                                  "current_setting('transaction_isolation')"));
    if (!server) {
        return fail(server.error());
    }
    in_recovery_ = server->in_recovery;
    backend_pid_ = server->backend_pid;
    read_only_ = server->read_only;
    read_committed_ = server->isolation == "read committed";
    server_timeout_ = limits_.in_server(StatementClass::normal);
    pooled_ = false;
    if (is_proxied()) {
        const auto name = read_result<std::string>(query(kStartupName));
        if (!name) {
            return fail(name.error());
        }
        pooled_ = name->empty() || *name != application_name_of(conninfo_);
    }
    if (!pooled_) {
        if (const auto applied = query(session_settings(server_timeout_)); !applied) {
            return fail(applied.error());
        }
        refresh_at_ = clock_.now() + kDurabilityRefresh;
    }
    return {};
}

Result<void> PgSession::use_timeout(milliseconds timeout, SteadyTime deadline) {
    if (pooled_ || timeout == server_timeout_) {
        return {};
    }
    if (!send(connection(), session_timeout(timeout))) {
        return fail(lost_error());
    }
    return collect(deadline).transform([&](const Rows&) { server_timeout_ = timeout; });
}

std::vector<std::string> PgSession::settings_for(const Statement& statement) const {
    std::vector<std::string> settings;
    if (pooled_) {
        if (!read_committed_) {
            settings.emplace_back(kSetReadCommitted);
        }
        settings.push_back(transaction_settings(limits_.in_server(statement.limit)));
    } else if (clock_.now() >= refresh_at_) {
        settings.push_back(durability_refresh());
    }
    return settings;
}

bool PgSession::is_proxied() const {
    return backend_pid_ != PQbackendPID(connection_);
}

void PgSession::on_notice(const PGresult* notice) {
    if (is_cancelled_replication_wait(notice)) {
        unreplicated_ = true;
        return;
    }
    const std::string severity = error_field(notice, PG_DIAG_SEVERITY_NONLOCALIZED);
    const std::string text = "notice severity=" + severity +
                             " sqlstate=" + error_field(notice, PG_DIAG_SQLSTATE) + " text=\"" +
                             error_field(notice, PG_DIAG_MESSAGE_PRIMARY) + "\"";
    if (severity == "FATAL" || severity == "PANIC") {
        quarantine(); // the server closed an idle connection
        store_logger().information(text);
    } else if (severity == "WARNING") {
        store_logger().warning(text);
    } else {
        store_logger().debug(text);
    }
}

bool PgSession::check() {
    if (!open_) {
        return false;
    }
    PGconn* const link = connection();
    pollfd look{PQsocket(link), POLLIN, 0};
    if (::poll(&look, 1, 0) == 0) {
        return true;
    }
    // An idle connection is readable after a notice, a changed parameter or a disconnect. The
    // second read finds the end of the stream behind the server's last message.
    const bool readable = PQconsumeInput(link) == 1 && PQconsumeInput(link) == 1;
    static_cast<void>(PQisBusy(link));
    if (!readable || PQstatus(link) != CONNECTION_OK) {
        quarantine();
    }
    return open_;
}

Error PgSession::lost_error() {
    quarantine();
    return Error{Errc::transient,
                 "the database connection was lost: " + one_line(PQerrorMessage(connection())),
                 {}};
}

PgSession::Wait PgSession::wait_until(SteadyTime deadline) {
    PGconn* const link = connection();
    for (;;) {
        const int unsent = PQflush(link);
        if (unsent < 0) {
            return Wait::lost;
        }
        if (unsent == 0 && PQisBusy(link) == 0) {
            return Wait::ready;
        }
        pollfd ends[2]{{PQsocket(link), static_cast<short>(unsent ? POLLIN | POLLOUT : POLLIN), 0},
                       {interrupt_fd_, POLLIN, 0}};
        const SteadyTime now = clock_.now();
        const int happened = ::poll(ends, 2, poll_timeout(now, deadline));
        if (happened == 0 && clock_.now() >= deadline) {
            return Wait::late;
        }
        if (happened > 0 && ends[1].revents != 0) {
            return Wait::interrupted;
        }
        if (happened > 0 && ends[0].revents != 0 && PQconsumeInput(link) == 0) {
            return Wait::lost;
        }
    }
}

Result<void> PgSession::await_result(SteadyTime& deadline, OnTimeout on_timeout) {
    Wait outcome = wait_until(deadline);
    if (outcome == Wait::late && on_timeout == OnTimeout::cancel && !cancelled_) {
        cancelled_ = true;
        deadline = clock_.now() + limits_.cancel_grace;
        if (const auto sent = request_cancel(connection(), limits_.cancel_grace); sent) {
            outcome = wait_until(deadline);
        } else {
            store_logger().debug("cancel request failed error=\"" + sent.error().message + "\"");
        }
    }
    switch (outcome) {
    case Wait::ready:
        break;
    case Wait::lost:
        return fail(lost_error());
    case Wait::interrupted:
        quarantine();
        return fail(Errc::shutting_down, "the broker is shutting down");
    case Wait::late:
        quarantine();
        return fail(Errc::timeout,
                    "outcome unknown: the statement timed out and the database does not respond");
    }
    return {};
}

Result<Rows> PgSession::collect(SteadyTime deadline, OnTimeout on_timeout) {
    PGconn* const link = connection();
    const bool pipelined = PQpipelineStatus(link) != PQ_PIPELINE_OFF;
    OwnedResult last;
    std::optional<Error> error;
    for (bool more = true; more;) {
        if (auto ready = await_result(deadline, on_timeout); !ready) {
            error = error.value_or(std::move(ready.error()));
            break;
        }
        OwnedResult result(PQgetResult(link));
        const ExecStatusType status = PQresultStatus(result.get());
        if (!result) { // ends one statement's results
            more = pipelined;
        } else if (status == PGRES_PIPELINE_SYNC) {
            more = false;
            PQexitPipelineMode(link);
        } else if (status == PGRES_FATAL_ERROR || status == PGRES_BAD_RESPONSE) {
            error = error_of(result.get(), link);
            if (ends_the_link(error->sqlstate) || error->sqlstate.empty()) {
                quarantine();
            }
        } else {
            last = std::move(result);
        }
        if (more && (!open_ || PQstatus(link) != CONNECTION_OK)) {
            error = error.value_or(lost_error()); // rows alone do not prove the commit
            break;
        }
    }
    if (std::exchange(cancelled_, false)) {
        finish_cancel(error);
    }
    if (error) {
        return fail(std::move(*error));
    }
    return Rows(last.release());
}

void PgSession::finish_cancel(std::optional<Error>& error) {
    if (error && error->code == Errc::timeout && open_) {
        error->message = "the statement timed out and was cancelled";
    }
    // libpq 15 sends the cancel key without TLS, and a proxy may forward the request late.
    if (is_proxied() || PQsslInUse(connection()) != 0) {
        quarantine();
    }
}

Result<Rows> PgSession::require_replicated(Result<Rows> rows) const {
    if (unreplicated_) {
        return fail(Errc::timeout,
                    "outcome unknown: the synchronous standby did not confirm the commit");
    }
    return rows;
}

Result<void> PgSession::prepare(const Statement& statement, const Parameters& parameters,
                                SteadyTime deadline) {
    if (pooled_ || prepared_.contains(statement.name)) {
        return {};
    }
    if (PQsendPrepare(connection(), statement.name, statement.sql, parameters.size(),
                      parameters.types()) == 0) {
        return fail(lost_error());
    }
    auto prepared = collect(deadline);
    if (!prepared) {
        return fail(std::move(prepared.error()));
    }
    prepared_.insert(statement.name);
    return {};
}

Result<Rows> PgSession::execute(const Statement& statement, const Parameters& parameters,
                                SteadyTime deadline) {
    auto ready = use_timeout(limits_.in_server(statement.limit), deadline).and_then([&] {
        return prepare(statement, parameters, deadline);
    });
    if (!ready) {
        return fail(std::move(ready.error()));
    }
    // Settings travel in one pipeline with the statement: one transaction and one round trip.
    const auto settings = settings_for(statement);
    PGconn* const link = connection();
    bool sent = settings.empty() || PQenterPipelineMode(link) == 1;
    for (const std::string& sql : settings) {
        sent = sent && send(link, sql);
    }
    if (!sent || !send_statement(statement, parameters) ||
        (!settings.empty() && PQpipelineSync(link) == 0)) {
        return fail(lost_error());
    }
    auto rows = collect(deadline);
    if (!settings.empty() && rows) { // a failed statement rolls the setting back
        refresh_at_ = clock_.now() + kDurabilityRefresh;
    }
    return parameters.accepts_unreplicated() ? std::move(rows)
                                             : require_replicated(std::move(rows));
}

bool PgSession::send_statement(const Statement& statement, const Parameters& parameters) {
    if (pooled_) {
        return PQsendQueryParams(connection(), statement.sql, parameters.size(), parameters.types(),
                                 parameters.values(), parameters.lengths(), parameters.formats(),
                                 1) == 1;
    }
    return PQsendQueryPrepared(connection(), statement.name, parameters.size(), parameters.values(),
                               parameters.lengths(), parameters.formats(), 1) == 1;
}

Result<Rows> PgSession::run(const Statement& statement, const Parameters& parameters) {
    if (!open_) {
        return fail(Errc::transient, "the database connection is closed");
    }
    unreplicated_ = false;
    const SteadyTime deadline = after(clock_.now(), limits_.of(statement.limit));
    auto rows = execute(statement, parameters, deadline);
    if (!rows && open_ && !pooled_ && is_stale(rows.error())) {
        // The statement was rolled back, so running it again is safe.
        prepared_.clear();
        if (script("deallocate all", limits_.normal)) {
            rows = execute(statement, parameters, deadline);
        }
    }
    // A new connection has no stale plans, and learns the server's new default isolation.
    if (!rows && (rows.error().sqlstate == kWrongIsolation ||
                  (rows.error().sqlstate == "XX000" && is_stale(rows.error())))) {
        rows.error().code = Errc::transient;
        quarantine();
    }
    static LogThrottle timeouts(kTimeoutLogInterval);
    if (!rows && rows.error().code == Errc::timeout &&
        timeouts.allow(statement.name, clock_.now())) {
        store_logger().warning(formatted(
            "statement timed out name={} limit_ms={} link={} error=\"{}\"", statement.name,
            limits_.of(statement.limit).count(), open_ ? "kept" : "dropped", rows.error().message));
    }
    if (open_ && PQtransactionStatus(connection()) != PQTRANS_IDLE) {
        // No statement of ours leaves a transaction open; the next user must not see it.
        quarantine();
    }
    return rows;
}

Result<Rows> PgSession::script(const std::string& sql, milliseconds timeout,
                               milliseconds watch_after, const std::function<void()>& watch) {
    if (!open_) {
        return fail(Errc::transient, "the database connection is closed");
    }
    unreplicated_ = false;
    if (auto unlimited = use_timeout({}, after(clock_.now(), limits_.normal)); !unlimited) {
        return fail(std::move(unlimited.error()));
    }
    if (PQsendQuery(connection(), sql.c_str()) == 0) {
        return fail(lost_error());
    }
    const SteadyTime start = clock_.now();
    if (watch && wait_until(after(start, std::min(watch_after, timeout))) == Wait::late) {
        watch();
    }
    return require_replicated(collect(after(start, timeout)));
}

Result<void> PgSession::idle(milliseconds time) {
    const SteadyTime end = after(clock_.now(), time);
    for (;;) {
        pollfd ends[2]{{open_ ? PQsocket(connection()) : -1, POLLIN, 0},
                       {interrupt_fd_, POLLIN, 0}};
        const SteadyTime now = clock_.now();
        if (now >= end) {
            return {};
        }
        ::poll(ends, 2, poll_timeout(now, end));
        if (ends[1].revents != 0) {
            return fail(Errc::shutting_down, "the broker is shutting down");
        }
        if (ends[0].revents != 0 && !check()) {
            return fail(lost_error());
        }
    }
}

} // namespace queen::store
