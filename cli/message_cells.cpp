#include "cli/message_cells.hpp"

#include "cli/json_text.hpp"
#include "cli/text_table.hpp"

#include <utility>

namespace queen::ctl {

std::string headers_cell(json::Value message, bool full) {
    constexpr std::size_t kColumns = 40;
    const std::string headers = printable(to_plain(message["headers"]));
    return full ? headers : cut_to(headers, kColumns);
}

std::string deliveries_cell(json::Value message) {
    const json::Value deliveries = message["deliveries"];
    std::string text;
    for (std::size_t i = 0; i < deliveries.size(); ++i) {
        const json::Value delivery = deliveries.at(i);
        std::string outcomes;
        for (const auto& [field, word] :
             {std::pair{"failures", " failed"}, std::pair{"leaseExpiries", " expired"}}) {
            if (const auto count = delivery[field].integer().value_or(0); count > 0) {
                outcomes.append(outcomes.empty() ? " (" : ", ").append(std::to_string(count)) +=
                    word;
            }
        }
        text.append(text.empty() ? "" : "; ").append(group_label(delivery["consumerGroup"]));
        text.append(": ").append(to_plain(delivery["attempts"]));
        text.append(outcomes).append(outcomes.empty() ? "" : ")");
    }
    return text;
}

std::string purge_summary(json::Value response) {
    const std::string workflows = to_plain(response["workflows"]);
    return " is purged; messages deleted: " + to_plain(response["purged"]) +
           (workflows.empty() ? "" : "; workflows ended: " + workflows);
}

} // namespace queen::ctl
