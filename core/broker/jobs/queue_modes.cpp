#include "broker/jobs/queue_modes.hpp"

#include "model/names.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

using namespace store;

constexpr std::chrono::seconds kModeLifetime{5}; ///< a guess

const Query<std::optional<std::int32_t>(Tenant, Text queue, bool create)> kQueueMode{
    "queue_mode",
    "select queen.job_queue_mode_v1($1, $2, $3)",
    {.lane = Lane::push, .repeat = Repeat::once}};

} // namespace

Task<Result<QueueMode>> QueueModes::find(Database& database, std::string_view tenant,
                                         std::string_view queue, QueueMode needed, SteadyTime now) {
    const std::string key = queue_key(tenant, queue);
    {
        const std::lock_guard lock(mutex_);
        if (now >= expires_at_) {
            known_.clear();
            expires_at_ = now + kModeLifetime;
        }
        if (const auto found = known_.find(key); found != known_.end() && found->second >= needed) {
            co_return found->second;
        }
    }
    const bool create = needed == QueueMode::individual;
    QUEEN_TRY(const auto number, database.run(kQueueMode(tenant, queue, create).owned_by(tenant)));
    const std::lock_guard lock(mutex_);
    co_return known_[key] = static_cast<QueueMode>(number.value_or(0));
}

} // namespace queen::broker
