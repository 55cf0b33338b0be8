#include "chaos/enqueuer.hpp"

#include <utility>

namespace queen::bench {

using namespace std::chrono_literals;

Producer::Transport Enqueuer::transport() {
    return [this](ClientContext& context, const std::string& push, std::function<void()> stored) {
        context_ = &context;
        push_ = push;
        stored_ = std::move(stored);
        poll();
    };
}

void Enqueuer::poll() {
    Nanoseconds delay = 2ms;
    try {
        if (committed()) {
            ++commits_;
            std::exchange(stored_, nullptr)();
            return;
        }
    } catch (const test::SqlError& error) {
        ++context_->statistics.errors;
        context_->statistics.last_error = error.what();
        session_.reset();
        sent_ = false;
        delay = 25ms;
    }
    context_->loop.at(now() + delay, [this] { poll(); });
}

/// Sends the batch if necessary, and checks for its result. Only connecting blocks.
bool Enqueuer::committed() {
    if (!session_) {
        session_.emplace(conninfo_);
    }
    if (!std::exchange(sent_, true)) {
        session_->send("SELECT queen.enqueue_batch($1::jsonb -> 'items')", {push_});
    }
    if (session_->busy()) {
        return false;
    }
    session_->finish();
    // PostgreSQL only warns about a commit whose wait for the standby was cancelled.
    if (const auto warnings = session_->take_notices(); !warnings.empty()) {
        throw test::SqlError("", warnings.front());
    }
    sent_ = false;
    return true;
}

} // namespace queen::bench
