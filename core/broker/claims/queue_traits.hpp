#pragma once

namespace queen::broker {

/// What a claim has read about its queue.
struct QueueTraits {
    bool unordered = false;
    bool keyed = false;    ///< a pop is spread over its partitions
    bool limited = false;  ///< the queue or its keys have limits
    bool rated = false;    ///< the whole queue has a rate
    bool weighted = false; ///< some keys have weights
};

} // namespace queen::broker
