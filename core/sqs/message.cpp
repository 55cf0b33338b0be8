#include "sqs/message.hpp"

#include "base/json/json.hpp"
#include "base/text/base64.hpp"
#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "sqs/protocol/characters.hpp"
#include "sqs/protocol/digest.hpp"

#include <strings.h>

#include <algorithm>
#include <charconv>

namespace queen::sqs {
namespace {

constexpr std::size_t kMaxAttributes = 10;
constexpr std::size_t kMaxNameBytes = 256;
/// Users' attributes cannot start with "AWS.".
constexpr std::string_view kTraceHeader = "AWS.TraceHeader";

bool has_prefix(std::string_view text, std::string_view prefix) {
    return text.size() >= prefix.size() &&
           strncasecmp(text.data(), prefix.data(), prefix.size()) == 0;
}

/// AWS also accepts letters beyond ASCII. Their code points start at U+00C0.
bool is_attribute_name(std::string_view name) {
    const auto allowed = [](const char& c) {
        const auto byte = static_cast<unsigned char>(c);
        return c == '.' || is_identifier({&c, 1}) || (byte >= 0x80 && byte != 0xc2);
    };
    return !name.empty() && name.size() <= kMaxNameBytes && std::ranges::all_of(name, allowed) &&
           is_allowed_text(name) && !name.starts_with('.') && !name.ends_with('.') &&
           !name.contains("..") && !has_prefix(name, "aws.") && !has_prefix(name, "amazon.");
}

bool is_number(std::string_view text) {
    text.remove_prefix(text.starts_with('+') ? 1 : 0);
    double number = 0;
    const auto [end, error] = std::from_chars(text.data(), text.data() + text.size(), number);
    return error == std::errc() && end == text.data() + text.size() &&
           text.find_first_not_of("0123456789+-.eE") == std::string_view::npos;
}

/// What is wrong with an attribute, to follow its name; empty if nothing is.
std::string problem_of(const MessageAttribute& attribute) {
    const std::string base = attribute.type.substr(0, attribute.type.find('.'));
    if ((base != "String" && base != "Number" && base != "Binary") ||
        attribute.type.size() > kMaxNameBytes || !is_allowed_text(attribute.type)) {
        return "must have the type String, Number or Binary, optionally with a label.";
    }
    if (attribute.value.empty()) {
        return "must contain a non-empty value of type '" + base + "'.";
    }
    if (base == "Number" && !is_number(attribute.value)) {
        return "must contain a number.";
    }
    if (base == "String" && !is_allowed_text(attribute.value)) {
        return "contains characters that are not allowed.";
    }
    return {};
}

MessageAttributes read_attributes(Input& input, std::string_view member, bool system) {
    MessageAttributes attributes;
    for (const Value& entry : input.children(member, Value::Kind::object)) {
        Input fields(entry);
        MessageAttribute attribute{std::string(fields.string("DataType").value_or("")), {}};
        attribute.value = attribute.is_binary()
                              ? from_base64(fields.string("BinaryValue").value_or("")).value_or("")
                              : std::string(fields.string("StringValue").value_or(""));
        input.check(fields.status());
        std::string problem = problem_of(attribute);
        if (system ? entry.name != kTraceAttribute || attribute.type != "String"
                   : !is_attribute_name(entry.name)) {
            problem =
                system ? "is not AWSTraceHeader with the type String." : "has an invalid name.";
        }
        if (!attributes.emplace(entry.name, std::move(attribute)).second) {
            problem = "is repeated.";
        }
        if (!problem.empty()) {
            input.reject({kInvalidParameterValue,
                          std::string(system ? "Message system" : "Message (user)") +
                              " attribute '" + excerpt(entry.name) + "' " + problem});
        }
    }
    if (attributes.size() > kMaxAttributes) {
        input.reject(
            {kInvalidParameterValue,
             formatted("Number of message attributes [{}] exceeds the allowed maximum [10].",
                       attributes.size())});
    }
    return attributes;
}

MessageAttribute attribute_of(json::Value header) {
    if (header.is(json::Kind::number)) {
        return {"Number", std::string(header.raw_number())};
    }
    if (const auto flag = header.boolean()) {
        return {"String", *flag ? "true" : "false"};
    }
    if (header.is(json::Kind::string)) {
        return {"String", std::string(header.string())};
    }
    MessageAttribute attribute{std::string(header["type"].string()),
                               std::string(header["value"].string())};
    if (attribute.is_binary()) {
        attribute.value = from_base64(attribute.value).value_or("");
    }
    return attribute;
}

/// A string that cannot be a body keeps its quotes and escapes.
std::string body_of(std::string_view payload) {
    if (payload.starts_with('"')) {
        const bool plain = payload.ends_with('"') && !payload.contains('\\');
        const auto document = plain ? fail(Error{}) : json::Document::parse(payload);
        const auto text = document ? document->root().string()
                                   : payload.substr(1, plain ? payload.size() - 2 : 0);
        if (!text.empty() && is_allowed_text(text)) {
            return std::string(text);
        }
    }
    return to_allowed_text(payload);
}

} // namespace

std::size_t Message::size() const noexcept {
    std::size_t bytes = body.size();
    for (const auto& [name, attribute] : attributes) {
        bytes += name.size() + attribute.type.size() + attribute.value.size();
    }
    return bytes;
}

Message read_message(Input& input) {
    Message message{std::string(input.required("MessageBody"))};
    message.attributes = read_attributes(input, "MessageAttributes", false);
    message.system_attributes = read_attributes(input, "MessageSystemAttributes", true);
    return message;
}

void filter_attributes(MessageAttributes& attributes, std::span<const std::string_view> filters) {
    std::erase_if(attributes, [filters](const auto& attribute) {
        const std::string& name = attribute.first;
        return std::ranges::none_of(filters, [&name](std::string_view filter) {
            return filter == name || filter == "All" || filter == "*" ||
                   (filter.ends_with(".*") &&
                    name.starts_with(filter.substr(0, filter.size() - 2)));
        });
    });
}

void write_attributes(Value& out, const MessageAttributes& attributes) {
    for (const auto& [name, attribute] : attributes) {
        Value& entry = out.add(name, Value::Kind::object);
        entry.add_string(attribute.is_binary() ? "BinaryValue" : "StringValue",
                         attribute.is_binary() ? to_base64(attribute.value) : attribute.value);
        entry.add_string("DataType", attribute.type);
    }
}

std::string digest_of(const MessageAttributes& attributes) {
    std::string bytes;
    const auto append = [&bytes](std::string_view field) {
        for (const unsigned shift : {24U, 16U, 8U, 0U}) {
            bytes += static_cast<char>(field.size() >> shift);
        }
        bytes += field;
    };
    for (const auto& [name, attribute] : attributes) {
        append(name);
        append(attribute.type);
        bytes += attribute.is_binary() ? '\2' : '\1';
        append(attribute.value);
    }
    return to_hex(md5(bytes));
}

std::string to_payload(std::string_view body) {
    const bool bracketed = (body.starts_with('{') && body.ends_with('}')) ||
                           (body.starts_with('[') && body.ends_with(']'));
    return bracketed && json::check(body) ? std::string(body) : json::quoted(body);
}

std::string to_headers(const Message& message) {
    std::string headers;
    if (message.attributes.empty() && message.system_attributes.empty()) {
        return headers;
    }
    json::Writer out(headers);
    out.begin_object();
    for (const auto& [name, attribute] : message.attributes) {
        if (attribute.type == "String") {
            out.key(name).string(attribute.value);
            continue;
        }
        out.key(name).begin_object().key("type").string(attribute.type).key("value");
        out.string(attribute.is_binary() ? to_base64(attribute.value) : attribute.value)
            .end_object();
    }
    if (const auto trace = message.system_attributes.find(kTraceAttribute);
        trace != message.system_attributes.end()) {
        out.key(kTraceHeader).string(trace->second.value);
    }
    out.end_object();
    return headers;
}

Message from_stored(std::string_view payload, std::string_view headers) {
    Message message{body_of(payload)};
    const auto document = headers.empty() ? fail(Error{}) : json::Document::parse(headers);
    const json::Value root = document ? document->root() : json::Value();
    for (std::size_t i = 0; i < root.size(); ++i) {
        const std::string_view name = root.key_at(i);
        MessageAttribute attribute = attribute_of(root.value_at(i));
        if (!problem_of(attribute).empty()) {
            continue;
        }
        if (name == kTraceHeader && attribute.type == "String") {
            message.system_attributes[std::string(kTraceAttribute)] = std::move(attribute);
        } else if (is_attribute_name(name)) {
            message.attributes[std::string(name)] = std::move(attribute);
        }
    }
    return message;
}

std::chrono::milliseconds time_in_id(const Uuid& id, std::chrono::milliseconds fallback) {
    constexpr unsigned kTimeOrderedVersion = 7;
    if (id.bytes[6] >> 4U != kTimeOrderedVersion) {
        return fallback;
    }
    std::int64_t time = 0;
    for (std::size_t i = 0; i < 6; ++i) {
        time = time * 256 + id.bytes[i];
    }
    return std::chrono::milliseconds(time);
}

} // namespace queen::sqs
