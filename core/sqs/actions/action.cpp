#include "sqs/actions/action.hpp"

#include "base/text/text.hpp"

#include <algorithm>

namespace queen::sqs {

/// Some clients connect to the host of a queue's URL, so it has to be the one that they used.
std::string Call::url_of(std::string_view queue_name) const {
    return std::string(scheme) + "://" + std::string(request.header("host")) + "/" +
           std::string(kAccount) + "/" + percent_encode(queue_name);
}

Task<Result<QueuePtr>> Call::find_queue(std::string_view name) const {
    QUEEN_CHECK(allowed.check(name));
    co_return co_await queues.find(tenant, name);
}

const Action* find_action(std::string_view name) {
    for (const auto actions : {send_actions(), receive_actions(), receipt_actions(),
                               queue_actions(), permission_actions(), move_actions()}) {
        if (const auto found = std::ranges::find(actions, name, &Action::name);
            found != actions.end()) {
            return &*found;
        }
    }
    return nullptr;
}

} // namespace queen::sqs
