#include "sandbox.hpp"

#include "system_clocks.hpp"

#include <cstdlib>
#include <new>
#include <string_view>
#include <utility>

namespace queen::script {
namespace {

constexpr int kInstructionsPerCheck = 100;
constexpr std::size_t kMaxMessageBytes = 200;

/// string.rep, which would otherwise loop over an empty string without using any memory.
int repeat_string(lua_State* lua) {
    std::size_t size = 0;
    std::size_t separator = 0;
    luaL_checklstring(lua, 1, &size);
    luaL_optlstring(lua, 3, "", &separator);
    if (size + separator == 0) {
        lua_pushliteral(lua, "");
        return 1;
    }
    return lua_tocfunction(lua, lua_upvalueindex(1))(lua);
}

/// Leaves the library on the stack.
void open_library(lua_State* lua, const char* name, lua_CFunction open,
                  std::initializer_list<const char*> left_out = {}) {
    luaL_requiref(lua, name, open, 1);
    for (const char* function : left_out) {
        lua_pushnil(lua);
        lua_setfield(lua, -2, function);
    }
}

void open_libraries(lua_State* lua) {
    open_library(lua, LUA_GNAME, luaopen_base,
                 {"collectgarbage", "dofile", "getmetatable", "load", "loadfile", "print",
                  "setmetatable", "warn", "xpcall"});
    open_library(lua, LUA_MATHLIBNAME, luaopen_math);
    open_library(lua, LUA_UTF8LIBNAME, luaopen_utf8);
    open_library(lua, LUA_TABLIBNAME, luaopen_table, {"move"}); // its range has no bound
    open_library(lua, LUA_STRLIBNAME, luaopen_string, {"dump"});
    lua_getfield(lua, -1, "rep");
    lua_pushcclosure(lua, repeat_string, 1);
    lua_setfield(lua, -2, "rep");
}

/// Describes the innermost function of the script that is running. @return false if none is
bool find_script_line(lua_State* lua, lua_Debug& where) {
    for (int level = 0; lua_getstack(lua, level, &where) != 0; ++level) {
        lua_getinfo(lua, "Sl", &where);
        if (where.currentline > 0) {
            return true;
        }
    }
    return false;
}

} // namespace

Sandbox::Sandbox() : lua_(lua_newstate(allocate, this), lua_close) {
    if (!lua_ || run({}, open_libraries)) {
        throw std::bad_alloc();
    }
}

Sandbox& Sandbox::of(lua_State* lua) {
    void* self = nullptr;
    lua_getallocf(lua, &self);
    return *static_cast<Sandbox*>(self);
}

void* Sandbox::allocate(void* self, void* block, std::size_t old_size, std::size_t size) noexcept {
    std::size_t& bytes = static_cast<Sandbox*>(self)->bytes_;
    const std::size_t others = bytes - (block != nullptr ? old_size : 0);
    if (size == 0) {
        std::free(block);
        bytes = others;
        return nullptr;
    }
    void* moved = size <= (kMaxMebibytes << 20) - others ? std::realloc(block, size) : nullptr;
    bytes = moved != nullptr ? others + size : bytes;
    return moved;
}

/// The cheaper clock comes first: a thread cannot use more CPU time than has passed.
bool Sandbox::is_out_of_time() const {
    return steady_time() - started_at_ > budget_.cpu_time &&
           thread_cpu_time() - cpu_at_start_ > budget_.cpu_time;
}

/// Runs after a number of instructions, and after every function, because one call of the library
/// can take long.
void Sandbox::check_budget(lua_State* lua, lua_Debug* event) {
    Sandbox& self = of(lua);
    if (self.overrun_.empty()) {
        self.instructions_ += event->event == LUA_HOOKCOUNT ? kInstructionsPerCheck : 0;
        const bool is_slow = self.is_out_of_time();
        lua_Debug where{};
        if ((!is_slow && self.instructions_ <= self.budget_.instructions) ||
            !find_script_line(lua, where)) {
            return;
        }
        self.overrun_ = std::string(where.short_src) + ":" + std::to_string(where.currentline) +
                        ": exceeded the budget of " +
                        (is_slow ? std::to_string(self.budget_.cpu_time.count()) + " ms"
                                 : std::to_string(self.budget_.instructions) + " instructions");
        // A pcall may catch the error, so every further instruction raises it again.
        lua_sethook(lua, check_budget, LUA_MASKCOUNT, 1);
    }
    lua_pushnil(lua);
    lua_error(lua);
}

/// Adds the line to an error that has none, such as that of `assert` with a message.
int Sandbox::describe_error(lua_State* lua) {
    const char* message = lua_isstring(lua, 1) != 0 ? lua_tostring(lua, 1) : "an error was raised";
    lua_Debug where{};
    if (find_script_line(lua, where) && !std::string_view(message).starts_with(where.short_src)) {
        lua_pushfstring(lua, "%s:%d: %s", where.short_src, where.currentline, message);
    }
    return 1;
}

std::optional<Sandbox::Failure> Sandbox::run(Budget budget, lua_CFunction function,
                                             void* argument) {
    lua_State* lua = lua_.get();
    budget_ = budget;
    instructions_ = 0;
    started_at_ = steady_time();
    cpu_at_start_ = thread_cpu_time();
    lua_sethook(lua, check_budget, LUA_MASKCOUNT | LUA_MASKRET, kInstructionsPerCheck);
    lua_settop(lua, 0);
    lua_pushcfunction(lua, describe_error);
    lua_pushcfunction(lua, function);
    lua_pushlightuserdata(lua, argument);
    const int status = lua_pcall(lua, 1, 0, 1);
    if (!overrun_.empty()) {
        return Failure{std::exchange(overrun_, {}), true};
    }
    if (status == LUA_OK) {
        return std::nullopt;
    }
    if (status == LUA_ERRMEM || lua_type(lua, -1) != LUA_TSTRING) {
        lua_gc(lua, LUA_GCCOLLECT); // string buffers do not ask for a collection when they fail
        return Failure{"exceeded the budget of " + std::to_string(kMaxMebibytes) + " MiB", true};
    }
    return Failure{std::string(std::string_view(lua_tostring(lua, -1)).substr(0, kMaxMessageBytes)),
                   false};
}

} // namespace queen::script
