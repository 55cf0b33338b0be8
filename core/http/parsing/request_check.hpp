// Finds the parts of a request that its route does not read.
#pragma once
#include "base/json/json.hpp"
#include "http/parsing/query.hpp"
#include "http/parsing/request_schema.hpp"

#include <bitset>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace queen::http {

/// Compares one request with its schema. Whatever would be ignored becomes a warning, or a
/// rejection if ignoring it could do harm. Null counts as absent.
///
/// Invariant: the warnings are distinct, few, short and printable ASCII, so they fit in headers.
/// @thread one at a time
class RequestCheck {
public:
    explicit RequestCheck(const RequestSchema& schema) : schema_(schema), next_(&schema.body) {}

    void check_query(const Query& query);
    /// Parses the body without copying it. A second call for the same buffer costs nothing.
    /// @return whether the body is valid JSON; reporting that is left to the route
    Result<void> check_body(std::string_view body);

    // For a route that checks its body while it parses it; see BodyEvents::observe().
    void member(std::string_view name);
    /// A scalar, or a container that is skipped. `text` is the content of a string.
    void value(std::string_view bytes, std::string_view text);
    void enter(bool array);
    void leave();
    /// Whether the contents of the next value need to be checked.
    bool inspects_next() const noexcept { return next_ != nullptr; }

    /// @param text printable ASCII
    void warn(std::string text);
    /// Warns of a rejection whose response has status 200, as Queen MQ's clients need. The
    /// libraries read such a response, and know these warnings by their first word.
    void warn_of_rejection(std::string_view what) { warn("rejected: " + std::string(what)); }
    /// A client's name for something, in a form that is safe in a header and in the log.
    static std::string escaped(std::string_view name);

    const RequestSchema& schema() const noexcept { return schema_; }
    const std::vector<std::string>& warnings() const noexcept { return warnings_; }
    const std::optional<std::string>& rejection() const noexcept { return rejection_; }
    /// The rejection as an error. A route that checks its own body must call this before it acts.
    Result<void> result() const;

private:
    static constexpr std::size_t kMaxFields = 64; ///< of one object in the schema

    struct Container {
        const Shape* shape; ///< null: not inspected
        bool array;
        const Shape::Field* field = nullptr; ///< the current member, if it is known
        std::bitset<kMaxFields> given{};     ///< by position in shape->fields
        std::bitset<kMaxFields> guarded{};   ///< the guarded fields that it has
        std::bitset<kMaxFields> suspected{}; ///< those for which an unknown field may stand
        std::string op{};

        std::size_t position_of(const Shape::Field& known) const noexcept {
            return static_cast<std::size_t>(&known - shape->fields.data());
        }
    };
    /// A field that objects of `shape` do not have.
    struct Unknown {
        const Shape* shape;
        std::string name;
        const Shape* owner = nullptr;        ///< the shape that has `guard`
        const Shape::Field* guard = nullptr; ///< the guarded field that it stands for, if any
        std::string problem{};               ///< if an object lacks that field
    };

    void unknown_field(const Shape& shape);
    Unknown report_unknown(const Shape& shape);
    void check_guards(const Container& object);
    void check_combinations(const Container& object);
    void ignore(const std::string& problem, const std::string& hint);
    void reject(const std::string& problem);
    /// The path of a member of the innermost object: "items[].queue".
    std::string path_of(std::string_view name) const;

    const RequestSchema& schema_;
    std::string_view valid_body_; ///< only its address and size are used
    std::vector<Container> open_;
    const Shape* next_;
    std::optional<std::string> unknown_; ///< the name of the current member, if it is not known
    std::vector<Unknown> reported_;
    std::vector<std::string> warnings_;
    std::optional<std::string> rejection_;
};

} // namespace queen::http
