#include "pluginhost/content.hpp"

#include "model/hash.hpp"

#include <algorithm>

namespace queen::pluginhost {

std::string content_of(const Library& library, const OptionValues& options) {
    std::vector<std::string> parts{library.identity()};
    for (const auto& [name, value] : options) {
        if (value.is_default) {
            continue;
        }
        const auto spec = std::ranges::find(library.options(), name, &OptionSpec::name);
        parts.push_back(name);
        parts.push_back(!value.is_text()  ? std::to_string(value.number)
                        : spec->is_file() ? value.text.substr(value.text.find('\0') + 1)
                                          : value.text);
    }
    return digest_of(parts);
}

} // namespace queen::pluginhost
