#include "pluginhost/crash_report.hpp"

#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <atomic>
#include <csignal>
#include <tuple>
#include <utility>

namespace queen::pluginhost {
namespace {

struct FatalSignal {
    int number;
    std::string_view name;
    struct sigaction previous {};
};
std::array<FatalSignal, 5> fatal_signals{{{SIGSEGV, "SIGSEGV"},
                                          {SIGBUS, "SIGBUS"},
                                          {SIGILL, "SIGILL"},
                                          {SIGFPE, "SIGFPE"},
                                          {SIGABRT, "SIGABRT"}}};
std::atomic<bool> reporting{false};
thread_local const PluginCall* current_call = nullptr;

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

/// Takes no lock and allocates nothing, because it runs in a signal handler.
void write_report(const PluginCall& call, std::string_view signal) {
    std::array<char, 1024> line{};
    std::size_t size = 0;
    for (const std::string_view part : std::initializer_list<std::string_view>{
             "queend: the plugin \"", call.plugin, "\" crashed the broker with ", signal, " in ",
             call.function,
             "(). To start without it, remove it from `plugins` or `extra_plugins` in the "
             "configuration, and name another source wherever `candidates` selects it.\n"}) {
        size += part.copy(line.data() + size, line.size() - size);
    }
    std::ignore = ::write(STDERR_FILENO, line.data(), size);
}

void on_fatal_signal(int number, siginfo_t* info, void* /*context*/) {
    for (const FatalSignal& signal : fatal_signals) {
        if (signal.number == number) {
            if (current_call != nullptr) {
                write_report(*current_call, signal.name);
            }
            ::sigaction(number, &signal.previous, nullptr);
        }
    }
    if (info->si_code <= 0) { // it was sent; a faulting instruction raises it again by itself
        std::ignore = ::raise(number);
    }
}

} // namespace

PluginCall::PluginCall(std::string_view plugin_name, std::string_view function_name) noexcept
    : plugin(plugin_name), function(function_name), outer_(std::exchange(current_call, this)) {
    if (reporting.load(std::memory_order_relaxed)) {
        thread_local const SignalStack stack;
    }
}

PluginCall::~PluginCall() {
    current_call = outer_;
}

void report_plugin_crashes() {
    struct sigaction action {};
    action.sa_sigaction = on_fatal_signal;
    action.sa_flags = SA_SIGINFO | SA_ONSTACK;
    for (FatalSignal& signal : fatal_signals) {
        ::sigaction(signal.number, &action, &signal.previous);
    }
    reporting = true;
}

} // namespace queen::pluginhost
