#include "pluginhost/isolation/process.hpp"

#include "base/text/formatted.hpp"
#include "pluginhost/isolation/wire.hpp"

#include <fcntl.h>
#include <spawn.h>
#include <sys/mman.h>
#include <sys/socket.h>
#include <sys/wait.h>

#include <csignal>
#include <fstream>
#include <system_error>

namespace queen::pluginhost::isolation {
namespace {

int checked(int result, const char* call) {
    if (result < 0) {
        throw std::system_error(errno, std::generic_category(), call);
    }
    return result;
}

/// The broker's end, and the child's.
std::pair<Descriptor, Descriptor> socket_pair() {
    std::array<int, 2> ends{};
    checked(::socketpair(AF_UNIX, SOCK_STREAM | SOCK_CLOEXEC, 0, ends.data()), "socketpair");
    return {Descriptor(ends[0]), Descriptor(ends[1])};
}

/// It cannot shrink, which would crash the process that reads it.
Descriptor memory_for_record() {
    Descriptor memory(
        checked(::memfd_create("queen-call", MFD_CLOEXEC | MFD_ALLOW_SEALING), "memfd_create"));
    checked(::ftruncate(memory.get(), sizeof(CallRecord)), "ftruncate");
    checked(::fcntl(memory.get(), F_ADD_SEALS, F_SEAL_SHRINK), "fcntl");
    return memory;
}

std::vector<char*> inherited_variables() {
    std::vector<char*> variables;
    for (char** entry = environ; *entry != nullptr; ++entry) {
        const std::string_view text(*entry);
        const std::string_view name = text.substr(0, text.find('='));
        if (name == "LD_LIBRARY_PATH" || name.ends_with("SAN_OPTIONS")) {
            variables.push_back(*entry);
        }
    }
    variables.push_back(nullptr);
    return variables;
}

/// The child leads a new process group, and inherits no blocked or ignored signal.
void init_attributes(posix_spawnattr_t& attributes) {
    ::posix_spawnattr_init(&attributes);
    sigset_t signals;
    ::sigemptyset(&signals);
    ::posix_spawnattr_setsigmask(&attributes, &signals);
    ::sigfillset(&signals);
    ::posix_spawnattr_setsigdefault(&attributes, &signals);
    ::posix_spawnattr_setflags(&attributes, POSIX_SPAWN_SETPGROUP | POSIX_SPAWN_SETSIGMASK |
                                                POSIX_SPAWN_SETSIGDEF);
}

/// @param descriptors become those of the child from 1 on
pid_t spawn_child(std::string name, std::initializer_list<int> descriptors) {
    std::vector<Descriptor> copies; // above all targets, so that no dup2 overwrites a source
    for (const int each : descriptors) {
        copies.emplace_back(
            checked(::fcntl(each, F_DUPFD_CLOEXEC, kLibraryDescriptor + 1), "fcntl"));
    }
    posix_spawn_file_actions_t files;
    ::posix_spawn_file_actions_init(&files);
    ::posix_spawn_file_actions_addopen(&files, STDIN_FILENO, "/dev/null", O_RDONLY, 0);
    int target = STDOUT_FILENO;
    for (const Descriptor& each : copies) {
        ::posix_spawn_file_actions_adddup2(&files, each.get(), target++);
    }
    ::posix_spawn_file_actions_addclosefrom_np(&files, target);
    posix_spawnattr_t attributes;
    init_attributes(attributes);

    std::string program = "queen-plugin";
    std::string flag(kChildFlag);
    const std::array<char*, 4> arguments{program.data(), flag.data(), name.data(), nullptr};
    pid_t pid = 0;
    // That path still leads to the running executable after an upgrade has replaced its file.
    const int error = ::posix_spawn(&pid, "/proc/self/exe", &files, &attributes, arguments.data(),
                                    inherited_variables().data());
    ::posix_spawn_file_actions_destroy(&files);
    ::posix_spawnattr_destroy(&attributes);
    if (error != 0) {
        throw std::system_error(error, std::generic_category(), "posix_spawn");
    }
    return pid;
}

} // namespace

std::uint64_t status_bytes(pid_t process, std::string_view field) {
    std::ifstream status(formatted("/proc/{}/status", process));
    for (std::string name, value; std::getline(status, name, ':') && std::getline(status, value);) {
        if (name == field) {
            return std::stoull(value) * 1024;
        }
    }
    return 0;
}

void Unmap::operator()(CallRecord* record) const noexcept {
    ::munmap(record, sizeof *record);
}

std::unique_ptr<CallRecord, Unmap> map_call_record(int descriptor) {
    const int flags = descriptor < 0 ? MAP_SHARED | MAP_ANONYMOUS : MAP_SHARED;
    void* memory =
        ::mmap(nullptr, sizeof(CallRecord), PROT_READ | PROT_WRITE, flags, descriptor, 0);
    checked(memory == MAP_FAILED ? -1 : 0, "mmap");
    return std::unique_ptr<CallRecord, Unmap>(static_cast<CallRecord*>(memory));
}

Process::Process(const std::string& name, int library) {
    Descriptor calls;
    Descriptor events;
    std::tie(calls_, calls) = socket_pair();
    std::tie(events_, events) = socket_pair();
    std::array<int, 2> ends{};
    checked(::pipe2(ends.data(), O_CLOEXEC), "pipe2");
    output_.reset(ends[0]);
    output_writer_.reset(ends[1]);
    checked(::fcntl(output_.get(), F_SETFL, O_NONBLOCK), "fcntl");
    const Descriptor memory = memory_for_record();
    record_ = map_call_record(memory.get());
    pid_ = spawn_child(name, {ends[1], ends[1], calls.get(), events.get(), memory.get(), library});
}

Process::~Process() {
    if (pid_ != 0) {
        end();
    }
}

std::uint64_t Process::resident_bytes() const {
    return status_bytes(pid_, "RssAnon") + status_bytes(pid_, "RssShmem");
}

bool Process::has_ended() const {
    siginfo_t info{};
    return ::waitid(P_PID, static_cast<id_t>(pid_), &info, WEXITED | WNOHANG | WNOWAIT) != 0 ||
           info.si_pid != 0;
}

std::string Process::end() {
    ::kill(pid_, SIGKILL); // a process that is already ending keeps its status
    ::kill(-pid_, SIGKILL);
    int status = 0;
    while (::waitpid(pid_, &status, 0) < 0 && errno == EINTR) {
    }
    pid_ = 0;
    if (!WIFSIGNALED(status)) {
        return "exited with status " + std::to_string(WEXITSTATUS(status));
    }
    const int signal = WTERMSIG(status);
    const char* name = ::sigabbrev_np(signal);
    return (signal == SIGKILL ? "was killed by " : "crashed with ") +
           (name != nullptr ? std::string("SIG") + name : "signal " + std::to_string(signal));
}

} // namespace queen::pluginhost::isolation
