// The document is RapidJSON's tree, built from the events of json::parse.
//
// RapidJSON cannot keep a number as text and still distinguish it from a string. The tree therefore
// stores both as strings, and a real string keeps its opening quote.
#include "base/json/json.hpp"
#include "base/text/text.hpp"

#include <rapidjson/document.h>

#include <algorithm>
#include <array>
#include <utility>

namespace queen::json {

struct Document::Impl {
    /// RapidJSON's default of 64 KiB is far more than most documents need.
    static constexpr std::size_t kChunkBytes = 1000;

    explicit Impl(std::string_view source)
        : text(source), pool(std::max(kChunkBytes, source.size())) {}

    const std::string text;                ///< numbers and strings without escapes are slices of it
    rapidjson::MemoryPoolAllocator<> pool; ///< frees the tree without recursion
    rapidjson::Document tree{&pool};
};

namespace {

using rapidjson::SizeType;

// Node is an opaque handle, which keeps RapidJSON out of the header.
const Node* wrap(const rapidjson::Value& value) {
    return reinterpret_cast<const Node*>(&value);
}
const rapidjson::Value& unwrap(const Node* node) {
    return *reinterpret_cast<const rapidjson::Value*>(node);
}

std::string_view text_of(const rapidjson::Value& value) {
    return {value.GetString(), value.GetStringLength()};
}

/// Forwards events to RapidJSON, which also needs the number of values in each container.
class Builder final : public Events {
public:
    Builder(std::string_view text, rapidjson::Document& tree) : text_(text), tree_(tree) {}

    bool null(std::size_t, std::size_t) override {
        ++count_;
        return tree_.Null();
    }
    bool boolean(bool value, std::size_t, std::size_t) override {
        ++count_;
        return tree_.Bool(value);
    }
    bool number(std::string_view text, std::size_t, std::size_t) override {
        return add_text(text, /*copy=*/false);
    }
    bool string(std::string_view value, std::size_t begin, std::size_t end) override {
        const bool escaped = value.size() != end - begin - 2;
        return escaped ? add_text(std::string(1, '"').append(value), /*copy=*/true)
                       : add_text(text_.substr(begin, value.size() + 1), /*copy=*/false);
    }
    bool key(std::string_view name) override {
        return tree_.Key(name.data(), static_cast<SizeType>(name.size()), /*copy=*/true);
    }
    bool begin_object(std::size_t) override {
        open();
        return tree_.StartObject();
    }
    bool end_object(std::size_t) override { return tree_.EndObject(close()); }
    bool begin_array(std::size_t) override {
        open();
        return tree_.StartArray();
    }
    bool end_array(std::size_t) override { return tree_.EndArray(close()); }

private:
    bool add_text(std::string_view text, bool copy) {
        ++count_;
        return tree_.String(text.data(), static_cast<SizeType>(text.size()), copy);
    }
    void open() { outer_counts_.push_back(std::exchange(count_, 0)); }
    SizeType close() {
        const SizeType count = std::exchange(count_, outer_counts_.back() + 1);
        outer_counts_.pop_back();
        return count;
    }

