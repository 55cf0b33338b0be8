// The producers and consumers of a run. Each is a state machine on one HTTP connection.
#pragma once
#include "load/breakdown.hpp"
#include "load/http_connection.hpp"
#include "load/latency.hpp"
#include "load/verifier.hpp"

#include <deque>
#include <limits>
#include <unordered_map>

namespace queen::bench {

struct Statistics {
    std::int64_t pushed = 0;       ///< messages confirmed to producers
    std::int64_t delivered = 0;    ///< messages popped and acknowledged, over all groups and stages
    std::int64_t buffered = 0;     ///< messages that the broker accepted into its disk spool
    std::int64_t deduplicated = 0; ///< resent messages that the broker had already stored
    std::int64_t resent = 0;       ///< acks and transactions that were sent again on purpose
    std::int64_t withheld = 0;     ///< deliveries that were left out of their batch's ack
    std::int64_t requests = 0;
    std::int64_t empty_pops = 0;
    std::int64_t errors = 0;       ///< failed requests
    std::int64_t throttled = 0;    ///< those of them with status 429
    std::int64_t ended_leases = 0; ///< those of them that are acks after the end of a lease
    std::int64_t unsent = 0;       ///< fixed-rate pushes that were overdue when the run ended
    std::string last_error;
    Latencies push, pop, ack;
    Latencies end_to_end; ///< from when a push was due until the last stage received it
    Breakdown breakdown;  ///< see ClientContext::producing_until
};

/// When each push of a producer was due.
struct PushTimes {
    std::size_t batch = 1;
    std::deque<SteadyTime> due;
};

/// The state that all clients of a run share.
struct ClientContext {
    EventLoop loop;
    Statistics statistics;
    std::vector<ProducerProgress> producers;
    std::vector<PushTimes> push_times; ///< by producer
    std::uint32_t kv_keys = 0;         ///< keys sent so far
    std::int64_t open_batches = 0;     ///< popped and not yet acknowledged
    JobUse jobs;
    /// Set in a comparison. Consumers then send an id, and fill Statistics::breakdown.
    std::optional<SteadyTime> producing_until;
    std::int64_t consumer_ids = 0; ///< given out so far
};

/// A consumer group on one queue.
struct Group {
    std::string queue;
    std::string name;
    std::string forward_to; ///< the queue of the next pipeline stage, if this group feeds it
    bool last_stage = true;
    Verifier verifier;
    bool resend = false; ///< see Workload
    bool sqs = false;
    std::unordered_map<std::uint32_t, const void*> last_consumers{}; ///< by partition
};

class Client {
public:
    virtual ~Client() = default;

    /// Lets the client finish its current batch and start no other.
    virtual void stop() { stopping_ = true; }
    void disconnect() { connection_.close("closed by the client"); }
    bool finished() const noexcept { return finished_; }

protected:
    Client(ClientContext& context, const Endpoint& endpoint);

    /// Counts a response. After a temporary failure, schedules the same request again.
    /// @return whether the request succeeded @throws std::runtime_error for a permanent failure
    bool succeeded(const Response& response, bool all_items = true);
    bool push_succeeded(const Response& response);
    void count_error(const Response& response);
    /// The query parameter with a new consumer's id, if the context asks for one.
    std::string consumer_id() const;
    void count_handovers(Group& group, std::span<const Delivery> batch);

    ClientContext& context_;
    HttpConnection connection_;
    std::vector<Message> messages_; ///< of the push in flight
    std::string body_;
    bool stopping_ = false;
    bool finished_ = false;
};

class Producer final : public Client {
public:
    /// Stores the items of a push request in another way than over HTTP, and then calls `stored`.
    using Transport =
        std::function<void(ClientContext&, const std::string& push, std::function<void()> stored)>;

    struct Options {
        std::string queue;
        std::int64_t batch = 1;
        std::int64_t segment = 1; ///< consecutive messages that go to the same partition
        std::function<std::uint32_t()> next_partition;
        std::int64_t limit = std::numeric_limits<std::uint32_t>::max(); ///< messages in all
        Schedule schedule;
        bool timed = false;           ///< its messages count towards the end-to-end latency
        std::int64_t max_backlog = 0; ///< pause at this many undelivered messages; 0 for never
        bool noisy = false;           ///< see Message
        Transport transport{};        ///< null: HTTP
        bool sqs = false;
    };

    Producer(ClientContext& context, const Endpoint& endpoint, Options options);
    void stop() override;

private:
    void push();
    void pushed();

    Options options_;
    const std::uint32_t id_;
    std::uint32_t partition_ = 0;
    SteadyTime due_{};
};

class Consumer final : public Client {
public:
    struct Options {
        std::int64_t batch = 1;
        std::int64_t partitions = 1;
        bool ack_last_only = false;
        std::chrono::milliseconds wait{};
        /// Asked after an empty pop; the consumer finishes if it returns true.
        std::function<bool()> done = [] { return false; };
        /// If set, pops do not wait, and the consumer pauses this long after an empty one.
        Nanoseconds poll_interval{};
        Nanoseconds work_time{};       ///< between receiving a batch and acknowledging it
        Nanoseconds noisy_work_time{}; ///< is added for each noisy message of the batch
        bool ack_each = false;         ///< see Workload
        bool ack_next = false;
        bool transact = false;
        std::chrono::milliseconds gather{};
        bool draining = false; ///< takes long leases for its large batches, and withholds no ack
    };

    Consumer(ClientContext& context, const Endpoint& endpoint, Group& group, Options options);

private:
    void pop();
    void popped(const Response& response);
    void received(std::string_view batch);
    void verify(SteadyTime received);
    bool withholds(const Delivery& delivery) const;
    void after(Nanoseconds delay, void (Consumer::*step)());
    void forward();
    void ack();
    void acked(const Response& response);
    void resend();
    bool transacts() const {
        return (options_.transact || group_.resend) && !group_.forward_to.empty();
    }
    void send_ack(std::string_view body, HttpConnection::Handler handler);

    Group& group_;
    const Options options_;
    const std::string pop_target_; ///< with SQS, the body of the request
    const std::string next_;       ///< with ack_next, the end of an ack's body
    std::vector<Delivery> deliveries_;
    std::string ack_body_;
    std::string earlier_ack_body_;
    std::vector<std::string> single_acks_; ///< with ack_each, one for each delivery
    std::size_t acked_ = 0;                ///< deliveries of this batch
    std::size_t ack_items_ = 0;
    SteadyTime sent_{};
};

} // namespace queen::bench
