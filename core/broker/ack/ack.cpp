#include "broker/ack/ack.hpp"

#include "base/await.hpp"
#include "base/text/text.hpp"
#include "broker/ack/cursor_acks.hpp"
#include "broker/ack/failed_messages.hpp"
#include "broker/ack/finished_jobs.hpp"
#include "broker/ack/logged_acks.hpp"
#include "broker/claims/consumer_batches.hpp"
#include "store/row_batcher.hpp"
#include "store/waiting_batchers.hpp"

namespace queen::broker {
namespace {

using namespace store;

// The sizes of batches bound how long their cursors stay locked. These three are guesses.
constexpr std::size_t kMaxCursors = 64;
/// More acks of one cursor run alone, so that they do not delay other consumers.
constexpr std::size_t kMaxSharedAcks = 1000;
/// Statements of one request that run at a time, so that it cannot occupy every connection.
constexpr std::size_t kMaxAlone = 16;

struct Extension {
    Tenant tenant;
    Text lease;
    std::int32_t seconds;
    QUEEN_SQL_ROW(lease_extension, tenant, lease, seconds)
};
std::string_view tenant_of(const Extension& extension) {
    return extension.tenant.text;
}

using AckRows = std::vector<ForItem<AckEffect>>;
using AckQuery = Query<AckRows(std::vector<AckArgument>, bool wait, std::span<const FailedMessage>,
                               bool final, std::span<const std::int64_t> unstarted)>;
using AckBatcher = RowBatcher<const CursorAcks*, AckEffect>;

constexpr const char* kAckText =
    "select r.n, r from queen.log_ack_v3($1, $2, $3, $4, $5) r" QUEEN_REPLICATED;
const AckQuery kAck{"ack_by_hash", kAckText, {.lane = Lane::ack}};
const AckQuery kAckDeadLetters{
    "ack_letters", kAckText, {.lane = Lane::ack, .growth = Growth::dead_letters}};
const Query<std::vector<ForItem<Renewal>>(std::span<const Extension>, bool wait)> kRenew{
    "renew_lease", "select * from queen.log_renew_leases_v2($1, $2)", {.lane = Lane::ack}};

const Query<void(Tenant, Uuid partition, Text group, Text lease, std::int64_t ms, bool whole_queue)>
    kThrottle{"throttle",
              "select queen.log_throttle_v1($1, $2, $3, $4, $5, $6)",
              {.lane = Lane::ack, .repeat = Repeat::once}};

/// @param wait for locks; the sets must then belong to one tenant
Bound<AckRows> bind_acks(std::span<const CursorAcks* const> sets, bool wait,
                         const FailedMessages& failed = {}) {
    std::vector<AckArgument> acks;
    std::vector<std::int64_t> unstarted; // positions in `acks`, from 1
    for (std::size_t n = 0; n < sets.size(); ++n) {
        const CursorAcks& set = *sets[n];
        for (std::size_t i = 0; i < set.items.size(); ++i) {
            acks.push_back(ack_argument(n + 1, set.cursor, *set.items[i], set.hashes[i]));
            if (!set.items[i]->started) {
                unstarted.push_back(std::ssize(acks));
            }
        }
    }
    const AckQuery& query = failed.needed() ? kAckDeadLetters : kAck;
    return query(acks, wait, failed.messages(), failed.final(), unstarted)
        .owned_by(wait ? sets.front()->cursor.tenant.text : "");
}

std::size_t cursor_hash(const LeasedCursor& cursor) {
    const std::hash<std::string_view> hash;
    return std::hash<Uuid>()(cursor.partition_id) ^
           (hash(cursor.tenant.text) * 31 + hash(cursor.group));
}

AckItemResult result_of(const AckItem& item, std::string_view outcome, const AckEffect& effect) {
    // Clients resend an ack whose response they lost, but a nack behind the cursor is too late.
    if (outcome == "late") {
        outcome = "noop"; // Queen MQ's clients expect this response
    }
    const bool resent = outcome == "noop" && item.status == AckStatus::completed;
    const char* const reason = resent ? nullptr : ack_errors::of_outcome(outcome);
    return {.success = reason == nullptr,
            .error = reason != nullptr ? reason : item.warning(),
            .lease_released = effect.released,
            .dlq = outcome == "filed",
            .noop = outcome == "noop",
            .conflated = effect.conflated,
            .dropped = outcome == "dropped",
            .redelivery = outcome == "redelivered"};
}

Task<> keep_results(Task<std::vector<AckItemResult>> acks, std::vector<AckItemResult>& results,
                    std::stop_source failed) {
    results = co_await acks;
    if (std::ranges::any_of(results, [](const auto& result) { return result.cause.has_value(); })) {
        failed.request_stop();
    }
}

Task<> start_waiting(ConsumerBatches& batches) {
    batches.start_waiting();
    co_return;
}

} // namespace

struct Acks::Batchers {
    AckBatcher acks;
    WaitingBatchers<AckBatcher> waiting; ///< by cursor
    RowBatcher<Extension, Renewal> extensions;
};

/// One request. Each step passes on the sets of acks that it could not apply.
class Acks::Operation {
public:
    Operation(Acks& owner, const AckRequest& request)
        : owner_(owner), parts_(owner.parts_), request_(request), results_(request.items.size()),
          sets_(group()) {
        for (const CursorAcks& set : sets_) {
            if (auto found = set.locate(parts_.registry)) {
                late_ = late_ || found->late;
                Located& located = located_[found->shared_queue];
                located.sets.push_back(&set);
                located.completions.push_back(std::move(found->completion));
            } else {
                others_.push_back(&set);
            }
        }
    }

