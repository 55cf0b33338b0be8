#pragma once
#include <queen/plugin/mesh.hpp>

#include <cstdint>
#include <string>
#include <string_view>
#include <vector>

namespace queen::broker {

/// Copies of hints, with all their names in one buffer.
class HintBatch {
public:
    static std::size_t bytes_of(const plugin::Hint& hint) {
        return hint.tenant.size() + hint.queue.size() + hint.partition.size() + hint.group.size() +
               hint.subject.size();
    }

    void add(const plugin::Hint& hint) {
        items_.push_back({hint.kind, append(hint.tenant), append(hint.queue),
                          append(hint.partition), append(hint.group), append(hint.subject)});
        bytes_ += bytes_of(hint);
    }

    std::size_t size() const noexcept { return items_.size(); }
    std::size_t bytes() const noexcept { return bytes_; } ///< of the names

    /// The hints refer to this object, which must not change or move while they are in use.
    std::vector<plugin::Hint> hints() const {
        const auto view = [this](Name name) {
            return std::string_view(names_).substr(name.offset, name.size);
        };
        std::vector<plugin::Hint> all;
        all.reserve(items_.size());
        for (const Item& item : items_) {
            plugin::Hint& hint = all.emplace_back();
            hint.kind = item.kind;
            hint.tenant = view(item.tenant);
            hint.queue = view(item.queue);
            hint.partition = view(item.partition);
            hint.group = view(item.group);
            hint.subject = view(item.subject);
        }
        return all;
    }

private:
    struct Name {
        std::uint32_t offset, size;
    };
    struct Item {
        plugin::HintKind kind;
        Name tenant, queue, partition, group, subject;
    };

    Name append(std::string_view name) {
        const std::size_t offset = names_.size();
        names_ += name;
        return {static_cast<std::uint32_t>(offset), static_cast<std::uint32_t>(name.size())};
    }

    std::vector<Item> items_;
    std::string names_;
    std::size_t bytes_ = 0;
};

} // namespace queen::broker
