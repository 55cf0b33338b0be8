#include "app/heap.hpp"

#include <malloc.h>

#include <algorithm>
#include <cstdlib>
#include <thread>

namespace queen::app {

void limit_heap_arenas() {
    if (std::getenv("MALLOC_ARENA_MAX") == nullptr) {
        mallopt(M_ARENA_MAX, static_cast<int>(std::max(1u, std::thread::hardware_concurrency())));
    }
}

void trim_heap_periodically(Ticker& ticker, Workers& workers, const Clock& clock) {
    constexpr std::chrono::seconds kInterval{30}; // a guess
    ticker.at(clock.now() + kInterval, [&ticker, &workers, &clock] {
        workers.post([] { malloc_trim(0); });
        trim_heap_periodically(ticker, workers, clock);
    });
}

} // namespace queen::app
