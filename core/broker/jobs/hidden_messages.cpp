#include "broker/jobs/hidden_messages.hpp"

#include "base/await.hpp"
#include "broker/jobs/many_jobs.hpp"
#include "broker/pop/held_back.hpp"
#include "broker/pop/pop.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

struct HidingQueue {
    std::string tenant, name;
};

const store::Query<std::vector<HidingQueue>()> kHidingQueues{"undecryptable_queues",
                                                             R"sql(
select q.tenant_id::text, q.name::text from queen.queue_events e join queen.queues q on q.id = e.queue_id
where e.kind = 'undecryptable' and e.at > queen._clock() - interval '65 minutes')sql",
                                                             store::kRead};

Task<Result<void>> reveal_hidden_messages(Engine& engine) {
    constexpr std::int32_t kRunsPerPage = 1'000;
    QUEEN_TRY(const auto queues, engine.database.run(kHidingQueues()));
    for (const HidingQueue& queue : queues) {
        JobPage page{queue.tenant, queue.name, {.error_type = "Undecryptable"}, {}, kRunsPerPage};
        for (bool has_more =
                 !engine.pop.held_back().lacks_key_of(queue_key(queue.tenant, queue.name));
             has_more; has_more = page.after.has_value()) {
            const auto revealed = co_await run_retries(engine, page);
            page.after = revealed ? revealed->next : std::nullopt; // the next round tries again
        }
    }
    co_return {};
}

} // namespace

Task<> retry_undecryptable(Engine& engine, std::stop_token stop) {
    constexpr Nanoseconds kFirstPause = std::chrono::seconds(1),
                          kLongestPause = std::chrono::hours(1);
    for (Nanoseconds pause = kFirstPause; !stop.stop_requested();) {
        const auto revealed = co_await reveal_hidden_messages(engine);
        co_await sleep_until(engine.ticker, engine.workers, engine.clock.now() + pause, stop);
        pause = std::min(revealed ? 2 * pause : pause, kLongestPause);
    }
}

} // namespace queen::broker
