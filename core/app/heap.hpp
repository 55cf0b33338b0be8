#pragma once
#include "base/workers.hpp"

namespace queen::app {

/// Limits glibc to one heap arena per core, unless MALLOC_ARENA_MAX is set. By default each worker
/// gets its own arena and cannot reuse memory that is free in another, so the resident size climbs
/// until every arena has held a peak of its own. Call it before starting any thread.
void limit_heap_arenas();

/// Returns free heap pages to the kernel at intervals, for as long as the ticker runs.
void trim_heap_periodically(Ticker& ticker, Workers& workers, const Clock& clock);

} // namespace queen::app
