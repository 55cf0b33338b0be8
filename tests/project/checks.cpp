#include "project/checks.hpp"

#include "project/pattern.hpp"

#include <algorithm>
#include <map>
#include <optional>
#include <set>

namespace queen::project {

namespace {

const std::vector<std::string> kSources{".cpp", ".hpp", ".h", ".c"};

/// What each folder of core may include beside itself and <queen/plugin/...>.
const std::map<std::string, std::set<std::string>> kArrows{
    {"base", {}},
    {"model", {"base"}},
    {"settings", {"base", "model"}},
    {"broker", {"base", "model", "store", "spool", "settings", "metrics"}},
    {"store", {"base", "model", "settings"}},
    {"spool", {"base", "model"}},
    {"auth", {"base", "model", "settings"}},
    {"metrics", {"base", "model", "settings"}},
    {"pluginhost", {"base", "model", "settings", "metrics"}},
    {"http", {"base", "model", "settings", "broker", "auth", "metrics"}},
    {"sqs", {"base", "model", "settings", "broker", "auth", "http"}},
};

/// A path may include its own layer and earlier ones. The longest prefix decides its layer.
const std::vector<std::string> kLayers{
    "sdk/",     "console/", "core/",    "plugins/",       "compare/simulator/", "cli/",
    "harness/", "bench/",   "compare/", "bench/main.cpp", "examples/",          "tests/"};
const std::vector<std::string> kIncludePath{
    "", "core/", "sdk/include/", "sdk/conformance/", "plugins/", "bench/", "compare/", "tests/"};

/// Compiled into several of our plugins, seeing no more than they do. No plugin itself.
const std::string kSharedByPlugins = "shared";

std::string first_folder(const std::string& path) {
    return path.substr(0, path.find('/'));
}

/// core/http/front.cpp -> http
std::string second_folder(const std::string& path) {
    const std::size_t slash = path.find('/');
    return first_folder(path.substr(slash + 1));
}

std::string place(const Tree& tree, const std::string& path, std::size_t at) {
    return path + ":" + std::to_string(line_of(tree.at(path), at)) + ": ";
}

struct Include {
    std::string target;
    bool quoted;
    std::size_t at;
};

std::vector<Include> includes(const std::string& text) {
    static const std::string pattern(R"(#\s*include\s*(["<])([^">]+)[">])");
    const std::string code = without_comments(text);
    std::vector<Include> found;
    for (const Match& match : matches(code, pattern)) {
        found.push_back({match[2], match[1] == "\"", match.position});
    }
    return found;
}

std::set<std::string> plugin_names(const Tree& tree) {
    std::set<std::string> names;
    for (const auto& [path, text] : tree) {
        if (path.starts_with("plugins/") && std::count(path.begin(), path.end(), '/') > 1) {
            names.insert(second_folder(path));
        }
    }
    names.erase(kSharedByPlugins);
    return names;
}

std::optional<std::size_t> layer_of(const std::string& path) {
    std::optional<std::size_t> found;
    for (std::size_t i = 0; i < kLayers.size(); ++i) {
        if (path.starts_with(kLayers[i]) &&
            (!found || kLayers[i].size() > kLayers[*found].size())) {
            found = i;
        }
    }
    return found;
}

/// The file of the tree that `path` includes as `target`, or "" for a library's.
std::string included_file(const Tree& tree, const std::string& path, const std::string& target) {
    const std::string beside = path.substr(0, path.rfind('/') + 1) + target;
    if (tree.contains(beside)) {
        return beside;
    }
    for (const std::string& folder : kIncludePath) {
        if (tree.contains(folder + target)) {
            return folder + target;
        }
    }
    return "";
}

/// Everything in `path` that matches, unless `exempt` says otherwise.
void find_all(const Tree& tree, const std::string& path, const std::string& code,
              const std::string& pattern, const std::string& complaint, Findings& findings) {
    for (const Match& match : matches(code, pattern)) {
        findings.push_back(place(tree, path, match.position) + complaint + " (" + match[0] + ")");
    }
}

} // namespace

Findings layers(const Tree& tree) {
    Findings findings;
    for (const std::string& path : files(tree, "", kSources)) {
        const auto layer = layer_of(path);
        if (!layer) {
            findings.push_back(path + ":1: its folder has no place among the layers yet");
            continue;
        }
        for (const Include& include : includes(tree.at(path))) {
            const std::string file = included_file(tree, path, include.target);
            if (layer_of(file) > layer) {
                findings.push_back(place(tree, path, include.at) + kLayers[*layer] +
                                   " may not include " + file);
            }
        }
    }
    return findings;
}

