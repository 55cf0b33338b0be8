#include "broker/workflows/children.hpp"

#include "base/text/text.hpp"
#include "broker/jobs/stored_value.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/push/append.hpp"
#include "broker/push/encryption.hpp"
#include "broker/timers/delayed_message.hpp"
#include "broker/timers/timer_arguments.hpp"
#include "broker/workflows/step_argument.hpp"
#include "model/encrypted_error.hpp"
#include "model/segment.hpp"
#include "store/database.hpp"

#include <algorithm>
#include <limits>
#include <utility>

namespace queen::broker {
namespace {

using namespace store;
using Names = std::vector<Text>;

struct ChildQueue {
    std::optional<bool> encrypted; ///< absent: it cannot track jobs
    bool any_limited;              ///< one of the queues has maxPending
};
struct CreatedRow {
    std::string status;
    std::int64_t created;
    std::vector<AppendRow> results;
};

const Query<std::vector<ChildQueue>(Tenant, Uuid parent, Names queues)> kOpenChildQueues{
    "open_child_queues",
    R"sql(
select unnest(queen.open_child_queues_v1($1, $2, $3)),
       exists (select from queen.queues where tenant_id = $1 and name = any ($3) and max_pending > 0))sql",
    {.lane = Lane::push, .repeat = Repeat::once}};
const Query<CreatedRow(Tenant, StepArgument, std::optional<Uuid> list, std::int32_t first,
                       bool last, std::vector<SegmentArgument>, std::vector<TimerArgument>,
                       Names queues, Names ids)>
    kCreateChildren{"create_children",
                    "select * from queen.create_children_v3($1, $2, $3, $4, $5, $6, $7, $8, "
                    "$9)" QUEEN_REPLICATED,
                    {.lane = Lane::push, .growth = Growth::data}};
struct ChildRow {
    std::int64_t page_bytes;
    Child child;
};
const Query<std::vector<ChildRow>(
    Tenant, Text queue, Text id, Text step, std::optional<std::string> outcome, std::int32_t after,
    std::int32_t limit, std::int64_t max_bytes, std::optional<Uuid> uid)>
    kReadChildren{"job_children",
                  R"sql(
select bytes, n, queue, job_id, outcome, state, error, case when bytes <= $8 then result end, encrypted
from (select *, coalesce(sum(octet_length(result)) over (), 0) as bytes
      from queen.job_children_v3($1, $2, $3, $4, $5, $6, $7, $9)) c)sql",
                  {.lane = Lane::pop, .repeat = Repeat::once}};

/// Children on their way into the database: as segments if they start at once, or else as timers.
struct PackedChildren {
    std::vector<PushSegment> segments{};
    std::vector<TimerOp> timers{};
    Names queues{}, ids{};
    std::string producer{};
    std::optional<std::string> error{};
};

/// Like lay_out(), but equal transaction ids are separate children.
PushLayout lay_out_children(PushRequest& children) {
    static Uuid7 ids;
    std::vector<std::string> given;
    for (PushItem& item : children.items) {
        given.push_back(std::exchange(item.transaction_id, {}));
        item.producer_sub = children.producer_sub;
        item.job.id = item.job.id.empty() ? to_string(ids.next()) : item.job.id;
    }
    PushLayout layout = lay_out(children.items, ids);
    for (std::size_t i = 0; i < given.size(); ++i) {
        if (!given[i].empty()) {
            layout.slots[i].hash = hash_transaction_id(given[i]);
            layout.slots[i].generated = false;
            children.items[i].transaction_id = std::move(given[i]);
        }
    }
    return layout;
}

