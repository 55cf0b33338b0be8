#pragma once
#include "base/clock.hpp"

#include <atomic>
#include <mutex>
#include <optional>
#include <string>
#include <utility>

namespace queen::broker {

/// Why the guard has stopped arm b.
struct ExperimentStop {
    std::string tenant, queue; ///< where the harm was found; no queue if it concerns all
    std::string reason;        ///< may name a customer of that queue
    bool mixed = false;        ///< arm a was also worse in some way
    WallTime at{};
};

/// Whether arm b of a split may serve. It may not until the database has been asked for its stop.
/// Locks: `mutex_` is a leaf.
/// @thread any
class SplitStop {
public:
    /// @param id stands for the route's tenant and pattern, and the content of arm b
    explicit SplitStop(std::string id) : id_(std::move(id)) {}

    const std::string& id() const noexcept { return id_; }
    bool allows_arm_b() const noexcept { return allows_arm_b_; }
    std::optional<ExperimentStop> get() const {
        const std::lock_guard lock(mutex_);
        return stop_;
    }
    /// Takes over what the database has. @return whether a stop has begun or ended
    bool set(std::optional<ExperimentStop> stop) {
        const std::lock_guard lock(mutex_);
        allows_arm_b_ = !stop;
        std::swap(stop_, stop);
        return stop_.has_value() != stop.has_value();
    }

private:
    const std::string id_;
    std::atomic<bool> allows_arm_b_{false};
    mutable std::mutex mutex_;
    std::optional<ExperimentStop> stop_;
};

} // namespace queen::broker
