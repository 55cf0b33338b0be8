#include "sqs/protocol/json_protocol.hpp"

#include "base/json/json.hpp"

namespace queen::sqs {
namespace {

using Kind = Value::Kind;

// The largest valid request has about 500 values, 6 levels deep.
constexpr std::size_t kMaxValues = 5'000;
constexpr std::size_t kMaxDepth = 10;

class TreeBuilder final : public json::Events {
public:
    bool null(std::size_t /*begin*/, std::size_t /*end*/) override { return !open_.empty(); }
    bool boolean(bool value, std::size_t /*begin*/, std::size_t /*end*/) override {
        return add(Kind::literal, value ? "true" : "false");
    }
    bool number(std::string_view text, std::size_t /*begin*/, std::size_t /*end*/) override {
        return add(Kind::literal, text);
    }
    bool string(std::string_view value, std::size_t /*begin*/, std::size_t /*end*/) override {
        return add(Kind::string, value);
    }
    bool key(std::string_view name) override {
        key_ = name;
        return true;
    }
    bool begin_object(std::size_t /*begin*/) override {
        if (open_.empty()) {
            open_.push_back(&root_);
            return true;
        }
        return enter(Kind::object);
    }
    bool begin_array(std::size_t /*begin*/) override { return enter(Kind::list); }
    bool end_object(std::size_t /*end*/) override { return leave(); }
    bool end_array(std::size_t /*end*/) override { return leave(); }

    Value take() { return std::move(root_); }

private:
    bool add(Kind kind, std::string_view text) {
        if (open_.empty() || ++values_ > kMaxValues) {
            return false;
        }
        Value& parent = *open_.back();
        parent.add(parent.kind == Kind::object ? key_ : std::string_view(), kind).text = text;
        return true;
    }
    bool enter(Kind kind) {
        if (open_.size() == kMaxDepth || !add(kind, {})) {
            return false;
        }
        open_.push_back(&open_.back()->children.back());
        return true;
    }
    bool leave() {
        open_.pop_back();
        return true;
    }

    Value root_;
    std::vector<Value*> open_; ///< only the last one grows, so the others stay in place
    std::string key_;
    std::size_t values_ = 0;
};

void write(json::Writer& out, const Value& value) {
    switch (value.kind) {
    case Kind::string:
        out.string(value.text);
        break;
    case Kind::literal:
        out.raw(value.text);
        break;
    case Kind::list:
        out.begin_array();
        for (const Value& element : value.children) {
            write(out, element);
        }
        out.end_array();
        break;
    case Kind::object:
        out.begin_object();
        for (const Value& member : value.children) {
            if (member.is_scalar() || !member.children.empty()) {
                write(out.key(member.name), member);
            }
        }
        out.end_object();
        break;
    }
}

} // namespace

ApiResult<Value> read_json(std::string_view text) {
    TreeBuilder builder;
    if (const auto parsed = json::parse(text.empty() ? "{}" : text, builder); !parsed) {
        const std::string& reason = parsed.error().message;
        return fail(kMalformedInput, reason == "stopped"
                                         ? "The body is not a JSON object, or has too many values."
                                         : "The body is not valid JSON: " + reason);
    }
    return builder.take();
}

std::string write_json(const Value& value) {
    std::string text;
    json::Writer out(text);
    write(out, value);
    return text;
}

std::string write_json_error(const ApiError& error) {
    Value body;
    body.add_string("__type", "com.amazonaws.sqs#" + std::string(error.type->shape));
    body.add_string("message", error.message);
    return write_json(body);
}

} // namespace queen::sqs
