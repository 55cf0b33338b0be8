// Measures the cost of delivery when one producer writes to a few of a queue's many partitions.
#include "load/traffic.hpp"
#include "queenctl/text_table.hpp"
#include "scenario.hpp"
#include "subject.hpp"

namespace queen::bench {
namespace {

constexpr std::chrono::seconds kStallTimeout{70};

std::pair<Cost, Statistics> measure(const std::string& source, const Sparse& sparse,
                                    std::int64_t partitions) {
    Subject subject(source);
    Traffic traffic({.partitions = partitions,
                     .active_partitions = sparse.busy,
                     .producers = 1,
                     .consumers = sparse.consumers,
                     .pop_batch = 10},
                    {Endpoint::loopback(subject.port())}, 1, kStallTimeout);
    traffic.prepare();
    subject.begin();
    traffic.start();
    const Statistics& statistics = traffic.statistics();
    while (statistics.delivered < sparse.messages) {
        const std::int64_t before = statistics.delivered;
        if (!traffic.run_until(now() + kStallTimeout,
                               [&] { return statistics.delivered > before; })) {
            throw std::runtime_error(source + " stopped delivering messages");
        }
    }
    return {subject.end(), statistics};
}

} // namespace

void run(const Sparse& sparse, std::ostream& out) {
    ctl::TextTable table({{"source", false},
                          {"partitions", true},
                          {"messages/s", true},
                          {"pops/msg", true},
                          {"empty pops", true},
                          {"claims/msg", true},
                          {"scans/msg", true},
                          {"probes/msg", true},
                          {"pop SQL us/msg", true},
                          {"floor/s", true},
                          {"empty claims", true},
                          {"cpu us/msg", true},
                          {"PostgreSQL part", true}});
    ctl::TextTable ratios(
        {{"source", false}, {"from", true}, {"to", true}, {"cpu per message", true}});
    for (const auto& source : sparse.sources) {
        double first_cpu = 0;
        for (const auto partitions : sparse.partitions) {
            const auto measured = measure(source, sparse, partitions);
            const Cost& cost = measured.first;
            const Statistics& counts = measured.second;
            const auto messages = static_cast<double>(counts.delivered);
            const auto seconds = cost.seconds();
            const auto per_message = [&](std::string_view statement) {
                const auto label = "statement=\"" + std::string(statement) + "\"";
                return fixed(cost.added.sum("queen_store_statements_total", {label}) / messages, 3);
            };
            const auto pop_seconds = cost.of_pops("queen_store_statement_seconds_total");
            const auto postgres = static_cast<double>(cost.postgres_cpu.count()) / 1'000 / messages;
            const auto cpu =
                static_cast<double>(cost.broker_cpu.count()) / 1'000 / messages + postgres;
            table.add(
                {source, std::to_string(partitions), fixed(messages / seconds, 0),
                 fixed(static_cast<double>(counts.pop.count() + counts.empty_pops) / messages, 3),
                 std::to_string(counts.empty_pops), per_message("pop_list"),
                 per_message("pop_wildcard"), per_message("has_pending"),
                 fixed(pop_seconds * 1e6 / messages, 0),
                 fixed(cost.floor_statements() / seconds, 2),
                 fixed(cost.added.sum("queen_candidates_claims_total",
                                      {"verdict=\"empty\"", "source=\"" + source + "\""}),
                       0),
                 fixed(cpu, 0), fixed(postgres, 0)});
            if (first_cpu == 0) {
                first_cpu = cpu;
            } else {
                ratios.add({source, std::to_string(sparse.partitions.front()),
                            std::to_string(partitions), fixed(cpu / first_cpu, 2) + " x"});
            }
        }
    }
    out << sparse.busy << " busy partitions, " << sparse.messages << " messages, one push each, "
        << sparse.consumers << " waiting consumers with leases and acks\n\n";
    table.print(out);
    if (!ratios.empty()) {
        out << "\n";
        ratios.print(out);
    }
}

} // namespace queen::bench
