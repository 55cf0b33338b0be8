#pragma once
#include <cstddef>
#include <iosfwd>
#include <string>
#include <string_view>
#include <vector>

namespace queen::ctl {

/// Text that is safe to show on a terminal: control characters as \xNN, broken UTF-8 as U+FFFD.
/// What others wrote into a message must not move the cursor or ring the bell.
std::string printable(std::string_view text);

/// The value of a suggested option, quoted if a shell would change it.
std::string shell_word(std::string_view value);

/// A name as the last argument of a suggested command, so that a shell and queenctl both take it
/// literally.
std::string last_argument(std::string_view name);

/// Columns a terminal needs for UTF-8 text: wide East Asian characters and emoji take two, marks
/// that combine with what stands before take none.
std::size_t display_width(std::string_view utf8);

/// The text, cut to `columns` with an ellipsis at the end when it is wider.
std::string cut_to(std::string_view utf8, std::size_t columns);

/// Printable lines that start with `indent` spaces and fit into `columns`, unless that is 0. A word
/// is never split.
std::string wrap_to(std::string_view text, std::size_t columns, std::size_t indent = 0);

/// Rows of text under titles, aligned by what the terminal shows.
class TextTable {
public:
    struct Column {
        std::string title;
        bool number = false;   ///< aligned to the right
        bool optional = false; ///< omitted if all its cells are empty
    };
    static Column if_used(std::string title) { return {std::move(title), false, true}; }
    explicit TextTable(std::vector<Column> columns) : columns_(std::move(columns)) {}
    void add(std::vector<std::string> cells); ///< made printable; missing cells are empty
    bool empty() const noexcept { return rows_.empty(); }
    void print(std::ostream& out) const;

private:
    std::vector<Column> columns_;
    std::vector<std::vector<std::string>> rows_;
};

} // namespace queen::ctl
