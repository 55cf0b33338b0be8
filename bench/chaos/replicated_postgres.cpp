#include "chaos/replicated_postgres.hpp"

#include "app/embedded/data_directory.hpp"
#include "base/text/formatted.hpp"
#include "harness/eventually.hpp"
#include "load/deployment.hpp"
#include "process_figures.hpp"

#include <fcntl.h>
#include <libpq-fe.h>

#include <csignal>
#include <filesystem>
#include <fstream>

namespace queen::bench {

using namespace std::chrono_literals;
using Shutdown = app::EmbeddedPostgres::Shutdown;

/// A tmpfs uses memory only for what is stored.
constexpr std::uint64_t kDiskBytes = std::uint64_t{16} << 30U;

ReplicatedPostgres::ReplicatedPostgres(const std::string& directory)
    : disks_{{{directory + "/disk0", kDiskBytes}, {directory + "/disk1", kDiskBytes}}},
      replication_(directory + "/replication"), primary_(start(next_directory())) {
    // This is set after the start, whose CREATE DATABASE would wait for a standby. Clones inherit
    // it.
    test::SqlSession sql = connect();
    sql.script("ALTER SYSTEM SET synchronous_standby_names = '*'");
    sql.script("SELECT pg_reload_conf()");
    clone_standby();
}

ReplicatedPostgres::~ReplicatedPostgres() {
    for (const Node* node : {&primary_, &standby_}) {
        if (node->server) { // a fast shutdown could wait for a standby that is cut off
            static_cast<void>(node->server->stop(Shutdown::immediate));
        }
    }
}

std::string ReplicatedPostgres::next_directory() {
    const std::size_t node = nodes_created_++;
    return formatted("{}/node{}", disks_.at(node % 2).path(), node);
}

ReplicatedPostgres::Node ReplicatedPostgres::start(const std::string& directory) const {
    const app::EmbeddedPostgres::Options options{
        .data_directory = directory,
        .durable = false,
        .supervise = false,
        .die_with_parent = true,
        .settings = {
            {"shared_buffers", "32MB"},
            {"dynamic_shared_memory_type", "mmap"}, // a kill leaves nothing in /dev/shm
            {"primary_conninfo", replication_.conninfo()},
            {"wal_init_zero", "off"},
            {"wal_keep_size", "256MB"},
            {"wal_retrieve_retry_interval", "20ms"},
        }};
    return {directory, require(app::EmbeddedPostgres::start(options))};
}

std::string ReplicatedPostgres::socket_directory() const {
    return app::read_postmaster_file(primary_.directory + "/postgres").value().socket_folder;
}

void ReplicatedPostgres::clone_standby() {
    const app::Account account = require(app::database_account());
    const std::string directory = require(app::open_data_directory(next_directory(), account));
    const std::string cluster = directory + "/postgres";
    create_database_directory(cluster);
    const auto package = require(
        app::find_server(app::EmbeddedPostgres::Options().server_root, primary_.server->major()));
    const auto backup = require(app::run(
        {.arguments = {package.bin + "/pg_basebackup", "--pgdata=" + cluster,
                       "--dbname=" + primary_.server->conninfo(), "--checkpoint=fast",
                       "--wal-method=none", "--no-sync", "--no-manifest", "--no-verify-checksums"},
         .account = &account}));
    if (!backup.succeeded()) {
        throw std::runtime_error("pg_basebackup failed: " + backup.output);
    }
    std::ofstream(cluster + "/standby.signal").close();
    replication_.route_to(socket_directory());
    standby_ = start(directory);
}

void ReplicatedPostgres::crash() {
    // A backend that started after the listing would survive, and could wait for ever for a lock.
    kill(primary_.server->pid(), SIGSTOP);
    for (const pid_t pid : tree_of(primary_.server->pid())) {
        kill(pid, SIGKILL);
    }
    require(primary_.server->restart(Shutdown::kill));
}

void ReplicatedPostgres::crash_backend() {
    const test::SqlSession victim = connect();
    const pid_t pid = victim.pid();
    kill(pid, SIGKILL);
    // Until the postmaster has reaped the backend, it accepts connections as if nothing happened.
    const auto recovered = [&] {
        return kill(pid, 0) != 0 && PQping(primary_.server->conninfo().c_str()) == PQPING_OK;
    };
    if (!test::eventually(recovered)) {
        throw std::runtime_error("PostgreSQL did not recover from the crash of a backend");
    }
}

void ReplicatedPostgres::fill_disk(bool spare_wal) {
    if (spare_wal) { // the segments are sparse files
        const std::string segment = connect().one("SELECT pg_walfile_name(pg_current_wal_lsn())");
        const std::string path = primary_.directory + "/postgres/pg_wal/" + segment;
        const app::UniqueFd file(open(path.c_str(), O_WRONLY | O_CLOEXEC));
        if (posix_fallocate(file.get(), 0, static_cast<off_t>(std::filesystem::file_size(path))) !=
            0) {
            throw std::runtime_error("cannot allocate " + path);
        }
    }
    primary_disk().fill();
}

void ReplicatedPostgres::free_disk() {
    primary_disk().free_space();
    // A server that failed to write WAL tries to recover, and exits if the disk is still full.
    PGPing state = PQPING_REJECT;
    if (!test::eventually([&] {
            state = PQping(primary_.server->conninfo().c_str());
            return state != PQPING_REJECT;
        })) {
        throw std::runtime_error("PostgreSQL did not recover from a full disk");
    }
    if (state != PQPING_OK) {
        crash();
    }
}

void ReplicatedPostgres::fail_over() {
    replication_.cut();
    // Unlike SIGKILL, an immediate shutdown frees the shared memory of a server that never
    // restarts.
    require(primary_.server->stop(Shutdown::immediate));
    std::filesystem::remove_all(primary_.directory);
    primary_ = std::move(standby_);
    test::SqlSession sql = connect();
    sql.script("SELECT pg_promote(wait => false)");
    if (!test::eventually([&] { return !sql.yes("SELECT pg_is_in_recovery()"); })) {
        throw std::runtime_error("the standby was not promoted");
    }
    clone_standby();
}

} // namespace queen::bench
