#include "overruns.hpp"

namespace queen::script {

const std::string* Overruns::error_for(std::string_view key, SteadyTime now) {
    if (now >= until_) {
        errors_.clear();
        wasted_ = {};
    }
    if (const auto found = errors_.find(key); found != errors_.end()) {
        return &found->second;
    }
    return wasted_ > kPeriod / 50 ? &errors_.begin()->second : nullptr;
}

void Overruns::add(std::string_view key, std::string error, SteadyTime start, SteadyTime end) {
    until_ = errors_.empty() ? end + kPeriod : until_;
    wasted_ += end - start;
    errors_.emplace(key, std::move(error));
}

} // namespace queen::script
