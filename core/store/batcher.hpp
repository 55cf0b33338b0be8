#pragma once
#include "base/permits.hpp"
#include "base/task.hpp"
#include "base/workers.hpp"

#include <algorithm>
#include <atomic>
#include <deque>
#include <map>
#include <mutex>
#include <span>
#include <vector>

namespace queen::store {

/// When a request may start a batch.
enum class Start {
    now,
    later ///< with the next request, or at start_batches()
};

/// Lets concurrent requests share one statement and one commit. A request starts at once if a
/// permit is free. Otherwise it joins the batch that starts when a running one ends. If a batch is
/// rolled back by an error that one request may have caused, each of its requests is retried alone.
///
/// It must outlive the workers' last task.
/// Locks: `mutex_` is taken before that of the permits.
/// @thread any
template <class Request, class Outcome>
class Batcher {
public:
    /// One for each request. A request without an outcome was not served, and joins the next batch.
    using Outcomes = std::vector<std::optional<Outcome>>;

    struct Options {
        /// Runs one batch. The requests stay valid until the task ends.
        std::function<Task<Result<Outcomes>>(std::span<const Request>, SteadyTime deadline)> run;
        std::function<std::size_t(const Request&)> weight = [](const Request&) { return 1; };
        std::size_t max_weight = 1;                   ///< a batch is full at this sum of weights
        std::size_t max_batches = Permits::kMinLimit; ///< upper bound of the adaptive limit
        /// Saves CPU rather than time: a batch starts after the submitting task, so it includes
        /// that task's other requests, and one worker continues all of them.
        bool background = false;
        /// Owners, usually tenants, take turns by weight. The requests of one keep their order.
        std::function<std::string_view(const Request&)> owner = [](const Request&) { return ""; };
    };

    /// Requests beyond this many waiting ones fail as overloaded.
    static constexpr std::size_t kMaxWaiting = 16 * 1024;

    Batcher(Workers& workers, const Clock& clock, Options options)
        : workers_(workers), clock_(clock), options_(std::move(options)),
          permits_(clock, options_.max_batches) {}

    /// @errors those of the batch; overloaded; unavailable if it has not started by `deadline`
    Task<Result<Outcome>> submit(Request request, SteadyTime deadline, Start start = Start::now) {
        co_return co_await suspend<Result<Outcome>>([&, this](Reply reply) {
            enqueue({std::move(request), {deadline, std::move(reply)}}, start);
        });
    }

    /// Starts the waiting requests, as far as the permits allow.
    void start_batches() {
        for (Batch batch = take(); batch.permit; batch = take()) {
            for (auto& reply : batch.expired) {
                post(std::move(reply),
                     fail(Errc::unavailable, "no database connection became free in time"));
            }
            if (!batch.requests.empty()) {
                spawn(run(std::move(batch)));
            }
            batch = {}; // releases the permit of a batch whose requests have all expired
        }
    }

    Permits::Stats permits() const {
        const std::lock_guard lock(mutex_);
        auto stats = permits_.stats();
        stats.waiting = waiting_.size();
        return stats;
    }

private:
    static constexpr std::string_view kDeadlock = "40P01";
    using Reply = Resume<Result<Outcome>>;
    struct Caller {
        SteadyTime deadline;
        Reply reply;
        bool alone = false; ///< its last batch failed, and it may be the cause
    };
    struct Call {
        Request request;
        Caller caller;
        std::size_t turn = 0; ///< the waiting calls are sorted by it
    };
    struct Batch {
        Permits::Permit permit;
        std::vector<Request> requests;
        std::vector<Caller> callers;
        std::vector<Reply> expired;
        SteadyTime deadline = SteadyTime::min();
    };

