#include "settings/spool_options.hpp"

#include "settings/layers.hpp"
#include "settings/values.hpp"

#include <array>

namespace queen::settings {
namespace {

constexpr const char* kDirectoryVariable = "FILE_BUFFER_DIR";

constexpr std::array kSpool{
    Option{.name = "spool.directory",
           .type = Type::text,
           .fallback = "auto",
           .meaning = "Directory for spooled pushes, one per broker. auto means DATA/spool.",
           .env = {kDirectoryVariable},
           .put = [](Settings& s, Value v) { s.spool.directory = std::move(v.text); }},
    Option{.name = "spool.on_outage",
           .type = Type::boolean,
           .fallback = "false",
           .meaning = "Spool pushes while the database is unavailable. Requires a persistent disk. "
                      "If this option is omitted, setting FILE_BUFFER_DIR enables it.",
           .put = [](Settings& s, Value v) { s.spool.on_outage = v.flag; }},
    Option{.name = "spool.max_size",
           .type = Type::size,
           .fallback = "1GiB",
           .min = std::int64_t{1} << 10,
           .max = std::int64_t{1} << 40,
           .meaning = "Size at which the spool rejects pushes with status 429.",
           .put = [](Settings& s, Value v) { s.spool.max_bytes = v.number; }}};

} // namespace

std::span<const Option> spool_options() {
    return kSpool;
}

void resolve_spool(Layers& layers, const Environment& env) {
    Held& directory = layers.held("spool.directory");
    std::string& path = directory.value.text;
    if (path == "auto") {
        path = layers.held("data").value.text + "/spool";
    } else if (path.starts_with('~')) {
        layers.complain(directory.place, "spool.directory",
                        shown(path) + " is not expanded; allowed: a path without ~");
    }
    Held& on_outage = layers.held("spool.on_outage");
    const auto variable = env.find(kDirectoryVariable);
    if (on_outage.built_in && variable != env.end() && !variable->second.empty()) {
        on_outage.value.flag = true;
        on_outage.place = {"environment " + variable->first};
    }
}

} // namespace queen::settings
