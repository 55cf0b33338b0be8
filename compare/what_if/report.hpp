// A study as text, JSON and HTML.
#pragma once
#include "base/json/json.hpp"
#include "reports/page.hpp"
#include "what_if/study.hpp"

namespace queen::bench::what_if {

void print(std::ostream& out, const Study& study);
void write(json::Writer& json, const Study& study);
std::string html_report(const Study& study);
std::vector<reports::Chart> charts_of(const Study& study);

} // namespace queen::bench::what_if
