#pragma once
#include "ports/search_store.hpp"
#include "store/pg/asker.hpp"

namespace queen::store {

/// The SearchStore port on PostgreSQL. Keeps no state.
class PgSearchStore final : public SearchStore {
public:
    explicit PgSearchStore(Asker asker) : asker_(std::move(asker)) {}

    void search(SteadyTime deadline, SearchQuery query,
                Done<std::optional<std::string>> done) override;

private:
    const Asker asker_;
};

} // namespace queen::store
