// Paging through a list that grows at its front.
#pragma once
#include "base/json/json.hpp"
#include "base/text/formatted.hpp"
#include "broker/messages/page_cursor.hpp"
#include "broker/shared_reads.hpp"

#include <chrono>
#include <deque>
#include <mutex>
#include <unordered_map>

namespace queen::broker {

/// The page that a client asks for.
template <class Key>
struct PageRequest {
    std::int32_t limit = 0;
    std::int32_t offset = 0; ///< ignored with `after`
    std::optional<Key> after{};
};

/// A page as the database reads it: `limit` rows, after skipping `skip` rows that follow `after`.
template <class Key>
struct Page {
    std::string list; ///< identifies the tenant and the filters
    std::int32_t limit = 0;
    std::int32_t offset = 0; ///< as requested
    std::int32_t skip = 0;
    std::optional<Key> after{};

    /// Identifies the page in SharedReads.
    std::string key() const {
        return SharedReads::key({list, std::to_string(limit), std::to_string(offset),
                                 after ? write_cursor(*after) : ""});
    }

    void write(json::Writer& out, const std::optional<Key>& next) const {
        out.key("pagination").begin_object();
        out.key("limit").integer(limit).key("offset").integer(offset).key("next");
        next ? out.string(write_cursor(*next)) : out.null();
        out.end_object();
    }
};

/// Formats an optional filter for SharedReads::key().
inline std::string key_part(const std::optional<std::string>& name) {
    return name ? "=" + *name : "";
}
inline std::string key_part(const std::optional<WallTime>& time) {
    return time ? std::to_string(time->time_since_epoch().count()) : "";
}

/// Remembers where pages ended, for clients that page by offset. New rows would make such a client
/// see rows twice, so a page that starts where an earlier one ended continues after that page's
/// last row. The database then also need not count the rows before it.
///
/// This is only a hint. After kKeep, beyond kMaxEnds, or on another broker, an offset is counted
/// from the newest row.
/// Locks: `mutex_` is a leaf.
/// @thread any
template <class Key>
class Pager {
public:
    static constexpr std::size_t kMaxEnds = 4096;   ///< 4 MiB with the longest names
    static constexpr std::chrono::minutes kKeep{5}; ///< time for a person to read a page (guess)

    explicit Pager(const Clock& clock) : clock_(clock) {}

    Page<Key> locate(std::string list, const PageRequest<Key>& request) const {
        std::optional<Key> after = request.after;
        if (!after && request.offset > 0) {
            const std::lock_guard lock(mutex_);
            const auto found = ends_.find(name_of(list, request.offset));
            if (found != ends_.end() && found->second.until >= clock_.now()) {
                after = found->second.last;
            }
        }
        return {std::move(list), request.limit, request.offset, after ? 0 : request.offset, after};
    }

    /// Records that a page had `rows` rows and ended with `last`.
    void ended(const Page<Key>& page, std::int32_t rows, const Key& last) {
        const std::lock_guard lock(mutex_);
        const SteadyTime now = clock_.now();
        // A client advances its offset either by the limit or by the rows that it received.
        for (const std::int64_t step : {page.limit, rows}) {
            std::string name = name_of(page.list, page.offset + step);
            ends_[name] = {last, now + kKeep, ++version_};
            order_.emplace_back(std::move(name), version_);
        }
        for (; !order_.empty(); order_.pop_front()) {
            const auto oldest = ends_.find(order_.front().first);
            if (oldest == ends_.end() || oldest->second.version != order_.front().second) {
                continue; // it was overwritten
            }
            if (order_.size() <= kMaxEnds && oldest->second.until >= now) {
                break;
            }
            ends_.erase(oldest);
        }
    }

private:
    struct End {
        Key last;
        SteadyTime until;
        std::uint64_t version = 0;
    };

    static std::string name_of(const std::string& list, std::int64_t offset) {
        return formatted("{} {}", offset, list);
    }

    const Clock& clock_;
    mutable std::mutex mutex_;
    std::unordered_map<std::string, End> ends_;
    std::deque<std::pair<std::string, std::uint64_t>> order_; ///< name and version, oldest first
    std::uint64_t version_ = 0;
};

} // namespace queen::broker
