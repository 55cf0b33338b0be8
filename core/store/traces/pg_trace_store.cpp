#include "store/traces/pg_trace_store.hpp"

namespace queen::store {
namespace {

const Statement kAdd{"trace_add", "select queen.trace_add_v1($1, $2, $3, $4, $5, $6, $7, $8)"};
const Statement kOfMessage{"traces_of_message",
                           "select queen.traces_of_message_v1($1, $2, $3, $4, $5)"};
const Statement kByName{"traces_by_name", "select queen.traces_by_name_v1($1, $2, $3, $4)"};
const Statement kNames{"trace_names", "select queen.trace_names_v1($1, $2, $3)"};
const Statement kPrune{"traces_prune", "select queen.traces_prune_v1($1, $2)"};

class PgTraceStore final : public TraceStore {
public:
    explicit PgTraceStore(StatementRunner runner) : runner_(std::move(runner)) {}

    void add(std::string_view tenant, Trace trace, Done<std::optional<std::string>> done) override {
        auto bind = [trace = std::move(trace)](Parameters& to) {
            const std::vector<std::string_view> names(trace.names.begin(), trace.names.end());
            to.uuid(trace.partition_id).text(trace.transaction_id).text(trace.group);
            to.text(trace.event_type).text_array(names).text(trace.data).text(trace.broker);
            to.adds(Growth::data);
        };
        runner_.run_as(tenant, kAdd, std::move(bind), decode_if_any, std::move(done));
    }

    void of_message(std::string_view tenant, Uuid partition_id, std::string transaction_id,
                    TracePage page, Done<std::string> done) override {
        const auto bind = [=](Parameters& to) {
            to.uuid(partition_id).text(transaction_id).int4(page.limit).int4(page.offset);
        };
        runner_.run_as(tenant, kOfMessage, bind, decode_text, std::move(done), Repeat::once);
    }

    void by_name(std::string_view tenant, std::string name, TracePage page,
                 Done<std::string> done) override {
        const auto bind = [=](Parameters& to) { to.text(name).int4(page.limit).int4(page.offset); };
        runner_.run_as(tenant, kByName, bind, decode_text, std::move(done), Repeat::once);
    }

    void names(std::string_view tenant, TracePage page, Done<std::string> done) override {
        const auto bind = [=](Parameters& to) { to.int4(page.limit).int4(page.offset); };
        runner_.run_as(tenant, kNames, bind, decode_text, std::move(done), Repeat::once);
    }

    void prune(std::chrono::milliseconds max_age, std::int64_t max_rows, Done<bool> done) override {
        const auto bind = [=](Parameters& to) { to.int8(max_age.count()).int8(max_rows); };
        runner_.run(kPrune, bind, decode_bool, std::move(done));
    }

private:
    const StatementRunner runner_;
};

} // namespace

std::unique_ptr<TraceStore> make_trace_store(StatementRunner runner) {
    return std::make_unique<PgTraceStore>(std::move(runner));
}

} // namespace queen::store
