#pragma once
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen {

/// Selects jobs by the values in their payloads. In the call of a task, `{"task", "args"}`, only
/// the arguments count. The test modes of both libraries have the same rules.
class ArgumentFilter {
public:
    static constexpr std::size_t kMaxConditions = 16;

    /// Requires a member at any depth that has this value, or an array that contains it.
    /// @param name of the member; `order.id` also names its parent, and "" is any member
    /// @param value equals a string with this text, or a number or literal that is written so
    void require(std::string name, std::string value) {
        conditions_.push_back({std::move(name), std::move(value)});
    }
    /// From now on, a payload that has a name among its own arguments is compared by that alone.
    void prefer_own_arguments() noexcept { prefers_own_ = true; }
    bool empty() const noexcept { return conditions_.empty(); }

    struct Match {
        std::string task;               ///< empty unless the payload is a call
        std::vector<std::string> paths; ///< the first that met each condition, such as args.user.id
    };
    /// @return nullopt unless the payload meets all conditions
    std::optional<Match> match(std::string_view payload) const;

private:
    struct Condition {
        std::string name, value;
    };
    class Visitor;

    std::vector<Condition> conditions_;
    bool prefers_own_ = false;
};

} // namespace queen
