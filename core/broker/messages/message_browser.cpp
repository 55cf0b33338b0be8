#include "broker/messages/message_browser.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "broker/messages/message_queries.hpp"
#include "broker/messages/message_view.hpp"
#include "model/segment.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

/// With a status filter, some of the scanned messages do not count. A scan's cost depends on the
/// partitions (about a second for 20,000), so it always asks for many messages.
constexpr std::int32_t kMinFilteredScan = 4'000;

/// The messages of one segment that are on the page, newest first.
struct Run {
    MessageSlice slice;
    std::vector<Offset> offsets{};
};

struct Selection {
    std::vector<Run> runs;
    std::int32_t skipped = 0, selected = 0;
    bool complete = true;
    bool more = false;                 ///< whether there is a next page
    std::optional<MessageKey> last;    ///< the next page starts after it
    std::optional<MessageKey> scanned; ///< the next scan starts after it

    /// Adds matching messages until the page is full and one more is found.
    void add(const MessageSlice& slice, const MessageFilter& filter, const Page<MessageKey>& page) {
        for (std::int64_t at = slice.high.value(); at >= slice.low.value() && !more; --at) {
            const Offset offset{at};
            scanned = {slice.created_at, slice.partition->partition_id, offset};
            if (filter.status && progress_of(*slice.partition, offset).status != filter.status) {
                continue;
            }
            if (selected == page.limit) {
                more = true;
            } else if (skipped < page.skip) {
                ++skipped;
            } else {
                if (runs.empty() || runs.back().slice.base != slice.base ||
                    runs.back().slice.partition != slice.partition) {
                    runs.push_back({slice});
                }
                runs.back().offsets.push_back(offset);
                ++selected;
                last = scanned;
            }
        }
    }
};

Task<Result<Selection>> select_messages(store::Database& database, std::string_view tenant,
                                        const MessageFilter& filter, const Page<MessageKey>& page) {
    Selection selection;
    selection.scanned = page.after;
    for (int scans = 0; scans < MessageBrowser::kMaxScans; ++scans) {
        const auto missing = page.skip + page.limit + 1 - selection.skipped - selection.selected;
        const auto count = filter.status ? std::max(missing, kMinFilteredScan) : missing;
        QUEEN_TRY(const auto scan,
                  scan_messages(database, tenant, filter, selection.scanned, count));
        selection.complete &= scan.complete;
        std::int64_t found = 0;
        for (const MessageSlice& slice : scan.slices) {
            found += slice.high.value() - slice.low.value() + 1;
            selection.add(slice, filter, page);
        }
        if (selection.more || found < count) {
            co_return selection;
        }
    }
    selection.complete = false;
    selection.more = true;
    selection.last = selection.scanned;
    co_return selection;
}

/// A decompressed segment. It has no frames if it is corrupt.
class Frames {
public:
    Frames(std::string_view blob, Offset base) : decoded_(decode_segment(blob)), base_(base) {}

    const Frame* at(Offset offset) const {
        const auto index = static_cast<std::size_t>(offset.value() - base_.value());
        return decoded_ ? (*decoded_)->at(index) : nullptr;
    }

private:
    const Decoded decoded_;
    const Offset base_;
};

/// Writes the rows of a page.
struct RowWriter {
    json::Writer& out;
    const Cipher* cipher;
    ConsumerMode mode{};
    std::int32_t rows = 0;
    std::int64_t payload_bytes = 0;

    void write(const Run& run, std::string_view blob) {
        mode.add(*run.slice.partition);
        const Frames frames(blob, run.slice.base);
        for (const Offset offset : run.offsets) {
            const Frame* frame = frames.at(offset);
            const std::int64_t size = frame != nullptr ? std::ssize(frame->payload) : 0;
            const bool fits = rows == 0 || payload_bytes + size <= MessageBrowser::kMaxPayloadBytes;
            payload_bytes += fits ? size : 0;
            write_message(out, run.slice, offset, frame, fits, cipher);
            ++rows;
        }
    }
};

} // namespace

