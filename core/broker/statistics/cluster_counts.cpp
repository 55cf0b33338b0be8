#include "broker/statistics/cluster_counts.hpp"

#include "base/await.hpp"
#include "store/database.hpp"

#include <map>

namespace queen::broker {
namespace {

using namespace store;

struct Increase {
    std::string name;
    std::int64_t amount;
};
using Delta = std::vector<Increase>;
using Counts = std::map<std::string, std::uint64_t>;

// Safe to repeat, because the database ignores a number that it has seen from this process.
const Query<void(Uuid process, std::int64_t number, Delta)> kAddCounts{
    "add_counts", "select queen.add_counts_v1($1, $2, $3, $4)", {.repeat = Repeat::once}};

/// Returns what was counted since `last`, and updates `last`.
Delta take_delta(const ClusterCountOptions& options, Counts& last) {
    Delta delta;
    for (const auto& [name, count] : options.read()) {
        if (std::uint64_t& before = last[name]; count > before) {
            delta.push_back({name, static_cast<std::int64_t>(count - before)});
            before = count;
        }
    }
    return delta;
}

} // namespace

Task<> store_cluster_counts(Database& database, Ticker& ticker, Workers& workers,
                            const Clock& clock, ClusterCountOptions options, std::stop_token stop) {
    Counts last;
    Delta unconfirmed;
    std::int64_t number = 1;
    for (;;) {
        const bool running =
            co_await sleep_until(ticker, workers, clock.now() + options.interval, stop);
        if (unconfirmed.empty()) {
            unconfirmed = take_delta(options, last);
        }
        bool stored = false;
        if (!unconfirmed.empty()) {
            const auto added =
                co_await database.run(kAddCounts(options.process, number, unconfirmed));
            stored = added.has_value();
        }
        if (stored) {
            unconfirmed.clear();
            ++number;
        } else if (!running) { // after a stop, the loop goes on until nothing more can be stored
            co_return;
        }
    }
}

} // namespace queen::broker
