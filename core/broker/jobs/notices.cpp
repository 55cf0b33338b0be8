#include "broker/jobs/notices.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"
#include "broker/jobs/stored_value.hpp"
#include "broker/push/encryption.hpp"
#include "broker/timers/timer_arguments.hpp"
#include "broker/timers/timers.hpp"
#include "model/encrypted_error.hpp"
#include "model/frame.hpp"
#include "model/headers.hpp"
#include "model/names.hpp"
#include "model/segment.hpp"
#include "store/database.hpp"

#include <map>

namespace queen::broker {
namespace {

using namespace store;

constexpr std::int32_t kNoticesPerRound = 200;

struct Notice {
    std::int64_t id;
    std::string tenant, queue, ending, facts;
    std::optional<std::string> payload;
    bool payload_zstd, encrypted, encrypts;
    std::optional<std::int64_t> offset, base_offset;
    std::optional<std::string> blob;
};

struct Subscribed {
    std::optional<std::string> queue, error;
};

const Query<Subscribed(Tenant, Text queue)> kSubscribeNotices{
    "subscribe_notices", "select r ->> 'queue', r ->> 'error' from queen.subscribe_notices_v1($1, "
                         "$2) r" QUEEN_REPLICATED};
const Query<std::vector<Notice>(std::int32_t rows, Uuid taker)> kTakeNotices{
    "take_notices", "select * from queen.take_notices_v1($1, $2)"};
const Query<void(Tenant, std::vector<std::int64_t> ids, std::vector<TimerArgument>)> kSendNotices{
    "send_notices", "select queen.send_notices_v1($1, $2, $3)", {.repeat = Repeat::once}};

/// The job's own message, if it is readable.
struct FailedPayload {
    std::string stored{};
    bool encrypted = false;
    std::optional<std::string> transaction_id{}, id{};
};

FailedPayload payload_of(const Notice& notice, const std::optional<Decoded>& segment) {
    if (notice.payload) {
        return {notice.payload_zstd ? decompress_segment(*notice.payload).value_or("")
                                    : *notice.payload,
                notice.encrypted};
    }
    const auto index = notice.offset.value_or(0) - notice.base_offset.value_or(0);
    const Frame* frame =
        segment && *segment ? (**segment)->at(static_cast<std::size_t>(index)) : nullptr;
    if (frame == nullptr) {
        return {};
    }
    return {std::string(frame->payload), frame->encrypted, std::string(frame->transaction_id),
            to_string(frame->message_id)};
}

/// @return nullopt if the broker lacks a key; the notice then waits for a broker that has it
std::optional<TimerOp> notice_timer(Engine& engine, const Notice& notice, FailedPayload failed) {
    const Cipher* cipher = engine.encryption.cipher();
    const std::string readable = with_readable_errors(notice.facts, cipher);
    const bool encrypts =
        failed.encrypted || notice.encrypts || (cipher != nullptr && readable != notice.facts);
    const auto facts = json::Document::parse(readable);
    const JobName job{notice.tenant, facts ? facts->root()["queue"].string() : "", {}};
    if (!decrypt_value(engine, job, failed.stored, failed.encrypted) ||
        (encrypts && cipher == nullptr)) {
        return std::nullopt;
    }
    const Content content = detach_headers(failed.stored);
    const JobFields options = JobFields::of_members(content.options);

    TimerOp op;
    json::Writer out(op.payload);
    out.begin_object();
    for (std::size_t i = 0; facts && i < facts->root().size(); ++i) {
        const std::string_view name = facts->root().key_at(i);
        const json::Value value = facts->root().value_at(i);
        out.key(name);
        if (value.is(json::Kind::string)) {
            out.string(value.string());
        } else if (value.is(json::Kind::number)) {
            out.raw(value.raw_number());
        } else if (name == "transactionId" && failed.transaction_id) {
            out.string(*failed.transaction_id);
        } else if (name == "id" && failed.id) {
            out.string(*failed.id);
        } else if (name == "taskName" && !options.task.empty()) {
            out.string(options.task);
        } else {
            out.null();
        }
    }
    if (!options.original_transaction_id.empty()) {
        out.key("originalId").string(options.original_id);
        out.key("originalTransactionId").string(options.original_transaction_id);
    }
    out.key("headers").raw(content.headers.empty() ? "null" : content.headers);
    out.key("data").raw(json::check(content.payload) ? content.payload : "null").end_object();
    if (encrypts) {
        op.payload = cipher->seal(op.payload);
        op.encrypted = true;
    }
    op.queue = notice.queue;
    op.partition = kDefaultPartition;
    op.message_id = Uuid7().next();
    op.transaction_id = to_string(op.message_id);
    op.key = "notice:" + op.transaction_id;
    op.job.id = notice.ending;
    return op;
}

} // namespace

Task<Result<std::string>> subscribe_to_notices(Engine& engine, std::string_view tenant,
                                               std::string_view queue) {
    QUEEN_TRY(auto result, engine.database.run(kSubscribeNotices(tenant, queue)));
    if (!result.queue) {
        co_return fail(result.error ? Errc::invalid_argument : Errc::not_found,
                       result.error.value_or("Queue not found"));
    }
    co_return std::move(*result.queue);
}

Task<Result<bool>> relay_notices(Engine& engine, const Uuid& taker) {
    QUEEN_TRY(const auto notices, engine.database.run(kTakeNotices(kNoticesPerRound, taker)));
    std::map<std::string, std::pair<std::vector<std::int64_t>, std::vector<TimerOp>>> by_tenant;
    std::optional<Decoded> segment;
    Result<void> result;
    for (const Notice& notice : notices) {
        if (notice.blob) {
            segment = decode_segment(*notice.blob);
        }
        if (auto op = notice_timer(engine, notice, payload_of(notice, segment))) {
            by_tenant[notice.tenant].first.push_back(notice.id);
            by_tenant[notice.tenant].second.push_back(std::move(*op));
        } else {
            result = fail(Errc::conflict, json::quoted(notice.queue) + " needs an encryption key");
        }
    }
    for (const auto& entry : by_tenant) {
        const auto timers = timer_arguments(entry.second.second, "");
        auto sent =
            co_await engine.database.run(kSendNotices(entry.first, entry.second.first, timers));
        result = result ? std::move(sent) : result;
        engine.timers.notify_driver_in({});
    }
    co_return result.transform([&] { return !notices.empty(); });
}

} // namespace queen::broker
