#include "load/kv_writer.hpp"

#include "base/json/json.hpp"
#include "base/text/formatted.hpp"

#include <algorithm>

namespace queen::bench {
namespace {

/// The members `key` and `value`, which look the same in a put and in the row of a read.
std::string entry(std::uint32_t number) {
    std::string text = formatted(R"("key":"{}","value":)", number);
    append_payload(text, {.sequence = number});
    return text;
}

} // namespace

KvWriter::KvWriter(ClientContext& context, const Endpoint& endpoint, std::string ns,
                   Nanoseconds duration)
    : Client(context, endpoint), ns_(std::move(ns)),
      ttl_(std::chrono::ceil<std::chrono::seconds>(duration) + std::chrono::hours(1)) {
    put();
}

void KvWriter::put() {
    if (stopping_) {
        finished_ = true;
        return;
    }
    body_.assign(R"({"operations":[{"op":"put","ns":")").append(ns_).append(R"(","ttlSeconds":)");
    body_.append(std::to_string(ttl_.count())).append(",").append(entry(context_.kv_keys++));
    body_.append("}]}");
    connection_.send("POST", "/api/v1/kv", body_, [this, sent = now()](const Response& response) {
        if (succeeded(response)) {
            ++context_.statistics.pushed;
            context_.statistics.push.add(now() - sent);
            put();
        }
    });
}

Verification verify_kv(const Endpoint& endpoint, const std::string& ns, std::uint32_t count) {
    constexpr std::uint32_t kKeysPerRequest = 256;
    BlockingClient client(endpoint);
    Verification result;
    for (std::uint32_t first = 0; first < count; first += kKeysPerRequest) {
        const std::uint32_t end = std::min(count, first + kKeysPerRequest);
        std::string body;
        json::Writer writer(body);
        writer.begin_array();
        for (std::uint32_t number = first; number < end; ++number) {
            writer.begin_object().key("op").string("get").key("ns").string(ns);
            writer.key("key").string(std::to_string(number)).end_object();
        }
        writer.end_array();
        const std::string response = client.call("POST", "/api/v1/kv", body);
        std::size_t position = 0;
        for (std::uint32_t number = first; number < end; ++number) {
            if (const auto found = response.find(entry(number), position); found != response.npos) {
                position = found;
                ++result.verified;
            } else if (result.lost++ == 0) {
                result.first_violation = formatted(
                    "key {} of namespace {} is missing or has the wrong value", number, ns);
            }
        }
    }
    return result;
}

} // namespace queen::bench
