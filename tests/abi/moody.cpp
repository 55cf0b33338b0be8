// A source for the tests of isolation. The group of a take, or the partition of a mark, names a
// fault for it to commit. Otherwise it offers what it has been passed, so that a test can read it.
#include <queen/plugin/entry.hpp>

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/resource.h>
#include <unistd.h>

#include <csignal>
#include <cstdio>
#include <filesystem>
#include <format>
#include <list>
#include <thread>

namespace {

namespace plugin = queen::plugin;

constexpr queen_option kOptions[] = {
    plugin::boolean("withholds", {.fallback = "false"}, "Declare that it withholds."),
    plugin::text("at_start", {.fallback = "none"}, "A fault of the constructor."),
    plugin::text("at_end", {.fallback = "none"}, "A fault of the destructor."),
    plugin::text("at_peek", {.fallback = "none"}, "A fault of every peek."),
};

void misbehave(std::string_view fault) {
    if (fault == "crash") {
        std::ignore = std::signal(SIGSEGV, SIG_DFL); // a sanitizer would exit instead
        std::ignore = std::raise(SIGSEGV);
    } else if (fault == "exit") {
        std::ignore = std::fputs("last words", stderr);
        ::_exit(3);
    } else if (fault == "babble") {
        std::ignore = ::write(3, "\1\0\0\0\xff", 5); // to the socket of its replies
    } else if (fault == "print") {
        for (int line = 0; line < 10'000; ++line) {
            std::puts("chatter\x1b");
        }
    } else if (fault == "nap") {
        // The sleep is the fault: a source that is slow without using the processor.
        std::this_thread::sleep_for(std::chrono::milliseconds(30));
    } else if (fault == "map") {
        constexpr std::size_t kBytes = std::size_t{512} << 20U;
        const int file = ::open("/var/tmp", O_TMPFILE | O_RDWR | O_CLOEXEC, S_IRUSR);
        std::ignore = ::ftruncate(file, kBytes);
        std::ignore = ::mmap(nullptr, kBytes, PROT_READ, MAP_PRIVATE | MAP_POPULATE, file, 0);
    } else if (fault == "leak") {
        static std::list<std::string> leaked;
        leaked.emplace_back(std::size_t{512} << 20U, 'x');
    }
    while (fault == "hang") {
        ::pause();
    }
}

class Moody final : public plugin::CandidateSource {
public:
    explicit Moody(plugin::Host& host)
        : host_(host), withholds_(host.boolean("withholds")), at_end_(host.string("at_end")),
          at_peek_(host.string("at_peek")) {
        misbehave(host.string("at_start"));
    }
    Moody(const Moody&) = delete;
    Moody& operator=(const Moody&) = delete;
    ~Moody() override {
        misbehave(at_end_);
        host_.log(plugin::LogLevel::info, "destroyed");
    }

    bool wants_backlog() const override { return true; }
    bool withholds_partitions() const override { return withholds_; }
    plugin::Readiness peek(const plugin::Scope& /*scope*/) override {
        misbehave(at_peek_);
        return {.partitions = marks_};
    }

    plugin::Selection take(const plugin::Take& take, plugin::Names& out) override {
        misbehave(take.scope.group);
        out.add(std::format("{} {} {}", take.consumer, take.labels["gpu"], take.batch), 7);
        if (take.keys != nullptr) {
            out.add_counted("gold", 8, take.keys->weight_of("gold"));
            take.keys->recount({{1}});
        }
        return {.pick = plugin::Pick::names, .cookie = nullptr, .max_messages = 3};
    }
    void settle(const plugin::Scope& /*scope*/, std::unique_ptr<plugin::Cookie> /*cookie*/,
                std::span<const plugin::Verdict> verdicts) override {
        const auto backlog = verdicts.empty() ? std::nullopt : verdicts.front().backlog;
        host_.log(plugin::LogLevel::info,
                  std::format("settled {} {}", verdicts.size(), backlog ? backlog->messages : 0));
    }
    void mark(const plugin::Queue& queue, std::string_view group, plugin::Origin /*origin*/,
              std::span<const plugin::Mark> marks) override {
        marks_ += marks.size();
        misbehave(marks.front().partition);
        if (marks.front().partition == "fork" && (helper_ = ::fork()) == 0) {
            misbehave("hang");
        }
        for (int line = 0; marks.front().partition == "log" && line < 10'000; ++line) {
            host_.log(plugin::LogLevel::warning, "chatter in the log");
        }
        if (marks.front().partition == "reseed") {
            std::jthread([&] { host_.reseed({queue, group}, 42, {}); }).join();
        }
    }
    bool reseed_page(const plugin::Scope& /*scope*/, plugin::Ticket /*ticket*/,
                     std::span<const plugin::ReseedRow> /*rows*/) override {
        return false;
    }
    void reseed_done(const plugin::Scope& /*scope*/, plugin::Ticket ticket,
                     bool complete) override {
        host_.log(plugin::LogLevel::info, std::format("done {} {}", ticket, complete));
    }
    void stats(plugin::Stats& out) override {
        const auto descriptors = std::filesystem::directory_iterator("/proc/self/fd");
        out.add("descriptors", static_cast<double>(std::distance(descriptors, {})));
        out.add("has_path", std::getenv("PATH") != nullptr ? 1 : 0);
        out.add("has_database", host_.conninfo().empty() ? 0 : 1);
        out.add("pid", ::getpid());
        out.add("helper", helper_);
        rlimit data{};
        ::getrlimit(RLIMIT_DATA, &data);
        out.add("has_data_limit", data.rlim_max != RLIM_INFINITY ? 1 : 0);
    }

private:
    plugin::Host& host_;
    const bool withholds_;
    const std::string at_end_, at_peek_;
    pid_t helper_ = 0;
    std::uint64_t marks_ = 0;
};

std::unique_ptr<plugin::CandidateSource> make(plugin::Host& host) {
    return std::make_unique<Moody>(host);
}

} // namespace

QUEEN_PLUGIN("test.moody", "1.0.0", kOptions, QUEEN_CANDIDATES, plugin::candidates<make>)
