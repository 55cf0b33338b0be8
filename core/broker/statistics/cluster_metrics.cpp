#include "broker/statistics/cluster_metrics.hpp"

#include "base/json/json.hpp"
#include "store/database.hpp"

#include <charconv>

namespace queen::broker {
namespace {

constexpr std::int32_t kMaxListed = 500; ///< queues, and groups

const store::Query<std::string(std::int32_t max_listed)> kClusterFigures{
    "cluster_figures", "select queen.cluster_figures_v1($1)", store::kRead};

ClusterMetrics::Seconds seconds_of(json::Value value) {
    const auto text = value.raw_number();
    double seconds = 0;
    std::from_chars(text.data(), text.data() + text.size(), seconds);
    return ClusterMetrics::Seconds(seconds);
}

ClusterMetricsCache::Snapshot parse(std::string_view text) {
    const auto document = json::Document::parse(text);
    if (!document) {
        return nullptr;
    }
    const auto root = document->root();
    const auto counts = root["counts"];
    const auto queues = root["queues"];
    const auto groups = root["groups"];
    auto metrics = std::make_shared<ClusterMetrics>();
    for (std::size_t i = 0; i < counts.size(); ++i) {
        metrics->counts.emplace(counts.key_at(i), counts.value_at(i).integer().value_or(0));
    }
    metrics->dead_letters = root["deadLetters"].integer().value_or(0);
    for (std::size_t i = 0; i < queues.size(); ++i) {
        metrics->queues.push_back({std::string(queues.at(i)["queue"].string()),
                                   queues.at(i)["deadLetters"].integer().value_or(0)});
    }
    for (std::size_t i = 0; i < groups.size(); ++i) {
        const auto group = groups.at(i);
        metrics->groups.push_back(
            {std::string(group["queue"].string()), std::string(group["group"].string()),
             group["behind"].integer().value_or(0), seconds_of(group["age"])});
    }
    const auto conditions = root["conditions"];
    for (std::size_t i = 0; i < conditions.size(); ++i) {
        metrics->conditions.push_back({std::string(conditions.at(i)["queue"].string()),
                                       std::string(conditions.at(i)["reason"].string()),
                                       std::string(conditions.at(i)["task"].string()),
                                       std::string(conditions.at(i)["errorType"].string()),
                                       std::string(conditions.at(i)["tenant"].string()),
                                       std::string(conditions.at(i)["level"].string())});
    }
    const auto losses = root["losses"];
    for (std::size_t i = 0; i < losses.size(); ++i) {
        const auto loss = losses.at(i);
        metrics->losses.push_back({std::string(loss["queue"].string()),
                                   std::string(loss["group"].string()),
                                   loss["messages"].integer().value_or(0)});
    }
    metrics->oldest_snapshot = seconds_of(root["oldestSnapshot"]);
    const auto suspended = root["suspended"];
    for (std::size_t i = 0; i < suspended.size(); ++i) {
        const auto wait = suspended.at(i);
        metrics->suspended.push_back({std::string(wait["queue"].string()),
                                      std::string(wait["task"].string()),
                                      std::string(wait["kind"].string()),
                                      wait["jobs"].integer().value_or(0), seconds_of(wait["age"])});
    }
    for (const char* state : {"live", "lost", "stopped"}) {
        metrics->workers[state] = root["workers"][state].integer().value_or(0);
    }
    if (const auto age = root["age"]; age.is(json::Kind::number)) {
        metrics->age = seconds_of(age);
    }
    return metrics;
}

} // namespace

ClusterMetricsCache::ClusterMetricsCache(store::Database& database, Ticker& ticker,
                                         Workers& workers, const Clock& clock)
    : database_(database), workers_(workers), clock_(clock),
      probe_(ticker, clock, kTimeout, [this](SteadyTime deadline) { return load(deadline); }) {}

Task<ClusterMetricsCache::Snapshot> ClusterMetricsCache::get() {
    {
        const std::lock_guard lock(mutex_);
        if (clock_.now() < expires_) {
            co_return cached_;
        }
    }
    const auto loaded = co_await probe_.get();
    if (!loaded) { // a timeout continues on the ticker's thread, which must not render the page
        co_await switch_to(workers_);
    }
    co_return loaded.value_or(nullptr);
}

Task<Result<ClusterMetricsCache::Snapshot>> ClusterMetricsCache::load(SteadyTime deadline) {
    const auto text = co_await database_.run(kClusterFigures(kMaxListed).until(deadline));
    const Snapshot metrics = text ? parse(*text) : nullptr;
    const std::lock_guard lock(mutex_);
    cached_ = metrics;
    expires_ = clock_.now() + kLifetime;
    co_return metrics;
}

} // namespace queen::broker
