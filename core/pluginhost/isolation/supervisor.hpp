// pluginhost/isolation/supervisor.hpp - keeps the child process of one source alive. Its thread
// starts the child, serves its events, kills it when it passes a limit, and starts the next.
#pragma once
#include "pluginhost/isolation/channel.hpp"
#include "pluginhost/isolation/process.hpp"

#include <future>
#include <thread>

namespace queen::pluginhost::isolation {

/// @thread any
class Supervisor {
public:
    /// The functions run on the supervisor's thread.
    struct Setup {
        std::string name;
        int library = -1;     ///< must stay open
        std::string greeting; ///< the first message for each child
        Limits limits{};
        std::function<void(queen_log_level, std::string_view)> log = [](auto, auto) {};
        /// Reads the rest of the first child's reply to the greeting.
        std::function<void(Reader&)> on_start = [](Reader&) {};
        std::function<void(Kind, Reader&)> on_event = [](Kind, Reader&) {};
        std::function<void()> on_death = [] {};
    };
    /// Why a first child has not started.
    struct Refusal {
        bool is_its_own; ///< the child has written `text`; otherwise that says how it has ended
        std::string text;
    };

    explicit Supervisor(Setup setup) : setup_(std::move(setup)) {}
    Supervisor(const Supervisor&) = delete;
    Supervisor& operator=(const Supervisor&) = delete;
    /// A running child gets a moment to destroy its source.
    ~Supervisor();

    /// Starts the first child, and waits for its reply. No other follows if it fails. Call it once.
    std::optional<Refusal> start();
    /// Whether it is dead, and the first of its run of deaths is Limits::withholding ago.
    bool keeps_failing() const;
    Channel& channel() noexcept { return channel_; }
    const std::shared_ptr<SourceHealth>& health() const noexcept { return health_; }

private:
    class Watch;
    void run(const std::stop_token& stop);
    /// Runs one child to its end.
    Refusal run_child(const std::stop_token& stop);

    const Setup setup_;
    const std::shared_ptr<SourceHealth> health_ =
        std::make_shared<SourceHealth>(setup_.limits.reply_timeout);
    Channel channel_{*health_, setup_.limits};
    std::promise<std::optional<Refusal>> first_start_;
    bool has_started_ = false;
    /// The first of the present run of deaths, which ends when a child has lived for long.
    std::atomic<SteadyTime> failing_since_{SteadyTime::max()};
    std::jthread thread_;
};

} // namespace queen::pluginhost::isolation
