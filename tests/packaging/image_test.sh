#!/usr/bin/env bash
# Builds the Containerfile and runs the image under an unknown uid. The base image comes from
# Debian's package archive, so the test needs no image registry.
set -euo pipefail
source_directory=$1 build_directory=$2
if ! unshare --net --mount true 2>/dev/null; then
    echo "skipped: needs root and permission to create namespaces"
    exit 77
fi
scratch=$(mktemp -d)
trap 'rm -rf --one-file-system "$scratch"' EXIT
chmod 755 "$scratch"
umask 022
buildah=(buildah --root "$scratch/storage" --runroot "$scratch/run" --storage-driver vfs)
export BUILDAH_ISOLATION=chroot

cpack --config "$build_directory/CPackConfig.cmake" -B "$scratch/cpack" \
    -D "CPACK_COMPONENTS_ALL=runtime;conffiles"
mkdir "$scratch/packages"
mv "$scratch"/cpack/queen-broker_*.deb "$scratch/packages"

mmdebstrap --variant=apt --mode=unshare \
    --customize-hook='printf "#!/bin/sh\nexit 101\n" | install /dev/stdin "$1/usr/sbin/policy-rc.d"' \
    bookworm "$scratch/base.tar"
base=$("${buildah[@]}" from scratch)
"${buildah[@]}" add --quiet "$base" "$scratch/base.tar" /
"${buildah[@]}" commit --quiet --rm "$base" localhost/base

"${buildah[@]}" build --pull-never --build-arg BASE=localhost/base --tag localhost/queen \
    --file "$source_directory/packaging/container/Containerfile" "$scratch/packages"
container=$("${buildah[@]}" from --pull-never localhost/queen)
command=$("${buildah[@]}" inspect "$container" | jq -r '.OCIv1.config | .Entrypoint + .Cmd | @sh')

# The image listens on every address, so it gets a network with only a loopback interface.
unshare --net sh -c 'ip link set lo up && exec "$@"' _ \
    "${buildah[@]}" run --user 54321:54322 "$container" -- bash -euc "
        coproc $command
        trap 'kill \$broker' EXIT
        broker=\$COPROC_PID
        grep -m1 'queend ready' <&\${COPROC[0]}
        echo '{\"hello\":1}' | queenctl push orders
        queenctl pop orders | grep hello
        queenctl backup /var/lib/queen/backup
        trap - EXIT
        kill \$broker
        wait \$broker"
