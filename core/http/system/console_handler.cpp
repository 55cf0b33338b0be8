#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"

#include <algorithm>
#include <array>

namespace queen::http {
namespace {

// With Trusted Types and no policy, the browser rejects every attempt to parse a string as HTML.
constexpr const char* kContentSecurityPolicy =
    "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; "
    "base-uri 'none'; form-action 'none'; frame-ancestors 'none'; "
    "require-trusted-types-for 'script'; trusted-types 'none'";

std::string content_type(std::string_view name) {
    constexpr std::array kTypes{std::pair{".html", "text/html"}, std::pair{".css", "text/css"},
                                std::pair{".js", "text/javascript"},
                                std::pair{".svg", "image/svg+xml"}};
    const auto* type =
        std::ranges::find_if(kTypes, [&](const auto& each) { return name.ends_with(each.first); });
    return std::string(type == kTypes.end() ? "text/plain" : type->second) + "; charset=utf-8";
}

Reply serve(const Services& services, std::string_view name) {
    const std::string_view bytes = services.console_file ? services.console_file(name) : "";
    if (bytes.empty()) {
        return error_reply(404, "no_such_route", "Not Found");
    }
    return {.body = std::string(bytes),
            .content_type = content_type(name),
            .headers = {{"Content-Security-Policy", kContentSecurityPolicy},
                        {"X-Content-Type-Options", "nosniff"},
                        {"Referrer-Policy", "same-origin"},
                        {"Cache-Control", "no-cache"}}};
}

Response console_page(Call& call) {
    co_return serve(call.services(), "index.html");
}

Response console_asset(Call& call) {
    co_return serve(call.services(), "console/" + std::string(call.parameter("file")));
}

constexpr Route kConsoleRoutes[] = {
    {"GET", "/", Level::open, console_page},
    {"GET", "/console/:file", Level::open, console_asset},
};

} // namespace

std::span<const Route> console_routes() {
    return kConsoleRoutes;
}

} // namespace queen::http
