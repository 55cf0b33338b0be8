#include "broker/kv/kv.hpp"

#include "base/json/json.hpp"
#include "broker/kv/kv_arguments.hpp"
#include "store/batcher.hpp"
#include "store/replication.hpp"

namespace queen::broker {
namespace {

using namespace store;

constexpr std::size_t kMaxPutsPerBatch = 256;
/// A guess. Large batches usually share a lock stripe, so further ones would only wait.
constexpr std::size_t kMaxPutBatches = 2;
/// A guess. A write to an expired key waits for at most one step of the sweep.
constexpr std::int32_t kKeysPerSweep = 2'000;

struct Put {
    Tenant tenant;
    Text ns, key, value;
    std::int64_t ttl_seconds;
};
struct KeyClaim {
    Tenant tenant;
    Text ns, key, value;
    std::int64_t ttl;
    QUEEN_SQL_ROW(key_claim, tenant, ns, key, value, ttl)
};
struct Versions {
    std::vector<std::int64_t> of_puts;
};
struct Results {
    std::vector<std::string> of_ops;
};

const Query<Versions(std::vector<Put>)> kPutMulti{
    "kv_put_multi",
    "select queen.kv_put_multi_v1($1, $2, $3, $4, $5)",
    {.lane = Lane::push, .growth = Growth::data}};
const Query<Results(std::vector<KeyClaim>)> kClaimKeys{
    "kv_claim", "select queen.kv_claim_v1($1)", {.lane = Lane::push, .growth = Growth::data}};
const Query<Results(Tenant, Jsonb ops)> kReadKeys{
    "kv_read", "select queen.kv_apply_v2($1, $2)", {.lane = Lane::pop, .repeat = Repeat::once}};
const Query<Results(Tenant, Jsonb ops)> kWriteKeys{
    "kv_write", "select queen.kv_apply_v2($1, $2)" QUEEN_REPLICATED, {.lane = Lane::push}};
const Query<std::string(Tenant, Jsonb ops)> kLocks{
    "kv_locks", "select queen.kv_locks_v1($1, $2)" QUEEN_REPLICATED};
const Query<std::string(Tenant, Jsonb page, bool include_expired)> kKvList{
    "kv_list", "select queen.kv_list_v1($1, $2, $3)", kRead};
const Query<std::string(Tenant)> kNamespaces{"kv_namespaces", "select queen.kv_namespaces_v1($1)",
                                             kRead};
const Query<std::int64_t(std::int32_t limit)> kSweep{"kv_sweep", "select queen.kv_sweep_v1($1)"};
const Query<void()> kRecount{
    "kv_stats", "select queen.kv_refresh_stats_v1()", {.limit = StatementClass::maintenance}};

/// Refers to the arguments of a suspended apply().
struct PutRequest {
    std::string_view tenant;
    std::span<const KvOp> ops;
};
using PutBatcher = Batcher<PutRequest, KvOutcome>;

bool is_plain_put(const KvOp& op) {
    return op.kind == KvOp::Kind::put && !op.expect;
}

std::string put_result(const KvOp& op, std::int64_t version) {
    std::string out;
    json::Writer writer(out);
    writer.begin_object().key("op").string("put").key("applied").boolean(true);
    writer.key("key").string(op.key).key("value").raw(op.value);
    writer.key("version").integer(version).end_object();
    return out;
}

Task<Result<PutBatcher::Outcomes>>
put_batch(Database& database, std::span<const PutRequest> requests, SteadyTime deadline) {
    std::vector<Put> puts;
    for (const PutRequest& request : requests) {
        for (const KvOp& op : request.ops) {
            puts.push_back({request.tenant, op.ns, op.key, op.value, op.ttl.count()});
        }
    }
    QUEEN_TRY(const Versions versions, database.run(kPutMulti(puts).until(deadline)));
    if (versions.of_puts.size() != puts.size()) {
        co_return fail(Errc::internal, "kv_put_multi_v1 returned the wrong number of versions");
    }
    auto version = versions.of_puts.begin();
    PutBatcher::Outcomes outcomes;
    for (const PutRequest& request : requests) {
        KvOutcome outcome;
        for (const KvOp& op : request.ops) {
            outcome.results.push_back(put_result(op, *version++));
        }
        outcomes.emplace_back(std::move(outcome));
    }
    co_return outcomes;
}

Task<Result<PutBatcher::Outcomes>>
claim_batch(Database& database, std::span<const PutRequest> requests, SteadyTime deadline) {
    std::vector<KeyClaim> claims;
    for (const PutRequest& request : requests) {
        for (const KvOp& op : request.ops) {
            claims.push_back({request.tenant, op.ns, op.key, op.value, op.ttl.count()});
        }
    }
    QUEEN_TRY(const Results values, database.run(kClaimKeys(claims).until(deadline)));
    if (values.of_ops.size() != claims.size()) {
        co_return fail(Errc::internal, "kv_claim_v1 returned the wrong number of values");
    }
    auto next = values.of_ops.begin();
    PutBatcher::Outcomes outcomes;
    for (const PutRequest& request : requests) {
        const auto first = std::exchange(next, next + std::ssize(request.ops));
        outcomes.emplace_back(KvOutcome{.results = {first, next}});
    }
    co_return outcomes;
}

PutBatcher::Options batched(decltype(put_batch)* run, Database& database, std::size_t batches) {
    return {.run = std::bind_front(run, std::ref(database)),
            .weight = [](const PutRequest& request) { return request.ops.size(); },
            .max_weight = kMaxPutsPerBatch,
            .max_batches = batches,
            .owner = &PutRequest::tenant};
}

} // namespace

struct KeyValues::Puts : PutBatcher {
    using PutBatcher::PutBatcher;
};

KeyValues::KeyValues(Database& database, Workers& workers, const Clock& clock,
                     std::chrono::milliseconds wait)
    : database_(database), clock_(clock), wait_(wait),
      puts_(std::make_unique<Puts>(workers, clock, batched(put_batch, database, kMaxPutBatches))),
      claims_(std::make_unique<Puts>(workers, clock, batched(claim_batch, database, 1))) {}

KeyValues::~KeyValues() = default;

Task<Result<KvOutcome>> KeyValues::apply(std::string_view tenant, std::span<const KvOp> ops) {
    const bool read_only = std::ranges::all_of(ops, &KvOp::is_read);
    if (!read_only && std::ranges::all_of(ops, is_plain_put)) {
        co_return co_await puts_->submit({tenant, ops}, clock_.now() + wait_);
    }
    const auto& query = read_only ? kReadKeys : kWriteKeys;
    auto results = co_await database_.run(
        query(tenant, encode_ops(ops)).owned_by(tenant).adding(growth_of(ops)));
    if (results) {
        KvOutcome outcome{.results = std::move(results->of_ops)};
        co_return outcome;
    }
    if (results.error().sqlstate == kKvConflictState) {
        QUEEN_CHECK(await_replication(database_, Lane::push, tenant));
    }
    co_return read_kv_conflict(results.error());
}

Task<Result<std::vector<std::string>>> KeyValues::claim(std::string_view tenant,
                                                        std::span<const KvOp> keys) {
    QUEEN_TRY(auto outcome, claims_->submit({tenant, keys}, clock_.now() + wait_));
    co_return std::move(outcome.results);
}

Task<Result<std::string>> KeyValues::locks(std::string_view tenant, std::span<const LockOp> ops) {
    // A holder must not lose its lock because the renewal waits behind pushes or other contenders.
    const bool holder = std::ranges::any_of(ops, [](const LockOp& op) { return op.token != 0; });
    return database_.run(kLocks(tenant, encode_ops(ops)).in(holder ? Lane::ack : Lane::pop));
}

Task<Result<std::string>> KeyValues::list(std::string_view tenant, const KvOp& page,
                                          bool include_expired) {
    return database_.run(kKvList(tenant, encode_op(page), include_expired));
}

Task<Result<std::string>> KeyValues::namespaces(std::string_view tenant) {
    return database_.run(kNamespaces(tenant));
}

Permits::Stats KeyValues::put_permits() const {
    return puts_->permits();
}

Task<Result<bool>> sweep_keys(Database& database) {
    QUEEN_TRY(const std::int64_t deleted, database.run(kSweep(kKeysPerSweep)));
    const bool more = deleted == kKeysPerSweep;
    if (!more) {
        QUEEN_CHECK(database.run(kRecount()));
    }
    co_return more;
}

} // namespace queen::broker
