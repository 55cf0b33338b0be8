// The table that the sweep runs. cases.yaml describes its format.
#pragma once
#include "sweep/script.hpp"

#include <set>

namespace queen::bench::sweep {

/// The ratio between the two sizes of every dimension.
inline constexpr std::int64_t kFactor = 10;
/// The dimension that grows the request instead of the stored data.
inline constexpr std::string_view kItems = "items";

/// Something that the cost of a request could depend on.
struct Dimension {
    std::string name;
    std::int64_t quick = 0, full = 0; ///< the smaller size in each form of the sweep
    std::vector<Step> setup;
};

struct Case {
    std::string route; ///< the method and pattern, as in the broker's route table
    std::string name;  ///< the route, and the variant if there is one
    std::vector<Step> before, after;
    Step request;
    std::string expected;
    std::set<std::string> linear;          ///< the dimensions in which its own work grows
    std::set<std::string> linear_if_empty; ///< further ones, with the statistics of empty tables
    std::int64_t max_items = 0;            ///< 0 if the request does not use ${items}
    bool once = false;                     ///< it destroys the data, so it cannot be repeated
};

struct Plan {
    std::string config; ///< of the broker
    std::vector<Step> setup, finish;
    std::vector<Dimension> dimensions;
    std::vector<Case> cases;

    /// @throws std::invalid_argument
    static Plan parse(std::string_view yaml);
    /// The broker's routes that no case requests.
    std::vector<std::string> missing_routes() const;
};

std::string_view built_in_plan();

} // namespace queen::bench::sweep
