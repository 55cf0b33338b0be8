#include "broker/claims/consumer_batches.hpp"

#include "base/assert.hpp"
#include "broker/claims/claim_rows.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <set>

namespace queen::broker {
namespace {

using namespace store;
using Kind = ConsumerBatches::Kind;
using Completions = ConsumerBatches::Completions;
using Effects = ConsumerBatches::Effects;
using OnCompleted = ConsumerBatches::OnCompleted;
using Request = ConsumerBatches::Request;
using Outcomes = std::vector<std::optional<ConsumerBatches::Outcome>>;

/// A candidate counts as two completions. Each may need an advisory lock to create its cursor.
constexpr std::size_t kCandidateWeight = 2;

/// Acks do not wait for a pop that may take more messages than this. In one statement with their
/// acks, pops of 100 were 8% slower.
constexpr std::int32_t kMaxSharingPop = 16;

/// How often a pop waits for a locked cursor, for up to 100 ms each time.
constexpr int kMaxLockWaits = 10;

struct Candidate {
    Text queue, partition;
    QUEEN_SQL_ROW(candidate, queue, partition)
};
struct SourceOffers {
    std::vector<std::optional<std::int32_t>> counts;
    std::vector<bool> ignore_priority, want_load;
    QUEEN_SQL_ROW(offers, counts, ignore_priority, want_load)
};

using Consume = Query<std::vector<ConsumedRow>(
    Completions, std::vector<ClaimTerms>, std::vector<Candidate>, std::optional<SourceOffers>,
    bool wait, std::optional<Candidate> only, Bytea cached, bool shared, bool auto_ack)>;

// These differ only in their metrics and priority.
constexpr const char* kConsumeText =
    "select * from queen.consume($1, $2, $3, $4, $5, $6, $7, $8, $9)";
const Consume kPopList{"pop_list", kConsumeText, {.lane = Lane::pop}};
const Consume kListWithBacklogs{"pop_list_backlog", kConsumeText, {.lane = Lane::pop}};
const Consume kPinned{"pop_specific", kConsumeText, {.lane = Lane::pop}};
const Consume kComplete{"ack_multi", kConsumeText, {.lane = Lane::ack}};
const Consume kBoth{"ack_and_pop", kConsumeText, {.lane = Lane::ack}};

/// One statement.
class Batch {
public:
    Batch(SegmentCache& cache, std::span<const Request> requests)
        : requests_(requests), segments_(&cache) {
        for (const Request& request : requests) {
            std::visit([this](const auto& part) { add(part); }, request);
        }
        effects_.resize(completions_.size());
    }

    Task<Result<Outcomes>> run(Database& database, const OnCompleted& on_completed, bool wait,
                               SteadyTime deadline) {
        const std::string cached = segments_.listing();
        const auto& query = pops_.empty()           ? kComplete
                            : !completions_.empty() ? kBoth
                            : pinned_               ? kPinned
                            : offers_               ? kListWithBacklogs
                                                    : kPopList;
        QUEEN_TRY(auto rows, database.run(query(completions_, pops_, candidates_, offers_, wait,
                                                wait ? only_partition() : std::nullopt, cached,
                                                shared_, auto_ack_)
                                              .until(deadline)
                                              .accepting_unreplicated(auto_ack_)));
        results_ = read_claims(rows, pops_, segments_, claims_);
        for (AckEffect& effect : rows.at(0).acks) {
            const std::size_t index = effect.n - 1;
            if (effect.queue.empty()) { // the flat statement reads no names
                effect.queue = completions_.at(index).queue;
                effect.partition = completions_.at(index).partition;
            }
            // An ack that covers its lease has freed room only in the queue's own limit.
            if (effect.freed && effect.covered && is_full(completions_.at(index), effect)) {
                effect.freed = false;
            }
            if (on_completed) {
                on_completed(completions_.at(index), effect);
            }
            effects_.at(index) = std::move(effect);
        }
        co_return outcomes();
    }

private:
    void add(Completions more) {
        completions_.insert(completions_.end(), more.begin(), more.end());
    }

    void add(const ListClaim& claim) {
        if (claim.terms.wants_load || !claim.counts.empty()) {
            add_offer(claim);
        }
        claims_.push_back(&claim);
        ClaimTerms& pop = pops_.emplace_back(claim.terms);
        pop.first_candidate = static_cast<std::int32_t>(candidates_.size() + 1);
        std::int32_t likely = std::min(pop.partitions, pop.messages);
        for (const std::string& partition : claim.partitions) {
            candidates_.push_back({claim.queue, partition});
            if (likely-- > 0) {
                segments_.expect({pop.tenant.text, claim.queue, partition});
            }
        }
        pop.last_candidate = static_cast<std::int32_t>(candidates_.size());
        auto_ack_ = auto_ack_ || pop.auto_ack;
        pinned_ = pinned_ && claim.pinned;
        shared_ = shared_ && claim.shared;
    }