Findings include_arrows(const Tree& tree) {
    Findings findings;
    for (const std::string& path : files(tree, "core", kSources)) {
        const std::string folder = second_folder(path);
        const auto allowed = kArrows.find(folder);
        if (folder != "app" && allowed == kArrows.end()) {
            findings.push_back(path + ":1: folder core/" + folder +
                               " has no place in the order of dependencies yet");
            continue;
        }
        for (const Include& include : includes(tree.at(path))) {
            const std::string target = first_folder(include.target);
            const bool ours = kArrows.contains(target) || target == "app" || target == "plugins";
            if (include.target.starts_with("queen/plugin/") || !ours || folder == "app") {
                if (target != "plugins") {
                    continue;
                }
            }
            if (target == "plugins" || (target != folder && !allowed->second.contains(target))) {
                findings.push_back(place(tree, path, include.at) + "core/" + folder +
                                   " may not include " + include.target);
            }
        }
    }
    return findings;
}

Findings broker_has_no_cycle(const Tree& tree) {
    const auto folder_of = [](const std::string& path) { // relative to core/broker
        const std::size_t slash = path.find('/');
        return slash == std::string::npos ? std::string(".") : path.substr(0, slash);
    };
    const std::string root = "core/broker/";
    const std::string prefix = "broker/";
    std::map<std::pair<std::string, std::string>, std::string> arrows; // with one place for each
    std::map<std::string, std::set<std::string>> reached;
    for (const std::string& path : files(tree, "core/broker", kSources)) {
        const std::string from = folder_of(path.substr(root.size()));
        for (const Include& include : includes(tree.at(path))) {
            const std::string to = include.target.starts_with(prefix)
                                       ? folder_of(include.target.substr(prefix.size()))
                                       : from;
            if (to != from) {
                arrows.try_emplace({from, to}, place(tree, path, include.at));
                reached[from].insert(to);
            }
        }
    }
    for (const auto& [through, beyond] : reached) {
        for (auto& [from, targets] : reached) {
            if (from != through && targets.contains(through)) {
                targets.insert(beyond.begin(), beyond.end());
            }
        }
    }
    Findings findings;
    for (const auto& [arrow, where] : arrows) {
        if (reached[arrow.second].contains(arrow.first)) {
            findings.push_back(where + "the include of " + arrow.second + " is part of a cycle");
        }
    }
    return findings;
}

Findings protocols_see_no_storage(const Tree& tree) {
    static const std::string storage(
        R"(^(store/|spool/|model/(segment|frame)\.|broker/segments\.))");
    Findings findings;
    std::vector<std::string> open = files(tree, "core/http", kSources);
    std::set<std::string> seen(open.begin(), open.end());
    while (!open.empty()) {
        const std::string path = std::move(open.back());
        open.pop_back();
        for (const Include& include : includes(tree.at(path))) {
            const std::string target = "core/" + include.target;
            if (!matches(include.target, storage).empty()) {
                findings.push_back(place(tree, path, include.at) + "core/http reaches " +
                                   include.target);
            } else if (tree.contains(target) && seen.insert(target).second) {
                open.push_back(target);
            }
        }
    }
    return findings;
}

Findings plugins_stand_alone(const Tree& tree) {
    Findings findings;
    for (const std::string& path : files(tree, "plugins", kSources)) {
        const std::string own = "plugins/" + second_folder(path) + "/";
        const std::string beside = path.substr(0, path.rfind('/') + 1);
        for (const Include& include : includes(tree.at(path))) {
            const std::string target = first_folder(include.target);
            const bool ours_by_angle =
                !include.quoted &&
                (kArrows.contains(target) || target == "app" || target == "queen") &&
                !include.target.starts_with("queen/plugin/");
            const bool foreign_by_quote =
                include.quoted && !tree.contains(own + include.target) &&
                !tree.contains(beside + include.target) &&
                !((target == second_folder(path) || target == kSharedByPlugins) &&
                  tree.contains("plugins/" + include.target));
            if (ours_by_angle || foreign_by_quote) {
                findings.push_back(place(tree, path, include.at) + "a plugin may not include " +
                                   include.target);
            }
        }
    }
    return findings;
}

