#pragma once
#include "ports/store.hpp"

#include <cstdint>
#include <optional>
#include <string>

namespace queen {

/// One page of a sorted list of resources. An absent filter matches everything.
struct SearchQuery {
    enum class Kind { queues, partitions, groups, timers } kind = Kind::queues;
    std::string tenant;
    std::optional<std::string> queue, group;
    std::optional<std::string> text; ///< a case-insensitive substring of the name
    std::string sort;                ///< "name", or a count to sort in descending order
    std::int32_t limit = 0, offset = 0;
};

/// @thread any. `done` runs exactly once, on a worker.
class SearchStore {
public:
    virtual ~SearchStore() = default;
    /// Returns the page as JSON, or nullopt for the partitions of an unknown queue.
    virtual void search(SteadyTime deadline, SearchQuery query,
                        Done<std::optional<std::string>> done) = 0;
};

} // namespace queen
