// This broker's log of a queue's recent deliveries.
#include "base/text/text.hpp"
#include "broker/pop/pop.hpp"
#include "http/parsing/request_names.hpp"
#include "http/routing/call.hpp"
#include "metrics/delivery_log.hpp"
#include "settings/values.hpp"

namespace queen::http {
namespace {

constexpr std::size_t kEventsPerPage = 5'000; // under a megabyte

Result<std::int64_t> read_log_position(std::optional<std::string_view> text) {
    const auto position = settings::parse_whole(text.value_or("0"));
    if (!position || *position < 0) {
        return fail(Errc::invalid_argument,
                    "from must be the value of next in an earlier response");
    }
    return *position;
}

void write_delivery_event(json::Writer& out, const metrics::DeliveryEvent& event) {
    const auto if_known = [&](std::string_view name, std::int64_t value) {
        if (value != metrics::DeliveryEvent::kUnknown) {
            out.key(name).integer(value);
        }
    };
    out.begin_object().key("kind").string(
        metrics::DeliveryEvent::kKindNames.at(static_cast<std::size_t>(event.kind)));
    out.key("atUs").integer(event.at.time_since_epoch().count());
    out.key("partitionId").string(to_string(event.partition_id));
    out.key("lease").integer(event.lease).key("messages").integer(event.messages);
    if_known("offset", event.offset);
    if_known("durationMs", event.duration_ms);
    if_known("waitMs", event.wait_ms);
    if_known("delayMs", event.delay_ms);
    if (event.stored_at != WallTime{}) {
        out.key("storedAtUs").integer(event.stored_at.time_since_epoch().count());
        out.key("priority").integer(event.priority);
    }
    if (!event.started) {
        out.key("started").boolean(false);
    }
    out.end_object();
}

std::string delivery_page_json(const metrics::DeliveryLog::Page& page) {
    std::string text;
    json::Writer out(text);
    out.begin_object().key("events").begin_array();
    for (const metrics::DeliveryEvent& event : page.events) {
        write_delivery_event(out, event);
    }
    out.end_array().key("next").integer(page.next);
    out.key("more").boolean(page.events.size() == kEventsPerPage).end_object();
    return text;
}

Response get_deliveries(Call& call) {
    QUEEN_TRY(const auto named, call.query().text("group"));
    QUEEN_TRY(const auto group, read_group(named.value_or("")));
    QUEEN_TRY(const auto from, call.query().text("from").and_then(read_log_position));
    co_return report_reply(delivery_page_json(call.engine().pop.deliveries().read(
        {call.tenant(), call.parameter("queue"), group}, from, kEventsPerPage)));
}

constexpr Route kDeliveryLogRoutes[] = {
    {"GET", "/api/v1/resources/queues/:queue/deliveries", Level::read_only, get_deliveries},
};

} // namespace

std::span<const Route> delivery_log_routes() {
    return kDeliveryLogRoutes;
}

} // namespace queen::http
