#pragma once
#include "auth/verifier.hpp"
#include "base/workers.hpp"

#include <functional>
#include <memory>
#include <mutex>
#include <string>

namespace queen::auth {

/// Caches the keys of a JWKS URL. They are downloaded at startup and then every `refresh`. A token
/// with an unknown key id brings the next download forward, but to no less than `floor` after the
/// previous one that a token caused. A failed refresh keeps the current keys.
///
/// Downloads block, so refreshes run on a dedicated ticker.
/// Invariant: exactly one refresh is scheduled or running.
/// Locks: `mutex_` -> the ticker.
class PublishedKeys final : public KeySource, public std::enable_shared_from_this<PublishedKeys> {
public:
    using Fetch = std::function<Result<std::string>()>; ///< downloads the JWKS; may take seconds
    struct Options {
        std::chrono::milliseconds refresh{std::chrono::hours(1)};
        std::chrono::milliseconds floor{std::chrono::minutes(1)};
        std::function<void(const std::string&)> warn{}; ///< logs one line; may be null
    };

    /// Runs the first download on the calling thread and schedules the next one.
    /// @param ticker its thread must be reserved for these downloads, and it must outlive the tasks
    /// scheduled on it
    /// @errors the error of `fetch`, or invalid_argument if the response has no usable key
    static Result<std::shared_ptr<PublishedKeys>> start(Fetch fetch, Ticker& ticker,
                                                        const Clock& clock, Options options);

    std::shared_ptr<const std::vector<NamedKey>> keys() const override;
    void missed() override;
    void after_reload(std::function<void()> done) override;

private:
    PublishedKeys(Fetch fetch, Ticker& ticker, const Clock& clock, Options options)
        : fetch_(std::move(fetch)), ticker_(ticker), clock_(clock), options_(std::move(options)),
          last_(clock.now() - options_.floor) {}

    Result<void> read();
    void look();
    void plan(SteadyTime when); // Requires mutex_.

    const Fetch fetch_;
    Ticker& ticker_;
    const Clock& clock_;
    const Options options_;

    mutable std::mutex mutex_;
    std::shared_ptr<const std::vector<NamedKey>> keys_;
    SteadyTime last_;      ///< when the last download that a token caused was due
    SteadyTime planned_{}; ///< when the scheduled download will start
    Ticker::Id pending_ = 0;
};

} // namespace queen::auth
