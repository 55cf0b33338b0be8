#include "base/response_budget.hpp"

#include <algorithm>
#include <utility>

namespace queen {
namespace {

constexpr std::int64_t kShareDivisor = 4;
/// Most pops use a tiny part of their reservation. However many of them run at once, each may read
/// this much while the responses being sent leave room. Larger batches gain no throughput.
constexpr std::int64_t kBusyShare = 1 << 20;
/// With its JSON around it, a batch of this size is still a small response.
constexpr std::int64_t kMinShare = ResponseBudget::kSmall / 8;

} // namespace

ResponseBudget::Reservation& ResponseBudget::Reservation::operator=(Reservation&& other) noexcept {
    if (this != &other) {
        shrink_to(0);
        total_ = other.total_;
        bytes_ = std::exchange(other.bytes_, 0);
    }
    return *this;
}

void ResponseBudget::Reservation::shrink_to(std::int64_t bytes) noexcept {
    if (bytes < bytes_) {
        *total_ -= std::exchange(bytes_, bytes) - bytes;
    }
}

ResponseBudget::Reservation ResponseBudget::counted_in(std::atomic<std::int64_t>& total,
                                                       std::int64_t bytes) {
    Reservation reservation;
    reservation.total_ = &total;
    reservation.bytes_ = bytes;
    return reservation;
}

ResponseBudget::Reservation ResponseBudget::reserve(std::int64_t wanted) {
    const std::int64_t room = limit_ - sending_;
    const std::int64_t least = std::clamp(room / kShareDivisor, kMinShare, kBusyShare);
    std::int64_t reserved = reserved_;
    std::int64_t share = 0;
    do {
        share = std::min(std::max<std::int64_t>(wanted, 1),
                         std::max(least, (room - reserved) / kShareDivisor));
    } while (!reserved_.compare_exchange_weak(reserved, reserved + share));
    return counted_in(reserved_, share);
}

ResponseBudget::Charge ResponseBudget::charge(std::int64_t bytes) {
    sending_ += bytes;
    return std::make_shared<Reservation>(counted_in(sending_, bytes));
}

ResponseBudget::Charge ResponseBudget::try_charge(std::int64_t bytes) {
    std::int64_t sending = sending_;
    do {
        if (sending > 0 && sending + bytes > limit_) {
            return nullptr;
        }
    } while (!sending_.compare_exchange_weak(sending, sending + bytes));
    return std::make_shared<Reservation>(counted_in(sending_, bytes));
}

} // namespace queen
