#include "store/tenants/pg_tenant_store.hpp"

#include "store/pool/statements.hpp"

namespace queen::store {
namespace {

const Statement kQueues{"tenant_queues", "select queen.tenant_queues_v1($1)"};
const Statement kPurge{"tenant_purge", "select queen.tenant_purge_v1($1, $2)" QUEEN_REPLICATED,
                       StatementClass::maintenance};

Result<std::vector<std::string>> decode_names(const Rows& rows) {
    return read_each<std::string>(rows, [](Row& row) { return std::string(row.text(0)); });
}

class PgTenantStore final : public TenantStore {
public:
    explicit PgTenantStore(StatementRunner runner) : runner_(std::move(runner)) {}

    void queues(std::string_view tenant, Done<std::vector<std::string>> done) override {
        const auto bind = [](Parameters&) {};
        runner_.run_as(tenant, kQueues, bind, decode_names, std::move(done), Repeat::once);
    }

    void purge(std::string_view tenant, std::string cursor,
               Done<std::optional<std::string>> done) override {
        const auto bind = [cursor = std::move(cursor)](Parameters& to) { to.text(cursor); };
        runner_.run_as(tenant, kPurge, bind, decode_if_any, std::move(done));
    }

private:
    const StatementRunner runner_;
};

} // namespace

std::unique_ptr<TenantStore> make_tenant_store(StatementRunner runner) {
    return std::make_unique<PgTenantStore>(std::move(runner));
}

} // namespace queen::store
