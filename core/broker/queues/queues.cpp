#include "broker/queues/queues.hpp"

#include "base/json/json.hpp"
#include "broker/groups/cursor_changes.hpp"
#include "broker/long_polling/announce.hpp"
#include "broker/pop/pop.hpp"
#include "broker/push/encryption.hpp"
#include "broker/spool/spool.hpp"
#include "model/names.hpp"
#include "model/segment.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;
using Json = std::optional<std::string>;

struct Configured {
    std::string configuration;
    std::vector<std::string> resumed_groups;
};

const Query<Configured(Text queue, Jsonb options, Tenant)> kConfigure{
    "configure_queue", "select queen.configure_queue_v1($1, $2, $3), queen.resumed_groups_v1($3, "
                       "$1)" QUEEN_REPLICATED};
const Query<Configured(Tenant, Text queue, Jsonb defaults, std::optional<Jsonb> options)>
    kDeclareQueue{"declare_queue", "select queen.declare_queue_v1($1, $2, $3, $4), "
                                   "queen.resumed_groups_v1($1, $2)" QUEEN_REPLICATED};
const Query<Configured(Tenant, Text queue, Text owner, std::chrono::milliseconds retention,
                       Jsonb defaults, std::optional<Jsonb> options, bool may_change,
                       std::optional<std::string> error, Declarer,
                       std::vector<Text> omitted_defaults)>
    kRepeatDeclaration{
        "repeat_declaration",
        "select queen.repeat_declaration_v1($1, $2, $3, $4, $5 - $11, $6, $7, $8, $9, $10), "
        "queen.resumed_groups_v1($1, $2)" QUEEN_REPLICATED};
const Query<std::vector<std::string>(Tenant, Text queue)> kUnadoptedSegments{
    "unadopted_segments", "select * from queen.unadopted_segments_v1($1, $2)", kRead};
const Query<Configured(Tenant, Text queue, Text owner)> kWithdrawDeclaration{
    "withdraw_declaration", "select queen.withdraw_declaration_v1($1, $2, $3), "
                            "queen.resumed_groups_v1($1, $2)" QUEEN_REPLICATED};
const Query<Json(Tenant, Text queue)> kQueueOptions{"queue_options",
                                                    "select queen.queue_options_v1($1, $2)", kRead};
const Query<bool(Tenant, Text queue)> kDeleteQueue{
    "delete_queue",
    "select queen.delete_queue_v1($1, $2)" QUEEN_REPLICATED,
    {.limit = StatementClass::maintenance}};
const Query<Json(Tenant, Text queue, PartitionPage)> kQueueDetail{
    "queue_detail", "select queen.queue_detail_v1($1, $2, $3, $4)", kRead};
const Query<Json(Text queue, std::optional<std::string> group, Tenant, PartitionPage)> kDepth{
    "queue_depth", "select queen.log_queue_depth_v1($1, $2, $3, $4, $5)", kRead};
const Query<Json(Tenant, Text queue, PartitionPage)> kSizes{
    "queue_sizes", "select queen.queue_sizes_v1($1, $2, $3, $4)", kRead};
const Query<Json(Tenant)> kListQueues{"list_queues", "select queen.list_queues_v1($1)", kRead};
const Query<Json(Tenant, Text label)> kListLabels{"list_labels",
                                                  "select queen.list_labels_v1($1, $2)", kRead};
const Query<Json(Tenant)> kOverview{"overview", "select queen.resources_overview_v1($1)", kRead};

/// Extracts the settings that pops use. Returns nullopt if the database rejected the configuration.
std::optional<QueueSettings> pop_settings(std::string_view configuration) {
    const auto document = json::Document::parse(configuration);
    const auto options = document ? document->root()["options"] : json::Value();
    const auto delay = options["delayedProcessing"].integer();
    const auto window = options["windowBuffer"].integer();
    if (!delay || !window) {
        return std::nullopt;
    }
    return QueueSettings{{std::chrono::seconds(*delay), std::chrono::seconds(*window), {}},
                         std::chrono::milliseconds(options["minPopWaitTime"].integer().value_or(0)),
                         QueueTraits{.unordered = options["ordering"].string() == "none",
                                     .keyed = options["keyed"].boolean() == true &&
                                              options["ackMode"].string() == "individual",
                                     .rated = !options["rate"].string().empty()}};
}

std::string announce(Engine& engine, std::string_view tenant, std::string_view queue,
                     Configured configured) {
    announce_configuration(engine, tenant, queue, configured.configuration);
    for (const std::string& group : configured.resumed_groups) {
        announce_cursor_change(engine.pop, engine.announcer,
                               {std::string(tenant), std::string(queue), group});
    }
    return std::move(configured.configuration);
}

/// Most repetitions change nothing, and their results have no options.
DeclarationResult announce_if_changed(Engine& engine, std::string_view tenant,
                                      std::string_view queue, Configured configured) {
    if (!pop_settings(configured.configuration)) {
        return {std::move(configured.configuration), false};
    }
    return {announce(engine, tenant, queue, std::move(configured)), true};
}

