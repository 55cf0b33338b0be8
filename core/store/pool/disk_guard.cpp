#include "store/pool/disk_guard.hpp"

#include "base/json/json.hpp"
#include "base/on_exit.hpp"

#include <algorithm>
#include <numeric>

namespace queen::store {
namespace {

constexpr const char* kDiskFull = "53100";
/// Data is written twice: to the WAL and to its table.
constexpr std::int64_t kCopies = 2;

std::int64_t size_of(const Parameters& parameters) {
    return std::accumulate(parameters.lengths(), parameters.lengths() + parameters.size(),
                           std::int64_t{0});
}

std::string mebibytes(std::int64_t bytes) {
    return std::to_string(std::max<std::int64_t>(bytes, 0) >> 20) + "MiB";
}

} // namespace

class DiskGuard::GuardedSession final : public Session {
public:
    GuardedSession(DiskGuard& guard, std::unique_ptr<Session> session)
        : guard_(guard), session_(std::move(session)) {}

    Result<void> connect() override { return session_->connect(); }
    bool open() const noexcept override { return session_->open(); }
    bool check() override { return session_->check(); }
    Result<Rows> run(const Statement& statement, const Parameters& parameters) override {
        auto rows = guard_.run(*session_, statement, parameters);
        if (!rows && rows.error().code != Errc::overloaded && rows.error().sqlstate == kDiskFull) {
            guard_.note_failure(rows.error());
        }
        return rows;
    }
    void quarantine() noexcept override { session_->quarantine(); }
    void interrupt() noexcept override { session_->interrupt(); }

private:
    DiskGuard& guard_;
    const std::unique_ptr<Session> session_;
};

std::unique_ptr<Session> DiskGuard::guard(std::unique_ptr<Session> session) {
    return std::make_unique<GuardedSession>(*this, std::move(session));
}

Result<Rows> DiskGuard::run(Session& session, const Statement& statement,
                            const Parameters& parameters) {
    if (!options_.free_bytes || parameters.growth() == Growth::none) {
        return session.run(statement, parameters);
    }
    const std::int64_t bytes = size_of(parameters);
    if (auto admitted = admit(parameters.growth(), bytes); !admitted) {
        return fail(std::move(admitted).error());
    }
    const OnExit ended([&]() noexcept {
        const std::lock_guard lock(mutex_);
        writing_ -= bytes;
    });
    return session.run(statement, parameters);
}

Result<void> DiskGuard::admit(Growth growth, std::int64_t bytes) {
    const std::lock_guard lock(mutex_);
    refresh();
    const std::int64_t needed = kCopies * (writing_ + bytes);
    // Writes of an ordinary size must be able to cross the reserve, or the disk would never be
    // reported as full.
    const bool fits = growth == Growth::dead_letters
                          ? free_ - needed >= options_.reserve / 4
                          : !below_reserve_ && usable() - needed >= options_.reserve / 4 * 3;
    if (!fits) {
        ++rejected_;
        return fail(Errc::overloaded,
                    below_reserve_ ? "the database's disk is almost full; try again later"
                                   : "the database's disk has no room for a write of this size",
                    kDiskFull);
    }
    writing_ += bytes;
    reusable_ = std::max<std::int64_t>(reusable_ - bytes - bytes / 8, 0); // with row overhead
    return {};
}

void DiskGuard::note_failure(const Error& error) {
    const std::lock_guard lock(mutex_);
    refresh();
    if (!below_reserve_) { // the disk is not visible, or a quota is reached
        failure_ = error.message;
        failing_until_ = clock_.now() + kFailureTime;
        refresh();
    }
}

/// Reusable space may be in another table than the one that grows, so it replaces at most half of
/// the reserve.
std::int64_t DiskGuard::usable() const {
    return free_ + std::min(reusable_, options_.reserve / 2);
}

void DiskGuard::refresh() {
    if (options_.free_bytes) {
        free_ = options_.free_bytes();
        // More than a WAL segment, even on a small volume: one comes and goes under load.
        const std::int64_t hysteresis = below_reserve_ ? options_.reserve / 4 : 0;
        below_reserve_ = usable() < options_.reserve + hysteresis;
    }
    const bool full = below_reserve_ || clock_.now() < failing_until_;
    if (std::exchange(full_, full) == full || !options_.log) {
        return;
    }
    if (below_reserve_) {
        options_.log(true, "the database's disk is almost full; new data is rejected until you "
                           "delete some or enlarge the disk free=" +
                               mebibytes(free_) + " reserve=" + mebibytes(options_.reserve));
    } else if (full) {
        options_.log(true, "the database's disk is full error=" + json::quoted(failure_));
    } else {
        options_.log(false, options_.free_bytes ? "the database's disk has room again"
                                                : "the database no longer reports a full disk");
    }
}

DiskGuard::Status DiskGuard::status() {
    const std::lock_guard lock(mutex_);
    refresh();
    return {full_, free_, options_.reserve, rejected_};
}

void DiskGuard::set_reusable(std::int64_t bytes) {
    const std::lock_guard lock(mutex_);
    reusable_ = bytes;
    refresh();
}

} // namespace queen::store
