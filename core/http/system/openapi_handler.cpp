#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/system/openapi.hpp"

namespace queen::http {

void openapi(const std::shared_ptr<Call>& call) {
    call->reply(json_reply(std::string(openapi_document())));
}

std::span<const Route> openapi_routes() {
    static constexpr Route kRoutes[] = {
        {"GET", "/openapi.json", Level::open, openapi},
    };
    return kRoutes;
}

} // namespace queen::http
