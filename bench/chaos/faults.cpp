#include "chaos/faults.hpp"

#include "harness/eventually.hpp"
#include "pause.hpp"
#include "process_figures.hpp"

#include <algorithm>
#include <csignal>

namespace queen::bench {
namespace {

using namespace std::chrono_literals;

// Under a light load, a fault at a random moment would rarely hit a write. Most faults therefore
// begin by stalling a link, which collects commits whose outcome the broker does not know.
void stall(Link& link, const Injection& fault) {
    link.stall();
    pause(fault.length);
}

void signal_backends(const Injection& fault, const std::string& function) {
    fault.testbed.postgres.connect().script(
        "SELECT " + function +
        "(pid) FROM pg_stat_activity "
        "WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()");
}

void kill_broker(const Injection& fault) {
    stall(fault.broker.link(), fault);
    fault.broker.process().kill9();
    fault.testbed.restore_links();
    fault.broker.start();
}

void kill_postgres(const Injection& fault) {
    stall(fault.testbed.postgres.replication(), fault);
    fault.testbed.postgres.crash();
}

void kill_backend(const Injection& fault) {
    stall(fault.broker.link(), fault);
    fault.testbed.postgres.crash_backend();
}

void terminate_backends(const Injection& fault) {
    stall(fault.testbed.postgres.replication(), fault);
    signal_backends(fault, "pg_terminate_backend");
}

void cut_database(const Injection& fault) {
    stall(fault.broker.link(), fault);
    fault.broker.link().cut();
    pause(fault.length);
}

/// The retries reach the broker while it is still working on the original requests.
void cut_clients(const Injection& fault) {
    stall(fault.broker.link(), fault);
    fault.traffic.disconnect_clients();
    pause(fault.length);
}

/// PostgreSQL reports success for a commit whose wait for the standby is cancelled. The second
/// pause lets clients retry such a commit and find it as a duplicate.
void cut_standby(const Injection& fault) {
    fault.testbed.postgres.replication().cut();
    pause(fault.length);
    signal_backends(fault, "pg_cancel_backend");
    pause(fault.length);
}

void promote_standby(const Injection& fault) {
    cut_standby(fault);
    fault.testbed.postgres.fail_over();
}

void fill_spool(const Injection& fault) {
    stall(fault.testbed.spooling_broker().link(), fault);
    fault.testbed.spooling_broker().link().cut();
    pause(fault.length);
    fault.testbed.spool_disk.fill();
    fault.traffic.await_throttling(1s);
    fault.testbed.spool_disk.free_space();
}

void fill_database(const Injection& fault) {
    fault.testbed.postgres.fill_disk(/*spare_wal=*/fault.length % 2 == 0ms);
    fault.traffic.await_error(500ms);
    pause(fault.length);
    fault.testbed.postgres.free_disk();
}

/// The processes of the isolated sources of both brokers. One may be waiting for its restart.
std::vector<pid_t> source_processes(Testbed& testbed) {
    std::vector<pid_t> all;
    for (LinkedBroker& broker : testbed.brokers) {
        std::ranges::copy(source_processes_of(broker.process().pid()), std::back_inserter(all));
    }
    return all;
}

/// Signals the isolated sources, and then calls `await_end` with their processes.
void disturb_sources(const Injection& fault, int signal, const auto& await_end) {
    constexpr auto kLongestRestart = 90s;
    std::vector<pid_t> processes;
    const auto has_started = [&] { return !(processes = source_processes(fault.testbed)).empty(); };
    if (!test::eventually(has_started, kLongestRestart)) {
        throw std::runtime_error("no isolated source was restarted");
    }
    // The requests that an earlier fault has failed must not count for this one.
    const bool is_quiet = test::eventually([&] { return !fault.traffic.await_error(1s); }, 30s);
    const std::int64_t failed = fault.traffic.failed_requests();
    for (const pid_t pid : processes) {
        ::kill(pid, signal);
    }
    await_end(processes);
    fault.traffic.await_progress(30s);
    if (!is_quiet || fault.traffic.failed_requests() > failed) {
        throw std::runtime_error("a request failed during the fault of an isolated source: " +
                                 fault.traffic.last_error());
    }
}

void kill_sources(const Injection& fault) {
    disturb_sources(fault, SIGKILL, [&](const auto&) { pause(fault.length); });
}

void stop_sources(const Injection& fault) {
    disturb_sources(fault, SIGSTOP, [&](const std::vector<pid_t>& processes) {
        pause(fault.length + 100ms);
        for (const pid_t pid : processes) {
            ::kill(pid, SIGCONT);
        }
    });
}

/// Each call then takes up to 50 ms, which is too short for the timeout of a reply.
void slow_sources(const Injection& fault) {
    disturb_sources(fault, SIGCONT, [](const std::vector<pid_t>& processes) {
        constexpr int kStops = 20;
        for (int stop = 0; stop < kStops; ++stop) {
            for (const auto& [signal, length] : {std::pair(SIGSTOP, 50ms), {SIGCONT, 1ms}}) {
                for (const pid_t pid : processes) {
                    ::kill(pid, signal);
                }
                pause(length);
            }
        }
    });
}

void hang_sources(const Injection& fault) {
    disturb_sources(fault, SIGSTOP, [](const std::vector<pid_t>& processes) {
        const auto is_gone = [](pid_t pid) { return ::kill(pid, 0) != 0; };
        if (!test::eventually([&] { return std::ranges::all_of(processes, is_gone); }, 60s)) {
            throw std::runtime_error("a broker has not killed its hung source");
        }
    });
}

constexpr FaultKind kKinds[] = {
    {"kill-broker", "SIGKILL a broker and restart it", 5, kill_broker},
    {"kill-postgres", "SIGKILL every process of the primary and restart it", 2, kill_postgres},
    {"kill-backend", "SIGKILL a backend, which forces crash recovery", 2, kill_backend},
    {"terminate-backends", "terminate the brokers' database connections", 4, terminate_backends},
    {"cut-database", "cut the link between a broker and the primary", 4, cut_database},
    {"cut-clients", "close the clients' connections in mid-request", 3, cut_clients},
    {"cut-standby", "cut replication and cancel the waiting commits", 2, cut_standby},
    {"promote-standby", "as cut-standby, then fail over to the standby", 1, promote_standby},
    {"kill-sources", "SIGKILL the process of each broker's isolated source", 1, kill_sources},
    {"stop-sources", "SIGSTOP those processes, and continue them", 1, stop_sources},
    {"slow-sources", "let those processes run for only 1 ms in 50", 1, slow_sources},
    {"hang-sources", "SIGSTOP those processes until their brokers kill them", 1, hang_sources},
    {"fill-spool", "fill the spool's disk during an outage", 2, fill_spool, true},
    {"fill-database", "fill the primary's data disk, then free it", 2, fill_database, true},
};

} // namespace

std::span<const FaultKind> fault_kinds() {
    return kKinds;
}

} // namespace queen::bench
