#include "pluginhost/isolation/inspection.hpp"

#include "pluginhost/isolation/supervisor.hpp"

namespace queen::pluginhost::isolation {

Result<std::vector<OptionSpec>> read_options(int library, const std::string& path) {
    std::string greeting;
    Writer(greeting).message(Kind::describe, path, Limits().memory_bytes);
    std::vector<OptionSpec> options;
    std::string last_output;
    const auto refusal =
        Supervisor({.name = path,
                    .library = library,
                    .greeting = std::move(greeting),
                    .log = [&](queen_log_level, std::string_view text) { last_output = text; },
                    .on_start = [&](Reader& reply) { options = reply.get<decltype(options)>(); }})
            .start();
    if (!refusal) {
        return options;
    }
    if (refusal->is_its_own) {
        return fail(Errc::corrupt, refusal->text);
    }
    return fail(Errc::corrupt,
                path + " " + refusal->text +
                    (last_output.empty() ? "" : "; its last output: " + last_output));
}

} // namespace queen::pluginhost::isolation
