// The parts of the ranked scheduler, each without the others.
#include <queen/plugin/fair_scheduler/turns.hpp>
#include <queen/plugin/fair_scheduler/usage.hpp>

#include <gtest/gtest.h>

namespace queen::plugin::fair_scheduler {
namespace {

using namespace std::chrono_literals;

constexpr SteadyTime kBegin{1h};

struct NoKeys final : Keys {
    std::uint32_t weight_of(std::string_view /*key*/) const override { return 1; }
    void recount(const Uuid& /*partition_id*/) override {}
};

TEST(ReadyKeys, ADelayBlocksAKeyUntilItsOldestMessageIsDue) {
    ReadyKeys keys;
    keys.configure({.delay = 5s});
    RankedEntry& entry = keys.add("a", kBegin);
    entry.backlog = {3, kBegin - 1s};
    EXPECT_FALSE(keys.attach(entry, kBegin));
    EXPECT_EQ(keys.due(kBegin + 3s), nullptr);
    ASSERT_EQ(keys.due(kBegin + 4s), &entry);
    keys.detach(entry);
    EXPECT_TRUE(keys.attach(entry, kBegin + 4s));
    EXPECT_EQ(keys.messages(), 3U);
}

TEST(Usage, AJobMayHaveEndedIfThePopAsksForMoreThanTheFreeSlots) {
    NoKeys host;
    RankedEntry::Account account;
    account.duration.observe(6);
    RankedEntry entry;
    entry.account = &account;
    Usage usage;
    usage.set_charges_time(true);
    usage.start(entry, {.kind = VerdictKind::took_acked, .frames = 5, .until = kBegin}, 6, 0,
                kBegin);

    usage.prepare({.batch = 5, .unordered = true, .keys = &host, .slots = 10});
    EXPECT_TRUE(usage.has_its_slots(account, 0.5, kBegin + 6s));
    usage.prepare({.batch = 6, .unordered = true, .keys = &host, .slots = 10});
    EXPECT_FALSE(usage.has_its_slots(account, 0.5, kBegin + 6s));
    usage.prepare({.batch = 6, .unordered = true, .keys = &host, .slots = 10});
    EXPECT_TRUE(usage.has_its_slots(account, 0.5, kBegin + 1s));
    EXPECT_DOUBLE_EQ(usage.count(entry, {.finished = 1, .duration = 8s}, kBegin + 8s), 2);

    usage.prepare({.batch = 3, .unordered = true, .keys = &host, .slots = 2}); // a batch handler
    EXPECT_FALSE(usage.has_its_slots(account, 0.5, kBegin + 1s));
}

TEST(Usage, TheSlotsOfAShareAreThoseOfAllItsKeys) {
    RankedEntry::Account account;
    account.duration.observe(6);
    RankedEntry first{.account = &account, .sequence = 1};
    RankedEntry second{.account = &account, .sequence = 2};
    Usage usage;
    usage.set_charges_time(true);
    for (RankedEntry* entry : {&first, &second}) {
        usage.start(*entry, {.kind = VerdictKind::took_acked, .frames = 2, .until = kBegin}, 6, 0,
                    kBegin);
    }
    NoKeys host;
    usage.prepare({.batch = 7, .unordered = true, .keys = &host, .slots = 10});
    EXPECT_FALSE(usage.has_its_slots(account, 0.5, kBegin));
    second.reserve(1);
    EXPECT_TRUE(usage.has_its_slots(account, 0.5, kBegin));

    usage.count(first, {.jobs = 0}, kBegin);
    EXPECT_FALSE(usage.has_its_slots(account, 0.5, kBegin));
    EXPECT_EQ(account.jobs.holders.size(), 1U);
}

TEST(Usage, AnAckThatACountHasOvertakenEndsNoNewerJobs) {
    RankedEntry::Account account;
    RankedEntry entry;
    entry.account = &account;
    Usage usage;
    usage.set_charges_time(true);
    const SteadyTime now = kBegin + 6s;
    usage.start(entry, {.kind = VerdictKind::took_acked, .frames = 10, .until = now}, 0, 0, kBegin);
    usage.start(entry, {.kind = VerdictKind::took_acked, .frames = 5, .until = now}, 0, 0, now);
    double cost = usage.count(entry, {.jobs = 5}, now);
    cost += usage.count(entry, {.finished = 10, .duration = 60s, .leased_for = 6s}, now);
    EXPECT_EQ(entry.running.count(), 5U);
    EXPECT_DOUBLE_EQ(cost, 15 * 6);
}

TEST(Turns, TheLeastServedShareIsNextAndTheOldestKeyBecomesOverdue) {
    Turns turns(30s, false);
    RankedEntry old{.name = "old", .ready = ReadyTime(kBegin)};
    RankedEntry recent{.name = "recent", .ready = ReadyTime(kBegin + 1s)};
    for (RankedEntry* entry : {&old, &recent}) {
        turns.join(*entry, {entry->name}, [] { return ShareLimits(); }, kBegin);
        turns.insert(*entry);
    }
    turns.serve(old, 0, 1);
    EXPECT_EQ(turns.shares().front([](const auto&) { return true; }), &recent);
    EXPECT_TRUE(turns.shares().is_behind(*recent.account));
    EXPECT_FALSE(turns.shares().is_behind(*old.account));
    EXPECT_EQ(turns.overdue(kBegin + 30s), nullptr);
    EXPECT_EQ(turns.overdue(kBegin + 31s), &old);
}

TEST(Preferences, AKeyIsForeignOnlyWhileAnotherWorkerPollsForIt) {
    Preferences<int> preferences;
    int key = 0;
    const auto place = preferences.insert("a", key, 0);
    preferences.polled({"b"}, kBegin);
    EXPECT_FALSE(preferences.is_foreign(place, kBegin));
    preferences.polled({"a"}, kBegin);
    EXPECT_FALSE(preferences.is_foreign(place, kBegin));
    preferences.polled({"b"}, kBegin);
    EXPECT_TRUE(preferences.is_foreign(place, kBegin));
    EXPECT_FALSE(preferences.is_foreign(place, kBegin + 1s));
    preferences.stopped("a");
    EXPECT_FALSE(preferences.is_foreign(place, kBegin));
    preferences.polled({"a"}, kBegin);
    EXPECT_FALSE(preferences.is_stopped("a"));
}

} // namespace
} // namespace queen::plugin::fair_scheduler
