#pragma once
#include <cstdint>
#include <string>
#include <utility>
#include <vector>

namespace queen::test {

using Replacements = std::vector<std::pair<std::string, std::string>>;

/// The text of a file in packaging/, with every occurrence of each placeholder replaced.
/// @throws std::runtime_error if the file lacks a placeholder
std::string example_file(const std::string& name, const Replacements& replacements);

/// "127.0.0.1:PORT"
std::string loopback(std::uint16_t port);

} // namespace queen::test
