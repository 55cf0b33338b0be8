#include "sqs/queue.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "model/names.hpp"
#include "sqs/message.hpp"
#include "sqs/protocol/characters.hpp"
#include "sqs/protocol/json_protocol.hpp"

#include <algorithm>
#include <array>

namespace queen::sqs {
namespace {

constexpr std::string_view kTagPrefix = "tag:";
/// The maxReceiveCount of a queue that is its own dead-letter target. Its messages stay where they
/// are, so the engine gets no limit.
constexpr const char* kOwnTargetCount = "ownTargetCount";
constexpr std::size_t kMaxTags = 50, kMaxTagKey = 128, kMaxTagValue = 256;
constexpr std::int64_t kMaxDocument = 20'480;
constexpr std::int64_t kMaxReceives = 1'000, kDefaultReceives = 10;

struct Attribute {
    enum class Type { number, choice, text, document };

    std::string_view name;
    Type type;
    std::string_view fallback{};   ///< empty: it is not reported until it is set
    std::int64_t min = 0, max = 0; ///< of a number, or of a text's length
    std::string_view other{};      ///< the choice besides `fallback`
    bool fifo_only = false;
};
using Type = Attribute::Type;

constexpr Attribute kAttributes[] = {
    {"DelaySeconds", Type::number, "0", 0, 900},
    {"MaximumMessageSize", Type::number, "1048576", 1'024, kMaxMessageBytes},
    {"MessageRetentionPeriod", Type::number, "345600", 60, 1'209'600},
    {"ReceiveMessageWaitTimeSeconds", Type::number, "0", 0, 20},
    {"VisibilityTimeout", Type::number, "30", 0, 43'200},
    {"RedriveAllowPolicy", Type::document, "", 0, kMaxDocument},
    {"FifoQueue", Type::choice, "true", 0, 0, "false", true},
    {"ContentBasedDeduplication", Type::choice, "false", 0, 0, "true", true},
    {"DeduplicationScope", Type::choice, "queue", 0, 0, "messageGroup", true},
    {"FifoThroughputLimit", Type::choice, "perQueue", 0, 0, "perMessageGroupId", true},
    {"KmsMasterKeyId", Type::text, "", 0, 2'048},
    {"SqsManagedSseEnabled", Type::choice, "false", 0, 0, "true"},
    // These are stored and reported, and have no effect.
    {"Policy", Type::document, "", 0, kMaxDocument},
    {"KmsDataKeyReusePeriodSeconds", Type::number, "", 60, 86'400},
};

constexpr std::array<std::string_view, 7> kOtherAttributes{"RedrivePolicy",
                                                           "QueueArn",
                                                           "CreatedTimestamp",
                                                           "LastModifiedTimestamp",
                                                           "ApproximateNumberOfMessages",
                                                           "ApproximateNumberOfMessagesNotVisible",
                                                           "ApproximateNumberOfMessagesDelayed"};

const Attribute* find_attribute(std::string_view name) {
    const auto* found = std::ranges::find(kAttributes, name, &Attribute::name);
    return found != std::end(kAttributes) ? found : nullptr;
}

/// Validates a value that is not empty, and gives it its usual spelling.
bool normalize(const Attribute& attribute, std::string& value) {
    switch (attribute.type) {
    case Type::number: {
        const std::int64_t number = parse_int(value).value_or(-1);
        value = std::to_string(number);
        return number >= attribute.min && number <= attribute.max;
    }
    case Type::choice:
        value = value == "True" ? "true" : value == "False" ? "false" : value;
        return value == attribute.fallback || value == attribute.other;
    case Type::text:
    case Type::document:
        break;
    }
    return std::ssize(value) <= attribute.max && is_allowed_text(value) &&
           (attribute.type == Type::text || read_json(value).has_value());
}

ApiError invalid_attribute(std::string_view name, std::string_view reason = {}) {
    return {kInvalidAttributeValue, "Invalid value for the parameter " + std::string(name) + "." +
                                        (reason.empty() ? "" : " Reason: " + std::string(reason))};
}

/// @return nullopt if the policy is not valid
std::optional<bool> allows(std::string_view policy, std::string_view source) {
    const Value document = read_json(policy).value_or(Value{});
    Input fields(document);
    const auto permission = fields.string("redrivePermission");
    const auto arns = fields.strings("sourceQueueArns");
    if (permission == "allowAll" || permission == "denyAll") {
        return permission == "allowAll";
    }
    if (permission != "byQueue" || arns.empty() || !fields.status()) {
        return std::nullopt;
    }
    return std::ranges::any_of(arns, [source](auto arn) { return queue_in_arn(arn) == source; });
}

std::size_t count_characters(std::string_view text) {
    return static_cast<std::size_t>(std::ranges::count_if(
        text, [](char byte) { return (static_cast<unsigned char>(byte) & 0xc0U) != 0x80; }));
}

} // namespace

std::string arn_of(std::string_view region, std::string_view queue) {
    return "arn:aws:sqs:" + std::string(region) + ":" + std::string(kAccount) + ":" +
           std::string(queue);
}

std::optional<std::string> queue_in_arn(std::string_view arn) {
    for (const std::string_view expected : {"arn", "", "sqs", "", ""}) {
        const std::size_t colon = arn.find(':');
        if (colon == std::string_view::npos ||
            (!expected.empty() && arn.substr(0, colon) != expected)) {
            return std::nullopt;
        }
        arn.remove_prefix(colon + 1);
    }
    return check_name("queue", arn) ? std::optional<std::string>(arn) : std::nullopt;
}

bool is_queue_attribute(std::string_view name) {
    return find_attribute(name) != nullptr || std::ranges::contains(kOtherAttributes, name);
}

StringMap encryption_requests(const StringMap& attributes) {
    StringMap requests;
    for (const auto& [key, value] : attributes) {
        if ((key == "KmsMasterKeyId" && !value.empty()) ||
            (key == "SqsManagedSseEnabled" && (value == "true" || value == "True"))) {
            requests.emplace(key, value);
        }
    }
    return requests;
}

Queue::Queue(std::string queue_name, const broker::QueueRecord& record)
    : name(std::move(queue_name)), id(record.id),
      created_at(
          std::chrono::floor<std::chrono::seconds>(record.created_at).time_since_epoch().count()),
      version_(record.version) {
    const Value metadata = read_json(record.metadata).value_or(Value{});
    for (const Value& entry : metadata.children) {
        metadata_[entry.name] = entry.text;
    }
    modified_at = std::max(created_at, parse_int(metadata_["modifiedAt"]).value_or(0));
    purged_at = parse_int(metadata_["purgedAt"]).value_or(0);

    const Value options = read_json(record.options).value_or(Value{});
    const auto option = [&options](std::string_view option_name) {
        const Value* value = options.find(option_name);
        return value != nullptr ? value->text : std::string();
    };
    individual_ = option("ackMode") == "individual";
    encrypted_ = option("encryptionEnabled") == "true";
    report_encryption();
    max_receives = parse_int(option("maxDeliveries")).value_or(0);
    redrive_queue = max_receives > 0 ? option("redriveQueue") : "";
    if (max_receives == 0 && metadata_.contains(kOwnTargetCount)) {
        max_receives = parse_int(metadata_[kOwnTargetCount]).value_or(0);
        redrive_queue = name;
    }
    if (attribute("VisibilityTimeout") != "0" || option("leaseTime") != "1") {
        metadata_["VisibilityTimeout"] = option("leaseTime");
    }
    metadata_["MessageRetentionPeriod"] =
        option("retentionEnabled") == "true" ? option("retentionSeconds") : "0";
    if (is_fifo()) {
        metadata_["DelaySeconds"] = option("delayedProcessing");
    }
}

Queue::Queue(std::string queue_name) : name(std::move(queue_name)) {
    options_ = {{"ackMode", R"("individual")"},
                {"ordering", is_fifo() ? R"("partition")" : R"("none")"},
                {"leaseTime", std::string(attribute("VisibilityTimeout"))},
                {"retentionEnabled", "true"},
                {"retentionSeconds", std::string(attribute("MessageRetentionPeriod"))},
                {"completedRetentionSeconds", "1"},
                {"dedupWindowSeconds", std::to_string(kDeduplicationWindow.count())}};
}

std::string_view Queue::attribute(std::string_view attribute_name) const {
    const auto found = metadata_.find(attribute_name);
    return found != metadata_.end() ? found->second : find_attribute(attribute_name)->fallback;
}

std::int64_t Queue::number(std::string_view attribute_name) const {
    return parse_int(attribute(attribute_name)).value_or(0);
}

StringMap Queue::attributes(std::string_view region) const {
    StringMap all{{"QueueArn", arn_of(region, name)},
                  {"CreatedTimestamp", std::to_string(created_at)},
                  {"LastModifiedTimestamp", std::to_string(modified_at)}};
    for (const Attribute& each : kAttributes) {
        if (const auto value = attribute(each.name);
            !value.empty() && (is_fifo() || !each.fifo_only)) {
            all.emplace(each.name, value);
        }
    }
    if (!redrive_queue.empty()) {
        all["RedrivePolicy"] = R"({"deadLetterTargetArn":)" +
                               json::quoted(arn_of(region, redrive_queue)) +
                               R"(,"maxReceiveCount":)" + std::to_string(max_receives) + "}";
    }
    return all;
}

ApiResult<void> Queue::set_attributes(const StringMap& changes) {
    for (const auto& [key, value] : changes) {
        if (auto set =
                key == "RedrivePolicy" ? set_redrive_policy(value) : set_attribute(key, value);
            !set) {
            return set;
        }
    }
    if (attribute("FifoThroughputLimit") != "perQueue" &&
        attribute("DeduplicationScope") == "queue") {
        return fail(invalid_attribute(
            "FifoThroughputLimit", "perMessageGroupId needs the DeduplicationScope messageGroup."));
    }
    // Turning one kind of encryption on turns the other off. Tools send only what has changed.
    if (changes.contains("KmsMasterKeyId") != changes.contains("SqsManagedSseEnabled") &&
        attribute("SqsManagedSseEnabled") == "true" && !attribute("KmsMasterKeyId").empty()) {
        if (changes.contains("KmsMasterKeyId")) {
            metadata_["SqsManagedSseEnabled"] = "false";
        } else {
            metadata_["KmsMasterKeyId"].clear();
        }
    }
    if (attribute("SqsManagedSseEnabled") == "true" && !attribute("KmsMasterKeyId").empty()) {
        return fail(kInvalidAttributeName,
                    "You can use one type of server-side encryption (SSE) at "
                    "one time. You can either enable KMS SSE or SQS SSE.");
    }
    if (!encryption_requests(changes).empty()) {
        encrypted_ = true;
        options_["encryptionEnabled"] = "true";
    }
    report_encryption();
    return {};
}

void Queue::report_encryption() {
    if (!encrypted_) {
        metadata_.erase("KmsMasterKeyId");
    }
    metadata_["SqsManagedSseEnabled"] =
        encrypted_ && attribute("KmsMasterKeyId").empty() ? "true" : "false";
}

ApiResult<void> Queue::set_attribute(const std::string& attribute_name, std::string value) {
    if (attribute_name == "FifoQueue" && !is_fifo() && (value == "false" || value == "False")) {
        return {};
    }
    const Attribute* spec = find_attribute(attribute_name);
    if (spec == nullptr || (spec->fifo_only && !is_fifo())) {
        const bool explained =
            attribute_name == "DeduplicationScope" || attribute_name == "FifoThroughputLimit";
        return fail(kInvalidAttributeName,
                    explained ? "You can specify the " + attribute_name +
                                    " only when FifoQueue is set to true."
                              : "Unknown Attribute " + excerpt(attribute_name) + ".");
    }
    if (value.empty()) {
        value = spec->fallback;
    } else if (!normalize(*spec, value) ||
               (attribute_name == "RedriveAllowPolicy" && !allows(value, name).has_value())) {
        return fail(invalid_attribute(attribute_name));
    }
    if (attribute_name == "FifoQueue" && value != "true") {
        return fail(invalid_attribute(attribute_name, "Modifying queue type is not supported."));
    }
    if (attribute_name == "VisibilityTimeout") {
        options_["leaseTime"] = value == "0" ? "1" : value; // ReceiveMessage ends such a lease
    } else if (attribute_name == "MessageRetentionPeriod") {
        options_["retentionEnabled"] = "true";
        options_["retentionSeconds"] = value;
    } else if (attribute_name == "DelaySeconds" && is_fifo()) {
        options_["delayedProcessing"] = value;
    }
    if (attribute_name == "KmsDataKeyReusePeriodSeconds" && value == "300") {
        value.clear(); // AWS does not report this default
    }
    metadata_[attribute_name] = std::move(value);
    return {};
}

ApiResult<void> Queue::set_redrive_policy(std::string_view policy) {
    const Value document = read_json(policy).value_or(Value{});
    Input fields(document);
    redrive_queue = queue_in_arn(fields.string("deadLetterTargetArn").value_or("")).value_or("");
    max_receives =
        fields.integer("maxReceiveCount", 1, kMaxReceives)
            .value_or(redrive_queue.empty() || document.find("maxReceiveCount") != nullptr
                          ? 0
                          : kDefaultReceives);
    if (!policy.empty() && policy != "{}" && (redrive_queue.empty() || max_receives == 0)) {
        return fail(invalid_value("RedrivePolicy", policy,
                                  "It needs a queue's ARN in deadLetterTargetArn, and a "
                                  "maxReceiveCount from 1 to 1000."));
    }
    const bool own_target = redrive_queue == name;
    options_["redriveQueue"] = json::quoted(own_target ? "" : redrive_queue);
    options_["maxDeliveries"] = std::to_string(own_target ? 0 : max_receives);
    if (own_target) {
        metadata_[kOwnTargetCount] = std::to_string(max_receives);
    } else {
        metadata_.erase(kOwnTargetCount);
    }
    return {};
}

bool Queue::accepts_redrive_from(std::string_view source) const {
    return allows(attribute("RedriveAllowPolicy"), source).value_or(true);
}

ApiResult<void> Queue::check_receivable() const {
    if (individual_) {
        return {};
    }
    return fail(kUnsupportedOperation,
                "This queue acknowledges messages cumulatively. To consume it through SQS, "
                "configure it with ordering none or ackMode individual.");
}

StringMap Queue::tags() const {
    StringMap all;
    for (const auto& [key, value] : metadata_) {
        if (key.starts_with(kTagPrefix)) {
            all.emplace(key.substr(kTagPrefix.size()), value);
        }
    }
    return all;
}

ApiResult<void> Queue::add_tags(const StringMap& added) {
    for (const auto& [key, value] : added) {
        if (key.empty() || count_characters(key) > kMaxTagKey ||
            count_characters(value) > kMaxTagValue || !is_allowed_text(key + value)) {
            return fail(invalid_value("Tags", key,
                                      "A key has 1 to 128 characters, and a value at most 256."));
        }
        metadata_[std::string(kTagPrefix) + key] = value;
    }
    if (tags().size() > kMaxTags) {
        return fail(kInvalidParameterValue, "Too many tags added for queue " + name + ".");
    }
    return {};
}

void Queue::remove_tag(std::string_view key) {
    metadata_.erase(std::string(kTagPrefix).append(key));
}

broker::QueueRecord Queue::to_record() const {
    Value options;
    for (const auto& [key, json] : options_) {
        options.add(key, Value::Kind::literal).text = json;
    }
    StringMap metadata = metadata_;
    metadata["modifiedAt"] = std::to_string(modified_at);
    metadata["purgedAt"] = std::to_string(purged_at);
    Value entries;
    for (const auto& [key, value] : metadata) {
        entries.add_string(key, value);
    }
    return {.id = id,
            .options = write_json(options),
            .metadata = write_json(entries),
            .version = version_};
}

} // namespace queen::sqs
