#pragma once
#include "store/batcher.hpp"
#include "store/database.hpp"

namespace queen::store {

/// A result row that belongs to one element of the statement's arrays.
template <class Row>
struct ForItem {
    std::int32_t n; ///< from 1
    Row row;
};

/// Runs a statement that returns a row for each of `count` items that it has handled.
/// @return one result for each item; nullopt if the statement skipped it
template <class Row>
Task<Result<std::vector<std::optional<Row>>>>
run_for_items(Database& database, Bound<std::vector<ForItem<Row>>> bound, std::size_t count) {
    QUEEN_TRY(auto rows, database.run(std::move(bound)));
    std::vector<std::optional<Row>> results(count);
    for (auto& numbered : rows) {
        const auto index = static_cast<std::size_t>(numbered.n) - 1;
        if (index >= count) {
            co_return fail(Errc::internal, "the database returned a row for an unknown input");
        }
        results[index] = std::move(numbered.row);
    }
    co_return results;
}

/// A Batcher for a statement that takes a list of independent items and never waits for a lock. It
/// skips the items that it cannot handle at once, and their callers continue with another
/// statement. Tenants take turns; tenant_of() gives that of an item.
/// @thread any
template <class Item, class Row>
class RowBatcher {
public:
    using Results = std::vector<std::optional<Row>>;
    using Bind = std::function<Bound<std::vector<ForItem<Row>>>(std::span<const Item>)>;

    /// @param max_items a batch is full at this size
    RowBatcher(Database& database, Workers& workers, const Clock& clock, Bind bind,
               std::size_t max_items, std::size_t max_batches)
        : database_(database), bind_(std::move(bind)), max_items_(max_items),
          batcher_(workers, clock,
                   {.run = std::bind_front(&RowBatcher::run, this),
                    .weight = [](const Items& items) { return items.size(); },
                    .max_weight = max_items,
                    .max_batches = max_batches,
                    .owner = [](const Items& items) { return tenant_of(items.front()); }}) {}

    /// Sends the items, in consecutive statements if there are more than fit into one.
    /// @return one result for each item; nullopt if the statement skipped it
    Task<std::vector<Result<std::optional<Row>>>> submit(std::span<const Item> items,
                                                         SteadyTime deadline) {
        std::vector<Result<std::optional<Row>>> all;
        all.reserve(items.size());
        while (all.size() < items.size()) {
            const Items part =
                items.subspan(all.size(), std::min(items.size() - all.size(), max_items_));
            auto results = co_await batcher_.submit(part, deadline);
            if (results) {
                std::ranges::move(*results, std::back_inserter(all));
            } else {
                all.resize(items.size(), fail(results.error()));
            }
        }
        co_return all;
    }

    Permits::Stats permits() const { return batcher_.permits(); }

private:
    using Items = std::span<const Item>;
    using Outcomes = typename Batcher<Items, Results>::Outcomes;

    Task<Result<Outcomes>> run(std::span<const Items> requests, SteadyTime deadline) {
        std::vector<Item> items;
        for (const Items request : requests) {
            items.insert(items.end(), request.begin(), request.end());
        }
        QUEEN_TRY(auto rows, run_for_items(database_, bind_(items).until(deadline), items.size()));
        Outcomes outcomes;
        auto next = std::make_move_iterator(rows.begin());
        for (const Items request : requests) {
            outcomes.emplace_back(std::in_place, next, next + std::ssize(request));
            next += std::ssize(request);
        }
        co_return outcomes;
    }

    Database& database_;
    const Bind bind_;
    const std::size_t max_items_;
    Batcher<Items, Results> batcher_;
};

} // namespace queen::store
