#include "broker/fetch/fetcher.hpp"

#include "broker/fetch/fetch_response.hpp"
#include "broker/pop/pop_turn.hpp"
#include "model/names.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

struct RunningFetch {
    FetchRequest request;
    Fetcher::Options options;
    Done<std::string> done;
    Result<std::string> body{};   ///< of the latest read
    std::vector<LogSlice> seen{}; ///< the bounds at that read
    ResponseBudget::Reservation memory{};
    std::int64_t max_bytes = options.max_bytes; ///< of the latest read

    bool unchanged(const std::vector<LogSlice>& bounds) const {
        return std::ranges::equal(bounds, seen, [](const LogSlice& a, const LogSlice& b) {
            return a.found == b.found && a.start == b.start && a.end == b.end;
        });
    }

    void reserve_memory() {
        if (options.responses == nullptr) {
            return;
        }
        memory = {};
        memory = options.responses->reserve(options.max_bytes);
        max_bytes = memory.bytes();
    }

    LookOutcome polled(const Result<std::vector<LogSlice>>& slices) {
        LookOutcome outcome;
        if (slices) {
            auto response =
                write_fetch_response(request.entries, *slices, max_bytes, options.cipher);
            outcome.over = !response.caught_up || response.bytes >= request.min_bytes;
            body = std::move(response.body);
            seen.clear();
            for (const auto& slice : *slices) {
                seen.push_back({slice.found, slice.start, slice.end, {}});
            }
            memory.shrink_to(std::ssize(*body)); // a parked fetch keeps its response
        } else { // unlike a pop, a fetch has no valid empty response without the database
            outcome.over = true;
            body = fail(slices.error());
        }
        return outcome;
    }

    void finish(PopTurn::End end, const std::optional<Error>&) {
        if (end == PopTurn::End::crowded) {
            done(fail(Errc::overloaded, "too many requests are waiting: the limit is " +
                                            std::to_string(options.max_parked)));
        } else if (end != PopTurn::End::abandoned) {
            done(std::move(body));
        }
    }
};

} // namespace

/// The narrowest scope that covers all entries. Fetches do not compete for messages, so each needs
/// its own wake-up and therefore its own group. The tab keeps that name apart from real groups.
WaitScope Fetcher::scope_of(const FetchRequest& request) {
    const auto& entries = request.entries;
    const bool one_queue =
        !entries.empty() && std::all_of(entries.begin(), entries.end(), [&](const auto& entry) {
            return entry.queue == entries.front().queue;
        });
    WaitScope scope;
    scope.gate = one_queue ? queue_key(request.tenant, entries.front().queue)
                           : discovery_gate(request.tenant);
    scope.group = "fetch\t" + std::to_string(++fetches_);
    if (entries.size() == 1) {
        scope.partition = entries.front().partition;
    }
    return scope;
}

std::function<void()> Fetcher::fetch(FetchRequest request, Done<std::string> done) {
    const PopTurn::Waiting waiting{.wait = request.max_wait.count() > 0 && !request.entries.empty(),
                                   .deadline = clock_.now() + request.max_wait,
                                   .most_parked = options_.max_parked};
    const auto running =
        std::make_shared<RunningFetch>(RunningFetch{std::move(request), options_, std::move(done)});
    using Next = std::function<void(LookOutcome)>;
    const auto read = [this, running](const Next& next) {
        running->reserve_memory();
        store_.read(running->request.tenant, running->request.entries, running->max_bytes,
                    [running, next](const auto& slices) { next(running->polled(slices)); });
    };
    const auto poll = [this, running, read](bool again, const Next& next) {
        if (!again) {
            read(next);
            return;
        }
        const auto& entries = running->request.entries;
        store_.bounds(running->request.tenant, {entries.begin(), entries.end()},
                      [running, read, next](const Result<std::vector<LogSlice>>& bounds) {
                          bounds && running->unchanged(*bounds) ? next({}) : read(next);
                      });
    };
    const auto turn = std::make_shared<PopTurn>(parking_, workers_, burst_, ticker_, clock_,
                                                scope_of(running->request), waiting, poll,
                                                std::bind_front(&RunningFetch::finish, running));
    turn->start();
    return [this, weak = std::weak_ptr(turn)] {
        workers_.post([weak] {
            if (const auto parked = weak.lock()) {
                parked->abandon();
            }
        });
    };
}

} // namespace queen::broker
