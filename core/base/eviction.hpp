#pragma once
#include <random>

namespace queen {

/// Makes room in a full map or set by erasing about a tenth of its entries.
///
/// The choice is random. If more keys are in use than fit and they take turns, as polling consumers
/// do, evicting the least recently used ones would make every lookup miss.
template <class Container>
void evict_a_tenth(Container& cache) {
    thread_local std::minstd_rand random;
    for (auto entry = cache.begin(); entry != cache.end();) {
        entry = random() % 10 == 0 ? cache.erase(entry) : std::next(entry);
    }
}

} // namespace queen
