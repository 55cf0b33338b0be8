// Access to the fields of a plain struct, in the order of their declaration. A visitor receives
// them as arguments, because a std::tuple for every struct is slow to compile.
#pragma once
#include "base/sql_row.hpp"

#include <cstddef>
#include <string_view>
#include <type_traits>
#include <utility>

namespace queen::store {

template <class T>
concept SqlRow = requires { T::kSqlName; };

namespace detail {

struct AnyField {
    template <class T>
    operator T() const;
};

template <class T, std::size_t... I>
constexpr bool takes_fields(std::index_sequence<I...>) {
    return requires { T{(static_cast<void>(I), AnyField{})...}; };
}

template <class T, std::size_t N = 24>
constexpr std::size_t field_count() {
    if constexpr (N == 0 || takes_fields<T>(std::make_index_sequence<N>{})) {
        return N;
    } else {
        return field_count<T, N - 1>();
    }
}

template <class... Field>
struct FieldTypes {
    template <class Visit>
    static auto pass_to(Visit visit) {
        return visit(std::type_identity<Field>()...);
    }
};

struct ListTypes {
    template <class... Field>
    FieldTypes<Field...> operator()(const Field&...) const {
        return {};
    }
};

} // namespace detail

#define QUEEN_VISIT(count, ...)                                                                    \
    if constexpr (kCount == (count)) {                                                             \
        const auto& [__VA_ARGS__] = value;                                                         \
        return visit(__VA_ARGS__);                                                                 \
    }

/// Calls `visit(field...)`. The struct has no base class and up to 24 fields.
template <class T, class Visit>
auto visit_fields(const T& value, Visit visit) {
    constexpr std::size_t kCount = detail::field_count<T>();
    QUEEN_VISIT(1, a)
    QUEEN_VISIT(2, a, b)
    QUEEN_VISIT(3, a, b, c)
    QUEEN_VISIT(4, a, b, c, d)
    QUEEN_VISIT(5, a, b, c, d, e)
    QUEEN_VISIT(6, a, b, c, d, e, f)
    QUEEN_VISIT(7, a, b, c, d, e, f, g)
    QUEEN_VISIT(8, a, b, c, d, e, f, g, h)
    QUEEN_VISIT(9, a, b, c, d, e, f, g, h, i)
    QUEEN_VISIT(10, a, b, c, d, e, f, g, h, i, j)
    QUEEN_VISIT(11, a, b, c, d, e, f, g, h, i, j, k)
    QUEEN_VISIT(12, a, b, c, d, e, f, g, h, i, j, k, l)
    QUEEN_VISIT(13, a, b, c, d, e, f, g, h, i, j, k, l, m)
    QUEEN_VISIT(14, a, b, c, d, e, f, g, h, i, j, k, l, m, n)
    QUEEN_VISIT(15, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o)
    QUEEN_VISIT(16, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p)
    QUEEN_VISIT(17, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q)
    QUEEN_VISIT(18, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r)
    QUEEN_VISIT(19, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s)
    QUEEN_VISIT(20, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t)
    QUEEN_VISIT(21, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u)
    QUEEN_VISIT(22, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v)
    QUEEN_VISIT(23, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w)
    QUEEN_VISIT(24, a, b, c, d, e, f, g, h, i, j, k, l, m, n, o, p, q, r, s, t, u, v, w, x)
}

#undef QUEEN_VISIT

/// Calls `visit(std::type_identity<Field>()...)` with the types of a struct's fields.
template <class T, class Visit>
auto with_field_types(Visit visit) {
    return decltype(visit_fields(std::declval<T>(), detail::ListTypes()))::pass_to(visit);
}

/// The same for the fields of a QUEEN_SQL_ROW.
template <SqlRow T, class Visit>
void with_row_types(Visit visit) {
    decltype(std::declval<const T&>().visit_sql_fields(detail::ListTypes()))::pass_to(visit);
}

} // namespace queen::store
