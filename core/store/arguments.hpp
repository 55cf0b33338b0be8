// How C++ values become the arguments of a statement.
//
//   bool, int32_t, int64_t, double    boolean, integer, bigint, double precision
//   Text, std::string                 text
//   Bytea, Jsonb                      bytea, jsonb
//   Uuid, Tenant                      uuid
//   WallTime                          timestamptz
//   Offset, std::chrono::milliseconds bigint
//   std::optional<T>                  T or NULL
//   a struct                          one argument for each field, in order
//   a span or vector of values        an array
//   a span or vector of structs       one array for each field, to be read with unnest()
#pragma once
#include "base/clock.hpp"
#include "store/fields.hpp"
#include "store/pool/parameters.hpp"

#include <chrono>
#include <concepts>
#include <optional>
#include <ranges>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::store {

using Text = std::string_view;

/// A string that is sent as another type than text.
template <class Tag>
struct StringAs {
    StringAs(std::string_view value = {}) : text(value) {}
    StringAs(const std::string& value) : text(value) {}

    std::string_view text;
};
using Bytea = StringAs<struct ByteaTag>;
using Jsonb = StringAs<struct JsonbTag>;
/// A tenant id in text form. The database rejects one that is not a UUID.
using Tenant = StringAs<struct TenantTag>;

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
QUEEN_SQL_TYPE(Uuid, kUuid);
QUEEN_SQL_TYPE(Tenant, kUuid);
QUEEN_SQL_TYPE(WallTime, kTimestamptz);
QUEEN_SQL_TYPE(Offset, kInt8);
QUEEN_SQL_TYPE(std::chrono::milliseconds, kInt8);

#undef QUEEN_SQL_TYPE

template <class T>
concept Scalar = kSqlType<T>
.scalar != 0;

template <class T>
inline constexpr bool kIsOptional = false;
template <class T>
inline constexpr bool kIsOptional<std::optional<T>> = true;

/// Builds a one-dimensional array in the binary format.
class ArrayWriter {
public:
    ArrayWriter(std::uint32_t element, std::size_t count);

    template <Scalar T>
    void add(const T& value) {
        if constexpr (kIsOptional<T>) {
            value ? add(*value) : add_null();
        } else {
            const std::size_t start = begin_element();
            append_binary(bytes_, value);
            end_element(start);
        }
    }
    std::string finish() && { return std::move(bytes_); }

private:
    void add_null();
    std::size_t begin_element();
    void end_element(std::size_t start);

    std::string bytes_;
};

namespace detail {

/// Adds one array for each scalar that `select` reaches in the elements.
template <class T, class Range, class Select>
void add_arrays(Parameters& to, const Range& elements, Select select) {
    if constexpr (Scalar<T>) {
        ArrayWriter array(kSqlType<T>.scalar, std::ranges::size(elements));
        for (const auto& element : elements) {
            array.add<T>(select(element));
        }
        to.add(kSqlType<T>.array, std::move(array).finish());
    } else {
        using Fields = decltype(fields_of(std::declval<T>()));
        [&]<std::size_t... I>(std::index_sequence<I...>) {
            (add_arrays<std::remove_cvref_t<std::tuple_element_t<I, Fields>>>(
                 to, elements,
                 [select](const auto& element) -> const auto& {
                     return std::get<I>(fields_of(select(element)));
                 }),
             ...);
        }
        (std::make_index_sequence<std::tuple_size_v<Fields>>());
    }
}

} // namespace detail

/// Copies a value into the next arguments.
template <class T>
void add_argument(Parameters& to, const T& value) {
    if constexpr (kIsOptional<T>) {
        static_assert(Scalar<T>, "only a scalar can be NULL");
        value ? add_argument(to, *value) : to.null(kSqlType<T>.scalar);
    } else if constexpr (Scalar<T>) {
        std::string bytes;
        append_binary(bytes, value);
        to.add(kSqlType<T>.scalar, std::move(bytes));
    } else if constexpr (std::ranges::sized_range<T>) {
        detail::add_arrays<std::ranges::range_value_t<T>>(to, value, std::identity());
    } else {
        static_assert(std::is_aggregate_v<T>, "this type has no SQL form");
        std::apply([&](const auto&... field) { (add_argument(to, field), ...); }, fields_of(value));
    }
}

/// The arguments of a statement that runs on a Session without a declaration.
template <class... T>
Parameters parameters_of(const T&... values) {
    Parameters parameters;
    (add_argument(parameters, values), ...);
    return parameters;
}

/// Lists the types of the arguments that add_argument() makes of a T.
template <class T>
void add_argument_types(std::vector<std::uint32_t>& to, bool array = false) {
    if constexpr (Scalar<T>) {
        to.push_back(array ? kSqlType<T>.array : kSqlType<T>.scalar);
    } else if constexpr (std::ranges::sized_range<T>) {
        add_argument_types<std::ranges::range_value_t<T>>(to, true);
    } else {
        with_field_types<T>([&]<class... Field>(std::type_identity<Field>...) {
            (add_argument_types<Field>(to, array), ...);
        });
    }
}

} // namespace queen::store
