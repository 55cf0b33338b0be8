#pragma once
#include "broker/ack/ack_item.hpp"

namespace queen::broker {

/// Sums the times from enqueue to completion that some acks state, for experiments.
struct FinishedJobs {
    double count = 0, seconds = 0;

    void add(const AckItem& item) {
        using Seconds = std::chrono::duration<double>;
        if (item.status == AckStatus::completed && item.wait && item.duration) {
            count += 1;
            seconds += Seconds(*item.wait).count() + Seconds(*item.duration).count();
        }
    }
};

} // namespace queen::broker
