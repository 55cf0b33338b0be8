#include "app/version.hpp"

#include "base/text/formatted.hpp"
#include "store/schema/installer.hpp"

namespace queen::app {

std::string version() {
    return formatted("{} (commit {}, schema {})", QUEEN_VERSION, kCommit, store::kSchemaVersion);
}

} // namespace queen::app
