#include "broker/queues/moves.hpp"

#include "base/await.hpp"
#include "base/text/text.hpp"
#include "broker/ack/ack.hpp"
#include "broker/pop/pop.hpp"
#include "broker/queues/queue_records.hpp"
#include "broker/queues/redrive_origin.hpp"
#include "broker/transactions/transaction.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <deque>
#include <map>
#include <set>

namespace queen::broker {
namespace {

using namespace store;
using namespace std::chrono_literals;

// Guesses. A batch must take much less than the move's lease of 30 s.
constexpr std::int64_t kMaxBatch = 100;
constexpr std::int32_t kLeaseSeconds = 20;

const Query<std::optional<Uuid>(Tenant, Text source, Text destination, std::int32_t per_second,
                                std::int64_t total)>
    kStart{"start_move", "select queen.start_move_v1($1, $2, $3, $4, $5)"};
const Query<bool(Uuid, std::int64_t moved, Text status, Text failure)> kUpdate{
    "update_move", "select queen.update_move_v1($1, $2, $3, $4)"};
const Query<std::vector<Move>(Tenant, Text source)> kListMoves{
    "list_moves", "select * from queen.list_moves_v1($1, $2)", kRead};
const Query<std::vector<Move>()> kAdopt{"adopt_moves", "select * from queen.adopt_moves_v1()"};

PopRequest next_pop(const Move& move) {
    PopRequest request;
    request.tenant = move.tenant;
    request.queue = move.source;
    request.group = kQueueModeGroup;
    request.batch = static_cast<std::int32_t>(std::min<std::int64_t>(
        {move.total - move.moved, kMaxBatch, move.per_second > 0 ? move.per_second : kMaxBatch}));
    request.partitions = request.batch;
    request.lease_seconds = kLeaseSeconds;
    request.creates_queue = false;
    request.wait = true; // a candidate source may still be loading the queue
    request.timeout = 2s;
    return request;
}

/// The transaction that moves a delivery, with the bytes that it points to.
struct MovedBatch {
    TransactionRequest transaction;
    std::deque<std::string> bytes;
    std::set<std::string> destinations;
};

/// The messages that have no destination, by partition and offset. They stay leased until the end.
using Skipped = std::map<std::pair<Uuid, Offset>, AckItem>;

/// @errors conflict: the move cannot continue
Result<void> fill(MovedBatch& batch, Delivery& delivery, const Move& move, Skipped& skipped) {
    batch.transaction.tenant = move.tenant;
    for (std::size_t i = 0; i < delivery.partitions(); ++i) {
        const Delivery::Partition partition = delivery.partition(i);
        const auto damage = delivery.read(i, [&](const DeliveredMessage& message) {
            AckItem ack;
            ack.partition_id = to_string(partition.id);
            ack.lease_id = delivery.lease_id();
            ack.offset = message.offset;
            const auto origin = origin_in(message.headers);
            if (move.destination.empty() && !origin) {
                ack.status = AckStatus::postponed;
                skipped[{partition.id, message.offset}] = std::move(ack);
                return;
            }
            batch.transaction.acks.push_back({std::move(ack), std::string(kQueueModeGroup)});
            PushItem& push = batch.transaction.pushes.emplace_back();
            push.queue = move.destination.empty() && origin ? origin->queue : move.destination;
            push.partition = partition.name;
            push.payload = batch.bytes.emplace_back(message.payload);
            push.headers = batch.bytes.emplace_back(without_origin(message.headers));
            push.trace_id = message.trace_id;
            batch.destinations.insert(push.queue);
        });
        if (!damage.empty()) {
            return fail(Errc::conflict, damage.front());
        }
    }
    return {};
}

/// @return the number of messages that were moved
/// @errors conflict: the move cannot continue
Task<Result<std::int64_t>> move_batch(Engine& engine, const Move& move, Skipped& skipped) {
    QUEEN_TRY(Delivery delivery, engine.pop.pop(next_pop(move)));
    MovedBatch batch;
    QUEEN_CHECK(fill(batch, delivery, move, skipped));
    for (const std::string& queue : batch.destinations) { // the push would create it
        const bool valid = check_name("queue", queue).has_value();
        std::optional<QueueRecord> record;
        if (valid) {
            QUEEN_TRY(record, read_queue_record(engine, move.tenant, queue));
        }
        // A newer queue of that name is what the previous batch left if it raced with the deletion.
        if (!record || record->created_at > move.started_at) {
            co_return fail(Errc::conflict, std::string(Move::kNoDestination));
        }
    }
    auto result = co_await engine.transactions.run(batch.transaction);
    if (result.verdict != TransactionResult::Verdict::committed) {
        const bool permanent = result.verdict == TransactionResult::Verdict::no_key;
        co_return fail(permanent ? Errc::conflict : Errc::transient, result.error.message);
    }
    delivery.confirm(delivery.partitions());
    co_return std::ssize(batch.transaction.pushes);
}

Task<> hand_back(Engine& engine, const Move& move, const Skipped& skipped) {
    AckRequest request{move.tenant, std::string(kQueueModeGroup), {}};
    for (const auto& entry : skipped) {
        request.items.push_back(entry.second);
    }
    co_await engine.acks.ack(request);
}

} // namespace

Task<Result<std::optional<Uuid>>> Moves::start(Move move) {
    QUEEN_TRY(const MessageCounts counts, count_messages(engine_, move.tenant, move.source));
    move.total = counts.waiting;
    QUEEN_TRY(const auto id, engine_.database.run(kStart(move.tenant, move.source, move.destination,
                                                         move.per_second, move.total)));
    if (!id) {
        co_return id;
    }
    QUEEN_TRY(auto recorded, list(move.tenant, move.source));
    if (const auto started = std::ranges::find(recorded, *id, &Move::id);
        started != recorded.end()) {
        spawn(run(std::move(*started)));
    }
    co_return id;
}

Task<Result<std::vector<Move>>> Moves::list(std::string_view tenant, std::string_view source) {
    return engine_.database.run(kListMoves(tenant, source));
}

Task<Result<void>> Moves::cancel(const Move& move) {
    QUEEN_CHECK(engine_.database.run(kUpdate(move.id, 0, "cancelled", "")));
    co_return {};
}

Task<Result<void>> Moves::adopt() {
    QUEEN_TRY(auto moves, engine_.database.run(kAdopt()));
    for (Move& move : moves) {
        spawn(run(std::move(move)));
    }
    co_return {};
}

/// After any other error the move stays running, and is adopted when its lease has expired.
Task<> Moves::run(Move move) {
    const auto result = co_await move_all(move);
    if (!result && result.error().code == Errc::conflict) {
        std::ignore =
            co_await engine_.database.run(kUpdate(move.id, 0, "failed", result.error().message));
    }
}

Task<Result<void>> Moves::move_all(Move& move) {
    std::int64_t count = 0;
    Skipped skipped;
    for (bool done = move.moved >= move.total;;) {
        if (done && !skipped.empty()) {
            co_await hand_back(engine_, move, skipped);
            QUEEN_CHECK(engine_.database.run(kUpdate(move.id, count, Move::kRunning, "")));
            co_return fail(Errc::conflict,
                           "a message was not redriven, so the move needs a destination");
        }
        QUEEN_TRY(
            const bool running,
            engine_.database.run(kUpdate(move.id, count, done ? "completed" : Move::kRunning, "")));
        if (!running) {
            co_return {};
        }
        if (count > 0 && move.per_second > 0) {
            const auto pause = std::chrono::milliseconds(1s) * count / move.per_second;
            co_await sleep_until(ticker_, workers_, engine_.clock.now() + pause);
            QUEEN_TRY(const bool wanted,
                      engine_.database.run(kUpdate(move.id, 0, Move::kRunning, "")));
            if (!wanted) {
                co_return {};
            }
        }
        const std::size_t skipped_before = skipped.size();
        QUEEN_TRY(count, move_batch(engine_, move, skipped));
        move.moved += count;
        done = (count == 0 && skipped.size() == skipped_before) ||
               move.moved + std::ssize(skipped) >= move.total;
    }
}

} // namespace queen::broker
