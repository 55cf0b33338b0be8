#include "broker/timers/timers.hpp"

#include "base/text/formatted.hpp"
#include "broker/push/encryption.hpp"
#include "broker/push/lost_race.hpp"
#include "broker/timers/timer_arguments.hpp"
#include "model/segment.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <set>

namespace queen::broker {
namespace {

using namespace store;

/// The most attempts of a statement that keeps losing races.
constexpr int kTimerAttempts = 3;

const Query<std::vector<TimerRow>(Tenant, std::vector<TimerArgument>)> kApply{
    "timers_apply",
    "select unnest(queen.log_timers_apply_v3($1, $2))" QUEEN_REPLICATED,
    {.lane = Lane::push}};
const Query<std::optional<WaitingTimer>(Tenant, Text queue, Text key)> kPeek{
    "timers_peek",
    "select * from queen.log_timers_peek_v2($1, $2, $3) t, "
    "queen.timer_job_v1($1, $2, t.timer_key) j",
    kRead};
const Query<std::vector<WaitingTimer>(Tenant, Text queue, Text after, std::int32_t limit)>
    kTimersList{"timers_list",
                "select * from queen.log_timers_list_v2($1, $2, $3, $4) t, "
                "queen.timer_job_v1($1, $2, t.timer_key) j",
                kRead};
const Query<std::vector<WaitingTimer>(Tenant, Text queue, std::optional<WallTime> due, Text key,
                                      std::int32_t limit)>
    kListByDue{"timers_by_due",
               "select * from queen.log_timers_by_due_v1($1, $2, $3, $4, $5) t, "
               "queen.timer_job_v1($1, $2, t.timer_key) j",
               kRead};
const Query<std::int64_t(Tenant, Text queue, Text prefix)> kCount{
    "timers_count", "select queen.log_timers_count_v1($1, $2, $3)", kRead};
/// Fails if the database does not know one of the zones.
const Query<void(std::set<Text> zones)> kUseTimeZones{
    "timers_time_zones",
    "select now() at time zone coalesce(queen._known_zone(z), z) from unnest($1) z",
    {.lane = Lane::push, .repeat = Repeat::once}};

Result<void> set_encryption_mode(TimerOp& op, bool encrypt, const Cipher* cipher) {
    if (!encrypt && op.encrypted) {
        return fail(Errc::conflict,
                    "encrypted is true, but queue '" + op.queue + "' is not encrypted");
    }
    if (!encrypt) {
        return {};
    }
    if (cipher == nullptr) {
        return fail(Errc::conflict,
                    "queue '" + op.queue + "' is encrypted and this broker has no encryption key");
    }
    if (op.payload_zstd) { // a pop delivers the contents of the envelope as they are
        auto json = decompress_segment(op.payload);
        if (!json) {
            return fail(Errc::invalid_argument, json.error().message);
        }
        op.payload = std::move(*json);
        op.payload_zstd = false;
    }
    op.payload = cipher->seal(op.payload);
    op.encrypted = true;
    return {};
}

/// The queues of the new timers, sorted and distinct.
std::vector<std::string> queues_of(std::span<const TimerOp> ops) {
    std::vector<std::string> queues;
    for (const TimerOp& op : ops) {
        if (op.sets()) {
            queues.push_back(op.queue);
        }
    }
    std::ranges::sort(queues);
    queues.erase(std::unique(queues.begin(), queues.end()), queues.end());
    return queues;
}

Task<Result<void>> check_time_zones(Database& database, std::span<const TimerOp> ops) {
    std::set<Text> zones;
    for (const TimerOp& op : ops) {
        if (op.cron) {
            zones.insert(op.timezone);
        }
    }
    if (zones.empty()) {
        co_return {};
    }
    auto known = co_await database.run(kUseTimeZones(zones));
    if (!known && known.error().sqlstate == "22023") { // invalid_parameter_value
        co_return fail(Errc::not_found, known.error().message);
    }
    co_return known;
}

} // namespace

bool Timers::accepts(std::span<const TimerOp> ops) const {
    return std::ranges::none_of(ops, &TimerOp::sets) || hooks_.enabled();
}

Task<Result<std::vector<TimerVerdict>>>
Timers::apply(std::string_view tenant, std::string_view producer, std::span<TimerOp> ops) {
    QUEEN_CHECK(stage(tenant, ops));
    const auto arguments = timer_arguments(ops, producer);
    for (int attempt = 1;; ++attempt) {
        auto rows = co_await database_.run(
            kApply(tenant, arguments).owned_by(tenant).adding(growth_of(ops)));
        if (rows) {
            QUEEN_TRY(auto verdicts, read_timer_verdicts(*rows, ops.size()));
            notify_driver(verdicts);
            co_return verdicts;
        }
        if (!lost_a_race(rows.error()) || attempt == kTimerAttempts) {
            co_return fail(std::move(rows.error()));
        }
    }
}

Task<Result<void>> Timers::stage(std::string_view tenant, std::span<TimerOp> ops) {
    const auto queues = queues_of(ops);
    if (queues.empty()) {
        co_return {};
    }
    QUEEN_CHECK(check_time_zones(database_, ops));
    QUEEN_TRY(const std::vector<bool> encrypted, encryption_.look_up(database_, tenant, queues));
    for (std::size_t i = 0; i < ops.size(); ++i) {
        TimerOp& op = ops[i];
        if (!op.sets()) {
            continue;
        }
        const auto queue = static_cast<std::size_t>(
            std::lower_bound(queues.begin(), queues.end(), op.queue) - queues.begin());
        QUEEN_CHECK(stage(op, i, encrypted.at(queue)));
    }
    co_return {};
}

Result<void> Timers::stage(TimerOp& op, std::size_t index, bool encrypts) {
    if (!op.message_id.known()) {
        op.message_id = ids_.next();
    }
    if (const auto set = set_encryption_mode(op, encrypts, encryption_.cipher()); !set) {
        return fail(set.error().code, formatted("timer {}: {}", index, set.error().message));
    }
    return {};
}

void Timers::notify_driver(std::span<const TimerVerdict> verdicts) const {
    std::optional<std::chrono::microseconds> left;
    for (const TimerVerdict& verdict : verdicts) {
        if (verdict.set()) {
            left = std::min(left.value_or(verdict.left), verdict.left);
        }
    }
    if (left) {
        hooks_.scheduled(clock_.now() + *left);
    }
}

Task<Result<std::optional<WaitingTimer>>>
Timers::peek(std::string_view tenant, std::string_view queue, std::string_view key) {
    return database_.run(kPeek(tenant, queue, key));
}

Task<Result<TimerPage>> Timers::list(std::string_view tenant, std::string_view queue,
                                     const TimerCursor& after, std::int32_t limit) {
    limit = std::clamp(limit, 1, kMaxPage);
    TimerPage page;
    if (after.by_due) {
        QUEEN_TRY(page.rows, database_.run(kListByDue(tenant, queue, after.due, after.key, limit)));
    } else {
        QUEEN_TRY(page.rows, database_.run(kTimersList(tenant, queue, after.key, limit)));
    }
    page.truncated = std::ssize(page.rows) > limit; // the function returns one extra row
    if (page.truncated) {
        page.rows.pop_back();
    }
    co_return page;
}

Task<Result<std::int64_t>> Timers::count(std::string_view tenant, std::string_view queue,
                                         std::string_view prefix) {
    return database_.run(kCount(tenant, queue, prefix));
}

} // namespace queen::broker
