#include "http/parsing/request_schema.hpp"

#include "base/assert.hpp"
#include "base/json/json.hpp"
#include "http/system/openapi.hpp"

#include <Poco/String.h>

#include <algorithm>
#include <map>

namespace queen::http {
namespace {

using json::Kind;
using json::Value;

class SchemaReader {
public:
    explicit SchemaReader(Value document) : document_(document) {}

    RequestSchema read(std::string route, Value operation) const {
        RequestSchema schema;
        schema.route = std::move(route);
        schema.strict = operation["x-strict"].boolean().value_or(false);
        const Value parameters = operation["parameters"];
        for (std::size_t i = 0; i < parameters.size(); ++i) {
            if (const Value parameter = resolve(parameters.at(i));
                parameter["in"].string() == "query") {
                merge_field(parameter["name"].string(), parameter["schema"], {}, schema.query);
            }
        }
        const Value body = resolve(operation["requestBody"]);
        schema.has_body = body.is(Kind::object);
        schema.body.closed = !schema.has_body;
        merge(body["content"]["application/json"]["schema"], schema.body);
        return schema;
    }

private:
    /// Follows a reference of the form "#/components/SECTION/NAME".
    Value resolve(Value value) const {
        constexpr std::string_view kPrefix = "#/components/";
        std::string_view path = value["$ref"].string();
        if (!path.starts_with(kPrefix)) {
            return value;
        }
        path.remove_prefix(kPrefix.size());
        const auto slash = path.find('/');
        return resolve(document_["components"][path.substr(0, slash)][path.substr(slash + 1)]);
    }

    /// Adds a schema to a shape, so that the shape is the union of the schema's alternatives.
    void merge(Value reference, Shape& shape) const {
        const Value schema = resolve(reference);
        for (const char* combination : {"allOf", "anyOf", "oneOf"}) {
            for (std::size_t i = 0; i < schema[combination].size(); ++i) {
                merge(schema[combination].at(i), shape);
            }
        }
        merge_child(schema["items"], shape.element);
        // Where the document specifies additionalProperties, the route validates the names itself.
        const Value properties = schema["properties"];
        if (!properties.is(Kind::object) || !schema["additionalProperties"].is(Kind::missing)) {
            return;
        }
        shape.closed = true;
        for (std::size_t i = 0; i < properties.size(); ++i) {
            merge_field(properties.key_at(i), properties.value_at(i),
                        properties["type"]["const"].string(), shape);
        }
    }

    /// @param op the `type` of the alternative that has the field, or empty
    void merge_field(std::string_view name, Value schema, std::string_view op, Shape& shape) const {
        const auto found = std::ranges::find(shape.fields, name, &Shape::Field::name);
        Shape::Field& field = found != shape.fields.end() ? *found : shape.fields.emplace_back();
        field.name = name;
        field.unless += schema["x-unless"].string();
        field.guard = field.guard || schema["x-guard"].boolean().value_or(false);
        if (!op.empty()) {
            field.ops.emplace_back(op);
        }
        for (std::size_t i = 0; i < schema["x-ops"].size(); ++i) {
            field.ops.emplace_back(schema["x-ops"].at(i).string());
        }
        for (std::size_t i = 0; i < schema["x-confused-with"].size(); ++i) {
            field.confused.emplace_back(schema["x-confused-with"].at(i).string());
        }
        merge_child(schema, field.shape);
    }

    void merge_child(Value schema, std::unique_ptr<Shape>& child) const {
        if (!schema.is(Kind::object)) {
            return;
        }
        if (!child) {
            child = std::make_unique<Shape>();
        }
        merge(schema, *child);
        if (!child->closed && !child->element) {
            child.reset();
        }
    }

    const Value document_;
};

std::map<std::string, RequestSchema> read_schemas() {
    const auto document = json::Document::parse(openapi_document());
    QUEEN_ASSERT(document.has_value(), "the embedded OpenAPI document is valid JSON");
    const SchemaReader reader(document->root());
    const Value paths = document->root()["paths"];
    std::map<std::string, RequestSchema> schemas;
    for (std::size_t i = 0; i < paths.size(); ++i) {
        const Value methods = paths.value_at(i);
        for (std::size_t j = 0; j < methods.size(); ++j) {
            auto route = Poco::toUpper(std::string(methods.key_at(j)));
            route.append(" ").append(paths.key_at(i));
            schemas.emplace(route, reader.read(route, methods.value_at(j)));
        }
    }
    return schemas;
}

/// "/dlq/:id/replay" becomes "/dlq/{id}/replay".
std::string path_template(std::string_view pattern) {
    std::string path;
    for (auto start = pattern.find_first_of(":*"); start != pattern.npos;
         start = pattern.find_first_of(":*")) {
        const auto end = std::min(pattern.find('/', start), pattern.size());
        path.append(pattern.substr(0, start)).append("{");
        path.append(pattern.substr(start + 1, end - start - 1)).append("}");
        pattern.remove_prefix(end);
    }
    return path.append(pattern);
}

} // namespace

const RequestSchema* find_request_schema(std::string_view method, std::string_view pattern) {
    static const auto kSchemas = read_schemas();
    const auto found = kSchemas.find(std::string(method) + " " + path_template(pattern));
    return found == kSchemas.end() ? nullptr : &found->second;
}

} // namespace queen::http
