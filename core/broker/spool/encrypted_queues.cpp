#include "broker/spool/encrypted_queues.hpp"

#include "model/names.hpp"
#include "store/database.hpp"

namespace queen::broker {
namespace {

struct QueueRow {
    std::string tenant, name;
};

const store::Query<std::vector<QueueRow>()> kEncryptedQueues{
    "encrypted_queue_list",
    "select tenant_id::text, name from queen.queues where encryption_enabled", store::kRead};

} // namespace

Task<> EncryptedQueues::refresh() {
    QUEEN_AWAIT(const auto rows,
                database_.run(kEncryptedQueues().until(clock_.now() + kRefreshInterval)));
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

Result<void> EncryptedQueues::check_clear_text(std::string_view tenant,
                                               std::string_view queue) const {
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

} // namespace queen::broker