    void add_offer(const ListClaim& claim) {
        auto& [counts, ignore_priority, want_load] = offers_ ? *offers_ : offers_.emplace();
        counts.resize(candidates_.size());
        counts.insert(counts.end(), claim.counts.begin(), claim.counts.end());
        ignore_priority.resize(pops_.size());
        ignore_priority.push_back(claim.ignores_priorities);
        want_load.resize(pops_.size());
        want_load.push_back(claim.terms.wants_load);
    }

    /// The partition of the cursor that every request needs first, if that is the same.
    std::optional<Candidate> only_partition() const {
        std::set<std::array<std::string_view, 4>> cursors;
        for (const Completion& done : completions_) {
            cursors.insert({done.tenant.text, done.consumer_group, done.queue, done.partition});
        }
        for (const ListClaim* claim : claims_) {
            cursors.insert({claim->terms.tenant.text, claim->terms.consumer_group, claim->queue,
                            claim->partitions.front()});
        }
        if (cursors.size() != 1) {
            return std::nullopt;
        }
        const auto& [tenant, group, queue, partition] = *cursors.begin();
        return Candidate{queue, partition};
    }

    /// Whether a pop of this statement, which came after the acks, has left their queue at its
    /// limit. Waking other pops would then only make them compete with the next ack.
    bool is_full(const Completion& completion, const AckEffect& effect) const {
        for (std::size_t i = 0; i < pops_.size(); ++i) {
            const ClaimTerms& pop = pops_[i];
            if (results_[i] && results_[i]->full_for && results_[i]->exhausted.empty() &&
                pop.tenant.text == completion.tenant.text &&
                pop.consumer_group == completion.consumer_group &&
                candidates_.at(pop.first_candidate - 1).queue == effect.queue) {
                return true;
            }
        }
        return false;
    }

    Outcomes outcomes() {
        Outcomes all;
        all.reserve(requests_.size());
        auto effect = std::make_move_iterator(effects_.begin());
        auto result = results_.begin();
        for (const Request& request : requests_) {
            auto& outcome = all.emplace_back();
            if (const auto* completions = std::get_if<Completions>(&request)) {
                outcome = Effects(effect, effect + std::ssize(*completions));
                effect += std::ssize(*completions);
            } else if (auto& claimed = *result++) { // otherwise it joins the next batch
                outcome = std::move(*claimed);
            }
        }
        return all;
    }

