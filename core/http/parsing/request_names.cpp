#include "http/parsing/request_names.hpp"

#include "model/names.hpp"

namespace queen::http {
namespace {

Result<std::string> valid_name(std::string_view field, std::string_view text) {
    if (auto ok = check_name(field, text); !ok) {
        return fail(ok.error());
    }
    return std::string(text);
}

} // namespace

Result<std::string> read_queue(std::string_view text) {
    return valid_name("queue", text);
}

Result<std::string> read_partition(std::string_view text) {
    return text.empty() ? std::string(kDefaultPartition) : valid_name("partition", text);
}

Result<std::string> read_group(std::string_view text) {
    return text.empty() ? std::string(kQueueModeGroup) : valid_name("consumerGroup", text);
}

Result<std::string> read_label(std::string_view field, std::string_view text) {
    return text.empty() ? std::string() : valid_name(field, text);
}

Result<void> check_fit(std::string_view tenant, std::string_view queue, std::string_view group,
                       std::string_view partition) {
    return check_names_fit(tenant, queue, group.size() > partition.size() ? group : partition);
}

} // namespace queen::http
