// The load generator's own clients rely on names that need no escaping and on payloads of one size.
// These clients handle any name and size, and parse the responses as JSON.
#include "replay/player.hpp"

#include "base/json/json.hpp"
#include "base/splitmix.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "replay/replay_queue.hpp"

#include <algorithm>
#include <charconv>

namespace queen::bench::replay {
namespace {

// A producer sends all its messages that are due in one request, up to these limits.
constexpr std::size_t kMaxPushMessages = 1'000;
constexpr std::size_t kMaxPushBytes = 1U << 20U;
/// Payloads start at this many different places in the noise, so that they rarely repeat.
constexpr std::size_t kNoiseStarts = 1U << 22U;
/// A shorter pause is always played in full.
constexpr std::chrono::seconds kLongPause{1};

std::string make_noise(const Recording& recording) {
    std::string noise(
        kNoiseStarts + std::ranges::max(recording.arrivals, {}, &Arrival::bytes).bytes, '\0');
    for (std::size_t i = 0; i < noise.size(); ++i) {
        noise[i] = "0123456789abcdef"[splitmix(i) & 15U];
    }
    return noise;
}

/// Reads a transaction id, "PRODUCER-SEQUENCE".
bool read_id(std::string_view id, Message& message) {
    const char* end = id.data() + id.size();
    const auto [dash, error] = std::from_chars(id.data(), end, message.producer);
    return error == std::errc{} && dash != end &&
           std::from_chars(dash + 1, end, message.sequence).ec == std::errc{};
}

} // namespace

class Player::Sender final : public Client {
public:
    Sender(Player& player, std::uint32_t id)
        : Client(player.context_, player.broker_), player_(player), id_(id) {
        finished_ = true;
    }

    /// Continues after more messages were planned.
    void resume() {
        if (std::exchange(finished_, false)) {
            push();
        }
    }

private:
    void push() {
        const std::deque<Planned>& planned = player_.planned_[id_];
        std::uint32_t& sent = context_.producers[id_].sent;
        if (sent == planned.size()) {
            finished_ = true;
            return;
        }
        const SteadyTime time = now();
        if (planned[sent].due > time) {
            context_.loop.at(planned[sent].due, [this] { push(); });
            return;
        }
        messages_.clear();
        body_ = R"({"items":[)";
        for (; sent < planned.size() && planned[sent].due <= time &&
               messages_.size() < kMaxPushMessages && body_.size() < kMaxPushBytes;
             ++sent) {
            append(sent, *planned[sent].arrival);
        }
        body_.back() = ']';
        connection_.send("POST", "/api/v1/push", body_ += '}', [this](const Response& response) {
            if (push_succeeded(response)) {
                context_.producers[id_].confirmed = context_.producers[id_].sent;
                context_.statistics.pushed += std::ssize(messages_);
                push();
            }
        });
    }

    /// Appends an item and a comma. A payload of one byte has to be a number.
    void append(std::uint32_t sequence, const Arrival& arrival) {
        const Message& message = messages_.emplace_back(Message{id_, sequence, arrival.partition});
        json::Writer item(body_);
        item.begin_object().key("queue").string(player_.recording_.queue);
        item.key("partition").string(player_.recording_.partitions[arrival.partition]);
        item.key("transactionId").string(formatted("{}-{}", id_, sequence));
        if (arrival.priority > 0) {
            item.key("priority").integer(arrival.priority);
        }
        item.key("payload");
        arrival.bytes == 1 ? item.integer(0) : item.string(player_.filler(message, arrival));
        item.end_object();
        body_ += ',';
    }

    Player& player_;
    const std::uint32_t id_;
};

class Player::Receiver final : public Client {
public:
    Receiver(Player& player, Group& group)
        : Client(player.context_, player.broker_), player_(player), group_(group),
          target_(formatted("/api/v1/pop/queue/"
                            "{}?consumerGroup={}&subscriptionMode=all&batch={}&partitions={}{}{}",
                            percent_encode(group.queue), percent_encode(group.name),
                            player.clients_.pop_batch, player.clients_.pop_partitions,
                            consumer_id(),
                            player.clients_.poll_interval.count() > 0 ? "&wait=false"
                                                                      : "&wait=true&timeout=500")) {
        pop();
    }

private:
    void pop() {
        requested_ = now();
        connection_.send("GET", target_, {}, [this](const Response& response) {
            if (succeeded(response)) {
                popped(response.body);
            }
        });
    }

    void popped(std::string_view body) {
        const SteadyTime received = now();
        auto document = json::Document::parse(body.empty() ? "{}" : body);
        if (!document) {
            throw std::runtime_error("unexpected pop response: " + document.error().message);
        }
        response_ = std::move(*document);
        const json::Value messages = response_->root()["messages"];
        if (messages.size() == 0) {
            context_.loop.at(received + player_.clients_.poll_interval, [this] { pop(); });
            return;
        }
        deliveries_.clear();
        runs_.clear();
        Nanoseconds work{};
        for (std::size_t i = 0; i < messages.size(); ++i) {
            receive(messages.at(i), received, static_cast<std::int64_t>(messages.size()));
            work += runs_.back().duration;
        }
        count_handovers(group_, deliveries_);
        ++context_.open_batches;
        context_.loop.at(received + work, [this] { ack(); });
    }

