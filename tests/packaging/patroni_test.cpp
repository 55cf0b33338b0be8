// Two brokers on three PostgreSQL servers that Patroni runs from the example configuration.
#include "app/embedded/data_directory.hpp"
#include "chaos/background_traffic.hpp"
#include "harness/eventually.hpp"
#include "harness/free_port.hpp"
#include "packaging/example_file.hpp"
#include "pause.hpp"
#include "postgresql/deployment.hpp"

#include <csignal>
#include <filesystem>
#include <fstream>

namespace queen::test {
namespace {

using namespace std::chrono_literals;

constexpr auto kTimeout = 3min;

class Node {
public:
    Node(std::string name, std::uint16_t etcd) : name_(std::move(name)) {
        const std::string api = loopback(api_port_);
        const std::filesystem::path initdb = server_program("initdb");
        std::ofstream(config()) << example_file(
            "patroni/patroni.yml",
            {{"name: db1", "name: " + name_},
             {"db1.example:2379, db2.example:2379, db3.example:2379", "'" + loopback(etcd) + "'"},
             {"0.0.0.0:8008", api},
             {"db1.example:8008", api},
             {"0.0.0.0:5432", loopback(port_)},
             {"db1.example:5432", loopback(port_)},
             {"/var/lib/postgresql/15/queen", cluster()},
             {"/usr/lib/postgresql/15/bin", initdb.parent_path()},
             {"/var/run/postgresql", patroni_.directory()},
             {"postgres peer", "postgres trust"}, // the test may run as any user
             {"10.0.0.0/8", "127.0.0.1/32"},
             {"\npostgresql:\n", "\nwatchdog: {mode: 'off'}\npostgresql:\n  pgpass: " +
                                     patroni_.directory() + "/pgpass\n"}});
        start();
    }
    ~Node() { crash(); }

    void start() { patroni_.launch({"/usr/bin/patroni", config()}); }
    /// Kills Patroni and PostgreSQL, as the loss of the machine would.
    void crash() {
        patroni_.signal(SIGKILL);
        const auto file = app::read_postmaster_file(cluster());
        if (file && app::is_postmaster_of(file->pid, cluster())) {
            if (auto postmaster = app::Process::open(file->pid, false)) {
                postmaster->signal(SIGQUIT);
                postmaster->wait(60s);
            }
        }
    }
    void switch_over(const std::string& candidate) const {
        patroni_.run({"/usr/bin/patronictl", "-c", config(), "switchover", "--candidate", candidate,
                      "--force"});
    }
    /// The first value of the result; empty while the server is down.
    std::string query(const std::string& sql) const {
        try {
            return SqlSession("user=postgres host=" + patroni_.directory() +
                              " port=" + std::to_string(port_))
                .one(sql);
        } catch (const SqlError&) {
            return "";
        }
    }
    /// Empty unless this node is the primary and both standbys are streaming.
    std::string synchronous_standby() const {
        return query("select max(application_name) filter (where sync_state = 'sync' and "
                     "current_setting('synchronous_standby_names') = application_name) "
                     "from pg_stat_replication where state = 'streaming' having count(*) = 2");
    }
    bool has_promotable_standby() const {
        return HttpClient(api_port_).get("/cluster").body.find("sync_standby") != std::string::npos;
    }
    const std::string& name() const { return name_; }
    std::uint16_t port() const { return port_; }
    std::string log() const { return patroni_.log(); }

private:
    std::string config() const { return patroni_.directory() + "/patroni.yml"; }
    std::string cluster() const { return patroni_.directory() + "/data"; }

    const std::string name_;
    const std::uint16_t port_ = free_port(), api_port_ = free_port();
    Daemon patroni_;
};

class Patroni : public testing::Test {
protected:
    Patroni() {
        const std::uint16_t port = free_port();
        const std::string clients = "http://" + loopback(port);
        const std::string peers = "http://" + loopback(free_port());
        etcd_.launch({"/usr/bin/etcd", "--data-dir=" + etcd_.directory(),
                      "--listen-client-urls=" + clients, "--advertise-client-urls=" + clients,
                      "--listen-peer-urls=" + peers, "--initial-advertise-peer-urls=" + peers,
                      "--initial-cluster=default=" + peers});
        for (const char* name : {"db1", "db2", "db3"}) {
            nodes.emplace_back(name, port);
        }
    }
    void TearDown() override {
        for (const Node& node : nodes) {
            EXPECT_FALSE(HasFailure()) << node.name() << ":\n" << node.log();
        }
    }
    /// Waits until the cluster is complete, and until Patroni has recorded its synchronous standby.
    Node& primary() {
        Node* found = nullptr;
        const auto complete = [&] {
            bench::pause(500ms);
            for (Node& node : nodes) {
                found = node.synchronous_standby().empty() ? found : &node;
            }
            return found != nullptr && found->has_promotable_standby();
        };
        if (!eventually(complete, kTimeout)) {
            throw std::runtime_error("the cluster has no primary with two standbys");
        }
        return *found;
    }

private:
    Daemon etcd_;

protected:
    std::deque<Node> nodes;
};

TEST_F(Patroni, ASwitchoverAndACrashUnderLoadLoseNothing) {
    Node& first = primary();
    first.query("create role broker login password 'change-me'");
    first.query("create database queen owner broker");
    std::string hosts;
    for (const Node& node : nodes) {
        hosts += (hosts.empty() ? "" : ",") + loopback(node.port());
    }
    const auto options =
        with_meshpg(broker_options("postgresql://broker:change-me@" + hosts + "/queen"));
    const BrokerProcess one(options), two(options);
    bench::Traffic traffic(
        {.partitions = 16,
         .queue_options = R"({"leaseTime":2})",
         .producers = 4,
         .push_batch = 3,
         .scatter = true,
         .rate = 300,
         .consumers = 4,
         .pop_batch = 50,
         .pop_partitions = 4},
        {bench::Endpoint::loopback(one.port()), bench::Endpoint::loopback(two.port())}, 1,
        kTimeout);
    traffic.prepare();
    traffic.start();
    {
        bench::BackgroundTraffic load(traffic);
        ASSERT_TRUE(load.await_progress(kTimeout));
        const std::string candidate = first.synchronous_standby();
        first.switch_over(candidate);
        Node& second = primary();
        ASSERT_EQ(second.name(), candidate);
        ASSERT_TRUE(load.await_progress(kTimeout)) << one.output();

        second.crash();
        ASSERT_TRUE(eventually(
            [&] {
                bench::pause(500ms);
                return std::ranges::any_of(nodes, [](const Node& node) {
                    return node.query("select pg_is_in_recovery()") == "f";
                });
            },
            kTimeout));
        ASSERT_TRUE(load.await_progress(kTimeout)) << one.output();
        second.start();
        EXPECT_NE(&primary(), &second);
        ASSERT_TRUE(load.await_progress(kTimeout));
    }
    traffic.stop();
    traffic.add_audit_groups();
    const auto verification = traffic.verify();
    EXPECT_TRUE(verification.clean()) << verification.first_violation;
    EXPECT_GT(verification.verified, 0);
    EXPECT_GT(traffic.statistics().errors, 0) << "the load must have met the failovers";
}

} // namespace
} // namespace queen::test
