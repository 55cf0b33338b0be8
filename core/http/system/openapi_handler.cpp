#include "http/routing/call.hpp"
#include "http/routing/error_map.hpp"
#include "http/system/openapi.hpp"

namespace queen::http {
namespace {

Response openapi(Call& /*call*/) {
    co_return json_reply(std::string(openapi_document()));
}

constexpr Route kOpenapiRoutes[] = {
    {"GET", "/openapi.json", Level::open, openapi},
};

} // namespace

std::span<const Route> openapi_routes() {
    return kOpenapiRoutes;
}

} // namespace queen::http
