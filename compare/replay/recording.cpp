#include "replay/recording.hpp"

#include "base/splitmix.hpp"
#include "base/text/formatted.hpp"
#include "load/event_loop.hpp"
#include "model/customers.hpp"
#include "replay/fields.hpp"

#include <algorithm>

namespace queen::bench::replay {

using namespace std::chrono_literals;

std::string Coverage::text() const {
    const std::int64_t all = seen + unseen;
    return all == 0
               ? "no deliveries"
               : formatted("{} of {} deliveries ({}%)", format_number(static_cast<double>(seen)),
                           format_number(static_cast<double>(all)), 100 * seen / all);
}

Nanoseconds Recording::length() const {
    return arrivals.empty() ? 0us : std::max(arrivals.back().time - opens, 0us);
}

std::string Recording::summary() const {
    return counted(std::ssize(arrivals), "message") + " to " +
           counted(std::ssize(partitions), "partition") + " in " +
           format_number(to_seconds(length())) + " s, for " + counted(std::ssize(groups), "group");
}

std::vector<std::string_view> Recording::customers() const {
    CustomerNames rule;
    for (const std::string& partition : partitions) {
        rule.add(partition, rules.keyed, delivery == DeliveryMode::unordered);
    }
    std::vector<std::string_view> names;
    for (const std::string& partition : partitions) {
        names.push_back(rule.of(partition));
    }
    return names;
}

std::vector<std::string_view> Recording::listed_customers() const {
    constexpr std::size_t kListed = 50;
    std::vector<std::string_view> names = customers();
    std::map<std::string_view, std::int64_t> messages;
    for (const Arrival& arrival : arrivals) {
        ++messages[names[arrival.partition]];
    }
    std::vector<std::pair<std::string_view, std::int64_t>> sorted(messages.begin(), messages.end());
    std::ranges::stable_sort(sorted, std::greater{},
                             [](const auto& entry) { return entry.second; });
    for (std::size_t i = kListed; i < sorted.size(); ++i) {
        messages.erase(sorted[i].first);
    }
    std::ranges::replace_if(
        names, [&](std::string_view name) { return !messages.contains(name); }, "*");
    return names;
}

bool Recording::has_priorities() const {
    return std::ranges::any_of(arrivals,
                               [](const Arrival& arrival) { return arrival.priority > 0; });
}

Coverage Recording::coverage() const {
    Coverage result;
    for (const Arrival& arrival : arrivals) {
        // Running jobs tell nothing unless some job has a duration.
        result.seen += finished(arrival) || (arrival.open && arrival.wait && !runs.empty()) ? 1 : 0;
        result.unseen += finished(arrival) || arrival.open ? 0 : 1;
    }
    return result;
}

conformance::JobTraffic Recording::traffic(std::optional<Nanoseconds> work_time) const {
    std::vector<std::vector<const Arrival*>> finished_by_key(partitions.size());
    std::vector<const Arrival*> all_finished;
    for (const Arrival& arrival : arrivals) {
        if (finished(arrival)) {
            finished_by_key[arrival.partition].push_back(all_finished.emplace_back(&arrival));
        }
    }
    conformance::JobTraffic result{
        .keys = partitions, .runs = runs, .opens = opens, .horizon = closes + 24h};
    for (const Arrival& arrival : arrivals) {
        result.jobs.push_back(
            {arrival.time, arrival.partition, arrival.first_run, arrival.priority});
        if (finished(arrival)) {
            continue;
        }
        const auto& own = finished_by_key[arrival.partition];
        const auto& similar = own.empty() ? all_finished : own;
        const Arrival* model = work_time || similar.empty()
                                   ? nullptr
                                   : similar[splitmix(result.jobs.size()) % similar.size()];
        if (model != nullptr && !arrival.wait) {
            result.jobs.back().first_run = model->first_run;
            continue;
        }
        Nanoseconds last =
            model != nullptr ? runs_of(*model).back().duration : work_time.value_or(0s);
        if (model != nullptr && arrival.open &&
            arrival.runs == 0) { // it has run for this long already
            last = std::max<Nanoseconds>(last, closes - arrival.time - *arrival.wait);
        }
        result.jobs.back().first_run = static_cast<std::uint32_t>(result.runs.size());
        std::ranges::copy(runs_of(arrival), std::back_inserter(result.runs));
        result.runs.push_back({last});
    }
    return result;
}

} // namespace queen::bench::replay
