#include "broker/spool/replay.hpp"

#include "base/json/json.hpp"
#include "model/headers.hpp"

#include <set>
#include <unordered_set>
#include <utility>

namespace queen::broker {

using namespace spool;

namespace {

/// The options of a spooled message. Release 0.1.0 has wrapped the headers in them:
/// {"queen.job":[5,"id","task"],"headers":{...}}
JobFields take_spooled_options(Content& content) {
    constexpr std::string_view kJob = R"({"queen.job":)", kHeaders = R"(,"headers":)";
    const std::string_view wrapper = content.headers;
    const std::size_t end = wrapper.find(kHeaders);
    if (content.wrapped || !wrapper.starts_with(kJob) || end == std::string_view::npos) {
        return JobFields::of_members(content.options);
    }
    const auto fields = json::Document::parse(wrapper.substr(kJob.size(), end - kJob.size()));
    if (!fields) {
        return {};
    }
    std::string_view own = wrapper.substr(end + kHeaders.size());
    own.remove_suffix(1);
    content.headers = std::string(own == "null" ? "" : own);
    return {clamp_priority(fields->root().at(0).integer()),
            std::string(fields->root().at(1).string()), std::string(fields->root().at(2).string())};
}

} // namespace

bool is_outage(const PushItemResult& result) {
    return result.status == PushStatus::error &&
           (result.cause == Errc::unavailable || result.cause == Errc::timeout ||
            result.cause == Errc::transient || result.cause == Errc::shutting_down);
}

FileReplay::FileReplay(std::string file, const Cipher* cipher)
    : file_(std::move(file)), contents_(decode_file(file_)),
      payloads_(std::make_shared<std::string>()) {
    std::string scratch;
    for (const Message& message : contents_.messages) {
        const auto partition = hash_partition(message.tenant, message.queue, message.partition);
        const auto payload =
            decrypt(message.frame.payload, message.frame.encrypted, cipher, scratch);
        if (!payload) {
            reject(message, partition, "the payload cannot be decrypted");
            continue;
        }
        const auto offset = payloads_->size();
        Content content = detach_headers(*payload);
        JobFields job = take_spooled_options(content);
        payloads_->append(message.frame.producer_sub).append(content.payload);
        pending_.push_back({&message, partition, offset, payloads_->size() - offset,
                            content.headers.size(), std::move(job)});
        payloads_->append(content.headers);
    }
}

PushRequest FileReplay::next_request() {
    PushRequest request;
    request.tenant = pending_.front().message->tenant;
    request.hold = payloads_;
    sent_.clear();
    std::unordered_set<PartitionHash> deferred;
    // A request drops repeated ids even on a queue without deduplication, so a repeat has to wait.
    std::set<std::pair<PartitionHash, std::string_view>> ids;
    for (std::size_t i = 0; i < pending_.size(); ++i) {
        const Pending& pending = pending_[i];
        const auto& [tenant, queue, partition, frame] = *pending.message;
        if (deferred.contains(pending.partition) || tenant != request.tenant ||
            !ids.emplace(pending.partition, frame.transaction_id).second) {
            deferred.insert(pending.partition);
            continue;
        }
        PushItem& item = request.items.emplace_back();
        item.queue = queue;
        item.partition = partition;
        item.message_id = frame.message_id;
        item.transaction_id = frame.transaction_id;
        item.trace_id = frame.trace_id;
        item.job = pending.job;
        const auto text = std::string_view(*payloads_).substr(pending.offset, pending.size);
        item.producer_sub = text.substr(0, frame.producer_sub.size());
        item.payload = text.substr(frame.producer_sub.size());
        item.headers =
            std::string_view(*payloads_).substr(pending.offset + pending.size, pending.headers);
        item.always_encrypt = frame.encrypted && item.payload.starts_with(kEncryptedQueueMark);
        item.payload.remove_prefix(item.always_encrypt ? 1 : 0);
        sent_.push_back(i);
    }
    return request;
}

std::optional<std::string> FileReplay::record(const PushResults& results) {
    std::optional<std::string> error;
    for (std::size_t i = 0; i < results.size(); ++i) {
        Pending& pending = pending_[sent_.at(i)];
        const auto& result = results[i];
        if (result.status == PushStatus::queued || result.status == PushStatus::duplicate) {
            pending.finished = true;
            continue;
        }
        if (!error) {
            error = result.error;
        }
        const bool temporary = is_outage(result) || result.cause == Errc::overloaded;
        if (!temporary && ++pending.errors == kAttempts) {
            reject(*pending.message, pending.partition, result.error);
            pending.finished = true;
        }
    }
    std::erase_if(pending_, [](const Pending& pending) { return pending.finished; });
    return error;
}

void FileReplay::reject(const Message& message, PartitionHash partition, std::string_view reason) {
    rejection_reason_ = reason;
    rejected_.bytes += encode_record({&message, 1});
    rejected_.partitions.push_back(partition);
}

} // namespace queen::broker