Findings core_names_no_plugin(const Tree& tree) {
    // Words of the contract as well, so that a literal of them proves nothing.
    const std::set<std::string> words{"limits", "mesh", "timers"};
    Findings findings;
    for (const std::string& plugin : plugin_names(tree)) {
        const std::string pattern(words.contains(plugin)
                                      ? "\\b" + plugin + "\\.so\\b"
                                      : "\\b" + plugin + "\\.so\\b|\"" + plugin + "\"");
        for (const std::string& path : files(tree, "core", kSources)) {
            if (path.starts_with("core/settings/")) {
                continue; // the defaults of the file that names them, and QUEEN_HOTLIST
            }
            find_all(tree, path, without_comments(tree.at(path)), pattern,
                     "core may not name a plugin", findings);
        }
    }
    return findings;
}

Findings readmes(const Tree& tree) {
    constexpr std::size_t kPage = 80; // lines
    std::set<std::string> folders;
    for (const char* parent : {"core", "plugins"}) {
        for (const std::string& path : files(tree, parent, kSources)) {
            if (std::count(path.begin(), path.end(), '/') > 1) {
                folders.insert(std::string(parent) + "/" + second_folder(path));
            }
        }
    }
    for (const auto& [path, text] : tree) {
        if (path.contains('/') && !path.starts_with('.')) {
            folders.insert(first_folder(path));
        }
    }
    Findings findings;
    for (const std::string& folder : folders) {
        const auto readme = tree.find(folder + "/README.md");
        if (readme == tree.end() || readme->second.find_first_not_of(" \n") == std::string::npos) {
            findings.push_back(folder +
                               "/README.md:1: is missing; state the purpose and boundaries");
        } else if (folder.contains('/') && line_of(readme->second, readme->second.size()) > kPage) {
            findings.push_back(readme->first + ":1: is longer than a page of " +
                               std::to_string(kPage) + " lines");
        }
    }
    return findings;
}

Findings file_sizes(const Tree& tree) {
    constexpr std::size_t kLimit = 600; // lines
    Findings findings;
    for (const std::string& path :
         files(tree, "", {".cpp", ".hpp", ".h", ".c", ".sql", ".cmake", ".sh", ".txt", ".mjs"})) {
        const auto lines =
            static_cast<std::size_t>(std::count(tree.at(path).begin(), tree.at(path).end(), '\n'));
        if (lines <= kLimit) {
            continue;
        }
        const std::string name = path.substr(path.rfind('/') + 1);
        const auto readme = tree.find(path.substr(0, path.size() - name.size()) + "README.md");
        if (readme == tree.end() || readme->second.find(name) == std::string::npos ||
            readme->second.find("600") == std::string::npos) {
            findings.push_back(path + ":" + std::to_string(lines) +
                               ": longer than 600 lines; split it, or let the README of its folder "
                               "say why not");
        }
    }
    return findings;
}

Findings clocks(const Tree& tree) {
    static const std::string reads(R"((steady_clock|system_clock|high_resolution_clock|file_clock))"
                                   R"(\s*::\s*now\b|\bgettimeofday\s*\(|\bclock_gettime\s*\()"
                                   R"(|\bstd::time\s*\(|\bpg_sleep\b)");
    static const std::string waits(
        R"(\bthis_thread\s*::\s*sleep_(for|until)\b|\b(u|nano|clock_nano)?sleep\s*\()"
        R"(|\bpoll\s*\(\s*(nullptr|NULL|0)\s*,\s*0\b)");
    // Suites against real processes need deadlines of real time; others have a ManualClock. The
    // sweep reads the CPU clocks of other processes.
    static const std::string may_read(
        R"(^(harness|bench/sweep|examples|tests/(http|crash|cluster|sdk|support))/.*)");
    // Each with its reason in the source.
    const std::set<std::string> may_wait{"harness/eventually.hpp", "bench/pause.cpp",
                                         "core/app/embedded/data_directory.cpp",
                                         "tests/abi/moody.cpp"};
    Findings findings;
    for (const std::string& path : files(tree, "", kSources)) {
        // A plugin cannot link the broker's clocks, and the SDK has only the steady one.
        if (path == "core/base/clock.cpp" || path == "plugins/script/system_clocks.hpp") {
            continue;
        }
        const std::string code = code_only(tree.at(path));
        if (matches(path, may_read).empty()) {
            find_all(tree, path, code, reads, "a clock is read; take a Clock&", findings);
        }
        if (!may_wait.contains(path)) {
            find_all(tree, path, code, waits, "sleeps; wait for what is to happen", findings);
        }
    }
    for (const std::string& path : files(tree, "sql", {".sql"})) {
        if (path == "sql/installer.sql") {
            continue; // SQL has no other way to wait for the statements of other sessions
        }
        find_all(tree, path, tree.at(path), R"(\bpg_sleep\s*\()", "sleeps inside the database",
                 findings);
    }
    return findings;
}

