#!/bin/sh
# queen-broker worker --queue thumbs --exec ./resize.sh
set -eu
args=$(jq -c .args)
if ! printf %s "$args" | jq -e '.width > 0' >/dev/null; then
    echo "the width must be positive" >&2
    exit 65 # a retry would not help
fi
printf %s "$args" | jq -c '{width: 200, height: (.height * 200 / .width | floor)}'
