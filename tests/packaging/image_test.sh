#!/usr/bin/env bash
# image_test.sh ROOT WORK [OPTION...]: builds the Containerfile from source, and runs its images alone
# and as compose.yaml configures them. The options go to `buildah build`. The base image comes from
# Debian's package archive, so the test needs neither an image registry nor a Docker engine.
set -euo pipefail
root=$1 work=$2
shift 2
if ! unshare --net --mount --pid --fork true 2>/dev/null; then
    echo "skipped: needs root and permission to create namespaces"
    exit 77
fi
command -v micromamba >/dev/null || { echo "skipped: micromamba is missing" && exit 77; }
if [[ ! -x $work/bin/docker-compose ]]; then
    micromamba create -y -q -p "$work" --override-channels -c conda-forge docker-compose
fi
scratch=$(mktemp -d)
trap 'rm -rf --one-file-system "$scratch"' EXIT
chmod 755 "$scratch"
umask 022
buildah=(buildah --root "$scratch/storage" --runroot "$scratch/run" --storage-driver vfs)
export BUILDAH_ISOLATION=chroot

"$work/bin/docker-compose" --file "$root/compose.yaml" config --format json >"$scratch/compose.json"
jq -e '[.services[].ports[]?.host_ip] == ["127.0.0.1"]' "$scratch/compose.json"

# mmdebstrap passes a new descriptor to dash, which accepts only 0 to 9. ctest leaves several open.
exec 3>&- 4>&- 5>&- 6>&- 7>&- 8>&- 9>&-
# shellcheck disable=SC2016 # the hook's shell expands $1
mmdebstrap --variant=apt --mode=unshare \
    --customize-hook='printf "#!/bin/sh\nexit 101\n" | install /dev/stdin "$1/usr/sbin/policy-rc.d"' \
    bookworm "$scratch/base.tar"
base=$("${buildah[@]}" from scratch)
"${buildah[@]}" add --quiet "$base" "$scratch/base.tar" /
"${buildah[@]}" commit --quiet --rm "$base" localhost/base
micromamba=$("${buildah[@]}" from scratch)
"${buildah[@]}" add --quiet "$micromamba" "$(command -v micromamba)" /bin/micromamba
"${buildah[@]}" commit --quiet --rm "$micromamba" localhost/micromamba

# The build on this machine has filled both caches.
caches=(--volume "$(npm config get cache):/root/.npm" --volume "$(ccache --get-config cache_dir):/root/.cache/ccache")
for service in broker worker; do
    IFS=$'\t' read -r context file target < <(
        jq -r ".services.$service.build | [.context, .dockerfile, .target] | @tsv" "$scratch/compose.json")
    "${buildah[@]}" build --pull-never --build-arg BASE=localhost/base \
        --build-arg MICROMAMBA=localhost/micromamba "${caches[@]}" "$@" \
        --tag "localhost/$service" --file "$context/$file" --target "$target" "$context"
    "${buildah[@]}" from --pull-never --add-host postgres:127.0.0.1 --add-host broker:127.0.0.1 \
        --name "$service" "localhost/$service"
done

# The broker listens on every address, so it gets a network with only a loopback interface. Every
# process ends with the namespace.
unshare --net --pid --kill-child --mount-proc \
    "$root/tests/packaging/run_images.sh" "$scratch" "${buildah[@]}"
