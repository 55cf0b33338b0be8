// queen/plugin/testing.hpp - test doubles for plugin classes: a manual clock, a name collector and
// a recording host for each plugin kind. Tests need no shared library or broker, and wait only for
// mesh threads.
#pragma once
#include <queen/plugin/candidates.hpp>
#include <queen/plugin/mesh.hpp>
#include <queen/plugin/timers.hpp>

#include <algorithm>
#include <atomic>
#include <chrono>
#include <condition_variable>
#include <cstddef>
#include <functional>
#include <future>
#include <mutex>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <string_view>
#include <thread>
#include <utility>
#include <vector>

namespace queen::plugin {

/// @thread any
class ManualClock final : public Clock {
public:
    SteadyTime now() const noexcept override {
        return SteadyTime(Nanoseconds(now_.load(std::memory_order_relaxed)));
    }
    void advance(Nanoseconds by) noexcept { now_.fetch_add(by.count(), std::memory_order_relaxed); }

private:
    std::atomic<std::int64_t> now_{1'000'000'000}; // not zero, which would hide unset times
};

/// Collects at most `limit` distinct names, as the host does.
class NameList final : public Names {
public:
    struct Entry {
        std::string partition;
        std::uint64_t token;
    };
    explicit NameList(std::size_t limit) : limit_(limit) {}
    bool add(std::string_view partition, std::uint64_t token) override {
        if (entries_.size() >= limit_) {
            ++refused_;
            return false;
        }
        if (!seen_.emplace(partition).second) {
            ++refused_;
            return true;
        }
        entries_.push_back({std::string(partition), token});
        return entries_.size() < limit_;
    }
    const std::vector<Entry>& entries() const noexcept { return entries_; }
    std::vector<std::string> partitions() const {
        std::vector<std::string> out;
        for (const Entry& entry : entries_) {
            out.push_back(entry.partition);
        }
        return out;
    }
    std::size_t refused() const noexcept { return refused_; } ///< repeats and names over the limit

private:
    std::size_t limit_;
    std::size_t refused_ = 0;
    std::vector<Entry> entries_;
    std::set<std::string, std::less<>> seen_;
};

/// Records the host calls of a candidate source. @thread any
class RecordingHost final : public CandidateHost {
public:
    struct Wake {
        std::string queue_key, group;
        std::uint64_t ready;
    };
    struct Reseed {
        std::string queue_key, group;
        Ticket ticket;
        Nanoseconds window;
    };
    void wake(const Queue& queue, std::string_view group, std::uint64_t ready) override {
        const std::lock_guard lock(mutex_);
        wakes_.push_back({std::string(queue.key), std::string(group), ready});
    }
    void reseed(const Scope& scope, Ticket ticket, Nanoseconds window) override {
        const std::lock_guard lock(mutex_);
        reseeds_.push_back(
            {std::string(scope.queue.key), std::string(scope.group), ticket, window});
    }
    void tick_at(SteadyTime when) override {
        const std::lock_guard lock(mutex_);
        ticks_.push_back(when);
    }
    void wake_consumer(const Scope&, std::string_view consumer) override {
        const std::lock_guard lock(mutex_);
        woken_consumers_.emplace_back(consumer);
    }
    double cluster_share(const Scope&, std::string_view, double demand) override {
        cluster_demand_ = demand;
        return cluster_share_;
    }
    void set_cluster_share(double share) { cluster_share_ = share; }
    double cluster_demand() const { return cluster_demand_; } ///< the latest
    std::vector<std::string> woken_consumers() const {
        const std::lock_guard lock(mutex_);
        return woken_consumers_;
    }
    std::vector<Wake> wakes() const {
        const std::lock_guard lock(mutex_);
        return wakes_;
    }
    std::vector<Reseed> reseeds() const {
        const std::lock_guard lock(mutex_);
        return reseeds_;
    }
    std::vector<SteadyTime> ticks() const {
        const std::lock_guard lock(mutex_);
        return ticks_;
    }

private:
    mutable std::mutex mutex_;
    std::vector<Wake> wakes_;
    std::vector<std::string> woken_consumers_;
    std::atomic<double> cluster_share_{1}, cluster_demand_{0};
    std::vector<Reseed> reseeds_;
    std::vector<SteadyTime> ticks_;
};

/// Timeout for waiting on other threads, generous enough for any machine.
inline constexpr std::chrono::seconds kPatience{20};

/// Polls until the condition is true. @return false on timeout
inline bool eventually(const std::function<bool()>& holds) {
    std::promise<void> give_up;
    auto asked = std::async(std::launch::async, [&holds, given_up = give_up.get_future()] {
        constexpr std::chrono::milliseconds kPause{1};
        while (!holds() && given_up.wait_for(kPause) == std::future_status::timeout) {
        }
    });
    const bool held = asked.wait_for(kPatience) == std::future_status::ready;
    give_up.set_value();
    return held;
}

/// A hint that owns its strings.
struct OwnedHint {
    HintKind kind = HintKind::stored;
    bool enabled = false;
    std::string tenant, queue, partition, group, subject;

