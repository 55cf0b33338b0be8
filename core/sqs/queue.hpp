// An engine queue as SQS sees it.
//
// An attribute that has a counterpart among the queue's options is stored as that option, so both
// APIs show and change the same setting. The other attributes and the tags are queue metadata.
#pragma once
#include "broker/queues/queue_records.hpp"
#include "sqs/protocol/value.hpp"

namespace queen::sqs {

/// The account in every URL and ARN that the broker returns. Any is accepted.
inline constexpr std::string_view kAccount = "000000000000";

inline constexpr std::chrono::seconds kDeduplicationWindow{300};

std::string arn_of(std::string_view region, std::string_view queue);
/// @return nullopt unless it is the ARN of a queue
std::optional<std::string> queue_in_arn(std::string_view arn);

struct Queue {
    Queue(std::string queue_name, const broker::QueueRecord& record);
    /// A queue that is yet to be created, with the defaults of SQS.
    explicit Queue(std::string queue_name);

    bool is_fifo() const noexcept { return name.ends_with(".fifo"); }
    /// An attribute that can be set, other than RedrivePolicy; "" if it has no value.
    std::string_view attribute(std::string_view attribute_name) const;
    std::int64_t number(std::string_view attribute_name) const;
    /// All attributes except the message counts.
    StringMap attributes(std::string_view region) const;
    /// An empty value restores the default. The caller checks the target of a RedrivePolicy.
    ApiResult<void> set_attributes(const StringMap& changes);
    bool is_encrypted() const noexcept { return encrypted_; }
    /// Whether its RedriveAllowPolicy lets it be the target of `source`.
    bool accepts_redrive_from(std::string_view source) const;

    /// Fails for a queue on which deleting a message would also delete the earlier ones.
    ApiResult<void> check_receivable() const;

    StringMap tags() const;
    ApiResult<void> add_tags(const StringMap& added);
    void remove_tag(std::string_view key);

    /// The metadata, and the options that have been changed.
    broker::QueueRecord to_record() const;

    std::string name;
    Uuid id;
    std::int64_t created_at = 0, modified_at = 0; ///< seconds since 1970
    std::int64_t purged_at = 0;                   ///< 0 if it was never purged
    std::string redrive_queue;                    ///< empty if there is no RedrivePolicy
    std::int64_t max_receives = 0;

private:
    ApiResult<void> set_attribute(const std::string& attribute_name, std::string value);
    ApiResult<void> set_redrive_policy(std::string_view policy);
    /// Makes the attributes of server-side encryption say whether the queue is encrypted.
    void report_encryption();

    std::int64_t version_ = 0;
    bool individual_ = true; ///< whether each message is acked by itself
    bool encrypted_ = false;
    StringMap metadata_;
    StringMap options_; ///< the changed ones, as JSON
};

/// Whether GetQueueAttributes knows the name.
bool is_queue_attribute(std::string_view name);

/// Those of `attributes` that turn server-side encryption on.
StringMap encryption_requests(const StringMap& attributes);

} // namespace queen::sqs