Task<Report> MessageBrowser::list(std::string_view tenant, const MessageFilter& filter,
                                  PageRequest<MessageKey> request) {
    const auto page = pager_.locate(
        SharedReads::key({"messages", tenant, key_part(filter.queue), key_part(filter.partition),
                          key_part(filter.name_space), key_part(filter.task),
                          filter.status ? name_of(*filter.status) : "", key_part(filter.from),
                          key_part(filter.to)}),
        request);
    if (page.skip > kMaxSkipped) {
        co_return fail(Errc::invalid_argument,
                       formatted("offset must be a whole number from 0 to {}, or the end of the "
                                 "previous page (use after for deeper pages), got {}",
                                 kMaxSkipped, page.skip));
    }
    co_return co_await reads_.share(page.key(), read_page(tenant, filter, page));
}

Task<Report> MessageBrowser::read_page(std::string_view tenant, const MessageFilter& filter,
                                       const Page<MessageKey>& page) {
    QUEEN_TRY(Selection selection, select_messages(database_, tenant, filter, page));
    std::string body;
    json::Writer out(body);
    RowWriter writer{out, cipher_};
    out.begin_object().key("messages").begin_array();

    const std::vector<Run>& runs = selection.runs;
    std::size_t done = 0;
    for (std::int64_t read = 0; done < runs.size() && read < kMaxReadBytes;) {
        std::vector<SegmentKey> batch;
        const std::int64_t batch_end = read + kBatchBytes;
        for (auto i = done;
             i < runs.size() && (i == done || read + runs[i].slice.bytes <= batch_end); ++i) {
            batch.push_back({runs[i].slice.partition->partition_id, runs[i].slice.base});
            read += runs[i].slice.bytes;
        }
        QUEEN_TRY(const auto blobs, read_segments(database_, batch));
        for (std::size_t i = 0; i < batch.size(); ++i, ++done) {
            if (const auto& blob = blobs[i]) {
                writer.write(runs[done], *blob);
            }
        }
    }
    if (done < runs.size()) { // the next page starts with the messages that were not read
        const Run& run = runs[done - 1];
        selection.complete = false;
        selection.more = true;
        selection.last = {run.slice.created_at, run.slice.partition->partition_id,
                          run.offsets.back()};
    }

    out.end_array();
    write_mode(out, writer.mode);
    out.key("total").integer(writer.rows).key("complete").boolean(selection.complete);
    page.write(out, selection.more ? selection.last : std::nullopt);
    out.end_object();
    if (selection.last) {
        pager_.ended(page, writer.rows, *selection.last);
    }
    co_return std::optional(std::move(body));
}

Task<Report> MessageBrowser::find(std::string_view tenant, const MessageAddress& address) {
    return reads_.share(
        SharedReads::key({"message", tenant, to_string(address.partition_id),
                          address.transaction_id,
                          address.offset ? std::to_string(address.offset->value()) : ""}),
        read_message(tenant, address));
}

Task<Report> MessageBrowser::read_message(std::string_view tenant, const MessageAddress& address) {
    QUEEN_TRY(const auto found, find_message(database_, tenant, address));
    MessageAddress exact = address;
    if (found && found->segment) {
        exact.offset = found->offset;
    }
    QUEEN_TRY(const auto letter, newest_dead_letter(database_, tenant, exact));

    std::optional<std::string> body;
    if (found && found->segment) {
        const Frames frames(found->segment->blob, found->segment->base);
        // The lookup compared only hashes.
        if (const Frame* frame = frames.at(found->offset);
            frame != nullptr && frame->transaction_id == address.transaction_id) {
            body = describe_message({*frame, found->offset, found->segment->created_at}, found,
                                    letter, cipher_);
        }
    }
    if (!body && letter) {
        body = describe_message({frame_of(*letter), letter->offset, letter->created_at}, found,
                                letter, cipher_);
    }
    co_return body;
}

} // namespace queen::broker
