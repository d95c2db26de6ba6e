#!/usr/bin/env bash
# JSON and search on one node, beside Kvrocks where it has the command: bench/search.sh [part...]
#
#   json      CPU time for JSON.SET and JSON.GET of 3 KB
#   index     CPU time for a write with and without an index, and for a query; a backfill
#   vectors   KNN among VECTORS, with its recall
#   (none)    all parts
#
#   SERVERS="kvnode kvrocks"   only json and index use Kvrocks
#   KVNODE= KVROCKS=kvrocks    the programs; without KVNODE, that of ./build.sh release
#   VECTORS=200000 CLUSTERS=1000 QUERIES=50
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=50000
COLLECTIONS=0
. bench/stores.sh
. bench/workloads.sh

all_parts="json index vectors"
parts=${*:-$all_parts}
SERVERS=${SERVERS:-kvnode kvrocks}
VECTORS=${VECTORS:-200000}
QUERIES=${QUERIES:-50}
declare -A schema=([small]="owner TAG color TAG price NUMERIC created NUMERIC"
    [vector]="v VECTOR HNSW 6 TYPE FLOAT32 DIM 768 DISTANCE_METRIC COSINE")
by_owner='@owner:{u__rand_int__}'

record() { # row figure
    printf '%s\t%s\t%s\n' "$1" "$server" "$2" >>"$results"
    say "  $server: $1: $2"
}

start_empty() {
    release_stores
    stop_server "$server"
    rm -rf "$(directory "$server")"
    start_server "$server"
}

# shellcheck disable=SC2086
create() { ask "$server" ft.create docs on hash prefix 1 doc: schema ${schema[$1]} >/dev/null || give_up "$server refused the index"; } # kind

add() { "$work/documents" "$@" | ask "$server" --pipe --pipe-timeout 0 >/dev/null; } # kind first count

# Records the processor time of all threads for one of the requests, with the flush.
cost() { # row requests command...
    local before
    before=$(cpu_ticks "$server")
    "${@:3}" >/dev/null || give_up "the load of '$1' failed"
    flush "$server"
    record "$1: CPU µs" "$(awk -v ticks=$(($(cpu_ticks "$server") - before)) -v hz="$(getconf CLK_TCK)" -v n="$2" 'BEGIN {printf "%.1f", ticks / hz * 1e6 / n}')"
}

repeat() { cost "$1" "$2" redis_load "${port[$server]}" "$2" -c 8 -P 16 -r "${@:3}"; } # row requests range command...

expect_total() { [ "$(ask "$server" ft.search docs "$2" | sed -n 1p)" = "$1" ] || give_up "$server does not find $1 documents by $2"; } # total query

measure_json() {
    local text
    text="[$(seq -s , -f '{"id":%g,"name":"a name of some length","active":true,"tags":["one","two"],"price":12.5}' 34)]"
    start_empty
    repeat "JSON.SET of 3 KB" 25600 1000 json.set json:__rand_int__ '$' "$text"
    repeat "JSON.GET of 3 KB" 51200 1000 json.get json:__rand_int__
}

measure_writes() { # kind title
    start_empty
    cost "HSET of $2, without an index" $KEYS add "$1" 0 $KEYS
    start_empty
    create "$1"
    cost "HSET of $2, with an index" $KEYS add "$1" 0 $KEYS
}

measure_index() {
    local began load
    measure_writes small "two tags and two numbers"
    expect_total 10 '@owner:{u000000000007}'
    repeat "FT.SEARCH for a tag that 10 documents have" "$(is_kvnode "$server" && echo 20000 || echo 128)" $((KEYS / 10)) ft.search docs "$by_owner"
    is_kvnode "$server" || return 0
    start_empty
    add small 0 $((10 * KEYS))
    flush "$server"
    "$work/paced" "${port[$server]}" 200 "$PATIENCE_SECONDS" 1000 100 100 0 10 >"$work/line" &
    load=$! began=$EPOCHREALTIME
    create small
    record "FT.CREATE on existing keys: documents indexed a second" "$(awk -v s="$(seconds_since "$began")" -v n=$((10 * KEYS)) 'BEGIN {printf "%.0f", n / s}')"
    kill $load
    wait $load
    record "SET during that FT.CREATE: p50, p99 and worst latency, ms" "$(awk -F, '{printf "%.0f, %.0f, %.0f", $1, $2, $4}' "$work/line")"
}

measure_vectors() {
    local began row="FT.SEARCH for the 10 nearest of $VECTORS vectors"
    start_empty
    create vector
    "$work/documents" knn 0 "$QUERIES" >"$work/queries"
    add vector 0 "$VECTORS"
    flush "$server"
    hold_stores "$server"
    ask "$server" <"$work/queries" >/dev/null
    began=$EPOCHREALTIME
    ask "$server" <"$work/queries" | awk '/^doc:/ {print query, $0; next} {query++}' >"$work/found"
    record "$row: mean latency, ms" "$(awk -v s="$(seconds_since "$began")" -v n="$QUERIES" 'BEGIN {printf "%.0f", 1000 * s / n}')"
    record "$row: recall" "$("$work/documents" truth "$QUERIES" "$VECTORS" | awk 'NR == FNR {found[$0]; next} $0 in found {hits++} END {printf "%.3f", hits / FNR}' "$work/found" -)"
    release_stores
}

check_words "$all_parts" "$parts"
check_words "kvnode kvrocks" "$SERVERS"
need_release_program
program[kvnode]=$KVNODE
set_up documents paced holdcache
for part in $parts; do
    for server in $SERVERS; do
        if is_kvnode "$server" || has "json index" "$part"; then "measure_$part"; fi
        stop_server "$server"
    done
done
printf '| measure | KvNode | Kvrocks |\n| --- | --- | --- |\n'
awk -F '\t' '!seen[$1]++ {rows[++n] = $1} {cell[$1, $2] = $3}
    END {for (i = 1; i <= n; i++) printf "| %s | %s | %s |\n", rows[i], cell[rows[i], "kvnode"], cell[rows[i], "kvrocks"]}' "$results"
