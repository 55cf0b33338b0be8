// The results of an experiment as text, JSON and HTML.
#pragma once
#include "ab/experiment.hpp"
#include "base/json/json.hpp"

#include <ostream>

namespace queen::bench::ab {

void print(std::ostream& out, const Experiment& experiment);
void write(json::Writer& json, const Experiment& experiment);

/// A page that has no scripts and loads no other files.
std::string html_report(const Experiment& experiment);

} // namespace queen::bench::ab
