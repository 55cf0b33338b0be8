// model/scope_keys.hpp - the keys of a queue's group, and of its shares.
#pragma once
#include "model/names.hpp"

#include <queen/plugin/candidates.hpp>

#include <string>
#include <string_view>

namespace queen {

inline std::string key_of_scope(const plugin::Scope& scope) {
    return std::string(scope.queue.key).append(1, kKeySeparator).append(scope.group);
}

/// Brokers exchange the hash of this key, so its bytes must not change.
inline std::string key_of_share(const plugin::Scope& scope, std::string_view name) {
    return key_of_scope(scope).append(1, kKeySeparator).append(name);
}

} // namespace queen
