#pragma once
#include "base/counter.hpp"

#include <queen/plugin/mesh.hpp>

#include <array>
#include <atomic>
#include <memory>
#include <mutex>
#include <span>
#include <string>
#include <string_view>
#include <vector>

namespace queen::broker {

using MeshPtr = std::shared_ptr<plugin::MeshLink>;

inline constexpr std::array kHintKinds{plugin::HintKind::stored, plugin::HintKind::moved,
                                       plugin::HintKind::configured, plugin::HintKind::deleted,
                                       plugin::HintKind::switched};
std::string_view to_string(plugin::HintKind kind) noexcept;

/// Hints counted by kind.
class HintCounts {
public:
    void add(plugin::HintKind kind) noexcept;
    std::uint64_t value(plugin::HintKind kind) const noexcept;

private:
    std::array<Counter, kHintKinds.size()> counts_;
};

/// The running meshes: often none, usually one, and several while an operator moves from one to
/// another. A reload can replace them.
/// Locks: `mutex_` is a leaf.
/// @thread any
class Meshes {
public:
    struct Entry {
        std::string name; ///< of the plugin in YAML
        MeshPtr link;
        friend bool operator==(const Entry&, const Entry&) = default;
    };
    struct StartFailure {
        std::string name, message;
    };

    /// @param running meshes that need no start
    explicit Meshes(std::vector<Entry> running = {}) { set(std::move(running)); }

    /// Stops the meshes that are not in `wanted`, and then starts the new ones, which may need the
    /// same port. Hints are lost in between.
    /// @return the meshes that failed to start, and are left out
    /// @thread main
    std::vector<StartFailure> replace(std::vector<Entry> wanted);

    /// Whether a hint would go anywhere. Takes no lock if there is no mesh.
    bool listened() const noexcept;
    /// Passes the hints to each mesh that has a listener. Does not wait.
    void publish(std::span<const plugin::Hint> hints);
    std::vector<Entry> all() const { return *snapshot(); }
    const HintCounts& published() const noexcept { return published_; }

private:
    using Snapshot = std::shared_ptr<const std::vector<Entry>>;

    Snapshot snapshot() const;
    void set(std::vector<Entry> entries);

    mutable std::mutex mutex_;
    Snapshot entries_;
    std::atomic<bool> empty_{true};
    HintCounts published_; ///< given to at least one mesh; each hint once
};

} // namespace queen::broker
