#include "sqs/protocol/value.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"

namespace queen::sqs {

const Value* Value::find(std::string_view member) const noexcept {
    for (auto child = children.rbegin(); child != children.rend(); ++child) {
        if (child->name == member) {
            return &*child;
        }
    }
    return nullptr;
}

Value& Value::add(std::string_view member, Kind member_kind) {
    constexpr std::size_t kUsualMembers = 8; // a guess that avoids most reallocation
    children.reserve(kUsualMembers);
    Value& child = children.emplace_back();
    child.name = member;
    child.kind = member_kind;
    return child;
}

void Value::add_string(std::string_view member, std::string value) {
    add(member, Kind::string).text = std::move(value);
}

void Value::add_number(std::string_view member, std::int64_t value) {
    add(member, Kind::literal).text = std::to_string(value);
}

void Value::add_boolean(std::string_view member, bool value) {
    add(member, Kind::literal).text = value ? "true" : "false";
}

void Value::add_map(std::string_view member, const StringMap& map) {
    Value& object = add(member, Kind::object);
    for (const auto& [key, value] : map) {
        object.add_string(key, value);
    }
}

std::optional<std::string_view> Input::string(std::string_view name) {
    const Value* value = object_.find(name);
    if (value == nullptr) {
        return std::nullopt;
    }
    if (!value->is_scalar()) {
        reject_type(name);
    }
    return value->text;
}

std::string_view Input::required(std::string_view name) {
    const std::string_view text = string(name).value_or("");
    if (text.empty()) {
        reject(missing_parameter(name));
    }
    return text;
}

std::optional<std::int64_t> Input::integer(std::string_view name, std::int64_t min,
                                           std::int64_t max, std::string_view reason) {
    const auto text = string(name);
    const auto number = text ? parse_int(*text) : std::nullopt;
    if (!text || (number && *number >= min && *number <= max)) {
        return number;
    }
    const auto range = formatted("Must be between {} and {}.", min, max);
    reject(invalid_value(name, *text, reason.empty() ? range : reason));
    return std::nullopt;
}

std::span<const Value> Input::children(std::string_view name, Value::Kind kind) {
    const Value* value = object_.find(name);
    if (value == nullptr) {
        return {};
    }
    if (value->kind != kind) {
        reject_type(name);
        return {};
    }
    return value->children;
}

std::vector<std::string_view> Input::strings(std::string_view name) {
    std::vector<std::string_view> all;
    for (const Value& element : children(name, Value::Kind::list)) {
        if (!element.is_scalar()) {
            reject_type(name);
        }
        all.push_back(element.text);
    }
    return all;
}

StringMap Input::string_map(std::string_view name) {
    StringMap map;
    for (const Value& member : children(name, Value::Kind::object)) {
        if (!member.is_scalar()) {
            reject_type(name);
        }
        map[member.name] = member.text;
    }
    return map;
}

void Input::reject(ApiError error) {
    if (!error_) {
        error_ = std::move(error);
    }
}

void Input::check(ApiResult<void> result) {
    if (!result) {
        reject(std::move(result.error()));
    }
}

ApiResult<void> Input::status() const {
    return error_ ? fail(*error_) : ApiResult<void>();
}

void Input::reject_type(std::string_view name) {
    reject({kInvalidParameterValue, "The parameter " + std::string(name) + " has the wrong type."});
}

} // namespace queen::sqs
