#!/usr/bin/env bash
# report_sanitizers_test.sh TOOL PROGRAM: a fault in PROGRAM fails the run, although its parent ignores it.
set -euo pipefail
tool=$1 program=$2

"$tool" true

status=0
"$tool" sh -c 'exit 3' || status=$?
[[ $status -eq 3 ]]

status=0
# shellcheck disable=SC2016 # the child shell expands $0
output=$("$tool" sh -c '"$0" 2>/dev/null || true' "$program" 2>&1) || status=$?
echo "$output"
[[ $status -eq 1 && $output == *Sanitizer:\ @("data race"|heap-use-after-free)* ]]
