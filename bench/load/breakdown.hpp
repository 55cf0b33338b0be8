#pragma once
#include "load/latency.hpp"
#include "model/customers.hpp"

#include <map>
#include <string>
#include <string_view>

namespace queen::bench {

/// Who received what: deliveries by consumer group and partition prefix, and how often a partition
/// went to another consumer.
struct Breakdown {
    struct Part {
        Latencies latencies;
        std::int64_t contended = 0; ///< deliveries while the producers were running
        Nanoseconds work{};         ///< the time that consumers spent on those
    };
    using Key = std::pair<std::string, std::string>; ///< group and prefix

    void add(std::string_view group, std::string_view prefix, Nanoseconds latency, bool contended,
             Nanoseconds work) {
        Part& part = parts[Key(group, prefix)];
        part.latencies.add(latency);
        part.contended += contended ? 1 : 0;
        part.work += contended ? work : Nanoseconds{};
    }

    std::map<Key, Part> parts;
    CustomerWaits customers;    ///< of a replay
    std::int64_t batches = 0;   ///< of a partition that had been delivered before
    std::int64_t handovers = 0; ///< those that went to another consumer than the previous one
};

} // namespace queen::bench
