#include "broker/analytics/sample.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "model/names.hpp"

#include <numeric>

namespace queen::broker {
namespace {

using Seconds = std::chrono::duration<double>;
using Millis = std::chrono::duration<double, std::milli>;

void write_count(json::Writer& out, std::string_view name, std::uint64_t count) {
    out.key(name).integer(static_cast<std::int64_t>(count));
}

void write_gauge(json::Writer& out, std::string_view name, std::uint64_t value, Seconds length) {
    out.key(name).number(static_cast<double>(value) * length.count());
}

/// The upper bound of the highest histogram bucket that grew.
Millis longest_since(const LatencyHistogram::Snapshot& before,
                     const LatencyHistogram::Snapshot& after) {
    const auto& bounds = LatencyHistogram::kBoundsMicroseconds;
    for (std::size_t i = LatencyHistogram::kBuckets; i-- > 0;) {
        if (after.buckets[i] > before.buckets[i]) {
            return std::chrono::microseconds(bounds[std::min(i, bounds.size() - 1)]);
        }
    }
    return Millis::zero();
}

void write_resources(json::Writer& out, const BrokerReading& before, const BrokerReading& after,
                     Seconds length) {
    const Seconds user = after.process.cpu_user - before.process.cpu_user;
    const Seconds system = after.process.cpu_system - before.process.cpu_system;
    out.key("cpu_user_seconds").number(user.count());
    out.key("cpu_system_seconds").number(system.count());
    write_gauge(out, "rss_byte_seconds", after.process.resident_bytes, length);
    write_gauge(out, "pool_size_seconds", after.pool_size, length);
    write_gauge(out, "pool_active_seconds", after.pool_active, length);
    write_count(out, "pool_min_free", after.pool_size - after.pool_active);
    write_count(out, "statements", after.statements - before.statements);
    write_count(out, "db_errors", after.db_errors - before.db_errors);
    write_count(out, "loop_lags", after.loop_lag.count() - before.loop_lag.count());
    out.key("loop_lag_sum_ms").number(Millis(after.loop_lag.sum - before.loop_lag.sum).count());
    out.key("loop_lag_max_ms").number(longest_since(before.loop_lag, after.loop_lag).count());
}

void write_traffic(json::Writer& out, const metrics::TrafficTable::Counts& counts) {
    const auto& [messages, requests] = counts;
    const auto acks = std::accumulate(messages.acks.begin(), messages.acks.end(), std::uint64_t{0});
    const auto completed = messages.acks[static_cast<std::size_t>(metrics::AckResult::completed)];
    write_count(out, "push_requests", messages.push_requests);
    write_count(out, "push_messages", messages.push_messages);
    write_count(out, "pop_requests", requests.pops + messages.pop_empty);
    write_count(out, "pop_messages", messages.pop_messages);
    write_count(out, "pop_empty", messages.pop_empty);
    write_count(out, "ack_requests", requests.acks);
    write_count(out, "ack_completed", completed);
    write_count(out, "ack_failed", acks - completed);
    write_count(out, "dead_letters", requests.dead_letters);
    write_count(out, "transactions", requests.transactions);
    out.key("lag_sum_ms").number(Millis(messages.lag_sum).count());
    out.key("lag_max_ms").number(Millis(messages.lag_max).count());
}

} // namespace

std::string encode_sample(AnalyticsSample sample) {
    const auto& parked = sample.after.parked;
    for (const auto& [key, count] : parked) {
        sample.traffic.try_emplace(key);
    }
    const auto length = std::chrono::ceil<std::chrono::microseconds>(sample.length);

    std::string text;
    json::Writer out(text);
    out.begin_object();
    out.key("broker").string(sample.broker);
    out.key("process").string(to_string(sample.process));
    out.key("last_sample").integer(sample.number);
    out.key("began_at").string(format_micros(sample.after.at - length));
    out.key("ended_at").string(format_micros(sample.after.at));
    write_resources(out, sample.before, sample.after, length);
    out.key("queues").begin_array();
    for (const auto& [key, counts] : sample.traffic) {
        const auto separator = key.find(kKeySeparator);
        out.begin_object();
        out.key("tenant").string(std::string_view(key).substr(0, separator));
        out.key("queue").string(std::string_view(key).substr(separator + 1));
        write_traffic(out, counts);
        write_gauge(out, "parked_seconds", parked.contains(key) ? parked.at(key) : 0, length);
        out.end_object();
    }
    out.end_array().end_object();
    return text;
}

} // namespace queen::broker
