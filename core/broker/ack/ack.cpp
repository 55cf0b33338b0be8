#include "broker/ack/ack.hpp"

#include "base/await.hpp"
#include "base/text/text.hpp"
#include "broker/ack/cursor_acks.hpp"
#include "broker/ack/failed_messages.hpp"
#include "broker/consumer_batches.hpp"
#include "store/row_batcher.hpp"

namespace queen::broker {
namespace {

using namespace store;

// The sizes of batches bound how long their cursors stay locked. These three are guesses.
constexpr std::size_t kMaxCursors = 64;
/// More acks of one cursor run alone, so that they do not delay other consumers.
constexpr std::size_t kMaxSharedAcks = 1000;
/// Statements of one request that run at a time, so that it cannot occupy every connection.
constexpr std::size_t kMaxAlone = 16;

struct CursorArgument {
    LeasedCursor cursor;
    std::int32_t end; ///< the number of acks of this cursor and those before it
};
struct AckArgument {
    std::optional<Bytea> hash;
    std::optional<Offset> offset;
    Text status;
    Text error;
    std::optional<std::int32_t> delay_ms;
};
struct AckRow {
    AckEffect effect;
    std::optional<std::string> error;  ///< rejects all the acks
    std::vector<std::string> outcomes; ///< one for each ack
    std::vector<Offset> wanted;        ///< nothing was changed; see FailedMessages
};
struct Extension {
    Tenant tenant;
    Text lease;
    std::int32_t seconds;
};

using AckRows = std::vector<ForItem<AckRow>>;
using Cursors = std::span<const CursorArgument>;
using Arguments = std::span<const AckArgument>;

const Query<AckRows(Cursors, Arguments, bool wait)> kAck{
    "ack_by_hash",
    "select * from queen.log_ack_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, $11)" QUEEN_REPLICATED,
    {.lane = Lane::ack}};
const Query<AckRows(Cursors, Arguments, std::span<const FailedMessage>, bool final)>
    kAckDeadLetters{"ack_letters",
                    "select * from queen.log_ack_v1($1, $2, $3, $4, $5, $6, $7, $8, $9, $10, true, "
                    "queen._failed_messages($11, $12, $13, $14, $15, $16, $17, $18, $19), "
                    "$20)" QUEEN_REPLICATED,
                    {.lane = Lane::ack, .growth = Growth::dead_letters}};
const Query<std::vector<ForItem<Renewal>>(std::span<const Extension>, bool wait)> kRenew{
    "renew_lease", "select * from queen.log_renew_leases_v1($1, $2, $3, $4)", {.lane = Lane::ack}};

/// @param failed null for a statement that several requests share
Bound<AckRows> bind_acks(std::span<const CursorAcks* const> sets, const FailedMessages* failed) {
    std::vector<CursorArgument> cursors;
    std::vector<AckArgument> acks;
    for (const CursorAcks* set : sets) {
        for (std::size_t i = 0; i < set->items.size(); ++i) {
            const AckItem& item = *set->items[i];
            const TxnHash& hash = set->hashes[i];
            acks.push_back({hash == TxnHash{} ? std::nullopt : std::optional<Bytea>(hash.view()),
                            item.offset, name_of(item.status), item.error, item.delay_ms()});
        }
        cursors.push_back({set->cursor, static_cast<std::int32_t>(acks.size())});
    }
    return failed != nullptr && failed->needed()
               ? kAckDeadLetters(cursors, acks, failed->messages(), failed->final())
               : kAck(cursors, acks, failed != nullptr);
}

AckItemResult result_of(const AckItem& item, std::string_view outcome, const AckEffect& effect) {
    // Clients resend an ack whose response they lost, but a nack behind the cursor is too late.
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
    RowBatcher<const CursorAcks*, AckRow> acks;
    RowBatcher<Extension, Renewal> extensions;
};

/// One request. Each step passes on the sets of acks that it could not apply.
class Acks::Operation {
public:
    /// @param start of the first statement
    Operation(Acks& owner, const AckRequest& request, Start start)
        : owner_(owner), parts_(owner.parts_), request_(request), results_(request.items.size()),
          start_(start) {}

    Task<std::vector<AckItemResult>> run() {
        const std::vector<CursorAcks> sets = group();
        QUEEN_AWAIT(const auto others, complete_runs(sets));
        if (!others.empty()) {
            QUEEN_RUN(apply_shared(others));
        }
        if (!alone_.empty()) {
            std::vector<Task<>> tasks;
            while (tasks.size() < std::min(alone_.size(), kMaxAlone)) {
                tasks.push_back(apply_remaining());
            }
            QUEEN_RUN(when_all(std::move(tasks)));
        }
        co_return std::move(results_);
    }

private:
    using Sets = std::vector<const CursorAcks*>;
    struct Located {
        ConsumerBatches::Kind kind;
        Sets sets{};
        std::vector<CompletedRun> runs{}; ///< one for each set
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

    Task<Sets> complete_runs(const std::vector<CursorAcks>& sets) {
        Located ordered{ConsumerBatches::Kind::ordered};
        Located shared{ConsumerBatches::Kind::shared};
        Sets others;
        for (const CursorAcks& set : sets) {
            if (const auto found = set.locate(parts_.registry)) {
                Located& located = found->shared ? shared : ordered;
                located.sets.push_back(&set);
                located.runs.push_back(*found);
            } else {
                others.push_back(&set);
            }
        }
        for (const Located* located : {&ordered, &shared}) {
            if (!located->runs.empty()) {
                QUEEN_RUN(complete(*located, others));
            }
        }
        co_return others;
    }

