#include "load/verifier.hpp"

#include "base/text/formatted.hpp"

#include <algorithm>

namespace queen::bench {
namespace {

template <class T>
typename std::vector<T>::reference grow_to(std::vector<T>& values, std::size_t index) {
    if (index >= values.size()) {
        values.resize(index + index / 2 + 1);
    }
    return values[index];
}

std::string name_of(std::size_t producer, std::size_t sequence) {
    return formatted("message {}-{}", producer, sequence);
}

} // namespace

Verification& Verification::operator+=(const Verification& other) {
    verified += other.verified;
    lost += other.lost;
    duplicated += other.duplicated;
    out_of_order += other.out_of_order;
    corrupt += other.corrupt;
    redelivered += other.redelivered;
    if (first_violation.empty()) {
        first_violation = other.first_violation;
    }
    return *this;
}

Verifier::Verifier(const std::vector<ProducerProgress>& producers, std::size_t partitions,
                   DeliveryMode mode)
    : producers_(producers), mode_(mode), partitions_(partitions) {}

bool Verifier::delivered(const Delivery& delivery, SteadyTime requested) {
    const Message& message = delivery.message;
    if (!delivery.intact || message.partition >= partitions_.size() ||
        message.producer >= producers_.size() ||
        message.sequence >= producers_[message.producer].sent) {
        violation(counts_.corrupt, "does not match any message that was sent", delivery);
        return false;
    }
    Partition& partition = partitions_[message.partition];
    const bool new_offset = delivery.offset > partition.delivered;
    partition.delivered = std::max(partition.delivered, delivery.offset);

    auto seen = grow_to(grow_to(seen_, message.producer), message.sequence);
    if (seen) {
        check_repeat(delivery, requested, new_offset);
        return false;
    }
    seen = true;
    ++counts_.verified;
    std::uint32_t& last = grow_to(partition.last_sequence, message.producer);
    const bool stored_in_order = !acks_individually() || record(delivery);
    if (mode_ != DeliveryMode::unordered && (!new_offset || message.sequence < last)) {
        violation(counts_.out_of_order, "arrived after a later message", delivery);
    } else if (!stored_in_order) {
        violation(counts_.out_of_order, "was stored out of its producer's order", delivery);
    }
    last = std::max(last, message.sequence);
    return true;
}

/// @return whether the offset lies between those of the producer's neighbouring messages
bool Verifier::record(const Delivery& delivery) {
    const Message& message = delivery.message;
    const auto added = records_.emplace(key_of(message), Record{delivery.offset}).first;
    const auto first = records_.lower_bound({message.partition, message.producer, 0});
    const auto end = records_.lower_bound({message.partition, message.producer + 1, 0});
    return (added == first || std::prev(added)->second.offset < delivery.offset) &&
           (std::next(added) == end || std::next(added)->second.offset > delivery.offset);
}

void Verifier::check_repeat(const Delivery& delivery, SteadyTime requested, bool new_offset) {
    // A pop that was sent before the ack returned may have claimed the message before it.
    const Partition& partition = partitions_[delivery.message.partition];
    bool after_ack =
        delivery.offset <= partition.acknowledged && requested >= partition.acknowledged_at;
    if (const auto known = records_.find(key_of(delivery.message)); known != records_.end()) {
        new_offset = delivery.offset != known->second.offset;
        after_ack = requested >= known->second.acknowledged_at;
        withheld_.erase(known->first);
    }
    if (new_offset) {
        violation(counts_.duplicated, "was stored twice", delivery);
    } else if (after_ack) {
        violation(counts_.duplicated, "was delivered again after its ack", delivery);
    } else {
        ++counts_.redelivered;
    }
}

void Verifier::withheld(const Delivery& delivery) {
    withheld_.insert(key_of(delivery.message));
}

void Verifier::acknowledged(const Delivery& delivery, SteadyTime time) {
    if (const auto known = records_.find(key_of(delivery.message)); known != records_.end()) {
        known->second.acknowledged_at = std::min(known->second.acknowledged_at, time);
        return;
    }
    if (delivery.message.partition >= partitions_.size()) {
        return;
    }
    Partition& partition = partitions_[delivery.message.partition];
    if (delivery.offset > partition.acknowledged) {
        partition.acknowledged = delivery.offset;
        partition.acknowledged_at = time;
    }
}

Verification Verifier::result() const {
    Verification result = counts_;
    for (std::size_t producer = 0; producer < producers_.size(); ++producer) {
        const std::size_t known = producer < seen_.size() ? seen_[producer].size() : 0;
        for (std::size_t sequence = 0; sequence < producers_[producer].confirmed; ++sequence) {
            if (sequence < known && seen_[producer][sequence]) {
                continue;
            }
            ++result.lost;
            if (result.first_violation.empty()) {
                result.first_violation = name_of(producer, sequence) + " was never delivered";
            }
        }
    }
    for (const auto& [partition, producer, sequence] : withheld_) {
        ++result.lost;
        if (result.first_violation.empty()) {
            result.first_violation =
                name_of(producer, sequence) + " never came back without an ack";
        }
    }
    return result;
}

void Verifier::violation(std::int64_t& counter, std::string_view what, const Delivery& delivery) {
    ++counter;
    if (counts_.first_violation.empty()) {
        const Message& message = delivery.message;
        counts_.first_violation = formatted("{} (partition p{}, offset {}) {}",
                                            name_of(message.producer, message.sequence),
                                            message.partition, delivery.offset, what);
    }
}

} // namespace queen::bench
