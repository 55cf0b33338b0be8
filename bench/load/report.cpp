#include "load/report.hpp"

#include "base/text/formatted.hpp"
#include "cli/text_table.hpp"
#include "subject.hpp"

#include <array>
#include <cmath>

namespace queen::bench {
namespace {

using Number = std::optional<double>;

Number divide(Number a, Number b) {
    return a && b && *b > 0 ? Number(*a / *b) : std::nullopt;
}

std::string text(Number value, int digits, const char* unit = "") {
    return value && std::isfinite(*value) ? fixed(*value, digits) + unit : "-";
}

void field(json::Writer& json, std::string_view name, Number value) {
    if (value && std::isfinite(*value)) {
        json.key(name).number(*value);
    } else {
        json.key(name).null();
    }
}

auto latencies_of(const Statistics& s) {
    return std::to_array<std::pair<const char*, const Latencies*>>(
        {{"push", &s.push}, {"pop", &s.pop}, {"ack", &s.ack}, {"delivery", &s.end_to_end}});
}

auto cpu_microseconds(const CpuTimes& cpu, double operations) {
    const double millions = operations / 1e6;
    return std::to_array<std::pair<const char*, Number>>(
        {{"broker", divide(cpu.broker, millions)},
         {"postgres", divide(cpu.postgres, millions)},
         {"generator", divide(cpu.generator, millions)}});
}

void write_cpu(json::Writer& json, std::string_view name, const CpuTimes& cpu, double operations) {
    json.key(name).begin_object();
    for (const auto& [process, microseconds] : cpu_microseconds(cpu, operations)) {
        field(json, process, microseconds);
    }
    json.end_object();
}

Number wal_per_message(const Measurement& measurement) {
    return divide(measurement.wal_bytes, measurement.messages(measurement.timeline.back()));
}

/// Prints throughput and memory for each tenth of the run.
void print_timeline(std::ostream& out, const Measurement& measurement) {
    const std::vector<Sample>& timeline = measurement.timeline;
    const std::size_t step = std::max<std::size_t>(1, timeline.size() / 10);
    Number first, last;
    std::string memory;
    out << "  msg/s over time:";
    for (std::size_t i = step; i < timeline.size(); i += step) {
        last = measurement.rate(timeline[i - step], timeline[i]);
        first = first ? first : last;
        out << " " << text(last, 0);
        memory.append(" ").append(text(timeline[i].broker_rss_mib, 0));
    }
    out << " (last/first " << text(divide(last, first), 2) << ")\n  broker RSS in MiB:" << memory
        << "\n";
}

struct Ratios {
    Number time, cpu;
};

Ratios ratios_of(const CaseCost& cost, const CaseCost& reference) {
    const auto time = [](const CaseCost& c) { return divide(c.seconds, c.operations); };
    const auto cpu = [](const CaseCost& c) {
        return c.cpu.broker && c.cpu.postgres
                   ? divide(*c.cpu.broker + *c.cpu.postgres, c.operations)
                   : Number();
    };
    return {divide(time(cost), time(reference)), divide(cpu(cost), cpu(reference))};
}

} // namespace

void print(std::ostream& out, const Verification& v) {
    out << "  verified " << v.verified << " deliveries: " << v.lost << " lost, " << v.duplicated
        << " duplicated, " << v.out_of_order << " out of order, " << v.corrupt << " corrupt, "
        << v.redelivered << " redelivered\n";
    if (!v.clean()) {
        out << "  FAILED: " << v.first_violation << "\n";
    }
}

void write(json::Writer& json, const Verification& v) {
    json.begin_object();
    json.key("verified").integer(v.verified);
    json.key("lost").integer(v.lost);
    json.key("duplicated").integer(v.duplicated);
    json.key("outOfOrder").integer(v.out_of_order);
    json.key("corrupt").integer(v.corrupt);
    json.key("redelivered").integer(v.redelivered);
    json.key("firstViolation").string(v.first_violation);
    json.end_object();
}

void print(std::ostream& out, const Measurement& measurement) {
    const Statistics& statistics = measurement.statistics;
    const Sample& end = measurement.timeline.back();
    const Workload& workload = measurement.workload;
    out << ctl::printable(workload.name + ": " + workload.description)
        << (workload.rate > 0 ? formatted(" ({} messages/s offered)", workload.rate) : "") << "\n  "
        << text(end.seconds, 1, " s: ") << text(divide(end.pushed, end.seconds), 0, " pushed/s, ")
        << text(divide(end.delivered, end.seconds), 0, " delivered/s, ")
        << text(divide(end.requests, end.seconds), 0, " requests/s, ") << statistics.empty_pops
        << " empty pops\n";
    for (const auto& [name, latencies] : latencies_of(statistics)) {
        if (latencies->count() > 0) {
            out << "  " << name << " latency in ms: p50 " << text(latencies->milliseconds(0.5), 3)
                << ", p99 " << text(latencies->milliseconds(0.99), 3) << ", max "
                << text(latencies->milliseconds(1), 3) << "\n";
        }
    }
    const char* separator = "  CPU per message in us: ";
    for (const auto& [process, microseconds] :
         cpu_microseconds(measurement.cpu, measurement.messages(end))) {
        out << std::exchange(separator, ", ") << process << " " << text(microseconds, 2);
    }
    out << "\n  WAL per message: " << text(wal_per_message(measurement), 0, " bytes") << "\n";
    print_timeline(out, measurement);
    if (statistics.unsent > 0) {
        out << "  " << statistics.unsent << " pushes were overdue and unsent at the end\n";
    }
    if (statistics.errors > 0) {
        out << "  " << statistics.errors
            << " requests failed; last error: " << statistics.last_error << "\n";
    }
    print(out, measurement.verification);
    if (measurement.verification.clean() && !measurement.clean()) {
        out << "  FAILED: messages were redelivered although no request failed\n";
    }
    out << "\n";
}

void write(json::Writer& json, const Measurement& measurement) {
    const Statistics& statistics = measurement.statistics;
    json.begin_object().key("name").string(measurement.workload.name);
    field(json, "messagesPerSecond", measurement.rate());
    json.key("errors").integer(statistics.errors);
    json.key("emptyPops").integer(statistics.empty_pops);
    json.key("unsentPushes").integer(statistics.unsent);
    json.key("latencyMs").begin_object();
    for (const auto& [name, latencies] : latencies_of(statistics)) {
        if (latencies->count() > 0) {
            json.key(name).begin_object().key("count").integer(latencies->count());
            field(json, "p50", latencies->milliseconds(0.5));
            field(json, "p99", latencies->milliseconds(0.99));
            field(json, "max", latencies->milliseconds(1));
            json.end_object();
        }
    }
    json.end_object();
    write_cpu(json, "cpuUsPerMessage", measurement.cpu,
              measurement.messages(measurement.timeline.back()));
    field(json, "walBytesPerMessage", wal_per_message(measurement));
    json.key("timeline").begin_array();
    for (const Sample& sample : measurement.timeline) {
        field(json.begin_object(), "seconds", sample.seconds);
        json.key("pushed").integer(sample.pushed);
        json.key("delivered").integer(sample.delivered);
        json.key("requests").integer(sample.requests);
        field(json, "brokerRssMiB", sample.broker_rss_mib);
        json.end_object();
    }
    write(json.end_array().key("verification"), measurement.verification);
    json.key("clean").boolean(measurement.clean()).end_object();
}

void print(std::ostream& out, const Suite& suite) {
    ctl::TextTable table({{"workload"},
                          {"msg/s", true},
                          {"result", true},
                          {"target", true},
                          {"SQL limit", true},
                          {"pgmq", true},
                          {"status"}});
    for (const SuiteRow& row : suite.rows) {
        const Measurement& measurement = row.measurement;
        print(out, measurement);
        const char* unit = row.mixed() ? " of pushed" : " U";
        const char* status = row.meets_target(suite.unit) ? "met" : "below target";
        table.add({measurement.workload.name, text(measurement.rate(), 0),
                   text(row.score(suite.unit), 2, unit), text(measurement.workload.target, 2, unit),
                   text(divide(row.sql_limit, suite.unit), 2, " U"),
                   text(divide(row.pgmq, suite.unit), 2, " U"),
                   measurement.clean() ? status : "FAILED verification"});
    }
    out << "U = " << text(suite.unit, 0) << " single-row INSERTs per second\n";
    table.print(out);
}

void write(json::Writer& json, const Suite& suite) {
    field(json.begin_object(), "unit", suite.unit);
    json.key("rows").begin_array();
    for (const SuiteRow& row : suite.rows) {
        field(json.begin_object(), "result", row.score(suite.unit));
        field(json, "target", row.measurement.workload.target);
        json.key("met").boolean(row.meets_target(suite.unit));
        field(json, "sqlLimitPerSecond", row.sql_limit);
        field(json, "pgmqPerSecond", row.pgmq);
        write(json.key("measurement"), row.measurement);
        json.end_object();
    }
    json.end_array().end_object();
}

void print(std::ostream& out, const Comparison& comparison) {
    ctl::TextTable table({{"cost per " + comparison.operation},
                          {"count", true},
                          {"time", true},
                          {"broker CPU", true},
                          {"postgres CPU", true},
                          {"time ratio", true},
                          {"CPU ratio", true}});
    for (const CaseCost& cost : comparison.cases) {
        const auto each = [&](Number seconds) {
            return text(divide(seconds, static_cast<double>(cost.operations) / 1e6), 0, " us");
        };
        const Ratios ratios = ratios_of(cost, comparison.cases.front());
        table.add({cost.name, std::to_string(cost.operations), each(cost.seconds),
                   each(cost.cpu.broker), each(cost.cpu.postgres), text(ratios.time, 2),
                   text(ratios.cpu, 2)});
    }
    table.print(out);
    out << "\n";
}

void write(json::Writer& json, const Comparison& comparison) {
    json.begin_object().key("operation").string(comparison.operation).key("cases").begin_array();
    for (const CaseCost& cost : comparison.cases) {
        const Ratios ratios = ratios_of(cost, comparison.cases.front());
        json.begin_object().key("name").string(cost.name).key("count").integer(cost.operations);
        field(json, "seconds", cost.seconds);
        write_cpu(json, "cpuUsPerOperation", cost.cpu, static_cast<double>(cost.operations));
        field(json, "timeRatio", ratios.time);
        field(json, "cpuRatio", ratios.cpu);
        json.end_object();
    }
    json.end_array().end_object();
}

} // namespace queen::bench
