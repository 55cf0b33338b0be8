#include "broker/jobs/payload_scan.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "broker/push/encryption.hpp"
#include "model/encryption.hpp"
#include "model/headers.hpp"
#include "model/job_fields.hpp"
#include "model/segment.hpp"
#include "store/database.hpp"

#include <charconv>

namespace queen::broker {
namespace {

/// A part ends when it has decompressed this much. A guess.
constexpr std::size_t kMaxScannedBytes = std::size_t{16} << 20;
/// The names of members can be data too, so each job may have a path of its own.
constexpr std::size_t kMaxPaths = 20;

/// See queen.scan_payloads_v1.
struct StoredPayloads {
    std::string key;
    std::int64_t first, last;
    std::optional<std::string> stored;
    bool encrypted, compressed;
};

const store::Query<std::vector<StoredPayloads>(Uuid queue, std::optional<std::string> state,
                                               ScanPlace)>
    kScanPayloads{"scan_payloads", "select * from queen.scan_payloads_v1($1, $2, $3, $4, $5)",
                  store::kRead};

class PayloadMatcher {
public:
    PayloadMatcher(const JobSearch& search, ScanBounds bounds, const Cipher* cipher,
                   ScannedPart& part)
        : search_(search), bounds_(bounds), cipher_(cipher), part_(part) {}

    void read(const std::vector<StoredPayloads>& rows) {
        for (auto row = rows.begin(); row != rows.end() && !is_full(); ++row) {
            part_.next.key = row->key;
            part_.next.position = row->first;
            if (row->stored && part_.next.source == ScanPlace::kMessages) {
                read_segment(*row, *row->stored);
            } else if (row->stored) {
                read_row(*row, *row->stored);
            }
        }
    }

private:
    bool is_full() const {
        return bytes_ >= kMaxScannedBytes || part_.matches.size() >= bounds_.matches ||
               (part_.next.source == ScanPlace::kMessages && keys_ >= bounds_.partitions);
    }

    void read_segment(const StoredPayloads& row, std::string_view blob) {
        const Decoded segment = decode_segment(blob);
        for (std::int64_t offset = row.last; offset >= row.first && !is_full(); --offset) {
            part_.next.position = offset;
            const auto index = static_cast<std::size_t>(offset - row.first);
            examine(row.key, segment ? (*segment)->at(index) : nullptr);
        }
    }

    void read_row(const StoredPayloads& row, const std::string& stored) {
        const auto bytes = row.compressed ? decompress_segment(stored, kMaxScannedBytes) : stored;
        Frame frame;
        frame.payload = bytes ? std::string_view(*bytes) : "";
        frame.encrypted = row.encrypted;
        examine(row.key, bytes ? &frame : nullptr);
    }

    /// @param frame null if it is damaged
    void examine(const std::string& key, const Frame* frame) {
        ++part_.examined;
        if (frame == nullptr) {
            ++part_.unreadable;
            return;
        }
        bytes_ += frame->payload.size();
        const auto clear = decrypt(frame->payload, frame->encrypted, cipher_, decrypted_);
        part_.unreadable += clear ? 0 : 1;
        auto match = clear ? search_.arguments.match(*clear) : std::nullopt;
        if (match && match->task.empty()) {
            match->task = JobFields::of_members(detach_headers(*clear).options).task;
        }
        if (!match || search_.task.value_or(match->task) != match->task) {
            return;
        }
        if (part_.paths.size() < kMaxPaths) {
            part_.paths.insert(match->paths.begin(), match->paths.end());
        }
        keys_ += part_.keys.empty() || part_.keys.back() != key ? 1U : 0U;
        part_.keys.push_back(key);
        part_.positions.push_back(part_.next.position);
        part_.matches.push_back({std::move(match->task),
                                 std::string(detach_headers(*clear).payload),
                                 std::string(frame->transaction_id)});
    }

    const JobSearch& search_;
    ScanBounds bounds_;
    const Cipher* cipher_;
    ScannedPart& part_;
    std::string decrypted_;
    std::size_t bytes_ = 0, keys_ = 0;
};

} // namespace

/// A cursor is the digit of the source, the position, a colon and the key.
Result<ScanPlace> ScanPlace::of_cursor(std::string_view cursor) {
    constexpr std::int64_t kMaxPosition = std::int64_t{1} << 53;
    const std::size_t colon = cursor.find(':');
    if (colon != std::string_view::npos && colon > 1) {
        const std::string_view key = cursor.substr(colon + 1);
        ScanPlace place{cursor.front() - '0', std::string(key), -1};
        const bool is_number =
            std::from_chars(&cursor[1], &cursor[colon], place.position).ptr == &cursor[colon];
        const bool has_key = place.source == kMessages || place.source == kDeadLetters
                                 ? parse_uuid(key).has_value()
                                 : !key.contains('\0');
        if (is_number && has_key && place.source >= kTimers && place.source < kEnd &&
            place.position >= 0 && place.position < kMaxPosition) {
            return place;
        }
    }
    return fail(Errc::invalid_argument, "after must be the next value of a previous response");
}

std::optional<std::string> ScanPlace::cursor() const {
    if (!key) {
        return std::nullopt;
    }
    return formatted("{}{}:{}", source, position, *key);
}

Task<Result<ScannedPart>> scan_payloads(Engine& engine, std::string_view tenant, Uuid queue,
                                        const JobSearch& search, ScanBounds bounds) {
    ScannedPart part;
    part.next = search.after;
    while (part.next.source < ScanPlace::kEnd) {
        QUEEN_TRY(
            const auto rows,
            engine.database.run(kScanPayloads(queue, search.state, part.next).owned_by(tenant)));
        if (!rows.empty()) {
            PayloadMatcher(search, bounds, engine.encryption.cipher(), part).read(rows);
            break;
        }
        part.next = ScanPlace{part.next.source + 1};
    }
    co_return part;
}

} // namespace queen::broker