Task<Result<PackedChildren>> pack_children(Engine& engine, const ChildrenPart& part,
                                           PushRequest& children) {
    const PushLayout layout = lay_out_children(children);
    Names queues;
    std::ranges::transform(layout.groups, std::back_inserter(queues), &PushLayout::Group::queue);
    QUEEN_TRY(const auto opened, engine.database.run(kOpenChildQueues(
                                     children.tenant, part.parent.partition_id, queues)));
    const Cipher* cipher = engine.encryption.cipher();
    const SegmentPacker packer(kDefaultZstdLevel, cipher);
    PackedChildren packed{.producer = children.producer_sub};
    for (std::size_t i = 0; i < queues.size(); ++i) {
        const PushLayout::Group& group = layout.groups[i];
        const auto [encrypted, any_limited] = opened.at(i);
        if (!encrypted || (*encrypted && cipher == nullptr)) {
            packed.error = "the queue " + group.queue +
                           (encrypted ? " is encrypted and this broker has no encryption key"
                                      : " cannot track jobs");
            co_return packed;
        }
        if (!part.list || (part.first == 0 && part.last && !any_limited)) {
            packed.segments.push_back(
                packer.pack(children.tenant, group, children.items, layout, *encrypted));
            continue;
        }
        for (const std::size_t n : group.items) {
            TimerOp& timer = packed.timers.emplace_back(
                timer_for(children.items[n], layout.slots[n].message_id));
            timer.encrypted = *encrypted;
            timer.payload = *encrypted ? cipher->seal(timer.payload) : timer.payload;
        }
    }
    for (const PushItem& item : children.items) {
        packed.queues.push_back(item.queue);
        packed.ids.push_back(item.job.id);
    }
    co_return packed;
}

std::vector<SegmentArgument> unchecked_segments(std::span<const PushSegment> segments) {
    std::vector<SegmentArgument> arguments = segment_arguments(segments);
    for (std::size_t i = 0; i < segments.size(); ++i) {
        if (!segments[i].generated_ids) {
            arguments[i].verified = std::numeric_limits<std::int64_t>::max();
        }
    }
    return arguments;
}

/// Repeats the statement until it has discarded any earlier list.
Task<Result<CreatedChildren>> store_children(Engine& engine, std::string_view tenant,
                                             const ChildrenPart& part,
                                             const PackedChildren& packed) {
    for (;;) {
        const auto stored = co_await engine.database.run(
            kCreateChildren(tenant, step_argument(part.parent), part.list, part.first, part.last,
                            unchecked_segments(packed.segments),
                            timer_arguments(packed.timers, packed.producer), packed.queues,
                            packed.ids)
                .owned_by(tenant));
        if (!stored && stored.error().sqlstate == "QSTP0") { // "status" or "status: error"
            const std::string& text = stored.error().message;
            const std::size_t colon = text.find(": ");
            co_return colon == std::string::npos
                ? CreatedChildren{text}
                : CreatedChildren{text.substr(0, colon), text.substr(colon + 2)};
        }
        if (!stored) {
            co_return fail(stored.error());
        }
        for (const AppendRow& row : stored->results) {
            const PushSegment& segment = packed.segments.at(row.n - 1);
            const Arrival arrival{segment.partition, row.partition_id, segment.count,
                                  segment.top_priority};
            engine.announcer.arrived(tenant, segment.queue, plugin::Origin::transaction,
                                     {&arrival, 1});
        }
        if (stored->status != "again") {
            co_return CreatedChildren{stored->status, {}, stored->created};
        }
    }
}

} // namespace

Task<Result<CreatedChildren>> create_children(Engine& engine, const ChildrenPart& part,
                                              PushRequest& children) {
    static Uuid7 lists;
    QUEEN_TRY(const auto packed, pack_children(engine, part, children));
    CreatedChildren created{"rejected", packed.error};
    if (!packed.error) {
        QUEEN_TRY(created, store_children(engine, children.tenant, part, packed));
    }
    if (created.status == "rejected" && part.list && part.first > 0) {
        const ChildrenPart replacement{part.parent, lists.next()};
        const PackedChildren none;
        QUEEN_CHECK(store_children(engine, children.tenant, replacement, none));
    }
    co_return created;
}

Task<Result<Sized<std::vector<Child>>>>
read_children(Engine& engine, JobName job, const ChildrenPage& page, std::int64_t max_bytes) {
    QUEEN_TRY(auto rows, engine.database.run(kReadChildren(job.tenant, job.queue, job.id, page.step,
                                                           page.outcome, page.after, page.limit,
                                                           max_bytes, page.uid)
                                                 .owned_by(job.tenant)));
    if (!rows.empty() && rows.front().child.index < 0) {
        co_return no_such_job();
    }
    Sized<std::vector<Child>> children{rows.empty() ? 0 : rows.front().page_bytes};
    if (children.bytes <= max_bytes) {
        children.value.emplace();
        for (ChildRow& row : rows) {
            Child& child = children.value->emplace_back(std::move(row.child));
            if (child.error) {
                child.error = readable_error(*child.error, engine.encryption.cipher());
            }
            if (child.result) {
                QUEEN_CHECK(decrypt_value(engine, job, *child.result, child.encrypted));
            }
        }
    }
    co_return std::move(children);
}

} // namespace queen::broker
