// queen/plugin/entry_common.hpp - export support for all plugin kinds: ABI metadata, option tables,
// access to the host and exception guards.
#pragma once
#include <queen/plugin/abi.h>
#include <queen/plugin/common.hpp>
#include <queen/plugin/convert.hpp>

#include <atomic>
#include <bit>
#include <chrono>
#include <cstddef>
#include <cstdint>
#include <cstring>
#include <exception>
#include <memory>
#include <stdexcept>
#include <string>
#include <string_view>
#include <vector>

namespace queen::plugin {

// ---- ABI metadata -------------------------------------------------------------------------------

/// The sanitizers that this translation unit is built with. GCC defines a macro for each one, and
/// Clang has __has_feature.
constexpr std::uint32_t build_flags() noexcept {
    std::uint32_t flags = 0;
#if defined(__SANITIZE_ADDRESS__)
    flags |= QUEEN_BUILD_ASAN;
#endif
#if defined(__SANITIZE_THREAD__)
    flags |= QUEEN_BUILD_TSAN;
#endif
#if defined(__has_feature)
#if __has_feature(address_sanitizer)
    flags |= QUEEN_BUILD_ASAN;
#endif
#if __has_feature(thread_sanitizer)
    flags |= QUEEN_BUILD_TSAN;
#endif
#endif
    return flags;
}

namespace detail {
/// Copies a string and its terminating NUL. A string that is too long fails to compile.
template <std::size_t N>
consteval void put(char (&field)[N], std::string_view text) {
    if (text.size() >= N) {
        throw "a plugin's id can have 47 bytes, and its version 15";
    }
    for (std::size_t i = 0; i < N; ++i) {
        field[i] = i < text.size() ? text[i] : '\0';
    }
}
} // namespace detail

consteval queen_build_stamp make_stamp(std::string_view id, std::string_view version,
                                       std::string_view kind) {
    queen_build_stamp stamp{};
    stamp.magic = QUEEN_ABI_MAGIC;
    stamp.size = sizeof(queen_build_stamp);
    stamp.abi_major = QUEEN_ABI_MAJOR;
    stamp.abi_minor = QUEEN_ABI_MINOR;
    stamp.build = build_flags();
    detail::put(stamp.platform, QUEEN_PLATFORM);
    detail::put(stamp.plugin_id, id);
    detail::put(stamp.plugin_version, version);
    detail::put(stamp.kind, kind);
    return stamp;
}

// ---- the option table --------------------------------------------------------------------------

/// Additional properties of an option. `fallback` is the default as YAML text; without it, the
/// option is required. `env` names an environment variable that overrides the file. `inherits`
/// names the broker setting to use if the option is omitted.
struct IntegerBounds {
    const char* unit = "";
    const char* fallback = nullptr;
    std::int64_t min = 0;
    std::int64_t max = INT64_MAX;
    const char* env = nullptr;
    const char* inherits = nullptr;
};
struct DurationBounds {
    const char* fallback = nullptr;
    Nanoseconds min{0};
    Nanoseconds max = Nanoseconds::max();
    const char* env = nullptr;
    const char* inherits = nullptr;
};
struct PlainBounds {
    const char* fallback = nullptr;
    const char* env = nullptr;
    const char* inherits = nullptr;
};

constexpr queen_option integer(const char* name, IntegerBounds b, const char* doc) {
    return {name, QUEEN_OPTION_INT, 0, b.unit, b.fallback, b.min, b.max, doc, b.env, b.inherits};
}
constexpr queen_option duration(const char* name, DurationBounds b, const char* doc) {
    return {name,          QUEEN_OPTION_DURATION, 0,   "ns",  b.fallback,
            b.min.count(), b.max.count(),         doc, b.env, b.inherits};
}
constexpr queen_option text(const char* name, PlainBounds b, const char* doc) {
    return {name, QUEEN_OPTION_STRING, 0, "", b.fallback, 0, 0, doc, b.env, b.inherits};
}
constexpr queen_option boolean(const char* name, PlainBounds b, const char* doc) {
    return {name, QUEEN_OPTION_BOOL, 0, "", b.fallback, 0, 1, doc, b.env, b.inherits};
}
/// A list of strings.
constexpr queen_option text_list(const char* name, PlainBounds b, const char* doc) {
    return {name, QUEEN_OPTION_LIST, 0, "", b.fallback, 0, 0, doc, b.env, b.inherits};
}
/// The path of a file that the host reads; see HostView::text_file().
constexpr queen_option text_file_option(const char* name, PlainBounds b, const char* doc) {
    queen_option option = text(name, b, doc);
    option.unit = QUEEN_UNIT_TEXT_FILE;
    return option;
}

/// The option table of a plugin that has no options.
inline constexpr struct NoOptions {
} kNoOptions;

namespace detail {
template <std::size_t N>
constexpr const queen_option* option_rows(const queen_option (&table)[N]) noexcept {
    return table;
}
template <std::size_t N>
constexpr std::uint32_t option_count(const queen_option (&)[N]) noexcept {
    return N;
}
constexpr const queen_option* option_rows(NoOptions) noexcept {
    return nullptr;
}
constexpr std::uint32_t option_count(NoOptions) noexcept {
    return 0;
}
} // namespace detail

// ---- access to the host -------------------------------------------------------------------------

static_assert(static_cast<int>(LogLevel::error) == QUEEN_LOG_ERROR &&
              static_cast<int>(LogLevel::debug) == QUEEN_LOG_DEBUG);

/// Broker services for all plugin kinds. This object outlives the one that make() returns, so the
/// plugin may keep references to it and to its clock().
/// @thread main for the option getters, any for the rest
class HostView : private Clock {
public:
    HostView(const HostView&) = delete;
    HostView& operator=(const HostView&) = delete;

