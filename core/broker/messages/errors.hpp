// The errors of an encrypted queue, which the broker encrypts, decrypts and searches.
#pragma once
#include "base/task.hpp"
#include "broker/ack/ack_item.hpp"
#include "broker/engine.hpp"
#include "broker/messages/selection.hpp"
#include "broker/shared_reads.hpp"

#include <vector>

namespace queen::broker {

/// Encrypts the errors of the items whose queues may hold encrypted messages. It runs a statement
/// only if the broker has a key and an item has an error.
Task<Result<void>> encrypt_errors(store::Database& database, const Cipher* cipher,
                                  std::vector<AckItem*> items);
Task<Result<void>> encrypt_errors(Engine& engine, std::vector<AckItem*> items);

/// Decrypts the errors in a report that has no payload or result.
Task<Report> decrypting_errors(Engine& engine, Task<Report> report);

/// Lets a selection by the text of an error also select encrypted errors.
/// @param queue nullopt for all queues of the tenant
/// @errors undecryptable; invalid_argument if there are too many to search
Task<Result<JobSelection>> with_encrypted_matches(store::Database& database, const Cipher* cipher,
                                                  std::string_view tenant,
                                                  std::optional<std::string> queue,
                                                  JobSelection selection);

} // namespace queen::broker
