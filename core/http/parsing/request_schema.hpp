// The query parameters and body fields that each route reads, taken from the OpenAPI document.
#pragma once
#include <memory>
#include <string>
#include <string_view>
#include <vector>

namespace queen::http {

/// The fields of a JSON object, or the elements of an array. A schema may allow both.
struct Shape {
    struct Field {
        std::string name;
        std::unique_ptr<Shape> shape;      ///< null: the value is not inspected
        std::vector<std::string> ops;      ///< `x-ops`: the operations that read it; empty: all
        std::string unless;                ///< `x-unless`: a field that takes precedence
        bool guard = false;                ///< `x-guard`: a misspelling in its place is rejected
        std::vector<std::string> confused; ///< `x-confused-with`: its names elsewhere
    };
    bool closed = false; ///< `fields` lists every field that is read
    std::vector<Field> fields;
    std::unique_ptr<Shape> element;
};

struct RequestSchema {
    std::string route; ///< "POST /api/v1/dlq/{id}/replay"
    Shape query;       ///< a field for each parameter
    Shape body;
    bool has_body = false;
    bool strict = false; ///< `x-strict`: reject whatever would be ignored
};

/// @param pattern as in the route table
/// @return null if the document does not describe the route. The schema lives until exit.
/// @thread any
const RequestSchema* find_request_schema(std::string_view method, std::string_view pattern);

} // namespace queen::http
