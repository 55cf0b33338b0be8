#pragma once
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "model/names.hpp"
#include "settings/layers.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::settings {

/// A YAML map with a fixed set of keys. Reports unknown, repeated and missing ones.
class Fields {
public:
    using Node = yaml::Node;

    Fields(Layers& layers, std::string_view option, const Node& map,
           std::initializer_list<std::string_view> keys)
        : layers_(layers), option_(option), map_(map) {
        const std::string allowed = joined(keys);
        if (!map.is(Node::Kind::map)) {
            layers.complain(map.place, option_, "expected a map of " + allowed);
        }
        for (const Node& member : map.members) {
            if (!std::ranges::contains(keys, member.key)) {
                layers.complain(member.key_place, option_,
                                shown(member.key) + " is unknown; allowed here: " + allowed);
            } else if (find(member.key) != &member) {
                layers.complain(member.key_place, option_, member.key + " is repeated");
            }
        }
    }

    const Node* find(std::string_view key) const {
        const auto found = std::ranges::find(map_.members, key, &Node::key);
        return found == map_.members.end() ? nullptr : &*found;
    }

    /// The value of a required key that holds a name.
    std::string name(const std::string& key) const {
        const Node* node = find(key);
        if (node == nullptr) {
            reject(key, key + " is missing");
            return {};
        }
        if (!node->is(Node::Kind::scalar)) {
            reject(key, key + " must be a string");
        } else if (const auto valid = check_name(key, node->text); !valid) {
            reject(key, valid.error().message);
        }
        return node->text;
    }

    /// The optional key `tenant` in lower case, or "".
    std::string tenant() const {
        const Node* node = find("tenant");
        const auto id = node != nullptr ? parse_uuid(node->text) : std::nullopt;
        if (node != nullptr && !id) {
            reject("tenant", "tenant must be a UUID");
        }
        return id ? queen::to_string(*id) : std::string();
    }

    void reject(std::string_view key, const std::string& message) const {
        if (map_.is(Node::Kind::map)) { // otherwise the constructor has reported the cause
            const Node* node = find(key);
            layers_.complain(node != nullptr ? node->place : map_.place, option_, message);
        }
    }

private:
    Layers& layers_;
    std::string_view option_;
    const Node& map_;
};

} // namespace queen::settings
