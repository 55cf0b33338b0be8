#include "fairshare.hpp"

namespace queen::fairshare {

plugin::Share FairShare::share(const plugin::Scope&, std::string_view partition) const {
    return {std::string(partition)};
}

void FairShare::stats(plugin::Stats& out) {
    RankedSource::stats(out);
    if (affinity_.count() > 0) {
        workers_.stats(out);
    }
}

} // namespace queen::fairshare
