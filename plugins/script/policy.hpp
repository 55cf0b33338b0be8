#pragma once
#include "overruns.hpp"
#include "sandbox.hpp"

#include <queen/plugin/ranking.hpp>

#include <array>
#include <functional>
#include <mutex>

namespace queen::script {

enum class Decision { rank, share, not_before, worker };

/// The result of a script's function.
template <class Value>
struct Outcome {
    std::optional<Value> value{}; ///< nullopt: it has failed, returned nil or is not defined
    std::string error{};          ///< with the script's name and line
};

/// A loaded script.
/// Locks: only `warn` is called with `mutex_` held.
/// @thread any
class Policy {
public:
    using Warn = std::function<void(const std::string&)>;

    /// @param name of the script in error messages
    /// @param clock the host's, whose times scripts see as Unix time
    /// @param warn receives each probable mistake once
    /// @throws std::invalid_argument if the script is not valid
    Policy(const std::string& name, std::string_view text, const Clock& clock, Warn warn);

    bool defines(Decision decision) const noexcept;
    /// Whether its text names the field `running` outside comments.
    bool may_read_running() const noexcept { return may_read_running_; }
    Outcome<double> rank(const plugin::PendingPartition& key);
    Outcome<SteadyTime> not_before(const plugin::PendingPartition& key);
    Outcome<plugin::Share> share(const plugin::Scope& scope, std::string_view key);
    /// @return as Withholding::reserved_for()
    Outcome<std::string> worker(const plugin::Scope& scope, std::string_view key);

private:
    struct Function {
        int reference = LUA_NOREF;
        int line = 0;
        Overruns overruns{};
    };

    void find_functions(lua_State* lua);
    void push_key(lua_State* lua, const plugin::PendingPartition& key, bool with_backlog) const;
    /// @param read converts the two results at the bottom of the stack, or raises an error
    template <class Value>
    Outcome<Value> call(Decision decision, const plugin::PendingPartition& key,
                        std::optional<Value> (*read)(lua_State*));

    const std::string name_;
    const Clock& clock_;
    const Warn warn_;
    const SteadyTime loaded_at_;
    const double unix_time_at_load_;
    bool may_read_running_ = false;
    std::mutex mutex_;
    Sandbox sandbox_;
    std::array<Function, 4> functions_; ///< by Decision
    bool has_warned_of_weight_ = false;
};

} // namespace queen::script
