#include "load/ratios.hpp"

#include "load/traffic.hpp"

#include <array>

namespace queen::bench {
namespace {

struct DedupCase {
    const char* name;
    bool resend = false;
    bool restart = false;
    std::size_t brokers = 1;
};

constexpr std::array kDedupCases{
    DedupCase{.name = "warm cache"},
    DedupCase{.name = "resend", .resend = true},
    DedupCase{.name = "cold cache after a restart", .restart = true},
    DedupCase{.name = "two brokers alternating", .brokers = 2},
};

std::vector<Message> batch_number(std::int64_t number, std::int64_t size) {
    std::vector<Message> messages;
    for (std::int64_t i = 0; i < size; ++i) {
        messages.push_back({.sequence = static_cast<std::uint32_t>(number * size + i)});
    }
    return messages;
}

void push(BlockingClient& client, const std::string& queue, const std::vector<Message>& messages,
          bool resend = false) {
    std::string body;
    write_push(body, queue, messages);
    const std::string response = client.call("POST", "/api/v1/push", body);
    const PushOutcome outcome = read_push(response);
    if ((resend ? outcome.duplicate : outcome.queued) != messages.size()) {
        throw std::runtime_error(std::string("expected every item to have status ") +
                                 (resend ? "duplicate: " : "queued: ") + response.substr(0, 300));
    }
}

/// Times `work`, which returns the number of its operations, and then deletes the queue.
CaseCost time_case(const Deployment& deployment, std::string name, const std::string& queue,
                   const std::function<std::int64_t()>& work) {
    const CpuTimes cpu = deployment.cpu();
    const SteadyTime start = now();
    const std::int64_t operations = work();
    CaseCost cost{std::move(name), operations, to_seconds(now() - start), deployment.cpu() - cpu};
    if (!deployment.owns_database()) {
        BlockingClient(deployment.endpoint()).call("DELETE", "/api/v1/resources/queues/" + queue);
    }
    return cost;
}

CaseCost run_case(Deployment& deployment, const DedupCase& kind, const DedupOptions& options) {
    const std::string queue = unique_name();
    const std::int64_t stored = (options.window + options.batch - 1) / options.batch;
    deployment.restart_brokers(kind.brokers);
    BlockingClient filler(deployment.endpoint());
    for (std::int64_t i = 0; i < stored; ++i) {
        push(filler, queue, batch_number(i, options.batch));
    }
    if (kind.restart) {
        deployment.restart_brokers(kind.brokers);
    }
    std::deque<BlockingClient> clients;
    for (std::size_t i = 0; i < kind.brokers; ++i) {
        clients.emplace_back(deployment.endpoint(i));
    }
    return time_case(deployment, kind.name, queue, [&] {
        std::minstd_rand random;
        std::uniform_int_distribution<std::int64_t> any_stored(0, stored - 1);
        const SteadyTime deadline = now() + options.time_limit;
        std::int64_t done = 0;
        for (; done < options.pushes && now() < deadline; ++done) {
            push(clients[static_cast<std::size_t>(done) % clients.size()], queue,
                 batch_number(kind.resend ? any_stored(random) : stored + done, options.batch),
                 kind.resend);
        }
        return done;
    });
}

} // namespace

Comparison compare_dedup(Deployment& deployment, const DedupOptions& options,
                         std::ostream& progress) {
    Comparison comparison{.operation = "push of " + std::to_string(options.batch)};
    for (const DedupCase& kind : kDedupCases) {
        progress << "deduplication: " << kind.name << "\n";
        comparison.cases.push_back(run_case(deployment, kind, options));
    }
    return comparison;
}

Comparison compare_partition_creation(Deployment& deployment, std::ostream& progress) {
    Comparison comparison{.operation = "new partition"};
    for (const std::int64_t partitions : {500, 5'000}) {
        const std::string name = std::to_string(partitions) + " partitions";
        progress << "creating " << name << "\n";
        deployment.reset();
        const std::string queue = unique_name();
        std::vector<Message> messages = batch_number(0, partitions);
        for (Message& message : messages) {
            message.partition = message.sequence;
        }
        BlockingClient client(deployment.endpoint());
        comparison.cases.push_back(time_case(deployment, name, queue, [&] {
            push(client, queue, messages);
            return partitions;
        }));
    }
    return comparison;
}

} // namespace queen::bench
