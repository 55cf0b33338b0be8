// What a worker learns about its leases between their extensions.
#include "broker/ack/lease_check.hpp"

#include "http/ack/ack_fields.hpp"
#include "http/parsing/body_object.hpp"
#include "http/routing/call.hpp"
#include "http/routing/queue_checks.hpp"

#include <set>

namespace queen::http {
namespace {

constexpr std::size_t kMaxLeases = 1'000, kMaxPartitions = 10'000;

struct LeaseCheck {
    std::vector<std::string> leases;
    std::vector<broker::LeasedPartition> partitions;
};

Result<LeaseCheck> read_lease_check(std::string_view body) {
    BodyObject root(body, {"leaseIds", "partitions"});
    LeaseCheck check;
    if (!root["leaseIds"].given()) {
        root.reject("leaseIds is required");
    }
    root.each("leaseIds", kMaxLeases, [&](BodyValue id) -> Result<void> {
        if (check.leases.emplace_back(read_lease_id(id.text())).empty()) {
            return fail(Errc::invalid_argument, "a lease id must be a non-empty string");
        }
        return {};
    });
    const std::set<std::string_view> listed(check.leases.begin(), check.leases.end());
    root.each("partitions", kMaxPartitions, [&](BodyValue value) {
        BodyObject fields(value, {"leaseId", "partitionId"});
        const auto& partition = check.partitions.emplace_back(
            read_lease_id(fields.required("leaseId")), fields.uuid("partitionId"));
        if (!listed.contains(partition.lease)) {
            fields.reject("its leaseId must be one of leaseIds");
        }
        return fields.finish();
    });
    return root.finish().transform([&] { return check; });
}

json::Writer& begin_partition(json::Writer& out, std::string_view lease, const Uuid& partition_id) {
    out.begin_object().key("leaseId").string(lease);
    return out.key("partitionId").string(to_string(partition_id));
}

Response post_lease_check(Call& call) {
    QUEEN_TRY(const auto check, bad_body(read_lease_check(call.request().body)));
    QUEEN_CHECK(check_leases(call, check.leases));
    QUEEN_TRY(const auto news,
              broker::check_leases(call.engine(), call.tenant(), check.leases, check.partitions));
    Reply reply;
    json::Writer out(reply.body);
    out.begin_object().key("cancelled").begin_array();
    for (const broker::CancelledJob& job : news.cancelled) {
        begin_partition(out, check.leases.at(job.lease - 1), job.partition_id);
        out.key("offset").integer(job.offset.value()).end_object();
    }
    out.end_array();
    for (const bool ended : {true, false}) {
        out.key(ended ? "ended" : "paused").begin_array();
        for (const broker::StoppedPartition& stopped : news.stopped) {
            if (stopped.ended == ended) {
                const auto& [lease, partition_id] = check.partitions.at(stopped.position - 1);
                begin_partition(out, lease, partition_id).end_object();
            }
        }
        out.end_array();
    }
    out.end_object();
    co_return reply;
}

constexpr Route kRoutes[] = {{"POST", "/api/v1/lease/check", Level::consume, post_lease_check}};

} // namespace

std::span<const Route> lease_check_routes() {
    return kRoutes;
}

} // namespace queen::http
