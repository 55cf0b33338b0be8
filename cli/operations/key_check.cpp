#include "base/text/formatted.hpp"
#include "cli/operations/checks.hpp"
#include "cli/operations/encrypted_data.hpp"
#include "model/encryption.hpp"

#include <map>
#include <set>
#include <string>

namespace queen::ctl {
namespace {

using Status = Finding::Status;
using QueuesByKind = std::map<std::string, std::set<std::string>>;

/// Such as "messages of queue a and 2 more, steps of queue b".
std::string describe(const QueuesByKind& found) {
    std::string text;
    for (const auto& [kind, queues] : found) {
        text.append(text.empty() ? "" : ", ").append(kind).append(" of queue ");
        text += *queues.begin();
        if (queues.size() > 1) {
            text += formatted(" and {} more", queues.size() - 1);
        }
    }
    return text;
}

} // namespace

Finding check_keys(const Database& database, const settings::Settings& settings, Coverage wanted) {
    const std::string name = "encryption keys";
    const settings::EncryptionSettings& keys = settings.encryption;
    const auto current = Cipher::from_hex(keys.key);
    const auto all = Cipher::from_hex(keys.key, keys.decryption_keys);
    QueuesByKind old;
    QueuesByKind lost;
    const EncryptedVisitor classify = [&](const EncryptedValue& value) {
        if (!current || !current->open(value.envelope)) {
            QueuesByKind& found = all && all->open(value.envelope) ? old : lost;
            found[std::string(value.kind)].emplace(value.queue);
        }
    };
    // In this order, because messages move from the spool to the database.
    const auto spooled = visit_encrypted_spool(settings.spool.directory, classify);
    const auto read = visit_encrypted_rows(database, wanted, classify);

    if (!lost.empty()) {
        return {name, Status::error, "no configured key decrypts " + describe(lost),
                "Add the previous key to encryption.decryption_keys."};
    }
    if (!read) {
        return {name, Status::skipped, read.error().message,
                "Start a broker first, and use a role that can read its tables."};
    }
    if (!spooled) {
        return {name, Status::skipped, spooled.error().message, "Run this as the broker's user."};
    }
    if (!old.empty()) {
        return {name, Status::ok,
                "encryption.decryption_keys is still needed for " + describe(old)};
    }
    if (keys.decryption_keys.empty()) {
        return {name, Status::ok,
                *read == Coverage::sample ? "no key is missing for a sample of the data"
                                          : "no key is missing"};
    }
    if (*read == Coverage::sample) {
        return {name, Status::skipped,
                "a sample cannot show whether encryption.decryption_keys is needed",
                "Run `queenctl doctor --full` before you remove a key."};
    }
    return {name, Status::ok,
            "the database and this broker's spool do not need encryption.decryption_keys; "
            "backups and other brokers' spools may"};
}

} // namespace queen::ctl
