#include "pluginhost/isolation/supervisor.hpp"

#include "base/text/formatted.hpp"
#include "base/text/one_line.hpp"
#include "pluginhost/isolation/output_log.hpp"
#include "settings/values.hpp"

#include <poll.h>
#include <sys/socket.h>

#include <condition_variable>

namespace queen::pluginhost::isolation {
namespace {

using State = SourceHealth::State;

/// The time that a child has to destroy its source.
constexpr int kTicksToStop = 10;
constexpr std::string_view kCleanEnd = "exited with status 0";

SteadyTime current_time() {
    return SystemClock::instance().now();
}

} // namespace

/// Watches one child.
class Supervisor::Watch {
public:
    explicit Watch(Supervisor& owner)
        : owner_(owner), setup_(owner.setup_), health_(*owner.health_), channel_(owner.channel_) {
        channel_.open(process_.calls(), setup_.greeting);
    }
    Watch(const Watch&) = delete;
    Watch& operator=(const Watch&) = delete;
    ~Watch() { channel_.close(); }

    /// Returns when the child has ended.
    Refusal run(const std::stop_token& stop) {
        try {
            while (cause_.empty() && serve() && (!stop.stop_requested() || lets_stop())) {
                if (const char* fault = channel_.fault()) {
                    cause_ = fault;
                }
            }
        } catch (const std::exception& error) {
            cause_ = error.what();
        }
        health_.set(State::dead);
        const std::string ending = process_.end();
        read_last_words();
        if (is_refused_) {
            return {true, cause_};
        }
        return {false, (cause_.empty() ? ending : "was killed because it " + cause_) +
                           process_.record().place()};
    }

private:
    /// Waits for up to a tick, and handles what has happened. Returns false if the child has ended.
    bool serve() {
        const bool awaits_reply = health_.state() != State::running;
        const auto wanted =
            static_cast<short>((awaits_reply ? POLLIN : 0) | (channel_.is_blocked() ? POLLOUT : 0));
        std::array<pollfd, 4> sources{{{channel_.alarm(), POLLIN, 0},
                                       {process_.output(), POLLIN, 0},
                                       {process_.events(), POLLIN, 0},
                                       {process_.calls(), wanted, 0}}};
        const auto left = std::chrono::ceil<std::chrono::milliseconds>(next_tick_ - current_time());
        ::poll(sources.data(), sources.size(), std::max(static_cast<int>(left.count()), 0));
        const auto& [alarm, output, events, calls] = sources;
        if (alarm.revents != 0) {
            channel_.on_alarm();
            // The calls of a source that has too many are short, and a tick may miss them all.
            if (health_.state() == State::late && late_place_.empty()) {
                late_place_ = process_.record().latest_place();
            }
        }
        if (output.revents != 0) {
            output_.read(process_.output());
        }
        if ((calls.revents & POLLOUT) != 0) {
            channel_.flush();
        }
        if ((calls.revents & POLLIN) != 0) {
            channel_.receive_overdue([this](Reader& reply) { on_reply(reply); });
        }
        return (events.revents == 0 || serve_events()) && (calls.revents & POLLHUP) == 0 &&
               (current_time() < next_tick_ || tick());
    }

    bool serve_events() {
        const bool is_open = events_.receive(process_.events());
        while (auto event = events_.next()) {
            if (const auto kind = event->get<Kind>(); kind == Kind::log) {
                const auto [level, text] = event->all<std::int32_t, std::string_view>();
                output_.add(static_cast<queen_log_level>(
                                std::clamp<std::int32_t>(level, QUEEN_LOG_ERROR, QUEEN_LOG_DEBUG)),
                            text);
            } else {
                setup_.on_event(kind, *event);
            }
        }
        return is_open;
    }

    /// The reply of a late child is of no use, because its pop has gone on.
    void on_reply(Reader& reply) {
        if (health_.state() == State::dead) {
            cause_ = reply.get<std::string>();
            is_refused_ = !cause_.empty();
            if (is_refused_) {
                return;
            }
        }
        const bool is_first = !owner_.has_started_;
        if (is_first) {
            setup_.on_start(reply);
        }
        health_.set(State::running);
        if (is_first) {
            owner_.has_started_ = true;
            owner_.first_start_.set_value(std::nullopt);
        }
    }

