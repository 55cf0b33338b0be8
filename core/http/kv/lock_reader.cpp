#include "http/kv/lock_reader.hpp"

#include "base/text/formatted.hpp"

#include <algorithm>
#include <set>

namespace queen::http::kv {
namespace {

using broker::LockOp;

constexpr std::size_t kMaxOps = 64, kMaxLabelBytes = 256, kKeysPerGet = 1'000;
constexpr std::int64_t kMaxSlots = 1'024;

std::string read_label(BodyObject& fields, std::string_view name, std::string_view reason) {
    std::string text = fields[name].text();
    const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7F; };
    if (text.empty() || text.size() > kMaxLabelBytes || std::ranges::any_of(text, is_control)) {
        fields.reject_as(
            reason, formatted("{} must be a string of 1 to {} bytes without control characters",
                              name, kMaxLabelBytes));
    }
    return text;
}

LockOp read_lock_op(BodyObject& fields) {
    LockOp op;
    op.kind = static_cast<LockOp::Kind>(read_op_name(fields, LockOp::kNames));
    op.name = read_label(fields, "name", "bad_name");
    if (op.name.contains('#')) {
        fields.reject_as("bad_name", "name must not contain #");
    }
    if (op.kind == LockOp::Kind::acquire || op.kind == LockOp::Kind::renew) {
        if (!fields["ttlSeconds"].exists() || fields["forever"].exists()) {
            fields.reject_as("ttl_required", "ttlSeconds is required, and forever is not allowed");
        }
        op.ttl = read_ttl(fields);
        if (fields["owner"].given()) {
            op.owner = read_label(fields, "owner", "bad_owner");
        }
    }
    if (op.kind == LockOp::Kind::acquire && fields["limit"].given()) {
        op.limit = read_integer(fields, "limit", 1, kMaxSlots, "bad_limit");
    }
    if (op.kind == LockOp::Kind::renew || op.kind == LockOp::Kind::release) {
        if (fields["slot"].given()) {
            op.slot = read_integer(fields, "slot", 0, kMaxSlots - 1, "bad_slot");
        }
        if (!fields["token"].given()) {
            fields.reject_as("token_required", "token is required");
        }
        op.token = read_integer(fields, "token", 1, kMaxVersion, "bad_token");
    }
    return op;
}

} // namespace

Validated<std::vector<LockOp>> read_lock_ops(std::string_view body) {
    std::set<std::string> names;
    std::size_t keys = 0;
    return read_operations<LockOp>(body, kMaxOps, [&](BodyObject& fields) {
        LockOp op = read_lock_op(fields);
        if (!names.insert(op.name).second) {
            fields.reject_as("duplicate_in_call", "name is already used by an earlier operation");
        }
        keys += op.kind == LockOp::Kind::get ? kKeysPerGet : static_cast<std::size_t>(op.limit);
        if (keys > kMaxKeysPerCall) {
            fields.reject_as("too_many_keys",
                             formatted("the call covers more than {} slots", kMaxKeysPerCall));
        }
        return op;
    });
}

} // namespace queen::http::kv
