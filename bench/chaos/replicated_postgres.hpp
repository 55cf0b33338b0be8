#pragma once
#include "app/embedded/embedded_postgres.hpp"
#include "chaos/link.hpp"
#include "support/sql_session.hpp"

namespace queen::bench {

/// A PostgreSQL primary with one synchronous standby. Both run without fsync: a commit still
/// survives the death of any process, and recovery is much faster. Use it from one thread, because
/// the servers end with the thread that started them.
class ReplicatedPostgres {
public:
    explicit ReplicatedPostgres(std::string directory);
    ~ReplicatedPostgres();

    std::string socket_directory() const; ///< of the primary
    test::SqlSession connect() const { return test::SqlSession(primary_.server->conninfo()); }
    Link& replication() noexcept { return replication_; }

    /// Kills every process of the primary and waits for crash recovery.
    void crash();
    /// Kills one backend, which makes the postmaster end all others, and waits for crash recovery.
    void crash_backend();
    /// Aborts the primary, promotes the standby and clones a new standby from it.
    void fail_over();

private:
    struct Node {
        std::string directory;
        std::unique_ptr<app::EmbeddedPostgres> server;
    };

    std::string next_directory();
    Node start(const std::string& directory) const;
    void clone_standby();

    const std::string directory_;
    int nodes_created_ = 0;
    Link replication_;
    Node primary_, standby_;
};

} // namespace queen::bench
