// The parts of a report, for the terminal and for a page that has no scripts and loads no files.
#pragma once
#include <ostream>
#include <span>
#include <string>
#include <vector>

namespace queen::bench::reports {

using Table = std::vector<std::vector<std::string>>; ///< the first row has the titles

struct Chart {
    std::string file_name;
    std::string svg; ///< valid both as a file and inside HTML
};

void print_table(std::ostream& out, const Table& cells);

/// Makes any string safe as XML or HTML text, or as an attribute value in double quotes.
std::string escape_markup(std::string_view text);
/// Everything up to the main heading. The caller ends the page with `</html>`.
std::string page_start(std::string_view title);
/// @param style verdict, warning or note
std::string element(const std::string& tag, std::string_view text, const std::string& style = {});
/// @param style with prose, the last column wraps
void write_table(std::ostream& out, const Table& rows, const char* style = "");
void write_charts(std::ostream& out, std::span<const Chart> charts);

} // namespace queen::bench::reports
