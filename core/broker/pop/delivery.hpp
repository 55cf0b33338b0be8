#pragma once
#include "base/clock.hpp"
#include "broker/claims/pop_request.hpp"
#include "model/hash.hpp"

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace queen::broker {

struct PopState;

/// A message, decompressed and decrypted. The views last until the visitor returns.
struct DeliveredMessage {
    Uuid id;
    Uuid trace_id; ///< unknown: none
    std::string_view transaction_id;
    std::string_view producer_sub; ///< empty: none
    std::string_view payload;      ///< JSON
    std::string_view headers;      ///< a JSON object; empty: none
    Offset offset;
    WallTime created_at;
    std::int32_t attempt;
    bool last_delivery = false; ///< a lease has expired, and maxDeliveries permits no more
    std::int32_t priority = 0;
    std::string_view job_id{}; ///< empty unless the job is tracked
    std::int32_t failures = 0;
    bool has_steps = false;
    std::string_view options{};                   ///< see JobFields::members()
    std::optional<WallTime> first_delivered_at{}; ///< see date_lost_deliveries()
    bool interrupted = false; ///< a consumer has started it and then postponed it
};

/// What a pop has claimed: a batch from each of zero or more partitions.
///
/// A delivery that is destroyed before confirm() releases its lease, so the messages are delivered
/// again at once. Messages that auto-ack has consumed cannot be released.
/// @thread one at a time
class Delivery {
public:
    struct Info {
        bool conflates = false;        ///< the group takes only the newest message of a partition
        bool conflict = false;         ///< and the pop asked for the opposite
        std::optional<PopSize> chosen; ///< the sizes that autopilot used
        bool limited = false;          ///< the queue or its keys have limits
        bool gathers = false;          ///< the group is busy and has caught up, so acks may wait
        bool paused = false;           ///< nothing was taken because pops are paused
    };
    struct Partition {
        std::string_view queue, name;
        Uuid id;
        std::size_t messages;
        std::size_t bytes; ///< of these messages before compression; an estimate
    };

    explicit Delivery(std::unique_ptr<PopState> pop);
    Delivery(Delivery&&) noexcept;
    ~Delivery();

    const PopRequest& request() const noexcept;
    const Info& info() const noexcept;
    /// Empty with auto-ack, and if nothing was claimed.
    std::string_view lease_id() const noexcept;
    std::size_t partitions() const noexcept;
    Partition partition(std::size_t index) const;

    /// Passes the messages of one partition to `visit`, in order.
    ///
    /// A leased batch ends before a damaged segment, because an ack of a later message would
    /// complete the damaged ones. With auto-ack or without ordering, every intact segment is read.
    /// @return an error message for each damaged segment
    std::vector<std::string> read(std::size_t index,
                                  const std::function<void(const DeliveredMessage&)>& visit);

    /// Keeps the lease on the first `count` partitions, which have been read, and releases the
    /// others. Call it before the client can see the messages.
    void confirm(std::size_t count);
    /// Releases the lease, also after confirm(): the client did not receive the messages.
    void release() { release_from(0); }

private:
    void release_from(std::size_t first);

    std::unique_ptr<PopState> pop_;
    std::vector<std::vector<TxnHash>> hashes_; ///< of the messages that were read, by partition
    bool confirmed_ = false;
};

} // namespace queen::broker
