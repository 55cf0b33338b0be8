#include "http/parsing/request_check.hpp"

#include "base/text/text.hpp"
#include "http/parsing/body_events.hpp"
#include "model/names.hpp"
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

const Shape::Field* field_named(const Shape& shape, std::string_view name) {
    const auto field = std::ranges::find(shape.fields, name, &Shape::Field::name);
    return field == shape.fields.end() ? nullptr : &*field;
}

/// The field that an unknown name probably stands for; null if there is none.
const Shape::Field* field_meant(const Shape& shape, std::string_view name) {
    std::vector<std::string_view> names;
    for (const Shape::Field& field : shape.fields) {
        if (std::ranges::contains(field.confused, name)) {
            return &field;
        }
        names.push_back(field.name);
    }
    return field_named(shape, settings::nearest(name, names));
}

/// The array in `shape` whose elements have a guarded field of this name; null if there is none.
const Shape::Field* array_guarding(const Shape& shape, std::string_view name) {
    for (const Shape::Field& array : shape.fields) {
        if (array.shape && array.shape->element) {
            const Shape::Field* field = field_named(*array.shape->element, name);
            if (field != nullptr && field->guard) {
                return &array;
            }
        }
    }
    return nullptr;
}

std::string suggestion_of(const Shape::Field* field) {
    return field == nullptr ? std::string() : "; did you mean " + field->name + "?";
}

} // namespace

void RequestCheck::check_query(const Query& query) {
    const auto& given = query.parameters();
    const auto is_given = [&given](std::string_view name) {
        return std::ranges::any_of(given, [name](const auto& one) { return one.first == name; });
    };
    std::size_t unknown = 0;
    for (const auto& parameter : given) {
        const std::string_view name = parameter.first;
        if (field_named(schema_.query, name) != nullptr || ++unknown > kMaxFields) {
            continue;
        }
        const Shape::Field* meant = field_meant(schema_.query, name.substr(0, kMaxNameBytes));
        const std::string problem = "unknown query parameter " + escaped(name);
        if (meant != nullptr && meant->guard && !is_given(meant->name)) {
            reject(problem + suggestion_of(meant));
        } else {
            ignore(problem, suggestion_of(meant));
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
        ignore("unexpected request body", {});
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
        if (bytes != "null" && text != kQueueModeGroup) { // both say that there is no value
            unknown_field(*object.shape);
        }
        unknown_.reset();
    } else if (object.field != nullptr) {
        const Shape::Field& field = *object.field;
        if (field.guard && bytes != "null") {
            object.guarded.set(object.position_of(field));
        }
        if (const std::string_view name = field.name; name == "op" || name == "type") {
            object.op = text.substr(0, kMaxNameBytes);
        } else if (!field.ops.empty() && bytes != "null" && bytes != "false") {
            object.given.set(object.position_of(field));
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
    if (open_.back().suspected.any()) {
        check_guards(open_.back());
    }
    open_.pop_back();
    const bool in_array = !open_.empty() && open_.back().array && open_.back().shape != nullptr;
    next_ = in_array ? open_.back().shape->element.get() : nullptr;
}

void RequestCheck::unknown_field(const Shape& shape) {
    auto found = std::ranges::find_if(reported_, [&](const Unknown& seen) {
        return seen.shape == &shape && seen.name == *unknown_;
    });
    if (found == reported_.end()) {
        if (reported_.size() >= kMaxFields) { // bounds the work for a body full of unknown names
            return;
        }
        found = reported_.insert(found, report_unknown(shape));
    }
    for (Container& object : open_) {
        if (found->guard != nullptr && object.shape == found->owner) {
            object.suspected.set(object.position_of(*found->guard));
        }
    }
}

/// Also finds the guarded field that it stands for, in its own object or in an enclosing one.
RequestCheck::Unknown RequestCheck::report_unknown(const Shape& shape) {
    Unknown unknown{.shape = &shape, .name = *unknown_};
    const std::string problem = "unknown field " + path_of(escaped(unknown.name));
    if (const Shape::Field* array = array_guarding(shape, unknown.name)) {
        reject(problem + "; put it into each element of " + array->name);
        return unknown;
    }
    const Shape::Field* meant = field_meant(shape, unknown.name);
    ignore(problem, suggestion_of(meant));
    if (meant != nullptr && meant->guard) {
        unknown.owner = &shape;
        unknown.guard = meant;
        unknown.problem = problem + suggestion_of(meant);
    }
    for (std::size_t i = 0; i + 1 < open_.size(); ++i) {
        const Container& outer = open_[i];
        const Shape::Field* field =
            outer.field == nullptr ? nullptr : field_named(*outer.shape, unknown.name);
        if (field != nullptr && field->guard) {
            unknown.owner = outer.shape;
            unknown.guard = field;
            unknown.problem = problem + "; put it beside " + outer.field->name;
        }
    }
    return unknown;
}

/// An unknown field is harmless if the object also has the field that it resembles.
void RequestCheck::check_guards(const Container& object) {
    const auto missing = object.suspected & ~object.guarded;
    for (const Unknown& unknown : reported_) {
        if (unknown.owner == object.shape && missing[object.position_of(*unknown.guard)]) {
            reject(unknown.problem);
        }
    }
}

/// Reports known fields that this object's operation does not read.
void RequestCheck::check_combinations(const Container& object) {
    const auto& fields = object.shape->fields;
    const auto given = [&](std::string_view name) {
        const Shape::Field* field = field_named(*object.shape, name);
        return field != nullptr && object.given[object.position_of(*field)];
    };
    for (std::size_t i = 0; i < fields.size(); ++i) {
        const Shape::Field& field = fields[i];
        if (!object.given[i] || object.op.empty()) {
            continue;
        }
        if (!std::ranges::contains(field.ops, object.op)) {
            warn("field " + path_of(field.name) + " has no effect on " + escaped(object.op));
        } else if (!field.unless.empty() && given(field.unless)) {
            auto problem = "field " + path_of(field.name) + " has no effect beside " + field.unless;
            if (field.guard) {
                reject(problem);
            } else {
                warn(std::move(problem));
            }
        }
    }
}

void RequestCheck::ignore(const std::string& problem, const std::string& hint) {
    if (schema_.strict) {
        reject(problem + hint);
    } else {
        warn(problem + " is ignored" + hint);
    }
}

void RequestCheck::reject(const std::string& problem) {
    if (!rejection_) {
        rejection_ = "nothing was changed: " + problem;
        warnings_.clear(); // they would say that a part is ignored
    }
}

Result<void> RequestCheck::result() const {
    if (rejection_) {
        return fail(Errc::invalid_argument, *rejection_);
    }
    return {};
}

std::string RequestCheck::escaped(std::string_view name) {
    return percent_encode(name.substr(0, kMaxNameBytes));
}

void RequestCheck::warn(std::string text) {
    if (!rejection_ && warnings_.size() < kMaxWarnings && !std::ranges::contains(warnings_, text)) {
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
