// shared/namesakes.hpp - remembers which duplicate server ids have been logged.
#pragma once
#include <cstddef>
#include <set>
#include <string>
#include <string_view>

namespace queen::shared {

/// The instance ids for which a warning was logged, so that each is reported only once.
class Namesakes {
public:
    bool told(std::string_view instance) const { return told_.contains(instance); }
    void add(std::string_view instance) {
        if (told_.size() >= kMost) {
            told_.erase(told_.begin());
        }
        told_.emplace(instance);
    }

private:
    static constexpr std::size_t kMost = 1024;
    std::set<std::string, std::less<>> told_;
};

} // namespace queen::shared
