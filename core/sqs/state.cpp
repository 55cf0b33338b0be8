#include "sqs/state.hpp"

#include "broker/kv/kv.hpp"
#include "sqs/protocol/json_protocol.hpp"

namespace queen::sqs {
namespace {

using broker::KvOp;

KvOp operation(KvOp::Kind kind, std::string key) {
    KvOp op;
    op.kind = kind;
    op.ns = kStateNamespace;
    op.key = std::move(key);
    return op;
}

} // namespace

Task<Result<void>> put_state(broker::Engine& engine, std::string_view tenant, std::string key,
                             const Value& value, std::chrono::seconds lifetime) {
    KvOp op = operation(KvOp::Kind::put, std::move(key));
    op.value = write_json(value);
    op.ttl = lifetime;
    QUEEN_CHECK(engine.kv.apply(tenant, std::span(&op, 1)));
    co_return {};
}

Task<Result<std::optional<Value>>> get_state(broker::Engine& engine, std::string_view tenant,
                                             std::string key) {
    const KvOp op = operation(KvOp::Kind::get, std::move(key));
    QUEEN_TRY(const auto outcome, engine.kv.apply(tenant, std::span(&op, 1)));
    const Value result = read_json(outcome.results.at(0)).value_or(Value{});
    const Value* value = result.find("value");
    co_return value != nullptr ? std::optional(*value) : std::nullopt;
}

} // namespace queen::sqs