    /// The option getters return effective, validated values.
    /// @errors throws if the option table has no option with that name and type
    std::int64_t integer(const char* option) const {
        std::int64_t value = 0;
        if (host_->option_int(host_, option, &value) != 0) {
            throw ConfigError(option, "is not a number in the plugin's own option table");
        }
        return value;
    }
    std::size_t size(const char* option) const {
        const std::int64_t value = integer(option);
        if (value < 0) {
            throw ConfigError(option, "is negative where a count is expected");
        }
        return static_cast<std::size_t>(value);
    }
    Nanoseconds duration(const char* option) const { return Nanoseconds(integer(option)); }
    bool boolean(const char* option) const { return integer(option) != 0; }
    std::string string(const char* option) const {
        queen_str value{};
        if (host_->option_str(host_, option, &value) != 0) {
            throw ConfigError(option, "is not a string in the plugin's own option table");
        }
        return std::string(from_c(value));
    }
    std::vector<std::string> strings(const char* option) const {
        const std::string packed = string(option);
        std::vector<std::string> items;
        for (std::size_t at = 0; at < packed.size(); at += items.back().size() + 1) {
            items.emplace_back(packed.c_str() + at);
        }
        return items;
    }
    struct TextFile {
        std::string path, content; ///< both are empty if the option is
    };
    TextFile text_file(const char* option) const {
        const std::string packed = string(option);
        const std::size_t end = packed.find('\0');
        return {packed.substr(0, end), packed.substr(end + 1)};
    }

    /// Returns a libpq connection string, or "" if the broker gives plugins no database access. It
    /// includes credentials, so never log it.
    std::string conninfo() const {
        const auto* database =
            static_cast<const queen_host_database*>(host_->extension(host_, QUEEN_HOST_DATABASE));
        return database == nullptr ? std::string() : std::string(from_c(database->conninfo(host_)));
    }

