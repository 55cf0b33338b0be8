#include "http/routing/error_map.hpp"
#include "http/routing/handlers.hpp"
#include "http/system/openapi.hpp"

namespace queen::http {

void openapi(const std::shared_ptr<Call>& call) {
    call->reply(json_reply(std::string(openapi_document())));
}

} // namespace queen::http
