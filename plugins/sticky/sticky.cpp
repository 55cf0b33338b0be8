#include "sticky.hpp"

namespace queen::sticky {

std::string Sticky::reserved_for(const plugin::Scope& scope, std::string_view partition) const {
    return consumers_.of(scope, partition);
}

void Sticky::delivered(const plugin::Scope& scope, std::string_view partition,
                       std::string_view consumer) {
    consumers_.record(scope, partition, consumer);
}

void Sticky::stats(plugin::Stats& out) {
    WithholdingSource::stats(out);
    consumers_.stats(out);
}

} // namespace queen::sticky
