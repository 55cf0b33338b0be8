// store/pool/session.hpp - what the executor and the statements ask of one database session. An
// interface, so that lanes, deadlines and outages are tested without a server; pg_session.hpp is
// the real one.
#pragma once
#include "base/result.hpp"
#include "store/pool/parameters.hpp"
#include "store/pool/rows.hpp"

namespace queen::store {

/// The priority class of a statement. The classes take turns, and each has a reserved connection.
enum class Lane { ack, push, pop, admin };

/// Whether a statement is run again when its connection breaks.
enum class Repeat {
    never, ///< it may have taken effect
    once   ///< it only reads
};

/// Selects how long a statement may run. The broker enforces the timeout, not the server.
enum class StatementClass {
    normal,     ///< the configured time-out, 30 s by default
    probe,      ///< a health check
    seed,       ///< may seed cursors of a whole queue on first contact
    maintenance ///< removes or reads whole queues
};

/// A statement that is prepared once per link and then run by name. Objects are constants that live
/// as long as the program (statements.hpp).
struct Statement {
    const char* name;
    const char* sql;
    StatementClass limit = StatementClass::normal;
};

/// One link to the database. Used by one thread at a time.
class Session {
public:
    virtual ~Session() = default;

    /// Opens the link, or opens it anew: prepared statements of the old one are gone.
    /// @errors unavailable
    virtual Result<void> connect() = 0;
    /// As far as known without a look at the network: false before connect(), and after a statement
    /// or check() found the link broken.
    virtual bool open() const noexcept = 0;
    /// Checks the socket without a round trip, to detect a connection that the server closed while
    /// it was idle. @return open()
    virtual bool check() = 0;
    /// Runs a statement to its end, its deadline or the loss of the link.
    /// @errors timeout, or the code that the SQLSTATE maps to. After an error without a SQLSTATE,
    /// the statement may have committed.
    virtual Result<Rows> run(const Statement& statement, const Parameters& parameters) = 0;
    /// Declares the link unusable: open() is false until the next connect().
    virtual void quarantine() noexcept = 0;
    /// Makes a run() that is under way fail with shutting_down. For good: no later run() works.
    /// @thread any
    virtual void interrupt() noexcept = 0;
};

} // namespace queen::store
