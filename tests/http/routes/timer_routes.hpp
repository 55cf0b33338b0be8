// What the tests of /api/v1/timers share.
#pragma once
#include "http/routes/api.hpp"

namespace queen::test {

inline constexpr const char* kTimerRoute = "/api/v1/timers";
/// An op as text; each member may be replaced, "" leaves it out.
struct OpText {
    std::string op = R"("schedule")", queue = R"("q")", key = R"("k")", delay = "5", txn = R"("t")",
                payload = R"("MQ==")", more;

    operator std::string() const { // NOLINT(google-explicit-constructor)
        std::string out = "{";
        for (const auto& [name, value] : {std::pair{"op", &op},
                                          {"queue", &queue},
                                          {"timerKey", &key},
                                          {"delayMs", &delay},
                                          {"txn", &txn},
                                          {"payload", &payload}}) {
            if (!value->empty()) {
                out += (out.size() > 1 ? ",\"" : "\"") + std::string(name) + "\":" + *value;
            }
        }
        return out + (more.empty() ? "" : "," + more) + "}";
    }
};

inline std::string array(const std::vector<std::string>& ops) {
    std::string out = "[";
    for (const auto& op : ops) {
        out += (out.size() > 1 ? "," : "") + op;
    }
    return out + "]";
}

class TimerRoutes : public ApiTest {
protected:
    explicit TimerRoutes(const ApiOptions& options = {}) : ApiTest(options) {}
    HttpResponse post(const std::string& body) const { return api.ask("POST", kTimerRoute, body); }
    void expect_refusal(const std::string& body, int status, const std::string& error,
                        const std::string& reason) {
        const std::string before = stored("t");
        const auto reply = post(body);
        EXPECT_EQ(reply.status, status) << body;
        EXPECT_EQ(at(reply.body, "error"), error) << body << reply.body;
        EXPECT_EQ(at(reply.body, "code"), error);
        EXPECT_EQ(at(reply.body, "reason"), reason) << body << reply.body;
        EXPECT_NE(at(reply.body, "detail"), "<missing>");
        EXPECT_EQ(stored("t"), before) << body;
    }
    void expect_bad(const std::string& body, const std::string& reason) {
        expect_refusal(body, 400, "timers_bad_request", reason);
    }
    /// A column of the tenant's timers t, in the order of their queues and keys.
    std::string stored(const std::string& column) const {
        return api.select(
            "select " + column +
            " from queen.log_timers t where tenant_id = $1 order by queue, timer_key");
    }
    double refused(const std::string& reason) const {
        return api.metric("queen_timers_schedule_rejected_total{reason=\"" + reason + "\"}");
    }
};

} // namespace queen::test
