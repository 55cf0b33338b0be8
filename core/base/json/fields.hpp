// Writes C++ values as compact JSON, and reads them back. A struct lists its fields once:
//
//     auto fields(this auto& self) { return std::tie(self.jobs, self.late); }
//
// Structs, tuples and containers become arrays. A missing element keeps its default and a further
// one is ignored, so a stored struct may gain fields at its end.
#pragma once
#include "base/json/json.hpp"

#include <charconv>
#include <concepts>
#include <ranges>
#include <tuple>
#include <utility>

namespace queen::json {

template <class T>
void write_fields(Writer& writer, const T& value) {
    if constexpr (std::same_as<T, bool>) {
        writer.boolean(value);
    } else if constexpr (std::integral<T>) {
        writer.integer(static_cast<std::int64_t>(value));
    } else if constexpr (std::floating_point<T>) {
        writer.number(value);
    } else if constexpr (std::same_as<T, std::string>) {
        writer.string(value);
    } else if constexpr (requires { value.fields(); }) {
        write_fields(writer, value.fields());
    } else if constexpr (requires { value.has_value(); }) {
        value ? write_fields(writer, *value) : void(writer.null());
    } else if constexpr (std::ranges::range<T>) {
        writer.begin_array();
        for (const auto& element : value) {
            write_fields(writer, element);
        }
        writer.end_array();
    } else {
        writer.begin_array();
        std::apply([&](const auto&... field) { (write_fields(writer, field), ...); }, value);
        writer.end_array();
    }
}

template <class T>
void read_fields(Value from, T& value) {
    if (from.is(Kind::missing) || from.is(Kind::null)) {
        return;
    }
    if constexpr (std::same_as<T, bool>) {
        value = from.boolean() == true;
    } else if constexpr (std::is_arithmetic_v<T>) {
        const std::string_view digits = from.raw_number();
        std::from_chars(digits.begin(), digits.end(), value);
    } else if constexpr (std::same_as<T, std::string>) {
        value = from.string();
    } else if constexpr (requires { value.fields(); }) {
        auto fields = value.fields();
        read_fields(from, fields);
    } else if constexpr (requires { value.has_value(); }) {
        read_fields(from, value.emplace());
    } else if constexpr (requires { typename T::mapped_type; }) {
        for (std::size_t i = 0; i < from.size(); ++i) {
            std::pair<typename T::key_type, typename T::mapped_type> entry;
            read_fields(from.at(i), entry);
            value.insert(std::move(entry));
        }
    } else if constexpr (requires { value.emplace_back(); }) {
        for (std::size_t i = 0; i < from.size(); ++i) {
            read_fields(from.at(i), value.emplace_back());
        }
    } else {
        std::size_t next = 0;
        std::apply([&](auto&... field) { (read_fields(from.at(next++), field), ...); }, value);
    }
}

template <class T>
std::string to_text(const T& value) {
    std::string text;
    Writer writer(text);
    write_fields(writer, value);
    return text;
}

/// @errors as Document::parse
template <class T>
Result<T> from_text(std::string_view text) {
    return Document::parse(text).transform([](const Document& document) {
        T value{};
        read_fields(document.root(), value);
        return value;
    });
}

} // namespace queen::json
