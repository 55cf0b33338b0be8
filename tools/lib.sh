# What ./run, ./test and .ci/run share. Sourced, not run. Sets QUEEN_ROOT.
# shellcheck shell=bash disable=SC2034 # the scripts that source this file use its variables
set -euo pipefail

QUEEN_ROOT=$(cd "$(dirname "${BASH_SOURCE[0]}")/.." && pwd)

# docs/dependencies.md says what each is for.
QUEEN_BUILD_PACKAGES=(
    ninja-build ccache lld pkg-config
    libpoco-dev libssl-dev libyaml-cpp-dev libboost-dev libboost-filesystem-dev libboost-system-dev
    libzstd-dev zlib1g-dev libxxhash-dev rapidjson-dev libpq-dev prometheus-cpp-dev
    libcsv-dev libjemalloc-dev liblua5.4-dev postgresql
)
QUEEN_MANUAL_PACKAGES=(mkdocs mkdocs-material python3-markdown-it python3-mdit-py-plugins python3-pygments)
QUEEN_CLANG_PACKAGES=(clang-22 libclang-rt-22-dev clang-tidy-22)
QUEEN_BASIC_TEST_PACKAGES=(
    libgtest-dev libgmock-dev librapidcheck-dev chromium-headless-shell curl git jq openssl procps time
    python3-aiohttp python3-django python3-jsonschema python3-psycopg python3-psycopg2 python3-requests
)
QUEEN_OTHER_TEST_PACKAGES=(
    "${QUEEN_CLANG_PACKAGES[@]}" "${QUEEN_MANUAL_PACKAGES[@]}" flake8 mypy shellcheck python3-griffe
    clang-format-22 chromium libfaketime libnss-wrapper pgbouncer haproxy nginx tini gunicorn
    python3-boto3 python3-celery python3-gevent python3-pycurl python3-pydantic python3-watchdog
)
QUEEN_SLOW_TEST_PACKAGES=(
    patroni etcd-server python3-etcd buildah mmdebstrap dpkg-dev file iproute2
    python3-build python3-pip python3-venv python3-setuptools python3-wheel
    python3-sqlalchemy python3-asyncpg golang-go php-cli valgrind
)
# The packages that come with a service, and its name. The tests start their own instances.
declare -A QUEEN_SERVICES=(
    [pgbouncer]=pgbouncer [haproxy]=haproxy [nginx]=nginx [patroni]=patroni [etcd-server]=etcd
    [redis-server]=redis-server [prometheus]=prometheus
)

# The targets that the built-in configuration needs, those needed to configure and operate a broker,
# and all targets except the tests.
QUEEN_START_TARGETS=(queend hotlist sqlscan fairshare timers)
QUEEN_RUN_TARGETS=(queend queenctl shipped_plugins)
QUEEN_PRODUCT_TARGETS=({core,plugins,cli,examples,bench}/all)

# Huge pages save a sixth of the time that Clang takes to parse a file.
QUEEN_HUGE_PAGES=glibc.malloc.hugetlb=1

say() { printf '%s\n' "$*" >&2; }

die() {
    say "$*"
    exit 1
}

# require_version NAME OLDEST COMMAND... : the command prints the program's version.
require_version() {
    local name=$1 oldest=$2 found
    shift 2
    found=$("$@" 2>/dev/null | grep -Eom1 '[0-9]+(\.[0-9]+)+' | head -1) || true
    printf '%s\n' "$oldest" "${found:-0}" | sort --version-sort --check=quiet ||
        die "this needs $name $oldest or later, but $1 is ${found:-missing}; tools/install-toolchain installs it"
}

require_node() { require_version Node.js 26 node --version; }

# Debian 12 has older versions of all three. CMake checks a compiler that CXX names.
require_toolchain() {
    [[ -n ${CXX:-} ]] || require_version GCC 16 g++ -dumpfullversion
    require_version CMake 4.4 cmake --version
    require_node
}

as_root() {
    if [[ $(id -u) -eq 0 ]]; then
        "$@"
    elif command -v sudo >/dev/null; then
        sudo "$@"
    else
        die "root is needed for: $*"
    fi
}

