#include "store/pool/executor.hpp"

#include "base/assert.hpp"
#include "base/resource_limits.hpp"

#include <Poco/Logger.h>
#include <pthread.h>

#include <algorithm>
#include <exception>
#include <string_view>
#include <utility>

namespace queen::store {
namespace {

using std::chrono::milliseconds;

constexpr std::array<std::string_view, kLanes> kLaneNames{"ack", "push", "pop", "admin"};
constexpr std::chrono::seconds kSaturationLogEvery{10}; // PL-7
constexpr std::chrono::hours kLongestSleep{1};          // keeps wait_for() far from overflow

Poco::Logger& logger() {
    return Poco::Logger::get("queen.executor");
}

std::size_t index_of(Lane lane) {
    return static_cast<std::size_t>(lane);
}

/// What the worker on this thread is doing. Set while it runs a task or a continuation.
struct Current {
    const Executor* owner = nullptr;
    bool took_on = false; ///< it will look for work itself when it is through
};
thread_local Current current;

class Duty {
public:
    explicit Duty(const Executor* owner) : before_(current) { current = {owner, false}; }
    ~Duty() { current = before_; }
    Duty(const Duty&) = delete;
    Duty& operator=(const Duty&) = delete;

private:
    const Current before_;
};

} // namespace

Executor::Executor(Options options, const SessionFactory& make, const Clock& clock)
    : options_(options), clock_(clock),
      cores_(options.spare_threads > 0 ? options.spare_threads : usable_cores()),
      sleepers_(options.sessions + cores_) {
    QUEEN_ASSERT(options_.sessions > 0, "an executor needs a session");
    slots_.resize(options_.sessions);
    for (Slot& slot : slots_) {
        slot.session = make();
        idle_.push_back(&slot);
    }
    for (std::size_t i = 0; i < options_.sessions + cores_; ++i) {
        threads_.emplace_back([this, i] {
            ::pthread_setname_np(::pthread_self(), "queen-worker");
            work(i);
        });
    }
    threads_.emplace_back([this] {
        ::pthread_setname_np(::pthread_self(), "queen-monitor");
        monitor();
    });
}

Executor::~Executor() {
    stop(milliseconds{0});
}

void Executor::post(std::function<void()> task) {
    std::unique_lock lock(mutex_);
    if (closed_) {
        logger().debug("task dropped reason=stopped");
        return;
    }
    tasks_.push_back(std::move(task));
    unlock_after_adding_work(lock);
}

void Executor::enqueue(std::unique_ptr<Job> job) {
    const SteadyTime now = clock_.now();
    std::unique_lock lock(mutex_);
    if (closed_) { // the workers have left
        lock.unlock();
        job->fail(Error{Errc::shutting_down, "the broker is shutting down", {}});
        finish(*job);
        return;
    }
    insert(std::move(job), now);
    unlock_after_adding_work(lock);
}

void Executor::insert(std::unique_ptr<Job> job, SteadyTime since, bool first) {
    LaneState& lane = lanes_[index_of(job->lane_)];
    Queue& queue = lane.flows[job->owner_].queue;
    ++lane.statistics.waiting;
    const SteadyTime deadline = job->deadline_;
    const auto place = queue.insert(first ? queue.begin() : queue.end(),
                                    Waiting{std::move(job), deadlines_.end(), since});
    if (deadline != SteadyTime::max()) {
        place->timer = deadlines_.emplace(deadline, place);
    }
    if (deadline < alarm_) {
        alarm_ = deadline;
        monitor_.notify_one();
    }
}

/// The usual task submits one statement and returns. Its own worker then runs that statement, which
/// saves two thread switches. So the first piece of work that a worker adds wakes no thread.
void Executor::unlock_after_adding_work(std::unique_lock<std::mutex>& lock) {
    if (current.owner == this && !std::exchange(current.took_on, true)) {
        lock.unlock();
    } else if (stopping_) {
        sleepers_.unlock_and_wake_one(lock);
    } else {
        unlock_and_share_work(lock);
    }
}

/// Every worker calls this when it starts something, so one waking thread is enough: it wakes the
/// next if work is left.
void Executor::unlock_and_share_work(std::unique_lock<std::mutex>& lock) {
    if (!sleepers_.waking() && has_work()) {
        if (busy_ - in_use() < cores_) {
            sleepers_.unlock_and_wake_one(lock);
            return;
        }
        if (!std::exchange(backlog_, true)) {
            monitor_.notify_one();
        }
    }
    lock.unlock();
}

/// Wakes a worker when a deadline passes or when queued work stands still.
void Executor::monitor() {
    std::unique_lock lock(mutex_);
    while (!closed_) {
        bool needed = false;
        if (backlog_) {
            const std::uint64_t before = dequeued_;
            monitor_.wait_for(lock, options_.stall, [this] { return closed_; });
            backlog_ = has_work();
            needed = backlog_ && dequeued_ == before;
        } else if (const SteadyTime now = clock_.now(); alarm_ > now) {
            const milliseconds longest = limit_.active ? options_.backoff_longest : kLongestSleep;
            monitor_.wait_for(lock, std::min<SteadyTime::duration>(alarm_ - now, longest));
        }
        if (const SteadyTime now = clock_.now(); alarm_ <= now) {
            const auto next = deadlines_.upper_bound(now);
            alarm_ = next == deadlines_.end() ? SteadyTime::max() : next->first;
            needed = needed || next != deadlines_.begin();
        }
        if (needed || limit_probe_due()) {
            sleepers_.unlock_and_wake_one(lock);
            lock.lock();
        }
    }
}

/// The scan passes only flows that are running, so it is no longer than the pool.
std::optional<Executor::Queue::iterator> Executor::next_in_turn(LaneState& lane,
                                                                bool running_flows_too) {
    auto flow = lane.flows.upper_bound(lane.last_owner);
    for (std::size_t i = 0; i < lane.flows.size(); ++i, ++flow) {
        if (flow == lane.flows.end()) {
            flow = lane.flows.begin();
        }
        auto& [queue, running] = flow->second;
        if (!queue.empty() && (running == 0 || running_flows_too)) {
            return queue.begin();
        }
    }
    return std::nullopt;
}

std::optional<Executor::Queue::iterator> Executor::entitled() {
    const auto runs_nothing = [](const LaneState& lane) { return lane.statistics.running == 0; };
    const auto rank = [&](const LaneState& lane) {
        return std::pair(!runs_nothing(lane), lane.last_served);
    };
    const auto reserved =
        static_cast<std::size_t>(std::count_if(lanes_.begin(), lanes_.end(), runs_nothing));
    const std::size_t free = usable();
    std::optional<Queue::iterator> next;
    const LaneState* best = nullptr;
    for (LaneState& lane : lanes_) {
        if (lane.statistics.waiting == 0 || free <= (runs_nothing(lane) ? 0 : reserved) ||
            (best != nullptr && rank(*best) <= rank(lane))) {
            continue;
        }
        if (const auto job = next_in_turn(lane, free > reserved + options_.spare_sessions)) {
            next = job;
            best = &lane;
        }
    }
    return next;
}

std::unique_ptr<Executor::Job> Executor::take(Queue::iterator waiting) {
    std::unique_ptr<Job> job = std::move(waiting->job);
    if (waiting->timer != deadlines_.end()) {
        deadlines_.erase(waiting->timer);
    }
    LaneState& lane = lanes_[index_of(job->lane_)];
    const auto flow = lane.flows.find(job->owner_);
    flow->second.queue.erase(waiting);
    drop_if_idle(lane, flow);
    --lane.statistics.waiting;
    ++dequeued_;
    return job;
}

void Executor::drop_if_idle(LaneState& lane, Flows::iterator flow) {
    if (flow->second.queue.empty() && flow->second.running == 0) {
        lane.flows.erase(flow);
    }
}

std::size_t Executor::live() const {
    return static_cast<std::size_t>(
        std::count_if(slots_.begin(), slots_.end(), [](const Slot& slot) { return slot.live; }));
}

bool Executor::limited() const {
    return limit_.active && live() > 0;
}

std::size_t Executor::usable() const {
    if (!limited()) {
        return idle_.size();
    }
    return static_cast<std::size_t>(
        std::count_if(idle_.begin(), idle_.end(), [](const Slot* slot) { return slot->open; }));
}

bool Executor::limit_probe_due() const {
    return limit_.active && !stopping_ && usable() < idle_.size() &&
           clock_.now() >= limit_.retry_at &&
           std::any_of(lanes_.begin(), lanes_.end(),
                       [](const LaneState& lane) { return lane.statistics.waiting > 0; });
}

/// No job depends on this attempt, because a full pooler takes seconds to fail it.
void Executor::probe_limit(std::unique_lock<std::mutex>& lock) {
    limit_.retry_at = SteadyTime::max();
    Slot& slot = check_out(idle_.begin());
    Result<void> connected;
    outside(lock, [&] { connected = slot.session->connect(); });
    limit_.active = false;
    note_connect(slot, connected);
    check_in(slot);
}

Executor::Slot& Executor::check_out(std::vector<Slot*>::iterator idle) {
    Slot& slot = **idle;
    idle_.erase(idle);
    slot.in_use = slot.live = true;
    return slot;
}

void Executor::check_in(Slot& slot) {
    slot.in_use = false;
    slot.live = slot.open = slot.session->open();
    idle_.insert(slot.open ? idle_.end() : idle_.begin(), &slot);
    if (idle_.size() == slots_.size()) {
        quiet_.notify_all();
    }
}

/// Runs `work` without the lock, and hands on what else there is to do before and after.
template <class Work>
void Executor::outside(std::unique_lock<std::mutex>& lock, Work&& work) {
    ++busy_;
    unlock_and_share_work(lock);
    work();
    lock.lock();
    --busy_;
}

void Executor::work(std::size_t thread) {
    std::unique_lock lock(mutex_);
    bool ran_task = false;
    for (;;) {
        if (!deadlines_.empty() && deadlines_.begin()->first <= clock_.now()) {
            auto job = take(deadlines_.begin()->second);
            ++lanes_[index_of(job->lane_)].statistics.expired;
            warn_saturated(*job);
            finish_unrun(lock, std::move(job), Error{Errc::unavailable, "pool", {}});
            continue;
        }
        if (limit_probe_due()) {
            probe_limit(lock);
            continue;
        }
        // A statement starts first, to keep the database busy, unless that would leave the tasks
        // without a thread. In that case tasks and statements alternate.
        if (const auto job = entitled();
            job && !stopping_ && (tasks_.empty() || !sleepers_.empty() || ran_task)) {
            ran_task = false;
            run_one(lock, *job);
            continue;
        }
        if (!tasks_.empty()) {
            ran_task = true;
            run_task(lock);
            continue;
        }
        if (stopping_) {
            const auto lane = std::find_if(lanes_.begin(), lanes_.end(), [](const LaneState& l) {
                return l.statistics.waiting > 0;
            });
            if (lane != lanes_.end()) {
                ++lane->statistics.refused;
                finish_unrun(lock, take(*next_in_turn(*lane, true)),
                             Error{Errc::shutting_down, "the broker is shutting down", {}});
                continue;
            }
            if (busy_ == 0) {
                closed_ = true;
                sleepers_.wake_all();
                monitor_.notify_one();
                return;
            }
        }
        sleepers_.wait(lock, thread);
    }
}

void Executor::run_task(std::unique_lock<std::mutex>& lock) {
    auto task = std::move(tasks_.front());
    tasks_.pop_front();
    ++dequeued_;
    outside(lock, [&] {
        const Duty duty(this);
        try {
            task();
        } catch (const std::exception& thrown) {
            logger().error("task failed error=\"" + std::string(thrown.what()) + "\"");
        }
        task = nullptr; // its captures are destroyed outside the lock
    });
}

void Executor::finish_unrun(std::unique_lock<std::mutex>& lock, std::unique_ptr<Job> job,
                            Error error) {
    outside(lock, [&] {
        job->fail(std::move(error));
        finish(*job);
        job.reset();
    });
}

void Executor::run_one(std::unique_lock<std::mutex>& lock, Queue::iterator waiting) {
    const std::size_t lane = index_of(waiting->job->lane_);
    LaneState& state = lanes_[lane];
    const auto flow = state.flows.find(waiting->job->owner_);
    ++flow->second.running;
    state.last_owner = flow->first;
    const SteadyTime since = waiting->since;
    const auto waited = clock_.now() - since;
    auto job = take(waiting);
    Slot& slot = check_out(std::prev(idle_.end()));
    ++state.statistics.running;
    state.last_served = ++grants_;
    bool finished = false;
    outside(lock, [&] { finished = run_job(*job, slot); });
    --state.statistics.running;
    --flow->second.running;
    drop_if_idle(state, flow);
    check_in(slot);
    if (!finished) {
        insert(std::move(job), since, true);
        return;
    }
    waits_[lane].observe(waited);
    outside(lock, [&] {
        finish(*job);
        job.reset();
    });
}

bool Executor::run_job(Job& job, Slot& slot) {
    LaneStatistics& statistics = lanes_[index_of(job.lane_)].statistics;
    auto ready = make_ready(slot);
    if (!ready) {
        job.fail(std::move(ready.error()));
        const std::lock_guard lock(mutex_);
        ++statistics.refused;
        return true;
    }
    if (!*ready) {
        return false;
    }
    call(job, *slot.session);
    bool repeated = false;
    if (job.error() != nullptr && job.repeat_ == Repeat::once && !slot.session->open() &&
        job.error()->code == Errc::transient && make_ready(slot).value_or(false)) {
        repeated = true;
        call(job, *slot.session);
    }
    const std::lock_guard lock(mutex_);
    ++statistics.done;
    repeats_ += repeated ? 1 : 0;
    if (const Error* error = job.error()) {
        ++statistics.failed;
        timeouts_ += error->code == Errc::timeout ? 1 : 0;
    } else if (limit_.active && !std::exchange(limit_.logged, true)) { // so it is not an outage
        logger().warning("the database accepts fewer connections than database.sessions; using "
                         "those that are open sessions=" +
                         std::to_string(slots_.size()) + " error=\"" + limit_.why + "\"");
    }
    return true;
}

void Executor::call(Job& job, Session& session) {
    try {
        job.run(session);
    } catch (const std::exception& thrown) {
        session.quarantine(); // it may have been left between a question and its answer
        logger().error("call failed error=\"" + std::string(thrown.what()) + "\"");
        job.fail(Error{Errc::internal, thrown.what(), {}});
    }
}

void Executor::finish(Job& job) {
    const Duty duty(this);
    try {
        job.finish();
    } catch (const std::exception& thrown) {
        logger().error("continuation failed error=\"" + std::string(thrown.what()) + "\"");
    }
}

Result<bool> Executor::make_ready(Slot& slot) {
    if (slot.session->check()) {
        return true;
    }
    bool probe = false; // this job is the one that tries for all
    {
        const std::lock_guard lock(mutex_);
        slot.live = false;
        if (limited()) {
            return false;
        }
        limit_.active = false;
        if (outage_.active) {
            if (outage_.probing || clock_.now() < outage_.retry_at) {
                return fail(Errc::unavailable, outage_.why);
            }
            probe = outage_.probing = true;
        }
        slot.live = true;
    }
    auto connected = slot.session->connect();
    const std::lock_guard lock(mutex_);
    if (probe) {
        outage_.probing = false;
    }
    note_connect(slot, connected);
    if (!connected && !limit_.active) {
        return fail(std::move(connected.error()));
    }
    return connected.has_value();
}

void Executor::note_connect(Slot& slot, const Result<void>& connected) {
    if (connected) {
        if (outage_.active) {
            logger().information("database connection restored");
        }
        outage_ = {};
        ++(slot.ever_open ? resets_ : connects_);
        slot.ever_open = true;
        return;
    }
    const SteadyTime now = clock_.now();
    slot.live = false;
    limit_.active = !outage_.active && live() > 0;
    if (limit_.active) {
        limit_.retry_at = now + options_.backoff_longest;
        limit_.why = connected.error().message;
        monitor_.notify_one();
        return;
    }
    if (!outage_.active) {
        outage_.backoff = options_.backoff_first;
        logger().error("cannot connect to the database error=\"" + connected.error().message +
                       "\"");
    } else if (now >= outage_.retry_at) { // sessions that failed side by side count once
        outage_.backoff = std::min(outage_.backoff * 2, options_.backoff_longest);
    }
    outage_.active = true;
    outage_.retry_at = now + outage_.backoff;
    outage_.why = connected.error().message;
}

void Executor::warn_saturated(const Job& job) {
    const SteadyTime now = clock_.now();
    if (saturation_logged_ != SteadyTime::min() && now - saturation_logged_ < kSaturationLogEvery) {
        return;
    }
    saturation_logged_ = now;
    std::string text = "timed out waiting for a database connection lane=";
    text += kLaneNames[index_of(job.lane_)];
    text += " sessions=" + std::to_string(slots_.size()) + " in_use=" + std::to_string(in_use());
    for (std::size_t i = 0; i < kLanes; ++i) {
        text += ' ';
        text += kLaneNames[i];
        text += "_waiting=" + std::to_string(lanes_[i].statistics.waiting);
    }
    logger().warning(text);
}

void Executor::stop(milliseconds grace) {
    const std::lock_guard only_one(stop_mutex_);
    {
        std::unique_lock lock(mutex_);
        stopping_ = true;
        sleepers_.wake_all();
        const auto quiet = [this] { return idle_.size() == slots_.size(); };
        if (!quiet_.wait_for(lock, grace, quiet)) {
            for (Slot& slot : slots_) {
                if (slot.in_use) {
                    slot.session->interrupt();
                }
            }
        }
    }
    for (std::thread& thread : threads_) {
        thread.join();
    }
    threads_.clear();
}

void Executor::wake() {
    const std::lock_guard lock(mutex_);
    sleepers_.wake_all();
}

Executor::Statistics Executor::statistics() const {
    const std::lock_guard lock(mutex_);
    Statistics out;
    for (std::size_t i = 0; i < kLanes; ++i) {
        out.lanes[i] = lanes_[i].statistics;
        out.lanes[i].waited = waits_[i].snapshot();
    }
    out.tasks_waiting = tasks_.size();
    out.sessions = slots_.size();
    out.in_use = in_use();
    for (const Slot& slot : slots_) {
        out.open += slot.open ? 1 : 0;
        out.broken += slot.ever_open && !slot.open ? 1 : 0;
    }
    out.timeouts = timeouts_;
    out.connects = connects_;
    out.resets = resets_;
    out.repeats = repeats_;
    out.outage = outage_.active;
    return out;
}

} // namespace queen::store
