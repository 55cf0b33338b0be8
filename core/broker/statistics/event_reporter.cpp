#include "broker/statistics/event_reporter.hpp"

#include "base/await.hpp"
#include "base/json/json.hpp"
#include "base/repeat.hpp"
#include "base/text/one_line.hpp"
#include "broker/pop/consumers.hpp"
#include "store/database.hpp"

#include <array>

namespace queen::broker {
namespace {

using namespace store;
using metrics::QueueEvent;

struct EventText {
    std::string_view kind, warning{};
};
/// By QueueEvent::Kind.
constexpr std::array<EventText, 14> kEventTexts{{
    {"polled"},
    {"throttled"},
    {"rejected", "pushes were rejected because the queue has reached maxPending"},
    {"undecryptable", "no configured key decrypts some messages, steps or results"},
    {"corrupt", "a pop found a damaged segment"},
    {"dropped", "messages were given up without a dead letter"},
    {"unknown_task"},
    {"code_error"},
    {"weights_ignored"},
    {"source_paused"},
    {"source_error"},
    {"source_crashed"},
    {"source_late"},
    {"source_stuck"},
}};

struct EventArgument {
    Tenant tenant;
    Text queue, kind, consumer_group;
    QUEEN_SQL_ROW(queue_event, tenant, queue, kind, consumer_group)
};

struct TaskCounts {
    Tenant tenant;
    Text queue, task, error_type;
    std::int64_t completed, failed, dead, timed, duration_ms, longest_ms, started, wait_ms;
    QUEEN_SQL_ROW(task_counts, tenant, queue, task, error_type, completed, failed, dead, timed,
                  duration_ms, longest_ms, started, wait_ms)
};

struct TaskBucket {
    std::int32_t line, bucket;
    std::int64_t durations, waits;
    QUEEN_SQL_ROW(task_bucket, line, bucket, durations, waits)
};

const Query<void(std::vector<TaskCounts>, std::vector<TaskBucket>,
                 std::vector<std::int64_t> dropped)>
    kRecordTasks{"record_tasks", "select queen.record_tasks_v1($1, $2, $3)"};
const Query<void(std::vector<TaskCounts>)> kRecordGroups{"record_groups",
                                                         "select queen.record_groups_v1($1)"};
const Query<void(std::vector<EventArgument>, std::vector<std::string> errors)> kNoteEvents{
    "note_events", "select queen.note_events_v2($1, $2)", {.repeat = Repeat::once}};
const Query<std::optional<std::string>(Tenant, Text queue)> kQueueConditions{
    "queue_conditions", "select queen.queue_conditions_v1($1, $2)", {.repeat = Repeat::once}};

const Query<std::optional<std::string>(Tenant)> kTenantConditions{
    "tenant_conditions", "select queen.tenant_conditions_v1($1, 200)", {.repeat = Repeat::once}};

constexpr std::size_t kMaxSourceErrorBytes = 500;

/// The result refers to the line.
TaskCounts task_counts_of(const metrics::TaskTable::Line& line) {
    const metrics::TaskFigures& sum = line.figures;
    return {line.tenant, line.queue, line.task,       line.error_type, sum.completed, sum.failed,
            sum.dead,    sum.timed,  sum.duration_ms, sum.longest_ms,  sum.started,   sum.wait_ms};
}

} // namespace

Task<> EventReporter::run(std::stop_token stop) {
    const auto round = [](EventReporter* self) -> Task<SteadyTime> {
        std::ignore = co_await self->report();
        co_return self->with_.clock.now() + kInterval;
    };
    return repeat_until_stopped(with_.ticker, with_.workers, with_.clock,
                                {std::bind_front(round, this), with_.warn, kInterval},
                                std::move(stop));
}

std::vector<QueueEvent> EventReporter::take_due() {
    const SteadyTime now = with_.clock.now();
    std::unique_lock lock(mutex_);
    const SteadyTime since = std::exchange(taken_at_, now);
    lock.unlock();
    auto events = with_.events.take();
    with_.consumers.visit_active(since, [&](std::string_view tenant, const Consumer& who) {
        events.insert({std::string(tenant), who.queue, QueueEvent::Kind::polled, who.group});
    });
    lock.lock();
    std::erase_if(reported_, [&](const auto& entry) { return entry.second + kRepeat <= now; });
    std::vector<QueueEvent> due;
    for (const QueueEvent& event : events) {
        if (reported_.try_emplace(event, now).second) {
            due.push_back(event);
        }
    }
    return due;
}

/// After an error the counts are lost, because repeating the statement could add them twice.
Task<Result<void>> EventReporter::report_tasks() {
    const auto lines = with_.tasks.take_new();
    if (lines.empty()) {
        co_return {};
    }
    std::vector<TaskCounts> counts;
    std::vector<TaskBucket> buckets;
    std::vector<std::int64_t> dropped;
    counts.reserve(lines.size());
    for (const auto& line : lines) {
        const metrics::TaskFigures& sum = line.figures;
        counts.push_back(task_counts_of(line));
        dropped.push_back(sum.dropped);
        const auto number = static_cast<std::int32_t>(counts.size());
        for (const auto& bucket : sum.durations.buckets()) {
            buckets.push_back({number, bucket.index, bucket.count, 0});
        }
        for (const auto& bucket : sum.waits.buckets()) {
            buckets.push_back({number, bucket.index, 0, bucket.count});
        }
    }
    co_return co_await with_.database.run(kRecordTasks(counts, buckets, dropped));
}

Task<Result<void>> EventReporter::report_groups() {
    const auto lines = with_.groups.take_new();
    if (lines.empty()) {
        co_return {};
    }
    std::vector<TaskCounts> counts;
    counts.reserve(lines.size());
    for (const auto& line : lines) {
        counts.push_back(task_counts_of(line));
        counts.back().dead += line.figures.dropped;
    }
    co_return co_await with_.database.run(kRecordGroups(counts));
}

Task<Result<void>> EventReporter::report() {
    const auto turn = co_await turn_.lock();
    QUEEN_CHECK(report_tasks());
    QUEEN_CHECK(report_groups());
    const std::vector<QueueEvent> events = take_due();
    if (events.empty()) {
        co_return {};
    }
    std::vector<EventArgument> arguments;
    std::vector<std::string> errors;
    for (const QueueEvent& event : events) {
        const EventText& text = kEventTexts.at(static_cast<std::size_t>(event.kind));
        arguments.push_back({event.tenant, event.queue, text.kind, event.group});
        errors.push_back(one_line(event.error.substr(0, kMaxSourceErrorBytes)));
        if (!text.warning.empty()) {
            with_.warn(std::string(text.warning) + " queue=" + json::quoted(event.queue) +
                       " tenant=" + event.tenant);
        }
    }
    co_return co_await with_.database.run(kNoteEvents(arguments, errors));
}

Task<Result<std::optional<std::string>>> queue_conditions(Engine& engine, std::string_view tenant,
                                                          std::string_view queue) {
    QUEEN_CHECK(engine.events.report());
    co_return co_await engine.database.run(kQueueConditions(tenant, queue));
}

Task<Result<std::optional<std::string>>> tenant_conditions(Engine& engine,
                                                           std::string_view tenant) {
    QUEEN_CHECK(engine.events.report());
    co_return co_await engine.database.run(kTenantConditions(tenant));
}

} // namespace queen::broker
