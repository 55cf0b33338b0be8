#pragma once
#include <lua.hpp>

#include <chrono>
#include <cstddef>
#include <memory>
#include <optional>
#include <string>

namespace queen::script {

/// A Lua state that can only compute.
///
/// Lua does not count instructions in finalizers and in the message handlers of xpcall, so scripts
/// have neither metatables nor xpcall.
/// @thread one at a time
class Sandbox {
public:
    struct Budget {
        int instructions;
        /// Bounds a loop of few but costly instructions, such as calls of table.sort.
        std::chrono::milliseconds cpu_time;
    };
    struct Failure {
        std::string message;
        bool is_overrun; ///< of instructions, time or memory
    };
    static constexpr std::size_t kMaxMebibytes = 32;

    Sandbox();
    Sandbox(const Sandbox&) = delete;
    Sandbox& operator=(const Sandbox&) = delete;

    /// Calls `body(lua_State*)`, which may raise Lua errors.
    template <class Body>
    std::optional<Failure> run(Budget budget, Body body) {
        const lua_CFunction call = [](lua_State* lua) {
            Body& wrapped = *static_cast<Body*>(lua_touserdata(lua, 1));
            lua_pop(lua, 1);
            wrapped(lua);
            return 0;
        };
        return run(budget, call, &body);
    }

private:
    std::optional<Failure> run(Budget budget, lua_CFunction function, void* argument);
    static void* allocate(void* self, void* block, std::size_t old_size, std::size_t size) noexcept;
    static void check_budget(lua_State* lua, lua_Debug* event);
    bool is_out_of_time() const;
    static int describe_error(lua_State* lua);
    static Sandbox& of(lua_State* lua);

    std::size_t bytes_ = 0;
    Budget budget_{};
    int instructions_ = 0;
    std::chrono::nanoseconds started_at_{}, cpu_at_start_{};
    std::string overrun_; ///< once the current call has exhausted its budget
    const std::unique_ptr<lua_State, decltype(&lua_close)> lua_;
};

} // namespace queen::script
