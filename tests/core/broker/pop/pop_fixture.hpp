#pragma once
#include "broker/claims/consumer_batches.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/pop/pop.hpp"
#include "metrics/activity.hpp"
#include "model/names.hpp"
#include "support/append_call.hpp"
#include "support/manual_database.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"
#include "support/recording_source.hpp"

#include <gmock/gmock.h>

#include <deque>

namespace queen::broker {

using namespace std::chrono_literals;
using Names = std::vector<std::string>;

/// The pop path on one thread, with a real database and a source that the test controls. Each test
/// has a queue of its own, which exists and in which the group "g" is registered.
class PopFixture : public testing::Test {
protected:
    explicit PopFixture(Pop::Options options = {}) : options_(std::move(options)) {
        pop(request());
        results_.clear();
    }
    ~PopFixture() override {
        pops_.close();
        run();
        deliveries_.clear();
        run();
    }

    PopRequest request(std::int32_t batch = 200) const {
        return {
            .tenant = std::string(kDefaultTenant), .queue = queue_, .group = "g", .batch = batch};
    }
    PopRequest waiting(std::int32_t batch = 200, std::chrono::milliseconds timeout = 30s) const {
        auto wanted = request(batch);
        wanted.wait = true;
        wanted.timeout = timeout;
        return wanted;
    }
    static PopRequest pinned(PopRequest wanted, std::string partition) {
        wanted.shape = PopRequest::Shape::pinned;
        wanted.partition = std::move(partition);
        return wanted;
    }
    /// Pops from the namespace that has the name of the test's queue.
    static PopRequest discovery(PopRequest wanted, std::int32_t partitions = 1) {
        wanted.shape = PopRequest::Shape::discovery;
        wanted.ns = std::exchange(wanted.queue, {});
        wanted.partitions = partitions;
        return wanted;
    }

    /// When the pop ends, `results_` gets its partitions as "name*messages", or its error.
    void start(PopRequest wanted, std::stop_token client_gone = {}) {
        spawn(pops_.pop(std::move(wanted), std::move(client_gone)),
              [this](Result<Delivery> result) {
                  std::string& text =
                      results_.emplace_back(result ? "" : "error: " + result.error().message);
                  for (std::size_t i = 0; result && i < result->partitions(); ++i) {
                      const auto partition = result->partition(i);
                      text += (i > 0 ? " " : "") + std::string(partition.name) + "*" +
                              std::to_string(partition.messages);
                  }
                  if (result) {
                      deliveries_.push_back(std::move(*result));
                  }
              });
    }
    /// @return the result; "waits" if the pop has not ended
    std::string pop(PopRequest wanted) {
        const std::size_t before = results_.size();
        start(std::move(wanted));
        run();
        return results_.size() > before ? results_.back() : "waits";
    }
    void run() {
        while (ticker_.run_due() + workers_.run_all() + database_.complete_all() > 0) {
        }
    }
    void pass(Nanoseconds time) {
        const auto end = clock_.now() + time;
        for (auto next = ticker_.next(); next && *next < end; next = ticker_.next()) {
            ticker_.advance(std::max(*next - clock_.now(), Nanoseconds{0}));
            run();
        }
        ticker_.advance(end - clock_.now());
        run();
    }
    void wake() {
        parking_.wake(key_, {}, {}, 1, Parking::Urgency::at_once);
        run();
    }

    /// Stores a segment of five bytes that counts as this many messages. Nobody is notified.
    void push(const std::string& partition, int messages = 1, const std::string& suffix = "") {
        const auto count = std::to_string(messages);
        database_.sql(
            "select " +
            test::append_call(
                "'" + queue_ + suffix + "'", "'" + partition + "'",
                "(select string_agg(uuid_send(gen_random_uuid()), '') from generate_series(1, " +
                    count + "))",
                "'12345'"));
    }
    void configure(const std::string& options, const std::string& suffix = "") {
        database_.sql("select queen.configure_queue_v1('" + queue_ + suffix + "', '" + options +
                      "')");
    }
    void offer(const Names& names, std::uint32_t rounds = 4) {
        source_->readiness.state = plugin::ReadyState::ready;
        source_->offers = [=](std::uint32_t round) { return round < rounds ? names : Names{}; };
    }
    std::size_t probes() const {
        return database_.submitted("has_pending") + database_.submitted("recent_has_pending") +
               database_.submitted("partition_has_pending");
    }
    std::size_t claims() const { return database_.submitted("pop_list"); }

    static inline int queues = 0;
    const std::string queue_ = "q" + std::to_string(++queues);
    const std::string key_ = queue_key(kDefaultTenant, queue_);
    Names results_, warnings_;
    test::ManualClock clock_;
    const std::shared_ptr<test::RecordingSource> source_ =
        std::make_shared<test::RecordingSource>();
    const std::shared_ptr<metrics::Activity> activity_ =
        std::make_shared<metrics::Activity>(clock_);
    test::ManualTicker ticker_{clock_};
    test::ManualWorkers workers_;
    test::ManualDatabase database_;
    Sources sources_{{{"recording", source_}}, "recording"};
    Parking parking_{ticker_, clock_, {}};
    Announcer announcer_{sources_, parking_};
    SegmentCache segment_cache_{clock_, 1 << 20};
    ConsumerBatches batches_{database_, segment_cache_, workers_, clock_};
    Pop::Options options_;
    Pop pops_{{database_, batches_, sources_, announcer_, parking_, workers_, ticker_, clock_},
              [this] {
                  options_.activity = activity_;
                  options_.warn = [this](const std::string& line) { warnings_.push_back(line); };
                  return options_;
              }()};
    std::deque<Delivery> deliveries_; ///< they keep their leases until the test ends
};

} // namespace queen::broker
