// A timer driver that makes one database call at a time: tick() starts it, and answered() chooses
// the next. It fires one segment per call, so a bad timer delays no other.
#include <queen/plugin/entry.hpp>

#include <algorithm>
#include <mutex>
#include <utility>

namespace plugin = queen::plugin;
using namespace std::chrono_literals;
using Outcome = plugin::TimerOutcome;

constexpr queen_option kOptions[] = {
    plugin::duration("interval", {.fallback = "1s", .min = 10ms, .max = 60s},
                     "Longest time between two polls."),
};

class Driver final : public plugin::TimerDriver {
public:
    explicit Driver(plugin::TimerPluginHost& host)
        : host_(host), interval_(host.duration("interval")) {}

    void scheduled(queen::SteadyTime earliest) override { host_.tick_at(earliest); }

    queen::SteadyTime tick(queen::SteadyTime now) override {
        const std::lock_guard calling(call_mutex_);
        std::unique_lock lock(mutex_);
        if (!stopped_ && !waiting_) {
            waiting_ = true;
            const State state = state_;
            lock.unlock(); // the result may arrive before the call returns
            if (!call(state)) {
                lock.lock();
                waiting_ = false;
                finish_batch(lock);
            }
        }
        return now + interval_;
    }

    void answered(plugin::TimerCall, const plugin::TimerAnswer& answer) override {
        std::unique_lock lock(mutex_);
        waiting_ = false;
        const queen::Nanoseconds pause = advance(answer);
        if (stopped_ || state_.step == Step::poll) {
            finish_batch(lock);
        } else {
            lock.unlock();
        }
        host_.tick_at(host_.clock().now() + pause);
    }

    void stop() override {
        const std::lock_guard calling(call_mutex_);
        std::unique_lock lock(mutex_);
        stopped_ = true;
        if (!waiting_) {
            finish_batch(lock);
        }
    }

private:
    enum class Step { poll, claim, fire, fail, postpone, dead_letter };
    struct State {
        Step step = Step::poll;
        plugin::TimerBatch batch = 0;
        std::uint32_t segment = 0;
        std::size_t segments = 0;
    };

    bool call(const State& state) {
        constexpr plugin::TimerShards kAllShards = ~plugin::TimerShards{0};
        constexpr std::int32_t kMaxAttempts = 5;
        const std::span segment(&state.segment, 1);
        switch (state.step) {
        case Step::poll:
            return host_.due(++calls_, kAllShards, 1);
        case Step::claim:
            return host_.claim(++calls_, kAllShards, 30s, 200, 50);
        case Step::fire:
            return host_.fire(++calls_, state.batch, segment);
        case Step::fail:
        case Step::postpone:
            return host_.fail(++calls_, state.batch, segment, 1s, "the timer could not be fired",
                              state.step == Step::fail, kMaxAttempts);
        case Step::dead_letter:
            return host_.dead_letter(++calls_, state.batch, kMaxAttempts);
        }
        return false;
    }

    // Chooses the next step, and returns how long to wait before it.
    queen::Nanoseconds advance(const plugin::TimerAnswer& answer) {
        const Outcome outcome = answer.outcome;
        const Step done = std::exchange(state_.step, Step::poll);
        if (done == Step::fire && (outcome == Outcome::permanent || outcome == Outcome::config)) {
            state_.step = Step::fail;
        } else if (done == Step::fire && outcome == Outcome::contended) {
            state_.step = Step::postpone;
        } else if (outcome != Outcome::ok || (done == Step::claim && answer.batch == 0)) {
            return interval_;
        } else if (done == Step::poll && answer.due == 0) {
            return std::clamp<queen::Nanoseconds>(answer.next_in, 1ms, interval_);
        } else if (done == Step::poll) {
            state_.step = Step::claim;
        } else if (done == Step::claim) {
            state_ = {Step::fire, answer.batch, 0, answer.segments.size()};
        } else if (done == Step::fail && answer.exhausted > 0) {
            state_.step = Step::dead_letter;
        } else if (++state_.segment < state_.segments) {
            state_.step = Step::fire;
        }
        return 0s;
    }

    // Unlocks and releases the batch. The broker requeues the timers that have not fired.
    void finish_batch(std::unique_lock<std::mutex>& lock) {
        const plugin::TimerBatch batch = std::exchange(state_, {}).batch;
        lock.unlock();
        if (batch != 0) {
            host_.release(batch);
        }
    }

    plugin::TimerPluginHost& host_;
    const queen::Nanoseconds interval_;
    std::mutex call_mutex_; // keeps stop() from returning while a call starts
    plugin::TimerCall calls_ = 0;
    std::mutex mutex_;
    State state_;
    bool waiting_ = false;
    bool stopped_ = false;
};

static std::unique_ptr<plugin::TimerDriver> make(plugin::TimerPluginHost& host) {
    return std::make_unique<Driver>(host);
}

QUEEN_PLUGIN("com.example.mine", "0.1.0", kOptions, QUEEN_TIMERS, plugin::timers<make>)
