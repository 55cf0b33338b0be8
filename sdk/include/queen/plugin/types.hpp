// queen/plugin/types.hpp - basic types shared by plugins and the broker.
#pragma once
#include <array>
#include <chrono>
#include <compare>
#include <cstdint>
#include <functional>
#include <string_view>

namespace queen {

/// A time on the steady clock. Lease expiry is decided only by the database's clock.
using SteadyTime = std::chrono::time_point<std::chrono::steady_clock, std::chrono::nanoseconds>;
using Nanoseconds = std::chrono::nanoseconds;

/// 16 raw bytes in text order. All zero means "not known".
struct Uuid {
    std::array<std::uint8_t, 16> bytes{};
    constexpr bool known() const noexcept { return *this != Uuid{}; }
    friend constexpr auto operator<=>(const Uuid&, const Uuid&) noexcept = default;
};

/// A distinct integer type with no implicit conversions.
template <class Tag>
class StrongId {
public:
    constexpr explicit StrongId(std::int64_t value) noexcept : value_(value) {}
    constexpr std::int64_t value() const noexcept { return value_; }
    friend constexpr auto operator<=>(StrongId, StrongId) noexcept = default;

private:
    std::int64_t value_;
};

/// The position of a message in its partition. Offsets start at 0 and are never reused.
using Offset = StrongId<struct OffsetTag>;

/// A source of steady time that tests can replace.
class Clock {
public:
    virtual ~Clock() = default;
    virtual SteadyTime now() const noexcept = 0; ///< @thread any
};

} // namespace queen

template <>
struct std::hash<queen::Uuid> {
    std::size_t operator()(const queen::Uuid& id) const noexcept {
        return std::hash<std::string_view>{}(
            {reinterpret_cast<const char*>(id.bytes.data()), id.bytes.size()});
    }
};
