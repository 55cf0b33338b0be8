#include "base/json/json.hpp"
#include "broker/analytics/recorder.hpp"
#include "core/broker/system/system_fixture.hpp"

namespace queen::broker {
namespace {

class Recorder : public SystemFixture {
protected:
    void record(std::size_t max_unsent_bytes = 1'000'000) {
        const auto read = [this] {
            const auto now = clock_.now().time_since_epoch();
            return BrokerReading{.at = WallTime(std::chrono::floor<std::chrono::seconds>(now))};
        };
        recorder_.emplace(database_, traffic_, ticker_, workers_, clock_,
                          AnalyticsRecorder::Options{"b", {}, 25s, read, max_unsent_bytes});
        start(recorder_->run(stop_.get_token()));
    }
    /// Pushes one message per second.
    void push_for(int seconds) {
        for (int i = 0; i < seconds; ++i) {
            traffic_.add("tenant", "q", {.push_messages = 1}, {});
            pass(1s);
            respond();
        }
    }
    /// Logs "end time=messages" for each sample that the database accepts.
    void respond() {
        while (workers_.run_all(), !stalled_ && !database_.waiting().empty()) {
            if (down_) {
                database_.fail("analytics_record", outage_);
                continue;
            }
            const auto& parameters = database_.invocation().parameters;
            const std::string jsonb(parameters.values()[0],
                                    static_cast<std::size_t>(parameters.lengths()[0]));
            const auto sample = json::Document::parse(jsonb.substr(jsonb.find('{'))).value();
            log_.append(sample.root()["ended_at"].string().substr(14, 5)).append("=");
            log_.append(sample.root()["queues"].at(0)["push_messages"].raw_number()).append(" ");
            database_.substitute("analytics_record", "select");
        }
    }

    bool down_ = false, stalled_ = false;
    std::string log_;
    metrics::TrafficTable traffic_;
    std::optional<AnalyticsRecorder> recorder_;
};

TEST_F(Recorder, SamplesEndAtMinuteBoundariesAndAtShutdown) {
    push_for(10);
    record();
    push_for(53);
    stop_.request_stop();
    respond();
    EXPECT_TRUE(ended_);
    push_for(60);
    EXPECT_EQ(log_, "00:25=15 00:50=25 01:00=10 01:03=3 ");
}

TEST_F(Recorder, SamplesOncePerMinuteWhileManyQueuesAreActive) {
    record();
    for (int i = 0; i < 1'000; ++i) {
        traffic_.add("tenant", std::to_string(i), {.push_messages = 25}, {});
    }
    push_for(85);
    EXPECT_EQ(log_, "00:25=25 01:00=35 01:25=25 ");
}

TEST_F(Recorder, SendsTheSamplesOfAnOutageOrAStallAfterwards) {
    record();
    for (bool* fault : {&down_, &stalled_}) {
        *fault = true;
        push_for(55);
        *fault = false;
        push_for(5);
    }
    EXPECT_EQ(log_, "00:25=25 00:50=25 01:00=10 01:25=25 01:50=25 02:00=10 ");
}

TEST_F(Recorder, DropsTheOldestSamplesOfALongOutage) {
    record(1);
    down_ = true;
    push_for(595);
    down_ = false;
    push_for(5);
    EXPECT_EQ(log_, "09:50=25 10:00=10 ");
}

TEST_F(Recorder, StopsDuringAnOutage) {
    record();
    down_ = true;
    stop_.request_stop();
    respond();
    EXPECT_TRUE(ended_);
}

} // namespace
} // namespace queen::broker
