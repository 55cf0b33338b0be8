// queen/plugin/common.hpp - types shared by all plugin kinds.
#pragma once
#include <stdexcept>
#include <string>
#include <string_view>
#include <utility>

namespace queen::plugin {

/// Throw this from a constructor to reject a value that the option table cannot rule out. The host
/// reports the file, line and column of `option`.
class ConfigError : public std::runtime_error {
public:
    ConfigError(std::string option, const std::string& why)
        : std::runtime_error(why), option_(std::move(option)) {}
    const std::string& option() const noexcept { return option_; }

private:
    std::string option_;
};

/// Severity of a log message. The values match abi.h.
enum class LogLevel { error = 1, warning, info, debug };

/// Receives a plugin's metrics. A name that ends in _total is a counter; any other is a gauge.
class Stats {
public:
    virtual ~Stats() = default;
    virtual void add(std::string_view name, double value) = 0;
};

namespace detail {
/// The text of the exception that is being handled.
inline std::string current_error() {
    try {
        throw;
    } catch (const std::exception& error) {
        return error.what();
    } catch (...) {
        return "an exception of unknown type";
    }
}
} // namespace detail

} // namespace queen::plugin
