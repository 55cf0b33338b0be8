#pragma once
#include "base/task.hpp"

#include <memory>
#include <optional>

namespace queen::test {

/// Starts a task, and holds its result once it has ended. For tests that run on one thread.
template <class T>
class Started {
public:
    explicit Started(Task<T> task) {
        spawn(std::move(task), [slot = slot_](T result) { slot->emplace(std::move(result)); });
    }

    bool done() const { return slot_->has_value(); }
    /// @throws std::bad_optional_access if the task has not ended
    T& result() const { return slot_->value(); }

private:
    std::shared_ptr<std::optional<T>> slot_ = std::make_shared<std::optional<T>>();
};

} // namespace queen::test
