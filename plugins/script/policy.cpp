#include "policy.hpp"

#include "source_text.hpp"
#include "system_clocks.hpp"

#include <queen/plugin/withholding.hpp>

#include <algorithm>
#include <cmath>

namespace queen::script {
namespace {

using Seconds = std::chrono::duration<double>;

constexpr std::array kFunctionNames{"rank", "share", "not_before", "worker"};
constexpr const char* kKeyMetatable = "key";
constexpr Sandbox::Budget kLoadBudget{10'000'000, std::chrono::seconds(1)};
constexpr Sandbox::Budget kCallBudget{10'000, std::chrono::milliseconds(50)};
constexpr std::size_t kMaxNameBytes = 255;
constexpr int kMaxWeight = 1'000'000;

/// Pops a function, and describes where it is defined.
lua_Debug pop_definition(lua_State* lua) {
    lua_Debug definition{};
    lua_getinfo(lua, ">S", &definition);
    return definition;
}

/// A function that nothing calls is probably one of the four, misspelt or declared as local.
void reject_unused_functions(lua_State* lua, const SourceText& text) {
    for (const char* name : kFunctionNames) {
        if (lua_getglobal(lua, name) == LUA_TNIL && text.names_once(name) &&
            text.declares_local_function(name)) {
            luaL_error(lua, "the broker cannot call the local function %s; remove `local`", name);
        }
    }
    lua_pushglobaltable(lua);
    for (lua_pushnil(lua); lua_next(lua, -2) != 0; lua_pop(lua, 1)) {
        if (lua_type(lua, -2) != LUA_TSTRING || !lua_isfunction(lua, -1) ||
            lua_iscfunction(lua, -1) != 0) {
            continue;
        }
        const std::string_view name = lua_tostring(lua, -2);
        if (std::ranges::count(kFunctionNames, name) == 0 && text.names_once(name)) {
            const lua_Debug at = pop_definition(lua);
            luaL_error(lua,
                       "%s:%d: nothing calls the function %s; the broker calls only rank, share, "
                       "not_before and worker",
                       at.short_src, at.linedefined, name.data());
        }
    }
}

int reject_field(lua_State* lua) {
    return luaL_error(lua,
                      "a key has no field %s; it has name, queue, group and tenant, and in rank "
                      "and not_before also backlog, oldest and running",
                      luaL_tolstring(lua, 2, nullptr));
}

std::optional<double> read_number(lua_State* lua) {
    const bool is_number = lua_type(lua, 1) == LUA_TNUMBER;
    if (!is_number || std::isnan(lua_tonumber(lua, 1))) {
        luaL_error(lua, "must return a number, not %s", is_number ? "NaN" : luaL_typename(lua, 1));
    }
    if (lua_type(lua, 2) == LUA_TNUMBER) {
        luaL_error(lua, "must return one number, not two");
    }
    return lua_tonumber(lua, 1);
}

/// `false` counts as nil, because `condition and value` returns it.
bool has_result(lua_State* lua) {
    return lua_toboolean(lua, 1) != 0;
}

/// A duration would silently mean no wait, and milliseconds a wait without end.
std::optional<double> read_time(lua_State* lua) {
    constexpr double kYear2001 = 1e9, kYear2286 = 1e10;
    const auto time = has_result(lua) ? read_number(lua) : std::nullopt;
    if (time && *time > 0 && std::isfinite(*time) && (*time < kYear2001 || *time > kYear2286)) {
        luaL_error(lua, "must return seconds of Unix time, such as key.oldest + 10, not %f", *time);
    }
    return time;
}

std::string_view read_name(lua_State* lua) {
    std::size_t size = 0;
    const char* name = lua_tolstring(lua, 1, &size);
    if (name == nullptr) {
        luaL_error(lua, "must return a string or nil, not %s", luaL_typename(lua, 1));
    } else if (size > kMaxNameBytes) {
        luaL_error(lua, "must return at most %d bytes", static_cast<int>(kMaxNameBytes));
    }
    return {name, size};
}

std::optional<plugin::Share> read_share(lua_State* lua) {
    if (!has_result(lua)) {
        return std::nullopt;
    }
    const lua_Integer weight = lua_isnil(lua, 2) ? 1 : lua_tointeger(lua, 2);
    if (weight < 1 || weight > kMaxWeight) {
        luaL_error(lua, "must return an integer from 1 to %d as the weight, not %s", kMaxWeight,
                   luaL_tolstring(lua, 2, nullptr));
    }
    return plugin::Share{std::string(read_name(lua)), static_cast<std::uint32_t>(weight)};
}

std::optional<std::string> read_worker(lua_State* lua) {
    if (!has_result(lua)) {
        return std::nullopt;
    }
    const std::string_view worker = read_name(lua);
    const auto equals = worker.find('=');
    const bool is_label = equals != std::string_view::npos;
    if (lua_type(lua, 2) == LUA_TSTRING ||
        (is_label && worker.find(',') != std::string_view::npos)) {
        luaL_error(lua, "must return one label, such as \"region=eu\", or a consumer id");
    }
    return is_label
               ? plugin::workers_with_label(worker.substr(0, equals), worker.substr(equals + 1))
               : std::string(worker);
}

} // namespace

Policy::Policy(const std::string& name, std::string_view text, const Clock& clock, Warn warn)
    : name_(name.substr(0, LUA_IDSIZE - 1)), clock_(clock), warn_(std::move(warn)),
      loaded_at_(clock.now()), unix_time_at_load_(unix_time().count()) {
    if (text.starts_with("#!")) {
        text.remove_prefix(std::min(text.find('\n'), text.size()));
    }
    const SourceText source(text);
    may_read_running_ = source.contains("running");
    const auto failure = sandbox_.run(kLoadBudget, [&](lua_State* lua) {
        if (luaL_loadbufferx(lua, text.data(), text.size(), ("=" + name_).c_str(), "t") != LUA_OK) {
            lua_error(lua);
        }
        lua_call(lua, 0, 0);
        reject_unused_functions(lua, source);
        find_functions(lua);
        luaL_newmetatable(lua, kKeyMetatable);
        lua_pushcfunction(lua, reject_field);
        lua_setfield(lua, -2, "__index");
    });
    if (failure) {
        throw std::invalid_argument(failure->message);
    }
    if (std::ranges::count(functions_, LUA_NOREF, &Function::reference) == std::ssize(functions_)) {
        throw std::invalid_argument(
            "defines none of the functions rank, share, not_before and worker");
    }
}

void Policy::find_functions(lua_State* lua) {
    for (std::size_t i = 0; i < functions_.size(); ++i) {
        const int type = lua_getglobal(lua, kFunctionNames.at(i));
        if (type == LUA_TFUNCTION) {
            lua_pushvalue(lua, -1);
            functions_.at(i).line = pop_definition(lua).linedefined;
            functions_.at(i).reference = luaL_ref(lua, LUA_REGISTRYINDEX);
        } else if (type != LUA_TNIL) {
            luaL_error(lua, "%s must be a function, not a %s", kFunctionNames.at(i),
                       lua_typename(lua, type));
        }
    }
}

bool Policy::defines(Decision decision) const noexcept {
    return functions_[static_cast<std::size_t>(decision)].reference != LUA_NOREF;
}

void Policy::push_key(lua_State* lua, const plugin::PendingPartition& key,
                      bool with_backlog) const {
    const auto set_string = [&](const char* field, std::string_view value) {
        lua_pushlstring(lua, value.data(), value.size());
        lua_setfield(lua, -2, field);
    };
    const auto set_count = [&](const char* field, std::uint64_t value) {
        lua_pushinteger(lua, static_cast<lua_Integer>(value));
        lua_setfield(lua, -2, field);
    };
    lua_createtable(lua, 0, with_backlog ? 7 : 4);
    set_string("name", key.name);
    set_string("queue", key.scope.queue.name);
    set_string("group", key.scope.group);
    set_string("tenant", key.scope.queue.tenant);
    if (with_backlog) {
        set_count("backlog", key.backlog.messages);
        set_count("running", key.running);
        lua_pushnumber(lua, unix_time_at_load_ + Seconds(key.backlog.oldest - loaded_at_).count());
        lua_setfield(lua, -2, "oldest");
    }
    luaL_setmetatable(lua, kKeyMetatable);
}

template <class Value>
Outcome<Value> Policy::call(Decision decision, const plugin::PendingPartition& key,
                            std::optional<Value> (*read)(lua_State*)) {
    if (!defines(decision)) {
        return {};
    }
    const auto index = static_cast<std::size_t>(decision);
    Function& function = functions_.at(index);
    const std::lock_guard lock(mutex_);
    const SteadyTime start = clock_.now();
    const auto definition = [&] {
        return name_ + ":" + std::to_string(function.line) + ": " + kFunctionNames.at(index) + " ";
    };
    if (function.overruns.skips(key, start)) {
        const std::string* error = function.overruns.error_for(key);
        return {.error = error != nullptr ? *error
                                          : definition() + "is skipped for now, because it has "
                                                           "exceeded its budget for other queues"};
    }
    std::optional<Value> value;
    bool has_string_weight = false;
    auto failure = sandbox_.run(kCallBudget, [&](lua_State* lua) {
        lua_rawgeti(lua, LUA_REGISTRYINDEX, function.reference);
        push_key(lua, key, decision == Decision::rank || decision == Decision::not_before);
        lua_call(lua, 1, 2);
        has_string_weight = decision == Decision::share && lua_type(lua, 2) == LUA_TSTRING;
        value = read(lua);
    });
    if (!failure) {
        if (has_string_weight && value && !std::exchange(has_warned_of_weight_, true)) {
            warn_(definition() +
                  "has returned a string as its second result, which counts as the weight; if it "
                  "is a second capture of match, put the call in parentheses");
        }
        return {.value = std::move(value)};
    }
    std::string& error = failure->message;
    if (!error.starts_with(name_ + ":")) {
        error.insert(0, definition());
    }
    error.append(", for the key ").append(key.name);
    if (failure->is_overrun) {
        function.overruns.add(key, error, start, clock_.now());
    }
    return {.error = std::move(error)};
}

Outcome<double> Policy::rank(const plugin::PendingPartition& key) {
    return call(Decision::rank, key, read_number);
}

Outcome<SteadyTime> Policy::not_before(const plugin::PendingPartition& key) {
    constexpr double kFarAway = 1e9; // seconds; math.huge must not overflow the clock
    auto [time, error] = call(Decision::not_before, key, read_time);
    if (!time) {
        return {.error = std::move(error)};
    }
    const Seconds since_load(std::clamp(*time - unix_time_at_load_, -kFarAway, kFarAway));
    return {.value = loaded_at_ + std::chrono::round<std::chrono::microseconds>(since_load)};
}

Outcome<plugin::Share> Policy::share(const plugin::Scope& scope, std::string_view key) {
    return call(Decision::share, {scope, key, {}}, read_share);
}

Outcome<std::string> Policy::worker(const plugin::Scope& scope, std::string_view key) {
    return call(Decision::worker, {scope, key, {}}, read_worker);
}

} // namespace queen::script