    /// Checks the limits. Returns false if the child has ended.
    bool tick() {
        const Limits& limits = setup_.limits;
        next_tick_ = current_time() + limits.tick;
        ++ticks_;
        output_.tick();
        const State state = health_.state();
        if (state == State::late) {
            channel_.end_lateness();
        }
        const int stalled = stall_.tick(process_.record(), health_.state() != State::running);
        if (health_.has_been_late() || state == State::late ||
            (state == State::running && stalled > 0)) {
            count_late_tick();
        } else if (state == State::running) {
            count_good_tick();
        }
        if (limits.tick * ticks_ >= limits.longest_pause) {
            owner_.failing_since_ = SteadyTime::max();
        }
        if (stalled >= limits.ticks_until_killed) {
            cause_ = "hung for " + time_of(stalled);
        } else if (process_.resident_bytes() > limits.memory_bytes) {
            cause_ = formatted("used over {} MiB of memory", limits.memory_bytes >> 20U);
        }
        return !process_.has_ended();
    }

    void count_late_tick() {
        good_ticks_ = 0;
        if (std::string place = process_.record().place(); !place.empty()) {
            late_place_ = std::move(place);
        }
        if (++late_ticks_ == setup_.limits.ticks_until_reported) {
            const std::string text = "was late for " + time_of(late_ticks_) + late_place_;
            health_.fail({false, text});
            setup_.log(QUEEN_LOG_WARNING, "the source " + text);
        }
    }

    void count_good_tick() {
        if (++good_ticks_ == setup_.limits.ticks_until_reported) {
            late_ticks_ = 0;
            late_place_.clear();
        }
        if (good_ticks_ == setup_.limits.ticks_until_recovered) {
            health_.recover();
        }
    }

    std::string time_of(int ticks) const {
        return settings::format_duration(setup_.limits.tick * ticks);
    }

    /// Asks the child to end. Returns false when it gets no more time.
    bool lets_stop() {
        if (!stopped_at_) {
            stopped_at_ = ticks_;
            channel_.flush();
            ::shutdown(process_.calls(), SHUT_WR);
        }
        return health_.state() == State::running && ticks_ < *stopped_at_ + kTicksToStop;
    }

    /// They often explain a crash.
    void read_last_words() {
        output_.read(process_.output());
        output_.finish();
        try {
            serve_events();
        } catch (const std::exception& error) {
            setup_.log(QUEEN_LOG_DEBUG, error.what());
        }
    }

    Supervisor& owner_;
    const Setup& setup_;
    SourceHealth& health_;
    Channel& channel_;
    Process process_{setup_.name, setup_.library};
    Inbox events_;
    OutputLog output_{setup_.log};
    Stall stall_;
    SteadyTime next_tick_ = current_time() + setup_.limits.tick;
    std::int64_t ticks_ = 0, good_ticks_ = 0;
    int late_ticks_ = 0;
    std::string late_place_;
    std::optional<std::int64_t> stopped_at_;
    std::string cause_;       ///< why the child must be killed
    bool is_refused_ = false; ///< `cause_` is the child's own error message
};

Supervisor::~Supervisor() {
    thread_.request_stop();
    channel_.sound_alarm();
}

std::optional<Supervisor::Refusal> Supervisor::start() {
    auto outcome = first_start_.get_future();
    thread_ = std::jthread([this](const std::stop_token& stop) { run(stop); });
    return outcome.get();
}

bool Supervisor::keeps_failing() const {
    return health_->state() == State::dead &&
           failing_since_.load() <= current_time() - setup_.limits.withholding;
}

Supervisor::Refusal Supervisor::run_child(const std::stop_token& stop) {
    try {
        return Watch(*this).run(stop);
    } catch (const std::system_error& error) {
        return {false, std::string("got no process: ") + error.what()};
    }
}

void Supervisor::run(const std::stop_token& stop) {
    const Limits& limits = setup_.limits;
    std::chrono::milliseconds pause{0};
    std::mutex mutex;
    std::condition_variable_any stopped;
    std::unique_lock lock(mutex);
    while (!stopped.wait_for(lock, stop, pause, [&stop] { return stop.stop_requested(); })) {
        const Refusal ending = run_child(stop);
        if (!has_started_) {
            first_start_.set_value(ending);
            return;
        }
        if (stop.stop_requested()) {
            if (ending.text != kCleanEnd) {
                setup_.log(QUEEN_LOG_WARNING,
                           "while it was being unloaded, the source " + one_line(ending.text));
            }
            return;
        }
        const bool is_first = failing_since_.load() == SteadyTime::max();
        if (is_first) {
            failing_since_ = current_time();
        }
        pause = is_first ? limits.first_pause : std::min(2 * pause, limits.longest_pause);
        const std::string text =
            ending.is_its_own ? "did not start: " + one_line(ending.text) : ending.text;
        health_->fail({true, text});
        setup_.log(QUEEN_LOG_ERROR,
                   "the source " + text + "; it restarts in " + settings::format_duration(pause));
        setup_.on_death();
    }
}

} // namespace queen::pluginhost::isolation
