#include "store/pool/executor.hpp"

#include "base/assert.hpp"
#include "base/resource_limits.hpp"
#include "store/loggers.hpp"

#include <exception>
#include <string_view>
#include <utility>

namespace queen::store {
namespace {

constexpr std::array<std::string_view, kLanes> kLaneNames{"ack", "push", "pop", "admin"};
constexpr std::chrono::seconds kSaturationWarningInterval{10};

void log_exception(std::string_view what, const std::exception& exception) {
    executor_logger().error(std::string(what) + " failed error=\"" + exception.what() + "\"");
}

Error shutting_down() {
    return {Errc::shutting_down, "the broker is shutting down", {}};
}

Executor::Options with_defaults(Executor::Options options) {
    QUEEN_ASSERT(options.sessions > 0, "an executor needs a session");
    options.spare_threads = options.spare_threads > 0 ? options.spare_threads : usable_cores();
    return options;
}

Result<Rows> run_guarded(const Job& job, Session& session) {
    try {
        return job.call(session);
    } catch (const std::exception& exception) {
        session.quarantine(); // it may have unread results
        log_exception("call", exception);
        return fail(Errc::internal, exception.what());
    }
}

} // namespace

Executor::Executor(Options options, const SessionFactory& make, const Clock& clock)
    : options_(with_defaults(options)), clock_(clock), jobs_(options_.spare_sessions),
      pool_(options_.sessions, make), backoff_(options_.backoff_first, options_.backoff_longest),
      threads_(*this, mutex_, clock, options_.sessions + options_.spare_threads,
               options_.spare_threads, options_.stall) {
    threads_.start();
}

Executor::~Executor() {
    stop(std::chrono::milliseconds{0});
}

void Executor::post(std::function<void()> task) {
    Lock lock(mutex_);
    if (threads_.exited()) {
        executor_logger().debug("task dropped reason=stopped");
        return;
    }
    tasks_.push_back(std::move(task));
    threads_.unlock_after_adding_work(lock);
}

void Executor::submit(Flow flow, SteadyTime deadline, std::function<Result<Rows>(Session&)> call,
                      std::function<void(Result<Rows>)> done, Repeat repeat) {
    auto job = std::make_unique<Job>(
        Job{std::move(flow), clock_.now(), deadline, repeat, std::move(call), std::move(done)});
    Lock lock(mutex_);
    if (threads_.exited()) {
        lock.unlock();
        finish(std::move(job), fail(shutting_down()));
        return;
    }
    jobs_.push_back(std::move(job));
    threads_.check_at(deadline);
    threads_.unlock_after_adding_work(lock);
}

bool Executor::run_next(Lock& lock, bool& ran_task) {
    if (auto job = jobs_.has_deadlines() ? jobs_.take_expired(clock_.now()) : nullptr) {
        ++counts_.lanes[index_of(job->flow.lane)].expired;
        warn_saturated(job->flow.lane);
        reject(lock, std::move(job), {Errc::unavailable, "pool", {}});
        return true;
    }
    if (limit_probe_due()) {
        probe_limit(lock);
        return true;
    }
    // A statement starts first, to keep the database busy, unless that would leave the tasks
    // without a thread. In that case tasks and statements alternate.
    if (!threads_.draining() && (tasks_.empty() || threads_.any_asleep() || ran_task)) {
        if (auto job = jobs_.start(usable())) {
            ran_task = false;
            run_job(lock, std::move(job));
            return true;
        }
    }
    if (!tasks_.empty()) {
        ran_task = true;
        run_task(lock);
        return true;
    }
    if (auto job = threads_.draining() ? jobs_.take_any() : nullptr) {
        ++counts_.lanes[index_of(job->flow.lane)].refused;
        reject(lock, std::move(job), shutting_down());
        return true;
    }
    return false;
}

bool Executor::has_due_work(SteadyTime now) const {
    return jobs_.has_expired(now) || limit_probe_due();
}

SteadyTime Executor::next_check(SteadyTime now) const {
    return std::min(jobs_.first_deadline_after(now), backoff_.next_limit_probe(now));
}

void Executor::run_task(Lock& lock) {
    auto task = std::move(tasks_.front());
    tasks_.pop_front();
    ++dequeued_;
    threads_.unlocked(lock, [&] {
        const WorkerThreads::Duty duty(threads_);
        try {
            task();
        } catch (const std::exception& exception) {
            log_exception("task", exception);
        }
        task = nullptr; // its captures are destroyed outside the lock
    });
}

void Executor::run_job(Lock& lock, std::unique_ptr<Job> job) {
    ++dequeued_;
    const auto waited = clock_.now() - job->submitted;
    Connection& connection = pool_.check_out(job->flow.lane);
    std::optional<Result<Rows>> result;
    threads_.unlocked(lock, [&] { result = execute(*job, connection); });
    jobs_.finished(job->flow);
    check_in(connection);
    if (!result) {
        threads_.check_at(job->deadline);
        jobs_.push_front(std::move(job));
        return;
    }
    waits_[index_of(job->flow.lane)].observe(waited);
    threads_.unlocked(lock, [&] { finish(std::move(job), std::move(*result)); });
}

void Executor::reject(Lock& lock, std::unique_ptr<Job> job, Error error) {
    ++dequeued_;
    threads_.unlocked(lock, [&] { finish(std::move(job), fail(std::move(error))); });
}

/// @return nullopt if the job should wait for another connection
std::optional<Result<Rows>> Executor::execute(const Job& job, Connection& connection) {
    LaneStatistics& lane = counts_.lanes[index_of(job.flow.lane)];
    auto ready = make_ready(connection);
    if (!ready) {
        const std::lock_guard lock(mutex_);
        ++lane.refused;
        return Result<Rows>(fail(std::move(ready.error())));
    }
    if (!*ready) {
        return std::nullopt;
    }
    Result<Rows> result = run_guarded(job, *connection.session);
    const bool repeat = !result && job.repeat == Repeat::once && !connection.session->open() &&
                        result.error().code == Errc::transient &&
                        make_ready(connection).value_or(false);
    if (repeat) {
        result = run_guarded(job, *connection.session);
    }
    const std::lock_guard lock(mutex_);
    ++lane.done;
    counts_.repeats += repeat ? 1 : 0;
    if (result) {
        backoff_.statement_succeeded(pool_.size());
    } else {
        ++lane.failed;
        counts_.timeouts += result.error().code == Errc::timeout ? 1 : 0;
    }
    return result;
}

void Executor::finish(std::unique_ptr<Job> job, Result<Rows> result) {
    const WorkerThreads::Duty duty(threads_);
    try {
        job->call = nullptr; // frees its arguments before the continuation runs
        job->done(std::move(result));
    } catch (const std::exception& exception) {
        log_exception("continuation", exception);
    }
}

/// Connects if necessary. @return false if the job should wait for another connection
Result<bool> Executor::make_ready(Connection& connection) {
    if (connection.session->check()) {
        return true;
    }
    Lock lock(mutex_);
    connection.live = false;
    if (limited()) {
        return false;
    }
    const auto attempt = backoff_.begin_attempt(clock_.now());
    if (!attempt) {
        return fail(attempt.error());
    }
    connection.live = true;
    lock.unlock();
    auto connected = connection.session->connect();
    lock.lock();
    end_attempt(*attempt, connection, connected);
    if (!connected && !backoff_.limited()) {
        return fail(std::move(connected.error()));
    }
    return connected.has_value();
}

bool Executor::limit_probe_due() const {
    return backoff_.limited() && !threads_.draining() && usable() < pool_.idle() &&
           backoff_.limit_probe_due(clock_.now()) && !jobs_.empty();
}

/// No job depends on this attempt, because a full pooler takes seconds to fail it.
void Executor::probe_limit(Lock& lock) {
    const auto attempt = backoff_.begin_limit_probe();
    Connection& connection = pool_.check_out_closed();
    Result<void> connected;
    threads_.unlocked(lock, [&] { connected = connection.session->connect(); });
    end_attempt(attempt, connection, connected);
    check_in(connection);
}

void Executor::end_attempt(ConnectBackoff::Attempt attempt, Connection& connection,
                           const Result<void>& connected) {
    const SteadyTime now = clock_.now();
    if (connected) {
        ++(std::exchange(connection.ever_open, true) ? counts_.resets : counts_.connects);
    } else {
        connection.live = false;
    }
    backoff_.end_attempt(attempt, connected, pool_.any_live(), now);
    threads_.check_at(backoff_.next_limit_probe(now));
}

void Executor::check_in(Connection& connection) {
    connection.used_at = clock_.now();
    pool_.check_in(connection);
    pool_.close_one_unused_since(connection.used_at - options_.idle_timeout);
    if (pool_.in_use() == 0) {
        all_idle_.notify_all();
    }
}

void Executor::warn_saturated(Lane lane) {
    const SteadyTime now = clock_.now();
    if (now < next_saturation_warning_) {
        return;
    }
    next_saturation_warning_ = now + kSaturationWarningInterval;
    std::string text = "timed out waiting for a database connection lane=";
    text += kLaneNames[index_of(lane)];
    text += " sessions=" + std::to_string(pool_.size());
    text += " in_use=" + std::to_string(pool_.in_use());
    for (std::size_t i = 0; i < kLanes; ++i) {
        text += ' ';
        text += kLaneNames[i];
        text += "_waiting=" + std::to_string(jobs_.waiting(i));
    }
    executor_logger().warning(text);
}

void Executor::stop(std::chrono::milliseconds grace) {
    const std::lock_guard only_one(stop_mutex_);
    {
        Lock lock(mutex_);
        threads_.drain();
        if (!all_idle_.wait_for(lock, grace, [this] { return pool_.in_use() == 0; })) {
            pool_.interrupt();
        }
    }
    threads_.join();
}

void Executor::retire_connections() {
    const std::lock_guard lock(mutex_);
    pool_.retire_all();
    threads_.wake_all(); // at a connection limit, a waiting job may now connect
}

void Executor::wake() {
    const std::lock_guard lock(mutex_);
    threads_.wake_all();
}

std::uint64_t Executor::wait_until_idle() {
    Lock lock(mutex_);
    threads_.wait_until_idle(lock);
    return dequeued_;
}

Executor::Statistics Executor::statistics() const {
    const std::lock_guard lock(mutex_);
    Statistics all = counts_;
    for (std::size_t i = 0; i < kLanes; ++i) {
        all.lanes[i].waiting = jobs_.waiting(i);
        all.lanes[i].running = jobs_.running(i);
        all.lanes[i].waited = waits_[i].snapshot();
    }
    all.tasks_waiting = tasks_.size();
    all.sessions = pool_.size();
    all.in_use = pool_.in_use();
    all.open = pool_.open();
    all.broken = pool_.broken();
    all.outage = backoff_.outage();
    return all;
}

} // namespace queen::store
