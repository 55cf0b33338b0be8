// The load generator's own clients rely on names that need no escaping and on payloads of one size.
// These clients handle any name and size, and parse the responses as JSON.
#include "replay/player.hpp"

#include "base/json/json.hpp"
#include "base/splitmix.hpp"
#include "base/text/text.hpp"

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

/// The text of a JSON string, without the quotes.
std::string escaped(std::string_view text) {
    const std::string quoted = json::quoted(text);
    return quoted.substr(1, quoted.size() - 2);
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
        item.key("transactionId").string(std::to_string(id_) + "-" + std::to_string(sequence));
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
          target_("/api/v1/pop/queue/" + percent_encode(group.queue) +
                  "?consumerGroup=" + percent_encode(group.name) +
                  "&subscriptionMode=all&batch=" + std::to_string(player.clients_.pop_batch) +
                  "&partitions=" + std::to_string(player.clients_.pop_partitions) + consumer_id() +
                  (player.clients_.poll_interval.count() > 0 ? "&wait=false"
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
        for (std::size_t i = 0; i < messages.size(); ++i) {
            deliveries_.push_back(
                verify(messages.at(i), received,
                       player_.clients_.work_time / static_cast<std::int64_t>(messages.size())));
        }
        count_handovers(group_, deliveries_);
        ++context_.open_batches;
        context_.loop.at(received + player_.clients_.work_time, [this] { ack(); });
    }

    /// @param work the message's part of the time that its batch is held
    Delivery verify(json::Value message, SteadyTime received, Nanoseconds work) {
        Delivery delivery{.offset = message["offset"].integer().value_or(-1),
                          .intact = false,
                          .transaction_id = message["transactionId"].string(),
                          .partition_id = message["partitionId"].string(),
                          .lease_id = message["leaseId"].string()};
        Message& id = delivery.message;
        SteadyTime due = received;
        std::string row;
        if (read_id(delivery.transaction_id, id) && id.producer < player_.planned_.size() &&
            id.sequence < player_.planned_[id.producer].size()) {
            const Planned& planned = player_.planned_[id.producer][id.sequence];
            due = planned.due;
            row = player_.row_of(*planned.arrival);
            id.partition = planned.arrival->partition;
            delivery.intact =
                message["partition"].string() == player_.recording_.partitions[id.partition] &&
                message["data"].string() == player_.filler(id, *planned.arrival);
        }
        if (group_.verifier.delivered(delivery, requested_)) {
            context_.statistics.end_to_end.add(received - due);
            context_.statistics.breakdown.add(group_.name, row, received - due,
                                              received <= context_.producing_until, work);
        }
        return delivery;
    }

    void ack() {
        write_ack(body_, escaped(group_.name), deliveries_, false);
        connection_.send("POST", "/api/v1/ack/batch", body_, [this](const Response& response) {
            if (succeeded(response)) {
                acked(response);
            }
        });
    }

    void acked(const Response& response) {
        if (read_ack(response.body) == deliveries_.size()) {
            const SteadyTime time = now();
            for (const Delivery& delivery : deliveries_) {
                group_.verifier.acknowledged(delivery, time);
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
};

Player::Player(const Recording& recording, Workload clients, Endpoint broker)
    : recording_(recording), clients_(std::move(clients)), broker_(std::move(broker)),
      noise_(make_noise(recording)), customers_(recording.customers()),
      planned_(static_cast<std::size_t>(clients_.producers)) {
    const DeliveryMode mode = recording.delivery;
    BlockingClient(broker_).call("POST", "/api/v1/configure",
                                 R"({"queue":)" + json::quoted(recording.queue) + R"(,"options":)" +
                                     (mode == DeliveryMode::unordered ? R"({"ordering":"none"}})"
                                      : mode == DeliveryMode::individual
                                          ? R"({"ackMode":"individual"}})"
                                          : "{}}"));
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

bool Player::play(std::span<const Arrival> arrivals, double speed, Nanoseconds grace) {
    context_.statistics = {};
    if (receivers_.empty()) {
        for (Group& group : groups_) {
            for (std::int64_t i = 0; i < clients_.consumers; ++i) {
                receivers_.push_back(std::make_unique<Receiver>(*this, group));
            }
        }
    }
    const auto scaled = [&](Nanoseconds time) {
        return std::chrono::round<Nanoseconds>(time / speed);
    };
    const auto caught_up = [&] {
        return context_.open_batches == 0 && std::ranges::all_of(senders_, &Client::finished) &&
               undelivered() == 0;
    };
    const auto pauses = [&](const Arrival& before, const Arrival& after) {
        return scaled(after.time - before.time) > kLongPause;
    };
    SteadyTime start = now();
    while (!arrivals.empty()) {
        const auto last =
            std::min(std::ranges::adjacent_find(arrivals, pauses), arrivals.end() - 1);
        const auto due = [&](const Arrival& arrival) {
            return start + scaled(arrival.time - arrivals.front().time);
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
    for (std::int64_t before = undelivered(); !context_.loop.run_until(now() + grace, caught_up);) {
        if (std::exchange(before, undelivered()) == undelivered()) {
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

/// The row of the report in which a message counts.
std::string Player::row_of(const Arrival& arrival) const {
    return std::string(customers_[arrival.partition]) +
           (arrival.priority > 0 ? " (priority " + std::to_string(arrival.priority) + ")" : "");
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
