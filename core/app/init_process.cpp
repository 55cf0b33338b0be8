#include "app/init_process.hpp"

#include <spawn.h>
#include <sys/wait.h>
#include <unistd.h>

#include <csignal>
#include <filesystem>
#include <system_error>

namespace queen::app {

int run_as_init(char** argv) {
    sigset_t handled, original;
    sigemptyset(&handled);
    for (const int number : {SIGCHLD, SIGHUP, SIGINT, SIGQUIT, SIGTERM}) {
        sigaddset(&handled, number);
    }
    std::signal(SIGCHLD, SIG_DFL); // an inherited SIG_IGN would discard the exit status
    pthread_sigmask(SIG_BLOCK, &handled, &original);

    // A fork alone would leave the child without jemalloc's background thread.
    const std::string program = std::filesystem::read_symlink("/proc/self/exe");
    posix_spawnattr_t attributes;
    posix_spawnattr_init(&attributes);
    posix_spawnattr_setsigmask(&attributes, &original);
    posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETSIGMASK);
    pid_t broker = 0;
    const int error = posix_spawn(&broker, program.c_str(), nullptr, &attributes, argv, environ);
    posix_spawnattr_destroy(&attributes);
    if (error != 0) {
        throw std::system_error(error, std::generic_category(), "cannot start " + program);
    }
    while (true) {
        if (const int number = sigwaitinfo(&handled, nullptr); number > 0 && number != SIGCHLD) {
            kill(broker, number);
        }
        int status = 0;
        for (pid_t ended = 0; (ended = waitpid(-1, &status, WNOHANG)) > 0;) {
            if (ended == broker) {
                return WIFSIGNALED(status) ? 128 + WTERMSIG(status) : WEXITSTATUS(status);
            }
        }
    }
}

} // namespace queen::app
