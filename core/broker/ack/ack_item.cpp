#include "broker/ack/ack_item.hpp"

#include <array>

namespace queen::broker {

std::string_view name_of(AckStatus status) {
    constexpr std::array<std::string_view, 6> kNames{"completed", "failed",    "retry",
                                                     "dlq",       "postponed", "extend"};
    return kNames.at(static_cast<std::size_t>(status));
}

metrics::AckResult counter_of(AckStatus status) {
    using Counter = metrics::AckResult;
    constexpr std::array kCounters{Counter::completed, Counter::failed, Counter::retry,
                                   Counter::dlq};
    return kCounters.at(static_cast<std::size_t>(status));
}

void AckItem::encrypt_result(const Cipher* cipher) {
    if (cipher != nullptr && !result.empty()) {
        result = cipher->seal(result);
        result_encrypted = true;
    }
}

TxnHash AckItem::hash() const {
    return offset && transaction_id.empty() ? TxnHash{} : hash_transaction_id(transaction_id);
}

std::optional<std::int32_t> AckItem::sql_delay() const {
    return delay.transform([](std::chrono::milliseconds time) {
        const auto seconds = std::chrono::ceil<std::chrono::seconds>(time);
        return static_cast<std::int32_t>(time.count() > INT32_MAX ? -seconds.count()
                                                                  : time.count());
    });
}

std::string AckItem::warning() const {
    return unknown_word.empty()
               ? ""
               : "unknown status '" + unknown_word +
                     "' counts as failed; known: completed, failed, retry, dlq, postponed";
}

const char* ack_errors::of_outcome(std::string_view outcome) {
    static constexpr std::pair<std::string_view, const char*> kReasons[] = {
        {"noop", "already committed: the cursor moved past this message before this ack"},
        {"lost", kLostLease},
        {"stale", "position beyond leased batch"},
        {"unresolved", "unresolvable: transaction not in the ack window (hash purged or never "
                       "pushed); if leased, the message redelivers"},
        {"mismatch", "the message at this offset has another transactionId"},
        {"undelivered",
         "already committed: the message was not delivered again after its last nack"},
        {"rejected", "dlq rejected"},
        {"ended", "already committed: the job is dead or cancelled"},
    };
    for (const auto& [name, reason] : kReasons) {
        if (name == outcome) {
            return reason;
        }
    }
    return nullptr;
}

} // namespace queen::broker
