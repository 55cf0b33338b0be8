#include "http/kv/lock_reader.hpp"

#include <algorithm>
#include <set>

namespace queen::http::kv {
namespace {

using Kind = LockOp::Kind;

constexpr std::size_t kMaxOps = 64, kMaxLabelBytes = 256, kKeysPerGet = 1'000;
constexpr std::int64_t kMaxSlots = 1'024;

std::string read_label(Fields& fields, std::string_view name, std::string_view reason) {
    const std::string& text = fields[name].text;
    const auto is_control = [](unsigned char c) { return c < 0x20 || c == 0x7F; };
    if (text.empty() || text.size() > kMaxLabelBytes || std::ranges::any_of(text, is_control)) {
        fields.reject(reason, std::string(name) + " must be a string of 1 to " +
                                  std::to_string(kMaxLabelBytes) +
                                  " bytes without control characters");
    }
    return text;
}

LockOp read_op(Fields& fields) {
    LockOp op;
    op.kind = static_cast<Kind>(fields.op(LockOp::kNames));
    op.name = read_label(fields, "name", "bad_name");
    if (op.name.find('#') != std::string::npos) {
        fields.reject("bad_name", "name must not contain #");
    }
    if (op.kind == Kind::acquire || op.kind == Kind::renew) {
        if (!fields.has("ttlSeconds") || fields.has("forever")) {
            fields.reject("ttl_required", "ttlSeconds is required, and forever is not allowed");
        }
        op.ttl = fields.ttl();
        if (fields["owner"].given) {
            op.owner = read_label(fields, "owner", "bad_owner");
        }
    }
    if (op.kind == Kind::acquire && fields["limit"].given) {
        op.limit = fields.integer("limit", 1, kMaxSlots, "bad_limit");
    }
    if (op.kind == Kind::renew || op.kind == Kind::release) {
        if (fields["slot"].given) {
            op.slot = fields.integer("slot", 0, kMaxSlots - 1, "bad_slot");
        }
        if (!fields["token"].given) {
            fields.reject("token_required", "token is required");
        }
        op.token = fields.integer("token", 1, kMaxVersion, "bad_token");
    }
    return op;
}

} // namespace

Validated<std::vector<LockOp>> read_lock_ops(std::string_view body) {
    std::set<std::string> names;
    std::size_t keys = 0;
    return read_operations<LockOp>(body, kMaxOps, [&](Fields& fields) {
        LockOp op = read_op(fields);
        if (!names.insert(op.name).second) {
            fields.reject("duplicate_in_call", "name is already used by an earlier operation");
        }
        keys += op.kind == Kind::get ? kKeysPerGet : static_cast<std::size_t>(op.limit);
        if (keys > kMaxKeysPerCall) {
            fields.reject("too_many_keys", "the call covers more than " +
                                               std::to_string(kMaxKeysPerCall) + " slots");
        }
        return op;
    });
}

} // namespace queen::http::kv
