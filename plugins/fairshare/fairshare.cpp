#include "fairshare.hpp"

namespace queen::fairshare {

plugin::Share FairShare::share(const plugin::Scope&, std::string_view partition) const {
    return {std::string(partition)};
}

} // namespace queen::fairshare
