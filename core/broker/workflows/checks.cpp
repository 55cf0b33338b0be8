#include "broker/workflows/checks.hpp"

#include "base/repeat.hpp"
#include "broker/jobs/notices.hpp"
#include "broker/timers/timers.hpp"
#include "broker/work_probe.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

constexpr std::chrono::milliseconds kBusyChecks{50}, kAfterFailedNotices{400}, kStaysBusy{10'000};

struct DoneChecks {
    bool any, woken, more, notices;
};

// A busy broker runs this all the time, and the function would double its cost.
const store::Query<DoneChecks()> kDoChecks{
    "check_children",
    R"sql(
select c.more is not null, c.woken is true, c.more is true,
       (select due_at from queen.notices order by due_at limit 1) <= queen._clock() is true
from (select (select at from queen.job_checks order by at limit 1) offset 0) k
left join lateral (select (r).* from (select queen.check_children_v1() r
                                      where k.at <= queen._clock() offset 0) s) c on true)sql",
    {.lane = store::Lane::pop, .repeat = store::Repeat::once}};

struct JobChecks {
    Engine& engine;
    WorkProbe& probe;
    std::function<void(const std::string&)> warn;
    std::stop_token stop;
    SteadyTime busy_until{};
    Uuid taker = Uuid7().next();

    Task<SteadyTime> round() {
        const auto done = co_await engine.database.run(kDoChecks());
        const SteadyTime now = engine.clock.now();
        if (!done && done.error().code == Errc::store_failed) {
            warn("cannot check jobs that have ended: " + done.error().message);
            co_return now + kStaysBusy;
        }
        Result<bool> relayed = false;
        if (done && done->notices) {
            relayed = co_await relay_notices(engine, taker);
            if (!relayed) {
                warn("cannot enqueue failure notices: " + relayed.error().message);
                co_return now + kAfterFailedNotices;
            }
        }
        if (done && (done->any || done->notices)) {
            busy_until = now + kStaysBusy;
        }
        if (done && done->woken) {
            engine.timers.notify_driver_in({});
        }
        if (now >= busy_until) {
            co_await probe.wait_for(WorkProbe::kChecks, stop);
        }
        const bool has_more = done && (done->more || *relayed);
        co_return has_more ? now : now + kBusyChecks;
    }
};

} // namespace

Task<> run_job_checks(Engine& engine, WorkProbe& probe,
                      std::function<void(const std::string&)> warn, std::stop_token stop) {
    JobChecks checks{engine, probe, warn, stop};
    RepeatedJob job{std::bind_front(&JobChecks::round, &checks), warn, kStaysBusy};
    co_await repeat_until_stopped(engine.ticker, engine.workers, engine.clock, job, stop);
}

} // namespace queen::broker
