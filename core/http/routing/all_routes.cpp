// The routes of every feature. Each list is defined beside its handlers.
#include "http/routing/route_table.hpp"

namespace queen::http {

std::span<const Route> push_routes();
std::span<const Route> pop_routes();
std::span<const Route> ack_routes();
std::span<const Route> lease_check_routes();
std::span<const Route> transaction_routes();
std::span<const Route> resources_routes();
std::span<const Route> search_routes();
std::span<const Route> health_routes();
std::span<const Route> metrics_routes();
std::span<const Route> openapi_routes();
std::span<const Route> console_routes();
std::span<const Route> messages_routes();
std::span<const Route> dlq_routes();
std::span<const Route> bulk_replay_routes();
std::span<const Route> groups_routes();
std::span<const Route> fetch_routes();
std::span<const Route> timers_routes();
std::span<const Route> system_routes();
std::span<const Route> analytics_routes();
std::span<const Route> traces_routes();
std::span<const Route> kv_routes();
std::span<const Route> streams_routes();
std::span<const Route> identity_routes();
std::span<const Route> tenant_routes();
std::span<const Route> job_routes();
std::span<const Route> many_jobs_routes();
std::span<const Route> find_jobs_routes();
std::span<const Route> schedules_routes();
std::span<const Route> step_routes();
std::span<const Route> output_routes();
std::span<const Route> delivery_log_routes();
std::span<const Route> limit_routes();
std::span<const Route> worker_routes();

std::span<const Route> all_routes() {
    static const std::vector<Route> kAll = [] {
        std::vector<Route> all;
        for (const auto routes : {
                 push_routes(),         pop_routes(),         ack_routes(),
                 lease_check_routes(),  transaction_routes(), resources_routes(),
                 search_routes(),       health_routes(),      metrics_routes(),
                 openapi_routes(),      console_routes(),     messages_routes(),
                 dlq_routes(),          bulk_replay_routes(), groups_routes(),
                 fetch_routes(),        timers_routes(),      system_routes(),
                 analytics_routes(),    traces_routes(),      kv_routes(),
                 streams_routes(),      identity_routes(),    tenant_routes(),
                 job_routes(),          many_jobs_routes(),   find_jobs_routes(),
                 schedules_routes(),    step_routes(),        limit_routes(),
                 delivery_log_routes(), worker_routes(),      output_routes(),
             }) {
            all.insert(all.end(), routes.begin(), routes.end());
        }
        return all;
    }();
    return kAll;
}

} // namespace queen::http
