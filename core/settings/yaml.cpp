#include "settings/yaml.hpp"

#include "base/text/formatted.hpp"
#include "base/text/text.hpp"
#include "base/text/text_input.hpp"

#include <yaml-cpp/eventhandler.h>
#include <yaml-cpp/exceptions.h>
#include <yaml-cpp/mark.h>
#include <yaml-cpp/parser.h>

#include <algorithm>
#include <array>
#include <exception>
#include <sstream>

namespace queen::settings {

std::string to_string(const Place& place) {
    if (place.line <= 0) {
        return place.file;
    }
    return formatted("{}:{}:{}", place.file, place.line, place.column);
}

namespace yaml {
namespace {

/// The builder throws this to stop the parser at the first rejected construct. read() catches it.
struct Refused {
    Place place;
    std::string why;
};

/// Builds the tree from the parser's events. A map's children arrive as key, value, key, value.
class Builder final : public YAML::EventHandler {
public:
    Builder(const std::string& file, const std::string& text) : file_(file) {
        std::string_view rest = text;
        for (std::size_t end = rest.find('\n'); end != std::string_view::npos;
             end = rest.find('\n')) {
            lines_.push_back(rest.substr(0, end));
            rest.remove_prefix(end + 1);
        }
        lines_.push_back(rest);
    }

    Node take() { return std::move(root_); }
    /// Converts a yaml-cpp position, which counts bytes from 0, to the position that an editor
    /// shows, which counts characters from 1.
    Place place(const YAML::Mark& mark) const {
        if (mark.is_null()) {
            return {file_, 0, 0};
        }
        int column = mark.column;
        const auto line = static_cast<std::size_t>(mark.line);
        if (line < lines_.size()) {
            const auto before = lines_[line].substr(0, static_cast<std::size_t>(column));
            column -= static_cast<int>(
                std::ranges::count_if(before, [](char c) { return (c & 0xc0) == 0x80; }));
        }
        return {file_, mark.line + 1, column + 1};
    }

    /// Names an invisible character that is the likely cause of a syntax error at `mark`.
    std::string hint(const YAML::Mark& mark) const {
        const auto last = static_cast<std::size_t>(mark.line);
        // The parser often fails one line after the cause.
        for (auto i = last - (last > 0 ? 1 : 0); i <= last && i < lines_.size(); ++i) {
            const bool tab = lines_[i].find('\t') < lines_[i].find_first_not_of(" \t");
            if (tab || lines_[i].contains("\u00a0")) {
                return formatted("; line {}{}", i + 1,
                                 tab ? " is indented with a tab" : " contains a no-break space");
            }
        }
        return {};
    }

    void OnDocumentStart(const YAML::Mark& mark) override {
        if (++documents_ > 1) {
            throw Refused{place(mark), "a second document begins here; only one is allowed"};
        }
    }
    void OnDocumentEnd() override {}

    void OnNull(const YAML::Mark& mark, YAML::anchor_t anchor) override {
        refuse_anchor(mark, anchor);
        if (expects_key()) {
            throw Refused{place(mark), "a key is empty; write an option name"};
        }
        add(Node::Kind::null, mark);
    }
    void OnAlias(const YAML::Mark& mark, YAML::anchor_t) override {
        throw Refused{place(mark), "aliases (*name) are not allowed"};
    }
    void OnScalar(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                  const std::string& value) override {
        refuse_anchor(mark, anchor);
        const bool quoted = tag == "!";
        if (!quoted && tag != "?" && !tag.empty()) {
            throw Refused{place(mark), "tags (!name) are not allowed"};
        }
        if (expects_key()) {
            key_ = value;
            key_place_ = place(mark);
            open_.back().key_read = true;
            return;
        }
        // yaml-cpp reliably reports only an absent value and `~` as null. The unquoted word `null`
        // means the same in YAML, so it is handled here.
        const bool null = !quoted && (value.empty() || value == "~" || value == "null");
        Node& node = add(null ? Node::Kind::null : Node::Kind::scalar, mark);
        node.text = null ? std::string() : value;
        node.quoted = quoted;
    }
    void OnSequenceStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                         YAML::EmitterStyle::value) override {
        begin(Node::Kind::list, mark, tag, anchor);
    }
    void OnSequenceEnd() override { open_.pop_back(); }
    void OnMapStart(const YAML::Mark& mark, const std::string& tag, YAML::anchor_t anchor,
                    YAML::EmitterStyle::value) override {
        begin(Node::Kind::map, mark, tag, anchor);
    }
    void OnMapEnd() override { open_.pop_back(); }

private:
    /// A list or map that is still being read. The stack of these entries is a path of child
    /// indexes from the root. A pointer would dangle when the parent's vector grows.
    struct Open {
        bool map;
        bool key_read = false;
        std::size_t child = 0; ///< position in the parent
    };

