#include "broker/work_probe.hpp"

#include "base/await.hpp"
#include "base/repeat.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

struct FoundWork {
    std::vector<std::string> subjects;
};

// An idle broker runs this all the time, and a function would double its cost. Each order makes it
// use an index, because an empty table may be large. In the admin lane, one slow report would hold
// up every job.
const store::Query<FoundWork()> kFindWork{
    "work_probe",
    R"sql(
select array(
    select 'staging' where pg_relation_size('queen.log_staged') > 0
    union all
    select 'checks' where least((select at from queen.job_checks order by at limit 1),
                                (select due_at from queen.notices order by due_at limit 1)) <= queen._clock()
    union all
    (select 'limits' from queen.queues where max_pending > 0 order by tenant_id, name limit 1)
    union all
    (select 'peers' from queen.brokers offset 1 limit 1)
    union all
    (select 'switches' from queen.system_state
     where key in ('maintenance_mode', 'pop_maintenance_mode', 'timers_schedule_enabled',
                   'timers_fire_enabled', 'kv_enabled')
       and updated_at > queen._clock() - interval '5 s' limit 1)
    union all
    select task from queen.maintenance_leases
    where enabled and greatest(next_due_at, lease_until) <= queen._clock()))sql",
    {.lane = store::Lane::pop, .repeat = store::Repeat::once}};

} // namespace

Task<> WorkProbe::run(Nanoseconds interval, std::stop_token stop) {
    return repeat_until_stopped(ticker_, workers_, clock_,
                                {[this, interval] { return run_round(interval); },
                                 [this](const std::string&) { publish(std::nullopt); }, interval},
                                std::move(stop));
}

Task<SteadyTime> WorkProbe::run_round(Nanoseconds interval) {
    const SteadyTime start = clock_.now();
    auto found = co_await database_.run(kFindWork().owned_by("probe"));
    publish(found ? std::optional(std::move(found->subjects)) : std::nullopt);
    co_return start + interval;
}

Task<> WorkProbe::wait_for(std::string subject, std::stop_token stop, Nanoseconds timeout) {
    std::stop_source woken;
    const std::function<void()> wake = [woken]() mutable { woken.request_stop(); };
    const std::stop_callback on_work(next_signal(subject), wake);
    const std::stop_callback on_stop(std::move(stop), wake);
    co_await sleep_until(ticker_, workers_, clock_.now() + timeout, woken.get_token());
}

bool WorkProbe::may_have(const std::string& subject) const {
    const std::lock_guard lock(mutex_);
    return includes(subject);
}

std::stop_token WorkProbe::next_signal(const std::string& subject) {
    const std::lock_guard lock(mutex_);
    return signals_[subject].get_token();
}

void WorkProbe::publish(std::optional<std::vector<std::string>> subjects) {
    std::vector<std::stop_source> due;
    {
        const std::lock_guard lock(mutex_);
        subjects_ = std::move(subjects);
        for (auto& [subject, signal] : signals_) {
            if (includes(subject)) {
                due.push_back(std::exchange(signal, {}));
            }
        }
    }
    for (std::stop_source& signal : due) {
        signal.request_stop();
    }
}

bool WorkProbe::includes(const std::string& subject) const {
    return !subjects_ || std::ranges::find(*subjects_, subject) != subjects_->end();
}

} // namespace queen::broker
