#include "store/kv/pg_kv_store.hpp"

#include "base/json.hpp"
#include "store/kv/kv_codec.hpp"
#include "store/pg/growth.hpp"
#include "store/pool/statements.hpp"

namespace queen::store {
namespace {

const Statement kPutMulti{"kv_put_multi", "select queen.kv_put_multi_v1($1, $2, $3, $4, $5)"};
const Statement kReadKeys{"kv_read", "select queen.kv_apply_v1($1, $2)"};
const Statement kWrite{"kv_write", "select queen.kv_apply_v1($1, $2)" QUEEN_REPLICATED};
const Statement kLocks{"kv_locks", "select queen.kv_locks_v1($1, $2)" QUEEN_REPLICATED};
const Statement kList{"kv_list", "select queen.kv_list_v1($1, $2, $3)"};
const Statement kNamespaces{"kv_namespaces", "select queen.kv_namespaces_v1($1)"};
const Statement kSweep{"kv_sweep", "select queen.kv_sweep_v1($1)"};
const Statement kRefreshStats{"kv_stats", "select queen.kv_refresh_stats_v1()",
                              StatementClass::maintenance};

/// A guess. Large batches usually share a lock stripe, so further ones would only wait.
constexpr std::size_t kMaxPutBatches = 2;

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

Result<Rows> run_write(Session& session, const Parameters& parameters) {
    auto rows = session.run(kWrite, parameters);
    // A conflict may show a client that its earlier attempt committed. The statement was rolled
    // back, so a second one has to wait for the standby.
    if (!rows && rows.error().sqlstate == kKvConflictState) {
        if (auto replicated = session.run(statements::kAwaitReplication, {}); !replicated) {
            return replicated;
        }
    }
    return rows;
}

Result<KvOutcome> decode_results(const Rows& rows) {
    Row row(rows, 0);
    const auto results = row.text_array(0);
    return checked(row, KvOutcome{.results = {results.begin(), results.end()}});
}

} // namespace

/// Describes kv_put_multi_v1 to the CallbackBatcher.
struct KvPuts {
    struct Request {
        Uuid tenant;
        std::vector<KvOp> ops;
    };
    using Outcome = KvOutcome;
    static constexpr Lane kLane = Lane::push;
    static constexpr Repeat kRepeat = Repeat::never;
    static constexpr std::size_t kMaxWeight = 256;

    static std::size_t weight(const Request& request) { return request.ops.size(); }

    static Result<Rows> run(Session& session, std::span<const Request> requests) {
        std::vector<Uuid> tenants;
        std::vector<std::string_view> namespaces, keys, values;
        std::vector<std::int64_t> ttls;
        for (const Request& request : requests) {
            for (const KvOp& op : request.ops) {
                tenants.push_back(request.tenant);
                namespaces.push_back(op.ns);
                keys.push_back(op.key);
                values.push_back(op.value);
                ttls.push_back(op.ttl.count());
            }
        }
        Parameters parameters;
        parameters.uuid_array(tenants).text_array(namespaces).text_array(keys);
        parameters.text_array(values).int8_array(ttls);
        return session.run(kPutMulti, parameters.adds(Growth::data));
    }

    static Result<std::vector<std::optional<Outcome>>> decode(const Rows& rows,
                                                              std::span<const Request> requests) {
        const auto versions = Row(rows, 0).int8_array(0);
        auto version = versions.begin();
        std::vector<std::optional<Outcome>> outcomes;
        for (const Request& request : requests) {
            Outcome outcome;
            for (const KvOp& op : request.ops) {
                if (version == versions.end()) {
                    return fail(Errc::internal, "kv_put_multi_v1 returned too few versions");
                }
                outcome.results.push_back(put_result(op, *version++));
            }
            outcomes.emplace_back(std::move(outcome));
        }
        return outcomes;
    }
};

PgKvStore::PgKvStore(Asker asker, const Clock& clock, std::chrono::milliseconds wait)
    : asker_(std::move(asker)), clock_(clock), wait_(wait),
      puts_(std::make_shared<CallbackBatcher<KvPuts>>(asker_, clock, kMaxPutBatches)) {}

void PgKvStore::apply(Uuid tenant, std::vector<KvOp> ops, Done<KvOutcome> done) {
    const bool read_only = std::ranges::all_of(ops, &KvOp::is_read);
    if (!read_only && std::ranges::all_of(ops, is_plain_put)) {
        puts_->submit(deadline(), {tenant, std::move(ops)}, std::move(done));
        return;
    }
    asker_.ask<KvOutcome>(
        {read_only ? Lane::pop : Lane::push, to_string(tenant)}, deadline(),
        [tenant, read_only, growth = growth_of(ops), encoded = encode_ops(ops)](Session& session) {
            Parameters parameters;
            parameters.uuid(tenant).jsonb(encoded).adds(growth);
            return read_only ? session.run(kReadKeys, parameters) : run_write(session, parameters);
        },
        decode_results,
        [done = std::move(done)](Result<KvOutcome> outcome) {
            done(outcome ? std::move(outcome) : read_kv_conflict(outcome.error()));
        },
        read_only ? Repeat::once : Repeat::never);
}

void PgKvStore::locks(Uuid tenant, const std::vector<LockOp>& ops, Done<std::string> done) {
    // A holder must not lose its lock because the renewal waits behind pushes or other contenders.
    const bool holder = std::ranges::any_of(ops, [](const LockOp& op) { return op.token != 0; });
    asker_.ask<std::string>(
        holder ? Lane::ack : Lane::pop, deadline(),
        [tenant, encoded = encode_ops(ops)](Session& session) {
            return session.run(kLocks, Parameters().uuid(tenant).jsonb(encoded));
        },
        decode_text, std::move(done));
}

void PgKvStore::list(Uuid tenant, const KvOp& page, bool expired, Done<std::string> done) {
    asker_.ask<std::string>(
        Lane::admin, deadline(),
        [tenant, expired, encoded = encode_op(page)](Session& session) {
            return session.run(kList, Parameters().uuid(tenant).jsonb(encoded).boolean(expired));
        },
        decode_text, std::move(done), Repeat::once);
}

void PgKvStore::namespaces(Uuid tenant, Done<std::string> done) {
    asker_.ask<std::string>(
        Lane::admin, deadline(),
        [tenant](Session& session) { return session.run(kNamespaces, Parameters().uuid(tenant)); },
        decode_text, std::move(done), Repeat::once);
}

void PgKvStore::sweep(std::int32_t limit, Done<std::int64_t> done) {
    asker_.ask<std::int64_t>(
        Lane::admin, deadline(),
        [limit](Session& session) { return session.run(kSweep, Parameters().int4(limit)); },
        decode_count, std::move(done));
}

void PgKvStore::refresh_statistics(Done<void> done) {
    asker_.ask<void>(
        Lane::admin, deadline(), [](Session& session) { return session.run(kRefreshStats, {}); },
        [](const Rows&) { return Result<void>{}; }, std::move(done));
}

Permits::Stats PgKvStore::permits() const {
    return puts_->permits();
}

} // namespace queen::store
