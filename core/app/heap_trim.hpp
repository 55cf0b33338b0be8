#pragma once
#include "base/workers.hpp"

namespace queen::app {

/// Returns free heap pages to the kernel at intervals, for as long as the ticker runs. glibc keeps
/// freed memory in per-thread arenas, so without this the resident size climbs until every arena
/// has held a peak of its own.
void trim_heap_periodically(Ticker& ticker, Workers& workers, const Clock& clock);

} // namespace queen::app
