#include "replay/replay_queue.hpp"

#include "cli/client.hpp"
#include "replay/queue_description.hpp"

#include <algorithm>
#include <cmath>

namespace queen::bench::replay {
namespace {

using namespace std::chrono_literals;

/// A period has whole seconds, so the count makes up for the rest. A bucket's period is arbitrary,
/// and a long one keeps the rounding small.
conformance::Rate at_speed(conformance::Rate rate, double speed, bool sliding) {
    if (rate.count == 0 || speed == 1) {
        return rate;
    }
    const auto gap = std::chrono::duration<double>(rate.gap()) / speed;
    const auto period = std::min<std::chrono::seconds>(
        std::chrono::ceil<std::chrono::seconds>(gap * (sliding ? rate.count : 100)), 30 * 24h);
    return {std::clamp<std::int64_t>(std::llround(period / gap), 1, 1'000'000), period};
}

} // namespace

Nanoseconds create_queue(const Endpoint& broker, const Recording& recording, double speed) {
    conformance::QueueRules rules = recording.rules;
    Nanoseconds longest{};
    const auto scale = [&](conformance::Rate& rate, bool sliding) {
        rate = at_speed(rate, speed, sliding);
        longest = std::max<Nanoseconds>(longest, sliding ? 2 * rate.period : rate.gap());
    };
    scale(rules.limit.rate, rules.limit.sliding);
    scale(rules.per_key.rate, rules.per_key.sliding);
    for (Nanoseconds* time : {&rules.delay, &rules.window, &rules.min_pop_wait}) {
        *time = std::chrono::round<Nanoseconds>(*time / speed);
    }

    std::string body;
    json::Writer out(body);
    out.begin_object().key("queue").string(recording.queue).key("options").begin_object();
    if (recording.delivery == DeliveryMode::unordered) {
        out.key("ordering").string("none");
    } else if (recording.delivery == DeliveryMode::individual) {
        out.key("ackMode").string("individual");
    }
    if (!recording.runs.empty()) { // a replay neither renews leases nor gives up
        out.key("leaseTime").integer(7 * 24h / 1s).key("retryLimit").integer(INT32_MAX);
    }
    write_options(out, rules);
    out.end_object().end_object();
    BlockingClient client(broker);
    client.call("POST", "/api/v1/configure", body);

    const std::string path = "/api/v1/resources/queues" + ctl::segment(recording.queue);
    for (auto& [key, values] : rules.overrides) {
        if (values.rate) {
            scale(*values.rate, rules.per_key.sliding);
        }
        body.clear();
        json::Writer fields(body);
        write_override(fields.begin_object(), values);
        fields.end_object();
        client.call("PUT", path + "/limits" + ctl::segment(key), body);
    }
    for (const std::string& key : recording.partitions) {
        if (const std::int64_t weight = rules.weight_of(key); weight != 1) {
            client.call("PUT", path + "/weights" + ctl::segment(key),
                        R"({"weight":)" + std::to_string(weight) + "}");
        }
    }
    return longest + rules.delay + rules.window + rules.min_pop_wait;
}

} // namespace queen::bench::replay
