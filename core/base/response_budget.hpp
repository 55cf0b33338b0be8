#pragma once
#include <atomic>
#include <cstdint>
#include <memory>

namespace queen {

/// Limits the total memory of responses that are being read from the database or sent to clients.
///
/// A pop or fetch reserves its size before it reads. It gets a share of what is free, so batches
/// shrink as slow clients fill the budget, and other clients keep receiving messages. A finished
/// response is then charged until the kernel has all of it.
///
/// The budget must outlive its reservations and charges.
/// @thread any
class ResponseBudget {
public:
    /// A response up to this size is not charged: a socket's buffer normally takes it at once.
    static constexpr std::int64_t kSmall = 64 << 10;

    /// Counts against the budget until it is destroyed.
    class Reservation {
    public:
        Reservation() = default;
        Reservation(Reservation&& other) noexcept { *this = std::move(other); }
        Reservation& operator=(Reservation&& other) noexcept;
        ~Reservation() { shrink_to(0); }

        std::int64_t bytes() const noexcept { return bytes_; }
        void shrink_to(std::int64_t bytes) noexcept;

    private:
        friend ResponseBudget;
        std::atomic<std::int64_t>* total_ = nullptr;
        std::int64_t bytes_ = 0;
    };
    using Charge = std::shared_ptr<Reservation>;

    explicit ResponseBudget(std::int64_t limit) : limit_(limit) {}

    /// Reserves at most `wanted` bytes, and always at least one.
    Reservation reserve(std::int64_t wanted);
    /// Charges a response, even above the limit.
    Charge charge(std::int64_t bytes);
    /// Charges a response if it fits or if it is the only one. @return null otherwise
    Charge try_charge(std::int64_t bytes);

    /// Whether responses that had to be sent have taken the total above the limit.
    bool exceeded() const noexcept { return sending_ > limit_; }
    std::int64_t sending() const noexcept { return sending_; }

private:
    static Reservation counted_in(std::atomic<std::int64_t>& total, std::int64_t bytes);

    const std::int64_t limit_;
    std::atomic<std::int64_t> reserved_{0}, sending_{0};
};

} // namespace queen
