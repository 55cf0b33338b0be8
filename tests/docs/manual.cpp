#include "docs/manual.hpp"

#include "project/tree.hpp"
#include "support/paths.hpp"

namespace queen::docs {

const std::map<std::string, std::string>& pages() {
    static const auto all = [] {
        auto tree = project::read_tree(source_path());
        std::erase_if(tree, [](const auto& file) { return !file.first.ends_with(".md"); });
        return tree;
    }();
    return all;
}

std::vector<std::string> code_blocks(const std::string& page, const std::string& language) {
    std::vector<std::string> blocks;
    for (const Match& match : matches(page, "(?s)^```" + language + "\n(.*?)^```$")) {
        blocks.push_back(match[1]);
    }
    return blocks;
}

} // namespace queen::docs