    /// Whether a pop may run at the same time. It could otherwise take a message whose lease has
    /// expired before that message's ack applies.
    bool allows_pop() const { return others_.empty() && !late_; }

    /// @param start of the first statement
    Task<std::vector<AckItemResult>> run(Start start) {
        for (const auto& [shared_queue, located] : located_) {
            co_await complete(located, shared_queue, std::exchange(start, Start::now));
        }
        for (std::size_t i = others_.size(); i-- > 0;) {
            const auto held = co_await hold(*others_[i]);
            if (!held) {
                finish(*others_[i], fail(held.error()));
                others_.erase(others_.begin() + static_cast<std::ptrdiff_t>(i));
            }
        }
        if (!others_.empty()) {
            co_await apply_shared();
        }
        if (!alone_.empty()) {
            std::vector<Task<>> tasks;
            while (tasks.size() < std::min(alone_.size(), kMaxAlone)) {
                tasks.push_back(apply_remaining());
            }
            co_await when_all(std::move(tasks));
        }
        co_return std::move(results_);
    }

private:
    using Sets = std::vector<const CursorAcks*>;
    struct Located {
        Sets sets;
        std::vector<Completion> completions; ///< one for each set
    };
    struct Alone {
        const CursorAcks* set;
        std::vector<Offset> wanted{};
    };

    SteadyTime deadline() const { return parts_.clock.now() + owner_.options_.wait; }

    std::vector<CursorAcks> group() {
        AckGrouper grouper;
        for (std::size_t i = 0; i < request_.items.size(); ++i) {
            const AckItem& item = request_.items[i];
            if (const auto id = parse_uuid(item.partition_id)) {
                grouper.add({request_.tenant, *id, request_.group, item.lease_id}, i, item);
            } else {
                results_[i].error = ack_errors::kNotAPartition;
                AckTally tally;
                tally.add(item.status, false);
                tally.record(parts_.activity, request_.tenant, {});
            }
        }
        return std::move(grouper).finish();
    }

    Task<> complete(const Located& located, std::optional<std::size_t> shared_queue, Start start) {
        const std::span completions(located.completions);
        for (std::size_t done = 0; done < completions.size();) {
            const std::size_t count =
                std::min(completions.size() - done, ConsumerBatches::kMaxCompletions);
            auto effects =
                co_await parts_.batches.complete(completions.subspan(done, count), shared_queue,
                                                 deadline(), std::exchange(start, Start::now));
            if (!effects) { // the others fail without an attempt
                for (const CursorAcks* set : std::span(located.sets).subspan(done)) {
                    finish(*set, fail(effects.error()));
                }
                co_return;
            }
            for (auto& effect : *effects) {
                const CursorAcks* set = located.sets[done++];
                if (effect) {
                    announce_release(parts_.announcer, parts_.registry, set->cursor, *effect);
                    record(*set, std::move(*effect));
                } else {
                    parts_.registry->refused();
                    others_.push_back(set);
                }
            }
        }
    }

