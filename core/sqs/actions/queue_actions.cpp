// Creating, finding, changing and deleting queues.
#include "base/text/base64.hpp"
#include "base/text/formatted.hpp"
#include "broker/push/encryption.hpp"
#include "broker/queues/operations.hpp"
#include "model/names.hpp"
#include "sqs/actions/action.hpp"
#include "sqs/protocol/characters.hpp"
#include "sqs/protocol/json_protocol.hpp"
#include "sqs/state.hpp"

#include <algorithm>

namespace queen::sqs {
namespace {

using auth::Level;
using std::chrono::seconds;
using Target = Action::Target;

constexpr std::int64_t kMaxPage = 1'000;

Value url_result(const Call& call, std::string_view name) {
    Value output;
    output.add_string("QueueUrl", call.url_of(name));
    return output;
}

std::string deletion_key(const std::string& queue) {
    return "deleted/" + queue;
}

Task<ApiResult<void>> check_redrive_target(Call& call, const Queue& queue,
                                           const StringMap& changes) {
    const auto policy = changes.find("RedrivePolicy");
    if (policy == changes.end() || queue.redrive_queue.empty()) {
        co_return {};
    }
    QUEEN_TRY(const QueuePtr target, call.find_queue(queue.redrive_queue));
    const std::string_view problem =
        !target ? "Dead letter target does not exist."
        : target->is_fifo() != queue.is_fifo()
            ? "Dead-letter queue must be same type of queue as the source."
        : !target->accepts_redrive_from(queue.name)
            ? "The RedriveAllowPolicy of the target does not allow this queue."
            : "";
    if (!problem.empty()) {
        co_return fail(invalid_value("RedrivePolicy", policy->second, problem));
    }
    co_return {};
}

ApiResult<void> check_new_name(const Queue& queue, const StringMap& attributes) {
    constexpr std::size_t kMaxLength = 80;
    const std::string_view name = queue.name;
    const auto fifo = attributes.find("FifoQueue");
    const bool wants_fifo =
        fifo != attributes.end() && (fifo->second == "true" || fifo->second == "True");
    if (name.size() > kMaxLength || wants_fifo != queue.is_fifo() ||
        !is_identifier(queue.is_fifo() ? name.substr(0, name.rfind('.')) : name)) {
        return fail(kInvalidParameterValue,
                    "A queue name has 1 to 80 letters, digits, hyphens and underscores. It ends "
                    "with .fifo if, and only if, the attribute FifoQueue is true.");
    }
    return {};
}

bool denies(const Value& policy) {
    return (policy.name == "Effect" && policy.text == "Deny") ||
           std::ranges::any_of(policy.children, denies);
}

/// Rejects a protection that the broker would report and not provide.
ApiResult<void> check_protections(const Call& call, const StringMap& attributes) {
    if (const StringMap asked = encryption_requests(attributes);
        !asked.empty() && call.engine.encryption.cipher() == nullptr) {
        return fail(kInvalidAttributeValue,
                    "Invalid value for the parameter " + asked.begin()->first +
                        ". Reason: Encryption needs a key; set encryption.key on the broker.");
    }
    if (const auto policy = attributes.find("Policy");
        policy != attributes.end() && !call.key_id.empty() &&
        denies(read_json(policy->second).value_or(Value{}))) {
        return fail(kInvalidAttributeValue,
                    "Invalid value for the parameter Policy. Reason: The broker does not enforce "
                    "Deny; limit the role and the queues of each key in sqs.keys instead.");
    }
    return {};
}

/// Encryption is not compared: a repeated CreateQueue may turn it on, and cannot turn it off.
ApiResult<void> check_same(const Call& call, const Queue& existing, const StringMap& attributes) {
    Queue wanted = existing;
    if (auto set = wanted.set_attributes(attributes); !set) {
        return set;
    }
    StringMap before = existing.attributes(call.region);
    StringMap after = wanted.attributes(call.region);
    for (const auto& attribute : attributes) {
        if (attribute.first != "KmsMasterKeyId" && attribute.first != "SqsManagedSseEnabled" &&
            before[attribute.first] != after[attribute.first]) {
            return fail(kQueueNameExists, "A queue already exists with the same name and a "
                                          "different value for attribute " +
                                              attribute.first);
        }
    }
    return {};
}

Response create_queue(Call& call) {
    Input input(call.input);
    Queue queue{std::string(input.required("QueueName"))};
    const StringMap attributes = input.string_map("Attributes");
    const StringMap tags = input.string_map(call.input.find("tags") != nullptr ? "tags" : "Tags");
    QUEEN_CHECK(input.status());
    QUEEN_CHECK(check_protections(call, attributes));

    QUEEN_TRY(QueuePtr existing, call.find_queue(queue.name));
    if (!existing) {
        QUEEN_CHECK(check_new_name(queue, attributes));
        QUEEN_CHECK(queue.set_attributes(attributes));
        QUEEN_CHECK(queue.add_tags(tags));
        QUEEN_CHECK(check_redrive_target(call, queue, attributes));
        QUEEN_TRY(const auto deleted,
                  get_state(call.engine, call.tenant, deletion_key(queue.name)));
        if (deleted && call.cooldown.count() > 0) {
            co_return fail(kQueueDeletedRecently,
                           formatted("You must wait {} seconds after deleting a queue before you "
                                     "can create another with the same name.",
                                     call.cooldown.count()));
        }
        QUEEN_TRY(const bool created, call.queues.save(call.tenant, queue));
        if (!created) {
            QUEEN_TRY(existing, call.find_queue(queue.name));
        }
        if (!created && !existing) {
            co_return fail(kQueueDeletedRecently, "The queue has just been deleted.");
        }
    }
    if (existing) {
        QUEEN_CHECK(check_same(call, *existing, attributes));
    }
    const StringMap encryption = encryption_requests(attributes);
    if (existing && !existing->is_encrypted() && !encryption.empty()) {
        const auto change = [&encryption](Queue& each) { return each.set_attributes(encryption); };
        QUEEN_CHECK(call.queues.update(call.tenant, existing, change));
    }
    co_return url_result(call, queue.name);
}

Response get_queue_url(Call& call) {
    Input input(call.input);
    const auto name = input.required("QueueName");
    QUEEN_CHECK(input.status());
    QUEEN_TRY(const QueuePtr queue, call.find_queue(name));
    if (!queue) {
        co_return fail(no_such_queue());
    }
    co_return url_result(call, name);
}

/// The first `count` matching queues that the key may use, or all of them if there are fewer.
Task<Result<std::vector<std::string>>> allowed_names(const Call& call, broker::QueueFilter filter,
                                                     std::size_t count) {
    const auto step = call.allowed.limited() ? std::size_t{kMaxPage} : count;
    filter.limit = static_cast<std::int32_t>(step);
    std::vector<std::string> names;
    while (true) {
        QUEEN_TRY(const auto page, broker::queue_names(call.engine, call.tenant, filter));
        for (const std::string& name : page) {
            if (names.size() < count && call.allowed.allows(name)) {
                names.push_back(name);
            }
        }
        if (names.size() == count || page.size() < step) {
            co_return names;
        }
        filter.after = page.back();
    }
}

/// @param member the name of the list in the result
Response list_urls(Call& call, broker::QueueFilter filter, std::string_view member) {
    Input input(call.input);
    const auto max_results = input.integer("MaxResults", 1, kMaxPage);
    const auto token = input.string("NextToken").value_or("");
    filter.after = from_base64url(token).value_or("");
    if (!token.empty() && !check_name("NextToken", filter.after)) {
        input.reject(invalid_value("NextToken", token, "It is not from an earlier response."));
    }
    QUEEN_CHECK(input.status());
    const auto page = static_cast<std::size_t>(max_results.value_or(kMaxPage));
    QUEEN_TRY(auto names, allowed_names(call, std::move(filter), page + 1));

    Value output;
    if (names.size() > page) {
        names.pop_back();
        if (max_results) {
            output.add_string("NextToken", to_base64url(names.back()));
        }
    }
    Value& urls = output.add(member, Value::Kind::list);
    for (const std::string& name : names) {
        urls.add_string({}, call.url_of(name));
    }
    co_return output;
}

Response list_queues(Call& call) {
    // PostgreSQL cannot take every character, and no name has those.
    const auto prefix = to_allowed_text(Input(call.input).string("QueueNamePrefix").value_or(""));
    return list_urls(call, {.prefix = prefix}, "QueueUrls");
}

Response list_source_queues(Call& call) {
    return list_urls(call, {.redrive_queue = call.queue->name}, "queueUrls");
}

Response get_attributes(Call& call) {
    Input input(call.input);
    const auto names = input.strings("AttributeNames");
    for (const std::string_view name : names) {
        if (name != "All" && !is_queue_attribute(name)) {
            input.reject({kInvalidAttributeName, "Unknown Attribute " + excerpt(name) + "."});
        }
    }
    QUEEN_CHECK(input.status());
    const bool all = std::ranges::contains(names, "All");
    StringMap attributes = call.queue->attributes(call.region);
    if (all ||
        std::ranges::any_of(names, [](auto name) { return name.starts_with("Approximate"); })) {
        QUEEN_TRY(const auto counts, call.queues.count(call.tenant, call.queue->name));
        attributes["ApproximateNumberOfMessages"] = std::to_string(counts.waiting);
        attributes["ApproximateNumberOfMessagesNotVisible"] = std::to_string(counts.leased);
        attributes["ApproximateNumberOfMessagesDelayed"] = std::to_string(counts.delayed);
    }
    std::erase_if(attributes, [&](const auto& each) {
        return !all && !std::ranges::contains(names, each.first);
    });
    Value output;
    output.add_map("Attributes", attributes);
    co_return output;
}

Response set_attributes(Call& call) {
    Input input(call.input);
    const StringMap changes = input.string_map("Attributes");
    if (changes.empty()) {
        input.reject(missing_parameter("Attribute.Name"));
    }
    QUEEN_CHECK(input.status());
    QUEEN_CHECK(check_protections(call, changes));
    const auto change = [&changes](Queue& queue) {
        queue.modified_at = since_epoch<seconds>().count();
        return queue.set_attributes(changes);
    };
    Queue preview = *call.queue;
    QUEEN_CHECK(change(preview));
    QUEEN_CHECK(check_redrive_target(call, preview, changes));
    QUEEN_CHECK(call.queues.update(call.tenant, call.queue, change));
    co_return Value{};
}

Response list_tags(Call& call) {
    Value output;
    output.add_map("Tags", call.queue->tags());
    co_return output;
}

Response tag_queue(Call& call) {
    Input input(call.input);
    const StringMap tags = input.string_map("Tags");
    if (tags.empty()) {
        input.reject(missing_parameter("Tags"));
    }
    QUEEN_CHECK(input.status());
    const auto change = [&tags](Queue& queue) { return queue.add_tags(tags); };
    QUEEN_CHECK(call.queues.update(call.tenant, call.queue, change));
    co_return Value{};
}

Response untag_queue(Call& call) {
    Input input(call.input);
    const auto keys = input.strings("TagKeys");
    if (keys.empty()) {
        input.reject(missing_parameter("TagKeys"));
    }
    QUEEN_CHECK(input.status());
    const auto change = [&keys](Queue& queue) {
        std::ranges::for_each(keys, std::bind_front(&Queue::remove_tag, &queue));
        return ApiResult<void>();
    };
    QUEEN_CHECK(call.queues.update(call.tenant, call.queue, change));
    co_return Value{};
}

/// The purge is recorded last, so one that fails can be repeated at once.
Response purge_queue(Call& call) {
    const std::int64_t now = since_epoch<seconds>().count();
    if (call.cooldown.count() > 0 && now < call.queue->purged_at + call.cooldown.count()) {
        co_return fail(kPurgeQueueInProgress,
                       formatted("Only one PurgeQueue operation on {} is allowed every {} seconds.",
                                 call.queue->name, call.cooldown.count()));
    }
    QUEEN_CHECK(broker::purge_queue(call.engine, call.tenant, call.queue->name, std::nullopt));
    const auto change = [now](Queue& queue) {
        queue.purged_at = std::max(now, queue.purged_at + 1); // it makes deduplication ids new
        return ApiResult<void>();
    };
    QUEEN_CHECK(call.queues.update(call.tenant, call.queue, change));
    co_return Value{};
}

Response delete_queue(Call& call) {
    QUEEN_CHECK(call.queues.remove(call.tenant, call.queue->name));
    if (call.cooldown.count() > 0) {
        // A full disk rejects the key, and must not fail the delete that frees it.
        const Value nothing;
        std::ignore = co_await put_state(call.engine, call.tenant, deletion_key(call.queue->name),
                                         nothing, call.cooldown);
    }
    co_return Value{};
}

constexpr Action kQueueActions[] = {
    {"CreateQueue", Level::read_write, Target::chosen, create_queue},
    {"GetQueueUrl", Level::open, Target::chosen, get_queue_url},
    {"ListQueues", Level::follow, Target::chosen, list_queues},
    {"ListDeadLetterSourceQueues", Level::read_only, Target::queue, list_source_queues},
    {"GetQueueAttributes", Level::follow, Target::queue, get_attributes},
    {"SetQueueAttributes", Level::read_write, Target::queue, set_attributes},
    {"ListQueueTags", Level::read_only, Target::queue, list_tags},
    {"TagQueue", Level::read_write, Target::queue, tag_queue},
    {"UntagQueue", Level::read_write, Target::queue, untag_queue},
    {"PurgeQueue", Level::admin, Target::queue, purge_queue},
    {"DeleteQueue", Level::admin, Target::queue, delete_queue},
};

} // namespace

std::span<const Action> queue_actions() {
    return kQueueActions;
}

} // namespace queen::sqs
