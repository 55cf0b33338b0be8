// Consumers of a real broker whose requests are dropped, repeated and reordered at random, on
// partitions full of repeated ids. The model knows messages only by their offsets.
#include "http/resends/resends_fixture.hpp"

#include <array>
#include <map>
#include <random>
#include <set>
#include <thread>

namespace queen::test {
namespace {

struct Request {
    std::size_t partition = 0;
    Message message;
    Naming naming;
    std::string status;
    bool transaction = false;
};

struct ModelPartition {
    std::vector<std::string> ids;
    std::int64_t cursor = -1;
    std::int64_t batch_end = -1;
    std::string lease;                           ///< empty: none is live
    std::map<std::int64_t, std::string> implied; ///< completed only by a later ack; their leases
    Message any;                                 ///< one that was delivered

    /// @return whether a transaction with this ack commits
    bool apply(const Request& request) {
        const std::int64_t offset = request.message.offset;
        if (offset <= cursor) {
            const bool first = implied.contains(offset) &&
                               implied.at(offset) == request.message.lease_id &&
                               implied.erase(offset) > 0;
            return request.transaction && first;
        }
        if (request.message.lease_id != lease) {
            return false;
        }
        if (request.status == "completed") {
            complete(offset);
        }
        if (request.status != "completed" || cursor == batch_end) {
            lease.clear();
        }
        return true;
    }

    void complete(std::int64_t offset) {
        while (++cursor < offset) {
            implied[cursor] = lease;
        }
    }

    /// The ids that a pop of `size` receives.
    std::vector<std::string> next_batch(std::size_t size) const {
        std::vector<std::string> batch;
        for (auto at = static_cast<std::size_t>(cursor + 1);
             lease.empty() && at < ids.size() && batch.size() < size &&
             std::ranges::count(batch, ids[at]) == 0;
             ++at) {
            batch.push_back(ids[at]);
        }
        return batch;
    }
};

class RandomResends : public Resends {
protected:
    std::size_t draw(std::size_t below) { return random_() % below; }

    void produce(std::size_t partition) {
        const std::string id(1, static_cast<char>('a' + draw(6)));
        push({id}, std::to_string(partition));
        model_.at(partition).ids.push_back(id);
    }

    void consume(std::size_t partition) {
        ModelPartition& model = model_.at(partition);
        const std::size_t size = 1 + draw(5);
        const Popped popped = pop(size, std::to_string(partition));
        ASSERT_EQ(popped.ids(), model.next_batch(size));
        if (popped.messages.empty()) {
            return;
        }
        ASSERT_EQ(popped.messages.front().offset, model.cursor + 1);
        model.any = popped.messages.back();
        model.lease = popped.lease_id;
        model.batch_end = model.any.offset;
        for (const Message& message : popped.messages) {
            const std::size_t naming = draw(4); // half of them as released clients do
            const std::size_t status = draw(12);
            const Request request{partition,
                                  message,
                                  {.id = naming != 0, .offset = naming < 2},
                                  status == 0   ? "retry"
                                  : status == 1 ? "failed"
                                                : "completed",
                                  draw(3) > 0};
            network_.insert(network_.end(), draw(4), request); // no copy: it is dropped
        }
    }

    void deliver() {
        // Mostly a recent request, and sometimes one that is far behind.
        const std::size_t reach =
            draw(4) == 0 ? network_.size() : std::min<std::size_t>(network_.size(), 6);
        const auto chosen = network_.end() - 1 - static_cast<std::ptrdiff_t>(draw(reach));
        const Request request = *chosen;
        network_.erase(chosen);
        ModelPartition& model = model_.at(request.partition);
        const bool late = request.message.offset <= model.cursor;
        const bool applies = model.apply(request);
        if (!request.transaction) {
            ASSERT_EQ(ack(request.message, request.naming, request.status) == "ok", applies);
        } else {
            const bool counted = draw(3) == 0;
            ASSERT_EQ(
                commits(transaction(request.message, request.naming, request.status, {}, counted)),
                applies);
            uncounted_ += applies && !counted ? 1U : 0U;
            batched_ += applies && !counted && !late && request.status == "completed" ? 1 : 0;
            rejected_ += applies ? 0 : 1;
            if (applies) {
                late_ += late ? 1 : 0;
                output_.push_back(request.message.data);
                ASSERT_TRUE(request.status != "completed" ||
                            completed_.insert(request.message.data).second);
            }
        }
        ASSERT_EQ(cursor(request.message), model.cursor);
    }

    void step() {
        const std::size_t partition = draw(model_.size());
        const std::size_t action = draw(20);
        if (action < 5) {
            produce(partition);
        } else if (action < 8) {
            consume(partition);
        } else if (action == 8 && !model_.at(partition).lease.empty()) {
            expire_lease(model_.at(partition).any);
            model_.at(partition).lease.clear();
        } else if (!network_.empty()) {
            deliver();
        }
    }

    std::mt19937 random_{1};
    std::array<ModelPartition, 2> model_;
    std::vector<Request> network_;
    std::vector<std::string> output_;
    std::set<std::string> completed_;
    int rejected_ = 0;
    int late_ = 0;
    int batched_ = 0;
    std::size_t uncounted_ = 0;
};

TEST_F(RandomResends, NothingIsLostAndNoTransactionAppliesTwice) {
    for (int i = 0; i < 3000; ++i) {
        ASSERT_NO_FATAL_FAILURE(step()) << "step " << i;
    }
    while (!network_.empty()) {
        ASSERT_NO_FATAL_FAILURE(deliver());
    }
    EXPECT_EQ(output(uncounted_), output_);
    EXPECT_GT(rejected_, 50) << "the run must reach resent transactions";
    EXPECT_GT(late_, 10) << "and transactions that a later message has overtaken";
    EXPECT_GT(batched_, 50) << "and transactions that a batch commits";
}

TEST_F(Resends, ConcurrentCopiesOfTransactionsCommitOnceInAnyOrder) {
    std::vector<std::string> bodies;
    std::multiset<std::string> expected;
    for (int partition = 0; partition < 12; ++partition) {
        push({"a", "b", "c"}, std::to_string(partition));
        for (const Message& message : pop(3, std::to_string(partition)).messages) {
            bodies.push_back(transaction(message, {}, "completed", {}, false));
            expected.insert(message.data);
        }
    }
    std::atomic<std::size_t> commits{0};
    std::vector<std::jthread> consumers;
    for (unsigned seed = 0; seed < 8; ++seed) {
        std::ranges::shuffle(bodies, std::mt19937(seed));
        consumers.emplace_back([&commits, bodies] {
            HttpClient http(broker->port());
            for (const auto& body : bodies) {
                const auto response = http.post("/api/v1/transaction", body).body;
                if (response.find("rejected_ack") == std::string::npos) {
                    EXPECT_THAT(response, testing::HasSubstr(R"("success":true)"));
                    ++commits;
                }
            }
        });
    }
    consumers.clear();
    EXPECT_EQ(commits, expected.size());
    EXPECT_THAT(output(expected.size()), testing::UnorderedElementsAreArray(expected));
}

} // namespace
} // namespace queen::test
