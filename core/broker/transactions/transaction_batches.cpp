#include "broker/transactions/transaction_batches.hpp"

#include "broker/push/append.hpp"
#include "broker/push/lost_race.hpp"
#include "broker/transactions/cycle_arguments.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <numeric>
#include <unordered_set>

namespace queen::broker {
namespace {

using namespace store;
using Member = TransactionBatches::Member;
using Members = std::span<const Member* const>;
using BatchOutcomes = TransactionBatches::Batcher::Outcomes;

// A weight stands for the time that a transaction adds to its batch. These are guesses.
constexpr std::size_t kBatchWeight = 256;
constexpr std::size_t kMaxMemberWeight = 128;
constexpr std::size_t kBytesPerWeight = 4096;
/// Also limits the advisory locks of a batch to 32.
constexpr std::size_t kCycleWeight = 8;

/// The SQLSTATE for a unit of which only some segments could be stored.
constexpr std::string_view kPartlyStored = "QTXN1";
constexpr std::string_view kLockTimeout = "55P03", kDiskFull = "53100";

struct UnitCompletion {
    std::int32_t unit;
    Completion completion;
    bool must_release;
    QUEEN_SQL_ROW(unit_completion, unit, completion, must_release)
};
struct UnitSegment {
    std::int32_t unit;
    SegmentArgument segment;
    QUEEN_SQL_ROW(unit_segment_v2, unit, segment)
};
struct UnitCycle {
    std::int32_t unit;
    CycleArgument cycle;
    std::vector<StateArgument> changes;
    QUEEN_SQL_ROW(unit_cycle, unit, cycle, changes)
};
struct BatchRow {
    std::vector<std::int32_t> failed;
    // Of the committed units, in order.
    std::vector<AckEffect> acks;
    std::vector<AppendRow> pushes;
};

const Query<BatchRow(std::vector<UnitCompletion>, std::vector<UnitSegment>, std::vector<UnitCycle>,
                     bool wait)>
    kCommit{"transaction_multi", "select * from queen.log_transactions_v3($1, $2, $3, $4)"};

/// Arranges the transactions of one batch. Those that push to the same partition share a segment,
/// and so form a unit that commits or fails as a whole.
class Plan {
public:
    explicit Plan(Members members) : members_(members), parents_(members.size()) {
        std::iota(parents_.begin(), parents_.end(), 0);
        for (std::size_t i = 0; i < members.size(); ++i) {
            // A transaction that conflicts with an earlier one, as a resend does, has to wait for
            // that one's result.
            if (const auto keys = partition_keys(*members[i]); !conflicts(*members[i], keys)) {
                add(i, keys);
            }
        }
    }

    Bound<BatchRow> bind(const SegmentWriter& writer, bool wait) {
        std::vector<UnitSegment> segments;
        segments_.reserve(shared_.size()); // the arguments refer to them
        for (const Shared& shared : shared_) {
            const std::string& tenant = members_[shared.owner]->transaction->request.tenant;
            segments_.push_back(writer.pack(tenant, shared.parts, shared.encrypted));
            segments.push_back({unit_of(shared.owner), segment_argument(segments_.back())});
        }
        std::vector<UnitCompletion> runs;
        std::vector<UnitCycle> cycles;
        bool stores = false;
        for (const Taken& taken : taken_) {
            const Member& member = *members_[taken.index];
            const auto& cycle = member.transaction->request.cycle;
            for (const Completion& run : member.runs) {
                runs.push_back({unit_of(taken.index), run, cycle && cycle->release_lease});
            }
            if (cycle) {
                cycles.push_back({unit_of(taken.index),
                                  cycle_argument(member.transaction->request.tenant, *cycle),
                                  state_arguments(*cycle)});
            }
            stores = stores || member.transaction->stores();
        }
        return kCommit(runs, segments, cycles, wait)
            .in(segments_.empty() ? Lane::ack : Lane::push)
            .adding(stores ? Growth::data : Growth::none);
    }

