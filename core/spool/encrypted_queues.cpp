#include "spool/encrypted_queues.hpp"

#include "model/names.hpp"

namespace queen::spool {

void EncryptedQueues::refresh(std::function<void()> done) {
    store_.encrypted_queues(
        clock_.now() + kRefreshInterval,
        [this, done = std::move(done)](const Result<std::vector<std::string>>& keys) {
            if (keys) {
                const std::lock_guard lock(mutex_);
                keys_.emplace(keys->begin(), keys->end());
            }
            done();
        });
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

} // namespace queen::spool