    const std::span<const Request> requests_;
    ClaimedSegments segments_;
    std::vector<Completion> completions_;
    std::vector<Candidate> candidates_;
    std::vector<const ListClaim*> claims_;
    std::vector<ClaimTerms> pops_; ///< one for each of those
    std::optional<SourceOffers> offers_;
    bool auto_ack_ = false; ///< of any pop
    bool pinned_ = true;    ///< all pops
    bool shared_ = true;    ///< all pops
    Effects effects_;
    std::vector<std::optional<ClaimResult>> results_;
};

Task<Result<Outcomes>> run_batch(Database& database, SegmentCache& cache,
                                 const OnCompleted& on_completed, bool wait,
                                 std::span<const Request> requests, SteadyTime deadline) {
    Batch batch(cache, requests);
    co_return co_await batch.run(database, on_completed, wait, deadline);
}

/// An auto-ack pop returns its messages even if the standby has not confirmed the commit.
bool is_separate(const ListClaim& claim) {
    return claim.terms.auto_ack;
}

Kind kind_of(const ListClaim& claim) {
    if (is_separate(claim)) {
        return Kind::separate;
    }
    if (claim.shared) {
        return Kind::shared;
    }
    // A pinned pop may be waiting for the very partition that an ack frees.
    return claim.pinned || claim.terms.messages <= kMaxSharingPop ? Kind::ordered : Kind::separate;
}

std::size_t weight_of(const Request& request) {
    const auto* claim = std::get_if<ListClaim>(&request);
    return claim != nullptr ? kCandidateWeight * claim->partitions.size()
                            : std::get<Completions>(request).size();
}

std::string_view owner_of(const Request& request) {
    if (const auto* claim = std::get_if<ListClaim>(&request)) {
        return claim->terms.tenant.text;
    }
    const auto& completions = std::get<Completions>(request);
    return completions.empty() ? std::string_view() : completions.front().tenant.text;
}

Batcher<Request, ConsumerBatches::Outcome>::Options batching(Database& database,
                                                             SegmentCache& cache,
                                                             const OnCompleted& on_completed,
                                                             bool wait, std::size_t max_batches) {
    return {.run = std::bind_front(run_batch, std::ref(database), std::ref(cache),
                                   std::cref(on_completed), wait),
            .weight = weight_of,
            .max_weight = ConsumerBatches::kMaxCompletions,
            .max_batches = max_batches,
            .owner = owner_of};
}

/// The candidate whose lock kept a claim from taking anything; null if there is none.
const CandidateState* lost_lock(const ClaimResult& result) {
    const auto locked = std::ranges::find(result.states, true, &CandidateState::locked);
    return locked != result.states.end() && result.partitions.empty() && result.exhausted.empty()
               ? &*locked
               : nullptr;
}

} // namespace

std::size_t shared_queue_id(std::string_view tenant, std::string_view queue) {
    return std::hash<std::string>()(queue_key(tenant, queue));
}

ConsumerBatches::ConsumerBatches(Database& database, SegmentCache& cache, Workers& workers,
                                 const Clock& clock, std::size_t max_batches,
                                 OnCompleted on_completed)
    : on_completed_(std::move(on_completed)),
      batchers_{
          Batcher(workers, clock, batching(database, cache, on_completed_, false, max_batches)),
          Batcher(workers, clock, batching(database, cache, on_completed_, false, max_batches)),
          Batcher(workers, clock, batching(database, cache, on_completed_, false, max_batches))},
      waiting_(clock, [&] {
          return std::make_unique<Batcher>(
              workers, clock, batching(database, cache, on_completed_, true, Permits::kMinLimit));
      }) {}

Task<Result<Effects>> ConsumerBatches::complete(Completions completions,
                                                std::optional<std::size_t> shared_queue,
                                                SteadyTime deadline, Start start) {
    const auto waiting = shared_queue ? waiting_.find(*shared_queue) : decltype(waiting_)::Loan();
    Batcher& common = batcher_of(shared_queue ? Kind::shared : Kind::ordered);
    auto statement = waiting ? waiting->submit(completions, deadline)
                             : common.submit(completions, deadline, start);
    QUEEN_TRY(auto outcome, std::move(statement));
    auto& effects = std::get<Effects>(outcome);
    if (waiting || !shared_queue ||
        std::ranges::all_of(effects, &std::optional<AckEffect>::has_value)) {
        co_return std::move(effects);
    }
    co_return co_await complete_skipped(completions, std::move(effects), *shared_queue, deadline);
}

/// After a failure, the skipped ones stay so: the others have been committed.
Task<Result<Effects>> ConsumerBatches::complete_skipped(Completions completions, Effects effects,
                                                        std::size_t queue, SteadyTime deadline) {
    std::vector<Completion> skipped;
    for (std::size_t i = 0; i < effects.size(); ++i) {
        if (!effects[i]) {
            skipped.push_back(completions[i]);
        }
    }
    const auto waiting = waiting_.contend(queue);
    auto outcome = co_await waiting->submit(Completions(skipped), deadline);
    if (outcome) {
        auto next = std::get<Effects>(*outcome).begin();
        for (auto& effect : effects) {
            if (!effect) {
                effect = std::move(*next++);
            }
        }
    }
    co_return effects;
}

Task<Result<ClaimResult>> ConsumerBatches::claim(ListClaim claim, SteadyTime deadline) {
    QUEEN_ASSERT(!claim.partitions.empty(), "a claim needs a candidate");
    const Kind kind = kind_of(claim);
    const auto queue = [&] { // a separate claim stays apart from the acks there too
        return shared_queue_id(claim.terms.tenant.text, claim.queue) + (is_separate(claim) ? 1 : 0);
    };
    const bool counted = !claim.counts.empty();
    auto waiting = claim.shared && !(counted && stuck_.contains(claim, claim.partitions.front()))
                       ? waiting_.find(queue())
                       : decltype(waiting_)::Loan();
    std::vector<std::string> reordered;
    std::vector<std::int32_t> counts(claim.counts.begin(), claim.counts.end());
    claim.counts = counts;
    for (int waits = 0;; ++waits) {
        // SQL gives a negative count to no other key if its cursor is locked.
        for (std::size_t i = 0; i < counts.size(); ++i) {
            const bool keeps =
                claim.on_stall != OnStall::deal ||
                (waits < kMaxLockWaits && !stuck_.contains(claim, claim.partitions[i]));
            counts[i] = keeps ? -std::abs(counts[i]) : std::abs(counts[i]);
        }
        auto statement =
            waiting ? waiting->submit(claim, deadline) : batcher_of(kind).submit(claim, deadline);
        QUEEN_TRY(auto outcome, std::move(statement));
        auto& result = std::get<ClaimResult>(outcome);
        if (counted) {
            stuck_.note(claim, result, static_cast<bool>(waiting));
        }
        const CandidateState* locked = lost_lock(result);
        if (locked == nullptr || waits == kMaxLockWaits ||
            (locked->stalled && claim.on_stall == OnStall::report)) {
            co_return std::move(result);
        }
        if (reordered.empty()) {
            reordered.assign(claim.partitions.begin(), claim.partitions.end());
            claim.partitions = reordered;
        }
        // The statement waits for the first candidate.
        const auto first = std::ranges::find(reordered, locked->partition) - reordered.begin();
        std::rotate(reordered.begin(), reordered.begin() + first, reordered.end());
        std::rotate(counts.begin(), counts.begin() + std::min(first, std::ssize(counts)),
                    counts.end());
        waiting = waiting_.contend(queue());
    }
}

void ConsumerBatches::start_waiting() {
    for (Batcher& batcher : batchers_) {
        batcher.start_batches();
    }
}

Permits::Stats ConsumerBatches::permits(Kind kind) const {
    return batchers_.at(static_cast<std::size_t>(kind)).permits();
}

} // namespace queen::broker