    BatchOutcomes read(BatchRow& row, const SegmentWriter& writer) {
        const auto committed = [&](std::size_t member) {
            return !std::ranges::contains(row.failed, unit_of(member));
        };
        std::vector<AppendedPushes> appended(segments_.size()); // the next part of each
        for (std::size_t i = 0, next = 0; i < segments_.size(); ++i) {
            if (committed(shared_[i].owner)) {
                const PushOutcome outcome = outcome_of(std::move(row.pushes.at(next++)));
                writer.stored(segments_[i], outcome);
                appended[i] = {outcome.partition_id, outcome.base, outcome.created_at};
            }
        }
        BatchOutcomes outcomes(members_.size());
        std::size_t next_run = 0;
        for (const Taken& taken : taken_) {
            auto& outcome = outcomes[taken.index].emplace();
            if (!committed(taken.index)) {
                continue;
            }
            CommittedTransaction& result = outcome.emplace();
            const auto& groups = members_[taken.index]->transaction->layout.groups;
            for (std::size_t g = 0; g < groups.size(); ++g) {
                AppendedPushes& part = appended[taken.segments[g]];
                result.pushes.push_back(part);
                part.first = Offset{part.first.value() + std::ssize(groups[g].items)};
            }
            for (const CursorAcks& acks : members_[taken.index]->acks) {
                const AckEffect& effect = row.acks.at(next_run++);
                result.cycle = {effect.queue, static_cast<std::size_t>(effect.completed),
                                effect.released};
                result.acks.push_back({acks.cursor.partition_id, std::string(acks.cursor.group),
                                       effect, std::string(acks.cursor.lease), acks.positions});
            }
        }
        return outcomes;
    }

    /// The outcomes after a rollback. With `partly_stored`, a unit with several segments caused it,
    /// so the other units join the next batch.
    BatchOutcomes rolled_back(bool partly_stored) {
        std::vector<std::size_t> segments(members_.size());
        for (const Shared& shared : shared_) {
            ++segments[root_of(shared.owner)];
        }
        BatchOutcomes outcomes(members_.size());
        for (const Taken& taken : taken_) {
            if (!partly_stored || segments[root_of(taken.index)] > 1) {
                outcomes[taken.index].emplace();
            }
        }
        return outcomes;
    }

private:
    /// The messages for one partition.
    struct Shared {
        std::size_t owner; ///< its first member
        bool encrypted;
        std::vector<SegmentPacker::Part> parts{};
        std::unordered_set<TxnHash> hashes{};
    };
    struct Taken {
        std::size_t index;
        std::vector<std::size_t> segments{}; ///< for each group of its layout
    };

    static std::vector<std::string> partition_keys(const Member& member) {
        std::vector<std::string> keys;
        for (const auto& group : member.transaction->layout.groups) {
            keys.push_back(
                partition_key(member.transaction->request.tenant, group.queue, group.partition));
        }
        return keys;
    }

    /// The groups of a stream's source partition share its state, so a cycle takes all its cursors.
    static std::pair<Uuid, std::string_view> cursor_key(const Member& member,
                                                        const Completion& run) {
        return {run.partition_id, member.transaction->request.cycle ? "" : run.consumer_group};
    }

    bool conflicts(const Member& member, const std::vector<std::string>& keys) const {
        for (const Completion& run : member.runs) {
            const auto [partition, group] = cursor_key(member, run);
            const auto first = cursors_.lower_bound({partition, ""});
            if (first != cursors_.end() && first->first == partition &&
                (group.empty() || first->second.empty() || cursors_.contains({partition, group}))) {
                return true;
            }
        }
        const PushLayout& layout = member.transaction->layout;
        for (std::size_t g = 0; g < keys.size(); ++g) {
            const auto found = by_partition_.find(keys[g]);
            if (found == by_partition_.end()) {
                continue;
            }
            const Shared& shared = shared_[found->second];
            if (shared.encrypted != member.transaction->forms[g].encrypted ||
                std::ranges::any_of(layout.groups[g].items, [&](std::size_t item) {
                    return shared.hashes.contains(layout.slots[item].hash);
                })) {
                return true;
            }
        }
        return false;
    }

    void add(std::size_t index, const std::vector<std::string>& keys) {
        const Member& member = *members_[index];
        const PreparedTransaction& transaction = *member.transaction;
        Taken& taken = taken_.emplace_back(Taken{index});
        for (const Completion& run : member.runs) {
            cursors_.insert(cursor_key(member, run));
        }
        for (std::size_t g = 0; g < keys.size(); ++g) {
            const auto [place, added] = by_partition_.try_emplace(keys[g], shared_.size());
            if (added) {
                shared_.push_back({index, transaction.forms[g].encrypted});
            }
            Shared& shared = shared_[place->second];
            shared.parts.push_back(transaction.part(g));
            for (const auto item : transaction.layout.groups[g].items) {
                shared.hashes.insert(transaction.layout.slots[item].hash);
            }
            parents_[root_of(index)] = root_of(shared.owner);
            taken.segments.push_back(place->second);
        }
    }

    std::size_t root_of(std::size_t member) const {
        while (parents_[member] != member) {
            member = parents_[member];
        }
        return member;
    }
    std::int32_t unit_of(std::size_t member) const {
        return static_cast<std::int32_t>(root_of(member));
    }

