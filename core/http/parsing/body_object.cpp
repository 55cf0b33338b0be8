#include "http/parsing/body_object.hpp"

#include "base/assert.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"

#include <algorithm>

namespace queen::http {
namespace {

/// Many names have the same length, so comparing one character first saves most calls of memcmp.
auto find_member(auto& members, std::string_view name) {
    return std::ranges::find_if(members, [&](const auto& member) {
        const std::string_view known = member.first;
        return known.size() == name.size() && (known.data() == name.data() || name.empty() ||
                                               (known[0] == name[0] && known == name));
    });
}

} // namespace

BodyObject::BodyObject(const Result<BodyValue>& value, Names names,
                       const std::function<void(std::string_view, BodyValue)>& other) {
    members_.reserve(names.size());
    for (const auto name : names) {
        members_.emplace_back(name, BodyValue());
    }
    if (!value) {
        status_ = fail(value.error());
    } else if (!value->is(json::Kind::object)) {
        reject("expected an object");
    } else {
        for (const auto& child : *value) {
            if (const auto member = find_member(members_, child.name); member != members_.end()) {
                member->second = child.value;
            } else if (other) {
                other(child.name, child.value);
            }
        }
    }
}

BodyValue BodyObject::operator[](std::string_view name) const {
    const auto member = find_member(members_, name);
    QUEEN_ASSERT(member != members_.end(), "the constructor lists every member that is read");
    return member->second;
}

std::string BodyObject::string(std::string_view name) {
    const BodyValue field = (*this)[name];
    if (field.given() && !field.is(json::Kind::string)) {
        reject(std::string(name) + " must be a string");
    }
    return field.text();
}

std::string BodyObject::required(std::string_view name) {
    auto text = string(name);
    if (text.empty()) {
        reject(std::string(name) + " is required");
    }
    return text;
}

Uuid BodyObject::uuid(std::string_view name) {
    const auto id = parse_uuid(required(name));
    if (!id) {
        reject(std::string(name) + " must be a UUID");
    }
    return id.value_or(Uuid{});
}

bool BodyObject::boolean(std::string_view name, bool fallback) {
    const BodyValue field = (*this)[name];
    if (field.given() && !field.is(json::Kind::boolean)) {
        reject(std::string(name) + " must be true or false");
    }
    return field.boolean().value_or(fallback);
}

std::optional<double> BodyObject::number(std::string_view name) {
    const BodyValue field = (*this)[name];
    const auto value = field.number();
    if (field.given() && !value) {
        reject(std::string(name) + " must be a number");
    }
    return value;
}

void BodyObject::each(std::string_view name, std::size_t max_elements,
                      const std::function<Result<void>(BodyValue)>& read) {
    const BodyValue array = (*this)[name];
    if (array.given() && !array.is(json::Kind::array)) {
        reject(std::string(name) + ": expected an array");
    }
    for (const auto& element : array) {
        if (!ok()) {
            return;
        }
        if (element.index == max_elements) {
            reject(formatted("{} has more than {} elements", name, max_elements), Errc::too_large);
        } else if (const auto done = read(element.value); !done) {
            reject(formatted("{}[{}]: {}", name, element.index, done.error().message),
                   done.error().code);
        }
    }
}

void BodyObject::reject(std::string message, Errc code) {
    reject_as({}, std::move(message), code);
}

void BodyObject::reject_as(std::string_view reason, std::string message, Errc code) {
    if (ok()) {
        status_ = fail(code, message);
        reason_ = reason;
    }
}

} // namespace queen::http
