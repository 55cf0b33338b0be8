// What the text of a script shows, without running it.
#pragma once
#include <string>
#include <string_view>

namespace queen::script {

class SourceText {
public:
    explicit SourceText(std::string_view text);

    /// Whether a name occurs exactly once. Strings and block comments count, because the first can
    /// name a global, and the second often hold a caller that is switched off for a while.
    bool names_once(std::string_view name) const;
    /// Whether the text has these characters outside its comments.
    bool contains(std::string_view part) const;
    bool declares_local_function(std::string_view name) const;

private:
    std::string without_line_comments_;
    std::string without_comments_;
};

} // namespace queen::script