# Prints the major version of the newest PostgreSQL server that is installed, or 0.
postgresql_major() {
    local initdb major=0
    for initdb in "${QUEEN_POSTGRESQL_ROOT:-/usr/lib/postgresql}"/*/bin/initdb; do
        if [[ $initdb =~ /([0-9]+)/bin/initdb$ && ${BASH_REMATCH[1]} -gt $major ]]; then
            major=${BASH_REMATCH[1]}
        fi
    done
    echo "$major"
}

# missing_packages NAME... : those of them that are not installed, one a line.
missing_packages() {
    local installed
    installed=$(dpkg-query -W -f '${Package} ${db:Status-Status}\n' "$@" 2>/dev/null |
        sed -n 's/ installed$//p' || true)
    if [[ $(postgresql_major) -ge 15 ]]; then installed+=$'\npostgresql'; fi
    printf '%s\n' "$@" | grep -Fxv -f <(printf '%s\n' "$installed") || true
}

# install_without_services NAME... : Debian starts a package's service and enables it for the next
# boot. This prevents the first and undoes the second, except for a service that existed before.
install_without_services() (
    policy=${QUEEN_POLICY_RC:-/usr/sbin/policy-rc.d}
    services=()
    for package in "$@"; do
        service=${QUEEN_SERVICES[$package]:-}
        if [[ -n $service ]] && ! systemctl cat "$service" >/dev/null 2>&1; then
            services+=("$service")
        fi
    done
    if [[ ${#services[@]} -gt 0 && ! -e $policy ]]; then
        trap 'as_root rm -f "$policy"' EXIT
        printf '#!/bin/sh\nexit 101\n' | as_root install -m 755 /dev/stdin "$policy"
    fi
    status=0
    as_root env DEBIAN_FRONTEND=noninteractive \
        apt-get install -y -qq --no-install-recommends "$@" >&2 || status=$?
    for service in "${services[@]}"; do
        # --now stops a service that the machine's own policy has allowed to start.
        as_root systemctl disable --now "$service" >/dev/null 2>&1 ||
            as_root update-rc.d "$service" disable >/dev/null 2>&1 || true
    done
    exit "$status"
)

# ensure_packages NAME... : installs what is missing; says and does nothing when nothing is.
ensure_packages() {
    if ! command -v dpkg-query >/dev/null; then
        say "this is not Debian; install the equivalents of these packages: $*"
        return
    fi
    local missing
    mapfile -t missing < <(missing_packages "$@")
    [[ ${#missing[@]} -gt 0 ]] || return 0

    say "installing ${missing[*]}"
    local drop_in=${QUEEN_CREATECLUSTER_DIR:-/etc/postgresql-common/createcluster.d}/queen-build.conf
    local server=0
    if printf '%s\n' "${missing[@]}" | grep -qx postgresql; then
        # The broker makes a private cluster of its own. Debian would make and start another one on
        # port 5432 while the package is set up, unless told so before.
        server=1
        as_root mkdir -p "$(dirname "$drop_in")"
        echo 'create_main_cluster = false' | as_root tee "$drop_in" >/dev/null
    fi
    local status=0
    as_root apt-get update -qq || say "apt-get update failed; using the existing package lists"
    install_without_services "${missing[@]}" || status=$?
    if [[ $server -eq 1 ]]; then
        as_root rm -f "$drop_in" # later servers of this machine are not ours to decide
        as_root rmdir --ignore-fail-on-non-empty "$(dirname "$drop_in")"
    fi
    [[ $status -eq 0 ]] || die "apt-get could not install ${missing[*]}"
}

# offers_package NAME : whether the package is installed, or apt knows it.
offers_package() {
    command -v dpkg-query >/dev/null &&
        { [[ -z $(missing_packages "$1") ]] || apt-cache show "$1" 2>/dev/null | grep '^Version:' >/dev/null; }
}

# optional_check PACKAGE TESTS : installs the package if this system offers it. Otherwise it adds
# TESTS, a regular expression, to QUEEN_SKIPPED_TESTS. CI skips nothing.
QUEEN_SKIPPED_TESTS=()
QUEEN_SKIPPED_NOTES=()
optional_check() {
    if [[ ${CI:-} == true ]] || offers_package "$1"; then
        ensure_packages "$1"
    else
        QUEEN_SKIPPED_TESTS+=("$2")
        QUEEN_SKIPPED_NOTES+=("skipped $2, because this system has no package $1")
    fi
}

# timed NAME COMMAND... : runs the command and records its duration for print_times.
QUEEN_TIMES=()
timed() {
    local name=$1 begin=$SECONDS
    shift
    "$@"
    local status=$?
    QUEEN_TIMES+=("$name $(minutes $((SECONDS - begin)))")
    return "$status"
}

minutes() { printf '%d:%02d' $(($1 / 60)) $(($1 % 60)); }

print_times() {
    local list
    list=$(printf '%s, ' "${QUEEN_TIMES[@]}")
    say "time: ${list}total $(minutes "$SECONDS")"
}

# run_stage FOLDER/NAME.log COMMAND... : runs the command, also into the log, and records its result.
QUEEN_STAGES=()
run_stage() {
    local log=$1 name begin=$SECONDS result=passed
    name=$(basename "$log" .log)
    shift
    say "=== $name"
    mkdir -p "$(dirname "$log")"
    "$@" 2>&1 | tee "$log" || result=FAILED
    QUEEN_STAGES+=("$(printf '%-8s  %s  %6s' "$name" "$result" "$(minutes $((SECONDS - begin)))")")
}

# Prints a row for each stage that has run, and fails if one of them has failed.
print_stages() {
    printf '%s\n' "${QUEEN_STAGES[@]}"
    [[ ${QUEEN_STAGES[*]} != *FAILED* ]]
}

require_clean_checkout() {
    local changes
    changes=$(git -C "$QUEEN_ROOT" status --porcelain)
    [[ -z $changes ]] || die "commit or remove these changes first:"$'\n'"$changes"
}

# exclusively PRESET COMMAND... : runs the command when no other script is building in build/PRESET.
# The first ./run leaves a build in the background.
exclusively() {
    local folder=$QUEEN_ROOT/build/$1
    shift
    mkdir -p "$folder"
    {
        flock --nonblock 9 || { say "waiting for another build in $folder" && flock 9; }
        "$@"
    } 9<"$folder"
}

# configure PRESET TESTS(ON|OFF) : makes build/PRESET unless it is there, and brings it up to date
# with changed CMake files.
configure() { exclusively "$1" run_cmake "$@"; }

run_cmake() {
    local preset=$1 tests=$2 cache=$QUEEN_ROOT/build/$1/CMakeCache.txt
    if [[ -f $QUEEN_ROOT/build/$preset/build.ninja ]] &&
        { [[ $tests == OFF ]] || grep -q '^QUEEN_BUILD_TESTS:BOOL=ON' "$cache"; } &&
        [[ $cache -nt $QUEEN_ROOT/CMakePresets.json ]] &&
        ninja -C "$QUEEN_ROOT/build/$preset" build.ninja >/dev/null 2>&1; then
        return
    fi
    say "configuring build/$preset"
    local log
    log=$(mktemp)
    if ! (cd "$QUEEN_ROOT" && cmake --preset "$preset" -DQUEEN_BUILD_TESTS="$tests") >"$log" 2>&1; then
        cat "$log" >&2
        rm -f "$log"
        die "cmake failed"
    fi
    rm -f "$log"
    touch -r "$QUEEN_ROOT/build/$preset/build.ninja" "$cache"
}

# label_targets LABEL... : prints what the tests with these labels need built, one target on each line.
# The programs of four labels name all that they need. The other tests may run any part of the product.
label_targets() {
    local label
    for label in "$@"; do
        echo "tests_$label"
        [[ $label =~ ^(unit|property|mutation|api)$ ]] || printf '%s\n' "${QUEEN_PRODUCT_TARGETS[@]}"
    done
}

# build PRESET TARGET... : silent when nothing is to do.
build() { exclusively "$1" run_ninja "$@"; }

run_ninja() {
    local preset=$1 status=0
    shift
    # grep ends with 1 when it has nothing to pass on; only ninja's own status counts.
    GLIBC_TUNABLES=$QUEEN_HUGE_PAGES ninja -C "$QUEEN_ROOT/build/$preset" -j "$(nproc)" "$@" 2>&1 |
        { grep --line-buffered -v -e '^ninja: Entering directory' -e '^ninja: no work to do' \
            -e 'Re-checking globbed directories' >&2 || true; } || status=$?
    [[ $status -eq 0 ]] || die "the build failed"
}
