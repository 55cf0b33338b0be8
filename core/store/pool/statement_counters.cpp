#include "store/pool/statement_counters.hpp"

#include "base/assert.hpp"

namespace queen::store {
namespace {

constexpr std::string_view kAlphabet = "0123456789ABCDEFGHIJKLMNOPQRSTUVWXYZ";

} // namespace

StatementCounters::StatementCounters(const Clock& clock) : clock_(clock) {}

Result<Rows> StatementCounters::run(Session& session, const Statement& statement,
                                    const Parameters& parameters) {
    LatencyHistogram& duration = duration_of(statement);
    const SteadyTime begin = clock_.now();
    auto rows = session.run(statement, parameters);
    duration.observe(clock_.now() - begin);
    if (!rows) {
        errors_[class_of(rows.error().sqlstate)].add();
    }
    return rows;
}

LatencyHistogram& StatementCounters::duration_of(const Statement& statement) {
    const std::lock_guard lock(mutex_);
    const auto [found, added] = statements_.try_emplace(statement.name);
    Entry& entry = found->second;
    if (added) {
        entry.sql = statement.sql;
    }
    // PostgreSQL identifies a prepared statement by name, so it would run the wrong one.
    QUEEN_ASSERT(entry.sql == statement.sql, "two statements have the same name");
    return entry.duration;
}

std::size_t StatementCounters::class_of(std::string_view sqlstate) noexcept {
    if (sqlstate.size() < 2) {
        return kClasses - 1;
    }
    const auto first = kAlphabet.find(sqlstate[0]);
    const auto second = kAlphabet.find(sqlstate[1]);
    if (first == std::string_view::npos || second == std::string_view::npos) {
        return kClasses - 1;
    }
    return first * kDigits + second;
}

std::vector<StatementCounters::StatementFigures> StatementCounters::statements() const {
    std::vector<StatementFigures> out;
    const std::lock_guard lock(mutex_);
    for (const auto& [name, entry] : statements_) {
        if (const auto duration = entry.duration.snapshot(); duration.count() > 0) {
            out.push_back({name, duration});
        }
    }
    return out;
}

std::uint64_t StatementCounters::sent(std::string_view name) const {
    const std::lock_guard lock(mutex_);
    const auto found = statements_.find(name);
    return found == statements_.end() ? 0 : found->second.duration.snapshot().count();
}

std::vector<StatementCounters::ErrorFigures> StatementCounters::errors() const {
    std::vector<ErrorFigures> out;
    for (std::size_t i = 0; i < kClasses; ++i) {
        const auto count = errors_[i].value();
        if (count == 0) {
            continue;
        }
        std::string name = "none";
        if (i + 1 < kClasses) {
            name = {kAlphabet[i / kDigits], kAlphabet[i % kDigits]};
        }
        out.push_back({std::move(name), count});
    }
    return out;
}

} // namespace queen::store
