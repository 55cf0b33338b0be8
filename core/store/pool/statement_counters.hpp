#pragma once
#include "base/clock.hpp"
#include "base/counter.hpp"
#include "base/histogram.hpp"
#include "store/pool/session.hpp"

#include <array>
#include <cstdint>
#include <map>
#include <memory>
#include <mutex>
#include <string>
#include <string_view>
#include <vector>

namespace queen::store {

/// How often each statement was sent, how long it took, and what the server said
/// of those that failed. Constant size, whatever a server answers.
/// @thread any
class StatementCounters {
public:
    explicit StatementCounters(const Clock& clock);

    /// Runs it through `session`, timed: from sending to the whole answer, preparing it on a fresh
    /// link included.
    Result<Rows> run(Session& session, const Statement& statement, const Parameters& parameters);

    struct StatementFigures {
        std::string_view name;
        LatencyHistogram::Snapshot duration;
    };
    /// Those that were sent at least once.
    std::vector<StatementFigures> statements() const;
    std::uint64_t sent(std::string_view name) const;

    struct ErrorFigures {
        std::string sqlstate_class; ///< two characters; "none" when no answer came
        std::uint64_t count = 0;
    };
    /// Classes that were met at least once, in order.
    std::vector<ErrorFigures> errors() const;

private:
    static constexpr std::size_t kDigits = 36; ///< a class is two of 0-9 and A-Z
    static constexpr std::size_t kClasses = kDigits * kDigits + 1; ///< the last: none

    struct Entry {
        std::string sql;
        LatencyHistogram duration;
    };

    LatencyHistogram& duration_of(const Statement& statement);
    static std::size_t class_of(std::string_view sqlstate) noexcept;

    const Clock& clock_;
    mutable std::mutex mutex_;
    std::map<std::string, Entry, std::less<>> statements_; ///< by name; entries are never removed
    std::array<Counter, kClasses> errors_;
};

} // namespace queen::store