    const Clock& clock() const noexcept { return *this; }
    void log(LogLevel level, std::string_view text) const noexcept {
        host_->log(host_, static_cast<std::int32_t>(level), to_c(text));
    }
    /// Logs only the 1st, 2nd, 4th and so on, or a plugin that always fails would fill the disk.
    /// @return whether it has logged
    bool log_failure(std::string_view text) noexcept {
        const bool due = std::has_single_bit(++failures_);
        if (due) {
            log(LogLevel::error, text);
        }
        return due;
    }

protected:
    explicit HostView(const queen_host* host) : host_(host) {}
    ~HostView() override = default;
    /// Returns the host table for one plugin kind. @errors throws if it is missing
    template <class Table>
    const Table& offered(const char* id) const {
        const auto* table = static_cast<const Table*>(host_->extension(host_, id));
        if (table == nullptr) {
            throw std::runtime_error(std::string("this broker has no ") + id);
        }
        return *table;
    }
    const queen_host* raw() const noexcept { return host_; }

private:
    std::atomic<std::uint64_t> failures_{0};

    SteadyTime now() const noexcept override { return time_from_c(host_->now(host_)); }

    const queen_host* host_;
};

// ---- exporting a class as a C table -------------------------------------------------------------

namespace detail {

/// Truncates the string if necessary and always adds a terminating NUL.
template <std::size_t N>
void copy_text(char (&field)[N], std::string_view text) noexcept {
    const std::size_t size = text.size() < N - 1 ? text.size() : N - 1;
    std::memcpy(field, text.data(), size);
    field[size] = '\0';
}

inline void report(queen_error* error, std::int32_t code, std::string_view option,
                   std::string_view why) noexcept {
    if (error != nullptr && error->size >= sizeof(queen_error)) {
        error->code = code;
        copy_text(error->option, option);
        copy_text(error->message, why);
    }
}

/// Describes the current exception in `error`.
inline void report_current(queen_error* error) noexcept {
    try {
        throw;
    } catch (const ConfigError& e) {
        report(error, QUEEN_BAD_OPTION, e.option(), e.what());
    } catch (const std::exception& e) {
        report(error, QUEEN_FAILED, "", e.what());
    } catch (...) {
        report(error, QUEEN_FAILED, "", "an exception of unknown type");
    }
}

class SinkStats final : public Stats {
public:
    SinkStats(void* sink, queen_stat_fn add) noexcept : sink_(sink), add_(add) {}
    void add(std::string_view name, double value) override { add_(sink_, to_c(name), value); }

private:
    void* sink_;
    queen_stat_fn add_;
};

/// A plugin object and its host view. Members are destroyed in reverse order, so the object never
/// outlives its host.
template <class HostOfKind, class Class>
struct Instance {
    HostOfKind host;
    std::unique_ptr<Class> object;
    explicit Instance(const queen_host* raw) : host(raw) {}

    static Class& of(void* self) noexcept { return *static_cast<Instance*>(self)->object; }

    /// Calls the plugin class. An exception is logged and becomes an error code.
    template <class Call>
    static std::int32_t guarded(void* self, Call&& call) noexcept {
        try {
            call();
            return 0;
        } catch (...) {
            queen_error error{};
            error.size = sizeof error;
            report_current(&error);
            static_cast<Instance*>(self)->host.log_failure(error.message);
            return 1;
        }
    }

    template <auto Make>
    static void* create(const queen_host* raw, queen_error* error) noexcept {
        try {
            auto instance = std::make_unique<Instance>(raw);
            instance->object = Make(instance->host);
            if (instance->object != nullptr) {
                return instance.release();
            }
            report(error, QUEEN_FAILED, "", "the plugin's factory returned null");
        } catch (...) {
            report_current(error);
        }
        return nullptr;
    }
    static void destroy(void* self) noexcept { delete static_cast<Instance*>(self); }
    static void stats(void* self, void* sink, queen_stat_fn add) noexcept {
        guarded(self, [&] {
            SinkStats out(sink, add);
            of(self).stats(out);
        });
    }
    static std::int64_t tick(void* self, std::int64_t now) noexcept {
        std::int64_t next = to_c(time_from_c(now) + kTickAfterFault);
        guarded(self, [&] { next = to_c(of(self).tick(time_from_c(now))); });
        return next;
    }

    /// Delay before retrying a tick that threw. The value is a guess.
    static constexpr Nanoseconds kTickAfterFault = std::chrono::seconds(1);
};

} // namespace detail

} // namespace queen::plugin
