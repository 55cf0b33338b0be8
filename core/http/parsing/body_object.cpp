#include "http/parsing/body_object.hpp"

#include "base/assert.hpp"
#include "base/text.hpp"

#include <algorithm>
#include <charconv>

namespace queen::http {
namespace {

/// Reports the direct children of one object or array.
class Children final : public BodyEvents {
public:
    using Visit = std::function<void(std::string_view name, const BodyField&)>;

    static Result<void> read(std::string_view text, json::Kind kind, Visit visit) {
        Children reader(text, kind, std::move(visit));
        auto parsed = json::parse(text, reader);
        return reader.error ? fail(*reader.error) : parsed;
    }

private:
    Children(std::string_view text, json::Kind kind, Visit visit)
        : BodyEvents(text), kind_(kind), visit_(std::move(visit)) {}

    void member(std::string_view name) override { name_ = name; }
    bool value(std::string_view bytes, Scalar kind, std::string_view text) override {
        if (!inside_) {
            return wrong_kind();
        }
        field_.put(bytes, kind, text);
        visit_(name_, field_);
        return true;
    }
    bool enter_object(std::size_t begin) override { return enter(json::Kind::object, begin); }
    bool enter_array(std::size_t begin) override { return enter(json::Kind::array, begin); }
    bool leave_object() override { return true; }
    bool leave_array() override { return true; }
    void skipped(std::string_view bytes) override { value(bytes, Scalar::other, {}); }

    bool enter(json::Kind kind, std::size_t begin) {
        return std::exchange(inside_, true) ? skip(begin) : kind == kind_ || wrong_kind();
    }
    bool wrong_kind() {
        return stop(kind_ == json::Kind::object ? "expected an object" : "expected an array");
    }

    const json::Kind kind_;
    const Visit visit_;
    bool inside_ = false;
    std::string name_;
    BodyField field_;
};

auto find_member(auto& members, std::string_view name) {
    return std::ranges::find_if(members, [&](const auto& member) { return member.first == name; });
}

} // namespace

BodyObject::BodyObject(std::string_view json, std::initializer_list<std::string_view> names) {
    members_.reserve(names.size());
    for (const auto name : names) {
        members_.emplace_back(name, BodyField{});
    }
    const auto keep = [this](std::string_view name, const BodyField& field) {
        if (const auto member = find_member(members_, name); member != members_.end()) {
            member->second = field;
        }
    };
    status_ = Children::read(json, json::Kind::object, keep);
}

const BodyField& BodyObject::operator[](std::string_view name) const {
    const auto member = find_member(members_, name);
    QUEEN_ASSERT(member != members_.end(), "the constructor lists every member that is read");
    return member->second;
}

std::string BodyObject::string(std::string_view name) {
    const BodyField& field = (*this)[name];
    if (field.given && !field.is_string) {
        reject(std::string(name) + " must be a string");
    }
    return field.text;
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
    const BodyField& field = (*this)[name];
    if (field.given && field.bytes != "true" && field.bytes != "false") {
        reject(std::string(name) + " must be true or false");
    }
    return field.given ? field.bytes == "true" : fallback;
}

std::optional<double> BodyObject::number(std::string_view name) {
    const BodyField& field = (*this)[name];
    if (!field.given) {
        return std::nullopt;
    }
    double value = 0;
    const char* begin = field.bytes.data();
    if (std::from_chars(begin, begin + field.bytes.size(), value).ec != std::errc()) {
        reject(std::string(name) + " must be a number");
        return std::nullopt;
    }
    return value;
}

void BodyObject::each(std::string_view name, std::size_t max_elements,
                      const std::function<Result<void>(const BodyField&)>& read) {
    const BodyField& field = (*this)[name];
    if (!status_ || !field.given) {
        return;
    }
    std::size_t index = 0;
    const auto visit = [&](std::string_view, const BodyField& element) {
        if (!status_) {
            return;
        }
        if (index == max_elements) {
            reject(std::string(name) + " has more than " + std::to_string(index) + " elements",
                   Errc::too_large);
        } else if (const auto ok = read(element); !ok) {
            reject(std::string(name) + "[" + std::to_string(index) + "]: " + ok.error().message,
                   ok.error().code);
        }
        ++index;
    };
    if (const auto ok = Children::read(field.bytes, json::Kind::array, visit); !ok) {
        reject(std::string(name) + ": " + ok.error().message);
    }
}

void BodyObject::reject(std::string message, Errc code) {
    if (status_) {
        status_ = fail(code, std::move(message));
    }
}

} // namespace queen::http
