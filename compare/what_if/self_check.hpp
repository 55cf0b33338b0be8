// Compares the prediction for the present set-up with what the recording saw.
#pragma once
#include "base/clock.hpp"
#include "model/customers.hpp"

#include <map>
#include <optional>
#include <string>

namespace queen::bench::what_if {

struct Customer {
    std::string name, listed_as;
    std::int64_t jobs = 0;
};

struct SelfCheck {
    enum class Outcome { agrees, disagrees, no_waits } outcome = Outcome::no_waits;
    std::string text;
};

/// Both sides stop at the end of the recording. During a flood, that makes their waits look alike
/// whatever the capacity, so it also compares how many jobs have started.
class SelfChecker {
public:
    /// @param real the job's wait; missing if it had not started
    /// @param observed the time from its arrival to the end of the recording
    void add(const Customer& customer, std::optional<Nanoseconds> real, Nanoseconds predicted,
             Nanoseconds observed);
    SelfCheck result() const;

private:
    template <class T>
    struct Sides {
        T real{}, predicted{};
    };
    SelfCheck compare_waits() const;
    /// Empty if they agree.
    std::string compare_starts() const;

    std::map<std::string, Sides<Waits>> pooled_waits_; ///< `*` for customers with few jobs
    Sides<CustomerWaits> waits_;
    std::map<std::string, Sides<std::int64_t>> starts_;
};

} // namespace queen::bench::what_if
