#include "broker/push/push_request.hpp"

namespace queen::broker {

void finish_results(PushResults& results, std::vector<PushItem>& items, const PushLayout& layout) {
    for (std::size_t i = 0; i < results.size(); ++i) {
        if (const std::size_t leader = layout.slots[i].leader; leader != i) {
            results[i] = results[leader];
            if (results[i].status == PushStatus::queued) {
                results[i].status = PushStatus::duplicate;
                results[i].first_task = items[leader].job.task;
            }
        }
        results[i].transaction_id = std::move(items[i].transaction_id);
    }
}

} // namespace queen::broker
