#include "broker/tenants/delete_tenant.hpp"

namespace queen::broker {
namespace {

struct Deletion {
    TenantStore& store;
    Admin& admin;
    std::string tenant;
    Done<std::size_t> done;
    std::vector<std::string> queues{};
};

void purge(const std::shared_ptr<Deletion>& job, std::string cursor) {
    job->store.purge(job->tenant, std::move(cursor), [job](const auto& next) {
        if (!next) {
            job->done(fail(next.error()));
        } else if (*next) {
            purge(job, **next);
        } else {
            job->done(job->queues.size());
        }
    });
}

/// Goes through Admin, which also notifies the candidate sources and the other brokers.
void delete_queues(const std::shared_ptr<Deletion>& job, std::size_t next) {
    if (next == job->queues.size()) {
        purge(job, "");
        return;
    }
    job->admin.delete_queue(job->tenant, job->queues[next], [job, next](const auto& deleted) {
        if (deleted) {
            delete_queues(job, next + 1);
        } else {
            job->done(fail(deleted.error()));
        }
    });
}

} // namespace

void delete_tenant(TenantStore& store, Admin& admin, std::string tenant, Done<std::size_t> done) {
    const auto job =
        std::make_shared<Deletion>(Deletion{store, admin, std::move(tenant), std::move(done)});
    store.queues(job->tenant, [job](Result<std::vector<std::string>> queues) {
        if (queues) {
            job->queues = std::move(*queues);
            delete_queues(job, 0);
        } else {
            job->done(fail(queues.error()));
        }
    });
}

} // namespace queen::broker
