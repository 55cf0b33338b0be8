#include "packaging/example_file.hpp"

#include "base/text/text_input.hpp"
#include "support/paths.hpp"

#include <stdexcept>

namespace queen::test {

std::string example_file(const std::string& name, const Replacements& replacements) {
    std::string text = read_input(source_path("packaging/") + name, 1U << 20U).value();
    for (const auto& [from, to] : replacements) {
        std::size_t at = text.find(from);
        if (at == std::string::npos) {
            throw std::runtime_error(name + " does not contain " + from);
        }
        for (; at != std::string::npos; at = text.find(from, at + to.size())) {
            text.replace(at, from.size(), to);
        }
    }
    return text;
}

std::string loopback(std::uint16_t port) {
    return "127.0.0.1:" + std::to_string(port);
}

} // namespace queen::test
