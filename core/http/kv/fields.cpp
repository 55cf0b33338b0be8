#include "http/kv/fields.hpp"

#include <algorithm>

namespace queen::http::kv {
namespace {

constexpr std::size_t kMaxMembers = 256;

class Splitter final : public BodyEvents {
public:
    Splitter(std::string_view text, std::size_t max) : BodyEvents(text), max_(max) {}

    Children children;

private:
    void member(std::string_view name) override { name_ = name; }
    bool value(std::string_view sent, Scalar kind, std::string_view text) override {
        if (children.items.size() == max_) {
            return stop("more than " + std::to_string(max_) + " elements", Errc::too_large);
        }
        children.items.emplace_back(name_, BodyField{}).second.put(sent, kind, text);
        return true;
    }
    bool enter(json::Kind kind, std::size_t begin) {
        if (children.kind == json::Kind::missing) {
            children.kind = kind;
            return true;
        }
        return value({}, Scalar::other, {}) && skip(begin);
    }
    bool enter_object(std::size_t begin) override { return enter(json::Kind::object, begin); }
    bool enter_array(std::size_t begin) override { return enter(json::Kind::array, begin); }
    bool leave_object() override { return true; }
    bool leave_array() override { return true; }
    void skipped(std::string_view sent) override { children.items.back().second.bytes = sent; }

    const std::size_t max_;
    std::string name_;
};

/// If a name is repeated, the last member counts.
const BodyField& find(const Children& object, std::string_view name) {
    static const BodyField kMissing{};
    const auto found = std::find_if(object.items.rbegin(), object.items.rend(),
                                    [name](const auto& item) { return item.first == name; });
    return found == object.items.rend() ? kMissing : found->second;
}

} // namespace

Result<Children> split(std::string_view text, std::size_t max) {
    Splitter splitter(text, max);
    if (const auto parsed = json::parse(text, splitter); !parsed) {
        return fail(splitter.error.value_or(parsed.error()));
    }
    return std::move(splitter.children);
}

Validated<Children> split_operations(std::string_view body, std::size_t max) {
    auto list = split(body, max);
    if (list && find(*list, "operations").given) {
        list = split(find(*list, "operations").bytes, max);
    }
    if (!list) {
        const Error& error = list.error();
        return tl::unexpected(error.code == Errc::too_large
                                  ? Rejection{"too_many_ops", "operations has " + error.message}
                                  : Rejection{"bad_body", "invalid JSON: " + error.message});
    }
    if (list->kind != json::Kind::array) {
        return tl::unexpected(
            Rejection{"bad_body", "the body must be an array or have an operations array"});
    }
    return std::move(*list);
}

bool is_number(const BodyField& field) noexcept {
    return field.bytes.substr(0, 1).find_first_of("-0123456789") == 0;
}

Fields::Fields(std::string_view text, std::string_view reason) {
    auto members = split(text, kMaxMembers);
    if (!members || members->kind != json::Kind::object) {
        reject(reason, "expected a JSON object" + (members ? "" : ": " + members.error().message));
        return;
    }
    members_ = std::move(*members);
    for (const std::string_view name : {"tenant", "tenantId", "_tenant"}) {
        if (has(name)) {
            reject("tenant_not_an_input",
                   std::string(name) + " is not allowed; the token or header selects the tenant");
        }
    }
}

const BodyField& Fields::operator[](std::string_view name) const {
    return find(members_, name);
}

bool Fields::flag(std::string_view name) {
    const BodyField& field = (*this)[name];
    if (field.given && field.bytes != "true" && field.bytes != "false") {
        reject("bad_request", std::string(name) + " must be a boolean");
    }
    return field.bytes == "true";
}

std::int64_t Fields::integer(std::string_view name, std::int64_t min, std::int64_t max,
                             std::string_view reason) {
    if (const BodyField& field = (*this)[name]; is_number(field)) {
        const auto document = json::Document::parse(field.bytes);
        const auto value = document ? document->root().integer() : std::nullopt;
        if (value && *value >= min && *value <= max) {
            return *value;
        }
    }
    reject(reason, std::string(name) + " must be an integer from " + std::to_string(min) + " to " +
                       std::to_string(max));
    return min;
}

std::chrono::seconds Fields::ttl() {
    constexpr std::int64_t kMaxSeconds = 10'000'000'000; // about 300 years
    return std::chrono::seconds(integer("ttlSeconds", 1, kMaxSeconds, "bad_ttl"));
}

std::size_t Fields::op(std::span<const std::string_view> names) {
    const auto found = std::find(names.begin(), names.end(), (*this)["op"].text);
    if (found != names.end()) {
        return static_cast<std::size_t>(found - names.begin());
    }
    std::string detail = "op must be one of ";
    for (const std::string_view name : names) {
        detail.append(name).append(name == names.back() ? "" : ", ");
    }
    reject("unknown_op", std::move(detail));
    return 0;
}

void Fields::reject(std::string_view reason, std::string detail) {
    if (!rejection_) {
        rejection_ = Rejection{reason, std::move(detail)};
    }
}

} // namespace queen::http::kv
