#include "instructions/instructions.hpp"

#include "base/text/formatted.hpp"
#include "cli/text_table.hpp"
#include "commands.hpp"
#include "harness/sql_session.hpp"
#include "instructions/callgrind.hpp"
#include "load/traffic.hpp"
#include "subject.hpp"

#include <ranges>

namespace queen::bench {
namespace {

/// A connection plans each statement at first, and periodic work falls into some of the rounds.
constexpr int kRounds = 3;
/// Periodic work would count for the requests, which callgrind slows down about fifty times.
constexpr std::string_view kQuietBroker = R"(
database: {{sessions: 1, url: {}}}
enqueue: {{poll_interval: 0s}}
pop: {{peer_poll_interval: 1m}}
groups: {{repair_interval: 1m}}
statistics: {{interval: 1h}}
maintenance: {{retention_interval: 1h}}
)";
constexpr const char* kBackends = R"sql(
select string_agg(pid::text, ',' order by pid) from pg_stat_activity
where datname = 'queen' and backend_type = 'client backend' and pid <> pg_backend_pid())sql";

/// A broker and its database, which can start again under callgrind.
class Servers {
public:
    explicit Servers(std::string queend) : queend_(std::move(queend)) { start({}, queend_); }

    std::uint16_t port() const { return port_; }

    void restart_under_callgrind() {
        stop_broker(*broker_);
        postgres_.reset();
        start({.server_root = callgrind_.wrap_postgres()}, callgrind_.wrap_broker(queend_));
        sql_.emplace(postgres_->conninfo());
    }

    /// The instructions of the broker and of its backends since the previous call.
    /// @param profile the start of the names of the files to keep; empty for none
    std::pair<std::int64_t, std::int64_t> count(const std::string& profile) {
        const auto file = [&](const std::string& end) {
            return profile.empty() ? "" : profile + end;
        };
        const auto broker = callgrind_.count_broker(broker_->pid(), port_, file(".broker"));
        std::int64_t postgres = 0;
        for (int n = 0; const std::string& pid : split(sql_->one(kBackends))) {
            postgres += callgrind_.count_backend(std::stoi(pid), *sql_,
                                                 file(formatted(".postgres{}", ++n)));
        }
        return {broker, postgres};
    }

private:
    void start(app::EmbeddedPostgres::Options server, const std::string& program) {
        server.data_directory = directory_.path() + "/database";
        server.durable = server.supervise = false;
        server.die_with_parent = true;
        server.settings = {{"autovacuum", "off"}}; // it makes the backends plan again
        postgres_ = require(app::EmbeddedPostgres::start(std::move(server)));
        broker_.emplace(test::BrokerOptions{
            .config = formatted(kQuietBroker, json::quoted(postgres_->conninfo())),
            .data_directory = directory_.path() + "/broker",
            .program = program,
            .port = port_});
        port_ = broker_->port();
    }

    const std::string queend_;
    const test::TempDirectory directory_;
    const Callgrind callgrind_;
    std::unique_ptr<app::EmbeddedPostgres> postgres_;
    std::optional<test::BrokerProcess> broker_;
    std::optional<test::SqlSession> sql_;
    std::uint16_t port_ = 0;
};

InstructionCount count_round(Servers& servers, Traffic& traffic, const Workload& workload,
                             const InstructionOptions& options) {
    const Statistics& statistics = traffic.statistics();
    const std::int64_t& messages =
        workload.consumers > 0 ? statistics.delivered : statistics.pushed;
    const std::int64_t first_request = statistics.requests, first_message = messages;
    const auto is_over = [&] { return statistics.requests >= first_request + options.requests; };
    if (!traffic.run_until(now() + options.run.stall_timeout, is_over) || statistics.errors > 0 ||
        (workload.producers == 0 && traffic.consumed())) {
        throw std::runtime_error(formatted("{} has failed, or has too few messages for {} requests",
                                           workload.name, options.requests));
    }
    const auto requests = static_cast<double>(statistics.requests - first_request);
    const auto [broker, postgres] =
        servers.count(options.profiles.empty() ? "" : options.profiles / workload.name);
    return {workload.name, requests / static_cast<double>(messages - first_message),
            static_cast<double>(broker) / requests, static_cast<double>(postgres) / requests};
}

InstructionCount count_workload(Servers& servers, Traffic& traffic, const Workload& workload,
                                const InstructionOptions& options) {
    traffic.start();
    InstructionCount lowest = count_round(servers, traffic, workload, options);
    for (int round = 1; round < kRounds; ++round) {
        const InstructionCount count = count_round(servers, traffic, workload, options);
        lowest = {count.workload, count.requests_per_message, std::min(lowest.broker, count.broker),
                  std::min(lowest.postgres, count.postgres)};
    }
    traffic.stop();
    return lowest;
}

} // namespace

std::vector<InstructionCount> count_instructions(std::span<const Workload> workloads,
                                                 const InstructionOptions& options,
                                                 std::ostream& progress) {
    progress << "preparing\n";
    Servers servers(options.queend);
    std::deque<Traffic> traffics;
    for (const Workload& workload : workloads) {
        traffics
            .emplace_back(workload, std::vector{Endpoint::loopback(servers.port())},
                          options.run.seed, options.run.stall_timeout)
            .prepare();
    }
    servers.restart_under_callgrind();
    std::vector<InstructionCount> counts;
    for (auto [workload, traffic] : std::views::zip(workloads, traffics)) {
        progress << ctl::printable(workload.name) << ": counting\n";
        counts.push_back(count_workload(servers, traffic, workload, options));
    }
    return counts;
}

void print(std::ostream& out, const std::vector<InstructionCount>& counts) {
    ctl::TextTable table({{"instructions for each request"},
                          {"broker", true},
                          {"postgres", true},
                          {"requests for each message", true}});
    for (const InstructionCount& count : counts) {
        table.add({count.workload, fixed(count.broker, 0), fixed(count.postgres, 0),
                   fixed(count.requests_per_message, 2)});
    }
    table.print(out);
}

void write(json::Writer& json, const InstructionCount& count) {
    json.begin_object().key("name").string(count.workload);
    json.key("requestsPerMessage").number(count.requests_per_message);
    json.key("broker").number(count.broker).key("postgres").number(count.postgres).end_object();
}

} // namespace queen::bench
