#include "broker/pop/keyed_queues.hpp"

#include "model/names.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;
using namespace std::chrono_literals;

// All are guesses. A queue with many weights is read less often.
constexpr auto kMaxAge = 2s;
constexpr auto kMaxAgePerWeight = 1ms;
constexpr auto kKeptUnused = 10min;
/// The heaviest ones. A source learns the others from their keys' claims.
constexpr std::int32_t kMaxWeights = 10'000;

constexpr QueryOptions kInPop{.lane = Lane::pop, .repeat = Repeat::once};
struct Capacity {
    std::int64_t slots;
    bool has_weights;
};
const Query<Capacity(Tenant, Text queue)> kCapacity{
    "worker_slots", "select * from queen.worker_slots_v1($1, $2)", kInPop};
const Query<std::vector<KeyWeights::Rule>(Tenant, Text queue, std::int32_t most)> kWeights{
    "key_weights", "select * from queen.key_weights_v1($1, $2, $3)", kInPop};
const Query<std::vector<std::int64_t>(std::vector<Uuid>, Text group)> kRunning{
    "recount", "select unnest(queen.log_running_v1($1, $2))", kInPop};

} // namespace

Task<std::shared_ptr<const KeyedQueue>> KeyedQueues::get(const PopRequest& pop, bool contended,
                                                         SteadyTime deadline) {
    const std::string key = queue_key(pop.tenant, pop.queue);
    const SteadyTime now = clock_.now();
    {
        const std::lock_guard lock(mutex_);
        pruner_.prune(cache_,
                      [now](const Cached& other) { return now - other.used > kKeptUnused; });
        Cached& cached = cache_[key];
        cached.used = now;
        if (!contended || now < cached.expires) {
            co_return cached.queue;
        }
        cached.expires = now + kMaxAge;
    }
    const auto fresh = co_await read(pop, deadline);
    const std::lock_guard lock(mutex_);
    Cached& cached = cache_[key];
    cached = fresh.value_or(cached);
    co_return cached.queue;
}

Task<Result<KeyedQueues::Cached>> KeyedQueues::read(const PopRequest& pop, SteadyTime deadline) {
    QUEEN_TRY(const auto capacity, database_.run(kCapacity(pop.tenant, pop.queue).until(deadline)));
    const auto queue = std::make_shared<KeyedQueue>();
    queue->slots = static_cast<std::uint64_t>(capacity.slots);
    Cached cached{queue, clock_.now() + kMaxAge, clock_.now()};
    if (capacity.has_weights) {
        QUEEN_TRY(const auto rules,
                  database_.run(kWeights(pop.tenant, pop.queue, kMaxWeights).until(deadline)));
        queue->weights = KeyWeights(rules);
        cached.expires += kMaxAgePerWeight * std::ssize(rules);
    }
    co_return cached;
}

void PollKeys::add_to(plugin::Take& take) {
    take.keys = this;
    take.slots = queue_->slots;
    take.weights_version = queue_->weights.version();
}

void PollKeys::recount(const Uuid& partition_id) {
    if (asked_.size() < kMaxRecounts) {
        asked_.push_back(partition_id);
    }
}

Task<> PollKeys::report_recounts(Database& database, plugin::CandidateSource& source,
                                 plugin::Scope scope, SteadyTime deadline) {
    const std::vector<Uuid> ids = std::exchange(asked_, {});
    const auto counts = co_await database.run(kRunning(ids, scope.group).until(deadline));
    if (!counts) {
        co_return;
    }
    std::vector<plugin::Running> running;
    for (std::size_t i = 0; i < ids.size(); ++i) {
        running.push_back(
            {ids[i], static_cast<std::uint64_t>(i < counts->size() ? (*counts)[i] : 0)});
    }
    source.report_running(scope, running);
}

} // namespace queen::broker