    OwnedHint() = default;
    explicit OwnedHint(const Hint& hint)
        : kind(hint.kind), enabled(hint.enabled), tenant(hint.tenant), queue(hint.queue),
          partition(hint.partition), group(hint.group), subject(hint.subject) {}
    Hint view() const { return {kind, enabled, tenant, queue, partition, group, subject}; }
    friend bool operator==(const OwnedHint&, const OwnedHint&) = default;
};

/// Records the hints that a mesh receives. @thread any
class RecordingMeshHost final : public MeshHost {
public:
    void heard(std::span<const Hint> hints) override {
        {
            const std::lock_guard lock(mutex_);
            ++calls_;
            for (const Hint& hint : hints) {
                hints_.emplace_back(hint);
            }
        }
        changed_.notify_all();
    }
    std::vector<OwnedHint> hints() const {
        const std::lock_guard lock(mutex_);
        return hints_;
    }
    void missed() override {
        {
            const std::lock_guard lock(mutex_);
            ++missed_;
        }
        changed_.notify_all();
    }
    std::size_t calls() const { ///< number of heard() calls
        const std::lock_guard lock(mutex_);
        return calls_;
    }
    std::size_t times_missed() const {
        const std::lock_guard lock(mutex_);
        return missed_;
    }
    /// Waits until missed() has been called `times` times in total. @return false on timeout
    bool await_missed(std::size_t times) const {
        std::unique_lock lock(mutex_);
        return changed_.wait_for(lock, kPatience, [&] { return missed_ >= times; });
    }
    /// Waits until `count` hints have been received in total. @return false on timeout
    bool await(std::size_t count) const {
        std::unique_lock lock(mutex_);
        return changed_.wait_for(lock, kPatience, [&] { return hints_.size() >= count; });
    }
    /// Waits until each wanted hint has been received at least once. @return false on timeout
    bool await(const std::vector<OwnedHint>& wanted) const {
        std::unique_lock lock(mutex_);
        return changed_.wait_for(lock, kPatience, [&] {
            return std::all_of(wanted.begin(), wanted.end(), [&](const OwnedHint& hint) {
                return std::find(hints_.begin(), hints_.end(), hint) != hints_.end();
            });
        });
    }
    void clear() {
        const std::lock_guard lock(mutex_);
        hints_.clear();
        calls_ = missed_ = 0;
    }

private:
    mutable std::mutex mutex_;
    mutable std::condition_variable changed_;
    std::vector<OwnedHint> hints_;
    std::size_t calls_ = 0, missed_ = 0;
};

/// Converts each driver call to a Call value and passes it to take().
class TimerCalls : public TimerHost {
public:
    enum class Verb { due, claim, fire, fail, dead_letter };
    /// Fields that do not apply to the verb are zero or empty.
    struct Call {
        Verb verb = Verb::due;
        TimerCall call = 0;
        TimerShards shards = 0;
        std::uint32_t cap = 0; ///< due
        Nanoseconds lease{0};  ///< claim
        std::uint32_t rows = 0, rows_per_tenant = 0;
        TimerBatch batch = 0;                ///< fire, fail, dead_letter
        std::vector<std::uint32_t> segments; ///< fire, fail
        Nanoseconds backoff{0};              ///< fail
        std::string error;
        bool counted = false;
        std::int32_t most = 0; ///< fail, dead_letter
    };

