#include "load/workload.hpp"

#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "load/sqs_messages.hpp"
#include "settings/values.hpp"
#include "settings/yaml.hpp"

#include <functional>
#include <map>
#include <set>

namespace queen::bench {
namespace {

using settings::yaml::Node;
using Setter = std::function<Result<void>(Workload&, const std::string&)>;

constexpr std::int64_t kMaxConnections = 10'000;

std::unexpected<Error> invalid(std::string_view reason) {
    return fail(Errc::invalid_argument, reason);
}

std::unexpected<Error> invalid(const Node& member, const std::string& reason) {
    return invalid(settings::to_string(member.key_place) + ": " + reason);
}

Result<void> set_delivery(Workload& workload, const std::string& text) {
    if (text != "cumulative" && text != "individual" && text != "unordered") {
        return invalid("must be cumulative, individual or unordered, not " + settings::shown(text));
    }
    workload.modes = {text == "unordered"    ? DeliveryMode::unordered
                      : text == "individual" ? DeliveryMode::individual
                                             : DeliveryMode::cumulative};
    return {};
}

template <class T>
Setter in_range(T Workload::* field, Result<T> (*parse)(std::string_view), T min, T max,
                const std::string& expected) {
    return [=](Workload& workload, const std::string& text) -> Result<void> {
        const Result<T> value = parse(text);
        if (!value || *value < min || *value > max) {
            return invalid("must be " + expected + ", not " + settings::shown(text));
        }
        workload.*field = *value;
        return {};
    };
}

Setter integer(std::int64_t Workload::* field, std::int64_t min, std::int64_t max) {
    return in_range(field, settings::parse_whole, min, max,
                    formatted("an integer from {} to {}", min, max));
}

Setter number(double Workload::* field, int max) {
    return in_range<double>(field, settings::parse_real, 0, max,
                            "a number from 0 to " + std::to_string(max));
}

Setter delay(Nanoseconds Workload::* field) {
    return in_range<Nanoseconds>(field, settings::parse_duration, {}, std::chrono::seconds(10),
                                 "a duration from 0s to 10s");
}

Setter boolean(bool Workload::* field) {
    return in_range(field, settings::parse_yaml_boolean, false, true, "true or false");
}

Result<void> set_description(Workload& workload, const std::string& text) {
    workload.description = text;
    return {};
}

const std::map<std::string_view, Setter>& setters() {
    using namespace std::chrono_literals;
    static const std::map<std::string_view, Setter> table{
        {"description", set_description},
        {"duration", in_range<Nanoseconds>(&Workload::duration, settings::parse_duration, 10ms, 24h,
                                           "a duration from 10ms to 24h")},
        {"target", number(&Workload::target, 1'000)},
        {"partitions", integer(&Workload::partitions, 1, 1'000'000)},
        {"active_partitions", integer(&Workload::active_partitions, 0, 1'000'000)},
        {"recent_percent", integer(&Workload::recent_percent, 0, 100)},
        {"zipf", number(&Workload::zipf, 10)},
        {"hold_snapshot", boolean(&Workload::hold_snapshot)},
        {"delivery", set_delivery},
        {"producers", integer(&Workload::producers, 0, kMaxConnections)},
        {"kv_put", boolean(&Workload::kv_put)},
        {"push_batch", integer(&Workload::push_batch, 1, 10'000)},
        {"scatter", boolean(&Workload::scatter)},
        {"rate", integer(&Workload::rate, 0, 10'000'000)},
        {"max_backlog", integer(&Workload::max_backlog, 0, 1'000'000)},
        {"noisy_partitions", integer(&Workload::noisy_partitions, 0, 100'000)},
        {"backlog_per_second", integer(&Workload::backlog_per_second, 0, 10'000'000)},
        {"backlog_segment", integer(&Workload::backlog_segment, 1, 1'000)},
        {"priorities", integer(&Workload::priorities, 1, 6)},
        {"tracked_every", integer(&Workload::tracked_every, 0, 1'000)},
        {"consumers", integer(&Workload::consumers, 0, kMaxConnections)},
        {"pop_batch", integer(&Workload::pop_batch, 1, 10'000)},
        {"pop_partitions", integer(&Workload::pop_partitions, 1, 1'000)},
        {"gather", delay(&Workload::gather)},
        {"poll_interval", delay(&Workload::poll_interval)},
        {"work_time", delay(&Workload::work_time)},
        {"noisy_work_time", delay(&Workload::noisy_work_time)},
        {"ack_last_only", boolean(&Workload::ack_last_only)},
        {"ack_each", boolean(&Workload::ack_each)},
        {"ack_next", boolean(&Workload::ack_next)},
        {"transact", boolean(&Workload::transact)},
        {"sqs", boolean(&Workload::sqs)},
        {"groups", integer(&Workload::groups, 1, 100)},
        {"stages", integer(&Workload::stages, 1, 100)},
    };
    return table;
}

/// Checks that a node is a map without repeated keys.
Result<void> check_map(const Node& node) {
    if (!node.is(Node::Kind::map)) {
        return invalid(node, settings::shown(node.key) + " must be a map of options");
    }
    std::set<std::string_view> keys;
    for (const Node& member : node.members) {
        if (!keys.insert(member.key).second) {
            return invalid(member, settings::shown(member.key) + " appears twice");
        }
    }
    return {};
}

Result<void> read_queue_options(const Node& node, std::string& out) {
    json::Writer writer(out);
    writer.begin_object();
    for (const Node& member : node.members) {
        if (!member.is(Node::Kind::scalar)) {
            return invalid(member, settings::shown(member.key) + " must have a single value");
        }
        writer.key(member.key);
        if (!member.quoted && json::check(member.text)) {
            writer.raw(member.text);
        } else {
            writer.string(member.text);
        }
    }
    writer.end_object();
    return check_map(node);
}

Result<Workload> read_workload(const Node& node) {
    if (auto ok = check_map(node); !ok) {
        return fail(ok.error());
    }
    Workload workload{.name = node.key};
    for (const Node& member : node.members) {
        if (member.key == "queue_options") {
            if (auto ok = read_queue_options(member, workload.queue_options); !ok) {
                return fail(ok.error());
            }
        } else if (!member.is(Node::Kind::scalar)) {
            return invalid(member, settings::shown(member.key) + " must have a single value");
        } else if (auto ok = set_option(workload, member.key, member.text); !ok) {
            return invalid(member, ok.error().message);
        }
    }
    if (auto ok = validate(workload); !ok) {
        return invalid(node, ok.error().message);
    }
    return workload;
}

} // namespace

Result<void> set_option(Workload& workload, std::string_view key, const std::string& value) {
    const auto setter = setters().find(key);
    if (setter == setters().end()) {
        std::vector<std::string_view> known;
        for (const auto& entry : setters()) {
            known.push_back(entry.first);
        }
        const std::string guess = settings::nearest(key, known);
        return invalid("unknown option " + settings::shown(key) +
                       (guess.empty() ? "" : "; did you mean " + guess + "?"));
    }
    if (auto ok = setter->second(workload, value); !ok) {
        return invalid(std::string(key) + " " + ok.error().message);
    }
    return {};
}

Result<void> validate(const Workload& workload) {
    const std::string name = "workload " + settings::shown(workload.name);
    if (workload.producers == 0 && (workload.consumers == 0 || workload.backlog_per_second == 0)) {
        return invalid(name + " needs producers, or consumers and backlog_per_second");
    }
    if (workload.producers == 0 && workload.rate > 0) {
        return invalid(name + " has a rate but no producers");
    }
    if (workload.kv_put &&
        (workload.consumers > 0 || workload.rate > 0 || workload.push_batch > 1)) {
        return invalid(name + " cannot combine kv_put with consumers, rate or push_batch");
    }
    if ((workload.max_backlog > 0 || workload.noisy_partitions > 0) &&
        (workload.consumers == 0 || workload.groups > 1)) {
        return invalid(name + " needs one group of consumers for max_backlog or noisy_partitions");
    }
    if (workload.transact && (workload.stages < 2 || workload.producers > 0)) {
        return invalid(name + " needs at least two stages and no producers for transact");
    }
    if (workload.ack_next && (workload.ack_each || workload.transact || workload.sqs)) {
        return invalid(name + " cannot combine ack_next with ack_each, transact or sqs");
    }
    if (workload.ack_each && (workload.ack_last_only || workload.transact)) {
        return invalid(name + " cannot combine ack_each with ack_last_only or transact");
    }
    if (workload.sqs &&
        (workload.modes.empty() || workload.modes.front() == DeliveryMode::cumulative ||
         workload.push_batch > kMaxSqsBatch || workload.pop_batch > kMaxSqsBatch ||
         workload.groups * workload.stages > 1 || workload.ack_each ||
         workload.noisy_partitions > 0)) {
        return invalid(name + " needs, for sqs, individual acks, batches of at most 10, one group "
                              "and stage, and neither ack_each nor noisy_partitions");
    }
    if (workload.active_partitions > workload.partitions) {
        return invalid(name + " has more active_partitions than partitions");
    }
    if (workload.consumers * workload.groups * workload.stages > kMaxConnections) {
        return invalid(formatted("{} has more than {} consumers", name, kMaxConnections));
    }
    return {};
}

Result<std::vector<Workload>> read_workloads(const std::string& file, const std::string& text) {
    settings::Problems problems;
    const Node root = settings::yaml::read(file, text, problems);
    if (!problems.empty()) {
        return invalid(problems.front());
    }
    if (root.members.empty()) {
        return invalid(file + ": expected a map from workload names to their options");
    }
    if (auto ok = check_map(root); !ok) {
        return fail(ok.error());
    }
    std::vector<Workload> workloads;
    for (const Node& member : root.members) {
        auto workload = read_workload(member);
        if (!workload) {
            return fail(workload.error());
        }
        workloads.push_back(std::move(*workload));
    }
    return workloads;
}

} // namespace queen::bench
