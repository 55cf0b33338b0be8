// How C++ values become the arguments of a statement.
//
//   bool, int32_t, int64_t, double    boolean, integer, bigint, double precision
//   Text, std::string                 text
//   Bytea, Jsonb                      bytea, jsonb
//   Uuid, Tenant                      uuid
//   WallTime                          timestamptz
//   Offset, std::chrono::milliseconds bigint
//   OffsetRanges                      int8multirange
//   a QUEEN_SQL_ROW                   its composite type
//   std::optional<T>                  T or NULL
//   a span or vector of those         an array
//   any other struct                  one argument for each field, in order
//   a span or vector of such structs  one array for each field, to be read with unnest()
#pragma once
#include "base/clock.hpp"
#include "model/offset_range.hpp"
#include "store/fields.hpp"
#include "store/pool/parameters.hpp"

#include <chrono>
#include <concepts>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <tuple>
#include <vector>

namespace queen::store {

using Text = std::string_view;

inline std::optional<Text> unless_empty(Text text) {
    return text.empty() ? std::nullopt : std::optional(text);
}

/// A string that is sent as another type than text.
template <class Tag>
struct StringAs {
    StringAs(std::string_view value = {}) : text(value) {}
    StringAs(const std::string& value) : text(value) {}

    std::string_view text;
};
using Bytea = StringAs<struct ByteaTag>;
using Jsonb = StringAs<struct JsonbTag>;
struct OwnedJsonb {
    std::string text;
};
/// A tenant id in text form. The database rejects one that is not a UUID.
using Tenant = StringAs<struct TenantTag>;

struct OffsetRanges {
    std::vector<OffsetRange> ranges; ///< ascending
};

struct SqlType {
    std::uint32_t scalar, array;
};

template <class T>
inline constexpr SqlType kSqlType{};
template <class T>
inline constexpr SqlType kSqlType<std::optional<T>> = kSqlType<T>;

#define QUEEN_SQL_TYPE(Type, name)                                                                 \
    template <>                                                                                    \
    inline constexpr SqlType kSqlType<Type>{oid::name, oid::name##Array};                          \
    void append_binary(std::string& out, const Type& value)

QUEEN_SQL_TYPE(bool, kBool);
QUEEN_SQL_TYPE(std::int32_t, kInt4);
QUEEN_SQL_TYPE(std::int64_t, kInt8);
QUEEN_SQL_TYPE(double, kFloat8);
QUEEN_SQL_TYPE(Text, kText);
QUEEN_SQL_TYPE(std::string, kText);
QUEEN_SQL_TYPE(Bytea, kBytea);
QUEEN_SQL_TYPE(Jsonb, kJsonb);
QUEEN_SQL_TYPE(OwnedJsonb, kJsonb);
QUEEN_SQL_TYPE(Uuid, kUuid);
QUEEN_SQL_TYPE(Tenant, kUuid);
QUEEN_SQL_TYPE(WallTime, kTimestamptz);
QUEEN_SQL_TYPE(Offset, kInt8);
QUEEN_SQL_TYPE(std::chrono::milliseconds, kInt8);
QUEEN_SQL_TYPE(OffsetRanges, kInt8Multirange);

#undef QUEEN_SQL_TYPE

template <class T>
concept Scalar = kSqlType<T>.scalar != 0;

template <class T>
inline constexpr bool kIsOptional = false;
template <class T>
inline constexpr bool kIsOptional<std::optional<T>> = true;

/// What can be a single argument, a field of a row, or an element of an array.
template <class T>
inline constexpr bool kIsValue = Scalar<T> || SqlRow<T>;
template <class T>
inline constexpr bool kIsValue<std::optional<T>> = kIsValue<T>;
template <class T>
concept Array =
    !Scalar<T> && std::ranges::sized_range<T> && kIsValue<std::ranges::range_value_t<T>>;

/// The type as which a value is sent. The server accepts any number in place of that of a composite
/// type, or of an array of one.
template <class T>
constexpr std::uint32_t type_number() {
    if constexpr (Array<T>) {
        return kSqlType<std::ranges::range_value_t<T>>.array;
    } else {
        return kSqlType<T>.scalar;
    }
}

namespace detail {

void append_int32(std::string& out, std::int64_t value);
void begin_array(std::string& out, std::uint32_t element, std::size_t count);
/// Writes the length of what was appended since `start` into the four bytes before it.
void set_length(std::string& out, std::size_t start);

template <class T>
void append_value(std::string& out, const T& value);

/// Appends a value with its length, as arrays and rows hold it.
template <class T>
void append_member(std::string& out, const T& value) {
    if constexpr (kIsOptional<T>) {
        value ? append_member(out, *value) : append_int32(out, -1);
    } else {
        append_int32(out, 0);
        const std::size_t start = out.size();
        append_value(out, value);
        set_length(out, start);
    }
}

template <class T>
void append_value(std::string& out, const T& value) {
    if constexpr (Scalar<T>) {
        append_binary(out, value);
    } else if constexpr (SqlRow<T>) {
        value.visit_sql_fields([&]<class... Field>(const Field&... field) {
            append_int32(out, sizeof...(Field));
            ((append_int32(out, type_number<Field>()), append_member(out, field)), ...);
        });
    } else {
        using Element = std::ranges::range_value_t<T>;
        begin_array(out, type_number<Element>(), std::ranges::size(value));
        for (const auto& element : value) {
            append_member<Element>(out, element);
        }
    }
}

template <class T>
auto fields_of(const T& value) {
    return visit_fields(value, [](const auto&... field) { return std::tie(field...); });
}

/// Adds one array for each scalar that `select` reaches in the elements.
template <class T, class Range, class Select>
void add_arrays(Parameters& to, const Range& elements, Select select) {
    if constexpr (Scalar<T>) {
        std::string array;
        begin_array(array, kSqlType<T>.scalar, std::ranges::size(elements));
        for (const auto& element : elements) {
            append_member<T>(array, select(element));
        }
        to.add(kSqlType<T>.array, std::move(array));
    } else {
        using Fields = decltype(fields_of(std::declval<T>()));
        [&]<std::size_t... I>(std::index_sequence<I...>) {
            (add_arrays<std::remove_cvref_t<std::tuple_element_t<I, Fields>>>(
                 to, elements,
                 [select](const auto& element) -> const auto& {
                     return std::get<I>(fields_of(select(element)));
                 }),
             ...);
        }(std::make_index_sequence<std::tuple_size_v<Fields>>());
    }
}

} // namespace detail

/// Copies a value into the next arguments.
template <class T>
void add_argument(Parameters& to, const T& value) {
    if constexpr (kIsOptional<T>) {
        static_assert(kIsValue<T>, "only a single value can be NULL");
        value ? add_argument(to, *value) : to.null(type_number<T>());
    } else if constexpr (kIsValue<T> || Array<T>) {
        std::string bytes;
        detail::append_value(bytes, value);
        to.add(type_number<T>(), std::move(bytes));
    } else if constexpr (std::ranges::sized_range<T>) {
        detail::add_arrays<std::ranges::range_value_t<T>>(to, value, std::identity());
    } else {
        static_assert(std::is_aggregate_v<T>, "this type has no SQL form");
        visit_fields(value, [&](const auto&... field) { (add_argument(to, field), ...); });
    }
}

/// The arguments of a statement that runs on a Session without a declaration.
template <class... T>
Parameters parameters_of(const T&... values) {
    Parameters parameters;
    (add_argument(parameters, values), ...);
    return parameters;
}

} // namespace queen::store