    bool expects_key() const {
        return !open_.empty() && open_.back().map && !open_.back().key_read;
    }

    void refuse_anchor(const YAML::Mark& mark, YAML::anchor_t anchor) const {
        if (anchor != YAML::NullAnchor) {
            throw Refused{place(mark), "anchors (&name) are not allowed"};
        }
    }

    Node& current() {
        Node* node = &root_;
        for (std::size_t i = 1; i < open_.size(); ++i) {
            auto& children = open_[i - 1].map ? node->members : node->items;
            node = &children[open_[i].child];
        }
        return *node;
    }

    Node& add(Node::Kind kind, const YAML::Mark& mark) {
        Node* node = &root_;
        if (!open_.empty()) {
            Node& parent = current();
            auto& children = open_.back().map ? parent.members : parent.items;
            node = &children.emplace_back();
            if (open_.back().map) {
                node->key = std::move(key_);
                node->key_place = key_place_;
                open_.back().key_read = false;
            }
        }
        node->kind = kind;
        // The mark of an absent value points to the next token, which may be several lines below,
        // so the position of the key is used instead.
        node->place =
            kind == Node::Kind::null && !node->key.empty() ? node->key_place : place(mark);
        return *node;
    }

    void begin(Node::Kind kind, const YAML::Mark& mark, const std::string& tag,
               YAML::anchor_t anchor) {
        refuse_anchor(mark, anchor);
        if (tag != "?" && !tag.empty()) {
            throw Refused{place(mark), "tags (!name) are not allowed"};
        }
        if (expects_key()) {
            throw Refused{
                place(mark),
                "a key is a list or a map; write an option name, or check for an unclosed bracket"};
        }
        std::size_t child = 0;
        if (!open_.empty()) {
            const Node& parent = current();
            child = (open_.back().map ? parent.members : parent.items).size();
        }
        add(kind, mark);
        open_.push_back({kind == Node::Kind::map, false, child});
    }

    const std::string& file_;
    std::vector<std::string_view> lines_; ///< views of the text, which outlives the builder
    Node root_;
    std::vector<Open> open_;
    std::string key_;
    Place key_place_;
    int documents_ = 0;
};

/// An editor may show these as line breaks, but yaml-cpp does not end a comment there. At U+0004 it
/// stops reading. Either would silently drop the options that follow.
constexpr std::array<std::pair<std::string_view, std::string_view>, 4> kForbidden{{
    {"\x04", "U+0004"},
    {"\xc2\x85", "U+0085"},
    {"\u2028", "U+2028"},
    {"\u2029", "U+2029"},
}};

Result<std::string> decode(const std::string& file, const std::string& bytes) {
    auto text = decode_text(bytes);
    if (!text) {
        return fail(Errc::invalid_argument, file + ": " + text.error().message);
    }
    for (const auto& [character, name] : kForbidden) {
        if (const auto at = text->find(character); at != std::string::npos) {
            const auto line = 1 + std::count(text->data(), text->data() + at, '\n');
            return fail(
                Errc::invalid_argument,
                formatted(
                    "{}:{}: contains the character {}; remove it or replace it with a line break",
                    file, line, name));
        }
    }
    return text;
}

} // namespace

Node read(const std::string& file, const std::string& text, Problems& problems) {
    const auto decoded = decode(file, text);
    if (!decoded) {
        problems.push_back(decoded.error().message);
        return {};
    }
    Builder builder(file, *decoded);
    try {
        std::istringstream in(*decoded);
        YAML::Parser parser(in);
        while (parser.HandleNextDocument(builder)) {
        }
        return builder.take();
    } catch (const Refused& refused) {
        problems.push_back(to_string(refused.place) + ": " + refused.why);
    } catch (const YAML::Exception& e) {
        problems.push_back(to_string(builder.place(e.mark)) + ": invalid YAML: " + e.msg +
                           builder.hint(e.mark));
    } catch (const std::exception& e) {
        problems.push_back(file + ": invalid YAML: " + e.what());
    }
    return {};
}

std::string_view describe(const Node& node) noexcept {
    switch (node.kind) {
    case Node::Kind::null:
        return "no value";
    case Node::Kind::scalar:
        return "a single value";
    case Node::Kind::list:
        return "a list";
    case Node::Kind::map:
        return "a map";
    }
    return "?";
}

} // namespace yaml
} // namespace queen::settings
