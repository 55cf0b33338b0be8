#include "app/version.hpp"

#include "store/schema/installer.hpp"

namespace queen::app {

std::string version() {
    return std::string(QUEEN_VERSION " (commit ") + kCommit + ", schema " +
           std::to_string(store::kSchemaVersion) + ")";
}

} // namespace queen::app