/// The defaults that a first worker must not give a queue. Retention would delete messages that are
/// not tasks, and a group that comes later may need those.
Task<Result<std::vector<Text>>> unsafe_defaults(Engine& engine, std::string_view tenant,
                                                std::string_view queue) {
    QUEEN_TRY(const auto blobs, engine.database.run(kUnadoptedSegments(tenant, queue)));
    const auto is_task = [&engine](const Frame& frame) {
        return !task_of(frame, engine.encryption.cipher()).empty();
    };
    for (const std::string& blob : blobs) {
        if (const auto segment = decode_segment(blob);
            !segment || !std::ranges::all_of((*segment)->frames, is_task)) {
            co_return std::vector<Text>{"retentionEnabled", "completedRetentionSeconds"};
        }
    }
    co_return std::vector<Text>();
}

} // namespace

void announce_configuration(Engine& engine, std::string_view tenant, std::string_view queue,
                            std::string_view configuration) {
    engine.spool.queues_changed();
    if (auto settings = pop_settings(configuration)) {
        // The time is taken after the commit: a reseed that started earlier may hold old settings.
        settings->visible.read_at = engine.clock.now();
        engine.pop.configured(tenant, queue, *settings);
        engine.announcer.configured(tenant, queue, settings->visible);
        engine.announcer.tell_peers(
            {.kind = plugin::HintKind::configured, .tenant = tenant, .queue = queue});
    }
}

Task<Result<std::string>> configure_queue(Engine& engine, std::string_view tenant,
                                          std::string_view queue, std::string_view options) {
    QUEEN_TRY(auto configured, engine.database.run(kConfigure(queue, options, tenant)));
    co_return announce(engine, tenant, queue, std::move(configured));
}

Task<Result<std::string>> declare_queue(Engine& engine, std::string_view tenant,
                                        std::string_view queue, std::string_view defaults,
                                        const std::optional<std::string>& options) {
    const auto declared = options ? std::optional<Jsonb>(*options) : std::nullopt;
    QUEEN_TRY(auto configured,
              engine.database.run(kDeclareQueue(tenant, queue, defaults, declared)));
    co_return announce(engine, tenant, queue, std::move(configured));
}

Task<Result<DeclarationResult>> repeat_declaration(Engine& engine, std::string_view tenant,
                                                   const WorkerDeclaration& declaration,
                                                   bool may_change) {
    const auto options =
        declaration.options ? std::optional<Jsonb>(*declaration.options) : std::nullopt;
    QUEEN_TRY(const auto omitted, unsafe_defaults(engine, tenant, declaration.queue));
    QUEEN_TRY(auto configured, engine.database.run(kRepeatDeclaration(
                                   tenant, declaration.queue, declaration.owner,
                                   declaration.retention, declaration.defaults, options, may_change,
                                   declaration.error, declaration.worker, omitted)));
    co_return announce_if_changed(engine, tenant, declaration.queue, std::move(configured));
}

Task<Result<DeclarationResult>> withdraw_declaration(Engine& engine, std::string_view tenant,
                                                     std::string_view queue,
                                                     std::string_view owner) {
    QUEEN_TRY(auto configured, engine.database.run(kWithdrawDeclaration(tenant, queue, owner)));
    co_return announce_if_changed(engine, tenant, queue, std::move(configured));
}

Task<Result<bool>> delete_queue(Engine& engine, std::string_view tenant, std::string_view queue) {
    QUEEN_TRY(const bool existed, engine.database.run(kDeleteQueue(tenant, queue)));
    if (existed) {
        engine.pop.forget(tenant, queue);
        engine.announcer.forget(tenant, queue, {});
        engine.announcer.tell_peers(
            {.kind = plugin::HintKind::deleted, .tenant = tenant, .queue = queue});
    }
    if (existed && queue.size() + kNoticeSuffix.size() <= kMaxNameBytes) {
        const std::string notices = std::string(queue).append(kNoticeSuffix);
        QUEEN_CHECK(delete_queue(engine, tenant, notices));
    }
    co_return existed;
}

Task<Result<bool>> is_encrypted(Engine& engine, std::string_view tenant, std::string_view queue) {
    const std::vector<std::string> queues{std::string(queue)};
    QUEEN_TRY(const auto& encrypted, engine.encryption.look_up(engine.database, tenant, queues));
    co_return encrypted.at(0);
}

Task<Report> read_queue_options(Engine& engine, std::string_view tenant, std::string_view queue) {
    return engine.database.run(kQueueOptions(tenant, queue).owned_by(tenant));
}

Task<Report> queue_detail(Engine& engine, std::string_view tenant, std::string_view queue,
                          const PartitionPage& page) {
    return engine.database.run(kQueueDetail(tenant, queue, page));
}

Task<Report> queue_depth(Engine& engine, std::string_view tenant, std::string_view queue,
                         const std::optional<std::string>& group, const PartitionPage& page) {
    return engine.database.run(kDepth(queue, group, tenant, page));
}

Task<Report> queue_sizes(Engine& engine, std::string_view tenant, std::string_view queue,
                         const PartitionPage& page) {
    return engine.database.run(kSizes(tenant, queue, page));
}

Task<Report> list_queues(Engine& engine, std::string_view tenant) {
    return engine.database.run(kListQueues(tenant));
}

Task<Report> list_labels(Engine& engine, std::string_view tenant, Label label) {
    return engine.database.run(kListLabels(tenant, label == Label::task ? "task" : "namespace"));
}

Task<Report> resources_overview(Engine& engine, std::string_view tenant) {
    return engine.database.run(kOverview(tenant));
}

} // namespace queen::broker
