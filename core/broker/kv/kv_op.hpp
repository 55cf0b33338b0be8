// Operations on keys, and on the named locks that are built on them.
#pragma once
#include <array>
#include <chrono>
#include <cstdint>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::broker {

/// A validated operation. Strings that its kind does not use are empty.
struct KvOp {
    enum class Kind { get, get_many, get_prefix, put, put_if_absent, remove, incr, check };
    /// The API's name of each kind.
    static constexpr std::array<std::string_view, 8> kNames{
        "get", "getMany", "getPrefix", "put", "putIfAbsent", "delete", "incr", "check"};

    Kind kind = Kind::get;
    std::string ns, key;
    std::string value;                  ///< compact JSON
    std::string delta, min, max;        ///< JSON numbers
    std::chrono::seconds ttl{0};        ///< zero means forever
    std::optional<std::int64_t> expect; ///< a version, or 0 for a missing key
    bool required = false;              ///< a failed condition rolls the whole call back
    std::vector<std::string> keys;
    std::string prefix, after;
    std::int64_t limit = 0;
    bool keys_only = false;

    bool is_read() const noexcept {
        return kind == Kind::get || kind == Kind::get_many || kind == Kind::get_prefix;
    }
};

/// A required condition that failed, with the key's current state.
struct KvConflict {
    std::size_t index = 0; ///< of the operation
    std::string reason;
    std::int64_t version = 0;
    std::string value; ///< JSON
};

struct KvOutcome {
    std::vector<std::string> results{};   ///< one JSON object per operation, without its index
    std::optional<KvConflict> conflict{}; ///< if set, nothing was written
};

struct LockOp {
    enum class Kind { acquire, renew, release, get };
    static constexpr std::array<std::string_view, 4> kNames{"acquire", "renew", "release", "get"};

    Kind kind = Kind::get;
    std::string name;
    std::string owner; ///< empty means anonymous
    std::chrono::seconds ttl{0};
    std::int64_t limit = 1, slot = 0, token = 0;
};

} // namespace queen::broker
