#!/usr/bin/env bash
# Strings and small collections on one node and on three, beside the faster of Redis and Valkey; bench/run.sh says what can be set.
set -euo pipefail
GATE_SECONDS=${GATE_SECONDS:-60}
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-1000000}
. bench/stores.sh

COLLECTIONS=${COLLECTIONS:-100000}
SERVERS=${SERVERS:-kvnode cluster redis valkey}
known="set get hset hgetall zadd zrange lpush evalsha"
OPERATIONS=${OPERATIONS:-$known}
scale=$([ "${1:-}" = quick ] && echo 10 || echo 1)

value=$(printf "%0${VALUE_BYTES}d" 0)
fields="name __rand_int__ mail __rand_int__ city __rand_int__ plan __rand_int__ seen __rand_int__"

# name, requests, -P, how many keys it draws from, command. ZADD gives one of a set's ten members another score.
rows="
SET      100000  1 $KEYS SET key:__rand_int__ $value
SET      600000 16 $KEYS SET key:__rand_int__ $value
GET      150000  1 $KEYS GET key:__rand_int__
GET     1000000 16 $KEYS GET key:__rand_int__
HSET     400000 16 $COLLECTIONS HSET user:__rand_int__ $fields
HGETALL  600000 16 $COLLECTIONS HGETALL user:__rand_int__
ZADD     500000 16 $COLLECTIONS ZADD board:__rand_int__ __rand_int__ player:5
ZRANGE   600000 16 $COLLECTIONS ZRANGE board:__rand_int__ 0 9
LPUSH    500000 16 $COLLECTIONS LPUSH list:__rand_int__ __rand_int__
EVALSHA  300000 16 $COLLECTIONS EVALSHA $sha 1 limit:__rand_int__ 60000
"

collections() {
    awk -v keys="$COLLECTIONS" -v fields="$fields" 'BEGIN {
        gsub(/__rand_int__/, "000000000000", fields)
        for (member = 0; member < 10; member++) ten = ten " " member * keys / 10 " player:" member
        for (i = 0; i < keys; i++) printf "HSET user:%012d %s\r\nZADD board:%012d%s\r\n", i, fields, i, ten }'
}

# Sets "leader", the node to which clients connect.
aim_at() { # server
    leader=$1
    [ "$1" != cluster ] || find_roles cluster
}

# redis-benchmark counts errors as answers; a server that gave one has not done the work.
checked_load() { # server requests args...
    local errors
    aim_at "$1"
    errors=$(info "$leader" stats total_error_replies)
    redis_load "${port[$leader]}" "${@:2}" || return
    info_is "$leader" stats total_error_replies "$errors" || { say "bench: $1 answered with errors"; return 1; }
}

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
data=$work/data # each run begins empty, because its lists grow
set_up
c_tools
for server in $SERVERS; do
    start_server "$server"
    load "$leader" 0 $((KEYS - 1))
    collections | ask "$leader" --pipe >/dev/null
    ask "$leader" script load "$script" >/dev/null
done
say "loaded $KEYS strings, and $COLLECTIONS hashes and sorted sets, into: $SERVERS"

: >"$results"
while read -r name row; do
    # shellcheck disable=SC2086
    [ -z "$name" ] || ! has "${OPERATIONS^^}" "$name" || workload "$name" $row
done <<<"$rows"

echo "## $KEYS strings of $VALUE_BYTES B or $COLLECTIONS small collections, -c 50, median of $REPS (req/s, p99, server CPU seconds per million)"
echo
table
say "took $SECONDS s, $gate_spent of them for the gate; $failures loads failed"
