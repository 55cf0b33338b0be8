#include "broker/kv/kv_arguments.hpp"

#include "base/json/json.hpp"
#include "base/text/text.hpp"

#include <algorithm>

namespace queen::broker {
namespace {

void write_unless_empty(json::Writer& writer, std::string_view name, std::string_view value) {
    if (!value.empty()) {
        writer.key(name).string(value);
    }
}

void write(json::Writer& writer, const KvOp& op) {
    writer.begin_object().key("op").string(KvOp::kNames.at(static_cast<std::size_t>(op.kind)));
    writer.key("ns").string(op.ns);
    write_unless_empty(writer, "key", op.key);
    write_unless_empty(writer, "value", op.value); // as a string, so that jsonb keeps its bytes
    write_unless_empty(writer, "delta", op.delta);
    write_unless_empty(writer, "min", op.min);
    write_unless_empty(writer, "max", op.max);
    write_unless_empty(writer, "prefix", op.prefix);
    write_unless_empty(writer, "after", op.after);
    if (op.expect) {
        writer.key("expect").integer(*op.expect);
    }
    if (!op.is_read()) {
        writer.key("ttl").integer(op.ttl.count()).key("required").boolean(op.required);
    } else if (op.kind == KvOp::Kind::get_prefix) {
        writer.key("limit").integer(op.limit).key("keysOnly").boolean(op.keys_only);
    } else if (op.kind == KvOp::Kind::get_many) {
        writer.key("keys").begin_array();
        for (const std::string& key : op.keys) {
            writer.string(key);
        }
        writer.end_array();
    }
    writer.end_object();
}

void write(json::Writer& writer, const LockOp& op) {
    writer.begin_object().key("op").string(LockOp::kNames.at(static_cast<std::size_t>(op.kind)));
    writer.key("name").string(op.name);
    write_unless_empty(writer, "owner", op.owner);
    writer.key("ttl").integer(op.ttl.count()).key("limit").integer(op.limit);
    writer.key("slot").integer(op.slot).key("token").integer(op.token).end_object();
}

template <class Op>
std::string encode_array(std::span<const Op> ops) {
    std::string out;
    json::Writer writer(out);
    writer.begin_array();
    for (const Op& op : ops) {
        write(writer, op);
    }
    writer.end_array();
    return out;
}

} // namespace

std::string encode_op(const KvOp& op) {
    std::string out;
    json::Writer writer(out);
    write(writer, op);
    return out;
}

std::string encode_ops(std::span<const KvOp> ops) {
    return encode_array(ops);
}

std::string encode_ops(std::span<const LockOp> ops) {
    return encode_array(ops);
}

store::Growth growth_of(std::span<const KvOp> ops) {
    const auto stores = [](const KvOp& op) {
        return !op.is_read() && op.kind != KvOp::Kind::remove && op.kind != KvOp::Kind::check;
    };
    return std::ranges::any_of(ops, stores) ? store::Growth::data : store::Growth::none;
}

Result<KvOutcome> read_kv_conflict(const Error& error) {
    if (error.sqlstate != kKvConflictState) {
        return fail(error);
    }
    const std::string_view message = error.message; // "text (detail)value"
    const auto begin = message.find('(') + 1;
    const auto end = message.rfind(')');
    const auto document = json::Document::parse(message.substr(begin, end - begin));
    const json::Value detail = document ? document->root() : json::Value();
    const auto index = detail["index"].integer();
    const auto version = detail["version"].integer();
    auto value = from_hex(message.substr(end + 1));
    if (!index || !version || !value) {
        return fail(Errc::internal, "kv_apply_v2 raised an error with an invalid detail");
    }
    return KvOutcome{.conflict = KvConflict{static_cast<std::size_t>(*index),
                                            std::string(detail["reason"].string()), *version,
                                            std::move(*value)}};
}

} // namespace queen::broker
