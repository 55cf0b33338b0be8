#include "base/json.hpp"
#include "broker/analytics/recorder.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"

#include <gtest/gtest.h>

namespace queen::test {
namespace {

using namespace std::chrono_literals;

/// Keeps "end time=messages" for each sample that it accepts.
struct SampleLog final : AnalyticsStore {
    void record(std::string sample, Done<void> done) override {
        if (down) {
            done(fail(Errc::unavailable, "down"));
            return;
        }
        const auto document = json::Document::parse(sample).value();
        text.append(document.root()["ended_at"].string().substr(14, 5)).append("=");
        text.append(document.root()["queues"].at(0)["push_messages"].raw_number()).append(" ");
        done({});
    }
    void report(std::string_view, Report, ReportQuery, Done<std::optional<std::string>>) override {}
    void prune(std::chrono::milliseconds, std::int64_t, Done<bool>) override {}

    bool down = false;
    std::string text;
};

class Recorder : public testing::Test {
protected:
    void start(std::size_t max_unsent_bytes = 100'000) {
        const auto read = [this] {
            const auto now =
                std::chrono::floor<std::chrono::seconds>(clock.now().time_since_epoch());
            return broker::BrokerReading{.at = WallTime(now)};
        };
        recorder = std::make_unique<broker::AnalyticsRecorder>(
            store, traffic, ticker, workers, clock,
            broker::AnalyticsRecorder::Options{"b", {}, 25s, read, max_unsent_bytes});
        recorder->start();
    }
    /// Pushes one message per second.
    void run(int seconds) {
        for (int i = 0; i < seconds; ++i) {
            traffic.add("tenant", "q", {.push_messages = 1}, {});
            ticker.advance(1s);
            workers.run_all();
        }
    }

    ManualClock clock;
    ManualTicker ticker{clock};
    ManualWorkers workers;
    metrics::TrafficTable traffic;
    SampleLog store;
    std::unique_ptr<broker::AnalyticsRecorder> recorder;
};

TEST_F(Recorder, SamplesEndAtMinuteBoundariesAndAtShutdown) {
    run(10);
    start();
    run(53);
    recorder->stop([this] { store.text += "stopped"; });
    run(60);
    EXPECT_EQ(store.text, "00:25=15 00:50=25 01:00=10 01:03=3 stopped");
}

TEST_F(Recorder, SamplesOncePerMinuteWhileManyQueuesAreActive) {
    start();
    for (int i = 0; i < 1'000; ++i) {
        traffic.add("tenant", std::to_string(i), {.push_messages = 25}, {});
    }
    run(85);
    EXPECT_EQ(store.text, "00:25=25 01:00=35 01:25=25 ");
}

TEST_F(Recorder, SendsTheSamplesOfAnOutageAfterwards) {
    start();
    store.down = true;
    run(55);
    store.down = false;
    run(5);
    EXPECT_EQ(store.text, "00:25=25 00:50=25 01:00=10 ");
}

TEST_F(Recorder, DropsTheOldestSamplesOfALongOutage) {
    start(1);
    store.down = true;
    run(595);
    store.down = false;
    run(5);
    EXPECT_EQ(store.text, "09:50=25 10:00=10 ");
}

TEST_F(Recorder, StopsDuringAnOutage) {
    start();
    store.down = true;
    recorder->stop([this] { store.text += "stopped"; });
    EXPECT_EQ(store.text, "stopped");
}

} // namespace
} // namespace queen::test