Findings silent_catches(const Tree& tree) {
    // A known type may be let go with a comment that says why; `...` may not.
    static const std::string anything(R"(\bcatch\s*\(\s*\.\.\.\s*\)\s*\{\s*\})");
    static const std::string known(R"(\bcatch\s*\([^.)]+\)\s*\{\s*\})");
    const std::string complaint = "caught and forgotten; say what is lost, or let it pass";
    Findings findings;
    for (const std::string& path : files(tree, "", kSources)) {
        const std::string& text = tree.at(path);
        find_all(tree, path, code_only(text), anything, complaint, findings);
        if (!path.starts_with("tests/project/")) { // whose literals are faults
            find_all(tree, path, text, known, complaint, findings);
        }
    }
    return findings;
}

Findings awaited_bindings(const Tree& tree) {
    static const std::string binding(R"(\bauto\s*&*\s*\[[^\];]*\][^;{]*\bco_await\b)");
    Findings findings;
    for (const std::string& path : files(tree, "", kSources)) {
        find_all(tree, path, code_only(tree.at(path)), binding,
                 "GCC 16 miscompiles this (bug 124584); name the result first", findings);
    }
    return findings;
}

Findings rule_citations(const Tree& tree) {
    static const std::string id(R"(\b([A-Z]{1,5})-(\d{1,3})\b|\bK\d{1,3}\b)");
    static const std::string source(R"(@source\s+([A-Z]{1,5}-\d{1,3}|K\d{1,3})\b)");
    const std::string index = "tests/rules";
    Findings findings;
    std::set<std::string> known;
    std::set<std::string> prefixes{"K"};
    for (const std::string& path : files(tree, index, {".md"})) {
        const std::string& text = tree.at(path);
        for (const Match& match : matches(text, id)) {
            const auto at = match.position;
            const std::size_t line_start = text.rfind('\n', at) + 1;
            if (text.rfind('|', at) != line_start) {
                continue; // only the first column defines ids
            }
            prefixes.insert(match[1]);
            if (!known.insert(match[0]).second) {
                findings.push_back(place(tree, path, at) + match[0] + " is listed twice");
            }
        }
    }
    std::vector<std::string> paths = files(tree, "", kSources);
    for (const std::string& path : files(tree, "sql", {".sql"})) {
        paths.push_back(path);
    }
    for (const std::string& path : paths) {
        if (path.starts_with("tests/project/")) {
            continue; // seeds unknown rules on purpose
        }
        const std::string& text = tree.at(path);
        std::set<std::string> complained;
        const auto cite = [&](const std::string& cited, std::size_t at) {
            if (!known.contains(cited) && complained.insert(cited).second) {
                findings.push_back(place(tree, path, at) + cited + " is not listed in " + index);
            }
        };
        for (const Match& match : matches(text, id)) {
            // UTF-8 and the like are no rules: a prefix has to be one of the page's.
            if (prefixes.contains(match[1].empty() ? "K" : match[1])) {
                cite(match[0], match.position);
            }
        }
        for (const Match& match : matches(text, source)) {
            cite(match[1], match.position);
        }
    }
    return findings;
}

Findings proofs(const Tree& tree) {
    static const std::string test(R"(\bTEST(?:_F|_P)?\(\s*(\w+)\s*,\s*(\w+))");
    static const std::string cited(R"(`([A-Z]\w*)\.(\w*)(\*?)`)");
    constexpr const char* kPage = "docs/semantics.md";
    if (!tree.contains(kPage)) {
        return {};
    }
    std::set<std::string> known;
    for (const std::string& path : files(tree, "tests", {".cpp"})) {
        const std::string& text = tree.at(path);
        for (const Match& match : matches(text, test)) {
            known.insert(match[1] + "." + match[2]);
        }
    }
    Findings findings;
    const std::string& page = tree.at(kPage);
    for (const Match& match : matches(page, cited)) {
        const std::string name = match[1] + "." + match[2];
        const auto found = known.lower_bound(name);
        const bool there = found != known.end() &&
                           (match[3].length() > 0 ? found->starts_with(name) : *found == name);
        if (!there) {
            findings.push_back(place(tree, kPage, match.position) + match[0] + " matches no test");
        }
    }
    return findings;
}

} // namespace queen::project
