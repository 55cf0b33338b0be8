#pragma once
#include "store/pg/statement_runner.hpp"

namespace queen::store {

/// Passes the segments that the remaining ports read to broker::Segments::report().
class SegmentSplitter {
public:
    std::function<void(const Uuid& partition_id, Offset base, std::string_view blob)> report;
};

} // namespace queen::store