    const Members members_;
    std::vector<std::size_t> parents_; ///< a disjoint-set forest, whose roots are the units
    std::vector<Taken> taken_;
    std::vector<Shared> shared_;
    std::vector<PushSegment> segments_; ///< `shared_`, packed
    std::unordered_map<std::string, std::size_t> by_partition_;
    std::set<std::pair<Uuid, std::string_view>> cursors_;
};

std::size_t transaction_weight(const PreparedTransaction& transaction) {
    const TransactionRequest& request = transaction.request;
    constexpr std::size_t kItemBytes = 128;
    std::size_t bytes = (request.pushes.size() + request.acks.size()) * kItemBytes;
    for (const PushItem& item : request.pushes) {
        bytes += item.payload.size() + item.headers.size();
    }
    std::size_t weight = std::max<std::size_t>(transaction.layout.groups.size(), 1);
    if (request.cycle) {
        weight += kCycleWeight + request.cycle->changes.size() / 2;
        for (const auto& [key, value] : request.cycle->changes) {
            bytes += value ? value->json.size() : 0;
        }
    }
    return weight + bytes / kBytesPerWeight;
}

} // namespace

TransactionBatches::TransactionBatches(const Transactions::Dependencies& parts,
                                       const SegmentWriter& writer, Transactions::Options options)
    : parts_(parts), writer_(writer), wait_(options.wait),
      shared_(make_batcher(false, options.max_batches)) {
    for (auto& batcher : waiting_) {
        batcher = make_batcher(true, Permits::kMinLimit);
    }
}

std::unique_ptr<TransactionBatches::Batcher>
TransactionBatches::make_batcher(bool wait, std::size_t max_batches) {
    return std::make_unique<Batcher>(
        parts_.workers, parts_.clock,
        Batcher::Options{.run = std::bind_front(&TransactionBatches::run, this, wait),
                         .weight = [](const Member* member) { return member->weight; },
                         .max_weight = kBatchWeight,
                         .max_batches = max_batches,
                         .owner = [](const Member* member) -> std::string_view {
                             return member->transaction->request.tenant;
                         }});
}

std::optional<Member> TransactionBatches::admit(const PreparedTransaction& transaction) const {
    const TransactionRequest& request = transaction.request;
    Member member{.transaction = &transaction, .weight = transaction_weight(transaction)};
    if (!request.timers.empty() || !request.kv.empty() || !request.positions.empty() ||
        (request.cycle && request.acks.empty()) || member.weight > kMaxMemberWeight) {
        return std::nullopt;
    }
    const auto& required = request.required_leases;
    AckGrouper grouper;
    for (std::size_t i = 0; i < request.acks.size(); ++i) {
        const auto& [item, group] = request.acks[i];
        // An ack without a lease takes its cursor's, if that is one of the required ones.
        const auto& lease =
            item.lease_id.empty() && !required.empty() ? required[0] : item.lease_id;
        grouper.add({request.tenant, transaction.ack_partitions[i], group, lease}, i, item);
    }
    member.acks = std::move(grouper).finish();
    // A run proves that its lease is live.
    std::set<std::string_view> unproven(required.begin(), required.end());
    for (const CursorAcks& acks : member.acks) {
        const auto run = acks.locate(parts_.registry);
        if (!run || run->completion.individual) {
            return std::nullopt;
        }
        member.runs.push_back(run->completion);
        unproven.erase(acks.cursor.lease);
    }
    member.weight += member.runs.size() / 2;
    return unproven.empty() ? std::optional(std::move(member)) : std::nullopt;
}

Task<Result<TransactionBatches::Outcome>>
TransactionBatches::try_commit(const PreparedTransaction& transaction) {
    const auto member = admit(transaction);
    if (!member) {
        co_return Outcome();
    }
    const auto deadline = parts_.clock.now() + wait_;
    QUEEN_TRY(auto outcome, shared_->submit(&*member, deadline));
    if (outcome) {
        co_return outcome;
    }
    const auto group = std::hash<std::string>()(transaction.request.tenant) % kWaitingGroups;
    co_return co_await waiting_.at(group)->submit(&*member, deadline);
}

Task<Result<BatchOutcomes>> TransactionBatches::run(bool wait, Members members,
                                                    SteadyTime deadline) {
    Plan plan(members);
    const std::string_view owner =
        wait ? members.front()->transaction->request.tenant : std::string_view("transactions");
    auto row =
        co_await parts_.database.run(plan.bind(writer_, wait).owned_by(owner).until(deadline));
    if (row) {
        co_return plan.read(*row, writer_);
    }
    const Error& error = row.error();
    // A full disk does not stop the members that store nothing.
    if (error.sqlstate == kPartlyStored || error.sqlstate == kLockTimeout || lost_a_race(error) ||
        error.sqlstate == kDiskFull) {
        co_return plan.rolled_back(error.sqlstate == kPartlyStored);
    }
    co_return fail(error);
}

} // namespace queen::broker
