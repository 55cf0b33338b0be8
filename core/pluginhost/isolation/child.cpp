#include "pluginhost/isolation/child.hpp"

#include "pluginhost/isolation/child_calls.hpp"
#include "pluginhost/isolation/process.hpp"

#include <fcntl.h>
#include <poll.h>
#include <sys/eventfd.h>
#include <sys/prctl.h>
#include <sys/resource.h>

#include <csignal>
#include <cstdio>
#include <fstream>

namespace queen::pluginhost::isolation {
namespace {

bool enabled = false;

void prepare_process() {
    ::prctl(PR_SET_PDEATHSIG, SIGKILL);
    ::prctl(PR_SET_NAME, "queen-plugin");
    // A service manager signals every process, but the broker ends its children itself. Unlike
    // SIG_IGN, an empty handler does not pass to the programs that a plugin starts.
    for (const int number : {SIGINT, SIGTERM, SIGHUP, SIGPIPE}) {
        std::ignore = std::signal(number, [](int) {});
    }
    std::ofstream("/proc/self/oom_score_adj") << 1000; // the kernel kills it before the broker
    std::ignore = std::setvbuf(stdout, nullptr, _IOLBF, 0);
    record_calls_in(*map_call_record(kRecordDescriptor).release());
    ::close(kRecordDescriptor);
    for (const int descriptor : {kCallsDescriptor, kEventsDescriptor, kLibraryDescriptor}) {
        ::fcntl(descriptor, F_SETFD, FD_CLOEXEC);
    }
}

/// The supervisor's check is too slow for a fast leak, for which the kernel may kill the broker's
/// whole container. This limit also counts memory that is only reserved, so it is twice as high.
void limit_allocations(std::uint64_t memory_bytes) {
    const rlim_t bytes = status_bytes(::getpid(), "VmData") + 2 * memory_bytes;
    const rlimit limit{bytes, bytes};
    ::setrlimit(RLIMIT_DATA, &limit); // it fails only if the present limit is lower
}

/// Waits for calls until `due`. Returns false if the broker has closed the socket.
bool await_calls(Inbox& calls, const ChildHost& host, SteadyTime due) {
    std::array<pollfd, 2> sources{{{kCallsDescriptor, POLLIN, 0}, {host.alarm(), POLLIN, 0}}};
    int timeout = -1;
    if (due != SteadyTime::max()) {
        const auto left =
            std::chrono::ceil<std::chrono::milliseconds>(due - SystemClock::instance().now());
        timeout = static_cast<int>(std::clamp<std::int64_t>(left.count(), 0, INT32_MAX));
    }
    ::poll(sources.data(), sources.size(), timeout);
    if (sources[1].revents != 0) {
        eventfd_t count = 0;
        ::eventfd_read(host.alarm(), &count);
    }
    return sources[0].revents == 0 || calls.receive(kCallsDescriptor);
}

std::expected<std::shared_ptr<CandidateInstance>, std::string>
create_instance(Reader& greeting, std::shared_ptr<const Library> library, ChildHost& host) {
    auto [name, place, options, limits] =
        greeting.all<std::string, settings::Place, std::vector<std::pair<std::string, OptionValue>>,
                     GuardLimits>();
    return CandidateInstance::create({std::move(name), std::move(place), std::move(library),
                                      OptionValues(options.begin(), options.end()), limits,
                                      host.services()});
}

void serve_source(ChildCalls& served, Inbox& calls, ChildHost& host) {
    plugin::CandidateSource& source = served.source();
    reply(std::string_view(), source.wants_backlog(), source.withholds_partitions());
    for (bool is_open = true; is_open;) {
        while (auto call = calls.next()) {
            served.serve(*call);
        }
        const SteadyTime due = source.tick(SystemClock::instance().now());
        host.flush();
        is_open = await_calls(calls, host, due);
    }
}

void run_as_child() {
    prepare_process();
    ChildHost host;
    Inbox calls;
    std::optional<Reader> greeting;
    while (!greeting) {
        if (!await_calls(calls, host, SteadyTime::max())) {
            return;
        }
        greeting = calls.next();
    }
    const auto [kind, path, memory_bytes] = greeting->all<Kind, std::string, std::uint64_t>();
    limit_allocations(memory_bytes);
    const auto library = Library::load(Descriptor(kLibraryDescriptor), path);
    if (!library) {
        reply(library.error().message);
    } else if (kind == Kind::describe) {
        reply(std::string_view(), (*library)->options());
        while (await_calls(calls, host, SteadyTime::max())) { // an earlier end would be a death
        }
    } else if (const auto instance = create_instance(*greeting, *library, host)) {
        ChildCalls served(*instance, host);
        serve_source(served, calls, host);
    } else {
        reply(instance.error());
    }
}

} // namespace

void enable(int argc, char** argv) {
    if (argc > 1 && argv[1] == kChildFlag) {
        run_as_child();
        std::ignore = std::fflush(nullptr);
        std::_Exit(EXIT_SUCCESS); // the plugin's threads may still use its static objects
    }
    // If the signal is ignored, as a launcher may leave it, the kernel discards a child's status.
    std::ignore = std::signal(SIGCHLD, SIG_DFL);
    enabled = true;
}

bool is_enabled() noexcept {
    return enabled;
}

} // namespace queen::pluginhost::isolation