    void enqueue(Call call, Start start) {
        std::unique_lock lock(mutex_);
        if (waiting_.size() >= kMaxWaiting) {
            lock.unlock();
            post(std::move(call.caller.reply),
                 fail(Errc::overloaded,
                      "too many requests are waiting for the database; try again later"));
            return;
        }
        insert_in_turn(std::move(call));
        lock.unlock();
        if (start == Start::later) {
            return;
        }
        if (!options_.background) {
            start_batches();
        } else if (!start_posted_.exchange(true)) {
            workers_.post([this] {
                start_posted_ = false;
                start_batches();
            });
        }
    }

    /// Start-time fair queuing. Requires `mutex_`.
    void insert_in_turn(Call call) {
        if (waiting_.empty()) {
            next_turns_.clear();
            turn_ = 0;
        }
        std::size_t& next =
            next_turns_[std::hash<std::string_view>{}(options_.owner(call.request))];
        call.turn = std::max(next, turn_);
        next = call.turn + options_.weight(call.request);
        const auto place = std::ranges::upper_bound(waiting_, call.turn, {}, &Call::turn);
        waiting_.insert(place, std::move(call));
    }

    Batch take() {
        const std::lock_guard lock(mutex_);
        Batch batch{waiting_.empty() ? Permits::Permit{} : permits_.try_acquire(waiting_.size())};
        if (!batch.permit) {
            return batch;
        }
        const auto now = clock_.now();
        for (std::size_t weight = 0; !waiting_.empty() && weight < options_.max_weight;
             waiting_.pop_front()) {
            auto& [request, caller, turn] = waiting_.front();
            turn_ = std::max(turn_, turn);
            if (caller.deadline <= now) {
                batch.expired.push_back(std::move(caller.reply));
                continue;
            }
            if (caller.alone && !batch.requests.empty()) {
                break;
            }
            weight += caller.alone ? options_.max_weight : options_.weight(request);
            batch.deadline = std::max(batch.deadline, caller.deadline);
            batch.requests.push_back(std::move(request));
            batch.callers.push_back(std::move(caller));
        }
        return batch;
    }

    Task<> run(Batch batch) {
        auto outcomes = co_await options_.run(batch.requests, batch.deadline);
        finish(batch, outcomes);
    }

    void finish(Batch& batch, Result<Outcomes>& outcomes) {
        const auto size = batch.requests.size();
        const bool isolate = !outcomes && size > 1 &&
                             (outcomes.error().code == Errc::store_failed ||
                              outcomes.error().code == Errc::invalid_argument ||
                              outcomes.error().sqlstate == kDeadlock);
        const auto again = [&](std::size_t i) { return isolate || (outcomes && !(*outcomes)[i]); };
        {
            const std::lock_guard lock(mutex_);
            for (auto i = size; i-- > 0;) {
                if (again(i)) {
                    batch.callers[i].alone = isolate;
                    waiting_.push_front(
                        {std::move(batch.requests[i]), std::move(batch.callers[i])});
                }
            }
        }
        if (outcomes) {
            batch.permit.completed(size);
        }
        batch.permit = {};
        start_batches();
        for (std::size_t i = 0; i < size; ++i) {
            if (again(i)) {
                continue;
            }
            auto result =
                outcomes ? Result<Outcome>(std::move(*(*outcomes)[i])) : fail(outcomes.error());
            // Other workers help to render the responses. A lone request needs no thread switch.
            if (!options_.background && i + 1 < size) {
                post(std::move(batch.callers[i].reply), std::move(result));
            } else {
                batch.callers[i].reply(std::move(result));
            }
        }
    }

    void post(Reply reply, Result<Outcome> result) const {
        workers_.post([reply = std::move(reply), result = std::move(result)]() mutable {
            reply(std::move(result));
        });
    }

    Workers& workers_;
    const Clock& clock_;
    const Options options_;
    Permits permits_;
    std::size_t turn_ = 0;                          ///< of the latest call that was taken
    std::map<std::size_t, std::size_t> next_turns_; ///< by the hash of the owner
    mutable std::mutex mutex_;
    std::deque<Call> waiting_;
    std::atomic<bool> start_posted_{false};
};

} // namespace queen::store
