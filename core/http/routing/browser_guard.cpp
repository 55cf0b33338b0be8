// Browsers send Sec-Fetch-Site only to HTTPS and loopback URLs. Elsewhere a GET can arrive without
// Sec-Fetch-Site, Origin or Referer, and a pop is a GET. So the absence of these headers does not
// prove that a program sent the request, and the User-Agent has to decide.
#include "http/routing/browser_guard.hpp"

#include "http/routing/access.hpp"
#include "http/routing/error_map.hpp"
#include "settings/address.hpp"

#include <Poco/String.h>

#include <algorithm>

namespace queen::http {
namespace {

constexpr std::size_t kNone = std::string_view::npos;

/// A repeated header counts as present, with a value that is never trusted.
std::string_view header(const Request& request, std::string_view name) {
    return only_header(request, name).value_or("(repeated)");
}

/// "http://a:1/b" -> "http://a:1"; empty if `url` is not absolute.
std::string_view origin_of(std::string_view url) {
    const std::size_t scheme = url.find("://");
    return scheme == kNone ? std::string_view() : url.substr(0, url.find('/', scheme + 3));
}

/// "http://a:1" -> "a:1"
std::string_view authority_of(std::string_view origin) {
    return origin.substr(origin.rfind('/') + 1);
}

/// "a:1" -> "a"
std::string_view host_of(std::string_view authority) {
    return authority.substr(0, authority.find(':'));
}

/// Every browser engine has "Gecko" in its User-Agent. PowerShell has only "Mozilla".
bool is_browser(const Request& request) {
    return header(request, "user-agent").find("Gecko") != kNone ||
           !header(request, "origin").empty() || !header(request, "sec-fetch-site").empty();
}

/// Firefox lets a page replace the User-Agent of a same-origin request, which includes a rebound
/// one. The page cannot remove Accept-Language or Connection, and it cannot add the Sec-Fetch-Mode
/// that Node's fetch() sends along with them.
bool may_be_disguised_browser(const Request& request) {
    return header(request, "connection") == "keep-alive" &&
           header(request, "sec-fetch-mode").empty() &&
           std::ranges::any_of(request.headers, [](const auto& field) {
               return Poco::icompare(field.first, "accept-language") == 0;
           });
}

/// Whether the host name is one that a stranger cannot point at this broker.
bool has_trusted_host(const Request& request, std::span<const std::string> allowed) {
    if (!header(request, "sec-fetch-site").empty()) {
        return true; // the name is a loopback name, or a certificate proved it
    }
    const std::string_view host = host_of(header(request, "host"));
    const bool address = host.starts_with('[') || host.find_first_not_of("0123456789.") == kNone;
    return address || host == "localhost" ||
           std::ranges::any_of(allowed, [&](const std::string& origin) {
               return host_of(authority_of(origin)) == host;
           });
}

bool has_trusted_origin(const Request& request, std::span<const std::string> allowed) {
    const std::string_view given = header(request, "origin");
    const std::string_view origin = origin_of(given.empty() ? header(request, "referer") : given);
    if (std::ranges::contains(allowed, origin)) {
        return true;
    }
    if (const std::string_view site = header(request, "sec-fetch-site"); !site.empty()) {
        return site == "same-origin"; // not "none": a page can cause that with a prefetch
    }
    // Another origin needs a CORS preflight to add a header, and the broker grants none. Unlike the
    // comparison, this also works behind a proxy that rewrites Host.
    return !header(request, "x-queen-console").empty() ||
           (!origin.empty() && authority_of(origin) == header(request, "host"));
}

} // namespace

std::optional<std::string_view> foreign_page_problem(const Request& request, bool only_reads,
                                                     const settings::Settings& settings) {
    const auto& allowed_origins = settings.auth.allowed_origins;
    const bool browser = is_browser(request);
    // Some HTTP libraries look like a disguised browser, and on a network they use host names.
    if (!browser && !(may_be_disguised_browser(request) &&
                      settings::Address{settings.listen_address}.loopback())) {
        return std::nullopt;
    }
    if (!has_trusted_host(request, allowed_origins)) {
        return "browsers may not use this host name without a token; add "
               "http://HOST:PORT to auth.allowed_origins, or use an IP address";
    }
    // A browser does not let a page read a response from another origin.
    if (browser && !only_reads && !has_trusted_origin(request, allowed_origins)) {
        return "a browser may send this request only from the console, or from a page "
               "whose origin is in auth.allowed_origins";
    }
    return std::nullopt;
}

std::optional<Reply> reject_foreign_page(const Request& request, const Route& route,
                                         auth::Roles roles, const settings::Settings& settings) {
    if (route.level == auth::Level::page || roles.may(route.level)) {
        return std::nullopt;
    }
    const auto problem =
        foreign_page_problem(request, route.method == "GET" && route.head, settings);
    return problem ? std::optional(error_reply(403, "cross_origin", *problem)) : std::nullopt;
}

} // namespace queen::http
