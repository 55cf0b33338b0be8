#include "pluginhost/candidate_adapter.hpp"

#include <queen/plugin/convert.hpp>

#include <utility>

namespace queen::pluginhost {

using plugin::from_c;

const queen_host_candidates CandidateInstance::kHostCandidates{sizeof(queen_host_candidates),
                                                               0,
                                                               host_wake,
                                                               host_reseed,
                                                               host_tick_at,
                                                               host_wake_consumer,
                                                               host_cluster_share,
                                                               host_scope_error};

std::expected<std::shared_ptr<CandidateInstance>, std::string>
CandidateInstance::create(Parts parts) {
    auto instance = make<CandidateInstance>(std::move(parts));
    if (instance && (*instance)->table_.traits != nullptr) {
        CandidateInstance& made = **instance;
        made.unmeasured("traits", [&] { made.traits_ = made.table_.traits(made.self()); });
    }
    // The first tick is due immediately, because only the plugin knows when it needs the next one.
    if (instance && (*instance)->table_.tick != nullptr) {
        (*instance)->pull_tick((*instance)->clock().now());
    }
    return instance;
}

const void* CandidateInstance::extension(std::string_view id) const noexcept {
    return id == QUEEN_HOST_CANDIDATES ? &kHostCandidates : nullptr;
}

void CandidateInstance::host_wake(const queen_host* host, const queen_queue* queue,
                                  const queen_str* group, uint64_t ready) noexcept {
    serve<CandidateInstance>(host, [&](CandidateInstance& self) {
        if (self.services().wake) {
            self.services().wake(from_c(*queue),
                                 group == nullptr ? std::string_view{} : from_c(*group), ready);
        }
    });
}

void CandidateInstance::host_wake_consumer(const queen_host* host, const queen_scope* scope,
                                           queen_str consumer) noexcept {
    serve<CandidateInstance>(host, [&](CandidateInstance& self) {
        if (self.services().wake_consumer) {
            self.services().wake_consumer(from_c(*scope), from_c(consumer));
        }
    });
}

double CandidateInstance::host_cluster_share(const queen_host* host, const queen_scope* scope,
                                             queen_str name, double demand) noexcept {
    double share = 1;
    serve<CandidateInstance>(host, [&](CandidateInstance& self) {
        if (self.services().cluster_share) {
            share = self.services().cluster_share(from_c(*scope), from_c(name), demand);
        }
    });
    return share;
}

void CandidateInstance::host_scope_error(const queen_host* host, const queen_scope* scope,
                                         queen_str text) noexcept {
    serve<CandidateInstance>(host, [&](CandidateInstance& self) {
        if (self.services().scope_error) {
            self.services().scope_error(self.name(), from_c(*scope), from_c(text));
        }
    });
}

void CandidateInstance::host_reseed(const queen_host* host, const queen_scope* scope,
                                    uint64_t ticket, int64_t window) noexcept {
    serve<CandidateInstance>(host, [&](CandidateInstance& self) {
        if (self.services().reseed) {
            self.services().reseed(self.name(), from_c(*scope), ticket, Nanoseconds(window));
        }
    });
}

} // namespace queen::pluginhost
