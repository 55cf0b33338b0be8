#include "model/job_fields.hpp"

#include "base/json/json.hpp"
#include "model/encryption.hpp"
#include "model/frame.hpp"
#include "model/headers.hpp"

namespace queen {

std::string JobFields::members(bool all) const {
    std::string text;
    const auto add = [&text](std::string_view name, std::string_view value) {
        text.append(text.empty() ? "\"" : ",\"").append(name).append("\":").append(value);
    };
    if (all && priority > 0) {
        add("priority", std::to_string(priority));
    }
    if (all && !id.empty()) {
        add("jobId", json::quoted(id));
    }
    if (!task.empty()) {
        add("taskName", json::quoted(task));
    }
    if (!original_transaction_id.empty()) {
        add("originalId", json::quoted(original_id));
        add("originalTransactionId", json::quoted(original_transaction_id));
    }
    return text;
}

JobFields JobFields::of_members(std::string_view members) {
    if (members.empty()) {
        return {};
    }
    const auto document = json::Document::parse('{' + std::string(members) + '}');
    const json::Value root = document ? document->root() : json::Value();
    return {.priority = clamp_priority(root["priority"].integer()),
            .id = std::string(root["jobId"].string()),
            .task = std::string(root["taskName"].string()),
            .original_id = std::string(root["originalId"].string()),
            .original_transaction_id = std::string(root["originalTransactionId"].string())};
}

std::string task_of(const Frame& frame, const Cipher* cipher) {
    std::string decrypted;
    const auto payload = decrypt(frame.payload, frame.encrypted, cipher, decrypted);
    return payload ? JobFields::of_members(detach_headers(*payload).options).task : "";
}

} // namespace queen
