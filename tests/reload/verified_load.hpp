#pragma once
#include "harness/api.hpp"

#include <gmock/gmock.h>

#include <array>
#include <condition_variable>
#include <map>
#include <mutex>
#include <thread>

namespace queen::test {

/// Producers and two consumer groups on the queue "orders". A failed request fails the test, and so
/// does a message that is not the next one of its partition.
class VerifiedLoad {
public:
    explicit VerifiedLoad(std::uint16_t port) : VerifiedLoad(port, port) {}
    /// Each of the two brokers gets one producer, and one consumer of each group.
    VerifiedLoad(std::uint16_t port, std::uint16_t other_port) : port_(port) {
        for (const auto& [name, broker] : {std::pair{"x", port}, std::pair{"y", other_port}}) {
            producers_.push_back(repeat(
                broker, [this, prefix = name](Api& api, int n) { produce(api, prefix, n); }));
            for (const std::size_t group : {0U, 1U}) {
                consumers_.push_back(
                    repeat(broker, [this, group](Api& api, int n) { consume(api, group, n); }));
            }
        }
    }

    /// Ends the waiting pops by pausing them. A short timeout could fail them on a busy machine.
    ~VerifiedLoad() {
        producers_.clear();
        std::ranges::for_each(consumers_, &std::jthread::request_stop);
        EXPECT_NO_THROW(
            HttpClient(port_).post("/api/v1/system/maintenance/pop", R"({"enabled":true})"));
    }

    /// Waits until both groups have received more messages.
    bool advance() {
        std::unique_lock lock(mutex_);
        return changed_.wait_for(
            lock, kTimeout, [this, from = received()] { return received() >= from + 2 * kBatch; });
    }

    /// Stops producing, and waits until both groups have received everything.
    bool drain() {
        producers_.clear();
        std::unique_lock lock(mutex_);
        return changed_.wait_for(lock, kTimeout, [this] { return received() == pushed_; });
    }

private:
    static constexpr std::chrono::seconds kTimeout{60};
    static constexpr int kPartitions = 8; ///< per producer
    static constexpr int kBatch = 3;
    static constexpr int kMaxBacklog = 60;

    template <class Step>
    static std::jthread repeat(std::uint16_t port, Step step) {
        return std::jthread([port, step](const std::stop_token& stop) {
            try {
                Api api(port);
                for (int n = 0; !stop.stop_requested(); ++n) {
                    step(api, n);
                }
            } catch (const std::exception& e) {
                ADD_FAILURE() << e.what();
            }
        });
    }

    void produce(Api& api, const std::string& name, int n) {
        std::vector<std::string> ids(kBatch);
        std::ranges::generate(
            ids, [id = n / kPartitions * kBatch]() mutable { return std::to_string(id++); });
        const auto response = api.push_ids("orders", name + std::to_string(n % kPartitions), ids);
        EXPECT_EQ(column(response, "status"), std::vector<std::string>(kBatch, "queued"))
            << response.body;
        std::unique_lock lock(mutex_);
        pushed_ += kBatch;
        changed_.wait_for(lock, kTimeout, [this] { return pushed_ - received() < kMaxBacklog; });
    }

    void consume(Api& api, std::size_t group, int n) {
        const auto name = std::to_string(group);
        // The batch size leaves some partitions partly read.
        const auto popped =
            api.pop("orders", "batch=4&partitions=2&consumerGroup=" + name +
                                  (n % 3 == 0 ? "&wait=false" : "&wait=true&timeout=60000"));
        if (popped.messages.empty()) {
            EXPECT_THAT(popped.status, testing::AnyOf(200, 204)) << popped.body;
            return;
        }
        for (const auto& message : popped.messages) {
            const std::lock_guard lock(mutex_);
            EXPECT_EQ(message.transaction_id, std::to_string(next_[group][message.partition]++));
            ++received_[group];
            changed_.notify_all();
        }
        const auto acked = api.ack_all(popped.messages, name);
        EXPECT_EQ(acked.status, 200);
        EXPECT_THAT(acked.body, testing::Not(testing::HasSubstr("\"success\":false")));
    }

    int received() const { return std::ranges::min(received_); }

    const std::uint16_t port_;
    std::mutex mutex_;
    std::condition_variable changed_;
    int pushed_ = 0;
    std::array<int, 2> received_{};
    std::array<std::map<std::string, int>, 2> next_; ///< by group and partition
    std::vector<std::jthread> consumers_, producers_;
};

} // namespace queen::test
