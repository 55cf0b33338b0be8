#pragma once
#include "load/messages.hpp"
#include "load/workload.hpp"

#include <queen/plugin/types.hpp>

#include <map>
#include <set>
#include <string>
#include <vector>

namespace queen::bench {

/// How far a producer has got. It retries each push until the broker accepts it, so the confirmed
/// messages are always a prefix of the sent ones.
struct ProducerProgress {
    std::uint32_t sent = 0;
    std::uint32_t confirmed = 0;
    std::uint32_t received = 0; ///< by the last stage, summed over its groups
};

struct Verification {
    std::int64_t verified = 0;     ///< distinct messages delivered
    std::int64_t lost = 0;         ///< confirmed to the producer and never delivered
    std::int64_t duplicated = 0;   ///< stored twice, or delivered again after a successful ack
    std::int64_t out_of_order = 0; ///< delivered after a later message of the same partition
    std::int64_t corrupt = 0;      ///< never sent, or with the wrong payload or partition
    std::int64_t redelivered = 0;  ///< delivered again before an ack, which at-least-once allows
    std::string first_violation;

    bool clean() const noexcept { return lost + duplicated + out_of_order + corrupt == 0; }
    Verification& operator+=(const Verification& other);
};

/// Checks that one consumer group receives every confirmed message once and in order. Within a
/// partition, both the offsets and each producer's sequence numbers must increase. Memory use is
/// one bit per message plus one counter per partition and producer.
///
/// With individual acks, an ack covers only its own message, so a message that was left out must
/// come back. An unordered queue may deliver in any order, but its offsets must still follow each
/// producer's sequence. These modes keep a record for each message.
class Verifier {
public:
    /// @param producers is read at every call and may grow
    Verifier(const std::vector<ProducerProgress>& producers, std::size_t partitions,
             DeliveryMode mode = DeliveryMode::cumulative);

    bool acks_individually() const noexcept { return mode_ != DeliveryMode::cumulative; }

    /// @param requested when the pop was sent
    /// @return whether this is the first delivery of a valid message
    bool delivered(const Delivery& delivery, SteadyTime requested);
    /// Records that the broker confirmed the ack of a delivery at `time`.
    void acknowledged(const Delivery& delivery, SteadyTime time);

    /// Records that the first delivery of a message will not be acknowledged.
    void withheld(const Delivery& delivery);

    /// The distinct messages that were delivered, without those that have to come back.
    std::int64_t verified() const noexcept { return counts_.verified - std::ssize(withheld_); }
    /// Counts every confirmed message that has not been delivered yet as lost.
    Verification result() const;

private:
    struct Partition {
        std::int64_t delivered = -1; ///< highest offset
        std::int64_t acknowledged = -1;
        SteadyTime acknowledged_at{};
        std::vector<std::uint32_t> last_sequence; ///< by producer
    };

    struct Record {
        std::int64_t offset = 0;
        SteadyTime acknowledged_at = SteadyTime::max();
    };
    using Key = std::tuple<std::uint32_t, std::uint32_t, std::uint32_t>; ///< see key_of()

    static Key key_of(const Message& message) {
        return {message.partition, message.producer, message.sequence};
    }
    bool record(const Delivery& delivery);
    void check_repeat(const Delivery& delivery, SteadyTime requested, bool new_offset);
    void violation(std::int64_t& counter, std::string_view what, const Delivery& delivery);

    const std::vector<ProducerProgress>& producers_;
    DeliveryMode mode_;
    std::vector<Partition> partitions_;
    std::map<Key, Record> records_; ///< only with individual acks
    std::set<Key> withheld_;
    std::vector<std::vector<bool>> seen_; ///< by producer and sequence
    Verification counts_;
};

} // namespace queen::bench
