#include "broker/messages/errors.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "broker/push/encryption.hpp"
#include "model/encrypted_error.hpp"
#include "store/database.hpp"

#include <map>

namespace queen::broker {
namespace {

using namespace store;

/// Each has up to 6 kB, and the selection lists those that match.
constexpr std::int32_t kMaxSearchedErrors = 20'000;

struct ReportedError {
    Uuid partition_id;
    Text text;
};
struct ErrorToEncrypt {
    std::size_t position; ///< from 1
    ErrorParts parts;
};
struct EncryptedError {
    std::string digest, stored;
};

const Query<std::vector<ErrorToEncrypt>(std::vector<ReportedError>)> kErrorsToEncrypt{
    "errors_to_encrypt",
    "select * from queen.errors_to_encrypt($1, $2)",
    {.lane = Lane::ack, .repeat = Repeat::once}};
const Query<std::vector<EncryptedError>(Tenant, std::optional<std::string> queue, JobSelection,
                                        std::int32_t limit)>
    kEncryptedErrors{"encrypted_errors", "select * from queen.encrypted_errors($1, $2, $3, $4)",
                     kRead};

} // namespace

Task<Result<void>> encrypt_errors(Database& database, const Cipher* cipher,
                                  std::vector<AckItem*> items) {
    std::erase_if(items, [cipher](const AckItem* item) {
        return cipher == nullptr || item->error.empty() || item->error.starts_with(kEncryptedError);
    });
    if (items.empty()) {
        co_return {};
    }
    std::vector<ReportedError> errors;
    errors.reserve(items.size());
    for (const AckItem* item : items) {
        errors.push_back({parse_uuid(item->partition_id).value_or(Uuid()), item->error});
    }
    QUEEN_TRY(const auto rows, database.run(kErrorsToEncrypt(errors)));
    std::map<std::string_view, std::string> encrypted; // equal errors can then share a run
    for (const ErrorToEncrypt& row : rows) {
        std::string& stored = encrypted[row.parts.text];
        if (stored.empty()) {
            stored = encrypt_error(row.parts, *cipher);
        }
        items.at(row.position - 1)->error = stored;
    }
    co_return {};
}

Task<Result<void>> encrypt_errors(Engine& engine, std::vector<AckItem*> items) {
    return encrypt_errors(engine.database, engine.encryption.cipher(), std::move(items));
}

Task<Report> decrypting_errors(Engine& engine, Task<Report> report) {
    QUEEN_TRY(auto jsonb, std::move(report));
    if (jsonb) {
        jsonb = with_readable_errors(std::move(*jsonb), engine.encryption.cipher());
    }
    co_return std::move(jsonb);
}

Task<Result<JobSelection>> with_encrypted_matches(Database& database, const Cipher* cipher,
                                                  std::string_view tenant,
                                                  std::optional<std::string> queue,
                                                  JobSelection selection) {
    if (!selection.error) {
        co_return std::move(selection);
    }
    QUEEN_TRY(
        const auto errors,
        database.run(
            kEncryptedErrors(tenant, queue, selection, kMaxSearchedErrors + 1).owned_by(tenant)));
    if (std::ssize(errors) > kMaxSearchedErrors) {
        co_return fail(Errc::invalid_argument,
                       formatted("a filter by text searches up to {} different encrypted errors; "
                                 "also filter by task, error type or error place",
                                 kMaxSearchedErrors));
    }
    std::string filter = *selection.error;
    for (const auto& [digest, stored] : errors) {
        const auto text = decrypt_error(stored, cipher);
        if (!text) {
            co_return fail(Errc::undecryptable,
                           "no configured key decrypts some errors, so their text cannot be "
                           "searched; add their key to encryption.decryption_keys");
        }
        if (text->contains(*selection.error)) {
            filter += '\001' + digest;
        }
    }
    selection.error = std::move(filter);
    co_return std::move(selection);
}

} // namespace queen::broker
