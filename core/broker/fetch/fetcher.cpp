#include "broker/fetch/fetcher.hpp"

#include "model/names.hpp"
#include "store/batcher.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;

constexpr std::size_t kMaxBatchPartitions = 4096;

/// Partitions that do not exist have no row.
struct BoundsRow {
    std::size_t number; ///< of the entry, from 1
    std::int64_t start, last;

    LogBounds bounds() const { return {true, start, last + 1}; }
};

struct SliceRow {
    BoundsRow entry;
    std::vector<std::int64_t> bases;
    std::vector<WallTime> times;
    std::vector<std::string> blobs;
    std::vector<std::int64_t> prioritized;
    std::vector<std::int32_t> priorities;
};

struct TenantPartition {
    Tenant tenant;
    Text queue, partition;
};

/// The limits apply to compressed bytes, to within a segment.
const Query<std::vector<SliceRow>(Tenant, std::vector<FetchEntry>, std::int64_t max_bytes)> kFetch{
    "fetch", R"sql(
select f.*, coalesce(p.offsets, '{}'), coalesce(p.priorities, '{}')
from queen.log_fetch_v1($1, $2, $3, $4, $5, $6) f left join lateral (
    select r.* from queen._find_partition($1, $2[f.n], $3[f.n]) k,
                          queen.log_priorities_v1(k.id, $4[f.n], f.bases[cardinality(f.bases)]) r
    where f.bases <> '{}' offset 0) p on true)sql",
    kRead};
const Query<std::vector<BoundsRow>(std::vector<TenantPartition>)> kBounds{
    "fetch_bounds", "select * from queen.log_bounds_v1($1, $2, $3)", kRead};

Task<Result<std::vector<LogSlice>>> read_slices(Database& database, const FetchRequest& request,
                                                std::int64_t max_bytes) {
    QUEEN_TRY(auto rows, database.run(kFetch(request.tenant, request.entries, max_bytes)));
    std::vector<LogSlice> slices(request.entries.size());
    for (SliceRow& row : rows) {
        LogSlice& slice = slices.at(row.entry.number - 1);
        slice.bounds = row.entry.bounds();
        for (std::size_t i = 0; i < row.bases.size(); ++i) {
            slice.segments.push_back({row.bases[i], row.times.at(i), std::move(row.blobs.at(i))});
        }
        for (std::size_t i = 0; i < row.prioritized.size(); ++i) {
            slice.priorities[row.prioritized[i]] = row.priorities.at(i);
        }
    }
    co_return slices;
}

Task<Result<std::vector<std::optional<std::vector<LogBounds>>>>>
read_bounds(Database& database, std::span<const FetchRequest* const> requests,
            SteadyTime deadline) {
    std::vector<std::optional<std::vector<LogBounds>>> results(requests.size());
    std::vector<TenantPartition> partitions;
    std::vector<LogBounds*> targets;
    for (std::size_t i = 0; i < requests.size(); ++i) {
        const FetchRequest& request = *requests[i];
        auto& bounds = results[i].emplace(request.entries.size());
        for (std::size_t k = 0; k < bounds.size(); ++k) {
            const NamedPartition& name = request.entries[k].name;
            partitions.push_back({request.tenant, name.queue, name.partition});
            targets.push_back(&bounds[k]);
        }
    }
    QUEEN_TRY(const auto rows, database.run(kBounds(partitions).until(deadline)));
    for (const BoundsRow& row : rows) {
        *targets.at(row.number - 1) = row.bounds();
    }
    co_return results;
}

void report_unreadable(metrics::QueueEvents& events, const std::string& tenant,
                       const FetchResponse& response) {
    using Kind = metrics::QueueEvent::Kind;
    for (const std::string_view queue : response.undecryptable) {
        events.add({tenant, std::string(queue), Kind::undecryptable});
    }
    for (const std::string_view queue : response.corrupt) {
        events.add({tenant, std::string(queue), Kind::corrupt});
    }
}

