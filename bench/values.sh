#!/usr/bin/env bash
# Strings, collections and a script on one node and on three, beside Redis, Valkey and Garnet; bench/run.sh says what can be set.
set -euo pipefail
GATE_SECONDS=${GATE_SECONDS:-60}
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-1000000}
COLLECTIONS=${COLLECTIONS:-100000}
. bench/stores.sh
. bench/workloads.sh
. bench/garnet.sh

SERVERS=${SERVERS:-kvnode cluster redis valkey garnet}
baseline_files=baseline
notes=$work/notes.csv

rows+="MGET_10      60000 16 $KEYS MGET $(printf 'key:__rand_int__ %.0s' {1..10})
SET_-c_1       3000  1 $KEYS -c 1 SET key:__rand_int__ $value
GET_-c_1      15000  1 $KEYS -c 1 GET key:__rand_int__
"
known="set get mget hset hgetall zadd zrange zrevrank lpush evalsha xadd scan publish"
OPERATIONS=${OPERATIONS:-$known}

row_load() { # server connections requests pipeline keys command...
    if [[ $6 = PUBLISH && $7 = *[0-9] ]]; then
        aim_at "$1"
        publish_load "${port[$leader]}" "$3" "$2" "$4" "${@:6}"
    else
        checked_load "$1" "$3" -c "$2" -P "$4" -r "$5" "${@:6}"
    fi
}

# Some virtual machines evict the pages that were idle during the other rows. A short load would then measure the disk.
warm_strings() {
    local server
    for server in $SERVERS; do checked_load "$server" $((KEYS / 2)) -P 64 -r "$KEYS" GET key:__rand_int__ >/dev/null; done
}

workload() { # name requests pipeline keys command...
    local server turn requests label="${1//_/ } -P $3"
    ! has "$SERVERS" garnet || prepare_garnet "$label" $(($2 / scale)) "${@:3}"
    [[ $* != *"GET key:"* ]] || warm_strings
    for turn in $(seq "$REPS"); do
        for server in $(rotated "$turn" "$SERVERS"); do
            requests=$(($2 / scale))
            [ "$server" != garnet ] || requests=$garnet_requests
            [ -z "$requests" ] || measure "$server" "$label" row_load "$server" 50 "$requests" "${@:3}"
        done
    done
    say "  $1 -P $3 done"
}

table() {
    awk -F, -v servers="$SERVERS" -v garnet="${garnet_title:-}" -v notes="$notes" "$awk_results"'
        END {
            m = split(servers, list, " ")
            title["kvnode"] = "one node"; title["baseline"] = "one node, baseline"; title["cluster"] = "three nodes"; title["redis"] = "Redis"; title["valkey"] = "Valkey"
            title["garnet"] = garnet
            while ((getline <notes) > 0) note["garnet", $1] = $2
            printf "| workload |"; for (i = 1; i <= m; i++) printf " %s |", title[list[i]]; print " one node / peer | three nodes / peer |"
            printf "|---|"; for (i = 1; i <= m; i++) printf "---|"; print "---|---|"
            for (l = 1; l <= count; l++) {
                redis = "redis" SUBSEP labels[l]; valkey = "valkey" SUBSEP labels[l]
                peer = median(rps, valkey) + 0 > median(rps, redis) + 0 ? valkey : redis
                printf "| %s |", labels[l]
                for (i = 1; i <= m; i++) printf " %s |", cell(list[i] SUBSEP labels[l]) note[list[i], labels[l]]
                printf " %s | %s |\n", bold(ratio("kvnode" SUBSEP labels[l], peer)), bold(ratio("cluster" SUBSEP labels[l], peer)) } }
        function bold(r) { return r == "" ? "" : sprintf("**%.2f**", r) }' "$results"
}

check_words "kvnode baseline cluster redis valkey garnet" "$SERVERS"
check_words "$known" "$OPERATIONS"
require redis-benchmark redis-tools
set_up subscribers
c_tools
! has "$SERVERS" garnet || trace_garnet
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
! has "$SERVERS" garnet || printf '\n%s\n' "$garnet_verdict"
say "took $SECONDS s, $gate_spent of them for the gate; $failures loads failed"
