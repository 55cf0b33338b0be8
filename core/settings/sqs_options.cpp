#include "settings/sqs_options.hpp"

#include "settings/fields.hpp"
#include "settings/secrets.hpp"

#include <array>

namespace queen::settings {
namespace {

using yaml::Node;

constexpr std::array<std::string_view, 5> kRoles{"admin", "read-write", "read-only", "write-only",
                                                 "produce-consume"};

constexpr std::array kSqs{
    Option{.name = "sqs.enabled",
           .type = Type::boolean,
           .fallback = "true",
           .meaning = "Serve the Amazon SQS API on the main listener.",
           .env = {"QUEEN_SQS_ENABLED"},
           .put = [](Settings& s, Value v) { s.sqs.enabled = v.flag; }},
    Option{"sqs.cooldown",
           Type::duration,
           "",
           "60s",
           0,
           60'000,
           "",
           "Wait before a deleted queue can be created again, and between two purges. Test suites "
           "want 0.",
           {"QUEEN_SQS_COOLDOWN"},
           [](Settings& s, Value v) { s.sqs.cooldown = std::chrono::milliseconds(v.number); }},
    Option{.name = "sqs.keys",
           .type = Type::keys,
           .fallback = "[]",
           .meaning = "Access keys that may sign SQS requests when authentication is on.",
           .put = [](Settings& s, Value v) { s.sqs.keys = std::move(v.keys); }}};

std::string read_secret(const Fields& fields, const std::string& folder) {
    const Node* node = fields.find("secret");
    if (node == nullptr || !node->is(Node::Kind::scalar) || node->text.empty()) {
        fields.reject("secret", "secret must be a string, or file:PATH");
        return {};
    }
    auto secret =
        node->text.starts_with("file:") ? read_secret_file(node->text, folder) : node->text;
    if (!secret) {
        fields.reject("secret", secret.error().message);
    }
    return secret.value_or("");
}

std::optional<std::vector<std::string>> read_queues(const Fields& fields) {
    const Node* node = fields.find("queues");
    if (node == nullptr) {
        return std::nullopt;
    }
    std::vector<std::string> patterns;
    bool valid = node->is(Node::Kind::list);
    for (const Node& item : node->items) {
        valid = valid && item.is(Node::Kind::scalar) && check_name("queues", item.text);
        patterns.push_back(item.text);
    }
    if (!valid) {
        fields.reject("queues", "queues must be a list of queue patterns, such as [\"orders-*\"]");
    }
    return patterns;
}

} // namespace

constinit const std::string_view kSqsKeySchema =
    R"({"type":"object","additionalProperties":false,"required":["id","secret","role"],)"
    R"("properties":{"id":{"type":"string"},"secret":{"type":"string"},)"
    R"("role":{"enum":["admin","read-write","read-only","write-only","produce-consume"]},)"
    R"("tenant":{"type":"string","format":"uuid"},)"
    R"("queues":{"type":"array","items":{"type":"string"}}}})";

std::span<const Option> sqs_options() {
    return kSqs;
}

std::vector<SqsKey> read_sqs_keys(Layers& layers, const Node& list, const std::string& folder) {
    std::vector<SqsKey> keys;
    for (const Node& entry : list.items) {
        const auto errors = layers.problems().size();
        const Fields fields(layers, "sqs.keys", entry,
                            {"id", "secret", "role", "tenant", "queues"});
        SqsKey key{fields.name("id"),   read_secret(fields, folder),
                   fields.name("role"), fields.tenant(),
                   entry.place,         read_queues(fields)};
        if (key.id.find_first_of("/, ") != std::string::npos) { // they delimit it in a signature
            fields.reject("id", "id must not contain a slash, a comma or a space");
        } else if (std::ranges::contains(keys, key.id, &SqsKey::id)) {
            fields.reject("id", "id " + shown(key.id) + " is repeated");
        }
        if (!key.role.empty() && !std::ranges::contains(kRoles, key.role)) {
            fields.reject(
                "role", "role must be admin, read-write, read-only, write-only or produce-consume");
        }
        if (key.tenant.empty()) {
            key.tenant = kDefaultTenant;
        }
        if (layers.problems().size() == errors) {
            keys.push_back(std::move(key));
        }
    }
    return keys;
}

} // namespace queen::settings
