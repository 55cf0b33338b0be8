#include "load/deployment.hpp"

#include "base/text/formatted.hpp"
#include "harness/sql_session.hpp"
#include "process_figures.hpp"

#include <yaml-cpp/yaml.h>

namespace queen::bench {

CpuTimes CpuTimes::operator-(const CpuTimes& earlier) const {
    const auto minus = [](std::optional<double> a, std::optional<double> b) {
        return a && b ? std::optional(*a - *b) : std::nullopt;
    };
    return {minus(broker, earlier.broker), minus(postgres, earlier.postgres),
            generator - earlier.generator};
}

Deployment::Deployment(Options options) : options_(std::move(options)) {
    if (options_.url.empty() && options_.database.empty()) {
        // Commits are durable. Only initdb skips its fsync of a thousand files.
        auto settings = options_.postgres_settings;
        settings.insert({{"fsync", "on"}, {"full_page_writes", "on"}});
        const app::EmbeddedPostgres::Options server{.data_directory =
                                                        directory_.path() + "/database",
                                                    .max_connections = 200,
                                                    .durable = false,
                                                    .supervise = false,
                                                    .die_with_parent = true,
                                                    .settings = std::move(settings)};
        postgres_ = require(app::EmbeddedPostgres::start(server));
    }
}

Deployment::~Deployment() {
    brokers_.clear();
    if (postgres_) { // the data is about to be deleted, so skip the checkpoint
        static_cast<void>(postgres_->stop(app::EmbeddedPostgres::Shutdown::immediate));
    }
}

void Deployment::reset() {
    if (postgres_ && !brokers_.empty()) {
        stop_brokers();
        test::SqlSession sql(postgres_->conninfo("postgres"));
        sql.script("DROP DATABASE queen WITH (FORCE)");
        sql.script("CREATE DATABASE queen");
    }
    restart_brokers(1);
}

void Deployment::stop_brokers() {
    for (const auto& broker : std::exchange(brokers_, {})) {
        stop_broker(*broker);
    }
}

void Deployment::restart_brokers(std::size_t count) {
    stop_brokers();
    while (options_.url.empty() && brokers_.size() < count) {
        const std::string name = "bench" + std::to_string(brokers_.size());
        YAML::Node config = options_.config.empty() ? YAML::Node() : YAML::Load(options_.config);
        config["server_id"] = name;
        config["database"]["url"] = conninfo();
        brokers_.push_back(std::make_unique<test::BrokerProcess>(
            test::BrokerOptions{.config = YAML::Dump(config),
                                .data_directory = directory_.path() + "/" + name,
                                .program = options_.queend}));
    }
}

Endpoint Deployment::endpoint(std::size_t broker) const {
    return options_.url.empty() ? Endpoint::loopback(brokers_.at(broker)->port())
                                : Endpoint::resolve(options_.url);
}

std::vector<pid_t> Deployment::processes() const {
    const pid_t postmaster = postgres_ ? postgres_->pid() : options_.postgres_pid;
    std::vector<pid_t> all = postmaster == 0 ? std::vector<pid_t>() : tree_of(postmaster);
    for (const auto& broker : brokers_) {
        all.push_back(broker->pid());
    }
    return all;
}

CpuTimes Deployment::cpu() const {
    CpuTimes times{.generator = to_seconds(SystemClock::thread_time())};
    const auto add = [](std::optional<double>& sum, Nanoseconds used) {
        sum = sum.value_or(0) + to_seconds(used);
    };
    if (options_.broker_pid != 0) {
        add(times.broker, broker_cpu_of(options_.broker_pid));
    }
    for (const auto& broker : brokers_) {
        add(times.broker, broker_cpu_of(broker->pid()));
    }
    if (const pid_t postmaster = postgres_ ? postgres_->pid() : options_.postgres_pid) {
        for (const pid_t pid : tree_of(postmaster)) {
            add(times.postgres, cpu_of(pid));
        }
    }
    return times;
}

std::optional<double> Deployment::wal_bytes() const {
    if (conninfo().empty()) {
        return std::nullopt;
    }
    return std::stod(
        test::SqlSession(conninfo()).one("SELECT pg_current_wal_insert_lsn() - '0/0'"));
}

std::optional<double> Deployment::broker_rss_mib() const {
    const pid_t pid = brokers_.empty() ? options_.broker_pid : brokers_.front()->pid();
    return pid == 0 ? std::nullopt
                    : std::optional(static_cast<double>(resident_bytes(pid)) / (1U << 20U));
}

void stop_broker(test::BrokerProcess& broker) {
    if (const int status = broker.stop(); status != 0) {
        throw std::runtime_error(
            formatted("the broker exited with status {}:\n{}", status, broker.output()));
    }
}

} // namespace queen::bench
