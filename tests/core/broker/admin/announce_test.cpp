// The order in which sources, waiting pops and peers learn of a change.
#include "broker/claims/consumer_batches.hpp"
#include "broker/groups/cursor_changes.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/pop/pop.hpp"
#include "model/names.hpp"
#include "support/idle_source.hpp"
#include "support/manual_database.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"
#include "support/recording_mesh.hpp"
#include "support/recording_source.hpp"

#include <gmock/gmock.h>

namespace queen::broker {
namespace {

using testing::Each;
using testing::ElementsAre;
using Log = std::vector<std::string>;

struct LoggingSource final : test::IdleSource {
    explicit LoggingSource(Log& target) : log(target) {}
    void mark(const plugin::Queue&, std::string_view, plugin::Origin,
              std::span<const plugin::Mark> marks) override {
        for (const auto& marked : marks) {
            log.push_back("mark " + std::string(marked.partition));
        }
    }
    void forget(std::string_view, std::string_view queue, std::string_view) override {
        log.push_back("forget " + std::string(queue));
    }
    Log& log;
};

struct LoggingWaiter final : Waiter {
    explicit LoggingWaiter(Log& target) : log(target) {}
    void resume() override { log.emplace_back("wake"); }
    Log& log;
};

/// One pop of group "g" waits on queue "q".
class Announcements : public testing::Test {
protected:
    Announcements() {
        mesh_->told = [this](const std::string& line) { log_.push_back("tell " + line); };
        second_->listening = false;
        parking_.ticket(*place_);
        EXPECT_TRUE(
            parking_.park(*place_, std::make_shared<LoggingWaiter>(log_), SteadyTime::max()));
    }
    void arrive(plugin::Origin origin) {
        const std::vector<Arrival> arrivals{{"p", {}, 1}, {"r", {}, 1}};
        announcer_.arrived(tenant_, "q", origin, arrivals);
    }

    const std::string tenant_{kDefaultTenant};
    Log log_;
    test::ManualClock clock_;
    test::ManualTicker ticker_{clock_};
    test::ManualWorkers workers_;
    test::ManualDatabase database_;
    std::shared_ptr<test::RecordingMesh> mesh_ = std::make_shared<test::RecordingMesh>();
    std::shared_ptr<test::RecordingMesh> second_ = std::make_shared<test::RecordingMesh>();
    Meshes meshes_{{{"mesh", mesh_}, {"second", second_}}};
    Sources sources_{{{"ring", std::make_shared<LoggingSource>(log_)}}, "ring"};
    Parking parking_{ticker_, clock_, {}};
    Announcer announcer_{sources_, parking_, &meshes_};
    SegmentCache segment_cache_{clock_, 1 << 20};
    ConsumerBatches batches_{database_, segment_cache_, workers_, clock_};
    Pop pop_{{database_, batches_, sources_, announcer_, parking_, workers_, ticker_, clock_}, {}};
    std::unique_ptr<Parking::Place> place_ = parking_.enter(
        {.gate = queue_key(tenant_, "q"), .group = "g", .partition = {}, .labels = {}});
};

TEST_F(Announcements, MessagesAreMarkedThenWakeAPopThenReachThePeers) {
    arrive(plugin::Origin::push);
    EXPECT_THAT(log_,
                ElementsAre("mark p", "mark r", "wake", "tell stored q p", "tell stored q r"));
    EXPECT_THAT(mesh_->tenants, Each(tenant_));
    EXPECT_EQ(mesh_->calls, 1);
    arrive(plugin::Origin::transaction);
    arrive(plugin::Origin::timer);
    EXPECT_EQ(meshes_.published().value(plugin::HintKind::stored), 6U);
}

TEST_F(Announcements, ThoseOfAPeerAreNotPassedOn) {
    arrive(plugin::Origin::peer);
    apply_cursor_change(pop_, announcer_, {tenant_, "q", "g"});
    EXPECT_THAT(log_, ElementsAre("mark p", "mark r", "wake", "forget q"));
}

TEST_F(Announcements, AMeshWithoutListenersIsNotCalled) {
    mesh_->listening = false;
    arrive(plugin::Origin::push);
    second_->listening = true;
    announcer_.tell_peers({.kind = plugin::HintKind::deleted});
    EXPECT_EQ(mesh_->calls, 0);
    EXPECT_EQ(second_->calls, 1);
}

TEST_F(Announcements, ASeekOfAQueueResetsTheSources) {
    announce_cursor_change(pop_, announcer_, {tenant_, "q", "g"});
    EXPECT_THAT(log_, ElementsAre("forget q", "wake", "tell moved q g"));
}

TEST_F(Announcements, ASeekOfOnePartitionMarksItUnlessItIsDelayedOrDeleted) {
    announce_cursor_change(pop_, announcer_, {tenant_, "q", "g", "p", test::uuid_of(7)});
    EXPECT_THAT(std::exchange(log_, {}), ElementsAre("mark p", "wake", "tell moved q p g"));
    apply_cursor_change(pop_, announcer_, {tenant_, "q", "g", "p", test::uuid_of(7), true});
    apply_cursor_change(pop_, announcer_, {tenant_, "q", "g", "p"});
    EXPECT_THAT(log_, ElementsAre("forget q", "forget q"));
}

} // namespace
} // namespace queen::broker
