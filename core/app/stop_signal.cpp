#include "app/stop_signal.hpp"

#include "base/descriptor.hpp"

#include <fcntl.h>

#include <cerrno>

namespace queen::app {
namespace {

bool has_terminal() {
    const Descriptor terminal(::open("/dev/tty", O_RDONLY | O_CLOEXEC | O_NONBLOCK));
    return terminal.get() >= 0 || errno == EMFILE || errno == ENFILE;
}

} // namespace

StopSignal::StopSignal(std::function<void()> reload) {
    sigemptyset(&signals_);
    sigaddset(&signals_, SIGINT);
    sigaddset(&signals_, SIGTERM);
    sigaddset(&signals_, SIGHUP); // Linux queues a blocked signal even if it is ignored
    struct sigaction hang_up{};
    sigaction(SIGHUP, nullptr, &hang_up);
    const bool attached = hang_up.sa_handler != SIG_IGN && has_terminal();
    pthread_sigmask(SIG_BLOCK, &signals_, nullptr);
    thread_ = std::thread([this, attached, reload = std::move(reload)] {
        int number = 0;
        while (sigwait(&signals_, &number) == 0 && number == SIGHUP &&
               (!attached || has_terminal())) {
            reload();
        }
        source_.request_stop();
        came_.set_value(number);
    });
}

StopSignal::~StopSignal() {
    // Ends the wait of a thread that is still there; one that has returned does not see it.
    pthread_kill(thread_.native_handle(), SIGTERM);
    thread_.join();
}

} // namespace queen::app
