#include "sweep/plan.hpp"

#include "http/parsing/path.hpp"
#include "http/routing/route_table.hpp"

#include <yaml-cpp/yaml.h>

#include <algorithm>

namespace queen::bench::sweep {
namespace {

void check(bool condition, const std::string& problem) {
    if (!condition) {
        throw std::invalid_argument(problem);
    }
}

void check_keys(const YAML::Node& map, const std::set<std::string>& known) {
    for (const auto& entry : map) {
        check(known.contains(entry.first.Scalar()), "unknown key " + entry.first.Scalar());
    }
}

std::string name_of(const http::Route& route) {
    return std::string(route.method).append(" ").append(route.pattern);
}

std::string route_of(const Step& request) {
    if (request.idle_seconds() > 0) {
        return "IDLE";
    }
    if (request.method == "SQS") {
        return "SQS " + request.target.substr(1);
    }
    static const http::RouteTable kTable(http::all_routes());
    const auto segments = http::decode_path(request.target.substr(0, request.target.find('?')));
    const auto* route = segments ? kTable.find(request.method, *segments).route : nullptr;
    check(route != nullptr, "no route matches " + request.method + " " + request.target);
    return name_of(*route);
}

std::vector<Step> read_steps(const YAML::Node& list) {
    std::vector<Step> steps;
    for (const auto& line : list) {
        steps.push_back(Step::parse(line.as<std::string>()));
    }
    return steps;
}

Case read_case(const YAML::Node& node, const std::vector<Dimension>& dimensions) {
    check_keys(node, {"request", "variant", "before", "after", "expect", "linear",
                      "linear_if_empty", "max_items", "once"});
    Case one;
    one.request = Step::parse(node["request"].as<std::string>());
    one.route = route_of(one.request);
    one.name = one.route + (node["variant"] ? " (" + node["variant"].Scalar() + ")" : "");
    one.before = read_steps(node["before"]);
    one.after = read_steps(node["after"]);
    one.expected = node["expect"].as<std::string>("");
    one.max_items = node["max_items"].as<std::int64_t>(0);
    one.once = node["once"].as<bool>(false);
    const auto read_dimensions = [&](const char* key) {
        std::set<std::string> names;
        for (const auto& name : node[key]) {
            check(std::ranges::contains(dimensions, name.Scalar(), &Dimension::name),
                  one.name + ": unknown dimension " + name.Scalar());
            names.insert(name.Scalar());
        }
        return names;
    };
    one.linear = read_dimensions("linear");
    one.linear_if_empty = read_dimensions("linear_if_empty");
    check(one.max_items > 0 || node["request"].Scalar().find("${items}") == std::string::npos,
          one.name + ": a request with ${items} needs max_items");
    return one;
}

/// Adds a flat case for each GET route that has no case and whose parameters all have a name.
void add_default_cases(Plan& plan, const YAML::Node& names) {
    for (const http::Route& route : http::all_routes()) {
        std::string path(route.pattern);
        for (const auto& name : names) {
            const std::string parameter = "/:" + name.first.Scalar() + "/";
            if (const auto at = (path + "/").find(parameter); at != std::string::npos) {
                path.replace(at + 1, parameter.size() - 2, name.second.Scalar());
            }
        }
        if (route.method == "GET" && path.find_first_of(":*") == std::string::npos &&
            !std::ranges::contains(plan.cases, name_of(route), &Case::route)) {
            plan.cases.insert(plan.cases.begin(), {.route = name_of(route),
                                                   .name = name_of(route),
                                                   .request = Step::parse("GET " + path)});
        }
    }
}

} // namespace

Plan Plan::parse(std::string_view yaml) try {
    const YAML::Node root = YAML::Load(std::string(yaml));
    check_keys(root, {"config", "setup", "finish", "steps", "dimensions", "names", "cases"});
    Plan plan;
    plan.config = root["config"] ? YAML::Dump(root["config"]) : "";
    plan.setup = read_steps(root["setup"]);
    plan.finish = read_steps(root["finish"]);
    for (const auto& entry : root["dimensions"]) {
        const YAML::Node node = entry.second;
        check_keys(node, {"quick", "full", "setup"});
        plan.dimensions.push_back({entry.first.Scalar(), node["quick"].as<std::int64_t>(),
                                   node["full"].as<std::int64_t>(), read_steps(node["setup"])});
    }
    for (const auto& node : root["cases"]) {
        Case one = read_case(node, plan.dimensions);
        check(!std::ranges::contains(plan.cases, one.name, &Case::name),
              one.name + " appears twice; give one of them a variant");
        plan.cases.push_back(std::move(one));
    }
    if (root["names"]) {
        add_default_cases(plan, root["names"]);
    }
    return plan;
} catch (const YAML::Exception& error) {
    throw std::invalid_argument(error.what());
}

std::vector<std::string> Plan::missing_routes() const {
    std::vector<std::string> missing;
    for (const http::Route& route : http::all_routes()) {
        if (!std::ranges::contains(cases, name_of(route), &Case::route)) {
            missing.push_back(name_of(route));
        }
    }
    return missing;
}

} // namespace queen::bench::sweep
