#include "store/pg/answers.hpp"

#include "base/json.hpp"
#include "base/text.hpp"

#include <algorithm>
#include <array>

namespace queen::store {
namespace {

using json::Kind;
using json::Value;

/// Reads members of the procedures' answers. The first member that is absent or of another kind is
/// remembered; reads after it return empty values.
class Reader {
public:
    explicit Reader(std::string_view procedure) : procedure_(procedure) {}

    std::int64_t integer(const Value& object, std::string_view name) {
        const auto value = object[name].integer();
        if (!value) {
            fault(name, "an integer");
        }
        return value.value_or(0);
    }
    std::int64_t integer_or(const Value& object, std::string_view name, std::int64_t fallback) {
        return absent(object[name]) ? fallback : integer(object, name);
    }
    bool boolean_or(const Value& object, std::string_view name, bool fallback) {
        if (absent(object[name])) {
            return fallback;
        }
        const auto value = object[name].boolean();
        if (!value) {
            fault(name, "a boolean");
        }
        return value.value_or(fallback);
    }
    std::string string(const Value& object, std::string_view name) {
        if (!object[name].is(Kind::string)) {
            fault(name, "a string");
        }
        return std::string(object[name].string());
    }
    std::string string_or_empty(const Value& object, std::string_view name) {
        return absent(object[name]) ? std::string{} : string(object, name);
    }
    Uuid uuid(const Value& object, std::string_view name) {
        const auto id = parse_uuid(object[name].string());
        if (!id) {
            fault(name, "a uuid");
        }
        return id.value_or(Uuid{});
    }
    WallTime time(const Value& object, std::string_view name) {
        const auto at = parse_time(object[name].string());
        if (!at) {
            fault(name, "a time");
        }
        return at.value_or(WallTime{});
    }

    std::vector<std::int64_t> integers(const Value& object, std::string_view name) {
        const Value list = object[name];
        std::vector<std::int64_t> out;
        for (std::size_t i = 0; i < list.size(); ++i) {
            const auto value = list.at(i).integer();
            if (!value) {
                fault(name, "integers");
                return {};
            }
            out.push_back(*value);
        }
        return out;
    }

    void fault(std::string_view name, std::string_view wanted) {
        if (fault_.empty()) {
            fault_ = std::string(procedure_) + ": member \"" + std::string(name) + "\" is not " +
                     std::string(wanted);
        }
    }
    Result<void> status() const {
        if (!fault_.empty()) {
            return fail(Errc::internal, fault_);
        }
        return {};
    }

private:
    static bool absent(const Value& value) {
        return value.is(Kind::missing) || value.is(Kind::null);
    }

    std::string_view procedure_;
    std::string fault_;
};

Result<json::Document> document(std::string_view procedure, std::string_view text) {
    auto parsed = json::Document::parse(text);
    if (!parsed) {
        return fail(Errc::internal, std::string(procedure) + ": " + parsed.error().message);
    }
    return parsed;
}

/// The value, unless the reader met a fault.
template <class T>
Result<T> unless_faulty(const Reader& read, T value) {
    if (auto status = read.status(); !status) {
        return fail(std::move(status.error()));
    }
    return value;
}

PushOutcome read_push_outcome(Reader& read, const Value& element) {
    if (read.string(element, "status") != "queued") {
        read.fault("status", "queued");
    }
    return {.partition_id = read.uuid(element, "partitionId"),
            .base = Offset{read.integer(element, "baseOffset")},
            .created_at = read.time(element, "createdAt"),
            .window = std::chrono::seconds{read.integer_or(element, "window", 0)},
            .update = {.trusted = read.boolean_or(element, "trusted", false),
                       .tip = Offset{read.integer_or(element, "tip", -1)},
                       .tip_at = element["after"].is(Kind::string) ? read.time(element, "after")
                                                                   : WallTime{},
                       .above = from_hex(element["above"].string()).value_or(""),
                       .below = from_hex(element["below"].string()).value_or("")}};
}

} // namespace

Result<std::vector<PushOutcome>> read_push(std::string_view json, std::size_t segments) {
    const auto parsed = document("log_push_multi_v1", json);
    if (!parsed) {
        return fail(parsed.error());
    }
    Reader read("log_push_multi_v1");
    const Value list = parsed->root();
    if (!list.is(Kind::array) || list.size() != segments) {
        read.fault("", "one element per segment");
    }
    std::vector<PushOutcome> out;
    out.reserve(list.size());
    for (std::size_t i = 0; i < list.size(); ++i) {
        out.push_back(read_push_outcome(read, list.at(i)));
    }
    return unless_faulty(read, std::move(out));
}

Result<HashAckOutcome> read_hash_ack(std::string_view json) {
    const auto parsed = document("log_ack_by_hash_v1", json);
    if (!parsed) {
        return fail(parsed.error());
    }
    Reader read("log_ack_by_hash_v1");
    const Value root = parsed->root();
    HashAckOutcome out;
    out.ok = read.boolean_or(root, "ok", false);
    out.error = read.string_or_empty(root, "error");
    if (!out.ok && out.error.empty()) {
        read.fault("error", "there although ok is not true");
    }
    out.acked = read.integer_or(root, "acked", 0);
    out.lease_released = read.boolean_or(root, "leaseReleased", false);
    out.covered = read.boolean_or(root, "covered", false);
    out.freed = read.boolean_or(root, "freed", false);
    out.dropped = read.boolean_or(root, "dropped", false);
    out.conflated = read.integer_or(root, "conflated", 0);
    if (root["off"].is(Kind::number)) {
        out.head = Offset{read.integer(root, "off")};
    }
    out.queue = read.string_or_empty(root, "queue");
    out.partition = read.string_or_empty(root, "partition");
    for (const auto offset : read.integers(root, "letters")) {
        out.wanted.emplace_back(offset);
    }
    out.completed = read.integer_or(root, "completed", 0);
    const std::array<std::pair<std::string_view, std::vector<std::size_t>*>, 8> lists{{
        {"noop", &out.noop},
        {"stale", &out.stale},
        {"unresolved", &out.unresolved},
        {"mismatch", &out.mismatched},
        {"filed", &out.filed},
        {"rejected", &out.rejected},
        {"dropped", &out.dropped_items},
        {"redelivered", &out.redelivered_items},
    }};
    const Value outcomes = root["outcomes"];
    for (std::size_t i = 0; i < outcomes.size(); ++i) {
        const std::string_view word = outcomes.at(i).string();
        const auto list =
            std::ranges::find(lists, word, [](const auto& pair) { return pair.first; });
        if (list != lists.end()) {
            list->second->push_back(i);
        } else if (word != "applied") {
            read.fault("outcomes", "a list of known outcomes");
        }
    }
    return unless_faulty(read, std::move(out));
}

Result<RenewOutcome> read_renew(std::string_view json) {
    const auto parsed = document("log_renew_lease_v1", json);
    if (!parsed) {
        return fail(parsed.error());
    }
    Reader read("log_renew_lease_v1");
    const Value root = parsed->root();
    RenewOutcome out;
    out.renewed = read.integer(root, "renewed");
    if (root["expiresAt"].is(Kind::string)) {
        out.expires_at = read.time(root, "expiresAt");
    }
    return unless_faulty(read, out);
}

} // namespace queen::store
