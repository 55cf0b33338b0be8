#include "reports/page.hpp"

#include "cli/text_table.hpp"

#include <Poco/String.h>
#include <Poco/URI.h>

namespace queen::bench::reports {
namespace {

constexpr std::string_view kHead = R"html(<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<style>
body { max-width: 1004px; margin: 2rem auto; padding: 0 1rem; color: #1f2328; background: #fff;
       font: 15px/1.5 system-ui, sans-serif; overflow-wrap: break-word }
h2 { margin: 2.5rem 0 0 }
.verdict, .warning { padding: .8rem 1rem; border-radius: 6px; background: #eef4fa; font-size: 1.2rem }
.warning { background: #fff1d6 }
.note { margin: .2rem 0; color: #57606a; font-size: 13px }
.charts { display: flex; flex-wrap: wrap; gap: 12px 18px }
.scroll, figure { max-width: 100%; margin: .5rem 0; overflow-x: auto }
figcaption { font-size: 13px; text-align: right }
svg { display: block; border: 1px solid #e1e4e8; border-radius: 6px }
table { width: 100%; border-collapse: collapse; font-size: 14px; white-space: nowrap }
th, td { padding: .3rem 1rem .3rem 0; border-bottom: 1px solid #e1e4e8; text-align: left }
th { white-space: normal; vertical-align: bottom }
.prose td { vertical-align: top }
.prose td:last-child { width: 100%; white-space: normal; overflow-wrap: anywhere }
</style>
)html";

} // namespace

void print_table(std::ostream& out, const Table& cells) {
    std::vector<ctl::TextTable::Column> columns;
    for (const std::string& title : cells.front()) {
        columns.push_back({title});
    }
    ctl::TextTable table(std::move(columns));
    for (const auto& row : std::span(cells).subspan(1)) {
        table.add(row);
    }
    table.print(out);
}

std::string escape_markup(std::string_view text) {
    std::string escaped = ctl::printable(text);
    for (const auto& [character, entity] :
         {std::pair{"&", "&amp;"}, {"<", "&lt;"}, {">", "&gt;"}, {"\"", "&quot;"}}) {
        Poco::replaceInPlace(escaped, character, entity);
    }
    return escaped;
}

std::string page_start(std::string_view title) {
    return std::string(kHead) + element("title", title) + element("h1", title);
}

std::string element(const std::string& tag, std::string_view text, const std::string& style) {
    return "<" + tag + (style.empty() ? "" : " class=\"" + style + "\"") + ">" +
           escape_markup(text) + "</" + tag + ">\n";
}

void write_table(std::ostream& out, const Table& rows, const char* style) {
    out << R"(<div class="scroll )" << style << R"("><table>)";
    for (const auto& row : rows) {
        out << "<tr>";
        for (const std::string& cell : row) {
            out << element(&row == &rows.front() ? "th" : "td", cell);
        }
        out << "</tr>";
    }
    out << "</table></div>\n";
}

void write_charts(std::ostream& out, std::span<const Chart> charts) {
    out << R"(<div class="charts">)";
    for (const Chart& chart : charts) {
        std::string encoded;
        Poco::URI::encode(chart.svg, "#&", encoded);
        out << "<figure>" << chart.svg << R"(<figcaption><a download=")"
            << escape_markup(chart.file_name) << R"(" href="data:image/svg+xml,)" << encoded
            << "\">Save as SVG</a></figcaption></figure>\n";
    }
    out << "</div>\n";
}

} // namespace queen::bench::reports
