#pragma once
#include "base/permits.hpp"
#include "store/pg/asker.hpp"

#include <algorithm>
#include <atomic>
#include <deque>
#include <mutex>
#include <span>

namespace queen::store {

/// Lets concurrent calls share one statement and one commit. A call starts at once if a permit is
/// free. Otherwise it joins the batch that starts when a running one ends.
///
/// Calls in the admin lane save CPU rather than time: their batch starts after the calling task, so
/// it includes that task's other calls, and one worker runs all of its callbacks.
///
/// `Kind` describes the statement:
///
///     Request, Outcome, kLane, kRepeat
///     kMaxWeight, weight(request)     a batch is full when its weights add up to the maximum
///     run(session, requests)          -> Result<Rows>
///     decode(rows, requests)          -> Result<vector<optional<Outcome>>>; a request without an
///                                        outcome was not served and goes into the next batch
///
/// Locks: `mutex_` is taken before that of the permits.
/// @thread any
template <class Kind>
class CallbackBatcher : public std::enable_shared_from_this<CallbackBatcher<Kind>> {
public:
    using Request = typename Kind::Request;
    using Outcome = typename Kind::Outcome;
    /// Calls beyond this many waiting ones fail as overloaded.
    static constexpr std::size_t kMaxWaiting = 16 * 1024;

    CallbackBatcher(Asker asker, const Clock& clock, std::size_t max_batches)
        : asker_(std::move(asker)), clock_(clock), permits_(clock, max_batches) {}

    /// `done` runs once, on a worker. The call fails if it has not started by `deadline`.
    void submit(SteadyTime deadline, Request request, Done<Outcome> done) {
        std::unique_lock lock(mutex_);
        if (waiting_.size() >= kMaxWaiting) {
            lock.unlock();
            post(std::move(done),
                 fail(Errc::overloaded,
                      "too many requests are waiting for the database; try again later"));
            return;
        }
        waiting_.push_back({std::move(request), {deadline, std::move(done)}});
        lock.unlock();
        if (!kBackground) {
            start_batches();
        } else if (!start_posted_.exchange(true)) {
            asker_.workers().post([self = this->shared_from_this()] {
                self->start_posted_ = false;
                self->start_batches();
            });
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
    static constexpr bool kBackground = Kind::kLane == Lane::admin;
    using Outcomes = std::vector<std::optional<Outcome>>;
    struct Caller {
        SteadyTime deadline;
        Done<Outcome> done;
        bool alone = false; ///< its last batch failed, and it may be the cause
    };
    struct Call {
        Request request;
        Caller caller;
    };
    struct Batch {
        std::shared_ptr<CallbackBatcher> owner;
        Permits::Permit permit;
        std::vector<Request> requests;
        std::vector<Caller> callers;
        std::vector<Done<Outcome>> expired;
        SteadyTime deadline = SteadyTime::min();
    };

    void start_batches() {
        while (const auto batch = take()) {
            for (auto& done : batch->expired) {
                post(std::move(done),
                     fail(Errc::unavailable, "no database connection became free in time"));
            }
            if (batch->requests.empty()) {
                continue;
            }
            asker_.ask<Outcomes>(
                Kind::kLane, batch->deadline,
                [batch](Session& session) { return Kind::run(session, batch->requests); },
                [batch](const Rows& rows) { return Kind::decode(rows, batch->requests); },
                [batch](Result<Outcomes> outcomes) {
                    batch->owner->finish(*batch, std::move(outcomes));
                },
                Kind::kRepeat);
        }
    }

    std::shared_ptr<Batch> take() {
        const std::lock_guard lock(mutex_);
        auto permit = waiting_.empty() ? Permits::Permit{} : permits_.try_acquire(waiting_.size());
        if (!permit) {
            return nullptr;
        }
        auto batch = std::make_shared<Batch>(Batch{this->shared_from_this(), std::move(permit)});
        const auto now = clock_.now();
        for (std::size_t weight = 0; !waiting_.empty() && weight < Kind::kMaxWeight;
             waiting_.pop_front()) {
            auto& [request, caller] = waiting_.front();
            if (caller.deadline <= now) {
                batch->expired.push_back(std::move(caller.done));
                continue;
            }
            if (caller.alone && !batch->requests.empty()) {
                break;
            }
            weight += caller.alone ? Kind::kMaxWeight : Kind::weight(request);
            batch->deadline = std::max(batch->deadline, caller.deadline);
            batch->requests.push_back(std::move(request));
            batch->callers.push_back(std::move(caller));
        }
        return batch;
    }

    void finish(Batch& batch, Result<Outcomes> outcomes) {
        const auto size = batch.requests.size();
        // The statement was rolled back. One bad request must not fail the others.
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
            // Other workers help to render the responses. A lone call needs no thread switch.
            if (!kBackground && i + 1 < size) {
                post(std::move(batch.callers[i].done), std::move(result));
            } else {
                batch.callers[i].done(std::move(result));
            }
        }
    }

    void post(Done<Outcome> done, Result<Outcome> result) const {
        asker_.workers().post([done = std::move(done), result = std::move(result)]() mutable {
            done(std::move(result));
        });
    }

    const Asker asker_;
    const Clock& clock_;
    Permits permits_;
    mutable std::mutex mutex_;
    std::deque<Call> waiting_;
    std::atomic<bool> start_posted_{false};
};

} // namespace queen::store