    std::string_view text_;
    rapidjson::Document& tree_;
    SizeType count_ = 0; ///< values in the innermost open container
    std::vector<SizeType> outer_counts_;
};

/// The exponent of a JSON number; one beyond any that matters is cut, as only zero survives it.
std::int64_t exponent_of(std::string_view digits) {
    constexpr std::int64_t kHuge = std::int64_t{1} << 40; // more than a text has digits
    const bool negative = digits.front() == '-';
    digits.remove_prefix(digits.front() == '+' ? 1 : 0);
    return std::clamp(parse_int(digits).value_or(negative ? -kHuge : kHuge), -kHuge, kHuge);
}

/// The value of a JSON number if it is whole and fits, however it is written: 5, 5.0, 5e3, 50e-1.
std::optional<std::int64_t> whole_number(std::string_view text) noexcept {
    const std::size_t mark = text.find_first_of("eE");
    const std::size_t point = text.find('.');
    if (mark == text.npos && point == text.npos) {
        return parse_int(text);
    }
    const std::string_view mantissa = text.substr(0, mark);
    const std::size_t first = mantissa.find_first_of("123456789");
    if (first == mantissa.npos) {
        return 0;
    }
    // The number is the digits first..last times a power of ten.
    const std::size_t last = mantissa.find_last_of("123456789");
    std::int64_t power = mark != text.npos ? exponent_of(text.substr(mark + 1)) : 0;
    const std::size_t units = (point != mantissa.npos ? point : mantissa.size()) - 1;
    power += static_cast<std::int64_t>(units) - static_cast<std::int64_t>(last);
    power += point != mantissa.npos && last > point ? 1 : 0; // the point itself is not a place
    std::array<char, 20> digits; // a sign and 19 digits, what an int64 can have
    std::size_t size = 0;
    if (mantissa.front() == '-') {
        digits[size++] = '-';
    }
    const std::size_t most = size + 19;
    for (std::size_t i = first; i <= last; ++i) {
        if (mantissa[i] == '.') {
            continue;
        }
        if (size == most) {
            return std::nullopt;
        }
        digits[size++] = mantissa[i];
    }
    if (power < 0 || power > static_cast<std::int64_t>(most - size)) {
        return std::nullopt;
    }
    std::fill_n(digits.begin() + static_cast<std::ptrdiff_t>(size), power, '0');
    return parse_int({digits.data(), size + static_cast<std::size_t>(power)});
}

} // namespace

Kind Value::kind() const noexcept {
    if (node_ == nullptr) {
        return Kind::missing;
    }
    const auto& value = unwrap(node_);
    if (value.IsString()) {
        return *value.GetString() == '"' ? Kind::string : Kind::number;
    }
    return value.IsObject()  ? Kind::object
           : value.IsArray() ? Kind::array
           : value.IsBool()  ? Kind::boolean
                             : Kind::null;
}

Value Value::operator[](std::string_view key) const noexcept {
    if (!is(Kind::object)) {
        return {};
    }
    // FindMember() would return the first of repeated keys.
    const auto members = unwrap(node_).MemberBegin();
    for (std::ptrdiff_t i = unwrap(node_).MemberCount(); i > 0; --i) {
        if (text_of(members[i - 1].name) == key) {
            return Value(wrap(members[i - 1].value));
        }
    }
    return {};
}

Value Value::at(std::size_t index) const noexcept {
    return is(Kind::array) ? value_at(index) : Value{};
}

std::size_t Value::size() const noexcept {
    return is(Kind::array)    ? unwrap(node_).Size()
           : is(Kind::object) ? unwrap(node_).MemberCount()
                              : 0;
}

std::string_view Value::key_at(std::size_t index) const noexcept {
    return is(Kind::object) && index < size()
               ? text_of(unwrap(node_).MemberBegin()[static_cast<SizeType>(index)].name)
               : std::string_view{};
}

Value Value::value_at(std::size_t index) const noexcept {
    if (index >= size()) {
        return {};
    }
    const auto& parent = unwrap(node_);
    const auto position = static_cast<SizeType>(index);
    return Value(wrap(parent.IsArray() ? parent[position] : parent.MemberBegin()[position].value));
}

std::string_view Value::string() const noexcept {
    return is(Kind::string) ? text_of(unwrap(node_)).substr(1) : std::string_view{};
}

std::string_view Value::raw_number() const noexcept {
    return is(Kind::number) ? text_of(unwrap(node_)) : std::string_view{};
}

std::optional<std::int64_t> Value::integer() const noexcept {
    return is(Kind::number) ? whole_number(raw_number()) : std::nullopt;
}

std::optional<bool> Value::boolean() const noexcept {
    return is(Kind::boolean) ? std::optional(unwrap(node_).GetBool()) : std::nullopt;
}

Document::Document(std::unique_ptr<Impl> impl) : impl_(std::move(impl)) {}
Document::Document(Document&&) noexcept = default;
Document& Document::operator=(Document&&) noexcept = default;
Document::~Document() = default;

Result<Document> Document::parse(std::string_view text) {
    auto impl = std::make_unique<Impl>(text);
    Result<void> parsed;
    auto generate = [&](rapidjson::Document& tree) {
        Builder builder(impl->text, tree);
        parsed = json::parse(impl->text, builder);
        return parsed.has_value();
    };
    impl->tree.Populate(generate);
    if (!parsed) {
        return fail(std::move(parsed.error()));
    }
    return Document(std::move(impl));
}

Value Document::root() const noexcept {
    return impl_ != nullptr ? Value(wrap(impl_->tree)) : Value{};
}

} // namespace queen::json