/// The narrowest scope that covers all entries. Fetches do not compete for messages, so each needs
/// its own wake-up and therefore its own group. The tab keeps that name apart from real groups.
WaitScope scope_of(const FetchRequest& request, std::uint64_t number) {
    const auto& entries = request.entries;
    const bool one_queue = !entries.empty() && std::ranges::all_of(entries, [&](const auto& entry) {
        return entry.name.queue == entries.front().name.queue;
    });
    WaitScope scope;
    scope.gate = one_queue ? queue_key(request.tenant, entries.front().name.queue)
                           : discovery_gate(request.tenant);
    scope.group = "fetch\t" + std::to_string(number);
    if (entries.size() == 1) {
        scope.partition = entries.front().name.partition;
    }
    return scope;
}

} // namespace

/// The latest read of a fetch.
struct Fetcher::Progress {
    Result<std::string> response;
    std::vector<LogBounds> bounds;
    ResponseBudget::Reservation memory;
};

Fetcher::Fetcher(Database& database, Parking& parking, Workers& workers, Ticker& ticker,
                 const Clock& clock, Options options)
    : database_(database), clock_(clock), options_(options), burst_(workers, ticker, clock),
      long_poll_{parking, workers, burst_, ticker, clock, options.max_parked},
      bounds_(std::make_unique<BoundsReads>(
          workers, clock,
          BoundsReads::Options{
              .run = std::bind_front(read_bounds, std::ref(database)),
              .weight = [](const FetchRequest* request) { return request->entries.size(); },
              .max_weight = kMaxBatchPartitions,
              .owner = [](const FetchRequest* request) -> std::string_view {
                  return request->tenant;
              }})) {}

Fetcher::~Fetcher() = default;

Task<Result<PollOutcome>> Fetcher::poll(const FetchRequest& request, Progress& progress,
                                        bool again) {
    PollOutcome outcome;
    if (again) {
        const auto bounds = co_await bounds_->submit(&request, clock_.now() + options_.wait);
        if (bounds && *bounds == progress.bounds) {
            co_return outcome;
        }
    }
    std::int64_t max_bytes = options_.max_bytes;
    if (options_.responses != nullptr) {
        progress.memory = {};
        progress.memory = options_.responses->reserve(max_bytes);
        max_bytes = progress.memory.bytes();
    }
    const auto slices = co_await read_slices(database_, request, max_bytes);
    if (!slices) { // unlike a pop, a fetch has no valid empty response without the database
        progress.response = fail(slices.error());
        outcome.over = true;
        co_return outcome;
    }
    auto response = write_fetch_response(request.entries, *slices, max_bytes, options_.cipher);
    if (options_.events != nullptr) {
        report_unreadable(*options_.events, request.tenant, response);
    }
    progress.memory.shrink_to(std::ssize(response.body)); // a parked fetch keeps its response
    progress.response = std::move(response.body);
    progress.bounds.clear();
    for (const LogSlice& slice : *slices) {
        progress.bounds.push_back(slice.bounds);
    }
    outcome.over = !response.caught_up || response.bytes >= request.min_bytes;
    co_return outcome;
}

Task<Result<std::string>> Fetcher::fetch(const FetchRequest& request, std::stop_token stop) {
    Progress progress;
    std::optional<SteadyTime> deadline;
    if (request.max_wait.count() > 0 && !request.entries.empty()) {
        deadline = clock_.now() + request.max_wait;
    }
    const LongPoll::Poll poll_once = [&, this](bool again) {
        return poll(request, progress, again);
    };
    const auto end = co_await long_poll_.run(scope_of(request, ++fetches_), deadline,
                                             std::move(stop), poll_once);
    if (!end) { // poll() itself never fails
        co_return fail(Errc::overloaded, "too many requests are waiting: the limit is " +
                                             std::to_string(options_.max_parked));
    }
    co_return std::move(progress.response);
}

} // namespace queen::broker
