// The requests with which a Recorder reads everything except the messages.
#include "base/text/formatted.hpp"
#include "cli/text_table.hpp"
#include "model/names.hpp"
#include "replay/queue_description.hpp"
#include "replay/recorder.hpp"
#include "settings/values.hpp"

#include <algorithm>

namespace queen::bench::replay {

void Recorder::warn(const std::string& text) {
    if (!std::ranges::contains(warnings_, text)) {
        warnings_.push_back(text);
    }
}

void Recorder::try_to_read(const std::string& what, void (Recorder::*read)()) {
    try {
        (this->*read)();
    } catch (const std::runtime_error& error) {
        warn("cannot read the queue's " + what + ": " + ctl::printable(error.what()));
    }
}

std::string Recorder::queue_path() const {
    return "/api/v1/resources/queues" + ctl::segment(queue_);
}

std::string_view Recorder::group_parameter() const {
    return group_ == kQueueModeGroup ? std::string_view() : group_;
}

void Recorder::read_groups() {
    constexpr std::size_t kGroupsPerPage = 1'000;
    std::vector<std::string> names;
    const ctl::Query limit{{"limit", std::to_string(kGroupsPerPage)}};
    for (ctl::Query query = limit;;) {
        const auto response = call("GET", "/api/v1/consumer-groups", query);
        const json::Value rows = response.root();
        for (std::size_t i = 0; i < rows.size(); ++i) {
            if (rows.at(i)["queueName"].string() == queue_) {
                names.emplace_back(rows.at(i)["name"].string());
            }
        }
        if (rows.size() < kGroupsPerPage) {
            break;
        }
        const json::Value last = rows.at(rows.size() - 1);
        query = limit;
        query.emplace_back("after", last["name"].string());
        query.emplace_back("afterQueue", last["queueName"].string());
    }
    if (group_.empty() && !names.empty()) {
        group_ = std::ranges::contains(names, kQueueModeGroup) ? kQueueModeGroup : names.front();
    }
    std::stable_partition(names.begin(), names.end(),
                          [this](const std::string& name) { return name == group_; });
    recording_.groups = std::move(names);
}

void Recorder::read_depth() {
    const ctl::Query group{{"group", std::string(group_parameter())}};
    for (ctl::Query query = group;;) {
        const auto response = call("GET", queue_path() + "/depth", query);
        const json::Value rows = response.root()["partitions"];
        for (std::size_t i = 0; i < rows.size(); ++i) {
            ObservedPartition& partition =
                seen_.partitions[std::string(rows.at(i)["partition"].string())];
            partition.pending = rows.at(i)["pending"].integer().value_or(0);
            partition.processing = rows.at(i)["processing"].integer().value_or(0);
        }
        if (response.root()["next"].string().empty()) {
            return;
        }
        query = group;
        query.emplace_back("after", response.root()["next"].string());
    }
}

void Recorder::read_logs() {
    for (std::size_t number = 0; number < brokers_.size(); ++number) {
        auto& [client, next] = brokers_[number];
        for (bool more = true; more && std::ssize(seen_.events) <= 2 * kMaxRuns;) {
            const auto response = client.call(
                "GET", queue_path() + "/deliveries",
                {{"group", std::string(group_parameter())}, {"from", std::to_string(next)}});
            const auto page =
                json::Document::parse(response && response->status == 200 ? response->body : "");
            if (!page) {
                warn(formatted(
                    "cannot read the delivery log of broker {}: {}", number + 1,
                    ctl::printable(response ? ctl::refusal(*response) : response.error().message)));
                break;
            }
            const json::Value events = page->root()["events"];
            for (std::size_t i = 0; i < events.size(); ++i) {
                seen_.events.push_back(read_event(events.at(i)));
            }
            next = page->root()["next"].integer().value_or(next);
            more = page->root()["more"].boolean() == true;
        }
    }
}

void Recorder::read_options() {
    const auto response = call("GET", queue_path(), {{"limit", "1"}});
    const json::Value options = response.root()["options"];
    recording_.delivery = options["ordering"].string() == "none"        ? DeliveryMode::unordered
                          : options["ackMode"].string() == "individual" ? DeliveryMode::individual
                                                                        : DeliveryMode::cumulative;
    read_queue_options(options, recording_.rules);
    const auto real = [&](const char* name, double fallback) {
        return settings::parse_real(options[name].raw_number()).value_or(fallback);
    };
    seen_.retries = {real("retryDelay", 0), real("retryBackoff", 1), real("retryDelayMax", 0)};
}

void Recorder::read_limits() {
    const auto response = call("GET", queue_path() + "/limits", {{"limit", "1"}});
    const json::Value limits = response.root();
    read_key_rules(limits, recording_.rules);
    recording_.source = read_source(limits["source"]);
    note_affinity(recording_);
    if (!recording_.source.library.empty() && limits["source"]["options"].is(json::Kind::missing)) {
        warn("only an admin may read the source's options; give them to what-if as --set "
             "source.OPTION=VALUE");
    }
    for (std::size_t i = 0; i < limits["holds"].size(); ++i) {
        seen_.partitions[std::string(limits["holds"].at(i)["key"].string())].held = true;
        warn("the waiting jobs of keys that an operator holds are left out");
    }
}

/// The newest jobs of a backlog have no steps yet, so it reads those that have begun.
void Recorder::read_workflows() {
    for (const char* state : {"suspended", "running", "completed"}) {
        const auto response =
            call("GET", "/api/v1/jobs" + ctl::segment(queue_), {{"state", state}});
        const json::Value jobs = response.root()["jobs"];
        for (std::size_t i = 0; i < jobs.size(); ++i) {
            if (jobs.at(i)["hasSteps"].boolean() == true) {
                recording_.unmodelled.insert("workflows");
                return;
            }
        }
    }
}

void Recorder::read_workers() {
    constexpr std::size_t kWorkersPerPage = 1'000;
    conformance::WorkerPool pool{.processes = 0};
    for (std::size_t offset = 0, listed = kWorkersPerPage; listed == kWorkersPerPage;
         offset += listed) {
        const auto response = call("GET", "/api/v1/workers",
                                   {{"queue", queue_},
                                    {"limit", std::to_string(kWorkersPerPage)},
                                    {"offset", std::to_string(offset)}});
        listed = response.root()["workers"].size();
        for (std::size_t i = 0; i < listed; ++i) {
            const json::Value worker = response.root()["workers"].at(i);
            const json::Value queues = worker["queues"];
            for (std::size_t k = 0; worker["state"].string() == "live" && k < queues.size(); ++k) {
                const auto slots = queues.at(k)["slots"].integer();
                if (slots && queues.at(k)["name"].string() == queue_) {
                    pool.slots = std::min(pool.slots + *slots, kMaxSlots);
                    ++pool.processes;
                    if (worker["sharesSlots"].boolean() == true) {
                        recording_.unmodelled.insert("shared slots");
                    }
                }
            }
        }
    }
    if (recording_.groups.size() <= 1) { // a report does not name its group
        recording_.workers = pool;
    }
}

} // namespace queen::bench::replay