    /// Verifies a message of a batch, and finds out how it runs.
    void receive(json::Value message, SteadyTime received, std::int64_t batch) {
        Delivery delivery{.offset = message["offset"].integer().value_or(-1),
                          .intact = false,
                          .transaction_id = message["transactionId"].string(),
                          .partition_id = message["partitionId"].string(),
                          .lease_id = message["leaseId"].string()};
        Message& id = delivery.message;
        const Planned* planned = nullptr;
        if (read_id(delivery.transaction_id, id) && id.producer < player_.planned_.size() &&
            id.sequence < player_.planned_[id.producer].size()) {
            planned = &player_.planned_[id.producer][id.sequence];
            id.partition = planned->arrival->partition;
            delivery.intact =
                message["partition"].string() == player_.recording_.partitions[id.partition] &&
                message["data"].string() == player_.filler(id, *planned->arrival);
        }
        Run run{};
        if (follows_failure(delivery, deliveries_.size())) {
            run.retry_after = Nanoseconds{};
            player_.retries_.try_emplace({&group_, planned}, 0);
        } else if (planned != nullptr) {
            run = player_.next_run(group_, *planned);
            if (!player_.recording_.finished(*planned->arrival)) {
                run.duration += player_.clients_.work_time / batch;
            }
        }
        if (group_.verifier.delivered(delivery, requested_) && planned != nullptr) {
            player_.count_wait(group_, *planned, received, run.duration);
        }
        deliveries_.push_back(delivery);
        runs_.push_back(run);
    }

    /// With ordering, a failure releases the later messages of its partition.
    bool follows_failure(const Delivery& delivery, std::size_t position) const {
        return player_.recording_.delivery != DeliveryMode::unordered && position > 0 &&
               runs_[position - 1].retry_after &&
               deliveries_[position - 1].partition_id == delivery.partition_id;
    }

    void write_acks() {
        body_.clear();
        json::Writer out(body_);
        out.begin_object()
            .key("consumerGroup")
            .string(group_.name)
            .key("acknowledgments")
            .begin_array();
        acks_ = 0;
        for (std::size_t i = 0; i < deliveries_.size(); ++i) {
            const Delivery& delivery = deliveries_[i];
            if (player_.recording_.delivery == DeliveryMode::cumulative &&
                follows_failure(delivery, i)) {
                continue;
            }
            out.begin_object().key("transactionId").string(delivery.transaction_id);
            out.key("partitionId")
                .string(delivery.partition_id)
                .key("leaseId")
                .string(delivery.lease_id);
            out.key("status").string(runs_[i].retry_after ? "failed" : "completed");
            if (const auto delay = runs_[i].retry_after) {
                out.key("delayMs").integer(*delay / std::chrono::milliseconds(1));
            }
            out.end_object();
            ++acks_;
        }
        out.end_array().end_object();
    }

    void ack() {
        write_acks();
        connection_.send("POST", "/api/v1/ack/batch", body_, [this](const Response& response) {
            if (succeeded(response)) {
                acked(response);
            }
        });
    }

    void acked(const Response& response) {
        if (read_ack(response.body) == acks_) {
            const SteadyTime time = now();
            for (std::size_t i = 0; i < deliveries_.size(); ++i) {
                if (!runs_[i].retry_after) {
                    group_.verifier.acknowledged(deliveries_[i], time);
                }
            }
        } else {
            count_error(response); // the lease has ended, so a retry cannot succeed
        }
        --context_.open_batches;
        pop();
    }

