#include "load/clients.hpp"

#include "load/sqs_messages.hpp"

#include <algorithm>
#include <stdexcept>

namespace queen::bench {
namespace {

// Much shorter than any Retry-After, so that an overloaded broker stays under pressure.
constexpr std::chrono::milliseconds kRetryDelay{25};
constexpr std::chrono::milliseconds kBacklogCheckInterval{2};
// Each withheld message stops an ordered partition until its lease expires, so they must be rare.
constexpr std::int64_t kWithholdEvery = 41;

bool is_throttled(const Response& response) {
    return response.status == 429 ||
           (response.status == 403 && response.body.contains("#RequestThrottled"));
}

} // namespace

Client::Client(ClientContext& context, const Endpoint& endpoint)
    : context_(context), connection_(context.loop, endpoint) {}

bool Client::succeeded(const Response& response, bool all_items) {
    ++context_.statistics.requests;
    if (response.ok() && all_items) {
        return true;
    }
    if (response.status >= 300 && response.status < 500 && !is_throttled(response)) {
        throw std::runtime_error("the broker rejected a request: " + response.describe());
    }
    count_error(response);
    context_.loop.at(now() + kRetryDelay, [this] { connection_.resend(); });
    return false;
}

bool Client::push_succeeded(const Response& response) {
    const PushOutcome outcome = read_push(response.body);
    context_.statistics.buffered += static_cast<std::int64_t>(outcome.buffered);
    context_.statistics.deduplicated += static_cast<std::int64_t>(outcome.duplicate);
    return succeeded(response, outcome.accepted() == messages_.size());
}

void Client::count_error(const Response& response) {
    ++context_.statistics.errors;
    context_.statistics.throttled += is_throttled(response) ? 1 : 0;
    context_.statistics.last_error = response.describe();
}

std::string Client::consumer_id() const {
    return context_.producing_until ? "&consumerId=c" + std::to_string(++context_.consumer_ids)
                                    : "";
}

void Client::count_handovers(Group& group, std::span<const Delivery> batch) {
    for (std::size_t i = 0; context_.producing_until && i < batch.size(); ++i) {
        if (i > 0 && batch[i].partition_id == batch[i - 1].partition_id) {
            continue;
        }
        const Message& message = batch[i].message;
        const std::uint32_t partition = message.noisy ? ~message.partition : message.partition;
        if (const void* last = std::exchange(group.last_consumers[partition], this)) {
            ++context_.statistics.breakdown.batches;
            context_.statistics.breakdown.handovers += last != this ? 1 : 0;
        }
    }
}

Producer::Producer(ClientContext& context, const Endpoint& endpoint, Options options)
    : Client(context, endpoint), options_(std::move(options)),
      id_(static_cast<std::uint32_t>(context.producers.size())) {
    context.producers.emplace_back();
    context.push_times.push_back({.batch = static_cast<std::size_t>(options_.batch)});
    push();
}

void Producer::stop() {
    if (stopping_ || finished_) {
        return;
    }
    Client::stop();
    context_.statistics.unsent += options_.schedule.abandon(now(), context_.statistics.push);
    finished_ = messages_.empty(); // it was only waiting for the next due time
}

void Producer::push() {
    std::uint32_t& sent = context_.producers[id_].sent;
    if (stopping_ || sent == options_.limit) {
        finished_ = true;
        return;
    }
    const SteadyTime time = now();
    if (const SteadyTime due = options_.schedule.due(time); due > time) {
        context_.loop.at(due, [this] { push(); });
        return;
    }
    if (options_.max_backlog > 0 &&
        sent - context_.producers[id_].received >= options_.max_backlog) {
        context_.loop.at(time + kBacklogCheckInterval, [this] { push(); });
        return;
    }
    due_ = options_.schedule.take(time);
    if (options_.timed) {
        context_.push_times[id_].due.push_back(due_);
    }
    for (; std::ssize(messages_) < options_.batch && sent < options_.limit; ++sent) {
        if (sent % options_.segment == 0) {
            partition_ = options_.next_partition();
        }
        messages_.push_back({id_, sent, partition_, options_.noisy});
    }
    if (options_.sqs) {
        write_sqs_send(body_, options_.queue, messages_);
        const auto sent_batch = [this](const Response& response) {
            if (succeeded(response, read_sqs_batch(response.body) == messages_.size())) {
                pushed();
            }
        };
        connection_.send("POST", "/", body_, sent_batch, kSqsSend);
        return;
    }
    write_push(body_, options_.queue, messages_, context_.jobs);
    if (options_.transport) {
        options_.transport(context_, body_, [this] { pushed(); });
        return;
    }
    connection_.send("POST", "/api/v1/push", body_, [this](const Response& response) {
        if (push_succeeded(response)) {
            pushed();
        }
    });
}

void Producer::pushed() {
    context_.producers[id_].confirmed = context_.producers[id_].sent;
    context_.statistics.pushed += std::ssize(messages_);
    context_.statistics.push.add(now() - due_);
    messages_.clear();
    push();
}

Consumer::Consumer(ClientContext& context, const Endpoint& endpoint, Group& group, Options options)
    : Client(context, endpoint), group_(group), options_(std::move(options)),
      pop_target_(
          group.sqs ? sqs_receive(group.queue, options_.batch, options_.poll_interval.count() == 0)
                    : "/api/v1/pop/queue/" + group.queue + "?consumerGroup=" + group.name +
                          "&subscriptionMode=all&batch=" + std::to_string(options_.batch) +
                          "&partitions=" + std::to_string(options_.partitions) +
                          (options_.draining ? "&leaseSeconds=60" : "") + consumer_id() +
                          (options_.gather.count() > 0
                               ? "&gather=" + std::to_string(options_.gather.count())
                               : "") +
                          (options_.poll_interval.count() > 0
                               ? "&wait=false"
                               : "&wait=true&timeout=" + std::to_string(options_.wait.count()))),
      next_(R"(,"next":{"queue":")" + group.queue + R"(","batch":)" +
            std::to_string(options_.batch) + R"(,"partitions":)" +
            std::to_string(options_.partitions) + "}}") {
    pop();
}

void Consumer::pop() {
    if (stopping_) {
        finished_ = true;
        return;
    }
    sent_ = now();
    const auto handler = [this](const Response& response) { popped(response); };
    group_.sqs ? connection_.send("POST", "/", pop_target_, handler, kSqsReceive)
               : connection_.send("GET", pop_target_, {}, handler);
}

void Consumer::popped(const Response& response) {
    if (succeeded(response)) {
        received(response.body);
    }
}

void Consumer::received(std::string_view batch) {
    const SteadyTime time = now();
    (group_.sqs ? read_sqs_messages : read_pop)(batch, deliveries_);
    if (deliveries_.empty()) {
        ++context_.statistics.empty_pops;
        stopping_ = stopping_ || options_.done();
        after(options_.poll_interval, &Consumer::pop);
        return;
    }
    context_.statistics.pop.add(time - sent_);
    verify(time);
    if (deliveries_.empty()) {
        pop();
        return;
    }
    // The ack is written now because the deliveries point into the response.
    acked_ = 0;
    if (group_.sqs) {
        ack_items_ = write_sqs_delete(ack_body_, group_.queue, deliveries_);
    } else if (options_.ack_each) {
        single_acks_.resize(deliveries_.size());
        for (std::size_t i = 0; i < deliveries_.size(); ++i) {
            write_single_ack(single_acks_[i], group_.name, deliveries_[i]);
        }
        ack_items_ = 1;
    } else {
        const bool last_only = options_.ack_last_only && !group_.verifier.acks_individually();
        ack_items_ = write_ack(ack_body_, group_.name, deliveries_, last_only);
    }
    ++context_.open_batches;
    const auto noisy =
        std::ranges::count_if(deliveries_, [](const Delivery& one) { return one.message.noisy; });
    after(options_.work_time + noisy * options_.noisy_work_time,
          group_.forward_to.empty() ? &Consumer::ack : &Consumer::forward);
}

void Consumer::after(Nanoseconds delay, void (Consumer::*step)()) {
    if (delay.count() > 0) {
        context_.loop.at(now() + delay, [this, step] { (this->*step)(); });
    } else {
        (this->*step)();
    }
}

/// Also removes the deliveries that are not to be acknowledged.
void Consumer::verify(SteadyTime received) {
    count_handovers(group_, deliveries_);
    std::size_t kept = 0;
    for (const Delivery& delivery : deliveries_) {
        const bool first = group_.verifier.delivered(delivery, sent_);
        if (first && group_.last_stage) {
            ++context_.producers[delivery.message.producer].received;
            const PushTimes& times = context_.push_times[delivery.message.producer];
            if (!times.due.empty()) {
                const SteadyTime due = times.due[delivery.message.sequence / times.batch];
                if (!delivery.message.noisy) {
                    context_.statistics.end_to_end.add(received - due);
                }
                if (const auto until = context_.producing_until) {
                    context_.statistics.breakdown.add(
                        group_.name, delivery.message.noisy ? "noisy" : "", received - due,
                        received <= *until,
                        options_.work_time / std::ssize(deliveries_) +
                            (delivery.message.noisy ? options_.noisy_work_time : Nanoseconds{}));
                }
            }
        }
        if (first && withholds(delivery)) {
            group_.verifier.withheld(delivery);
            ++context_.statistics.withheld;
        } else {
            deliveries_[kept++] = delivery;
        }
    }
    deliveries_.resize(kept);
}

/// A group that forwards withholds nothing, because that would reorder the next queue.
bool Consumer::withholds(const Delivery& delivery) const {
    return group_.resend && group_.forward_to.empty() && group_.verifier.acks_individually() &&
           !options_.draining && delivery.offset % kWithholdEvery == 1;
}

/// The messages keep their transaction ids, so the next queue deduplicates a redelivered batch.
void Consumer::forward() {
    messages_.clear();
    for (const Delivery& delivery : deliveries_) {
        messages_.push_back(delivery.message);
    }
    write_push(body_, group_.forward_to, messages_, context_.jobs);
    if (transacts()) {
        write_transaction(ack_body_, body_, group_.name, deliveries_);
        ack_items_ = 1 + 2 * deliveries_.size(); // the transaction and each of its operations
        ack();
        return;
    }
    connection_.send("POST", "/api/v1/push", body_, [this](const Response& response) {
        if (push_succeeded(response)) {
            ack();
        }
    });
}

void Consumer::send_ack(std::string_view body, HttpConnection::Handler handler) {
    const std::string_view target = group_.sqs          ? "/"
                                    : transacts()       ? "/api/v1/transaction"
                                    : options_.ack_each ? "/api/v1/ack"
                                                        : "/api/v1/ack/batch";
    connection_.send("POST", target, body, std::move(handler), group_.sqs ? kSqsDelete : "");
}

void Consumer::ack() {
    if (options_.ack_each) {
        ack_body_.swap(single_acks_[acked_]);
    }
    if (options_.ack_next && !stopping_) {
        ack_body_.replace(ack_body_.size() - 1, 1, next_);
    }
    sent_ = now();
    send_ack(ack_body_, [this](const Response& r) { acked(r); });
}

void Consumer::acked(const Response& response) {
    if (!succeeded(response)) {
        return;
    }
    const auto named =
        std::span(deliveries_).subspan(acked_, options_.ack_each ? 1 : deliveries_.size());
    const std::size_t next =
        options_.ack_next ? response.body.find(R"("next":{)") : std::string_view::npos;
    if ((group_.sqs ? read_sqs_batch : read_ack)(response.body.substr(0, next)) == ack_items_) {
        const SteadyTime time = now();
        for (const Delivery& delivery : named) {
            group_.verifier.acknowledged(delivery, time);
        }
        context_.statistics.delivered += std::ssize(named);
        context_.statistics.ack.add(time - sent_);
        acked_ += named.size();
        if (acked_ < deliveries_.size()) {
            ack();
            return;
        }
    } else {
        count_error(response); // the lease has ended, so a retry cannot succeed
        ++context_.statistics.ended_leases;
    }
    --context_.open_batches;
    if (next != std::string_view::npos) {
        received(response.body.substr(next));
    } else if (group_.resend) {
        resend();
    } else {
        pop();
    }
}

/// Sends the latest request again, or the one before it. The verifiers notice if it has any effect.
void Consumer::resend() {
    if (++context_.statistics.resent % 2 == 0 || earlier_ack_body_.empty()) {
        earlier_ack_body_ = ack_body_;
    }
    send_ack(earlier_ack_body_, [this](const Response&) { pop(); });
    earlier_ack_body_ = ack_body_;
}

} // namespace queen::bench
