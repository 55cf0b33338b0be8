#!/usr/bin/env bash
# run_images.sh FOLDER BUILDAH...: the part of image_test.sh that runs in its namespaces. FOLDER has
# compose.json, and BUILDAH has the containers "broker" and "worker".
set -euo pipefail
cd "$1"
shift
buildah=("$@")
ip link set lo up

# The deadline can only fail the test.
eventually() {
    local deadline=$((SECONDS + 120))
    until "$@"; do
        [[ $SECONDS -lt $deadline ]] || { echo "never succeeded: $*" && exit 1; }
        sleep 0.2
    done
}

# words SERVICE FILTER: a list from the service's definition, quoted for the shell.
words() { jq -r ".services.$1 | $2 | @sh" compose.json; }
command_of() { "${buildah[@]}" inspect "$1" | jq -r '.OCIv1.config | .Entrypoint + .Cmd | @sh'; }

# inside CONTAINER SERVICE SCRIPT: runs the script with the service's environment.
inside() {
    "${buildah[@]}" run "$1" -- bash -euc "
        export $(words "$2" '.environment | to_entries | map("\(.key)=\(.value)")')
        $3"
}

echo "The broker alone, with its embedded database and an unknown uid"
"${buildah[@]}" run --user 54321:54322 broker -- bash -euo pipefail -c "
    { timeout 120 $(command_of broker) 2>&1 || true; } | grep 'auth.enabled is not set'
    export JWT_ENABLED=false
    coproc $(command_of broker)
    broker=\$COPROC_PID
    grep -m1 'queend ready' <&\${COPROC[0]}
    echo '{\"hello\":1}' | queenctl push orders
    queenctl pop orders | grep hello
    queenctl backup /var/lib/queen/backup
    kill \$broker
    wait \$broker"

echo "The services of compose.yaml, with this machine's PostgreSQL in place of the image"
eval "export $(words postgres '.environment | to_entries | map("\(.key)=\(.value)")')"
server=$(printf '%s\n' /usr/lib/postgresql/*/bin | sort -V | head -1)
as_postgres=(setpriv --reuid postgres --regid postgres --clear-groups)
install -d -o postgres postgres
echo "$POSTGRES_PASSWORD" >password
"${as_postgres[@]}" "$server/initdb" --no-sync -E UTF8 --locale=C -A scram-sha-256 -U "$POSTGRES_USER" \
    --pwfile password postgres >/dev/null
"${as_postgres[@]}" "$server/postgres" -D postgres -k "" -h 127.0.0.1 >postgres.log 2>&1 &
postgres=$!
trap 'tail -n 40 ./*.log; kill -QUIT $postgres; wait $postgres' EXIT # a kill would leak its shared memory
eventually eval "$server/$(words postgres '.healthcheck.test[1:]')"
PGPASSWORD=$POSTGRES_PASSWORD "$server/createdb" -h 127.0.0.1 -U "$POSTGRES_USER" "$POSTGRES_DB"

inside broker broker "exec $(command_of broker)" >broker.log 2>&1 &
eventually grep -qs 'queend ready' broker.log
inside broker broker "$(words broker '.healthcheck.test[1:]')"
inside worker worker "exec $(command_of worker)" >worker.log 2>&1 &
inside worker worker "python3 producer.py ada@example.com"
eventually grep -qs 'sent to ada@example.com' worker.log
PGPASSWORD=$POSTGRES_PASSWORD "$server/psql" -XAt -h 127.0.0.1 -U "$POSTGRES_USER" "$POSTGRES_DB" \
    -c 'SELECT name FROM queen.queues' | grep -x accounts
