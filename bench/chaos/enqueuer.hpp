#pragma once
#include "harness/sql_session.hpp"
#include "load/clients.hpp"

namespace queen::bench {

/// Stores one producer's messages with queen.enqueue_batch, on a connection of its own. It repeats
/// a batch until its commit is confirmed. It must outlive the event loop's last run.
class Enqueuer {
public:
    explicit Enqueuer(std::string conninfo) : conninfo_(std::move(conninfo)) {}

    Producer::Transport transport();
    std::int64_t commits() const noexcept { return commits_; }

private:
    void poll();
    bool committed();

    const std::string conninfo_;
    std::optional<test::SqlSession> session_;
    ClientContext* context_ = nullptr;
    std::string push_;
    std::function<void()> stored_;
    bool sent_ = false;
    std::int64_t commits_ = 0;
};

} // namespace queen::bench
