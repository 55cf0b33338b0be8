// Reads the repository's Markdown pages.
#pragma once
#include "project/pattern.hpp"

#include <map>
#include <string>
#include <vector>

namespace queen::docs {

using project::Match;
using project::matches;

/// The text of every Markdown file, by its path from the repository root.
const std::map<std::string, std::string>& pages();

/// The contents of the code blocks fenced as `language`.
std::vector<std::string> code_blocks(const std::string& page, const std::string& language);

} // namespace queen::docs
