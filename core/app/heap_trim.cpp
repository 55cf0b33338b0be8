#include "app/heap_trim.hpp"

#include <malloc.h>

namespace queen::app {

void trim_heap_periodically(Ticker& ticker, Workers& workers, const Clock& clock) {
    constexpr std::chrono::seconds kInterval{30}; // a guess
    ticker.at(clock.now() + kInterval, [&ticker, &workers, &clock] {
        workers.post([] { malloc_trim(0); });
        trim_heap_periodically(ticker, workers, clock);
    });
}

} // namespace queen::app
