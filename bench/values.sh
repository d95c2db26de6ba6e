#!/usr/bin/env bash
# Strings and small collections on one node and on three, beside the faster of Redis and Valkey; bench/run.sh says what can be set.
set -euo pipefail
GATE_SECONDS=${GATE_SECONDS:-60}
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-1000000}
COLLECTIONS=${COLLECTIONS:-100000}
. bench/stores.sh
. bench/workloads.sh

SERVERS=${SERVERS:-kvnode cluster redis valkey}
known="set get hset hgetall zadd zrange lpush evalsha"
OPERATIONS=${OPERATIONS:-$known}

workload() { # name requests pipeline keys command...
    local server
    for _ in $(seq "$REPS"); do
        for server in $SERVERS; do
            measure "$server" "$1 -P $3" checked_load "$server" $(($2 / scale)) -c 50 -P "$3" -r "$4" "${@:5}"
        done
    done
    say "  $1 -P $3 done"
}

table() {
    awk -F, -v servers="$SERVERS" "$awk_results"'
        END {
            m = split(servers, list, " ")
            printf "| workload |"; for (i = 1; i <= m; i++) printf " %s |", list[i]; print " one node / peer | three nodes / peer |"
            printf "|---|"; for (i = 1; i <= m; i++) printf "---|"; print "---|---|"
            for (l = 1; l <= count; l++) {
                redis = "redis" SUBSEP labels[l]; valkey = "valkey" SUBSEP labels[l]
                peer = median(rps, valkey) + 0 > median(rps, redis) + 0 ? valkey : redis
                printf "| %s |", labels[l]
                for (i = 1; i <= m; i++) printf " %s |", cell(list[i] SUBSEP labels[l])
                printf " %s | %s |\n", bold(ratio("kvnode" SUBSEP labels[l], peer)), bold(ratio("cluster" SUBSEP labels[l], peer)) } }
        function bold(r) { return r == "" ? "" : sprintf("**%.2f**", r) }' "$results"
}

check_words "kvnode cluster redis valkey" "$SERVERS"
check_words "$known" "$OPERATIONS"
require redis-benchmark redis-tools
set_up holdcache
c_tools
for server in $SERVERS; do
    start_loaded "$server"
    flush "$server"
done
hold_stores

: >"$results"
while read -r name row; do
    # shellcheck disable=SC2086
    [ -z "$name" ] || ! has "${OPERATIONS^^}" "$name" || workload "$name" $row
done <<<"$rows"

echo "## $KEYS strings of $VALUE_BYTES B or $COLLECTIONS small collections, -c 50, median of $REPS (req/s, p99, server CPU seconds per million)"
echo
table
say "took $SECONDS s, $gate_spent of them for the gate; $failures loads failed"
