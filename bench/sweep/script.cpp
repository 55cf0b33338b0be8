#include "sweep/script.hpp"

#include "base/text/formatted.hpp"
#include "pause.hpp"

#include <algorithm>
#include <array>
#include <charconv>
#include <sstream>

namespace queen::bench::sweep {
namespace {

/// How the API reports a failure in a response whose status is 2xx.
constexpr std::array<std::string_view, 5> kFailures{R"("success":false)", R"("ok":false)",
                                                    R"("status":"error")", R"("applied":false)",
                                                    R"("found":false)"};

std::size_t find_or_throw(std::string_view text, char wanted, std::size_t from) {
    const auto at = text.find(wanted, from);
    if (at == std::string_view::npos) {
        throw std::runtime_error(std::string("missing ") + wanted + " in " + std::string(text));
    }
    return at;
}

} // namespace

std::int64_t Step::idle_seconds() const {
    std::int64_t seconds = 0;
    if (method == "IDLE") {
        std::from_chars(target.data(), target.data() + target.size(), seconds);
    }
    return seconds;
}

Step Step::parse(const std::string& line) {
    std::istringstream words(line);
    Step step;
    words >> step.method >> step.target;
    if (step.target == "x") {
        step.count = step.method;
        words >> step.method >> step.target;
    }
    if (step.target == "=") {
        step.name = step.method;
        words >> step.method >> step.target;
    }
    if (!words || (!step.target.starts_with('/') && step.idle_seconds() <= 0)) {
        throw std::invalid_argument("expected a method and a path: " + line);
    }
    std::getline(words >> std::ws, step.body, '\0');
    return step;
}

void Variables::save(const std::string& name, const std::string& json) {
    auto document = json::Document::parse(json);
    if (!document) {
        throw std::runtime_error("the response saved as " + name + " is not JSON: " + json);
    }
    responses_.insert_or_assign(name, std::move(*document));
}

std::string Variables::lookup(const std::string& path) const {
    if (const auto number = numbers_.find(path); number != numbers_.end()) {
        return std::to_string(number->second);
    }
    std::istringstream keys(path);
    std::string key;
    std::getline(keys, key, '.');
    const auto response = responses_.find(key);
    json::Value value = response == responses_.end() ? json::Value() : response->second.root();
    while (std::getline(keys, key, '.')) {
        value = !value.is(json::Kind::array) ? value[key]
                : key == "last" ? value.at(value.size() - 1)
                                : value.at(std::stoul(numbers_.contains(key) ? lookup(key) : key));
    }
    if (!value.is(json::Kind::string) && !value.is(json::Kind::number)) {
        throw std::runtime_error("${" + path + "} has no value");
    }
    return std::string(value.is(json::Kind::string) ? value.string() : value.raw_number());
}

std::string Variables::substitute(std::string_view text) const {
    std::string out;
    for (auto at = text.find("${"); at != std::string_view::npos; at = text.find("${")) {
        const auto end = find_or_throw(text, '}', at);
        out.append(text.substr(0, at)) += lookup(std::string(text.substr(at + 2, end - at - 2)));
        text.remove_prefix(end + 1);
    }
    return out.append(text);
}

std::string Variables::expand(std::string_view text) {
    std::string out;
    for (auto at = text.find('<'); at != std::string_view::npos; at = text.find('<')) {
        const auto colon = find_or_throw(text, ':', at);
        const auto end = find_or_throw(text, '>', colon);
        out += substitute(text.substr(0, at));
        const std::int64_t count = std::stoll(substitute(text.substr(at + 1, colon - at - 1)));
        for (std::int64_t i = 0; i < count; ++i) {
            set("i", i);
            out.append(i > 0 ? "," : "") += substitute(text.substr(colon + 1, end - colon - 1));
        }
        text.remove_prefix(end + 1);
    }
    return out + substitute(text);
}

Script::Script(std::uint16_t port, const std::string& tenant)
    : port_(port), headers_{{"x-queen-tenant", tenant}} {}

void Script::run(const std::vector<Step>& steps) {
    for (const Step& step : steps) {
        const std::int64_t count = std::stoll(variables.expand(step.count));
        for (std::int64_t k = 0; k < count; ++k) {
            variables.set("k", k);
            send(prepare(step));
        }
    }
}

Step Script::prepare(const Step& step) {
    variables.set("request", ++requests_);
    Step request = step;
    request.target = variables.expand(step.target);
    request.body = variables.expand(step.body);
    return request;
}

void Script::send(const Step& request, std::string_view expected) {
    if (request.idle_seconds() > 0) {
        pause(std::chrono::seconds(request.idle_seconds()));
        http_.reset(); // the broker may have closed it
        return;
    }
    if (!http_) {
        http_.emplace(port_, std::chrono::minutes(2));
    }
    const bool sqs = request.method == "SQS";
    test::Headers headers = headers_;
    if (sqs) {
        headers.push_back({"X-Amz-Target", "AmazonSQS." + request.target.substr(1)});
        headers.push_back({"Content-Type", "application/x-amz-json-1.0"});
    }
    const auto response = http_->request(sqs ? "POST" : request.method, sqs ? "/" : request.target,
                                         request.body, headers);
    const std::string text = formatted("{} {}", response.status, response.body);
    const auto contains = [&](std::string_view part) { return text.find(part) != text.npos; };
    const bool failed = response.status >= 400 || std::ranges::any_of(kFailures, contains);
    if (!contains(expected) || (failed && !expected.starts_with(std::to_string(response.status)))) {
        throw std::runtime_error(request.method + " " + request.target + ": unexpected response " +
                                 text.substr(0, 400));
    }
    if (!request.name.empty()) {
        variables.save(request.name, response.body);
    }
}

} // namespace queen::bench::sweep
