// Finds the encrypted values in a broker's database and spool.
#pragma once
#include "cli/operations/installation.hpp"

#include <filesystem>
#include <functional>
#include <string_view>

namespace queen::ctl {

/// The views last for one call of the visitor.
struct EncryptedValue {
    std::string_view kind; ///< in the plural, such as "dead letters"
    std::string_view queue;
    std::string_view envelope;
};
using EncryptedVisitor = std::function<void(const EncryptedValue&)>;

enum class Coverage { sample, everything };

/// Reads one snapshot, because values move between tables. It may visit a value twice.
/// @return `everything` also if the sample has left nothing out
/// @errors that of a statement
Result<Coverage> visit_encrypted_rows(const Database& database, Coverage wanted,
                                      const EncryptedVisitor& visit);

/// Includes the rejected and damaged files. A missing directory is empty.
/// @errors internal: a file or directory cannot be read
Result<void> visit_encrypted_spool(const std::filesystem::path& directory,
                                   const EncryptedVisitor& visit);

} // namespace queen::ctl
