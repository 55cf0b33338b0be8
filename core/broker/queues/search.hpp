// Sorted and filtered lists of queues and of what they contain.
#pragma once
#include "base/task.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"

#include <optional>
#include <string>

namespace queen::broker {

enum class Resource { queues, partitions, groups, timers, consumers };

/// One page of a list. An absent filter matches everything.
struct Search {
    std::optional<std::string> queue, group;
    std::optional<std::string> text; ///< a case-insensitive substring of the name
    std::string sort;                ///< "name", or a count to sort in descending order
    std::int32_t limit = 0, offset = 0;
};

/// @return nullopt for the partitions of an unknown queue
Task<Report> search_resources(Engine& engine, std::string_view tenant, Resource resource,
                              const Search& search);

} // namespace queen::broker
