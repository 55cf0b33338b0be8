#include "http/parsing/request_check.hpp"

#include "base/text/text.hpp"
#include "http/parsing/body_events.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::http {
namespace {

// Together they keep the headers below the 4 KiB that nginx buffers by default.
constexpr std::size_t kMaxWarnings = 8;
constexpr std::size_t kMaxNameBytes = 48;

/// Enters the containers that the schema describes, and skips the others.
class BodyScan final : public BodyEvents {
public:
    BodyScan(std::string_view body, RequestCheck& check) : BodyEvents(body), check_(check) {
        observe(&check);
    }

private:
    void member(std::string_view) override {}
    bool value(std::string_view, Scalar, std::string_view) override { return true; }
    bool enter_object(std::size_t begin) override { return check_.inspects_next() || skip(begin); }
    bool enter_array(std::size_t begin) override { return enter_object(begin); }
    bool leave_object() override { return true; }
    bool leave_array() override { return true; }
    void skipped(std::string_view) override {}

    const RequestCheck& check_;
};

} // namespace

void RequestCheck::check_query(const Query& query) {
    for (const auto& parameter : query.parameters()) {
        const std::string& name = parameter.first;
        if (std::ranges::find(schema_.parameters, name) == schema_.parameters.end() &&
            warnings_.size() < kMaxWarnings) {
            ignore("unknown query parameter " + escaped(name),
                   settings::nearest(name.substr(0, kMaxNameBytes), schema_.parameters), false);
        }
    }
}

Result<void> RequestCheck::check_body(std::string_view body) {
    const auto start = body.find_first_not_of(" \t\r\n");
    if (start == body.npos) {
        return json::check(body);
    }
    if (body.data() == valid_body_.data() && body.size() == valid_body_.size()) {
        return {};
    }
    open_.clear(); // an earlier call may have stopped at a syntax error
    unknown_.reset();
    next_ = &schema_.body;
    BodyScan scan(body, *this);
    auto valid = json::parse(body, scan);
    valid_body_ = valid ? body : std::string_view();
    // The fields of an object have been reported, and clients send null or [] for "no body".
    const bool reported = valid && (body[start] == '{' || body[start] == 'n');
    if (!schema_.has_body && !reported && body != "[]") {
        ignore("unexpected request body", {}, false);
    }
    return valid;
}

void RequestCheck::member(std::string_view name) {
    Container& object = open_.back();
    object.field = nullptr;
    next_ = nullptr;
    if (object.shape == nullptr || !object.shape->closed) {
        return;
    }
    for (const Shape::Field& field : object.shape->fields) {
        if (field.name == name) {
            object.field = &field;
            next_ = field.shape.get();
            return;
        }
    }
    unknown_ = name.substr(0, kMaxNameBytes);
}

void RequestCheck::value(std::string_view bytes, std::string_view text) {
    if (open_.empty()) {
        return;
    }
    Container& object = open_.back();
    if (unknown_) {
        if (bytes != "null") {
            unknown_field(*object.shape);
        }
        unknown_.reset();
    } else if (object.field != nullptr) {
        const Shape::Field& field = *object.field;
        if (const std::string_view name = field.name; name == "op" || name == "type") {
            object.op = text.substr(0, kMaxNameBytes);
        } else if (!field.ops.empty() && bytes != "null" && bytes != "false") {
            object.given.set(static_cast<std::size_t>(&field - object.shape->fields.data()));
        }
    }
}

void RequestCheck::enter(bool array) {
    value({}, {});
    open_.push_back({next_, array});
    next_ = array && next_ != nullptr ? next_->element.get() : nullptr;
}

void RequestCheck::leave() {
    if (open_.back().given.any()) {
        check_combinations(open_.back());
    }
    open_.pop_back();
    const bool in_array = !open_.empty() && open_.back().array && open_.back().shape != nullptr;
    next_ = in_array ? open_.back().shape->element.get() : nullptr;
}

void RequestCheck::unknown_field(const Shape& shape) {
    const auto same = [&](const auto& seen) {
        return seen.first == &shape && seen.second == *unknown_;
    };
    // The limit bounds the work for a body full of unknown names.
    if (reported_.size() >= kMaxFields || std::ranges::any_of(reported_, same)) {
        return;
    }
    reported_.emplace_back(&shape, *unknown_);
    std::vector<std::string_view> names;
    for (const Shape::Field& field : shape.fields) {
        if (std::ranges::count(field.confused, *unknown_) > 0) {
            ignore("unknown field " + path_of(*unknown_), field.name, false);
            return;
        }
        names.push_back(field.name);
    }
    const std::string meant = settings::nearest(*unknown_, names);
    const auto field = std::ranges::find(shape.fields, meant, &Shape::Field::name);
    ignore("unknown field " + path_of(escaped(*unknown_)), meant,
           field != shape.fields.end() && field->guard);
}

/// Reports known fields that this object's operation does not read.
void RequestCheck::check_combinations(const Container& object) {
    const auto& fields = object.shape->fields;
    const auto given = [&](std::string_view name) {
        const auto field = std::ranges::find(fields, name, &Shape::Field::name);
        return field != fields.end() &&
               object.given[static_cast<std::size_t>(field - fields.begin())];
    };
    for (std::size_t i = 0; i < fields.size() && warnings_.size() < kMaxWarnings; ++i) {
        const Shape::Field& field = fields[i];
        if (!object.given[i] || object.op.empty()) {
            continue;
        }
        if (std::ranges::find(field.ops, object.op) == field.ops.end()) {
            warn("field " + path_of(field.name) + " has no effect on " + escaped(object.op));
        } else if (!field.unless.empty() && given(field.unless)) {
            warn("field " + path_of(field.name) + " has no effect beside " + field.unless);
        }
    }
}

void RequestCheck::ignore(const std::string& problem, std::string_view suggestion, bool harmful) {
    const std::string hint =
        suggestion.empty() ? "" : "; did you mean " + std::string(suggestion) + "?";
    if (!schema_.strict && !harmful) {
        warn(problem + " is ignored" + hint);
    } else if (!rejection_) {
        rejection_ = "nothing was changed: " + problem + hint;
    }
}

std::string RequestCheck::escaped(std::string_view name) {
    return percent_encode(name.substr(0, kMaxNameBytes));
}

void RequestCheck::warn(std::string text) {
    if (warnings_.size() < kMaxWarnings && std::ranges::find(warnings_, text) == warnings_.end()) {
        warnings_.push_back(std::move(text));
    }
}

std::string RequestCheck::path_of(std::string_view name) const {
    std::string path;
    for (std::size_t i = 0; i + 1 < open_.size(); ++i) {
        if (open_[i].array) {
            path += "[]";
        } else if (open_[i].field != nullptr) {
            path.append(path.empty() ? "" : ".").append(open_[i].field->name);
        }
    }
    return path.append(path.empty() ? "" : ".").append(name);
}

} // namespace queen::http
