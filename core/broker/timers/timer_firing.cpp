#include "broker/timers/timer_firing.hpp"

#include "base/await.hpp"
#include "broker/push/lost_race.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;
using plugin::TimerAnswer;
using plugin::TimerBatch;
using plugin::TimerCall;
using plugin::TimerOutcome;
using plugin::TimerResult;
using plugin::TimerShards;
using std::chrono::microseconds;
using std::chrono::milliseconds;

/// The backoff of timers that are released after a failed fire, so that their driver cannot spin.
constexpr milliseconds kBackoffAfterFailure{1'000};
// Guesses: the pause between attempts to requeue, and how many timers may wait for one.
constexpr milliseconds kRequeuePause{500};
constexpr std::size_t kMaxRetrying = 10'000;

struct DueRow {
    std::optional<microseconds> next_in; ///< nullopt if there are no timers
    std::uint64_t due;
    bool capped;
    microseconds late;
};
struct FiredSegment {
    Tenant tenant;
    Text queue, partition;
    std::int32_t count;
    Bytea hashes, blob;
};
struct MemberArguments {
    std::int32_t segment; ///< from 1
    Text key;
    Uuid token;
};
struct FiredRow {
    bool fired; ///< otherwise the segment is stale
    Uuid partition_id;
    std::int32_t top_priority;
};
struct FailedRow {
    std::uint64_t failed;
    // The timers without further attempts.
    std::vector<Uuid> tenants;
    std::vector<std::string> queues, keys;
    std::int64_t locked; ///< timers that are still claimed, because another statement locked them
};

constexpr QueryOptions kWrite{.lane = Lane::push};
const Query<DueRow(std::int64_t shards, std::int32_t cap)> kTimersDue{
    "timers_due",
    "select * from queen.log_timers_due_v1($1, $2)",
    {.lane = Lane::push, .repeat = Repeat::once}};
const Query<std::vector<ClaimedTimer>(std::int64_t shards, milliseconds lease, std::int32_t rows,
                                      std::int32_t rows_per_tenant, std::int64_t bytes,
                                      bool has_key)>
    kTimersClaim{"timers_claim",
                 // With a bare $6, PostgreSQL would plan every claim anew, to fold that constant.
                 "select c.*, (select $6) and not c.encrypted and "
                 "queen.is_encrypted_v1(c.tenant_id, c.queue) "
                 "from queen.log_timers_claim_v1($1, $2, $3, $4, $5) c",
                 kWrite};
const Query<std::vector<FiredRow>(std::vector<FiredSegment>, std::vector<MemberArguments>)> kFire{
    "timers_fire",
    "select status = 'fired', pid, coalesce(queen.log_top_priority_v1(pid, first_offset), 0) "
    "from queen.log_timers_fire_v1($1, $2, $3, $4, $5, $6, $7, $8, $9)",
    {.lane = Lane::push, .growth = Growth::data}};
const Query<FailedRow(std::vector<TimerClaim>, TimerFiring::Failure)> kFail{
    "timers_fail", "select * from queen.log_timers_fail_v1($1, $2, $3, $4, $5, $6, $7, $8)",
    kWrite};
const Query<std::uint64_t(std::vector<TimerKey>, std::int32_t max_attempts)> kDeadLetter{
    "timers_dead_letter", "select queen.log_timers_dlq_v1($1, $2, $3, $4)", kWrite};

std::int32_t to_integer(std::size_t value) {
    return static_cast<std::int32_t>(std::min<std::size_t>(value, INT32_MAX));
}

void append_claims(std::vector<TimerClaim>& claims, const PackedTimers& segment) {
    claims.insert(claims.end(), segment.claims.begin(), segment.claims.end());
}

bool worth_retrying(const Result<FailedRow>& result) {
    if (result) {
        return result->locked > 0;
    }
    const TimerOutcome outcome = timer_outcome(result.error());
    return outcome == TimerOutcome::transient || outcome == TimerOutcome::contended;
}

} // namespace

TimerOutcome timer_outcome(const Error& error) noexcept {
    if (lost_a_race(error) || error.sqlstate == "55P03") { // lock_not_available
        return TimerOutcome::contended;
    }
    constexpr Errc kTemporary[] = {Errc::unavailable, Errc::timeout, Errc::transient,
                                   Errc::overloaded, Errc::shutting_down};
    // 42883: a broker of another version has replaced the functions.
    if (std::ranges::contains(kTemporary, error.code) || error.sqlstate == "42883") {
        return TimerOutcome::transient;
    }
    if (error.sqlstate.starts_with("42")) {
        return TimerOutcome::config;
    }
    // Without a SQLSTATE the connection failed, unless an argument could not be sent.
    return error.sqlstate.empty() && error.code != Errc::invalid_argument ? TimerOutcome::transient
                                                                          : TimerOutcome::permanent;
}

