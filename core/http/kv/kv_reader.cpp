#include "http/kv/kv_reader.hpp"

#include "base/text.hpp"

#include <algorithm>
#include <set>

namespace queen::http::kv {
namespace {

using Kind = KvOp::Kind;

constexpr std::size_t kMaxNamespaceBytes = 64, kMaxKeyBytes = 512, kMaxValueBytes = 65'536;
constexpr std::int64_t kDefaultPage = 100, kMaxPage = 1'000;

/// Removes the white space between the tokens of valid JSON.
std::string compact(std::string_view text) {
    std::string out;
    out.reserve(text.size());
    bool in_string = false, escaped = false;
    for (const char c : text) {
        if (in_string || c > ' ') {
            out += c;
        }
        if (c == '"' && !escaped) {
            in_string = !in_string;
        }
        escaped = c == '\\' && !escaped;
    }
    return out;
}

std::string read_namespace(Fields& fields, std::string_view name, std::string_view ns) {
    if (ns.empty() || ns.size() > kMaxNamespaceBytes || ns.find_first_of("._-") == 0 ||
        ns.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789._-") != ns.npos) {
        fields.reject("bad_namespace", std::string(name) + " must match [a-z0-9][a-z0-9._-]{0,63}");
    }
    return std::string(ns);
}

std::string read_key(Fields& fields, std::string_view name, std::string_view key) {
    if (key.empty() || key.find('\0') != key.npos || !valid_utf8(key)) {
        fields.reject("bad_key", std::string(name) + " must be a non-empty string without NUL");
    } else if (key.size() > kMaxKeyBytes) {
        fields.reject("key_too_large",
                      std::string(name) + " exceeds " + std::to_string(kMaxKeyBytes) + " bytes");
    }
    return std::string(key);
}

std::vector<std::string> read_keys(Fields& fields) {
    std::vector<std::string> keys;
    const BodyField& field = fields["keys"];
    if (!field.bytes.starts_with('[')) {
        fields.reject("bad_request", "keys must be an array of strings");
    } else if (const auto list = split(field.bytes, kMaxKeysPerCall)) {
        for (const auto& item : list->items) {
            keys.push_back(read_key(fields, "an element of keys", item.second.text));
        }
    } else {
        fields.reject("too_many_keys", "keys has " + list.error().message);
    }
    return keys;
}

void read_page(Fields& fields, KvOp& op) {
    const auto optional_key = [&](std::string_view name) {
        const BodyField& field = fields[name];
        if (field.given && !field.is_string) {
            fields.reject("bad_request", std::string(name) + " must be a string");
        }
        return field.text.empty() ? std::string() : read_key(fields, name, field.text);
    };
    op.prefix = optional_key("prefix");
    op.after = optional_key("after");
    op.keys_only = fields.flag("keysOnly");
    op.limit = kDefaultPage;
    if (fields["limit"].given) {
        const auto wanted =
            fields.integer("limit", 0, std::numeric_limits<std::int64_t>::max(), "bad_request");
        op.limit = std::clamp<std::int64_t>(wanted, 1, kMaxPage);
    }
}

std::string read_value(Fields& fields) {
    std::string value = compact(fields["value"].bytes);
    if (value.empty()) {
        fields.reject("bad_request", "value is required");
    } else if (value.size() > kMaxValueBytes) {
        fields.reject("value_too_large",
                      "value exceeds " + std::to_string(kMaxValueBytes) + " bytes");
    }
    return value;
}

std::chrono::seconds read_expiry(Fields& fields) {
    const bool forever = fields.flag("forever");
    if (forever == fields["ttlSeconds"].given) {
        fields.reject("expiry_not_specified",
                      "exactly one of ttlSeconds and forever:true is required");
    }
    return forever ? std::chrono::seconds(0) : fields.ttl();
}

/// The bounds admit every double and keep sums far below the limits of PostgreSQL's numeric type.
std::string read_decimal(Fields& fields, std::string_view name) {
    const std::string_view text = fields[name].bytes;
    const bool long_exponent = text.find_first_of("eE") != text.npos &&
                               text.substr(text.find_last_of("eE+-") + 1).size() > 3;
    if (!is_number(fields[name]) || text.size() > 400 || long_exponent) {
        fields.reject("bad_request", std::string(name) + " must be a number with at most 400 "
                                                         "characters and 3 exponent digits");
    }
    return std::string(text);
}

void read_write(Fields& fields, KvOp& op) {
    op.required = fields.flag("required");
    if (op.kind == Kind::incr) {
        if (fields.has("expect")) {
            fields.reject("bad_request", "expect is not allowed with incr");
        }
        op.delta = read_decimal(fields, "delta");
        op.min = fields["min"].given ? read_decimal(fields, "min") : "";
        op.max = fields["max"].given ? read_decimal(fields, "max") : "";
        op.ttl = read_expiry(fields);
        return;
    }
    if (fields.has("expect") || op.kind == Kind::check) {
        op.expect = fields.integer("expect", 0, kMaxVersion, "bad_expect");
    }
    if (op.kind == Kind::put_if_absent) {
        if (op.expect.value_or(0) != 0) {
            fields.reject("bad_expect", "expect must be 0 or absent with putIfAbsent");
        }
        op.expect = 0;
    }
    if (op.kind == Kind::put || op.kind == Kind::put_if_absent) {
        op.value = read_value(fields);
        op.ttl = read_expiry(fields);
    }
}

KvOp read_op(Fields& fields, Kind kind, std::string_view ns, std::string_view key) {
    KvOp op;
    op.kind = kind;
    op.ns = read_namespace(fields, "ns", ns);
    if (kind == Kind::get_many) {
        op.keys = read_keys(fields);
    } else if (kind == Kind::get_prefix) {
        read_page(fields, op);
        if (op.prefix.empty()) {
            fields.reject("prefix_required", "prefix must be a non-empty string");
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
    return read_operations<KvOp>(body, limits.ops, [&](Fields& fields) {
        const auto kind = static_cast<Kind>(fields.op(KvOp::kNames));
        if (kind == Kind::get_prefix && !limits.prefix_reads) {
            fields.reject("get_prefix_not_allowed_in_transaction",
                          "op getPrefix is not allowed in a transaction");
        }
        KvOp op = read_op(fields, kind, fields["ns"].text, fields["key"].text);
        if (!op.is_read() && !written.emplace(op.ns, op.key).second) {
            fields.reject("duplicate_key_in_call",
                          "key is already written or checked by an earlier operation");
        }
        keys += std::max({std::size_t{1}, op.keys.size(), static_cast<std::size_t>(op.limit)});
        if (keys > limits.keys) {
            fields.reject("too_many_keys",
                          "the call covers more than " + std::to_string(limits.keys) + " keys");
        }
        return op;
    });
}

Validated<KvOp> read_single_op(Kind kind, std::string_view ns, std::string_view key,
                               std::string_view body) {
    Fields fields(body.empty() ? "{}" : body, "bad_body");
    for (const std::string_view name : {"op", "ns", "namespace", "key"}) {
        if (fields.has(name)) {
            fields.reject("field_in_path",
                          std::string(name) + " is not allowed in the body of this route");
        }
    }
    return fields.result(read_op(fields, kind, ns, key));
}

Validated<ListRequest> read_list(std::string_view body) {
    Fields fields(body, "bad_body");
    ListRequest request;
    request.page.kind = Kind::get_prefix;
    request.page.ns = read_namespace(fields, "namespace", fields["namespace"].text);
    read_page(fields, request.page);
    request.include_expired = fields.flag("includeExpired");
    return fields.result(std::move(request));
}

} // namespace queen::http::kv
