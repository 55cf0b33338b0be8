#include "broker/meshes.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

std::size_t index_of(plugin::HintKind kind) noexcept {
    return static_cast<std::size_t>(kind) - static_cast<std::size_t>(kHintKinds.front());
}

} // namespace

std::string_view to_string(plugin::HintKind kind) noexcept {
    switch (kind) {
    case plugin::HintKind::stored:
        return "stored";
    case plugin::HintKind::moved:
        return "moved";
    case plugin::HintKind::configured:
        return "configured";
    case plugin::HintKind::deleted:
        return "deleted";
    case plugin::HintKind::switched:
        return "switched";
    }
    return "unknown";
}

void HintCounts::add(plugin::HintKind kind) noexcept {
    counts_.at(index_of(kind)).add();
}

std::uint64_t HintCounts::value(plugin::HintKind kind) const noexcept {
    return counts_.at(index_of(kind)).value();
}

Meshes::Snapshot Meshes::snapshot() const {
    const std::lock_guard lock(mutex_);
    return entries_;
}

void Meshes::set(std::vector<Entry> entries) {
    // The old list outlives the lock, because destroying a mesh calls into its plugin.
    Snapshot other = std::make_shared<std::vector<Entry>>(std::move(entries));
    const std::lock_guard lock(mutex_);
    entries_.swap(other);
    empty_ = entries_->empty();
}

std::vector<Meshes::StartFailure> Meshes::replace(std::vector<Entry> wanted) {
    const Snapshot current = snapshot();
    for (const Entry& entry : *current) {
        if (!std::ranges::contains(wanted, entry.link, &Entry::link)) {
            entry.link->stop();
        }
    }
    // A peer resynchronizes when a new mesh connects, so that mesh must already be getting hints.
    set(wanted);
    std::vector<Entry> running;
    std::vector<StartFailure> failures;
    for (Entry& entry : wanted) {
        try {
            if (std::ranges::count(*current, entry.link, &Entry::link) == 0) {
                entry.link->start();
            }
            running.push_back(std::move(entry));
        } catch (const std::exception& error) {
            failures.push_back({entry.name, error.what()});
        }
    }
    set(std::move(running));
    return failures;
}

bool Meshes::listened() const noexcept {
    if (empty_.load(std::memory_order_relaxed)) {
        return false;
    }
    const Snapshot entries = snapshot();
    return std::ranges::any_of(*entries, [](const Entry& entry) { return entry.link->listened(); });
}

void Meshes::publish(std::span<const plugin::Hint> hints) {
    const Snapshot entries = snapshot();
    bool given = false;
    for (const auto& entry : *entries) {
        if (entry.link->listened()) {
            entry.link->publish(hints);
            given = true;
        }
    }
    if (given) {
        for (const auto& hint : hints) {
            published_.add(hint.kind);
        }
    }
}

} // namespace queen::broker