    Task<> complete(const Located& located, Sets& skipped) {
        for (std::size_t done = 0; done < located.runs.size();) {
            const std::size_t count =
                std::min(located.runs.size() - done, ConsumerBatches::kMaxRuns);
            QUEEN_AWAIT(auto effects,
                        parts_.batches.complete(std::span(located.runs).subspan(done, count),
                                                located.kind, deadline(),
                                                std::exchange(start_, Start::now)));
            if (!effects) { // the remaining runs fail without an attempt
                for (const CursorAcks* set : std::span(located.sets).subspan(done)) {
                    finish(*set, fail(effects.error()));
                }
                co_return;
            }
            for (auto& effect : *effects) {
                const CursorAcks* set = located.sets[done++];
                if (effect) {
                    finish(*set, AckRow{.effect = std::move(*effect)});
                } else {
                    parts_.registry->refused();
                    skipped.push_back(set);
                }
            }
        }
    }

    Task<> apply_shared(const Sets& sets) {
        Sets shared;
        for (const CursorAcks* set : sets) {
            if (set->items.size() > kMaxSharedAcks) {
                alone_.push_back({set});
            } else {
                shared.push_back(set);
            }
        }
        QUEEN_AWAIT(auto rows, owner_.batchers_->acks.submit(shared, deadline()));
        for (std::size_t i = 0; i < shared.size(); ++i) {
            if (auto& row = rows[i]; !row) {
                finish(*shared[i], fail(row.error()));
            } else if (!*row) {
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
            QUEEN_AWAIT(const auto row, apply_alone(alone_[i].set, std::move(alone_[i].wanted)));
            finish(*alone_[i].set, row);
        }
    }

    Task<Result<AckRow>> apply_alone(const CursorAcks* set, std::vector<Offset> offsets) {
        FailedMessages failed;
        for (;;) {
            if (!offsets.empty()) {
                FailedMessages::Wanted wanted;
                wanted[set->cursor.partition_id].insert(offsets.begin(), offsets.end());
                QUEEN_CHECK(failed.read(parts_.segments, wanted));
            }
            const std::span only(&set, 1);
            QUEEN_TRY(auto rows,
                      parts_.database.run(bind_acks(only, &failed).owned_by(request_.tenant)));
            AckRow& row = rows.at(0).row;
            if (row.wanted.empty()) {
                co_return std::move(row);
            }
            offsets = std::move(row.wanted);
        }
    }

    /// A row without outcomes applies every ack.
    void finish(const CursorAcks& set, const Result<AckRow>& row) {
        AckTally tally;
        for (std::size_t i = 0; i < set.items.size(); ++i) {
            AckItemResult& result = results_[set.positions[i]];
            if (!row) {
                result = {.error = row.error().message, .cause = row.error().code};
            } else if (row->error) {
                result.error = *row->error;
            } else {
                const auto outcome =
                    row->outcomes.empty() ? "applied" : std::string_view(row->outcomes.at(i));
                result = result_of(*set.items[i], outcome, row->effect);
            }
            tally.add(set.items[i]->status, result.success);
            tally.requests.dead_letters += result.dlq ? 1U : 0U;
            tally.dropped += result.dropped ? 1U : 0U;
        }
        if (row) {
            announce_effect(parts_.announcer, parts_.registry, set.cursor, row->effect);
            tally.add(row->effect);
        }
        tally.requests.acks = set.positions.front() == 0 ? 1U : 0U;
        tally.record(parts_.activity, request_.tenant,
                     row ? row->effect.queue : std::string_view());
    }

    Acks& owner_;
    const Dependencies& parts_;
    const AckRequest& request_;
    std::vector<AckItemResult> results_;
    Start start_;
    std::vector<Alone> alone_;
    std::atomic<std::size_t> next_alone_{0};
};

Acks::Acks(Dependencies dependencies, Options options)
    : parts_(dependencies), options_(options),
      batchers_(new Batchers{{parts_.database, parts_.workers, parts_.clock,
                              [](auto sets) { return bind_acks(sets, nullptr); }, kMaxCursors,
                              options.max_batches},
                             {parts_.database, parts_.workers, parts_.clock,
                              [](auto extensions) { return kRenew(extensions, false); },
                              kMaxCursors, options.max_batches}}) {}

Acks::~Acks() = default;

Task<std::vector<AckItemResult>> Acks::ack(const AckRequest& request) {
    parts_.activity.ack.requests.add();
    Operation operation(*this, request, Start::now);
    QUEEN_RETURN(operation.run());
}

Task<std::vector<AckItemResult>> Acks::ack_beside(const AckRequest& request, Task<> pop,
                                                  std::stop_source failed) {
    parts_.activity.ack.requests.add();
    Operation operation(*this, request, Start::later);
    std::vector<AckItemResult> results;
    // Each task starts when the one before it waits. A pop that claims takes the acks along.
    std::vector<Task<>> tasks;
    tasks.push_back(keep_results(operation.run(), results, std::move(failed)));
    tasks.push_back(std::move(pop));
    tasks.push_back(start_waiting(parts_.batches));
    QUEEN_RUN(when_all(std::move(tasks)));
    co_return results;
}

Task<Result<Renewal>> Acks::extend(std::string_view tenant, Uuid lease_id,
                                   std::chrono::seconds time) {
    constexpr std::chrono::seconds kLongest{std::numeric_limits<std::int32_t>::max()};
    const std::string lease = to_string(lease_id);
    const Extension extension{tenant, lease,
                              static_cast<std::int32_t>(std::min(time, kLongest).count())};
    const std::span only(&extension, 1);
    QUEEN_AWAIT(auto shared,
                batchers_->extensions.submit(only, parts_.clock.now() + options_.wait));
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
