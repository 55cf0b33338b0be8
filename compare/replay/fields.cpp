#include "replay/fields.hpp"

#include "base/estimate.hpp"
#include "model/names.hpp"
#include "replay/recording.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::bench::replay {

using json::Kind;

std::string counted(std::int64_t number, const std::string& noun) {
    return format_number(static_cast<double>(number)) + " " + noun + (number == 1 ? "" : "s");
}

std::int64_t read_integer(json::Value value, std::string_view what, std::int64_t min,
                          std::int64_t max) {
    const auto number = value.integer();
    if (!number || *number < min || *number > max) {
        throw Invalid(std::string(what) + " must be an integer from " +
                      format_number(static_cast<double>(min)) + " to " +
                      format_number(static_cast<double>(max)));
    }
    return *number;
}

std::string read_name(json::Value value, std::string_view what) {
    if (!value.is(Kind::string)) {
        throw Invalid(std::string(what) + " must be a string");
    }
    if (const auto valid = check_name(what, value.string()); !valid) {
        throw Invalid(valid.error().message);
    }
    return std::string(value.string());
}

std::chrono::microseconds read_time(json::Value value, std::string_view what) {
    using std::chrono::microseconds;
    return microseconds(read_integer(value, what, 0, microseconds(kMaxLength).count()));
}

bool read_flag(json::Value value, std::string_view what) {
    if (!value.is(Kind::missing) && !value.is(Kind::boolean)) {
        throw Invalid(std::string(what) + " must be true or false");
    }
    return value.boolean() == true;
}

void check_fields(json::Value object, std::string_view what,
                  std::initializer_list<std::string_view> known) {
    if (!object.is(Kind::missing) && !object.is(Kind::object)) {
        throw Invalid(std::string(what) + " must be an object");
    }
    for (std::size_t i = 0; i < object.size(); ++i) {
        if (!std::ranges::contains(known, object.key_at(i))) {
            throw Invalid(settings::shown(object.key_at(i)) + " is not a field of " +
                          std::string(what));
        }
    }
}

} // namespace queen::bench::replay
