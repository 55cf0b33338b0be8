#!/usr/bin/env bash
# run_targets_test.sh ROOT BUILD: configures the tree without tests, as ./run does, and looks for each
# target that ./run builds.
set -euo pipefail
root=$1 build=$2
cmake -S "$root" -B "$build" -G Ninja -DQUEEN_BUILD_TESTS=OFF >"$build.log" 2>&1 || {
    cat "$build.log"
    exit 1
}
source "$root/tools/lib.sh"
targets=("${QUEEN_START_TARGETS[@]}" "${QUEEN_RUN_TARGETS[@]}" "${QUEEN_PRODUCT_TARGETS[@]}")
[[ ${#targets[@]} -gt 3 ]] || { echo "only ${#targets[@]} targets"; exit 1; }
ninja -C "$build" -n "${targets[@]}" >/dev/null
echo "known: ${targets[*]}"
