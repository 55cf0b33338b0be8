// Two brokers over one partition, one step at a time: pushes, commits, answers told in any order or
// lost, time, windows, retention, queues made again, a database that was set back.
#pragma once
#include "broker/push/dedup_cache.hpp"
#include "core/broker/push/push_parts.hpp"
#include "model/names.hpp"

#include <gtest/gtest.h>
#include <rapidcheck/gtest.h>

#include <algorithm>
#include <array>
#include <deque>
#include <memory>
#include <ostream>
#include <string>
#include <vector>

namespace queen::broker {

/// The partition that everybody pushes to.
class DedupDatabase {
public:
    virtual ~DedupDatabase() = default;
    virtual PushOutcome push(const PushSegment& segment, AppendMode mode) = 0;
    virtual void clock(std::chrono::microseconds now) = 0;
    virtual void window(std::chrono::seconds window) = 0;
    virtual void remove() = 0; ///< the queue; the next push makes it again
    virtual void purge(std::chrono::microseconds before) = 0;
    virtual void set_back() = 0; ///< the last segment was never committed
};

/// Deduplication without a cache: every message is compared with the whole window.
class DedupModel final : public DedupDatabase {
public:
    PushOutcome push(const PushSegment& segment, AppendMode) override {
        if (!id_.known()) {
            id_.bytes[0] = ++made_;
            rows_.clear();
            last_ = -1;
            newest_ = {};
        }
        PushOutcome out;
        out.partition_id = id_;
        out.window = window_;
        const auto now = std::max(WallTime{now_}, newest_);
        if (window_.count() > 0) {
            const auto start = now - window_;
            for (std::uint32_t frame = 0; frame < segment.count; ++frame) {
                if (const auto first = find(segment.hashes.substr(frame * 16, 16), start)) {
                    out.repeats.push_back({frame, *first});
                }
            }
        }
        if (!out.repeats.empty()) {
            out.status = PushOutcome::Status::duplicate;
            return out;
        }
        out.base = Offset{last_ + 1};
        out.created_at = newest_ = now;
        last_ += segment.count;
        rows_.push_back({out.base, Offset{last_}, now, segment.hashes});
        return out;
    }
    void clock(std::chrono::microseconds now) override { now_ = now; }
    void window(std::chrono::seconds window) override { window_ = window; }
    void remove() override { id_ = {}; }
    void purge(std::chrono::microseconds before) override {
        while (!rows_.empty() && rows_.front().created_at < WallTime{before}) {
            rows_.pop_front();
        }
    }
    void set_back() override {
        if (id_.known() && rows_.size() > 1) {
            rows_.pop_back();
            last_ = rows_.back().end.value();
            newest_ = rows_.back().created_at;
        }
    }

private:
    struct HashRow {
        Offset base, end;
        WallTime created_at;
        std::string hashes;
    };

    std::optional<Offset> find(const std::string& hash, WallTime start) const {
        for (const auto& row : rows_) {
            for (auto at = row.base.value(); at <= row.end.value(); ++at) {
                const auto place = static_cast<std::size_t>(at - row.base.value()) * 16;
                if (row.created_at >= start && row.hashes.compare(place, 16, hash) == 0) {
                    return Offset{at};
                }
            }
        }
        return std::nullopt;
    }

