#pragma once
#include "commands.hpp"

namespace queen::bench::ab {

/// `queen-bench ab`, which docs/strategies/comparing.md describes.
Command command();

} // namespace queen::bench::ab
