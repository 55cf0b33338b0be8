#pragma once
#include "broker/ack/cursor_acks.hpp"

namespace queen::broker {

/// Collects the accepted acks of one cursor and lease for the delivery log.
class LoggedAcks {
public:
    explicit LoggedAcks(const LeasedCursor& cursor)
        : cursor_(cursor), lease_(metrics::lease_number(cursor.lease)) {}

    /// @param given_up the message is dead or dropped
    void add(const AckItem& item, bool given_up);
    void write(metrics::DeliveryLog& log, const AckEffect& effect);

private:
    const LeasedCursor cursor_;
    const std::uint32_t lease_;
    std::vector<metrics::DeliveryEvent> events_;
    std::int64_t completions_ = 0; ///< among `events_`
};

} // namespace queen::broker
