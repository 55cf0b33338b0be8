#include "support/postgres.hpp"

#include "app/embedded/child_process.hpp"
#include "app/embedded/cluster_directory.hpp"
#include "base/text/text.hpp"
#include "model/hash.hpp"
#include "store/schema/embedded_sql.hpp"
#include "store/schema/installer.hpp"
#include "support/paths.hpp"

#include <libpq-fe.h>
#include <unistd.h>

#include <csignal>
#include <cstdlib>
#include <filesystem>
#include <fstream>
#include <stdexcept>

namespace queen::test {
namespace {

namespace fs = std::filesystem;

template <class T>
T checked(Result<T> result) {
    if (!result) {
        throw std::runtime_error(result.error().message);
    }
    if constexpr (!std::is_void_v<T>) {
        return std::move(*result);
    }
}

void make_directory(const std::string& path, const app::Account& account) {
    fs::create_directory(path);
    if (account.change && chown(path.c_str(), account.uid, account.gid) != 0) {
        throw std::system_error(errno, std::generic_category(),
                                "cannot change the owner of " + path);
    }
}

/// Keeps the owner, which std::filesystem::copy does not.
void copy_directory(const std::string& from, const std::string& to) {
    const auto copied = checked(app::run({.arguments = {"/bin/cp", "-a", from, to}}));
    if (!copied.succeeded()) {
        throw std::runtime_error(copied.output);
    }
}

constexpr const char* kInstalled = "queen_installed";

/// The folder with MAJOR/bin/postgres. tests/postgresql/on-version sets the variable.
std::string server_root() {
    const char* root = std::getenv("QUEEN_POSTGRESQL_ROOT");
    return root != nullptr ? std::string(root) : app::EmbeddedPostgres::Options{}.server_root;
}

std::string sql_checksum() {
    std::string text;
    for (const store::SqlFile& file : store::embedded_sql()) {
        text += file.text;
    }
    return to_hex(hash_transaction_id(text).view());
}

/// Adds the database that create_installed_database() copies.
void add_template(const std::string& data) {
    const auto server = checked(app::EmbeddedPostgres::start({.data_directory = data,
                                                              .durable = false,
                                                              .supervise = false,
                                                              .die_with_parent = true,
                                                              .server_root = server_root()}));
    const std::unique_ptr<PGconn, decltype(&PQfinish)> session(
        PQconnectdb(server->conninfo("postgres").c_str()), PQfinish);
    PQclear(PQexec(session.get(), (std::string("CREATE DATABASE ") + kInstalled).c_str()));
    checked(store::Installer(server->conninfo(kInstalled)).run());
}

/// Puts a new cluster in a new data directory. The build directory keeps one with the current
/// schema, because a copy costs much less than initdb and an installation.
void make_cluster(const std::string& data) {
    const auto account = checked(app::database_account());
    const auto server = checked(app::find_server(server_root(), std::nullopt));
    const std::string prefix =
        "test-cluster-" + std::to_string(server.major) + "-" + std::to_string(account.uid) + "-";
    const std::string name = prefix + sql_checksum();
    const std::string cached = build_path(name);
    const std::string cluster = data + "/postgres";
    make_directory(data, account);
    if (fs::exists(cached)) {
        copy_directory(cached, cluster);
        return;
    }
    make_directory(cluster, account);
    checked(app::run_initdb(server.bin, cluster, account, false));
    add_template(data);
    if (access(build_path().c_str(), W_OK) != 0) {
        return;
    }
    std::error_code ignored; // another program may be doing the same
    for (const auto& entry : fs::directory_iterator(build_path())) {
        if (const std::string other = entry.path().filename();
            other.starts_with(prefix) && !other.starts_with(name)) {
            fs::remove_all(entry, ignored);
        }
    }
    const std::string partial = cached + "." + std::to_string(getpid());
    fs::remove_all(partial);
    copy_directory(cluster, partial);
    fs::rename(partial, cached, ignored);
    fs::remove_all(partial);
}

} // namespace

TestPostgres& TestPostgres::shared() {
    static TestPostgres server;
    return server;
}

TestPostgres::TestPostgres(std::map<std::string, std::string> settings) : owner_(getpid()) {
    settings.insert({{"shared_buffers", "64MB"}, {"max_wal_size", "512MB"}});
    make_cluster(folder_.path() + "/data");
    auto server = app::EmbeddedPostgres::start({.data_directory = folder_.path() + "/data",
                                                .max_connections = 100,
                                                .durable = false,
                                                .supervise = false,
                                                .die_with_parent = true,
                                                .settings = std::move(settings),
                                                .server_root = server_root()});
    if (!server) {
        throw std::runtime_error(server.error().message);
    }
    server_ = std::move(*server);
}

TestPostgres::~TestPostgres() {
    if (getpid() != owner_) {
        static_cast<void>(server_.release()); // a fork that exits does not stop the parent's server
        return;
    }
    // Nothing in it is kept, so a checkpoint would be wasted.
    static_cast<void>(server_->stop(app::EmbeddedPostgres::Shutdown::immediate));
}

std::string TestPostgres::conninfo(const std::string& database) const {
    return server_->conninfo(database);
}

std::string TestPostgres::create_database() {
    const std::string name = "t" + std::to_string(++databases_);
    execute("postgres", "CREATE DATABASE " + name);
    return name;
}

std::string TestPostgres::create_installed_database() {
    const std::string name = "t" + std::to_string(++databases_);
    execute("postgres", "CREATE DATABASE " + name + " TEMPLATE " + kInstalled);
    return name;
}

std::string TestPostgres::execute(const std::string& database, const std::string& sql) const {
    const std::unique_ptr<PGconn, decltype(&PQfinish)> session(
        PQconnectdb(conninfo(database).c_str()), PQfinish);
    if (PQstatus(session.get()) != CONNECTION_OK) {
        throw std::runtime_error(PQerrorMessage(session.get()));
    }
    const std::unique_ptr<PGresult, decltype(&PQclear)> answer(PQexec(session.get(), sql.c_str()),
                                                               PQclear);
    const ExecStatusType status = PQresultStatus(answer.get());
    if (status != PGRES_COMMAND_OK && status != PGRES_TUPLES_OK && status != PGRES_EMPTY_QUERY) {
        throw std::runtime_error(PQerrorMessage(session.get()));
    }
    return PQntuples(answer.get()) > 0 && PQnfields(answer.get()) > 0
               ? PQgetvalue(answer.get(), 0, 0)
               : "";
}

pid_t TestPostgres::pid() const {
    return server_->pid();
}

// A backend outlives the postmaster until it next waits, and can serve statements meanwhile.
void TestPostgres::kill9() {
    const std::string postmaster = std::to_string(pid());
    std::vector<app::Process> backends;
    std::ifstream children("/proc/" + postmaster + "/task/" + postmaster + "/children");
    for (pid_t child = 0; children >> child;) {
        if (auto backend = app::Process::open(child, false)) {
            backends.push_back(std::move(*backend));
        }
    }
    checked(server_->stop(app::EmbeddedPostgres::Shutdown::kill));
    for (app::Process& backend : backends) {
        backend.signal(SIGKILL);
        if (!backend.wait(std::chrono::minutes(1))) {
            throw std::runtime_error("a PostgreSQL backend did not die");
        }
    }
}

void TestPostgres::restart() {
    const auto restarted = server_->restart(app::EmbeddedPostgres::Shutdown::fast);
    if (!restarted) {
        throw std::runtime_error(restarted.error().message);
    }
}

} // namespace queen::test