    bool due(TimerCall call, TimerShards shards, std::uint32_t cap) final {
        Call made = named(Verb::due, call);
        made.shards = shards;
        made.cap = cap;
        return take(std::move(made));
    }
    bool claim(TimerCall call, TimerShards shards, Nanoseconds lease, std::uint32_t rows,
               std::uint32_t rows_per_tenant) final {
        Call made = named(Verb::claim, call);
        made.shards = shards;
        made.lease = lease;
        made.rows = rows;
        made.rows_per_tenant = rows_per_tenant;
        return take(std::move(made));
    }
    bool fire(TimerCall call, TimerBatch batch, std::span<const std::uint32_t> segments) final {
        Call made = named(Verb::fire, call);
        made.batch = batch;
        made.segments.assign(segments.begin(), segments.end());
        return take(std::move(made));
    }
    bool fail(TimerCall call, TimerBatch batch, std::span<const std::uint32_t> segments,
              Nanoseconds backoff, std::string_view error, bool counted, std::int32_t most) final {
        Call made = named(Verb::fail, call);
        made.batch = batch;
        made.segments.assign(segments.begin(), segments.end());
        made.backoff = backoff;
        made.error = std::string(error);
        made.counted = counted;
        made.most = most;
        return take(std::move(made));
    }
    bool dead_letter(TimerCall call, TimerBatch batch, std::int32_t most) final {
        Call made = named(Verb::dead_letter, call);
        made.batch = batch;
        made.most = most;
        return take(std::move(made));
    }

protected:
    /// @return the value to return to the driver
    virtual bool take(Call made) = 0;

private:
    static Call named(Verb verb, TimerCall call) {
        Call made;
        made.verb = verb;
        made.call = call;
        return made;
    }
};

/// Records a driver's calls. The test delivers results with driver.answered(call.call, ...), either
/// later in any order or synchronously from `on_call`.
/// @thread any
class RecordingTimerHost final : public TimerCalls {
public:
    /// Runs inside each accepted call with no lock held. Set it before creating the driver.
    std::function<void(const Call&)> on_call;

    void release(TimerBatch batch) override {
        const std::lock_guard lock(mutex_);
        released_.push_back(batch);
    }
    void tick_at(SteadyTime when) override {
        const std::lock_guard lock(mutex_);
        ticks_.push_back(when);
    }

    /// Simulates shutdown: later calls are rejected and only counted.
    void stop() {
        const std::lock_guard lock(mutex_);
        stopped_ = true;
    }
    /// The oldest call that next() has not returned yet.
    std::optional<Call> next() {
        const std::lock_guard lock(mutex_);
        if (given_ == calls_.size()) {
            return std::nullopt;
        }
        return calls_[given_++];
    }
    std::vector<Call> calls() const { ///< all accepted calls
        const std::lock_guard lock(mutex_);
        return calls_;
    }
    std::size_t refused() const { ///< calls after stop()
        const std::lock_guard lock(mutex_);
        return refused_;
    }
    std::vector<TimerBatch> released() const {
        const std::lock_guard lock(mutex_);
        return released_;
    }
    std::vector<SteadyTime> ticks() const {
        const std::lock_guard lock(mutex_);
        return ticks_;
    }

private:
    bool take(Call made) override {
        {
            const std::lock_guard lock(mutex_);
            if (stopped_) {
                ++refused_;
                return false;
            }
            calls_.push_back(made);
        }
        if (on_call) {
            on_call(made);
        }
        return true;
    }

    mutable std::mutex mutex_;
    bool stopped_ = false;
    std::vector<Call> calls_;
    std::size_t given_ = 0;
    std::size_t refused_ = 0;
    std::vector<TimerBatch> released_;
    std::vector<SteadyTime> ticks_;
};

} // namespace queen::plugin
