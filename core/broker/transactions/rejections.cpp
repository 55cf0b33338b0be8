#include "broker/transactions/rejections.hpp"

#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "broker/kv/kv_arguments.hpp"
#include "broker/transactions/transaction_statement.hpp"

namespace queen::broker {
namespace {

using json::Value;
using Verdict = TransactionResult::Verdict;

/// Visits the JSON array in an error's detail, which the connection appends in parentheses.
void for_each_detail(const Error& error, const std::function<void(Value)>& visit) {
    const std::string_view text = error.message;
    const auto begin = text.find('(') + 1;
    const auto document = json::Document::parse(text.substr(begin, text.rfind(')') - begin));
    for (std::size_t i = 0; document && i < document->root().size(); ++i) {
        visit(document->root().at(i));
    }
}

std::size_t position(Value value) {
    return static_cast<std::size_t>(value.integer().value_or(-1));
}

std::string describe(const AckItem& item) {
    return item.offset && item.transaction_id.empty()
               ? "ack of offset " + std::to_string(item.offset->value())
               : "ack of transactionId " + quoted_name(item.transaction_id);
}

/// "prefix: first; second; and 3 more"
TransactionResult rejected(Verdict verdict, std::string text,
                           const std::vector<std::string>& reasons) {
    constexpr std::size_t kMaxListed = 10;
    for (std::size_t i = 0; i < std::min(reasons.size(), kMaxListed); ++i) {
        text += (i > 0 ? "; " : "") + reasons[i];
    }
    if (reasons.size() > kMaxListed) {
        text += formatted("; and {} more", reasons.size() - kMaxListed);
    }
    return {.id = {}, .verdict = verdict, .error = {Errc::conflict, std::move(text), {}}};
}

TransactionResult duplicates(std::span<const RepeatedId> repeats) {
    std::vector<std::string> reasons;
    for (const auto& [tenant, item, first] : repeats) {
        reasons.push_back("transactionId " + quoted_name(item->transaction_id) + " is at offset " +
                          std::to_string(first.value()) + " of queue " + quoted_name(item->queue) +
                          ", partition " + quoted_name(item->partition));
    }
    return rejected(Verdict::duplicate, "QDUP: pushed before: ", reasons);
}

TransactionResult rejected_acks(const Error& error, const TransactionRequest& request) {
    std::vector<std::string> reasons;
    for_each_detail(error, [&](Value rejection) {
        if (const Value lease = rejection["lease"]; lease.is(json::Kind::string)) {
            reasons.push_back("required lease " + quoted_name(lease.string()) + ": " +
                              ack_errors::kLostLease);
            return;
        }
        const std::string outcome(rejection["error"].string());
        const char* const reason = ack_errors::of_outcome(outcome == "dlq" ? "rejected" : outcome);
        const AckItem& item = request.acks.at(request.cycle ? 0 : position(rejection["n"])).item;
        reasons.push_back(describe(item) + " in partition " + item.partition_id + ": " +
                          (reason != nullptr ? reason : outcome));
    });
    if (request.cycle && !reasons.empty()) {
        reasons.resize(1); // all are about its only ack
    }
    return rejected(Verdict::rejected_ack, "QTXN: ", reasons);
}

} // namespace

std::vector<std::pair<std::size_t, bool>> wanted_modes(const Error& error) {
    std::vector<std::pair<std::size_t, bool>> modes;
    for_each_detail(error, [&](Value segment) {
        modes.emplace_back(position(segment["s"]), segment["encrypted"].boolean().value_or(false));
    });
    return modes;
}

std::vector<std::size_t> existing_jobs(const Error& error, const PushLayout& layout) {
    std::vector<std::size_t> items;
    for_each_detail(error, [&](Value job) {
        items.push_back(layout.groups.at(position(job["s"])).items.at(position(job["i"])));
    });
    return items;
}

FailedMessages::Wanted wanted_messages(const Error& error) {
    FailedMessages::Wanted wanted;
    for_each_detail(error, [&](Value set) {
        auto& offsets = wanted[parse_uuid(set["partitionId"].string()).value_or(Uuid{})];
        for (std::size_t i = 0; i < set["offsets"].size(); ++i) {
            offsets.emplace(set["offsets"].at(i).integer().value_or(0));
        }
    });
    return wanted;
}

std::vector<RepeatedId> repeated_ids(const Error& error, const PreparedTransaction& transaction) {
    std::vector<RepeatedId> repeats;
    if (error.sqlstate == "23505" && error.message.starts_with("QDUP")) {
        for_each_detail(error, [&](Value repeat) {
            const auto& group = transaction.layout.groups.at(position(repeat["s"]));
            repeats.push_back({transaction.request.tenant,
                               &transaction.request.pushes[group.items.at(position(repeat["i"]))],
                               Offset{repeat["off"].integer().value_or(-1)}});
        });
    }
    return repeats;
}

TransactionResult rejection_of(Error error, const PreparedTransaction& transaction) {
    const std::string state = error.sqlstate;
    if (const auto repeats = repeated_ids(error, transaction); !repeats.empty()) {
        return duplicates(repeats);
    }
    if (state == "QTXN0") {
        return rejected_acks(error, transaction.request);
    }
    if (auto kv = read_kv_conflict(error)) {
        auto result =
            rejected(Verdict::kv_conflict, "QKV: a required key-value condition failed", {});
        result.kv = std::move(*kv);
        return result;
    }
    if (state == "55P03") {
        error.message = "a partition or cursor is locked in the database; try again";
    }
    const Verdict verdict = state == kCycleRejected  ? Verdict::rejected_ack
                            : state == kCycleSkipped ? Verdict::skipped
                            : state == "QPOS0"       ? Verdict::no_queue
                            : state == "QPOS1"       ? Verdict::bad_position
                                                     : Verdict::failed;
    return {.id = {}, .verdict = verdict, .error = std::move(error)};
}

TransactionResult rejection_of_partition_ids(const TransactionRequest& request) {
    std::vector<std::string> reasons;
    for (const auto& ack : request.acks) {
        if (!parse_uuid(ack.item.partition_id)) {
            reasons.push_back(describe(ack.item) + ": " + ack_errors::kNotAPartition);
        }
    }
    return rejected(Verdict::rejected_ack, "QTXN: ", reasons);
}

std::string quoted_name(std::string_view name) {
    constexpr std::size_t kMaxBytes = 200;
    if (name.size() <= kMaxBytes) {
        return "'" + std::string(name) + "'";
    }
    auto end = kMaxBytes;
    while (end > 0 && (static_cast<unsigned char>(name[end]) & 0xC0U) == 0x80U) {
        --end; // not inside a character
    }
    return "'" + std::string(name.substr(0, end)) + "...'";
}

} // namespace queen::broker
