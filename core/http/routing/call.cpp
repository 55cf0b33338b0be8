#include "http/routing/call.hpp"

#include "base/response_budget.hpp"
#include "http/parsing/request_names.hpp"
#include "http/routing/error_map.hpp"

#include <Poco/Logger.h>

namespace queen::http {
namespace {

Error budget_exceeded() {
    return {Errc::overloaded,
            "responses that clients have not read yet exceed limits.responses_in_flight; try again "
            "later",
            {}};
}

} // namespace

Result<Reply> report_reply(broker::Report report, std::string_view missing) {
    if (report && !*report) {
        return fail(Errc::not_found, std::string(missing));
    }
    return report.transform(
        [](std::optional<std::string>& json) { return json_reply(std::move(*json)); });
}

Call::Call(const Services& services, Request request, std::shared_ptr<Exchange> exchange,
           Parameters parameters, const RequestSchema& schema, LogThrottle& warning_log)
    : services_(services), request_(std::move(request)), exchange_(std::move(exchange)),
      parameters_(std::move(parameters)), check_(schema), warning_log_(warning_log) {}

std::string_view Call::parameter(std::string_view name) const noexcept {
    for (const auto& [key, value] : parameters_) {
        if (key == name) {
            return value;
        }
    }
    return {};
}

void Call::reply(Reply reply) {
    const std::int64_t bytes = std::ssize(reply.body);
    if (ResponseBudget* budget = services_.responses; budget && bytes > ResponseBudget::kSmall) {
        reply.charge = repeatable_ ? budget->try_charge(bytes) : budget->charge(bytes);
        if (!reply.charge) {
            reply = error_reply(budget_exceeded());
            if (undelivered_) {
                std::exchange(undelivered_, nullptr)();
            }
        }
    }
    add_warnings(reply);
    exchange_->reply(std::move(reply), std::exchange(undelivered_, nullptr));
}

Result<void> Call::admit_large_response() const {
    if (services_.responses != nullptr && services_.responses->exceeded()) {
        return fail(budget_exceeded());
    }
    return {};
}

Task<Result<Call::LargeRead>> Call::admit_large_read(std::int64_t bytes) const {
    constexpr std::int64_t kCopies = 2; // the rows and the values, and then those and the response
    LargeRead room;
    room.turn = co_await services_.large_reads->lock();
    if (ResponseBudget* budget = services_.responses) {
        room.charge = budget->try_charge(kCopies * bytes);
        if (!room.charge) {
            co_return fail(budget_exceeded());
        }
    }
    co_return std::move(room);
}

void Call::add_warnings(Reply& reply) const {
    if (check_.warnings().empty()) {
        return;
    }
    for (const std::string& warning : check_.warnings()) {
        reply.headers.emplace_back("x-queen-warning", warning);
    }
    if (const std::string& route = check_.schema().route;
        warning_log_.allow(route, SystemClock::instance().now())) {
        std::string line = "part of a request has no effect route=\"" + route + "\" tenant=";
        line += tenant();
        for (const std::string& warning : check_.warnings()) {
            line += " warning=\"" + warning + "\"";
        }
        Poco::Logger::get("http").warning(line);
    }
}

Result<void> Call::check_parameters() {
    std::string_view queue;
    std::string_view partition;
    std::string_view group;
    for (auto& [name, value] : parameters_) {
        Result<std::string> read = fail(Errc::internal, {});
        if (name == "queue") {
            read = read_queue(value);
        } else if (name == "partition") {
            read = read_partition(value);
        } else if (name == "group") {
            read = read_group(value);
        } else {
            continue;
        }
        if (!read) {
            return fail(read.error());
        }
        value = std::move(*read);
        (name == "queue" ? queue : name == "partition" ? partition : group) = value;
    }
    return check_fit(tenant(), queue, group, partition);
}

Result<void> Call::check_query() {
    auto query = Query::parse(request_.query);
    if (!query) {
        return fail(std::move(query).error());
    }
    query_ = std::move(*query);
    check_.check_query(query_);
    return {};
}

Response Call::report(Task<broker::Report> read, std::string_view missing) {
    set_repeatable(true);
    auto key = broker::SharedReads::key({tenant(), request_.path, request_.query, request_.body});
    auto json = co_await engine().reads.share(std::move(key), std::move(read));
    co_return report_reply(std::move(json), missing);
}

} // namespace queen::http
