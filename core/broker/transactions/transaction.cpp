#include "broker/transactions/transaction.hpp"

#include "base/text/text.hpp"
#include "broker/ack/finished_jobs.hpp"
#include "broker/ack/logged_acks.hpp"
#include "broker/push/lost_race.hpp"
#include "broker/timers/timers.hpp"
#include "broker/transactions/rejections.hpp"
#include "broker/transactions/transaction_batches.hpp"
#include "broker/transactions/transaction_statement.hpp"
#include "store/replication.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using Verdict = TransactionResult::Verdict;

/// The most attempts of a statement that keeps losing races.
constexpr int kAttempts = 3;

TransactionResult ended(Verdict verdict, Error error) {
    return {.id = {}, .verdict = verdict, .error = std::move(error)};
}

bool does_nothing(const TransactionRequest& request) {
    return request.pushes.empty() && request.acks.empty() && request.required_leases.empty() &&
           request.timers.empty() && request.kv.empty() && request.positions.empty() &&
           !request.cycle;
}

void count(metrics::TransactionCounters& counters, Verdict verdict) {
    const bool rejected = verdict == Verdict::rejected_ack || verdict == Verdict::skipped ||
                          verdict == Verdict::kv_conflict;
    (verdict == Verdict::committed   ? counters.committed
     : verdict == Verdict::duplicate ? counters.duplicate
     : rejected                      ? counters.rejected
                                     : counters.failed)
        .add();
}

} // namespace

/// One transaction whose timers are staged.
class Transactions::Operation {
public:
    Operation(Transactions& owner, TransactionRequest& request)
        : owner_(owner), parts_(owner.parts_), request_(request),
          prepared_{request, lay_out(request.pushes, owner.ids_)} {
        for (PushItem& item : request.pushes) {
            item.producer_sub = request.producer_sub;
        }
        for (const auto& group : prepared_.layout.groups) {
            prepared_.forms.push_back({parts_.encryption.wanted(request.tenant, group.queue)});
        }
    }

    Task<TransactionResult> run() {
        for (const auto& ack : request_.acks) {
            const auto id = parse_uuid(ack.item.partition_id);
            if (!id) {
                co_return rejection_of_partition_ids(request_);
            }
            prepared_.ack_partitions.push_back(*id);
        }
        if (does_nothing(request_)) {
            co_return TransactionResult{};
        }
        auto batched = co_await owner_.batches_->try_commit(prepared_);
        if (!batched) {
            co_return rejection_of(std::move(batched.error()), prepared_);
        }
        if (*batched) {
            co_return finish(**batched);
        }
        co_return co_await run_alone();
    }

private:
    /// An attempt that asks for another encryption mode or for dead letters has changed nothing.
    Task<TransactionResult> run_alone() {
        FailedMessages failed;
        for (int races = 0;;) {
            auto attempt =
                co_await commit_alone(parts_.database, *owner_.writer_, prepared_, failed);
            if (attempt) {
                co_return finish(*attempt);
            }
            const Error& error = attempt.error();
            if (error.sqlstate == kWrongEncryptionMode) {
                if (auto changed = change_modes(error); !changed) {
                    const bool no_key = changed.error().code == Errc::conflict;
                    co_return ended(no_key ? Verdict::no_key : Verdict::failed, changed.error());
                }
            } else if (error.sqlstate == kWantsDeadLetters) {
                const auto wanted = wanted_messages(error);
                const auto read = co_await failed.read(parts_.segments, wanted);
                if (!read) {
                    co_return ended(Verdict::failed, read.error());
                }
            } else if (error.sqlstate == kJobsExist &&
                       leave_out(existing_jobs(error, prepared_.layout))) {
                continue;
            } else if (const auto repeats = repeated_ids(error, prepared_); !repeats.empty()) {
                const auto freed = co_await free_ids(parts_.database, repeats);
                if (!freed) {
                    co_return ended(Verdict::failed, freed.error());
                }
                if (freed->empty()) {
                    co_return co_await reject(error);
                }
            } else if (!lost_a_race(error) || ++races == kAttempts) {
                co_return co_await reject(error);
            }
        }
    }

    /// Takes pushes out of the transaction. @return whether there were any
    bool leave_out(std::vector<std::size_t> items) {
        std::ranges::sort(items);
        auto& groups = prepared_.layout.groups;
        for (auto g = std::ssize(groups) - 1; g >= 0; --g) {
            const auto group = groups.begin() + g;
            std::erase_if(group->items,
                          [&](std::size_t i) { return std::ranges::binary_search(items, i); });
            if (group->items.empty()) {
                groups.erase(group);
                prepared_.forms.erase(prepared_.forms.begin() + g);
            }
        }
        return !items.empty();
    }

    Result<void> change_modes(const Error& error) {
        const auto modes = wanted_modes(error);
        for (const auto& [group, encrypted] : modes) {
            const auto& queue = prepared_.layout.groups.at(group).queue;
            const auto changed =
                parts_.encryption.change(prepared_.forms[group], request_.tenant, queue, encrypted);
            if (!changed) {
                return fail(changed.error().code,
                            "queue " + quoted_name(queue) + ": " + changed.error().message);
            }
        }
        return modes.empty() ? fail(error) : Result<void>();
    }

    Task<TransactionResult> reject(const Error& error) {
        TransactionResult result = rejection_of(error, prepared_);
        // These tell a client that its earlier attempt committed. They were rolled back, so the
        // statement has not waited for the standby.
        if (result.verdict == Verdict::duplicate || result.verdict == Verdict::kv_conflict ||
            (result.verdict == Verdict::rejected_ack && error.sqlstate != kCycleRejected)) {
            const auto replicated =
                co_await await_replication(parts_.database, store::Lane::ack, request_.tenant);
            if (!replicated) {
                co_return ended(Verdict::failed, replicated.error());
            }
        }
        co_return result;
    }

