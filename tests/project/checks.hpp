// Rules of CONTRIBUTING.md that a program can hold up. Each gives its findings, ready to print as
// `path:line: what is wrong`, and none when the tree keeps the rule.
#pragma once
#include "project/tree.hpp"

#include <string>
#include <vector>

namespace queen::project {

using Findings = std::vector<std::string>;

/// No top-level folder includes one above it. docs/internals/architecture.md shows their order.
Findings layers(const Tree& tree);
/// Folders of core include only those below them, and none includes a plugin.
Findings include_arrows(const Tree& tree);
/// The folders of core/broker do not include each other in a cycle.
Findings broker_has_no_cycle(const Tree& tree);
/// No file of core/http includes a storage or segment header, not even through another header.
Findings protocols_see_no_storage(const Tree& tree);
/// A plugin's own sources include <queen/plugin/...>, their own files and libraries, nothing else.
Findings plugins_stand_alone(const Tree& tree);
/// No source of core but the settings' defaults names a plugin's file, or the name of one when that
/// means nothing else.
Findings core_names_no_plugin(const Tree& tree);
/// Each top-level folder, and each folder of core and each plugin that has sources, has a
/// README.md. The last two kinds have at most a page.
Findings readmes(const Tree& tree);
/// No source, script or SQL file is longer than 600 lines, unless the README of its folder names it
/// and says why.
Findings file_sizes(const Tree& tree);
/// The machine's clocks are read in core/base/clock.cpp alone (and by suites against real
/// processes, for deadlines); nothing sleeps, tests included.
Findings clocks(const Tree& tree);
/// Nothing is caught and forgotten: `catch (...)` does something, a known type says at least why
/// not.
Findings silent_catches(const Tree& tree);
/// No structured binding is initialized by a co_await, which GCC 16 miscompiles.
Findings awaited_bindings(const Tree& tree);
/// Each rule id that code or tests cite is listed exactly once in tests/rules.
Findings rule_citations(const Tree& tree);
/// Each test that docs/semantics.md names, as `Suite.Name` or `Suite.*` or `Suite.Begin*`, exists.
Findings proofs(const Tree& tree);

} // namespace queen::project