    /// Comes before the acks, while the lease still shows that the caller may do this.
    Task<Result<void>> hold(const CursorAcks& set) const {
        for (const AckItem::Hold level : {AckItem::Hold::queue, AckItem::Hold::partition}) {
            std::int32_t longest = 0;
            for (const AckItem* item : set.items) {
                if (item->hold == level && item->delay) {
                    const auto held = std::min(*item->delay, kMaxHold);
                    longest = std::max(longest, static_cast<std::int32_t>(held.count()));
                }
            }
            if (const LeasedCursor& at = set.cursor; longest > 0) {
                QUEEN_CHECK(
                    parts_.database.run(kThrottle(at.tenant, at.partition_id, at.group, at.lease,
                                                  longest, level == AckItem::Hold::queue)));
            }
        }
        co_return {};
    }

    Task<> apply_shared() {
        Sets shared;
        for (const CursorAcks* set : others_) {
            if (set->items.size() > kMaxSharedAcks ||
                owner_.batchers_->waiting.find(cursor_hash(set->cursor))) {
                alone_.push_back({set});
            } else {
                shared.push_back(set);
            }
        }
        auto rows = co_await owner_.batchers_->acks.submit(shared, deadline());
        for (std::size_t i = 0; i < shared.size(); ++i) {
            if (auto& row = rows[i]; !row) {
                finish(*shared[i], fail(row.error()));
            } else if (!*row) {
                owner_.batchers_->waiting.contend(cursor_hash(shared[i]->cursor));
                alone_.push_back({shared[i]});
            } else if (!(*row)->wanted.empty()) {
                alone_.push_back({shared[i], std::move((*row)->wanted)});
            } else {
                finish(*shared[i], std::move(**row));
            }
        }
    }

    /// Several of these run at once. They write the results of different items.
    Task<> apply_remaining() {
        for (auto i = next_alone_++; i < alone_.size(); i = next_alone_++) {
            const auto row = co_await apply_alone(alone_[i].set, std::move(alone_[i].wanted));
            finish(*alone_[i].set, row);
        }
    }

    Task<Result<AckEffect>> apply_alone(const CursorAcks* set, std::vector<Offset> offsets) {
        const std::span only(&set, 1);
        if (const auto batcher = owner_.batchers_->waiting.find(cursor_hash(set->cursor));
            batcher && offsets.empty() && set->items.size() <= kMaxSharedAcks) {
            auto rows = co_await batcher->submit(only, deadline());
            QUEEN_TRY(auto row, std::move(rows.at(0)));
            if (row.value().wanted.empty()) {
                co_return std::move(*row);
            }
            offsets = std::move(row->wanted);
        }
        FailedMessages failed;
        for (;;) {
            if (!offsets.empty()) {
                FailedMessages::Wanted wanted;
                wanted[set->cursor.partition_id].insert(offsets.begin(), offsets.end());
                QUEEN_CHECK(failed.read(parts_.segments, wanted));
            }
            QUEEN_TRY(auto rows, parts_.database.run(bind_acks(only, true, failed)));
            AckEffect& row = rows.at(0).row;
            if (row.wanted.empty()) {
                co_return std::move(row);
            }
            offsets = std::move(row.wanted);
        }
    }

    void finish(const CursorAcks& set, const Result<AckEffect>& row) {
        if (row) {
            announce_effect(parts_.announcer, parts_.registry, set.cursor, *row, &set);
        }
        record(set, row);
    }

