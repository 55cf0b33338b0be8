// A source in a child process gets the same calls, and its faults end nothing else.
#include "abi/host_fixture.hpp"
#include "harness/eventually.hpp"
#include "model/key_weights.hpp"
#include "pluginhost/isolation/child.hpp"

#include <fcntl.h>
#include <gmock/gmock.h>

#include <csignal>
#include <filesystem>

namespace queen::pluginhost {
namespace {

using namespace std::chrono_literals;
using plugin::Pick;
using test::eventually;
using testing::ElementsAre;
using testing::HasSubstr;
using State = SourceHealth::State;

struct Offers final : plugin::Names, plugin::Keys {
    bool add(std::string_view partition, std::uint64_t token) override {
        return add_counted(partition, token, 0);
    }
    bool add_counted(std::string_view partition, std::uint64_t token,
                     std::uint32_t count) override {
        all.push_back(std::format("{}|{}|{}", partition, token, count));
        return true;
    }
    std::span<const queen_weight> weights() const override { return table.table(); }
    void recount(const Uuid& partition_id) override { recounts.push_back(partition_id); }

    KeyWeights table{{{true, true, "go", 5}}};
    std::vector<std::string> all;
    std::vector<Uuid> recounts;
};

class Isolation : public HostTest {
protected:
    Isolation() {
        config_.limits = {.budget = 1h, .wait_budget = 1h};
        config_.isolation.reply_timeout = 60s;
        config_.isolation.ticks_until_killed = 600;
        config_.isolation.first_pause = 10ms;
    }

    static settings::PluginSettings moody(const std::string& option = "withholds",
                                          const std::string& value = "false") {
        settings::PluginSettings plugin = named("moody", fixture_path("moody"));
        plugin.options.push_back({option, {value}});
        return plugin;
    }
    void start(const settings::PluginSettings& plugin = moody()) {
        ASSERT_EQ(host().load({plugin}), settings::Problems{});
        source_ = host().sources().front().source;
        health_ = host().sources().front().health;
    }
    Pick take(std::string_view fault = "") {
        Offers offers;
        auto selection = source_->take({.scope = {kOrders, fault}}, offers);
        source_->settle(kScope, std::move(selection.cookie), {});
        return selection.pick;
    }
    void mark(std::string_view partition) {
        const plugin::Mark one{partition, {}};
        source_->mark(kOrders, "", plugin::Origin::push, {&one, 1});
    }
    /// Waits for a death and a restart, and returns the cause.
    std::string death(std::uint64_t count = 1) {
        EXPECT_TRUE(eventually(
            [&] { return health_->deaths() == count && health_->state() == State::running; }));
        return health_->last_failure().value_or(SourceHealth::Failure{}).text;
    }
    bool logs(const std::string& text) {
        return eventually([&] { return logged(text) > 0; });
    }
    pid_t child() { return static_cast<pid_t>(figures(*source_).at("pid")); }

