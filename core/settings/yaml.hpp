#pragma once
#include "settings/settings.hpp"

#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen::settings::yaml {

/// A YAML value and its position. A map keeps its members in order, including repeated keys.
/// yaml-cpp does not report repeated keys, so the code that reads the tree must.
struct Node {
    enum class Kind { null, scalar, list, map };
    Kind kind = Kind::null;
    std::string text;        ///< the content of a scalar
    bool quoted = false;     ///< the scalar was written in quotes
    Place place;             ///< where the value begins
    std::vector<Node> items; ///< the elements of a list

    /// The key of a map member and its position. Both are empty for the items of a list.
    std::string key;
    Place key_place;
    std::vector<Node> members; ///< the entries of a map, each with its key

    bool is(Kind other) const noexcept { return kind == other; }
};

/// Parses one YAML document. Empty text yields a null node. Anchors, aliases (and so merges of an
/// aliased map), tags, non-scalar keys and a second document are rejected: a configuration file
/// does not need them, and aliases can expand a small file to a huge size.
/// @param file the file name to use in positions
/// @param problems receives each error as `file:line:column: text`; the result is usable only if
/// none was added
/// @thread any
Node read(const std::string& file, const std::string& text, Problems& problems);

/// Names the node's kind for messages, such as "a single value" or "a list".
std::string_view describe(const Node& node) noexcept;

} // namespace queen::settings::yaml

namespace queen::settings {
/// Formats a position as `file:line:column`, or as just its name if it is not in a file.
std::string to_string(const Place& place);
} // namespace queen::settings
