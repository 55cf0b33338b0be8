#pragma once
#include "ports/fetch_store.hpp"
#include "store/pg/asker.hpp"

namespace queen::store {

class SegmentSplitter;

/// @param wait the longest wait for a connection
std::unique_ptr<FetchStore> make_fetch_store(const Asker& asker, const Clock& clock,
                                             std::chrono::milliseconds wait,
                                             std::shared_ptr<SegmentSplitter> splitter);

} // namespace queen::store
