#include "sqs/protocol/query_protocol.hpp"

#include "base/text/text.hpp"
#include "sqs/protocol/characters.hpp"
#include "sqs/protocol/json_protocol.hpp"

#include <algorithm>

namespace queen::sqs {
namespace {

using Kind = Value::Kind;

// The largest valid request has about 400 parameters, whose names have up to 6 parts.
constexpr std::size_t kMaxParameters = 1'000;
constexpr std::size_t kMaxNameParts = 8;

constexpr std::string_view kProlog = R"(<?xml version="1.0"?>)";
constexpr std::string_view kNamespace = R"( xmlns="http://queue.amazonaws.com/doc/2012-11-05/")";

/// A list or map. The Query protocol repeats `element` for each entry, without a wrapper.
struct Collection {
    std::string_view member;  ///< its name in the JSON protocol
    std::string_view element; ///< a leading * stands for the action's name
    std::string_view key{};   ///< of an entry, if it is a map

    bool has_element(std::string_view name, std::string_view action) const noexcept {
        return element.starts_with('*')
                   ? name.starts_with(action) && name.substr(action.size()) == element.substr(1)
                   : name == element;
    }
};

constexpr Collection kCollections[] = {
    {"Messages", "Message"},
    {"Attributes", "Attribute", "Name"},
    {"MessageAttributes", "MessageAttribute", "Name"},
    {"MessageSystemAttributes", "MessageSystemAttribute", "Name"},
    {"Tags", "Tag", "Key"},
    {"Entries", "*RequestEntry"},
    {"Successful", "*ResultEntry"},
    {"Results", "*ResultEntry"},
    {"Failed", "BatchResultErrorEntry"},
    {"AttributeNames", "AttributeName"},
    {"MessageAttributeNames", "MessageAttributeName"},
    {"MessageSystemAttributeNames", "MessageSystemAttributeName"},
    {"TagKeys", "TagKey"},
    {"AWSAccountIds", "AWSAccountId"},
    {"Actions", "ActionName"},
    {"QueueUrls", "QueueUrl"},
    {"queueUrls", "QueueUrl"},
};

/// Stores a value under the parts of a dotted name.
bool insert(Value& root, std::string_view name, std::string value) {
    Value* node = &root;
    for (std::size_t depth = 0; depth < kMaxNameParts; ++depth) {
        const std::string_view part = name.substr(0, name.find('.'));
        node->kind = Kind::object;
        const auto found = std::ranges::find(node->children, part, &Value::name);
        node = found != node->children.end() ? &*found : &node->add(part, Kind::string);
        if (part.size() == name.size()) {
            node->text = std::move(value);
            return true;
        }
        name.remove_prefix(part.size() + 1);
    }
    return false;
}

/// The entries of a collection in the order of their numbers. A single entry needs no number.
std::vector<Value> take_entries(Value& node) {
    std::vector<Value> entries;
    if (node.is_scalar() && node.text.empty()) { // how SDKs send an empty list
        return entries;
    }
    const auto number = [](const Value& entry) { return parse_int(entry.name).value_or(0); };
    if (node.children.empty() || number(node.children.front()) == 0) {
        entries.push_back(std::move(node));
    } else {
        entries = std::move(node.children);
        std::ranges::sort(entries, {}, number);
    }
    return entries;
}

ApiResult<void> reshape(Value& object, std::string_view action);

ApiResult<Value> to_collection(Value& node, const Collection& collection, std::string_view action) {
    Value result{std::string(collection.member),
                 collection.key.empty() ? Kind::list : Kind::object};
    for (Value& entry : take_entries(node)) {
        if (collection.key.empty()) {
            if (auto done = reshape(entry, action); !done) {
                return fail(std::move(done.error()));
            }
            result.children.push_back(std::move(entry));
            continue;
        }
        const Value* key = entry.find(collection.key);
        if (key == nullptr) {
            return fail(missing_parameter(std::string(collection.element) + "." +
                                          std::string(collection.key)));
        }
        const Value* value = entry.find("Value");
        result.children.push_back(value != nullptr ? *value : Value{.kind = Kind::string});
        result.children.back().name = key->text;
    }
    return result;
}

ApiResult<void> reshape(Value& object, std::string_view action) {
    for (Value& member : object.children) {
        const auto* collection = std::ranges::find_if(kCollections, [&](const Collection& each) {
            return each.member == member.name || each.has_element(member.name, action);
        });
        // QueueUrl repeats only in responses.
        if (collection == std::end(kCollections) || member.name == "QueueUrl") {
            continue;
        }
        auto reshaped = to_collection(member, *collection, action);
        if (!reshaped) {
            return fail(std::move(reshaped.error()));
        }
        member = std::move(*reshaped);
    }
    return {};
}

class XmlWriter {
public:
    explicit XmlWriter(std::string_view action) : action_(action), out_(kProlog) {}

    void open(std::string_view tag, std::string_view attributes = {}) {
        out_.append("<").append(tag).append(attributes).append(">");
    }
    void close(std::string_view tag) { out_.append("</").append(tag).append(">"); }
    void empty(std::string_view tag) { out_.append("<").append(tag).append("/>"); }