    TransactionResult finish(CommittedTransaction& committed) const {
        announce(committed);
        record(committed);
        TransactionResult result{.id = {},
                                 .kv = {.results = std::move(committed.kv)},
                                 .acks = std::vector<TransactionResult::Ack>(request_.acks.size()),
                                 .timers = std::move(committed.timers),
                                 .cycle = std::move(committed.cycle)};
        const auto& slots = prepared_.layout.slots;
        result.pushes.resize(slots.size(), {.message_id = {}, .duplicate = true}); // unless stored
        for (std::size_t g = 0; g < committed.pushes.size(); ++g) {
            auto offset = committed.pushes[g].first.value();
            for (const auto i : prepared_.layout.groups[g].items) {
                result.pushes[i] = {slots[i].message_id, false, Offset{offset++},
                                    committed.pushes[g].created_at};
            }
        }
        for (std::size_t i = 0; i < slots.size(); ++i) {
            result.pushes[i] = result.pushes[slots[i].leader];
            result.pushes[i].duplicate |= slots[i].leader != i;
        }
        for (const AppliedAcks& acks : committed.acks) {
            for (const auto i : acks.filed) {
                result.acks.at(i).dlq = true;
            }
            for (const auto i : acks.dropped) {
                result.acks.at(i).dropped = true;
            }
            for (const auto i : acks.redelivered) {
                result.acks.at(i).redelivery = true;
            }
        }
        return result;
    }

    void announce(const CommittedTransaction& committed) const {
        std::map<std::string_view, std::vector<Arrival>> arrivals;
        for (std::size_t i = 0; i < prepared_.layout.groups.size(); ++i) {
            const auto& group = prepared_.layout.groups[i];
            Arrival arrival{group.partition, committed.pushes[i].partition_id, group.items.size()};
            for (const std::size_t item : group.items) {
                arrival.priority = std::max(arrival.priority, request_.pushes[item].job.priority);
            }
            arrivals[group.queue].push_back(std::move(arrival));
        }
        for (const auto& [queue, list] : arrivals) {
            parts_.announcer.arrived(request_.tenant, queue, plugin::Origin::transaction, list);
        }
        for (const AppliedAcks& acks : committed.acks) {
            announce_effect(parts_.announcer, parts_.registry,
                            {request_.tenant, acks.partition_id, acks.group, acks.lease},
                            acks.effect);
        }
        std::ranges::for_each(committed.moved, std::cref(parts_.moved));
        parts_.timers.notify_driver(committed.timers);
    }

    void record(const CommittedTransaction& committed) const {
        std::map<std::string_view, AckTally> by_queue;
        std::uint64_t stored = 0;
        for (const auto& group : prepared_.layout.groups) {
            by_queue[group.queue].messages.push_messages += group.items.size();
            stored += group.items.size();
        }
        parts_.activity.push.messages.add(stored);
        parts_.activity.push.duplicates.add(request_.pushes.size() - stored);
        for (const AppliedAcks& acks : committed.acks) {
            AckTally& tally = by_queue[acks.effect.queue];
            LoggedAcks logged({request_.tenant, acks.partition_id, acks.group, acks.lease});
            FinishedJobs finished;
            for (const auto i : acks.positions) {
                tally.add(request_.acks.at(i).item.status, true);
                const bool is_filed = std::ranges::contains(acks.filed, i);
                const bool is_dropped = std::ranges::contains(acks.dropped, i);
                tally.add_attempt(acks.group, request_.acks.at(i).item, is_filed, is_dropped);
                finished.add(request_.acks.at(i).item);
                logged.add(request_.acks.at(i).item, is_filed || is_dropped);
            }
            tally.add_effect(acks.group, acks.effect);
            parts_.announcer.completed(request_.tenant, acks.effect.queue, acks.group,
                                       finished.count, finished.seconds);
            logged.write(parts_.activity.deliveries, acks.effect);
            tally.requests.dead_letters += acks.filed.size();
            tally.dropped += acks.dropped.size();
        }
        for (auto& [queue, tally] : by_queue) {
            tally.requests.transactions = 1;
            tally.record(parts_.activity, request_.tenant, queue);
        }
    }

    Transactions& owner_;
    const Dependencies& parts_;
    const TransactionRequest& request_;
    PreparedTransaction prepared_;
};

Transactions::Transactions(Dependencies dependencies, Options options)
    : parts_(std::move(dependencies)),
      writer_(std::make_unique<SegmentWriter>(
          SegmentPacker(options.zstd_level, parts_.encryption.cipher()), parts_.dedup)),
      batches_(std::make_unique<TransactionBatches>(parts_, *writer_, options)) {}

Transactions::~Transactions() = default;

Task<TransactionResult> Transactions::run(TransactionRequest& request) {
    TransactionResult result;
    if (!request.kv.empty() && !parts_.kv_enabled()) {
        result.verdict = Verdict::kv_disabled;
    } else if (!parts_.timers.accepts(request.timers)) {
        parts_.timers.count_rejected(metrics::TimerRefused::disabled);
        result.verdict = Verdict::timers_disabled;
    } else {
        const auto staged = co_await parts_.timers.stage(request.tenant, request.timers);
        if (staged) {
            Operation operation(*this, request);
            result = co_await operation.run();
            count(parts_.activity.transaction, result.verdict);
        } else {
            result = ended(Verdict::timers_not_staged, staged.error());
        }
    }
    result.id = ids_.next();
    co_return result;
}

Permits::Stats Transactions::permits() const {
    return batches_->permits();
}

} // namespace queen::broker