    Uuid id_;
    std::uint8_t made_ = 0;
    std::deque<HashRow> rows_;
    std::int64_t last_ = -1;
    WallTime newest_{};
    std::chrono::microseconds now_{0};
    std::chrono::seconds window_{6};
};

/// What the scheduler may do next.
struct DedupStep {
    enum Kind {
        push,     ///< a request of one to three ids
        commit,   ///< a statement under way takes effect
        tell,     ///< its answer reaches the broker
        lose,     ///< the link breaks before the answer of a push that took effect
        settle,   ///< all that is under way ends, in order
        pass,     ///< time, of the database and of the brokers
        widen,    ///< or narrow: the window
        remove,   ///< the queue; the next push makes it again
        purge,    ///< retention
        set_back, ///< a standby takes over without the last commit
        kinds
    };
    int kind;
    std::uint8_t broker; ///< 0 or 1
    std::uint8_t pick;   ///< which of several
};

inline std::ostream& operator<<(std::ostream& out, const DedupStep& step) {
    static constexpr const char* kNames[] = {"push", "commit", "tell",   "lose",  "settle",
                                             "pass", "widen",  "remove", "purge", "set_back"};
    return out << kNames[step.kind] << int{step.broker} << '#' << int{step.pick};
}

inline rc::Gen<DedupStep> dedup_step() {
    return rc::gen::construct<DedupStep>(rc::gen::weightedElement<int>({{30, DedupStep::push},
                                                                        {14, DedupStep::commit},
                                                                        {14, DedupStep::tell},
                                                                        {2, DedupStep::lose},
                                                                        {20, DedupStep::settle},
                                                                        {8, DedupStep::pass},
                                                                        {3, DedupStep::widen},
                                                                        {2, DedupStep::remove},
                                                                        {2, DedupStep::purge},
                                                                        {2, DedupStep::set_back}}),
                                         rc::gen::resize(100, rc::gen::inRange<std::uint8_t>(0, 2)),
                                         rc::gen::resize(100, rc::gen::arbitrary<std::uint8_t>()));
}

/// A broker's push path and cache; its statements stand still until a step moves them.
class DedupBroker {
public:
    using Outcomes = Result<std::vector<PushOutcome>>;

    DedupBroker(test::ManualClock& clock, DedupCache::Options options)
        : parts_(clock, database_), cache(parts_.ticker, clock, std::move(options)) {}

    struct Call {
        void tell() const { pushed(std::vector<PushOutcome>{outcome}); }

        PushSegment segment;
        AppendMode mode;
        Resume<Outcomes> pushed;
        bool committed = false;
        PushOutcome outcome{};
    };

    void push(const std::vector<std::string>& ids) {
        PushRequest request{std::string(kDefaultTenant), {}, {}};
        for (const auto& id : ids) {
            request.items.push_back({"q", "p", id, "1"});
        }
        ++asked;
        spawn(store_request(asked % 3 == 0 ? other_ : push_, std::move(request)),
              [this](const PushResults&) { ++answered; });
    }
    void tick() { parts_.ticker.run_due(); }

    std::vector<std::shared_ptr<Call>> calls;
    int asked = 0, answered = 0;

private:
    Task<Outcomes> append(std::span<const PushSegment> segments, AppendMode mode) {
        return suspend<Outcomes>([this, segments, mode](const Resume<Outcomes>& done) {
            calls.push_back(std::make_shared<Call>(Call{segments.front(), mode, done}));
        });
    }

    UnavailableDatabase database_;
    PushParts parts_;

public:
    DedupCache cache;

private:
    const GroupCommit::Dependencies with_ =
        parts_.with(std::bind_front(&DedupBroker::append, this), &cache);
    GroupCommit push_{with_, {.zstd_level = 1}};
    /// Uses the cache at the same time, as transactions do.
    GroupCommit other_{with_, {.zstd_level = 1}};
};

/// Feeds a database with what the brokers vouch for, and beside it one that hears of no vouch: both
/// must answer alike, to each push.
class DedupWorld {
public:
    explicit DedupWorld(DedupDatabase& database) : database_(database) {
        pass(std::chrono::seconds(1));
        window(std::chrono::seconds(6));
    }
    ~DedupWorld() {
        for (auto& broker : brokers) {
            broker->calls.clear();
        }
    }