    std::shared_ptr<plugin::CandidateSource> source_;
    std::shared_ptr<SourceHealth> health_;
};

TEST_F(Isolation, OnlyOurOwnSourcesRunInsideByDefault) {
    const auto is_isolated = [](const std::string& path, std::optional<bool> isolate = {}) {
        return Library::open(path, this_build(), isolate).value()->is_isolated();
    };
    for (const std::string name : {"hotlist", "sqlscan", "ranked", "fairshare", "limits", "sticky",
                                   "timers", "mesh", "script"}) {
        EXPECT_EQ(is_isolated(build_path("plugins/" + name + ".so")), name == "script") << name;
    }
    EXPECT_TRUE(is_isolated(build_path("plugins/hotlist.so"), true));
    EXPECT_FALSE(is_isolated(fixture_path("moody"), false));
    EXPECT_TRUE(is_isolated(fixture_path("good")));
    EXPECT_EQ(std::getenv("QUEEN_FIXTURE_RAN"), nullptr) << "this process has loaded it";
    EXPECT_THAT(inspect(fixture_path("mesh_good"), true).verdict, HasSubstr("cannot be isolated"));
}

TEST_F(Isolation, ATakeAndItsVerdictsCrossWhole) {
    start();
    Offers offers;
    auto selection = source_->take({.scope = kScope,
                                    .consumer = "ada",
                                    .batch = 9,
                                    .labels = {"gpu=yes"},
                                    .keys = &offers,
                                    .weights_version = offers.table.version()},
                                   offers);
    EXPECT_THAT(offers.all, ElementsAre("ada yes 9|7|0", "gold|8|5"));
    EXPECT_THAT(offers.recounts, ElementsAre(Uuid{{1}}));
    EXPECT_EQ(selection.max_messages, 3U);
    const plugin::Verdict verdict{.partition = "gold", .backlog = plugin::Backlog{12}};
    source_->settle(kScope, std::move(selection.cookie), {&verdict, 1});
    EXPECT_TRUE(logs("settled 1 12"));
}

TEST_F(Isolation, APeekSeesEveryEarlierMark) {
    start();
    constexpr std::uint64_t kMarks = 50'000; // more than a socket holds
    for (std::uint64_t n = 0; n < kMarks; ++n) {
        mark("p");
    }
    EXPECT_EQ(source_->peek(kScope).partitions, kMarks);
}

TEST_F(Isolation, AScanKeepsItsTicketAndEndsWhenTheSourceHasEnough) {
    start();
    mark("reseed");
    plugin::Ticket scan = 0;
    ASSERT_TRUE(eventually([&] {
        const std::lock_guard lock(mutex_);
        return !reseeds_.empty() && (scan = reseeds_.front().ticket) != 0;
    }));
    EXPECT_TRUE(eventually([&] { return !source_->reseed_page(kScope, scan, {}); }));
    source_->reseed_done(kScope, scan, true);
    EXPECT_TRUE(logs("done 42 false"));
}

TEST_F(Isolation, TheChildGetsNoVariableSecretOrDescriptor) {
    conninfo_ = "password=secret";
    start();
    const auto before = figures(*source_);
    EXPECT_EQ(before.at("has_path") + before.at("has_database"), 0);
    const Descriptor inheritable(::fcntl(STDERR_FILENO, F_DUPFD, 100));
    take("crash");
    death();
    EXPECT_EQ(figures(*source_).at("descriptors"), before.at("descriptors"));
}

TEST_F(Isolation, EachDeathIsNamedAndFollowedByARestart) {
    config_.isolation.memory_bytes = std::uint64_t{400} << 20U;
    start();
    EXPECT_EQ(take("crash"), Pick::scan);
    EXPECT_EQ(death(1), "crashed with SIGSEGV in take()");
    mark("exit");
    EXPECT_EQ(death(2), "exited with status 3 in mark()");
    EXPECT_TRUE(logs("last words"));
    EXPECT_EQ(take("babble"), Pick::scan);
    EXPECT_THAT(death(3), HasSubstr("sent an invalid message"));
    mark("leak");
    EXPECT_THAT(death(4), HasSubstr("used over 400 MiB of memory"));
    EXPECT_TRUE(logs("the source exited with status 3 in mark(); it restarts in 20ms"));
    EXPECT_EQ(take(), Pick::names);
    EXPECT_EQ(faults("moody")[Fault::died], 4U);
}

TEST_F(Isolation, AMappedFileIsNotCountedAsMemoryAndAllocationsHaveALimit) {
    config_.isolation.memory_bytes = std::uint64_t{400} << 20U;
    start();
    mark("map");
    EXPECT_EQ(figures(*source_).at("has_data_limit"), 1);
    health_->set_late(); // the tick that ends this also checks the memory
    ASSERT_TRUE(eventually([&] { return health_->state() != State::late; }));
    mark("exit");
    EXPECT_EQ(death(), "exited with status 3 in mark()");
}

TEST_F(Isolation, ACrashIsNamedAlthoughTheLauncherHasIgnoredSigchld) {
    std::ignore = std::signal(SIGCHLD, SIG_IGN);
    isolation::enable(0, nullptr);
    start();
    mark("crash");
    EXPECT_EQ(death(), "crashed with SIGSEGV in mark()");
}

TEST_F(Isolation, AHungSourceIsLateAndThenKilled) {
    config_.isolation.reply_timeout = 1ms;
    config_.isolation.ticks_until_killed = 30;
    start();
    mark("hang");
    EXPECT_EQ(take(), Pick::scan);
    EXPECT_TRUE(logs("the source was late for 1s in mark()"));
    EXPECT_EQ(death(), "was killed because it hung for 3s in mark()");
}

TEST_F(Isolation, ManyShortDelaysAddUp) {
    config_.isolation.reply_timeout = 10ms;
    start();
    std::map<std::string, double> known;
    ASSERT_TRUE(eventually([&] { return (known = figures(*source_)).contains("pid"); }));
    const auto pid = static_cast<pid_t>(known.at("pid"));
    EXPECT_TRUE(eventually([&] {
        ::kill(pid, SIGSTOP);
        take();
        ::kill(pid, SIGCONT);
        return health_->recent_failure().has_value();
    }));
    EXPECT_THAT(health_->last_failure().value_or(SourceHealth::Failure{}).text,
                HasSubstr("was late for 1s"));
}

TEST_F(Isolation, TheProcessesThatASourceHasStartedEndWithIt) {
    start();
    mark("fork");
    const auto helper = static_cast<pid_t>(figures(*source_).at("helper"));
    const std::string program = std::format("/proc/{}/exe", helper); // a zombie has none
    ASSERT_TRUE(std::filesystem::exists(program));
    mark("crash");
    EXPECT_EQ(death(), "crashed with SIGSEGV in mark()");
    std::error_code error;
    EXPECT_TRUE(eventually([&] { return !std::filesystem::exists(program, error); }));
}

TEST_F(Isolation, ACrashOfTheDestructorIsLogged) {
    start(moody("at_end", "crash"));
    source_.reset();
    host().unload("moody");
    EXPECT_EQ(logged("while it was being unloaded, the source crashed with SIGSEGV in destroy()"),
              1U);
}

TEST_F(Isolation, ASourceThatReadsNoCallsIsKilledBeforeTheyFillTheMemory) {
    config_.isolation.queued_bytes = 100'000;
    start();
    mark("hang");
    EXPECT_TRUE(eventually([&] {
        for (int n = 0; n < 1'000 && health_->deaths() == 0; ++n) {
            mark("p");
        }
        return health_->deaths() > 0;
    }));
    EXPECT_THAT(death(), HasSubstr("fell too far behind"));
}

TEST_F(Isolation, ALateSourceWithholdsEverythingAndItsTakeIsSettledLater) {
    config_.isolation.reply_timeout = 2s;
    start(moody("withholds", "true"));
    const pid_t pid = child();
    ::kill(pid, SIGSTOP);
    EXPECT_EQ(take(), Pick::none);
    EXPECT_EQ(health_->state(), State::late);
    EXPECT_EQ(source_->peek(kScope).state, plugin::ReadyState::nothing);
    EXPECT_EQ(source_->withheld_until(kScope, "p"), clock_.now());
    ::kill(pid, SIGCONT);
    EXPECT_TRUE(logs("settled 0 0"));
    EXPECT_TRUE(eventually([&] { return take() == Pick::names; }));
    EXPECT_EQ(health_->deaths(), 0U);
}

TEST_F(Isolation, ADeadSourceWithholdsOnlyForAWhile) {
    config_.isolation.first_pause = 1h;
    for (const auto& [time, pick] : {std::pair(1h, Pick::none), std::pair(0h, Pick::scan)}) {
        config_.isolation.withholding = time;
        host_.reset();
        start(moody("withholds", "true"));
        take("crash");
        ASSERT_TRUE(eventually([&] { return health_->deaths() == 1; }));
        EXPECT_EQ(take(), pick);
    }
}

TEST_F(Isolation, ARestartUsesTheLibraryThatWasLoaded) {
    settings::PluginSettings plugin = moody();
    const std::string copy = testing::TempDir() + std::to_string(::getpid()) + "-moody.so";
    std::filesystem::copy_file(std::exchange(plugin.path, copy), copy);
    start(plugin);
    std::filesystem::resize_file(copy, 10);
    std::filesystem::remove(copy);
    take("crash");
    death();
    EXPECT_EQ(take(), Pick::names);
}

TEST_F(Isolation, AFaultAtTheStartRejectsThePlugin) {
    EXPECT_THAT(host().load({moody("at_start", "crash")}),
                ElementsAre("queen.yaml:3:5: plugin 'moody': crashed with SIGSEGV in create()"));
    EXPECT_THAT(host().load({named("odd", fixture_path("bad_create"))}),
                ElementsAre(HasSubstr("plugin 'odd': depth: must be even")));
    EXPECT_THAT(inspect(fixture_path("bad_null_take")).verdict, HasSubstr("table without take"));
}

TEST_F(Isolation, OutputIsLoggedSafelyAndUpToALimit) {
    start();
    take("print");
    EXPECT_TRUE(logs("the source prints too much, so some of its lines are dropped"));
    EXPECT_THAT(logged("chatter "), testing::AllOf(testing::Ge(300U), testing::Lt(10'000U)));
}

TEST_F(Isolation, TheLogOfTheHostHasTheSameLimit) {
    start();
    mark("log");
    take();
    EXPECT_TRUE(logs("the source prints too much, so some of its lines are dropped"));
    EXPECT_THAT(logged("chatter in the log"),
                testing::AllOf(testing::Ge(300U), testing::Lt(10'000U)));
}

TEST_F(Isolation, AnUnloadedSourceIsDestroyedAndItsProcessEnds) {
    start();
    const pid_t pid = child();
    source_.reset();
    host().unload("moody");
    EXPECT_EQ(logged("destroyed"), 1U);
    EXPECT_EQ(logged("while it was being unloaded, the source exited with status 0"), 0U);
    EXPECT_NE(::kill(pid, 0), 0);
}

} // namespace
} // namespace queen::pluginhost

int main(int argc, char** argv) {
    queen::pluginhost::isolation::enable(argc, argv);
    testing::InitGoogleMock(&argc, argv);
    return RUN_ALL_TESTS();
}