bool TimerFiring::due(TimerCall call, TimerShards shards, std::uint32_t cap) {
    const bool accepted = begin_task();
    if (accepted) {
        spawn(serve(call, run_due(call, shards, cap)));
    }
    return accepted;
}

TimerFiring::Operation TimerFiring::run_due(TimerCall call, TimerShards shards, std::uint32_t cap) {
    QUEEN_TRY(const DueRow row, services_.database.run(kTimersDue(static_cast<std::int64_t>(shards),
                                                                  to_integer(cap))));
    TimerAnswer answer;
    answer.next_in = row.next_in ? Nanoseconds(*row.next_in) : Nanoseconds::max();
    services_.metrics.due = answer.due = row.due;
    services_.metrics.due_capped = answer.capped = row.capped;
    services_.metrics.oldest_late = answer.late = row.late;
    driver_->answered(call, answer);
    co_return {};
}

bool TimerFiring::claim(TimerCall call, TimerShards shards, Nanoseconds lease, std::uint32_t rows,
                        std::uint32_t rows_per_tenant) {
    const bool accepted = begin_task();
    if (accepted) {
        spawn(serve(call, run_claim(call, shards, lease, rows, rows_per_tenant)));
    }
    return accepted;
}

TimerFiring::Operation TimerFiring::run_claim(TimerCall call, TimerShards shards, Nanoseconds lease,
                                              std::uint32_t max_rows,
                                              std::uint32_t rows_per_tenant) {
    if (!services_.enabled()) {
        answer_failure(call, TimerOutcome::paused);
        co_return {};
    }
    const std::uint32_t limit = std::min(max_rows, row_limit_.load());
    const SteadyTime lease_end = services_.clock.now() + lease;
    QUEEN_TRY(auto rows,
              services_.database.run(kTimersClaim(static_cast<std::int64_t>(shards),
                                                  std::chrono::ceil<milliseconds>(lease),
                                                  to_integer(limit), to_integer(rows_per_tenant),
                                                  kBatchBytes, services_.cipher != nullptr)));
    const SteadyTime claimed_at = services_.clock.now();

    PackedClaim packed;
    try {
        packed = pack_claim(rows, kBatchBytes, services_.zstd_level, services_.cipher);
    } catch (const std::exception&) {
        std::vector<TimerClaim> claims;
        for (ClaimedTimer& row : rows) {
            claims.push_back({std::move(row.timer), row.token});
        }
        spawn(requeue(std::move(claims), kBackoffAfterFailure, lease_end));
        throw;
    }
    // The next claims ask for as many rows as fitted, and for twice as many whenever all fit.
    if (!packed.surplus.empty()) {
        row_limit_ = static_cast<std::uint32_t>(rows.size() - packed.surplus.size());
        spawn(requeue(std::move(packed.surplus), {}, lease_end));
    } else if (rows.size() >= limit && row_limit_ != UINT32_MAX) {
        row_limit_ = limit > UINT32_MAX / 2 ? UINT32_MAX : limit * 2;
    }

    const auto batch =
        std::make_shared<Batch>(Batch{claimed_at, lease_end, std::move(packed.segments)});
    batch->states.resize(batch->segments.size());
    std::vector<plugin::TimerSegment> segments;
    for (const PackedTimers& segment : batch->segments) {
        segments.push_back({segment.tenant, static_cast<std::uint32_t>(segment.claims.size()),
                            segment.attempts, segment.blob.size(), std::ranges::max(segment.late)});
    }
    TimerAnswer answer;
    if (const std::lock_guard lock(mutex_); !stopped_ && !segments.empty()) {
        answer.batch = ++last_batch_;
        answer.segments = segments;
        batches_.emplace(answer.batch, batch);
    }
    if (answer.batch == 0) {
        requeue_unfinished(*batch);
    }
    driver_->answered(call, answer);
    co_return {};
}

bool TimerFiring::fire(TimerCall call, TimerBatch id, std::span<const std::uint32_t> segments) {
    Indexes indexes(segments.begin(), segments.end());
    const BatchPtr batch = begin_task(id);
    if (batch) {
        spawn(serve(call, run_fire(call, *batch, std::move(indexes)), batch));
    }
    return batch != nullptr;
}