    Player& player_;
    Group& group_;
    const std::string target_;
    SteadyTime requested_{};
    std::optional<json::Document> response_; ///< the deliveries point into it
    std::vector<Delivery> deliveries_;
    std::vector<Run> runs_; ///< one for each delivery
    std::size_t acks_ = 0;
};

Player::Player(const Recording& recording, Workload clients, Endpoint broker, double speed)
    : recording_(recording), clients_(std::move(clients)), broker_(std::move(broker)),
      speed_(speed),
      traffic_(recording.traffic(clients_.work_time.count() > 0 ? std::optional(Nanoseconds{})
                                                                : std::nullopt)),
      noise_(make_noise(recording)), customers_(recording.customers()),
      listed_customers_(recording.listed_customers()),
      planned_(static_cast<std::size_t>(clients_.producers)) {
    const DeliveryMode mode = recording.delivery;
    for (const Run& run : traffic_.runs) {
        longest_pause_ = std::max(longest_pause_, scaled(run.duration * clients_.pop_batch +
                                                         run.retry_after.value_or(Nanoseconds{})));
    }
    longest_pause_ += clients_.work_time + create_queue(broker_, recording, speed);
    context_.producers.resize(planned_.size());
    context_.producing_until = now();
    for (std::uint32_t id = 0; id < planned_.size(); ++id) {
        senders_.push_back(std::make_unique<Sender>(*this, id));
    }
    for (const std::string& name : recording.groups) {
        groups_.push_back(
            {.queue = recording.queue,
             .name = name,
             .verifier = Verifier(context_.producers, recording.partitions.size(), mode)});
    }
}

Player::~Player() = default;

/// The content of the JSON string that makes a payload of the recorded size.
std::string_view Player::filler(const Message& message, const Arrival& arrival) const {
    const std::uint64_t id = std::uint64_t{message.producer} << 32U | message.sequence;
    return std::string_view(noise_).substr(splitmix(id) % kNoiseStarts,
                                           std::max(arrival.bytes, 2U) - 2);
}

bool Player::play(std::span<const Arrival> arrivals, Nanoseconds grace) {
    context_.statistics = {};
    if (receivers_.empty()) {
        for (Group& group : groups_) {
            for (std::int64_t i = 0; i < clients_.consumers; ++i) {
                receivers_.push_back(std::make_unique<Receiver>(*this, group));
            }
        }
    }
    const auto played = [&](const Arrival& arrival) {
        return std::max(arrival.time, recording_.opens);
    };
    const auto caught_up = [&] {
        return context_.open_batches == 0 && std::ranges::all_of(senders_, &Client::finished) &&
               undelivered() == 0 && retries_.empty();
    };
    const auto pauses = [&](const Arrival& before, const Arrival& after) {
        return scaled(played(after) - played(before)) > kLongPause;
    };
    SteadyTime start = now();
    while (!arrivals.empty()) {
        const auto last =
            std::min(std::ranges::adjacent_find(arrivals, pauses), arrivals.end() - 1);
        const auto due = [&](const Arrival& arrival) {
            return start + scaled(played(arrival) - played(arrivals.front()));
        };
        for (const Arrival& arrival : std::span(arrivals.begin(), last + 1)) {
            // One producer writes all messages of a partition, which keeps them in order.
            planned_[arrival.partition % planned_.size()].push_back({&arrival, due(arrival)});
        }
        context_.producing_until = due(arrivals.back());
        std::ranges::for_each(senders_, &Sender::resume);
        const SteadyTime next = due(*std::min(last + 1, arrivals.end() - 1));
        context_.loop.run_until(next, caught_up);
        start = std::min(next, now());
        arrivals = {last + 1, arrivals.end()};
    }
    for (std::int64_t before = runs_;
         !context_.loop.run_until(now() + grace + longest_pause_, caught_up);) {
        if (std::exchange(before, runs_) == runs_) {
            return false;
        }
    }
    return true;
}

std::int64_t Player::undelivered() const {
    std::int64_t messages = 0;
    for (const auto& planned : planned_) {
        messages += std::ssize(planned) * std::ssize(groups_);
    }
    for (const Group& group : groups_) {
        messages -= group.verifier.verified();
    }
    return messages;
}

Nanoseconds Player::scaled(Nanoseconds time) const {
    return std::chrono::round<Nanoseconds>(time / speed_);
}

Run Player::next_run(const Group& group, const Planned& planned) {
    const auto job = static_cast<std::size_t>(planned.arrival - recording_.arrivals.data());
    const auto retries = retries_.try_emplace({&group, &planned}, 0).first;
    const Run& run = traffic_.runs[traffic_.jobs[job].first_run + retries->second++];
    ++runs_;
    if (!run.retry_after) {
        retries_.erase(retries);
        return {scaled(run.duration)};
    }
    return {scaled(run.duration), scaled(*run.retry_after)};
}

void Player::count_wait(const Group& group, const Planned& planned, SteadyTime received,
                        Nanoseconds work) {
    const Arrival& arrival = *planned.arrival;
    const Nanoseconds before_opening = std::max(recording_.opens, arrival.time) - arrival.time;
    const Nanoseconds wait = received - planned.due + scaled(before_opening);
    Breakdown& breakdown = context_.statistics.breakdown;
    context_.statistics.end_to_end.add(wait);
    breakdown.add(group.name, with_priority(listed_customers_[arrival.partition], arrival.priority),
                  wait, received <= context_.producing_until, work);
    breakdown.customers[with_priority(customers_[arrival.partition], arrival.priority)].add(wait);
}

Verification Player::verification() const {
    Verification total;
    for (const Group& group : groups_) {
        Verification result = group.verifier.result();
        if (!result.clean()) {
            result.first_violation += " (group " + group.name + ")";
        }
        total += result;
    }
    return total;
}

} // namespace queen::bench::replay
