#pragma once
#include "broker/candidates/sources.hpp"
#include "broker/long_polling/parking.hpp"
#include "broker/push/encryption.hpp"
#include "broker/timers/timer_firing.hpp"
#include "broker/timers/timers.hpp"
#include "model/names.hpp"
#include "support/manual_database.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"
#include "support/recording_source.hpp"
#include "support/started.hpp"

#include <gmock/gmock.h>

namespace queen::broker {

/// The timer parts of a broker, without threads. Each test starts without timers and messages.
class TimersFixture : public testing::Test {
protected:
    TimersFixture() { database_.sql("delete from queen.log_timers; delete from queen.queues"); }
    ~TimersFixture() override { database_.abandon(); }

    /// A timer that is due.
    static TimerOp timer(const std::string& key, std::string partition = "p",
                         std::string queue = "q") {
        TimerOp op;
        op.queue = std::move(queue);
        op.key = key;
        op.transaction_id = "t-" + key;
        op.partition = std::move(partition);
        op.payload = R"({"k":")" + key + R"("})";
        return op;
    }

    /// Sets the timers. Those without a delay are overdue, in this order.
    void schedule(std::vector<TimerOp> ops) {
        for (std::size_t i = 0; i < ops.size(); ++i) {
            if (!ops[i].delay) {
                ops[i].at = WallTime(std::chrono::seconds(i));
            }
        }
        const test::Started applied(timers_.apply(kDefaultTenant, "alice", ops));
        database_.complete_all();
        ASSERT_TRUE(applied.result()) << applied.result().error().message;
    }

    TimerFiring::Services services() {
        return {database_, announcer_, activity_,
                metrics_,  ticker_,    workers_,
                clock_,    3,          [this] { return enabled_; }};
    }

    std::string waiting(const std::string& condition = "true") {
        return database_.sql(
            "select string_agg(timer_key, ' ' order by timer_key) from queen.log_timers where " +
            condition);
    }
    std::string stored() {
        return database_.sql("select coalesce(sum(last_offset + 1), 0) from queen.log_partitions");
    }

    test::ManualClock clock_;
    test::ManualTicker ticker_{clock_};
    test::ManualWorkers workers_;
    test::ManualDatabase database_;
    std::shared_ptr<test::RecordingSource> source_ = std::make_shared<test::RecordingSource>();
    Sources sources_{{{"recording", source_}}, "recording"};
    Parking parking_{ticker_, clock_, {}};
    Announcer announcer_{sources_, parking_};
    metrics::Activity activity_{clock_};
    FiringMetrics metrics_;
    Encryption encryption_;
    bool enabled_ = true;
    std::vector<SteadyTime> notified_;
    Timers timers_{
        database_,
        encryption_,
        activity_,
        clock_,
        {[] { return true; }, [this](SteadyTime earliest) { notified_.push_back(earliest); }}};
};

} // namespace queen::broker