    /// A row without outcomes applies every ack.
    void record(const CursorAcks& set, const Result<AckEffect>& row) {
        AckTally tally;
        LoggedAcks logged(set.cursor);
        FinishedJobs finished;
        for (std::size_t i = 0; i < set.items.size(); ++i) {
            AckItemResult& result = results_[set.positions[i]];
            if (!row) {
                result = {.error = row.error().message, .cause = row.error().code};
            } else if (row->error) {
                result.error = *row->error;
            } else {
                const auto outcome =
                    row->outcomes.empty() ? "applied" : std::string_view(row->outcomes.at(i));
                result = result_of(*set.items[i], outcome, *row);
            }
            tally.add(set.items[i]->status, result.success);
            if (result.success && !result.noop) {
                tally.add_attempt(request_.group, *set.items[i], result.dlq, result.dropped);
                finished.add(*set.items[i]);
                logged.add(*set.items[i], result.dlq || result.dropped);
            }
            tally.requests.dead_letters += result.dlq ? 1U : 0U;
            tally.dropped += result.dropped ? 1U : 0U;
        }
        if (row) {
            tally.requests.dead_letters +=
                static_cast<std::uint64_t>(std::ranges::count(row->outcomes, "late"));
            tally.add_effect(request_.group, *row);
            parts_.announcer.completed(request_.tenant, row->queue, request_.group, finished.count,
                                       finished.seconds);
            logged.write(parts_.activity.deliveries, *row);
        }
        tally.requests.acks = set.positions.front() == 0 ? 1U : 0U;
        tally.record(parts_.activity, request_.tenant, row ? row->queue : std::string_view());
    }

    Acks& owner_;
    const Dependencies& parts_;
    const AckRequest& request_;
    std::vector<AckItemResult> results_;
    const std::vector<CursorAcks> sets_;
    std::map<std::optional<std::size_t>, Located> located_; ///< by Origin::shared_queue
    Sets others_;
    bool late_ = false;
    std::vector<Alone> alone_;
    std::atomic<std::size_t> next_alone_{0};
};

Acks::Acks(Dependencies dependencies, Options options)
    : parts_(dependencies), options_(options),
      batchers_(new Batchers{{parts_.database, parts_.workers, parts_.clock,
                              [](auto sets) { return bind_acks(sets, false); }, kMaxCursors,
                              options.max_batches},
                             {parts_.clock,
                              [this] {
                                  return std::make_unique<AckBatcher>(
                                      parts_.database, parts_.workers, parts_.clock,
                                      [](auto sets) { return bind_acks(sets, true); }, kMaxCursors,
                                      Permits::kMinLimit);
                              }},
                             {parts_.database, parts_.workers, parts_.clock,
                              [](auto extensions) { return kRenew(extensions, false); },
                              kMaxCursors, options.max_batches}}) {}

Acks::~Acks() = default;

Task<std::vector<AckItemResult>> Acks::ack(const AckRequest& request) {
    parts_.activity.ack.requests.add();
    Operation operation(*this, request);
    co_return co_await operation.run(Start::now);
}

Task<std::vector<AckItemResult>> Acks::ack_beside(const AckRequest& request, Task<> pop,
                                                  std::stop_source failed) {
    parts_.activity.ack.requests.add();
    Operation operation(*this, request);
    std::vector<AckItemResult> results;
    if (!operation.allows_pop()) {
        co_await keep_results(operation.run(Start::now), results, std::move(failed));
        co_await pop;
        co_return results;
    }
    // Each task starts when the one before it waits. A pop that claims takes the acks along.
    std::vector<Task<>> tasks;
    tasks.push_back(keep_results(operation.run(Start::later), results, std::move(failed)));
    tasks.push_back(std::move(pop));
    tasks.push_back(start_waiting(parts_.batches));
    co_await when_all(std::move(tasks));
    co_return results;
}

Task<Result<Renewal>> Acks::extend(std::string_view tenant, Uuid lease_id,
                                   std::chrono::seconds time) {
    constexpr std::chrono::seconds kLongest{std::numeric_limits<std::int32_t>::max()};
    const std::string lease = to_string(lease_id);
    const Extension extension{tenant, lease,
                              static_cast<std::int32_t>(std::min(time, kLongest).count())};
    const std::span only(&extension, 1);
    auto shared = co_await batchers_->extensions.submit(only, parts_.clock.now() + options_.wait);
    QUEEN_TRY(const auto renewal, std::move(shared.at(0)));
    if (renewal) {
        co_return *renewal;
    }
    QUEEN_TRY(const auto rows, parts_.database.run(kRenew(only, true).owned_by(tenant)));
    co_return rows.at(0).row;
}

std::vector<std::pair<std::string_view, Permits::Stats>> Acks::permits() const {
    return {{kAck.statement.name, batchers_->acks.permits()},
            {kRenew.statement.name, batchers_->extensions.permits()}};
}

} // namespace queen::broker
