#pragma once
#include "base/async_mutex.hpp"
#include "base/json/json.hpp"
#include "base/log_throttle.hpp"
#include "base/workers.hpp"
#include "broker/engine.hpp"
#include "broker/shared_reads.hpp"
#include "http/parsing/query.hpp"
#include "http/parsing/request_check.hpp"
#include "http/routing/access.hpp"
#include "http/server/message.hpp"
#include "model/names.hpp"
#include "settings/settings.hpp"

#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace queen {
class ResponseBudget;
} // namespace queen

namespace queen::http {

/// What the routes work with. Everything outlives the Routes.
struct Services {
    broker::Engine& engine;
    Workers& workers;
    const settings::Settings& settings;
    std::string version;
    /// Returns a file of the web console, or "" for an unknown path.
    std::function<std::string_view(std::string_view path)> console_file{};
    /// Writes the value of `plugins` in GET /status: an array, one object a plugin.
    std::function<void(json::Writer&)> plugins;
    /// Writes the whole answer of GET /api/v1/system/candidates.
    std::function<void(json::Writer&)> candidates;
    /// Lifts the stop of a split. The result says whether it existed.
    std::function<Task<Result<bool>>(std::string id)> lift_stop{};
    /// Reloads the configuration. The result is the response body.
    std::function<Task<Result<std::string>>()> reload{};
    /// Writes the whole answer of GET /internal/api/inter-instance/stats.
    std::function<void(json::Writer&)> mesh;
    /// Whether this broker fires timers; null: it does not.
    std::function<bool()> timers_fired{};
    /// Writes the value of GET /metrics.
    std::function<void(json::Writer&)> metrics;
    /// Returns the body of GET /metrics/prometheus.
    std::function<Task<std::string>()> prometheus;
    bool can_encrypt = false; ///< the broker has a key
    /// Checks tokens; null: authentication is off.
    const auth::Verifier* verifier = nullptr;
    ResponseBudget* responses = nullptr; ///< null: no limit
    std::function<bool()> disk_full{};   ///< whether the database's disk is full; null: never
    std::shared_ptr<AsyncMutex> large_reads = std::make_shared<AsyncMutex>(workers);
};

/// Status 200 with the report, or not_found with `missing` if its subject does not exist.
Result<Reply> report_reply(broker::Report report, std::string_view missing = "Queue not found");

/// One request on its way through a route.
/// @thread one at a time
class Call {
public:
    Call(const Services& services, Request request, std::shared_ptr<Exchange> exchange,
         Parameters parameters, const RequestSchema& schema, LogThrottle& warning_log);

    const Services& services() const noexcept { return services_; }
    broker::Engine& engine() const noexcept { return services_.engine; }
    Request& request() noexcept { return request_; }
    Exchange& exchange() noexcept { return *exchange_; }
    /// "" when the route has none of that name.
    std::string_view parameter(std::string_view name) const noexcept;
    /// As check_query() read it; empty before.
    const Query& query() const noexcept { return query_; }
    /// Its warnings are sent with the response, and logged.
    RequestCheck& check() noexcept { return check_; }
    /// Of the whole request: the default tenant until admit().
    std::string_view tenant() const noexcept { return admitted_.tenant; }
    /// Whether the caller's token reaches this level. Without authentication, everyone's does.
    bool may(auth::Level level) const noexcept {
        return admitted_.identity.roles.none() || admitted_.identity.roles.may(level);
    }
    /// The subject of the token that the request came with; "" without one.
    const std::string& subject() const noexcept { return admitted_.identity.subject; }
    const auth::Identity& identity() const noexcept { return admitted_.identity; }
    /// The queues that the caller may use; see route_policy.hpp.
    const auth::QueueLimit& queues() const noexcept { return admitted_.identity.queues; }
    /// Whose request it is, before anything else is done with it.
    void admit(Admitted admitted) { admitted_ = std::move(admitted); }
    /// Keeps a decompressed body counted against its limit until the call ends.
    void hold(std::shared_ptr<void> reservation) { reservation_ = std::move(reservation); }

    /// Declares whether the client loses nothing by sending the request again; by default, that
    /// holds for a GET. If so, status 503 replaces a response that exceeds the response budget.
    void set_repeatable(bool repeatable) noexcept { repeatable_ = repeatable; }
    /// Writes the request to the audit log, although its route is not audited as a whole.
    void set_audited() noexcept { audited_ = true; }
    bool audited() const noexcept { return audited_; }
    /// Call it before work that is not repeatable and may have a large response.
    /// @errors overloaded: the response budget is exceeded
    Result<void> admit_large_response() const;
    /// Keep it until the response is written.
    struct LargeRead {
        AsyncMutex::Guard turn;
        std::shared_ptr<void> charge;
    };
    /// Call it before reading `bytes` that cannot be split into pages. Such reads take turns.
    /// @errors overloaded: the response budget has no room for them
    Task<Result<LargeRead>> admit_large_read(std::int64_t bytes) const;

    /// Responds with a report, or with status 404 and `missing`. The read goes through SharedReads,
    /// where identical requests share one.
    Response report(Task<broker::Report> read, std::string_view missing = "Queue not found");
    /// `action` runs if the client is gone before the handler's response is sent. It must only
    /// hand work on.
    void if_undelivered(std::function<void()> action) { undelivered_ = std::move(action); }

    /// Sends the response. Only the router calls it.
    void reply(Reply reply);
    /// Puts queue, partition and group of the path through the one rule for names.
    /// @errors invalid_argument, name_too_long
    Result<void> check_parameters();
    /// Decodes the query, on routes that know no parameter as well: a bad escape is an error there
    /// too.
    /// @errors invalid_argument
    Result<void> check_query();

private:
    void add_warnings(Reply& reply) const;

    const Services& services_;
    Request request_;
    std::shared_ptr<Exchange> exchange_;
    Parameters parameters_;
    Admitted admitted_{{}, std::string(kDefaultTenant)};
    Query query_;
    RequestCheck check_;
    LogThrottle& warning_log_;
    std::shared_ptr<void> reservation_;
    std::function<void()> undelivered_;
    bool audited_ = false;
    bool repeatable_ = request_.method == "GET";
};

} // namespace queen::http
