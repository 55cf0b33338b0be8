#pragma once
#include "ports/kv_store.hpp"
#include "store/pg/batcher.hpp"

namespace queen::store {

struct KvPuts;

/// The KvStore port on PostgreSQL. Concurrent calls that contain only unconditional puts share one
/// statement and one commit.
class PgKvStore final : public KvStore {
public:
    /// @param wait how long a call may wait for a database connection
    PgKvStore(Asker asker, const Clock& clock, std::chrono::milliseconds wait);

    void apply(Uuid tenant, std::vector<KvOp> ops, Done<KvOutcome> done) override;
    void locks(Uuid tenant, const std::vector<LockOp>& ops, Done<std::string> done) override;
    void list(Uuid tenant, const KvOp& page, bool expired, Done<std::string> done) override;
    void namespaces(Uuid tenant, Done<std::string> done) override;
    void sweep(std::int32_t limit, Done<std::int64_t> done) override;
    void refresh_statistics(Done<void> done) override;

    Permits::Stats permits() const;

private:
    SteadyTime deadline() const { return clock_.now() + wait_; }

    const Asker asker_;
    const Clock& clock_;
    const std::chrono::milliseconds wait_;
    const std::shared_ptr<CallbackBatcher<KvPuts>> puts_;
};

} // namespace queen::store
