#!/usr/bin/env bash
# What ./run and ./test do about packages, with stand-ins for dpkg-query, apt-get and sudo.
set -euo pipefail
root=$1
scratch=$(mktemp -d)
trap 'rm -rf "$scratch"' EXIT
export QUEEN_CREATECLUSTER_DIR=$scratch/createcluster.d QUEEN_POSTGRESQL_ROOT=$scratch/postgresql
export QUEEN_POLICY_RC=$scratch/policy-rc.d
mkdir "$scratch/bin"
failures=0

check() { # check WHAT CONDITION...
    local what=$1
    shift
    if "$@"; then
        echo "ok: $what"
    else
        echo "FAILED: $what"
        failures=$((failures + 1))
    fi
}

stand_in() { # stand_in NAME: its body comes on standard input
    { echo '#!/usr/bin/env bash' && cat; } >"$scratch/bin/$1"
    chmod +x "$scratch/bin/$1"
}

# Packages count as installed when they stand in $scratch/installed.
stand_in dpkg-query <<'STUB'
for name in "$@"; do
    grep -qx "$name" "$SCRATCH/installed" && echo "$name installed"
done
true
STUB
# Notes its words, and whether Debian's own cluster was ruled out at that moment.
stand_in apt-get <<'STUB'
echo "$*" >>"$SCRATCH/apt"
[[ $1 == update ]] || cat "$QUEEN_CREATECLUSTER_DIR"/*.conf >>"$SCRATCH/apt" 2>/dev/null || true
[[ $1 == update || ! -x $QUEEN_POLICY_RC ]] || "$QUEEN_POLICY_RC" || echo "policy $?" >>"$SCRATCH/apt"
[[ $1 == update || ! -e $SCRATCH/apt-fails ]]
STUB
# Only etcd has a unit already.
stand_in systemctl <<'STUB'
if [[ $1 == cat ]]; then [[ $2 == etcd ]]; else echo "systemctl $*" >>"$SCRATCH/apt"; fi
STUB
stand_in sudo <<'STUB'
echo sudo >>"$SCRATCH/sudo"
exec "$@"
STUB
export SCRATCH=$scratch PATH=$scratch/bin:$PATH

# ensure NAME... : in a shell of its own, as the scripts call it.
ensure() {
    : >"$scratch/apt"
    bash -c 'source "$1/tools/lib.sh" && shift && ensure_packages "$@"' _ "$root" "$@" 2>"$scratch/err"
}

printf '%s\n' g++ cmake >"$scratch/installed"
ensure g++ cmake
check "nothing is asked of apt when nothing is missing" test ! -s "$scratch/apt"
check "and nothing is said" test ! -s "$scratch/err"

ensure g++ ccache jq
check "only what is missing is installed" grep -q -- '--no-install-recommends ccache jq$' "$scratch/apt"
check "without a server package the cluster setting is left alone" test ! -e "$QUEEN_CREATECLUSTER_DIR"

ensure g++ postgresql
check "Debian's cluster is ruled out while the server is installed" \
    grep -qx 'create_main_cluster = false' "$scratch/apt"
check "and not afterwards" test ! -e "$QUEEN_CREATECLUSTER_DIR/queen-build.conf"

ensure nginx etcd-server
check "no service may start during the installation" grep -qx 'policy 101' "$scratch/apt"
check "the policy is removed afterwards" test ! -e "$QUEEN_POLICY_RC"
check "only the new service is disabled" \
    test "$(grep systemctl "$scratch/apt")" = 'systemctl disable --now nginx'
echo theirs >"$QUEEN_POLICY_RC"
ensure nginx
check "the machine's own policy stays" grep -qx theirs "$QUEEN_POLICY_RC"
rm "$QUEEN_POLICY_RC"

touch "$scratch/apt-fails"
if ensure nginx postgresql; then refused=1; else refused=0; fi
check "a failed install ends the script" test "$refused" -eq 0
check "with a line that names the packages" grep -q 'could not install nginx postgresql' "$scratch/err"
check "and the cluster setting is taken back all the same" \
    test ! -e "$QUEEN_CREATECLUSTER_DIR/queen-build.conf"
check "and so is the policy" test ! -e "$QUEEN_POLICY_RC"
rm "$scratch/apt-fails"

install -D /dev/null "$QUEEN_POSTGRESQL_ROOT/14/bin/initdb"
ensure postgresql
check "PostgreSQL 14 is not enough" grep -q 'install .* postgresql$' "$scratch/apt"
install -D /dev/null "$QUEEN_POSTGRESQL_ROOT/17/bin/initdb"
ensure postgresql
check "an installed PostgreSQL 17 is used" test ! -s "$scratch/apt"

# Only plpgsql-check is on offer.
stand_in apt-cache <<'STUB'
[[ $2 == *plpgsql-check ]] && echo 'Version: 1'
STUB
optional() {
    : >"$scratch/apt"
    CI=$1 bash -c 'source "$1/tools/lib.sh" && optional_check "$2" the_test && echo "${QUEEN_SKIPPED_NOTES[*]}"' \
        _ "$root" "$2" >"$scratch/out" 2>"$scratch/err"
}
optional "" postgresql-17-plpgsql-check
check "an optional package is installed when it is on offer" grep -q 'plpgsql-check$' "$scratch/apt"
optional "" awscli
check "otherwise its check is skipped by name" grep -q 'skipped the_test, .* awscli' "$scratch/out"
optional true awscli
check "CI skips nothing" grep -q 'install .* awscli$' "$scratch/apt"

require() { bash -c 'source "$1/tools/lib.sh" && require_version Tool 4.4 tool' _ "$root" 2>"$scratch/err"; }
for version in 4.4.0 4.10.1 26.1; do
    stand_in tool <<<"echo tool version $version"
    check "version $version is new enough" require
done
stand_in tool <<<'echo v3.25.1'
if require; then refused=0; else refused=1; fi
check "an older version ends the script" test "$refused" -eq 1
check "with both versions" grep -q 'needs Tool 4.4 or later, but tool is 3.25.1' "$scratch/err"
rm "$scratch/bin/tool"
require || true
check "a missing program is named" grep -q 'but tool is missing' "$scratch/err"

# Who is not root goes through sudo.
stand_in id <<'STUB'
echo 1000
STUB
ensure jq
check "who is not root asks through sudo" test -s "$scratch/sudo"
rm "$scratch/bin/id"

for script in run test; do
    if "$root/$script" --no-such-option >/dev/null 2>"$scratch/err"; then status=0; else status=$?; fi
    check "./$script refuses an unknown option with 2" test "$status" -eq 2
    check "./$script shows how it is used" grep -q "usage: ./$script" "$scratch/err"
    check "./$script helps from any folder" bash -c "cd / && '$root/$script' --help | grep -q usage"
done
exit "$((failures > 0))"
