#include "http/kv/kv_reader.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"

#include <algorithm>
#include <set>

namespace queen::http::kv {
namespace {

using broker::KvOp;

using Kind = KvOp::Kind;

constexpr std::size_t kMaxNamespaceBytes = 64, kMaxKeyBytes = 512, kMaxValueBytes = 65'536;
constexpr std::int64_t kDefaultPage = 100, kMaxPage = 1'000;

std::string read_namespace(BodyObject& fields, std::string_view name, std::string_view ns) {
    if (ns.empty() || ns.size() > kMaxNamespaceBytes || ns.find_first_of("._-") == 0 ||
        ns.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-") != ns.npos) {
        fields.reject_as("bad_namespace",
                         std::string(name) + " must match [a-z0-9][a-z0-9._-]{0,63}");
    }
    return std::string(ns);
}

std::string read_key(BodyObject& fields, std::string_view name, std::string_view key) {
    if (key.empty() || key.find('\0') != key.npos || !valid_utf8(key)) {
        fields.reject_as("bad_key", std::string(name) + " must be a non-empty string without NUL");
    } else if (key.size() > kMaxKeyBytes) {
        fields.reject_as("key_too_large", formatted("{} exceeds {} bytes", name, kMaxKeyBytes));
    }
    return std::string(key);
}

std::vector<std::string> read_keys(BodyObject& fields) {
    const BodyValue list = fields["keys"];
    std::vector<std::string> keys;
    if (!list.is(json::Kind::array)) {
        fields.reject_as("bad_request", "keys must be an array of strings");
    } else if (list.has_more_children_than(kMaxKeysPerCall)) {
        fields.reject_as("too_many_keys",
                         formatted("keys has more than {} elements", kMaxKeysPerCall));
    } else {
        for (const auto& key : list) {
            keys.push_back(read_key(fields, "an element of keys", key.value.text()));
        }
    }
    return keys;
}

void read_page(BodyObject& fields, KvOp& op) {
    const auto optional_key = [&](std::string_view name) {
        const BodyValue field = fields[name];
        if (field.given() && !field.is(json::Kind::string)) {
            fields.reject_as("bad_request", std::string(name) + " must be a string");
        }
        const std::string key = field.text();
        return key.empty() ? key : read_key(fields, name, key);
    };
    op.prefix = optional_key("prefix");
    op.after = optional_key("after");
    op.keys_only = read_flag(fields, "keysOnly");
    op.limit = kDefaultPage;
    if (fields["limit"].given()) {
        const auto wanted = read_integer(fields, "limit", 0,
                                         std::numeric_limits<std::int64_t>::max(), "bad_request");
        op.limit = std::clamp<std::int64_t>(wanted, 1, kMaxPage);
    }
}

std::string read_value(BodyObject& fields) {
    std::string value = fields["value"].compact(BodyValue::Escapes::keep);
    if (value.empty()) {
        fields.reject_as("bad_request", "value is required");
    } else if (value.size() > kMaxValueBytes) {
        fields.reject_as("value_too_large", formatted("value exceeds {} bytes", kMaxValueBytes));
    }
    return value;
}

std::chrono::seconds read_expiry(BodyObject& fields) {
    const bool forever = read_flag(fields, "forever");
    if (forever == fields["ttlSeconds"].given()) {
        fields.reject_as("expiry_not_specified",
                         "exactly one of ttlSeconds and forever:true is required");
    }
    return forever ? std::chrono::seconds(0) : read_ttl(fields);
}

/// The bounds admit every double and keep sums far below the limits of PostgreSQL's numeric type.
std::string read_decimal(BodyObject& fields, std::string_view name) {
    const std::string_view text = fields[name].bytes();
    const bool long_exponent = text.find_first_of("eE") != text.npos &&
                               text.substr(text.find_last_of("eE+-") + 1).size() > 3;
    if (!fields[name].is(json::Kind::number) || text.size() > 400 || long_exponent) {
        fields.reject_as("bad_request", std::string(name) + " must be a number with at most 400 "
                                                            "characters and 3 exponent digits");
    }
    return std::string(text);
}

void read_write(BodyObject& fields, KvOp& op) {
    op.required = read_flag(fields, "required");
    if (op.kind == Kind::incr) {
        if (fields["expect"].exists()) {
            fields.reject_as("bad_request", "expect is not allowed with incr");
        }
        op.delta = read_decimal(fields, "delta");
        op.min = fields["min"].given() ? read_decimal(fields, "min") : "";
        op.max = fields["max"].given() ? read_decimal(fields, "max") : "";
        op.ttl = read_expiry(fields);
        return;
    }
    if (fields["expect"].exists() || op.kind == Kind::check) {
        op.expect = read_integer(fields, "expect", 0, kMaxVersion, "bad_expect");
    }
    if (op.kind == Kind::put_if_absent) {
        if (op.expect.value_or(0) != 0) {
            fields.reject_as("bad_expect", "expect must be 0 or absent with putIfAbsent");
        }
        op.expect = 0;
    }
    if (op.kind == Kind::put || op.kind == Kind::put_if_absent) {
        op.value = read_value(fields);
        op.ttl = read_expiry(fields);
    }
}

KvOp read_op(BodyObject& fields, Kind kind, std::string_view ns, std::string_view key) {
    KvOp op;
    op.kind = kind;
    op.ns = read_namespace(fields, "ns", ns);
    if (kind == Kind::get_many) {
        op.keys = read_keys(fields);
    } else if (kind == Kind::get_prefix) {
        read_page(fields, op);
        if (op.prefix.empty()) {
            fields.reject_as("prefix_required", "prefix must be a non-empty string");
        }
    } else {
        op.key = read_key(fields, "key", key);
    }
    if (!op.is_read()) {
        read_write(fields, op);
    }
    return op;
}

} // namespace

Validated<std::vector<KvOp>> read_ops(std::string_view body, const Limits& limits) {
    std::set<std::pair<std::string, std::string>> written;
    std::size_t keys = 0;
    return read_operations<KvOp>(body, limits.ops, [&](BodyObject& fields) {
        const auto kind = static_cast<Kind>(read_op_name(fields, KvOp::kNames));
        if (kind == Kind::get_prefix && !limits.prefix_reads) {
            fields.reject_as("get_prefix_not_allowed_in_transaction",
                             "op getPrefix is not allowed in a transaction");
        }
        KvOp op = read_op(fields, kind, fields["ns"].text(), fields["key"].text());
        if (!op.is_read() && !written.emplace(op.ns, op.key).second) {
            fields.reject_as("duplicate_key_in_call",
                             "key is already written or checked by an earlier operation");
        }
        keys += std::max({std::size_t{1}, op.keys.size(), static_cast<std::size_t>(op.limit)});
        if (keys > limits.keys) {
            fields.reject_as("too_many_keys",
                             formatted("the call covers more than {} keys", limits.keys));
        }
        return op;
    });
}

Validated<KvOp> read_single_op(Kind kind, std::string_view ns, std::string_view key,
                               std::string_view body) {
    BodyObject fields = read_fields(BodyValue::parse(body.empty() ? "{}" : body), "bad_body");
    for (const std::string_view name : {"op", "ns", "namespace", "key"}) {
        if (fields[name].exists()) {
            fields.reject_as("field_in_path",
                             std::string(name) + " is not allowed in the body of this route");
        }
    }
    return finish(fields, read_op(fields, kind, ns, key));
}

Validated<ListRequest> read_list(std::string_view body) {
    BodyObject fields = read_fields(BodyValue::parse(body), "bad_body");
    ListRequest request;
    request.page.kind = Kind::get_prefix;
    request.page.ns = read_namespace(fields, "namespace", fields["namespace"].text());
    read_page(fields, request.page);
    request.include_expired = read_flag(fields, "includeExpired");
    return finish(fields, std::move(request));
}

} // namespace queen::http::kv
