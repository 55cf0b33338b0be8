#include "broker/push/encryption.hpp"

#include "base/eviction.hpp"
#include "model/names.hpp"
#include "store/database.hpp"

#include <utility>

namespace queen::broker {
namespace {

using namespace store;

const Query<std::vector<bool>(Tenant, std::span<const std::string> queues)> kQueuesEncrypted{
    "queues_encrypted",
    "select encrypted from queen.queues_encrypted_v1($1, $2)",
    {.lane = Lane::push, .repeat = Repeat::once}};

} // namespace

bool Encryption::wanted(std::string_view tenant, std::string_view queue) const {
    if (!cipher_) {
        return false;
    }
    const std::lock_guard lock(mutex_);
    return !queues_.empty() && queues_.contains(queue_key(tenant, queue));
}

void Encryption::learn(std::string_view tenant, std::string_view queue, bool wanted) {
    if (!cipher_) {
        return;
    }
    auto key = queue_key(tenant, queue);
    const std::lock_guard lock(mutex_);
    if (!wanted) {
        queues_.erase(key);
        return;
    }
    if (queues_.size() >= kMaxQueues) {
        evict_a_tenth(queues_);
    }
    queues_.insert(std::move(key));
}

Task<Result<std::vector<bool>>> Encryption::look_up(Database& database, std::string_view tenant,
                                                    std::span<const std::string> queues) {
    QUEEN_TRY(auto encrypted, database.run(kQueuesEncrypted(tenant, queues)));
    for (std::size_t i = 0; i < queues.size(); ++i) {
        learn(tenant, queues[i], encrypted.at(i));
    }
    co_return encrypted;
}

Result<void> Encryption::change(SegmentForm& form, std::string_view tenant, std::string_view queue,
                                bool wanted) {
    learn(tenant, queue, wanted);
    if (wanted && !cipher_) {
        return fail(Errc::conflict, "the queue is encrypted and this broker has no encryption key");
    }
    if (form.changes++ >= kFormChanges) {
        return fail(Errc::transient, "the queue's encryption is being changed; try again");
    }
    form.encrypted = wanted;
    return {};
}

std::shared_ptr<Encryption> Encryption::or_none(std::shared_ptr<Encryption> encryption) {
    return encryption ? std::move(encryption) : std::make_shared<Encryption>();
}

} // namespace queen::broker
