#include "store/results.hpp"

#include "base/text/formatted.hpp"

#include <algorithm>
#include <bit>
#include <limits>

namespace queen::store {
namespace {

using Kind = ColumnType::Kind;

struct Readable {
    Kind kind;
    SqlType type;
};
constexpr Readable kReadable[] = {
    {Kind::boolean, {oid::kBool, oid::kBoolArray}},
    {Kind::integer, {oid::kInt8, oid::kInt8Array}},
    {Kind::integer, {oid::kInt4, oid::kInt4Array}},
    {Kind::integer, {oid::kInt2, 0}},
    {Kind::real, {oid::kFloat8, oid::kFloat8Array}},
    {Kind::bytes, {oid::kText, oid::kTextArray}},
    {Kind::bytes, {oid::kVarchar, oid::kVarcharArray}},
    {Kind::bytes, {oid::kBytea, oid::kByteaArray}},
    {Kind::bytes, {oid::kJsonb, oid::kJsonbArray}},
    {Kind::bytes, {oid::kJson, 0}},
    {Kind::uuid, {oid::kUuid, oid::kUuidArray}},
    {Kind::time, {oid::kTimestamptz, oid::kTimestamptzArray}},
    {Kind::ranges, {oid::kInt8Multirange, oid::kInt8MultirangeArray}},
};

/// A signed big-endian integer of up to 8 bytes.
std::int64_t big_endian(std::string_view bytes) {
    std::uint64_t bits = !bytes.empty() && (bytes.front() & 0x80) != 0 ? ~std::uint64_t{0} : 0;
    for (const char byte : bytes) {
        bits = bits << 8 | static_cast<unsigned char>(byte);
    }
    return static_cast<std::int64_t>(bits);
}

std::string_view take(std::string_view& bytes, std::size_t size) {
    const auto taken = bytes.substr(0, size);
    bytes.remove_prefix(taken.size());
    return taken;
}

} // namespace

bool ColumnType::accepts(std::uint32_t type) const {
    if (kind == Kind::row) {
        return type >= oid::kFirstUserType;
    }
    return std::ranges::any_of(kReadable, [&](const Readable& readable) {
        return readable.kind == kind &&
               type == (array ? readable.type.array : readable.type.scalar);
    });
}

Result<void> check_columns(const Rows& rows, std::span<const ColumnType> expected) {
    if (!expected.empty() && std::ssize(expected) != rows.columns()) {
        return fail(Errc::internal, formatted("the query returned {} columns instead of {}",
                                              rows.columns(), expected.size()));
    }
    for (int i = 0; i < std::ssize(expected); ++i) {
        const std::uint32_t type = rows.type(i);
        if (!expected[static_cast<std::size_t>(i)].accepts(type)) {
            return fail(
                Errc::internal,
                formatted("column {} of the query result has the unexpected type {}", i + 1, type));
        }
    }
    return {};
}

Result<void> RowReader::status() const {
    if (null_column_ > 0) {
        return fail(Errc::internal,
                    formatted("column {} of the query result is NULL", null_column_));
    }
    return {};
}

std::string_view RowReader::bytes(const Value& value) {
    if (!value.bytes) {
        null_column_ = column_;
    }
    return value.bytes.value_or("");
}

std::int64_t RowReader::integer(const Value& value) {
    return big_endian(bytes(value));
}

double RowReader::real(const Value& value) {
    return std::bit_cast<double>(integer(value));
}

std::string_view RowReader::text(const Value& value) {
    auto text = bytes(value);
    take(text, value.type == oid::kJsonb ? 1 : 0); // the version of the format
    return text;
}

WallTime RowReader::time(const Value& value) {
    using Limits = std::numeric_limits<std::int64_t>;
    const std::int64_t micros = integer(value);
    if (micros > Limits::max() - kServerEpoch.count()) { // infinity, or the far future
        return WallTime::max();
    }
    return micros == Limits::min() ? WallTime::min()
                                   : WallTime(kServerEpoch + std::chrono::microseconds(micros));
}

Uuid RowReader::uuid(const Value& value) {
    Uuid id;
    std::ranges::copy(value.bytes.value_or("").substr(0, id.bytes.size()), id.bytes.begin());
    return id;
}

OffsetRanges RowReader::ranges(const Value& value) {
    auto bytes = value.bytes.value_or("");
    take(bytes, 4); // their number
    OffsetRanges all;
    while (!bytes.empty()) { // in the canonical form, which excludes the upper bound
        take(bytes, 4 + 1 + 4);
        const std::int64_t first = big_endian(take(bytes, 8));
        take(bytes, 4);
        all.ranges.push_back({Offset{first}, Offset{big_endian(take(bytes, 8)) - 1}});
    }
    return all;
}

std::string_view RowReader::fields(const Value& row) {
    auto rest = bytes(row);
    take(rest, 4); // their number
    return rest;
}

RowReader::Value RowReader::next_field(std::string_view& fields) {
    if (fields.empty()) {
        return {};
    }
    const auto type = static_cast<std::uint32_t>(big_endian(take(fields, 4)));
    const std::int64_t size = big_endian(take(fields, 4));
    return {type,
            size < 0 ? std::nullopt : std::optional(take(fields, static_cast<std::size_t>(size)))};
}

std::vector<RowReader::Value> RowReader::elements(const Value& array) {
    auto bytes = array.bytes.value_or("");
    const auto dimensions = static_cast<std::size_t>(big_endian(take(bytes, 4)));
    take(bytes, 4); // whether there are NULLs
    const auto type = static_cast<std::uint32_t>(big_endian(take(bytes, 4)));
    take(bytes, dimensions * 8);
    std::vector<Value> all;
    while (!bytes.empty()) {
        const std::int64_t size = big_endian(take(bytes, 4));
        all.push_back({type, size < 0
                                 ? std::nullopt
                                 : std::optional(take(bytes, static_cast<std::size_t>(size)))});
    }
    return all;
}

} // namespace queen::store
