#pragma once
#include "broker/maintenance/scheduler.hpp"

namespace queen::broker {

/// Does one batch of work and reports whether there may be more.
using BatchStep = std::function<void(Done<bool>)>;

/// Repeats a step until it has no more work, fails, or the task must end.
inline void run_batches(const BatchStep& step, const TaskTurnPtr& turn) {
    step([step, turn](const Result<bool>& more) {
        if (!more) {
            turn->finish(fail(more.error()));
        } else if (!*more) {
            turn->finish({});
        } else if (turn->over()) {
            turn->finish(fail(Errc::shutting_down, "the task was interrupted"));
        } else {
            run_batches(step, turn);
        }
    });
}

} // namespace queen::broker
