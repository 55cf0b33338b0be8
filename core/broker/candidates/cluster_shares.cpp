#include "broker/candidates/cluster_shares.hpp"

#include "base/await.hpp"
#include "base/repeat.hpp"
#include "base/text/text.hpp"
#include "model/hash.hpp"
#include "model/scope_keys.hpp"
#include "store/database.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

using namespace store;

constexpr double kMillion = 1e6;
constexpr std::chrono::seconds kDemandLifetime{3};

struct DemandArgument {
    std::string name;
    std::int32_t millionths;
    QUEEN_SQL_ROW(demand, name, millionths)
};
struct OtherDemands {
    std::int64_t brokers;
    std::vector<std::int64_t> millionths;
};

const Query<std::vector<OtherDemands>(Uuid process, std::vector<DemandArgument>)> kExchangeDemands{
    "exchange_demands",
    "select * from queen.exchange_demands_v1($1, $2)",
    {.lane = Lane::ack, .repeat = Repeat::once}};

} // namespace

double fair_part(double demand, std::span<const double> others) {
    std::vector<double> all(others.begin(), others.end());
    all.push_back(demand);
    std::ranges::sort(all);
    double left = 1;
    for (std::size_t i = 0; i < all.size(); ++i) {
        if (const double level = left / static_cast<double>(all.size() - i); all[i] >= level) {
            return std::min(demand, level);
        }
        left -= all[i];
    }
    return demand + left / static_cast<double>(all.size());
}

double ClusterShares::part(const plugin::Scope& scope, std::string_view name, double demand) {
    std::string key = key_of_share(scope, name);
    const std::lock_guard lock(mutex_);
    const double equal = 1.0 / static_cast<double>(brokers_);
    if (!(demand > 0)) {
        return equal;
    }
    Limit& limit = limits_[to_hex(hash_transaction_id(key).view())];
    limit.demand = std::clamp(demand, 1 / kMillion, 1.0);
    limit.reported_at = clock_.now();
    return limit.others ? fair_part(limit.demand, *limit.others) : equal;
}

Task<> ClusterShares::run(Ticker& ticker, Workers& workers, std::stop_token stop) {
    return repeat_until_stopped(
        ticker, workers, clock_,
        {[this] { return exchange(); }, [](const std::string&) {}, kInterval}, std::move(stop));
}

Task<SteadyTime> ClusterShares::exchange() {
    const SteadyTime now = clock_.now();
    std::vector<DemandArgument> demands;
    {
        const std::lock_guard lock(mutex_);
        std::erase_if(limits_, [now](const auto& entry) {
            return entry.second.reported_at + kDemandLifetime < now;
        });
        for (const auto& [name, limit] : limits_) {
            demands.push_back({name, static_cast<std::int32_t>(limit.demand * kMillion)});
        }
    }
    if (demands.empty()) {
        co_return now + kInterval;
    }
    const auto rows = co_await database_.run(kExchangeDemands(process_, demands));
    const std::lock_guard lock(mutex_);
    for (std::size_t i = 0; rows && i < rows->size(); ++i) {
        brokers_ = (*rows)[i].brokers;
        auto& others = limits_[demands.at(i).name].others.emplace();
        for (const std::int64_t millionths : (*rows)[i].millionths) {
            others.push_back(static_cast<double>(millionths) / kMillion);
        }
    }
    co_return now + kInterval;
}

} // namespace queen::broker
