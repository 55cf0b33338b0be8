// The administrative half of PgStore: queues as resources, and their statistics.
#include "store/pg/pg_store.hpp"
#include "store/pool/statements.hpp"

namespace queen::store {
namespace {

namespace sql = statements;

/// A statement over (tenant, queue).
Result<Rows> run_on_queue(Session& session, const Statement& statement, const std::string& tenant,
                          const std::string& queue) {
    const auto id = tenant_id(tenant);
    if (!id) {
        return fail(id.error());
    }
    Parameters parameters;
    parameters.uuid(*id).text(queue);
    return session.run(statement, parameters);
}

/// A statement over (tenant, queue, after, limit).
Result<Rows> run_on_page(Session& session, const Statement& statement, const std::string& tenant,
                         const std::string& queue, const PartitionPage& page) {
    const auto id = tenant_id(tenant);
    if (!id) {
        return fail(id.error());
    }
    Parameters parameters;
    parameters.uuid(*id).text(queue).text_or_null(page.after).int4(page.limit);
    return session.run(statement, parameters);
}

/// A statement over (tenant), or (tenant, what) when that is not empty.
Result<Rows> run_on_tenant(Session& session, const Statement& statement, const std::string& tenant,
                           std::string_view what) {
    const auto id = tenant_id(tenant);
    if (!id) {
        return fail(id.error());
    }
    Parameters parameters;
    parameters.uuid(*id);
    if (!what.empty()) {
        parameters.text(what);
    }
    return session.run(statement, parameters);
}

} // namespace

void PgStore::configure(Deadline deadline, std::string tenant, std::string queue,
                        std::string options_json, Done<std::string> done) {
    asker_.ask<std::string>(
        Lane::admin, deadline,
        [tenant = std::move(tenant), queue = std::move(queue),
         options = std::move(options_json)](Session& session) -> Result<Rows> {
            const auto id = tenant_id(tenant);
            if (!id) {
                return fail(id.error());
            }
            Parameters parameters;
            parameters.text(queue).jsonb(options).uuid(*id);
            return session.run(sql::kConfigureQueue, parameters);
        },
        decode_text, std::move(done));
}

void PgStore::delete_queue(Deadline deadline, std::string tenant, std::string queue,
                           Done<bool> done) {
    asker_.ask<bool>(
        Lane::admin, deadline,
        [tenant = std::move(tenant), queue = std::move(queue)](Session& session) {
            return run_on_queue(session, sql::kDeleteQueue, tenant, queue);
        },
        decode_bool, std::move(done));
}

void PgStore::queue_detail(Deadline deadline, std::string tenant, std::string queue,
                           PartitionPage page, Done<std::optional<std::string>> done) {
    asker_.ask<std::optional<std::string>>(
        Lane::admin, deadline,
        [tenant = std::move(tenant), queue = std::move(queue),
         page = std::move(page)](Session& session) {
            return run_on_page(session, sql::kQueueDetail, tenant, queue, page);
        },
        decode_if_any, std::move(done), Repeat::once);
}

void PgStore::queue_depth(Deadline deadline, std::string tenant, std::string queue,
                          std::optional<std::string> group, PartitionPage page,
                          Done<std::optional<std::string>> done) {
    asker_.ask<std::optional<std::string>>(
        Lane::admin, deadline,
        [tenant = std::move(tenant), queue = std::move(queue), group = std::move(group),
         page = std::move(page)](Session& session) -> Result<Rows> {
            const auto id = tenant_id(tenant);
            if (!id) {
                return fail(id.error());
            }
            Parameters parameters;
            parameters.text(queue).text_or_null(group).uuid(*id);
            parameters.text_or_null(page.after).int4(page.limit);
            return session.run(sql::kQueueDepth, parameters);
        },
        decode_if_any, std::move(done), Repeat::once);
}

void PgStore::queue_sizes(Deadline deadline, std::string tenant, std::string queue,
                          PartitionPage page, Done<std::optional<std::string>> done) {
    asker_.ask<std::optional<std::string>>(
        Lane::admin, deadline,
        [tenant = std::move(tenant), queue = std::move(queue),
         page = std::move(page)](Session& session) {
            return run_on_page(session, sql::kQueueSizes, tenant, queue, page);
        },
        decode_if_any, std::move(done), Repeat::once);
}

void PgStore::list_queues(Deadline deadline, std::string tenant, Done<std::string> done) {
    asker_.ask<std::string>(
        Lane::admin, deadline,
        [tenant = std::move(tenant)](Session& session) {
            return run_on_tenant(session, sql::kListQueues, tenant, {});
        },
        decode_text, std::move(done), Repeat::once);
}

void PgStore::list_labels(Deadline deadline, std::string tenant, Label label,
                          Done<std::string> done) {
    asker_.ask<std::string>(
        Lane::admin, deadline,
        [tenant = std::move(tenant), label](Session& session) {
            return run_on_tenant(session, sql::kListLabels, tenant,
                                 label == Label::task ? "task" : "namespace");
        },
        decode_text, std::move(done), Repeat::once);
}

void PgStore::overview(Deadline deadline, std::string tenant, Done<std::string> done) {
    asker_.ask<std::string>(
        Lane::admin, deadline,
        [tenant = std::move(tenant)](Session& session) {
            return run_on_tenant(session, sql::kOverview, tenant, {});
        },
        decode_text, std::move(done), Repeat::once);
}

void PgStore::ping(Deadline deadline, Done<void> done) {
    asker_.ask<void>(
        Lane::admin, deadline,
        [](Session& session) { return session.run(sql::kPing, Parameters{}); },
        [](const Rows&) { return Result<void>{}; }, std::move(done), Repeat::once);
}

} // namespace queen::store
