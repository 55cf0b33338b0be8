#pragma once
#include <array>
#include <cstdint>
#include <functional>
#include <span>
#include <string>
#include <string_view>

namespace queen {

/// The XXH3-128 hash (seed 0) of a transaction id, in canonical big-endian form. It identifies a
/// message for deduplication within a partition, and in an ack.
struct TxnHash {
    std::array<std::uint8_t, 16> bytes{};
    std::string_view view() const noexcept {
        return {reinterpret_cast<const char*>(bytes.data()), bytes.size()};
    }
    friend constexpr auto operator<=>(const TxnHash&, const TxnHash&) noexcept = default;
};

TxnHash hash_transaction_id(std::string_view id) noexcept;

/// That hash of a list of strings, in hexadecimal. Stored keys depend on it.
std::string digest_of(std::span<const std::string> parts);

} // namespace queen

template <>
struct std::hash<queen::TxnHash> {
    std::size_t operator()(const queen::TxnHash& h) const noexcept {
        return std::hash<std::string_view>{}(h.view());
    }
};
