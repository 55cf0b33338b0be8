#include "broker/spool/write_rules.hpp"

#include "model/names.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

struct QueueRow {
    std::string tenant, name;
};

const store::Query<std::vector<QueueRow>()> kEncryptedQueues{
    "encrypted_queue_list",
    "select tenant_id::text, name::text from queen.queues where encryption_enabled"
    " union all select t::text, '' from queen.frozen_tenants_v1() t",
    store::kRead};

} // namespace

Task<> WriteRules::refresh() {
    const auto rows =
        co_await database_.run(kEncryptedQueues().until(clock_.now() + kRefreshInterval));
    if (!rows) {
        co_return;
    }
    std::unordered_set<std::string> keys;
    for (const auto& row : *rows) {
        keys.insert(queue_key(row.tenant, row.name));
    }
    const std::lock_guard lock(mutex_);
    keys_ = std::move(keys);
}

Result<void> WriteRules::check_clear_text(std::string_view tenant, std::string_view queue) const {
    const std::lock_guard lock(mutex_);
    if (!keys_) {
        return fail(Errc::unavailable,
                    "cannot spool the message: the list of encrypted queues is not loaded yet");
    }
    if (!keys_->empty() && keys_->contains(queue_key(tenant, queue))) {
        return fail(Errc::conflict, "the queue is encrypted and this broker has no encryption key");
    }
    return {};
}

Result<void> WriteRules::check_not_frozen(std::string_view tenant) const {
    const std::lock_guard lock(mutex_);
    if (keys_ && keys_->contains(queue_key(tenant, ""))) {
        return fail(Errc::overloaded, "the tenant is frozen for a move; try again later");
    }
    return {};
}

} // namespace queen::broker
