#pragma once
#include "base/json/json.hpp"
#include "http/routing/error_map.hpp"

namespace queen::http {

/// The error response of the routes whose responses have a `success` field.
/// @param advice tells the client what to do instead
inline Reply unsuccessful(const Error& error, std::string_view advice = {}) {
    const ErrorRule rule = rule_for(error.code);
    std::string body;
    json::Writer out(body);
    out.begin_object().key("success").boolean(false);
    out.key("error").string(error.message).key("code").string(rule.code);
    if (!advice.empty()) {
        out.key("message").string(advice);
    }
    out.end_object();
    return json_reply(std::move(body), rule.status);
}

} // namespace queen::http
