// How the rows of a statement become C++ values.
//
// A column is read as:
//
//   bool, double, WallTime            boolean, double precision, timestamptz
//   an integer, Offset, a duration    any integer type; a duration counts in its own unit
//   std::string                       text, varchar, json, jsonb or bytea
//   Uuid                              uuid; NULL is the unknown Uuid
//   OffsetRanges                      int8multirange; NULL is empty
//   a QUEEN_SQL_ROW                   its composite type
//   std::optional<T>                  T or NULL. Any other NULL is an error.
//   std::vector<T>                    an array; NULL is empty
//
// A row is one such value, or a struct that takes the columns in the order of its fields. A result
// is void, exactly one row, std::optional<Row> (no row, or a lone NULL) or std::vector<Row>.
#pragma once
#include "base/result.hpp"
#include "store/arguments.hpp"
#include "store/pool/rows.hpp"

namespace queen::store {

struct ColumnType {
    enum class Kind { boolean, integer, real, bytes, uuid, time, ranges, row } kind;
    bool array = false;
    std::string_view row{}; ///< the name of a composite type

    bool accepts(std::uint32_t type) const;
};

/// Compares the columns of a result with those that its reader expects.
/// @errors internal
Result<void> check_columns(const Rows& rows, std::span<const ColumnType> expected);

template <class T>
inline constexpr bool kIsVector = false;
template <class T>
inline constexpr bool kIsVector<std::vector<T>> = true;

template <class T>
concept Record = std::is_aggregate_v<T> && !kIsValue<T>;

/// Reads the columns of rows that check_columns() has accepted, from left to right.
class RowReader {
public:
    explicit RowReader(const Rows& rows) : rows_(rows) {}

    template <class Row>
    Row read(int row) {
        row_ = row;
        column_ = 0;
        return next<Row>();
    }
    /// Reads the whole result. Unless R is a vector or an optional, there must be a row.
    template <class R>
    R read_all() {
        if constexpr (kIsVector<R>) {
            R all;
            all.reserve(static_cast<std::size_t>(rows_.count()));
            for (int i = 0; i < rows_.count(); ++i) {
                all.push_back(read<typename R::value_type>(i));
            }
            return all;
        } else if constexpr (kIsOptional<R>) {
            using Row = typename R::value_type;
            const bool found = rows_.count() > 0 && (Record<Row> || rows_.value(0, 0));
            return found ? R(std::in_place, read<Row>(0)) : R();
        } else {
            return read<R>(0);
        }
    }
    /// @errors internal: a value was NULL where its type does not allow it
    Result<void> status() const;

private:
    struct Value {
        std::uint32_t type;
        std::optional<std::string_view> bytes;
    };

    template <class T>
    T next() {
        if constexpr (Record<T>) {
            return with_field_types<T>([this]<class... Field>(std::type_identity<Field>...) {
                return T{this->next<Field>()...};
            });
        } else {
            const int column = column_++;
            return decode<T>({rows_.type(column), rows_.value(row_, column)});
        }
    }

    template <class T>
    T decode(const Value& value) {
        if constexpr (kIsOptional<T>) {
            return value.bytes ? T(decode<typename T::value_type>(value)) : T();
        } else if constexpr (kIsVector<T>) {
            T all;
            for (const Value& element : elements(value)) {
                all.push_back(decode<typename T::value_type>(element));
            }
            return all;
        } else if constexpr (SqlRow<T>) {
            T row{};
            std::string_view rest = fields(value);
            row.visit_sql_fields([&]<class... Field>(Field&... field) {
                ((field = this->decode<Field>(next_field(rest))), ...);
            });
            return row;
        } else if constexpr (std::is_same_v<T, OffsetRanges>) {
            return ranges(value);
        } else if constexpr (std::is_same_v<T, std::string>) {
            return std::string(text(value));
        } else if constexpr (std::is_same_v<T, Uuid>) {
            return uuid(value);
        } else if constexpr (std::is_same_v<T, WallTime>) {
            return time(value);
        } else if constexpr (std::is_same_v<T, double>) {
            return real(value);
        } else {
            return static_cast<T>(integer(value));
        }
    }

    std::string_view bytes(const Value& value);
    std::int64_t integer(const Value& value);
    double real(const Value& value);
    std::string_view text(const Value& value);
    WallTime time(const Value& value);
    static Uuid uuid(const Value& value);
    static OffsetRanges ranges(const Value& value);
    std::string_view fields(const Value& row);
    static Value next_field(std::string_view& fields);
    static std::vector<Value> elements(const Value& array);

    const Rows& rows_;
    int row_ = 0, column_ = 0;
    int null_column_ = 0; ///< from 1; 0 if there was no unexpected NULL
};

/// Lists the columns that RowReader reads for a T.
template <class T>
void add_column_types(std::vector<ColumnType>& to, bool array = false) {
    using Kind = ColumnType::Kind;
    if constexpr (kIsOptional<T> || kIsVector<T>) {
        add_column_types<typename T::value_type>(to, array || kIsVector<T>);
    } else if constexpr (Record<T>) {
        with_field_types<T>([&]<class... Field>(std::type_identity<Field>...) {
            (add_column_types<Field>(to), ...);
        });
    } else if constexpr (SqlRow<T>) {
        to.push_back({Kind::row, array, T::kSqlName});
    } else if constexpr (!std::is_void_v<T>) {
        to.push_back({std::is_same_v<T, bool>           ? Kind::boolean
                      : std::is_same_v<T, OffsetRanges> ? Kind::ranges
                      : std::is_same_v<T, double>       ? Kind::real
                      : std::is_same_v<T, std::string>  ? Kind::bytes
                      : std::is_same_v<T, Uuid>         ? Kind::uuid
                      : std::is_same_v<T, WallTime>     ? Kind::time
                                                        : Kind::integer,
                      array});
    }
}

/// The columns of a result of type R; none if R is void, which accepts any.
template <class R>
std::vector<ColumnType> column_types() {
    std::vector<ColumnType> types;
    if constexpr (kIsVector<R>) {
        add_column_types<typename R::value_type>(types);
    } else {
        add_column_types<R>(types);
    }
    return types;
}

/// @errors that of the statement; internal: the rows do not have the shape of R
template <class R>
Result<R> read_result(const Result<Rows>& returned) {
    if (!returned) {
        return fail(returned.error());
    }
    if constexpr (std::is_void_v<R>) {
        return {};
    } else {
        const Rows& rows = *returned;
        static const std::vector<ColumnType> kColumns = column_types<R>();
        if (auto shape = check_columns(rows, kColumns); !shape) {
            return fail(std::move(shape.error()));
        }
        if (!kIsVector<R> && !kIsOptional<R> && rows.count() != 1) {
            return fail(Errc::internal, "the query did not return exactly one row");
        }
        RowReader reader(rows);
        R result = reader.read_all<R>();
        if (auto status = reader.status(); !status) {
            return fail(std::move(status.error()));
        }
        return Result<R>(std::in_place, std::move(result));
    }
}

} // namespace queen::store
