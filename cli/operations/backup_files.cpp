#include "cli/operations/backup_files.hpp"

#include "app/embedded/data_directory.hpp"
#include "base/json/json.hpp"
#include "base/text/text_input.hpp"
#include "cli/operations/installation.hpp"
#include "spool/files.hpp"

#include <unistd.h>

#define XXH_STATIC_LINKING_ONLY
#include <xxhash.h>

#include <algorithm>
#include <cerrno>
#include <iomanip>
#include <limits>
#include <map>
#include <sstream>

namespace queen::ctl {
namespace {

namespace fs = std::filesystem;
using Checksums = std::map<std::string, std::string>; ///< by relative path

constexpr std::int64_t kFormat = 1;
constexpr const char* kManifestName = "manifest.json";
constexpr const char* kSpoolName = "spool";
constexpr auto kNoLimit = std::numeric_limits<std::size_t>::max();

bool is_missing(const fs::path& path) {
    return access(path.c_str(), F_OK) != 0 && errno == ENOENT;
}

std::unexpected<Error> unreadable(const fs::path& path, const Error& error) {
    return fail(Errc::corrupt, path.string() + " " + error.message);
}

Result<void> write_durably(const fs::path& path, const std::string& bytes) {
    return spool::make_directory(path.parent_path())
        .and_then([&] { return app::replace_file(path, bytes, {}); })
        .and_then([&] { return spool::sync_directory(path.parent_path()); });
}

Result<void> copy_durably(const fs::path& from, const fs::path& to) {
    const auto bytes = read_input(from, kNoLimit);
    return bytes ? write_durably(to, *bytes) : unreadable(from, bytes.error());
}

/// Adds the XXH64 of `root / name`, as xxhsum prints it.
Result<void> add_checksum(Checksums& checksums, const fs::path& root, const fs::path& name) {
    const auto file = open_input(root / name);
    XXH64_state_t state;
    XXH64_reset(&state, 0);
    while (true) {
        const auto chunk = file.and_then([](const Descriptor& in) { return read_chunk(in.get()); });
        if (!chunk) {
            return unreadable(root / name, chunk.error());
        }
        if (chunk->empty()) {
            break;
        }
        XXH64_update(&state, chunk->data(), chunk->size());
    }
    std::ostringstream hex;
    hex << std::hex << std::setfill('0') << std::setw(16) << XXH64_digest(&state);
    checksums[name] = hex.str();
    return {};
}

/// The checksums of the spool in `root / directory`.
Result<Checksums> spool_checksums(const fs::path& root, const fs::path& directory = {}) {
    Checksums checksums;
    const auto add = [&](const fs::path& name) {
        return add_checksum(checksums, root, directory / name);
    };
    return spool::for_each_file(root / directory, add).transform([&] { return checksums; });
}

Result<Checksums> backup_checksums(const fs::path& backup) {
    return spool_checksums(backup, kSpoolName).and_then([&](Checksums checksums) {
        return add_checksum(checksums, backup, kArchiveName).transform([&] { return checksums; });
    });
}

std::string manifest_text(const Manifest& manifest, const Checksums& checksums) {
    std::string text;
    json::Writer out(text);
    out.begin_object().key("format").integer(kFormat);
    out.key("startedAt").string(manifest.started_at);
    out.key("schemaVersion").integer(manifest.schema_version);
    out.key("postgresMajor").integer(manifest.postgres_major);
    out.key("keyCheck").string(manifest.key_check);
    out.key("xxh64").begin_object();
    for (const auto& [name, checksum] : checksums) {
        out.key(name).string(checksum);
    }
    out.end_object().end_object();
    return text + "\n";
}

Result<void> compare_checksums(const fs::path& backup, json::Value recorded) {
    auto found = backup_checksums(backup);
    if (!found) {
        return fail(found.error());
    }
    for (std::size_t i = 0; i < recorded.size(); ++i) {
        const auto file = found->extract(std::string(recorded.key_at(i)));
        if (!file || file.mapped() != recorded.value_at(i).string()) {
            return fail(Errc::corrupt, (backup / recorded.key_at(i)).string() +
                                           (file ? " does not match its checksum" : " is missing"));
        }
    }
    if (!found->empty()) {
        return fail(Errc::corrupt,
                    (backup / found->begin()->first).string() + " is not listed in the manifest");
    }
    return {};
}

} // namespace

Result<void> write_backup(const fs::path& backup, const Manifest& manifest,
                          const std::function<Result<void>()>& fill) {
    const bool created = is_missing(backup);
    if (auto made = spool::make_directory(backup); !made) {
        return made;
    }
    std::error_code error;
    // Creating the subdirectory is atomic, so only one of two concurrent backups continues.
    if (!fs::is_empty(backup, error) || !fs::create_directory(backup / kSpoolName, error)) {
        return error ? fail(app::system_error("cannot write to", backup.string(), error.value()))
                     : fail(Errc::conflict, backup.string() + " is not an empty directory");
    }
    const auto finish = [&](const Checksums& checksums) {
        return write_durably(backup / kManifestName, manifest_text(manifest, checksums));
    };
    auto written = fill().and_then([&] { return backup_checksums(backup); }).and_then(finish);
    if (!written) {
        for (const char* name : {kManifestName, kArchiveName, kSpoolName}) {
            fs::remove_all(backup / name, error);
        }
        if (created) {
            fs::remove(backup, error);
        }
    }
    return written;
}

Result<Manifest> verify_backup(const fs::path& backup) {
    const auto path = backup / kManifestName;
    if (is_missing(path)) {
        return fail(Errc::corrupt,
                    backup.string() + " is not a complete backup: it has no " + kManifestName);
    }
    const auto text = read_input(path, kNoLimit).and_then(decode_text);
    if (!text) {
        return unreadable(path, text.error());
    }
    const auto document = json::Document::parse(*text);
    const json::Value root = document ? document->root() : json::Value();
    const auto schema = root["schemaVersion"].integer();
    const auto postgres = root["postgresMajor"].integer();
    if (root["format"].integer() != kFormat || !schema || !postgres ||
        !root["xxh64"].is(json::Kind::object)) {
        return fail(Errc::unsupported, path.string() + " is damaged or from a later release");
    }
    return compare_checksums(backup, root["xxh64"]).transform([&] {
        return Manifest{std::string(root["startedAt"].string()), *schema, *postgres,
                        std::string(root["keyCheck"].string())};
    });
}

Result<void> save_spool(const fs::path& spool, const fs::path& backup) {
    return spool::for_each_file(spool, [&](const fs::path& name) {
        const auto copied = copy_durably(spool / name, backup / kSpoolName / name);
        return !copied && is_missing(spool / name) ? Result<void>() : copied;
    });
}

Result<void> restore_spool(const fs::path& backup, const fs::path& spool,
                           const std::function<Result<void>()>& load_database) {
    const auto saved = spool_checksums(backup / kSpoolName);
    if (saved && saved->empty()) {
        return load_database();
    }
    const auto lock = check_owner(is_missing(spool) ? spool.parent_path() : spool).and_then([&] {
        return spool::lock_directory(spool);
    });
    const auto present = spool_checksums(spool);
    if (const Error* error = first_error(saved, lock, present)) {
        return fail(*error);
    }
    // Identical files remain from an interrupted restore, or when only the database moves.
    if (!std::includes(saved->begin(), saved->end(), present->begin(), present->end())) {
        return fail(Errc::conflict, spool.string() + " contains messages that are not in the "
                                                     "backup; move that directory away first");
    }
    std::vector<fs::path> copies;
    Result<void> restored;
    for (const auto& [name, checksum] : *saved) {
        if (restored && !present->contains(name)) {
            restored = copy_durably(backup / kSpoolName / name, copies.emplace_back(spool / name));
        }
    }
    restored = restored.and_then(load_database);
    if (!restored) {
        for (const fs::path& copy : copies) {
            unlink(copy.c_str());
        }
    }
    return restored;
}

} // namespace queen::ctl