TimerFiring::Operation TimerFiring::run_fire(TimerCall call, Batch& batch, Indexes indexes) {
    if (!services_.enabled()) {
        answer_failure(call, TimerOutcome::paused);
        co_return {};
    }
    std::vector<FiredSegment> segments;
    std::vector<MemberArguments> members;
    for (const std::uint32_t index : indexes) {
        const PackedTimers& segment = batch.segments.at(index);
        if (!segment.error.empty()) {
            co_return queen::fail(Errc::invalid_argument, segment.error);
        }
        segments.push_back({segment.tenant, segment.queue, segment.partition,
                            to_integer(segment.claims.size()), segment.hashes, segment.blob});
        for (const TimerClaim& claim : segment.claims) {
            members.push_back({to_integer(segments.size()), claim.timer.key, claim.token});
        }
    }
    const auto rows = co_await services_.database.run(kFire(segments, members));
    if (!rows) {
        set_state(batch, indexes, State::fire_failed);
        co_return queen::fail(rows.error());
    }

    std::vector<TimerResult> results;
    std::map<std::pair<std::string_view, std::string_view>, std::vector<Arrival>> arrivals;
    for (std::size_t i = 0; i < indexes.size(); ++i) {
        const PackedTimers& segment = batch.segments[indexes[i]];
        const FiredRow& row = rows->at(i);
        results.push_back(row.fired ? TimerResult::fired : TimerResult::stale);
        (row.fired ? services_.metrics.fired : services_.metrics.stale).add(segment.claims.size());
        if (row.fired) {
            set_state(batch, std::span(indexes).subspan(i, 1), State::finished);
            arrivals[{segment.tenant, segment.queue}].push_back(
                {segment.partition, row.partition_id, segment.claims.size(), row.top_priority});
            services_.metrics.record_lag(segment.tenant, segment.late,
                                         services_.clock.now() - batch.claimed_at);
        }
    }
    // As with a push, the messages are announced before the caller learns of them.
    for (const auto& [queue, list] : arrivals) {
        services_.announcer.arrived(queue.first, queue.second, plugin::Origin::timer, list);
        std::uint64_t messages = 0;
        for (const Arrival& arrival : list) {
            messages += arrival.frames;
        }
        services_.activity.push.messages.add(messages);
        services_.activity.count(queue.first, queue.second, {.push_messages = messages});
    }
    TimerAnswer answer;
    answer.results = results;
    driver_->answered(call, answer);
    co_return {};
}

bool TimerFiring::fail(TimerCall call, TimerBatch id, std::span<const std::uint32_t> segments,
                       Nanoseconds backoff, std::string_view error, bool counted,
                       std::int32_t most) {
    Indexes indexes(segments.begin(), segments.end());
    Failure failure{std::chrono::ceil<milliseconds>(backoff), std::string(error), counted, most};
    const BatchPtr batch = begin_task(id);
    if (batch) {
        spawn(serve(call, run_fail(call, *batch, std::move(indexes), std::move(failure)), batch));
    }
    return batch != nullptr;
}

TimerFiring::Operation TimerFiring::run_fail(TimerCall call, Batch& batch, Indexes indexes,
                                             Failure failure) {
    std::vector<TimerClaim> claims;
    for (const std::uint32_t index : indexes) {
        append_claims(claims, batch.segments.at(index));
    }
    QUEEN_TRY(const FailedRow row, services_.database.run(kFail(claims, failure)));
    services_.metrics.poisoned.add(failure.counted ? row.failed : 0);
    if (row.locked == 0) {
        set_state(batch, indexes, State::finished);
    }
    for (std::size_t i = 0; i < row.keys.size(); ++i) {
        const std::lock_guard lock(mutex_);
        batch.exhausted.push_back({row.tenants.at(i), row.queues.at(i), row.keys[i]});
    }
    TimerAnswer answer;
    answer.rows = row.failed;
    answer.exhausted = row.keys.size();
    driver_->answered(call, answer);
    co_return {};
}

bool TimerFiring::dead_letter(TimerCall call, TimerBatch id, std::int32_t most) {
    const BatchPtr batch = begin_task(id);
    if (batch) {
        spawn(serve(call, run_dead_letter(call, *batch, most), batch));
    }
    return batch != nullptr;
}

TimerFiring::Operation TimerFiring::run_dead_letter(TimerCall call, Batch& batch,
                                                    std::int32_t max_attempts) {
    std::vector<TimerKey> timers;
    {
        const std::lock_guard lock(mutex_);
        timers.swap(batch.exhausted);
    }
    TimerAnswer answer;
    QUEEN_TRY(answer.rows, services_.database.run(kDeadLetter(timers, max_attempts)));
    services_.metrics.dead_letters.add(answer.rows);
    driver_->answered(call, answer);
    co_return {};
}

