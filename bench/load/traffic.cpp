#include "load/traffic.hpp"

#include "load/kv_writer.hpp"
#include "load/sqs_messages.hpp"

#include <algorithm>
#include <cmath>
#include <stdexcept>

namespace queen::bench {
namespace {

using namespace std::chrono_literals;

// The untimed phases use a few connections with large requests.
constexpr std::int64_t kBulkConnections = 3;
constexpr std::int64_t kBulkPush = 500;
constexpr std::int64_t kBulkPop = 5'000;
constexpr std::int64_t kBulkPartitions = 200;

// The noisy customer keeps this many messages waiting for each of its partitions.
constexpr std::int64_t kNoisyBacklog = 10;

std::function<std::uint32_t()> partition_chooser(const Workload& workload,
                                                 std::mt19937_64& random) {
    std::vector<double> weights;
    for (std::int64_t rank = 1; rank <= workload.active(); ++rank) {
        weights.push_back(std::pow(static_cast<double>(rank), -workload.zipf));
    }
    const auto distribution =
        std::make_shared<std::discrete_distribution<std::uint32_t>>(weights.begin(), weights.end());
    return [distribution, &random] { return (*distribution)(random); };
}

} // namespace

std::string unique_name() {
    return "bench_" + std::to_string(std::random_device()());
}

Traffic::Traffic(Workload workload, std::vector<Endpoint> brokers, std::uint64_t seed,
                 Nanoseconds stall_timeout)
    : workload_(std::move(workload)), brokers_(std::move(brokers)), stall_timeout_(stall_timeout),
      random_(seed), queues_(static_cast<std::size_t>(workload_.stages)) {
    std::ranges::generate(queues_, unique_name);
    context_.jobs = {workload_.priorities, workload_.tracked_every};
    if (workload_.sqs && mode_of(0) == DeliveryMode::individual) {
        queues_.front() += ".fifo";
    }
    for (std::size_t stage = 0; stage < queues_.size(); ++stage) {
        for (std::int64_t group = 0; group < workload_.groups; ++group) {
            const bool tracks = group == 0 && workload_.tracked_every > 0;
            add_group(stage, tracks ? "__QUEUE_MODE__" : "group" + std::to_string(group),
                      group == 0);
        }
    }
}

void Traffic::add_group(std::size_t stage, std::string name, bool forwards) {
    const bool last = stage + 1 == queues_.size();
    groups_.push_back(
        {queues_[stage], std::move(name), forwards && !last ? queues_[stage + 1] : "", last,
         Verifier(context_.producers,
                  static_cast<std::size_t>(workload_.partitions + workload_.noisy_partitions),
                  mode_of(stage)),
         workload_.resend, workload_.sqs});
}

DeliveryMode Traffic::mode_of(std::size_t stage) const {
    return stage < workload_.modes.size() ? workload_.modes[stage] : DeliveryMode::cumulative;
}

void Traffic::add_audit_groups() {
    for (std::size_t stage = 0; stage < queues_.size(); ++stage) {
        add_group(stage, "audit", false);
    }
}

void Traffic::configure_queues() {
    BlockingClient client(brokers_.front());
    client.call("GET", "/health"); // a wrong address fails here instead of being retried
    if (!workload_.queue_options.empty()) {
        for (const std::string& queue : queues_) {
            client.call("POST", "/api/v1/configure",
                        R"({"queue":")" + queue + R"(","options":)" + workload_.queue_options +
                            "}");
        }
    }
    for (std::size_t stage = 0; stage < queues_.size(); ++stage) {
        const auto merge = [&](const std::string& option) {
            client.call("POST", "/api/v1/configure",
                        R"({"mode":"merge","queue":")" + queues_[stage] + R"(","options":{)" +
                            option + "}}");
        };
        if (workload_.resend && stage > 0) {
            merge(R"("dedupWindowSeconds":0)");
        }
        if (mode_of(stage) == DeliveryMode::individual) {
            merge(R"("ackMode":"individual")");
        } else if (mode_of(stage) == DeliveryMode::unordered) {
            merge(R"("ordering":"none")");
        }
    }
}

void Traffic::prepare() {
    configure_queues();
    store(workload_.partitions, 1, workload_.partitions);
    start_drain();
    require_clients();
    store(std::llround(static_cast<double>(workload_.backlog_per_second) *
                       to_seconds(workload_.duration)),
          workload_.backlog_segment, workload_.active());
}

/// Pushes segments to the partitions in rotation.
void Traffic::store(std::int64_t messages, std::int64_t segment, std::int64_t partitions) {
    const auto next = std::make_shared<std::int64_t>(0);
    const std::int64_t segments = (messages + segment - 1) / segment;
    for (std::int64_t i = 0; i < kBulkConnections; ++i) {
        Producer::Options options{
            .queue = queues_.front(),
            // One push must not reach a partition twice, or its segments would be merged.
            .batch = workload_.sqs
                         ? kMaxSqsBatch
                         : segment * std::clamp<std::int64_t>(kBulkPush / segment, 1, partitions),
            .segment = segment,
            .next_partition = [=] { return static_cast<std::uint32_t>((*next)++ % partitions); },
            .limit = (segments + i) / kBulkConnections * segment,
            .sqs = workload_.sqs};
        clients_.push_back(std::make_unique<Producer>(context_, next_broker(), std::move(options)));
    }
    require_clients();
}

void Traffic::start(std::span<const Producer::Transport> transports) {
    context_.statistics = {};
    start_consumers();
    start_producers(transports);
}

bool Traffic::burst(Nanoseconds duration, Nanoseconds grace, std::uint64_t seed) {
    context_.producing_until = now() + duration;
    random_.seed(seed);
    context_.statistics = {};
    if (!consuming_) {
        start_consumers();
    }
    const std::size_t first = clients_.size();
    start_producers();
    const auto producers = std::span(clients_).subspan(first);
    run_until(now() + duration, [] { return false; });
    std::ranges::for_each(producers, &Client::stop);
    return run_until(now() + grace, [&] {
        return context_.open_batches == 0 && std::ranges::all_of(producers, &Client::finished) &&
               drained();
    });
}

void Traffic::start_consumers() {
    consuming_ = true;
    const Consumer::Options options{
        .batch = workload_.pop_batch,
        .partitions = workload_.pop_partitions,
        .ack_last_only = workload_.ack_last_only,
        .wait = 500ms,
        .poll_interval = workload_.poll_interval,
        .work_time = workload_.work_time,
        .noisy_work_time = workload_.noisy_work_time,
        .ack_each = workload_.ack_each,
        .ack_next = workload_.ack_next,
        .transact = workload_.transact,
        .gather = std::chrono::ceil<std::chrono::milliseconds>(workload_.gather)};
    for (Group& group : groups_) {
        if (!timed(group)) {
            continue;
        }
        for (std::int64_t i = 0; i < workload_.consumers; ++i) {
            clients_.push_back(std::make_unique<Consumer>(context_, next_broker(), group, options));
        }
    }
}

void Traffic::start_producers(std::span<const Producer::Transport> transports) {
    Producer::Options options{.queue = queues_.front(),
                              .batch = workload_.push_batch,
                              .segment = workload_.scatter ? 1 : workload_.push_batch,
                              .next_partition = partition_chooser(workload_, random_),
                              .timed = workload_.consumers > 0,
                              .max_backlog = workload_.max_backlog,
                              .sqs = workload_.sqs};
    const SteadyTime start = now();
    for (std::int64_t i = 0; i < workload_.producers; ++i) {
        if (workload_.kv_put) {
            clients_.push_back(std::make_unique<KvWriter>(context_, next_broker(), queues_.front(),
                                                          workload_.duration));
            continue;
        }
        if (workload_.rate > 0) {
            const Nanoseconds gap = Nanoseconds(1s) * workload_.push_batch / workload_.rate;
            options.schedule = Schedule(start + gap * i, gap * workload_.producers);
        }
        options.transport =
            i < std::ssize(transports) ? transports[static_cast<std::size_t>(i)] : nullptr;
        clients_.push_back(std::make_unique<Producer>(context_, next_broker(), options));
    }
    if (workload_.noisy_partitions > 0) {
        start_noisy_producer();
    }
}

/// Its partitions are numbered after the others, and it writes to them in rotation.
void Traffic::start_noisy_producer() {
    const auto next_partition = [this, next = std::int64_t{0}]() mutable {
        return static_cast<std::uint32_t>(workload_.partitions +
                                          next++ % workload_.noisy_partitions);
    };
    const Producer::Options options{.queue = queues_.front(),
                                    .batch = 10 * kNoisyBacklog,
                                    .segment = kNoisyBacklog,
                                    .next_partition = next_partition,
                                    .timed = context_.producing_until.has_value(),
                                    .max_backlog = kNoisyBacklog * workload_.noisy_partitions,
                                    .noisy = true};
    clients_.push_back(std::make_unique<Producer>(context_, next_broker(), options));
}

void Traffic::disconnect_clients() {
    std::ranges::for_each(clients_, &Client::disconnect);
}

void Traffic::request_stop() {
    for (const auto& client : clients_) {
        client->stop();
    }
}

void Traffic::stop() {
    request_stop();
    require_clients();
}

/// The consumers continue until a pop is empty, so they also find a duplicate at the very end.
void Traffic::start_drain() {
    const Consumer::Options options{.batch = kBulkPop,
                                    .partitions = kBulkPartitions,
                                    .ack_last_only = true,
                                    .wait = 50ms,
                                    .done = [this] { return drained(); },
                                    .draining = true};
    for (Group& group : groups_) {
        for (std::int64_t i = 0; i < kBulkConnections; ++i) {
            clients_.push_back(std::make_unique<Consumer>(context_, next_broker(), group, options));
        }
    }
}

Verification Traffic::verify() {
    start_drain();
    if (!await_clients()) {
        stop(); // if the broker still responds, the missing messages are lost
    }
    Verification total = verify_kv(brokers_.front(), queues_.front(), context_.kv_keys);
    return total += verification();
}

Verification Traffic::verification() const {
    Verification total;
    for (const Group& group : groups_) {
        Verification result = group.verifier.result();
        if (!result.clean()) {
            result.first_violation += " (queue " + group.queue + ", group " + group.name + ")";
        }
        total += result;
    }
    return total;
}

void Traffic::delete_queues() {
    BlockingClient client(brokers_.front());
    for (const std::string& queue : queues_) {
        client.call("DELETE", "/api/v1/resources/queues/" + queue);
    }
}

bool Traffic::received_all(const Group& group) const {
    std::int64_t sent = 0;
    for (const ProducerProgress& producer : context_.producers) {
        sent += producer.sent;
    }
    return group.verifier.verified() == sent;
}

bool Traffic::drained() const {
    return std::ranges::all_of(groups_, [&](const Group& group) { return received_all(group); });
}

bool Traffic::consumed() const {
    return std::ranges::all_of(
        groups_, [&](const Group& group) { return !timed(group) || received_all(group); });
}

std::int64_t Traffic::progress() const {
    std::int64_t messages = context_.statistics.pushed;
    for (const Group& group : groups_) {
        messages += group.verifier.verified();
    }
    return messages;
}

/// Runs until every client has finished. @return false if they stall first
bool Traffic::await_clients() {
    const auto finished = [this] { return std::ranges::all_of(clients_, &Client::finished); };
    while (!finished()) {
        const std::int64_t before = progress();
        if (!run_until(now() + stall_timeout_, [&] { return finished() || progress() > before; })) {
            return false;
        }
    }
    return true;
}

void Traffic::require_clients() {
    if (!await_clients()) {
        const std::string& error = context_.statistics.last_error;
        throw std::runtime_error("the broker made no progress within the stall timeout" +
                                 (error.empty() ? "" : "; last error: " + error));
    }
}

} // namespace queen::bench
