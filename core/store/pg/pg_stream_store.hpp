#pragma once
#include "ports/stream_store.hpp"
#include "store/pg/asker.hpp"

namespace queen::store {

/// The StreamStore port on PostgreSQL. Each call is one statement.
class PgStreamStore final : public StreamStore {
public:
    explicit PgStreamStore(Asker asker) : asker_(std::move(asker)) {}

    void register_query(SteadyTime deadline, StreamQuery query,
                        Done<StreamRegistration> done) override;
    void read_state(SteadyTime deadline, StateFilter filter, Done<std::string> done) override;
    void list_partitions(SteadyTime deadline, StatePartitions page,
                         Done<std::string> done) override;
    void claim(SteadyTime deadline, StreamClaim claim, Done<std::string> done) override;
    void commit(SteadyTime deadline, std::shared_ptr<const StreamCycle> cycle, TransactionCall call,
                Done<CycleOutcome> done) override;

private:
    const Asker asker_;
};

} // namespace queen::store
