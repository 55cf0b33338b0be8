#include "app/memory_budget.hpp"
#include "base/resource_limits.hpp"
#include "harness/temp_directory.hpp"

#include <gmock/gmock.h>
#include <sched.h>

#include <filesystem>
#include <fstream>
#include <thread>

namespace queen::app {
namespace {

constexpr std::int64_t kMiB = 1 << 20;

/// A /proc/self and cgroup file systems in a temporary directory.
class ContainerLimits : public testing::Test {
protected:
    void write(const std::string& name, const std::string& text) const {
        const std::filesystem::path path = temp_.path() + "/" + name;
        std::filesystem::create_directories(path.parent_path());
        std::ofstream(path, std::ios::app) << text << "\n";
    }
    void mount(const std::string& root, const std::string& name, const std::string& type) const {
        write("mountinfo",
              "3 2 0:1 " + root + " " + temp_.path() + "/" + name + " rw shared:9 - " + type);
    }
    std::int64_t memory() const { return static_cast<std::int64_t>(usable_memory(temp_.path())); }
    unsigned cores() const { return usable_cores(temp_.path()); }

private:
    test::TempDirectory temp_;
};

TEST_F(ContainerLimits, TheLowestLimitOfNestedV2GroupsApplies) {
    const auto machine_memory = memory();
    const auto machine_cores = cores();
    write("cgroup", "0::/pods/pod:1/app");
    mount("/", "v2", "cgroup2 cgroup2 rw");
    write("v2/pods/pod:1/app/memory.max", "max");
    write("v2/pods/pod:1/app/cpu.max", "max 100000");
    write("v2/pods/other/memory.max", "4096");
    EXPECT_EQ(memory(), machine_memory);
    EXPECT_EQ(cores(), machine_cores);

    write("v2/pods/memory.max", std::to_string(700 * kMiB));
    write("v2/pods/pod:1/memory.max", std::to_string(512 * kMiB));
    write("v2/pods/pod:1/cpu.max", "50000 100000");
    EXPECT_EQ(memory(), 512 * kMiB);
    EXPECT_EQ(cores(), 1u);
}

TEST_F(ContainerLimits, V1IsReadWhereOnlyTheContainersGroupIsMounted) {
    write("cgroup", "5:cpuset:/x\n4:memory:/docker/a/job\n3:cpu,cpuacct:/docker/a\n0::/");
    mount("/docker/a", "memory", "cgroup cgroup rw,memory");
    mount("/docker/a", "cpu", "cgroup cgroup rw,cpu,cpuacct");
    write("memory/memory.limit_in_bytes", "9223372036854771712");
    write("memory/job/memory.limit_in_bytes", std::to_string(512 * kMiB));
    write("cpu/cpu.cfs_quota_us", "100000");
    write("cpu/cpu.cfs_period_us", "100000");
    EXPECT_EQ(memory(), 512 * kMiB);
    EXPECT_EQ(cores(), 1u);

    write("memory/memory.stat", "cache 1\nhierarchical_memory_limit " + std::to_string(256 * kMiB));
    EXPECT_EQ(memory(), 256 * kMiB);
}

TEST_F(ContainerLimits, OnlyTheCpusOfTheAffinityMaskCount) {
    std::jthread([this] {
        cpu_set_t one{};
        CPU_SET(static_cast<std::size_t>(sched_getcpu()), &one);
        ASSERT_EQ(sched_setaffinity(0, sizeof one, &one), 0);
        EXPECT_EQ(cores(), 1u);
    }).join();
}

TEST(MemoryBudget, LowersOnlyTheDefaultsThatDoNotFit) {
    auto loaded =
        settings::load_text("q.yaml", "{data: /q, ack: {registry_size: 64MiB}}", {}, {}).value();
    EXPECT_THAT(fit_defaults_to_memory(loaded, 8192 * kMiB), testing::IsEmpty());
    EXPECT_THAT(fit_defaults_to_memory(loaded, 256 * kMiB),
                testing::Contains("dedup.cache_size defaults to 32MiB with 256 MiB of memory"));
    EXPECT_EQ(loaded.settings.dedup.cache_bytes, 32 * kMiB);
    EXPECT_EQ(loaded.settings.ack.registry_bytes, 64 * kMiB);
    EXPECT_EQ(loaded.settings.limits.responses_in_flight_bytes, 16 * kMiB);
    EXPECT_EQ(loaded.settings.limits.bodies_in_flight_bytes, loaded.settings.limits.body_bytes);
}

} // namespace
} // namespace queen::app
