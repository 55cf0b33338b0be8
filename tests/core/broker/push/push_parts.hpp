#pragma once
#include "broker/long_polling/announce.hpp"
#include "broker/push/group_commit.hpp"
#include "broker/segments.hpp"
#include "store/database.hpp"
#include "support/manual_ticker.hpp"
#include "support/manual_workers.hpp"
#include "support/recording_source.hpp"

namespace queen::broker {

/// For tests that supply the outcomes of appends themselves.
class UnavailableDatabase final : public store::Database {
    Task<Result<store::Rows>> execute(const store::Invocation&) override {
        co_return fail(Errc::unavailable, "this test has no database");
    }
};

/// What a GroupCommit works with, without threads.
struct PushParts {
    PushParts(test::ManualClock& time, store::Database& database)
        : clock(time), segments(database, workers, time, std::chrono::seconds(30)),
          originals(database, segments, nullptr) {}

    GroupCommit::Dependencies with(GroupCommit::Append append, DedupCache* dedup = nullptr) {
        return {std::move(append), originals, announcer, *encryption, activity, clock, dedup};
    }

    test::ManualClock& clock;
    test::ManualTicker ticker{clock};
    test::ManualWorkers workers;
    std::shared_ptr<test::RecordingSource> source = std::make_shared<test::RecordingSource>();
    Sources sources{{{"recording", source}}, "recording"};
    Parking parking{ticker, clock, {}};
    Announcer announcer{sources, parking};
    std::optional<Encryption> encryption{std::in_place};
    metrics::Activity activity{clock};
    Segments segments;
    Originals originals;
};

/// Keeps the request alive while it is being stored.
inline Task<PushResults> store_request(GroupCommit& commits, PushRequest request) {
    co_return co_await commits.store(request);
}

} // namespace queen::broker
