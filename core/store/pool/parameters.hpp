// store/pool/parameters.hpp - arguments of one statement in PostgreSQL's binary format. An encoder
// of our own, because text format cuts a value at its first NUL byte, turns an empty bytea into
// NULL in some clients, and doubles the size of binary data.
#pragma once
#include "base/clock.hpp"

#include <queen/plugin/types.hpp>

#include <cstdint>
#include <deque>
#include <optional>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::store {

/// The server's numbers of the types we use (pg_type.dat; fixed since the types exist).
namespace oid {
inline constexpr std::uint32_t kBool = 16, kBytea = 17, kInt8 = 20, kInt2 = 21, kInt4 = 23,
                               kText = 25, kJson = 114, kVarchar = 1043, kTimestamptz = 1184,
                               kUuid = 2950, kJsonb = 3802, kBoolArray = 1000, kTextArray = 1009,
                               kByteaArray = 1001, kInt4Array = 1007, kInt8Array = 1016,
                               kUuidArray = 2951, kTimestamptzArray = 1185, kFloat8 = 701,
                               kFloat8Array = 1022, kJsonbArray = 3807, kVarcharArray = 1015;
} // namespace oid

/// 2000-01-01, where the server's timestamps start, in Unix time.
inline constexpr std::chrono::microseconds kServerEpoch{946'684'800'000'000};

/// What a statement adds to the database, which decides when DiskGuard rejects it.
enum class Growth {
    none,         ///< nothing, or too little to matter; it runs even on a full disk
    dead_letters, ///< a consumer needs it to get past a message, so it may use most of the reserve
    data,         ///< messages, timers, keys and so on; rejected below the reserve
};

/// Grows by one argument per call, in order ($1, $2, ...).
///
/// Invariant: a non-null argument never has a null pointer, not even an empty one: libpq would send
/// NULL.
/// text, bytea and text_or_null keep a VIEW: what they were given must outlive the statement.
/// Everything else is copied.
class Parameters {
public:
    Parameters() = default;
    Parameters(Parameters&&) = default;
    Parameters& operator=(Parameters&&) = default;
    Parameters(const Parameters&) = delete; ///< pointers lead into `owned_`
    Parameters& operator=(const Parameters&) = delete;

    /// Adds a value in the binary format of its type.
    Parameters& add(std::uint32_t type, std::string bytes) { return own(type, std::move(bytes)); }
    Parameters& null(std::uint32_t type);
    Parameters& text(std::string_view value);
    Parameters& text_or_null(std::optional<std::string_view> value);
    Parameters& int4(std::int32_t value);
    Parameters& int8(std::int64_t value);
    Parameters& boolean(bool value);
    Parameters& uuid(const Uuid& value);
    Parameters& uuid_or_null(const std::optional<Uuid>& value);
    /// max() and min() become infinity and -infinity, the other way round than Row::timestamptz().
    Parameters& timestamptz_or_null(std::optional<WallTime> value);
    Parameters& bytea(std::string_view value);
    Parameters& jsonb(std::string_view json);

    Parameters& boolean_array(const std::vector<bool>& values);
    Parameters& text_array(std::span<const std::string_view> values);
    Parameters& int4_array(std::span<const std::int32_t> values);
    Parameters& int8_array(std::span<const std::int64_t> values);
    Parameters& bytea_array(std::span<const std::string_view> values);
    Parameters& uuid_array(std::span<const Uuid> values);
    Parameters& timestamptz_array(std::span<const WallTime> values); ///< finite times only

    int size() const noexcept { return static_cast<int>(values_.size()); }
    const std::uint32_t* types() const noexcept { return types_.data(); }
    const char* const* values() const noexcept { return values_.data(); }
    const int* lengths() const noexcept { return lengths_.data(); }
    const int* formats() const noexcept { return formats_.data(); }

    /// Returns the rows even if the synchronous standby did not confirm the commit. For autoAck
    /// claims: the primary has consumed their messages, so an error would lose them.
    void accept_unreplicated(bool accept) noexcept { accept_unreplicated_ = accept; }
    bool accepts_unreplicated() const noexcept { return accept_unreplicated_; }

    Parameters& adds(Growth growth) noexcept {
        growth_ = growth;
        return *this;
    }
    Growth growth() const noexcept { return growth_; }

private:
    Parameters& add(std::uint32_t type, const char* data, std::size_t size);
    Parameters& own(std::uint32_t type, std::string bytes);

    std::vector<std::uint32_t> types_;
    std::vector<const char*> values_;
    std::vector<int> lengths_;
    std::vector<int> formats_;
    std::deque<std::string> owned_; ///< a deque: growing it moves no element
    bool accept_unreplicated_ = false;
    Growth growth_ = Growth::none;
};

} // namespace queen::store
