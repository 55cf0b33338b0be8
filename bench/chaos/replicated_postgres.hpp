#pragma once
#include "app/embedded/embedded_postgres.hpp"
#include "chaos/link.hpp"
#include "harness/small_disk.hpp"
#include "harness/sql_session.hpp"

#include <array>

namespace queen::bench {

/// A PostgreSQL primary with one synchronous standby. Both run without fsync: a commit still
/// survives the death of any process, and recovery is much faster. Each has its own disk. Use it
/// from one thread, because the servers end with the thread that started them.
class ReplicatedPostgres {
public:
    explicit ReplicatedPostgres(const std::string& directory);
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
    /// Leaves no space on the primary's disk, which must be mounted. Its next write of WAL then
    /// fails, which stops the server. With `spare_wal`, only the statements that extend a table
    /// fail.
    void fill_disk(bool spare_wal);
    /// Undoes fill_disk() and waits until the primary runs, restarting it if necessary.
    void free_disk();

private:
    struct Node {
        std::string directory;
        std::unique_ptr<app::EmbeddedPostgres> server;
    };

    std::string next_directory();
    Node start(const std::string& directory) const;
    void clone_standby();

    const test::SmallDisk& primary_disk() const { return disks_.at(nodes_created_ % 2); }

    /// The nodes alternate between them. They come before `replication_`, whose thread would not
    /// see a later mount.
    const std::array<test::SmallDisk, 2> disks_;
    std::size_t nodes_created_ = 0;
    Link replication_;
    Node primary_, standby_;
};

} // namespace queen::bench