    void text(std::string_view tag, std::string_view content) {
        open(tag);
        is_allowed_text(content) ? escape(content) : escape(to_allowed_text(content));
        close(tag);
    }

    void element(std::string_view tag, const Value& value) {
        if (value.is_scalar()) {
            text(tag, value.text);
        } else if (std::ranges::all_of(value.children, is_empty)) {
            empty(tag);
        } else {
            open(tag);
            for (const Value& child : value.children) {
                member(child);
            }
            close(tag);
        }
    }

    std::string finish() && { return std::move(out_); }

private:
    static bool is_empty(const Value& value) {
        return !value.is_scalar() && value.children.empty();
    }

    void member(const Value& value) {
        const auto* collection = std::ranges::find(kCollections, value.name, &Collection::member);
        if (collection == std::end(kCollections)) {
            element(value.name, value);
            return;
        }
        std::string tag(collection->element);
        if (tag.starts_with('*')) {
            tag.replace(0, 1, action_);
        }
        for (const Value& entry : value.children) {
            if (collection->key.empty()) {
                element(tag, entry);
                continue;
            }
            open(tag);
            text(collection->key, entry.name);
            element("Value", entry);
            close(tag);
        }
    }

    void escape(std::string_view content) {
        for (const char c : content) {
            switch (c) {
            case '&':
                out_ += "&amp;";
                break;
            case '<':
                out_ += "&lt;";
                break;
            case '>':
                out_ += "&gt;";
                break;
            case '\r': // a parser would turn it into a line feed
                out_ += "&#xD;";
                break;
            default:
                out_ += c;
            }
        }
    }

    std::string_view action_;
    std::string out_;
};

} // namespace

ApiResult<Form> parse_form(std::string_view text) {
    Form form;
    while (!text.empty()) {
        const std::string_view pair = text.substr(0, text.find('&'));
        text.remove_prefix(std::min(pair.size() + 1, text.size()));
        if (pair.empty()) {
            continue;
        }
        const std::string_view encoded_name = pair.substr(0, pair.find('='));
        auto name = percent_decode(encoded_name, true);
        auto value =
            percent_decode(pair.substr(std::min(encoded_name.size() + 1, pair.size())), true);
        if (!name || !value) {
            return fail(kMalformedQueryString, "The request has an invalid percent escape.");
        }
        if (form.size() == kMaxParameters) {
            return fail(kMalformedQueryString, "The request has too many parameters.");
        }
        form.emplace_back(std::move(*name), std::move(*value));
    }
    return form;
}

ApiResult<Value> read_form(Form form) {
    Value root;
    for (auto& [name, value] : form) {
        if (!valid_utf8(name) || !valid_utf8(value)) {
            return fail(kMalformedQueryString, "The parameter " + excerpt(name) + " is not UTF-8.");
        }
        if (!insert(root, name, std::move(value))) {
            return fail(kMalformedQueryString, "The parameter " + excerpt(name) + " is unknown.");
        }
    }
    const Value* action = root.find("Action");
    const std::string name = action != nullptr ? action->text : "";
    return reshape(root, name).transform([&root] { return std::move(root); });
}

std::string write_xml(std::string_view action, const Value& result, std::string_view request_id) {
    const std::string response = std::string(action) + "Response";
    XmlWriter xml(action);
    xml.open(response, kNamespace);
    xml.element(std::string(action) + "Result", result);
    xml.open("ResponseMetadata");
    xml.text("RequestId", request_id);
    xml.close("ResponseMetadata");
    xml.close(response);
    return std::move(xml).finish();
}

std::string write_xml_error(const ApiError& error, std::string_view request_id) {
    XmlWriter xml({});
    xml.open("ErrorResponse", kNamespace);
    xml.open("Error");
    xml.text("Type", error.type->caused_by_sender() ? "Sender" : "Receiver");
    xml.text("Code", error.type->code);
    xml.text("Message", error.is(kQueueDoesNotExist)
                            ? "The specified queue does not exist for this wsdl version."
                            : error.message);
    xml.empty("Detail");
    xml.close("Error");
    xml.text("RequestId", request_id);
    xml.close("ErrorResponse");
    return std::move(xml).finish();
}

std::string write_query_json(std::string_view action, Value result, std::string_view request_id) {
    result.name = std::string(action) + "Result";
    for (Value& member : result.children) {
        if (member.name == "Messages") {
            member.name = "messages";
        }
    }
    // write_json() leaves out an empty member, but the envelope always has the result.
    result.text = write_json(result);
    result.kind = Kind::literal;
    Value root;
    Value& response = root.add(std::string(action) + "Response", Kind::object);
    response.children.push_back(std::move(result));
    response.add("ResponseMetadata", Kind::object).add_string("RequestId", std::string(request_id));
    return write_json(root);
}

std::string write_query_json_error(const ApiError& error, std::string_view request_id) {
    Value root;
    Value& fields = root.add("Error", Kind::object);
    fields.add_string("Type", error.type->caused_by_sender() ? "Sender" : "Receiver");
    fields.add_string("Code", std::string(error.type->code));
    fields.add_string("Message", error.message);
    root.add_string("RequestId", std::string(request_id));
    return write_json(root);
}

} // namespace queen::sqs
