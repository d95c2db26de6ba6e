#!/usr/bin/env bash
# Strings, collections and a script on one node and on three, beside the faster of Redis and Valkey; bench/run.sh says what can be set.
set -euo pipefail
GATE_SECONDS=${GATE_SECONDS:-60}
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-1000000}
COLLECTIONS=${COLLECTIONS:-100000}
. bench/stores.sh
. bench/workloads.sh

SERVERS=${SERVERS:-kvnode cluster redis valkey}
baseline_files=baseline

rows+="$further_rows
ZRANGE_random 200000 16 $KEYS ZRANGE large
SET_-c_1       3000  1 $KEYS -c 1 SET key:__rand_int__ $value
GET_-c_1      15000  1 $KEYS -c 1 GET key:__rand_int__
"
known="set get hset hgetall zadd zrange zrevrank lpush evalsha mget xadd scan publish"
OPERATIONS=${OPERATIONS:-$known}

random_pages() { # server requests pipeline members command key
    aim_at "$1"
    "$work/pages" "${port[$leader]}" "$2" 50 "${@:3}"
}

# Some virtual machines evict the pages that were idle during the other rows. A short load would then measure the disk.
warm_strings() {
    local server
    for server in $SERVERS; do checked_load "$server" $((KEYS / 2)) -P 64 -r "$KEYS" GET key:__rand_int__ >/dev/null; done
}

workload() { # name requests pipeline keys command...
    local server
    [[ $* != *"GET key:"* ]] || warm_strings
    for _ in $(seq "$REPS"); do
        for server in $SERVERS; do
            if [[ $1 = *_random ]]; then
                measure "$server" "${1//_/ } -P $3" random_pages "$server" $(($2 / scale)) "${@:3}"
            elif [[ $1 = PUBLISH_to_* ]]; then
                aim_at "$server"
                measure "$server" "${1//_/ } -P $3" publish_load "${port[$leader]}" $(($2 / scale)) 50 "$3" "${@:5}"
            else
                measure "$server" "${1//_/ } -P $3" checked_load "$server" $(($2 / scale)) -c 50 -P "$3" -r "$4" "${@:5}"
            fi
        done
    done
    say "  $1 -P $3 done"
}

table() {
    awk -F, -v servers="$SERVERS" "$awk_results"'
        END {
            m = split(servers, list, " ")
            title["kvnode"] = "one node"; title["baseline"] = "one node, baseline"; title["cluster"] = "three nodes"; title["redis"] = "Redis"; title["valkey"] = "Valkey"
            printf "| workload |"; for (i = 1; i <= m; i++) printf " %s |", title[list[i]]; print " one node / peer | three nodes / peer |"
            printf "|---|"; for (i = 1; i <= m; i++) printf "---|"; print "---|---|"
            for (l = 1; l <= count; l++) {
                redis = "redis" SUBSEP labels[l]; valkey = "valkey" SUBSEP labels[l]
                peer = median(rps, valkey) + 0 > median(rps, redis) + 0 ? valkey : redis
                printf "| %s |", labels[l]
                for (i = 1; i <= m; i++) printf " %s |", cell(list[i] SUBSEP labels[l])
                printf " %s | %s |\n", bold(ratio("kvnode" SUBSEP labels[l], peer)), bold(ratio("cluster" SUBSEP labels[l], peer)) } }
        function bold(r) { return r == "" ? "" : sprintf("**%.2f**", r) }' "$results"
}

check_words "kvnode baseline cluster redis valkey" "$SERVERS"
check_words "$known" "$OPERATIONS"
require redis-benchmark redis-tools
set_up subscribers pages
c_tools
for server in $SERVERS; do
    start_loaded "$server"
    load_large_set
    flush "$server"
done

: >"$results"
set -f # the star of XADD is no pattern
while read -r name row; do
    # shellcheck disable=SC2086
    [ -z "$name" ] || ! has "${OPERATIONS^^}" "${name%%_*}" || workload "$name" $row
done <<<"$rows"

echo "## $KEYS strings of $VALUE_BYTES B or $COLLECTIONS small collections, -c 50, median of $REPS (req/s, p99, server CPU seconds per million)"
echo
table
say "took $SECONDS s, $gate_spent of them for the gate; $failures loads failed"
