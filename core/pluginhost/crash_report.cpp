#include "pluginhost/crash_report.hpp"

#include "pluginhost/plugin_call.hpp"

#include <dlfcn.h>
#include <execinfo.h>
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <filesystem>
#include <span>
#include <tuple>
#include <utility>

namespace queen::pluginhost {
namespace {

struct FatalSignal {
    int number;
    std::string_view name;
    struct sigaction previous{};
};
std::array<FatalSignal, 5> fatal_signals{{{SIGSEGV, "SIGSEGV"},
                                          {SIGBUS, "SIGBUS"},
                                          {SIGILL, "SIGILL"},
                                          {SIGFPE, "SIGFPE"},
                                          {SIGABRT, "SIGABRT"}}};
std::atomic<bool> reporting{false};

constexpr std::string_view kAdvice =
    "To start without it, remove it from `plugins` or `extra_plugins` in the configuration, and "
    "name another source wherever `candidates` selects it.\n";

/// Lets the handler run after a stack overflow. Its pages take no memory until then.
class SignalStack {
public:
    SignalStack() noexcept
        : memory_(
              ::mmap(nullptr, kBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)) {
        if (memory_ != MAP_FAILED) {
            const stack_t stack{.ss_sp = memory_, .ss_flags = 0, .ss_size = kBytes};
            ::sigaltstack(&stack, &previous_);
        }
    }
    SignalStack(const SignalStack&) = delete;
    SignalStack& operator=(const SignalStack&) = delete;
    ~SignalStack() {
        if (memory_ != MAP_FAILED) {
            ::sigaltstack(&previous_, nullptr);
            ::munmap(memory_, kBytes);
        }
    }

private:
    static constexpr std::size_t kBytes = 65'536;
    void* const memory_;
    stack_t previous_{};
};

struct LoadedLibrary {
    std::string path;
    const link_map* map;
    const LoadedLibrary* older;
};
// The signal handler reads this without a lock, so what it points to is never freed.
std::atomic<const LoadedLibrary*> newest_library{nullptr};

std::string resolved(const std::string& path) {
    std::error_code ignored;
    return std::filesystem::weakly_canonical(path, ignored);
}

// The functions down to on_fatal_signal() take no lock and allocate nothing.

const link_map* object_at(const void* address) {
    dl_find_object found{};
    return ::_dl_find_object(const_cast<void*>(address), &found) == 0 ? found.dlfo_link_map
                                                                      : nullptr;
}

/// The path of the innermost plugin library on this thread's stack; empty if there is none.
std::string_view library_on_stack() {
    std::array<void*, 64> frames{};
    const auto depth = static_cast<std::size_t>(::backtrace(frames.data(), frames.size()));
    for (const void* frame : std::span(frames).first(depth)) {
        for (const auto* library = newest_library.load(); library != nullptr;
             library = library->older) {
            if (library->map == object_at(frame)) {
                return library->path;
            }
        }
    }
    return {};
}

void write_line(int descriptor, std::initializer_list<std::string_view> parts) {
    std::array<char, 1024> line{};
    std::size_t size = 0;
    for (const std::string_view part : parts) {
        size += part.copy(line.data() + size, line.size() - size);
    }
    std::ignore = ::write(descriptor, line.data(), size);
}

void write_report(std::string_view signal) {
    if (const PluginCall* call = PluginCall::current()) {
        write_line(STDERR_FILENO,
                   {"queend: the plugin \"", call->plugin(), "\" crashed the broker with ", signal,
                    " in ", call->function(), "(). ", kAdvice});
    } else if (const std::string_view library = library_on_stack(); !library.empty()) {
        write_line(STDERR_FILENO, {"queend: a thread of the plugin library ", library,
                                   " crashed the broker with ", signal, ". ", kAdvice});
    }
}

void on_fatal_signal(int number, siginfo_t* info, void* /*context*/) {
    for (const FatalSignal& signal : fatal_signals) {
        if (signal.number == number) {
            if (info->si_code > 0 || info->si_pid == ::getpid()) { // not from another process
                write_report(signal.name);
            }
            ::sigaction(number, &signal.previous, nullptr);
        }
    }
    if (info->si_code <= 0) { // it was sent; a faulting instruction raises it again by itself
        std::ignore = ::raise(number);
    }
}

} // namespace

void prepare_thread_for_crash() noexcept {
    if (reporting.load(std::memory_order_relaxed)) {
        thread_local const SignalStack stack;
    }
}

void abort_for_hang(std::string_view plugin, std::string_view function, std::string_view time) {
    write_line(STDERR_FILENO, {"queend: the plugin \"", plugin, "\" has hung for ", time, " in ",
                               function, "(), so the broker ends. ", kAdvice});
    std::abort();
}

void note_loaded_library(const std::string& path, const void* symbol) {
    auto* library = new LoadedLibrary{resolved(path), object_at(symbol), newest_library};
    while (!newest_library.compare_exchange_weak(library->older, library)) {
    }
}

void report_plugin_crashes() {
    library_on_stack(); // the first backtrace() loads a library
    struct sigaction action{};
    action.sa_sigaction = on_fatal_signal;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    for (FatalSignal& signal : fatal_signals) {
        ::sigaction(signal.number, &action, &signal.previous);
    }
    reporting = true;
}

} // namespace queen::pluginhost
