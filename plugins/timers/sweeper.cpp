#include "sweeper.hpp"

#include <algorithm>
#include <map>
#include <utility>

namespace queen::timers {

using plugin::LogLevel;
using plugin::TimerAnswer;
using plugin::TimerCall;
using plugin::TimerHost;
using plugin::TimerOutcome;
using plugin::TimerResult;
using plugin::TimerShards;

namespace {

constexpr TimerShards kAllShards = ~TimerShards{0};

} // namespace

Sweeper::Sweeper(Options options, const Clock& clock, TimerHost& host, Log log)
    : options_(options), clock_(clock), host_(host), log_(std::move(log)),
      earliest_(SteadyTime::max().time_since_epoch().count()),
      lanes_(std::clamp<std::size_t>(options.parallelism, 1, 8)),
      random_(static_cast<std::minstd_rand::result_type>(options.seed)) {
    if (!options_.enabled) {
        log_(LogLevel::warning, "this broker fires no timers (enabled: false): they wait until "
                                "another broker does");
    }
}

// ---- calls from the host ----

void Sweeper::stop() {
    std::unique_lock lock(mutex_);
    stopped_ = true;
    if (caller_ != std::this_thread::get_id()) {
        called_.wait(lock, [this] { return !calling_; });
    }
}

void Sweeper::scheduled(SteadyTime earliest) {
    const auto when = earliest.time_since_epoch().count();
    auto known = earliest_.load();
    do {
        if (known <= when) {
            return;
        }
    } while (!earliest_.compare_exchange_weak(known, when));
    std::unique_lock lock(mutex_);
    const SteadyTime wake = std::max(earliest, not_before_);
    if (!options_.enabled || stopped_ || running_ || wake >= wake_) {
        return;
    }
    wake_ = wake;
    ++counts_.pulled;
    ask_for_tick();
    make_calls(lock);
}

SteadyTime Sweeper::tick(SteadyTime now) {
    std::unique_lock lock(mutex_);
    if (!options_.enabled || stopped_) {
        return SteadyTime::max();
    }
    try {
        if (running_ && (broken_ || now - heard_ >= kLostAfter)) {
            give_up();
            make_calls(lock);
        }
        if (!running_ && now >= wake_) {
            begin_cycle(now);
            make_calls(lock);
        }
    } catch (...) {
        broken_ = true;
        throw;
    }
    // A running cycle requests the next tick when it ends. This tick is a fallback, in case that
    // request comes before this call returns or the cycle never ends.
    return running_ ? now + options_.max_sleep : wake_;
}

void Sweeper::answered(TimerCall call, const TimerAnswer& answer) {
    std::unique_lock lock(mutex_);
    heard_ = clock_.now();
    try {
        take(call, answer);
        make_calls(lock);
    } catch (...) {
        broken_ = true;
        for (Lane& lane : lanes_) {
            if (answer.batch != 0 && lane.batch == answer.batch) {
                lane.batch = 0; // the host releases a batch if answered() throws
            }
        }
        throw;
    }
}

void Sweeper::take(TimerCall call, const TimerAnswer& answer) {
    if (call != 0 && call == probe_) {
        probe_ = 0;
        probed(answer);
        return;
    }
    const auto lane = std::find_if(lanes_.begin(), lanes_.end(), [call](const Lane& one) {
        return one.step != Step::over && one.call == call;
    });
    if (lane == lanes_.end()) {
        ++counts_.unknown_answers;
        if (answer.batch != 0) { // claimed by an abandoned cycle
            actions_.push_back({[batch = answer.batch](TimerHost& host) {
                host.release(batch);
                return true;
            }});
        }
        return;
    }
    lane->call = 0;
    switch (lane->step) {
    case Step::over:
        return;
    case Step::claiming:
        claimed(*lane, answer);
        return;
    case Step::firing:
        fired(*lane, answer);
        return;
    case Step::failing:
        failed(*lane, answer);
        return;
    case Step::filing:
        filed(*lane, answer);
        return;
    }
}

// ---- the cycle ----

void Sweeper::begin_cycle(SteadyTime now) {
    running_ = true;
    broken_ = false;
    heard_ = now;
    cycle_ = Cycle{};
    cycle_.began = now;
    cycle_.rows_left = options_.cycle_rows;
    // This must precede the probe, or a timer scheduled during the probe could be missed.
    const SteadyTime earliest{
        Nanoseconds(earliest_.exchange(SteadyTime::max().time_since_epoch().count()))};
    if (std::exchange(was_idle_, false) && earliest <= now) {
        cycle_.skipped_probe = true;
        cycle_.probed = now;
        cycle_.due = 1;
        start_lane();
    } else {
        probe();
    }
}

void Sweeper::probe() {
    cycle_.skipped_probe = false;
    probe_ = ask([cap = options_.due_cap](TimerHost& host, TimerCall call) {
        return host.due(call, kAllShards, cap);
    });
}

/// Abandons a cycle that timed out or threw. No timers are lost, because the host requeues the
/// unfired timers of a released batch.
void Sweeper::give_up() {
    ++counts_.given_up;
    say(LogLevel::warning, broken_ ? "a timer cycle failed; starting a new cycle"
                                   : "a call to the broker timed out; starting a new cycle");
    probe_ = 0;
    for (Lane& lane : lanes_) {
        if (lane.batch != 0) {
            release(lane);
        }
        lane = Lane{};
    }
    broken_ = false;
    end_cycle(End::transient);
}

void Sweeper::probed(const TimerAnswer& answer) {
    if (answer.outcome != TimerOutcome::ok) {
        count_failure(answer.outcome);
        complain(answer.outcome, "checking for due timers", answer.error);
        end_cycle(end_after(answer.outcome));
        return;
    }
    cycle_.probed = clock_.now();
    cycle_.next_in = answer.next_in;
    counts_.due = answer.due;
    counts_.due_capped = answer.capped;
    counts_.late = answer.late;
    cycle_.due = answer.capped ? UINT64_MAX : answer.due;
    if (answer.due == 0) {
        was_idle_ = true;
        end_cycle(End::nothing_due);
        return;
    }
    start_lane();
}

/// Starts an idle lane, if there is one. Every claim covers all shards, which keeps timers in due
/// order. Simultaneous claims would compete for the same rows, so each claim starts the next lane.
void Sweeper::start_lane() {
    const auto idle = std::find_if(lanes_.begin(), lanes_.end(),
                                   [](const Lane& lane) { return lane.step == Step::over; });
    if (idle != lanes_.end()) {
        ++cycle_.lanes;
        *idle = Lane{};
        claim(*idle);
    }
}

bool Sweeper::half_a_lease_since(SteadyTime start) const {
    return clock_.now() - start >= options_.lease / 2;
}

void Sweeper::claim(Lane& lane) {
    const bool all_claimed = cycle_.claimed >= cycle_.due;
    const std::uint32_t rows = std::min(options_.batch, cycle_.rows_left);
    if (all_claimed || rows == 0 || cycle_.cut || stopped_ || half_a_lease_since(cycle_.probed)) {
        end_lane(lane);
        return;
    }
    cycle_.rows_left -= rows;
    lane.step = Step::claiming;
    lane.asked = rows;
    lane.claimed_at = clock_.now();
    // Each tenant gets an equal share of the batch, but at least `tenant_rows`.
    const std::uint32_t share = cycle_.tenants == 0 ? 0 : options_.batch / cycle_.tenants;
    lane.call = ask([lease = options_.lease, rows, each = std::max(options_.tenant_rows, share)](
                        TimerHost& host, TimerCall call) {
        return host.claim(call, kAllShards, lease, rows, each);
    });
}

void Sweeper::claimed(Lane& lane, const TimerAnswer& answer) {
    if (answer.outcome != TimerOutcome::ok) {
        cycle_.rows_left += lane.asked;
        count_failure(answer.outcome);
        complain(answer.outcome, "claiming", answer.error);
        cut_cycle(end_after(answer.outcome));
        end_lane(lane);
        return;
    }
    if (answer.batch == 0) { // other brokers hold the due timers, or none is left
        cycle_.rows_left += lane.asked;
        end_lane(lane);
        return;
    }
    lane.batch = answer.batch;
    lane.segments.clear();
    lane.got_on = false;
    lane.locks.clear();
    std::map<std::string_view, std::size_t> tenants;
    std::uint32_t rows = 0;
    for (const auto& segment : answer.segments) {
        const auto tenant = tenants.try_emplace(segment.tenant, tenants.size()).first->second;
        lane.segments.push_back({tenant, segment.rows, segment.attempts, segment.bytes});
        rows += segment.rows;
    }
    // A batch counts as at least one row, so the cycle ends whatever the host reports.
    cycle_.rows_left += lane.asked - std::clamp(rows, 1U, lane.asked);
    cycle_.claimed += rows;
    cycle_.tenants = static_cast<std::uint32_t>(tenants.size());
    counts_.rows += rows;
    start_lane();
    group(lane);
    fire_next(lane);
}

/// Splits the batch, in order, into transactions of up to `fire_bytes`. A segment of zero bytes
/// could not be packed and is fired alone, because it would make the others fail. Without
/// `isolate`, tenants never share a transaction, so that one tenant's failure cannot affect
/// another.
void Sweeper::group(Lane& lane) {
    lane.groups.clear();
    std::uint64_t bytes = 0;
    std::size_t tenant = 0;
    bool open = false;
    for (std::uint32_t i = 0; i < lane.segments.size(); ++i) {
        const std::uint64_t size = lane.segments[i].bytes;
        if (size == 0) {
            lane.groups.push_back({i});
            open = false;
            continue;
        }
        const bool foreign = !options_.isolate && lane.segments[i].tenant != tenant;
        if (!open || foreign || bytes + size > options_.fire_bytes) {
            lane.groups.emplace_back();
            bytes = 0;
            tenant = lane.segments[i].tenant;
            open = true;
        }
        lane.groups.back().push_back(i);
        bytes += size;
    }
}

void Sweeper::fire_next(Lane& lane) {
    if (lane.groups.empty()) {
        release(lane);
        claim(lane);
        return;
    }
    if (stopped_) {
        release(lane); // the host requeues the unfired timers
        end_lane(lane);
        return;
    }
    if (cycle_.cut) {
        hand_back(lane, Nanoseconds{0}, "requeued: the cycle ended early");
        return;
    }
    // The time limit applies only once the batch has made progress. Otherwise a slow claim or a
    // lock could get the same batch requeued forever.
    if (lane.got_on && half_a_lease_since(lane.claimed_at)) {
        hand_back(lane, Nanoseconds{0}, "requeued: half of the lease elapsed");
        return;
    }
    lane.firing = std::move(lane.groups.front());
    lane.groups.pop_front();
    lane.step = Step::firing;
    lane.call = ask([batch = lane.batch, segments = lane.firing](TimerHost& host, TimerCall call) {
        return host.fire(call, batch, segments);
    });
}

void Sweeper::fired(Lane& lane, const TimerAnswer& answer) {
    count_failure(answer.outcome);
    switch (answer.outcome) {
    case TimerOutcome::ok:
        count_results(lane, answer);
        lane.got_on = true;
        lane.firing.clear();
        fire_next(lane);
        return;
    case TimerOutcome::transient:
        complain(answer.outcome, "firing", answer.error);
        cut_cycle(End::transient);
        lane.groups.push_front(std::move(lane.firing));
        hand_back(lane, options_.transient_backoff, answer.error);
        return;
    case TimerOutcome::paused:
        cut_cycle(End::paused);
        lane.groups.push_front(std::move(lane.firing));
        hand_back(lane, Nanoseconds{0}, "requeued: timer firing is disabled");
        return;
    case TimerOutcome::contended:
    case TimerOutcome::permanent:
    case TimerOutcome::config:
        break;
    }
    if (isolate(lane)) {
        return;
    }
    lane.got_on = true;
    complain(answer.outcome, "firing", answer.error);
    std::int32_t attempts = 0;
    std::uint32_t rows = 0;
    for (const std::uint32_t segment : lane.firing) {
        attempts = std::max(attempts, lane.segments[segment].attempts);
        rows += lane.segments[segment].rows;
    }
    const bool counted = answer.outcome != TimerOutcome::contended;
    if (!counted) {
        rows += give_up_on_tenant(lane);
    }
    (counted ? counts_.poisoned : counts_.handed_back) += rows;
    fail(lane, std::exchange(lane.firing, {}),
         counted ? backoff_after(attempts) : options_.transient_backoff, answer.error, counted);
}

/// Counts a lock conflict for the tenant. From kMostLocks on, adds its remaining segments to
/// `firing`, so that they are requeued untried: each attempt would delay the other tenants by a
/// lock timeout. @return the number of timers added
std::uint32_t Sweeper::give_up_on_tenant(Lane& lane) {
    const std::size_t tenant = lane.segments[lane.firing.front()].tenant;
    if (++lane.locks[tenant] < kMostLocks) {
        return 0;
    }
    std::uint32_t rows = 0;
    for (Segments& group : lane.groups) {
        const auto others =
            std::stable_partition(group.begin(), group.end(), [&](std::uint32_t segment) {
                return lane.segments[segment].tenant != tenant;
            });
        for (auto its = others; its != group.end(); ++its) {
            rows += lane.segments[*its].rows;
            lane.firing.push_back(*its);
        }
        group.erase(others, group.end());
    }
    std::erase_if(lane.groups, [](const Segments& group) { return group.empty(); });
    return rows;
}

void Sweeper::count_results(const Lane& lane, const TimerAnswer& answer) {
    for (std::size_t i = 0; i < std::min(answer.results.size(), lane.firing.size()); ++i) {
        const std::uint32_t rows = lane.segments[lane.firing[i]].rows;
        switch (answer.results[i]) {
        case TimerResult::fired:
            counts_.fired += rows;
            break;
        case TimerResult::duplicate:
            counts_.duplicate += rows;
            break;
        case TimerResult::stale:
            counts_.stale += rows;
            break;
        }
    }
}

/// Retries the segments of a failed transaction one at a time.
/// @return false if there was only one segment, or `isolate` is off
bool Sweeper::isolate(Lane& lane) {
    if (lane.firing.size() < 2 || !options_.isolate) {
        return false;
    }
    ++counts_.isolations;
    for (auto segment = lane.firing.rbegin(); segment != lane.firing.rend(); ++segment) {
        lane.groups.push_front({*segment});
    }
    lane.firing.clear();
    fire_next(lane);
    return true;
}

void Sweeper::hand_back(Lane& lane, Nanoseconds backoff, std::string_view why) {
    Segments left;
    for (const Segments& group : std::exchange(lane.groups, {})) {
        left.insert(left.end(), group.begin(), group.end());
    }
    for (const std::uint32_t segment : left) {
        counts_.handed_back += lane.segments[segment].rows;
    }
    fail(lane, std::move(left), backoff, why, false);
}

void Sweeper::fail(Lane& lane, Segments segments, Nanoseconds backoff, std::string_view why,
                   bool counted) {
    lane.step = Step::failing;
    lane.call =
        ask([batch = lane.batch, segments = std::move(segments), backoff, why = std::string(why),
             counted, most = options_.attempts](TimerHost& host, TimerCall call) {
            return host.fail(call, batch, segments, backoff, why, counted, most);
        });
}

void Sweeper::failed(Lane& lane, const TimerAnswer& answer) {
    if (answer.outcome != TimerOutcome::ok) { // the host retries when the batch is released
        count_failure(answer.outcome);
        complain(answer.outcome, "requeuing timers", answer.error);
        if (answer.outcome == TimerOutcome::transient) {
            cut_cycle(End::transient);
            release(lane);
            end_lane(lane);
            return;
        }
        fire_next(lane);
        return;
    }
    if (answer.exhausted > 0) {
        lane.step = Step::filing;
        lane.call =
            ask([batch = lane.batch, most = options_.attempts](TimerHost& host, TimerCall call) {
                return host.dead_letter(call, batch, most);
            });
        return;
    }
    fire_next(lane);
}

/// If storing the dead letters fails, the timers are claimed again after their backoff. They then
/// fail again and are stored at that point.
void Sweeper::filed(Lane& lane, const TimerAnswer& answer) {
    if (answer.outcome == TimerOutcome::ok) {
        counts_.dead_letters += answer.rows;
    } else {
        count_failure(answer.outcome);
        complain(answer.outcome, "storing dead letters", answer.error);
        if (answer.outcome == TimerOutcome::transient) {
            cut_cycle(End::transient);
        }
    }
    fire_next(lane);
}

void Sweeper::release(Lane& lane) {
    actions_.push_back({[batch = std::exchange(lane.batch, 0)](TimerHost& host) {
        host.release(batch);
        return true;
    }});
    lane.segments.clear();
    lane.groups.clear();
    lane.firing.clear();
}

void Sweeper::end_lane(Lane& lane) {
    lane.step = Step::over;
    lane.call = 0;
    if (--cycle_.lanes > 0) {
        return;
    }
    if (cycle_.cut) {
        end_cycle(cycle_.end);
    } else if (cycle_.skipped_probe && cycle_.claimed == 0) {
        probe(); // no timer was due after all, so the time of the next one is still unknown
    } else {
        end_cycle(cycle_.claimed > 0 ? End::worked : End::nothing_claimed);
    }
}

// ---- calls to the host ----

TimerCall Sweeper::ask(std::function<bool(TimerHost&, TimerCall)> call) {
    const TimerCall id = ++last_call_;
    actions_.push_back(
        {[call = std::move(call), id](TimerHost& host) { return call(host, id); }, id});
    return id;
}

void Sweeper::ask_for_tick() {
    actions_.push_back({[wake = wake_](TimerHost& host) {
        host.tick_at(wake);
        return true;
    }});
}

void Sweeper::make_calls(std::unique_lock<std::mutex>& lock) {
    if (calling_) {
        return; // the call of make_calls() that is in progress will run our actions too
    }
    calling_ = true;
    caller_ = std::this_thread::get_id();
    try {
        while (!actions_.empty()) {
            const Action action = std::move(actions_.front());
            actions_.pop_front();
            bool taken = false;
            if (action.call == 0 || !stopped_) {
                lock.unlock();
                taken = action.run(host_);
                lock.lock();
            }
            if (!taken) {
                refused(action.call);
            }
        }
    } catch (...) { // thrown by the host
        if (!lock.owns_lock()) {
            lock.lock();
        }
        calls_made();
        throw;
    }
    calls_made();
}

void Sweeper::calls_made() {
    calling_ = false;
    caller_ = {};
    called_.notify_all();
}

/// The host rejected a call because the broker is stopping, so no result will arrive.
void Sweeper::refused(TimerCall call) {
    if (call == probe_) {
        probe_ = 0;
        end_cycle(End::stopping);
        return;
    }
    for (Lane& lane : lanes_) {
        if (lane.step != Step::over && lane.call == call) {
            cut_cycle(End::stopping);
            if (lane.batch != 0) {
                release(lane);
            }
            end_lane(lane);
            return;
        }
    }
}

} // namespace queen::timers