void TimerFiring::release(TimerBatch id) {
    std::unique_lock lock(mutex_);
    if (const auto entry = batches_.extract(id)) {
        ++tasks_;
        lock.unlock();
        end_task(entry.mapped().get());
    }
}

Task<> TimerFiring::stop() {
    std::vector<TimerBatch> held;
    {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
        for (const auto& entry : batches_) {
            held.push_back(entry.first);
        }
    }
    stop_.request_stop();
    for (const TimerBatch id : held) {
        release(id);
    }
    co_await suspend([this](Resume<void> resume) {
        drained_.emplace(std::move(resume));
        end_task();
    });
}

bool TimerFiring::begin_task() {
    const std::lock_guard lock(mutex_);
    tasks_ += stopped_ ? 0 : 1;
    return !stopped_;
}

/// @return null if the call is rejected
TimerFiring::BatchPtr TimerFiring::begin_task(TimerBatch id) {
    const std::lock_guard lock(mutex_);
    const auto found = batches_.find(id);
    if (stopped_ || found == batches_.end()) {
        return nullptr;
    }
    ++tasks_;
    ++found->second->users;
    return found->second;
}

/// Ends a task and its use of a batch. This object may be destroyed before the call returns.
void TimerFiring::end_task(Batch* batch) {
    std::unique_lock lock(mutex_);
    if (batch != nullptr && --batch->users == 0) {
        lock.unlock();
        requeue_unfinished(*batch);
        lock.lock();
    }
    const auto drained = --tasks_ == 0 ? std::move(drained_) : std::nullopt;
    lock.unlock();
    if (drained) {
        (*drained)();
    }
}

Task<> TimerFiring::serve(TimerCall call, Operation operation, BatchPtr batch) {
    Result<void> result;
    try {
        result = co_await operation;
    } catch (const std::exception& exception) { // the driver still waits for an answer
        result = queen::fail(Errc::transient, exception.what());
    }
    if (!result) {
        const Error& error = result.error();
        answer_failure(call, timer_outcome(error),
                       error.sqlstate.empty() ? error.message
                                              : error.message + " (" + error.sqlstate + ")");
    }
    end_task(batch.get());
}

void TimerFiring::answer_failure(TimerCall call, TimerOutcome outcome, std::string_view error) {
    if (outcome == TimerOutcome::permanent) {
        services_.metrics.permanent_failures.add();
    } else if (outcome == TimerOutcome::config) {
        services_.metrics.config_failures.add();
    } else if (outcome != TimerOutcome::paused) {
        services_.metrics.transient_failures.add();
    }
    TimerAnswer answer;
    answer.outcome = outcome;
    answer.error = error;
    driver_->answered(call, answer);
}

void TimerFiring::set_state(Batch& batch, std::span<const std::uint32_t> indexes, State state) {
    const std::lock_guard lock(mutex_);
    for (const std::uint32_t index : indexes) {
        batch.states[index] = state;
    }
}

/// The batch has no other user.
void TimerFiring::requeue_unfinished(const Batch& batch) {
    for (const State state : {State::claimed, State::fire_failed}) {
        std::vector<TimerClaim> claims;
        for (std::size_t i = 0; i < batch.segments.size(); ++i) {
            if (batch.states[i] == state) {
                append_claims(claims, batch.segments[i]);
            }
        }
        if (!claims.empty()) {
            spawn(requeue(std::move(claims),
                          state == State::claimed ? milliseconds{0} : kBackoffAfterFailure,
                          batch.lease_end));
        }
    }
}

/// Retries while a timer is locked or the database is unavailable, until the lease ends by itself.
/// Only a task in progress may start it.
Task<> TimerFiring::requeue(std::vector<TimerClaim> claims, milliseconds backoff,
                            SteadyTime lease_end) {
    {
        const std::lock_guard lock(mutex_);
        ++tasks_;
    }
    const Failure failure{backoff, "requeued", false, INT32_MAX};
    for (bool again = true; again;) {
        const auto result = co_await services_.database.run(kFail(claims, failure));
        const SteadyTime next = services_.clock.now() + kRequeuePause;
        if (!worth_retrying(result) || next >= lease_end || stop_.stop_requested()) {
            break;
        }
        again = (retrying_ += claims.size()) <= kMaxRetrying;
        if (again) { // a stop ends the pause, for one last attempt
            co_await sleep_until(services_.ticker, services_.workers, next, stop_.get_token());
        }
        retrying_ -= claims.size();
    }
    end_task();
}

} // namespace queen::broker