    void run(const DedupStep& step) {
        auto& broker = *brokers.at(step.broker);
        const auto pick = [&](bool committed) {
            std::vector<std::shared_ptr<DedupBroker::Call>> fit;
            for (const auto& call : broker.calls) {
                if (call->committed == committed) {
                    fit.push_back(call);
                }
            }
            return fit.empty() ? nullptr : fit[step.pick % fit.size()];
        };
        switch (step.kind) {
        case DedupStep::push: {
            static constexpr std::size_t kIds = 17;
            std::vector<std::string> ids;
            for (std::size_t i = 0; i <= step.pick % 3u; ++i) {
                ids.push_back("t" + std::to_string((step.pick / 3u + i * 2) % kIds));
            }
            if (step.pick % 8 == 7) {
                ids.assign(ids.size(), ""); // the broker generates them
            }
            broker.push(ids);
            break;
        }
        case DedupStep::commit:
            if (const auto call = pick(false)) {
                commit(*call);
            }
            break;
        case DedupStep::tell:
            if (const auto call = pick(true)) {
                std::erase(broker.calls, call);
                call->tell();
            }
            break;
        case DedupStep::lose:
            if (const auto call = pick(true)) {
                std::erase(broker.calls, call);
                call->pushed(fail(Errc::transient, "the link broke"));
            }
            break;
        case DedupStep::settle:
            settle(broker);
            break;
        case DedupStep::pass:
            pass(std::chrono::milliseconds(step.pick % 8 == 0 ? 40'000 : 100 * step.pick % 3'000));
            break;
        case DedupStep::widen: {
            static constexpr std::array<int, 6> kWindows{3, 6, 6, 20, 60, 0};
            window(std::chrono::seconds(kWindows.at(step.pick % kWindows.size())));
            break;
        }
        case DedupStep::remove:
            database_.remove();
            truth_.remove();
            break;
        case DedupStep::purge: {
            const auto before =
                now_ - std::max<std::chrono::microseconds>(window_, std::chrono::seconds(10));
            database_.purge(before);
            truth_.purge(before);
            break;
        }
        case DedupStep::set_back:
            database_.set_back();
            truth_.set_back();
            break;
        default:
            break;
        }
    }

    void settle(DedupBroker& broker) {
        while (!broker.calls.empty()) {
            const auto call = broker.calls.front();
            broker.calls.erase(broker.calls.begin());
            if (!call->committed) {
                commit(*call);
            }
            call->tell();
        }
    }

    void end() {
        for (auto& broker : brokers) {
            settle(*broker);
            RC_ASSERT(broker->answered == broker->asked);
            const auto stats = broker->cache.stats();
            RC_ASSERT(stats.bytes < (std::size_t{1} << 20));
            RC_ASSERT((stats.bytes > 0) == (stats.partitions > 0));
            RC_ASSERT(stats.hashes == 0u || stats.partitions > 0);
        }
    }

    test::ManualClock clock;
    /// The second one has room for only a part of the window.
    std::array<std::unique_ptr<DedupBroker>, 2> brokers{
        std::make_unique<DedupBroker>(clock, DedupCache::Options{}),
        std::make_unique<DedupBroker>(clock, DedupCache::Options{.bytes = 600})};

private:
    void commit(DedupBroker::Call& call) {
        call.committed = true;
        tick(std::chrono::microseconds(1)); // no two segments with one stamp
        call.outcome = database_.push(call.segment, call.mode);
        if (call.outcome.status == PushOutcome::Status::deferred ||
            call.outcome.status == PushOutcome::Status::locked) {
            RC_ASSERT(call.mode == AppendMode::immediate);
            return;
        }
        const auto truth = truth_.push(call.segment, call.mode);
        RC_ASSERT(call.outcome.status == truth.status);
        RC_ASSERT(!truth.repeats.empty() || call.outcome.base == truth.base);
        RC_ASSERT(call.outcome.repeats.size() == truth.repeats.size());
        for (std::size_t i = 0; i < truth.repeats.size(); ++i) {
            RC_ASSERT(call.outcome.repeats[i].frame == truth.repeats[i].frame);
            RC_ASSERT(call.outcome.repeats[i].first == truth.repeats[i].first);
        }
    }
    void pass(std::chrono::microseconds by) {
        tick(by);
        clock.advance(by);
        for (auto& broker : brokers) {
            if (broker) {
                broker->tick();
            }
        }
    }
    void tick(std::chrono::microseconds by) {
        now_ += by;
        database_.clock(now_);
        truth_.clock(now_);
    }
    void window(std::chrono::seconds window) {
        window_ = window;
        database_.window(window);
        truth_.window(window);
    }

    DedupDatabase& database_;
    DedupModel truth_;
    std::chrono::microseconds now_{0};
    std::chrono::seconds window_{0};
};

} // namespace queen::broker
