#!/usr/bin/env bash
# JSON and search on one node, beside Kvrocks where it has the command: bench/search.sh [part...]
#
#   json      processor time for JSON.SET and JSON.GET of 3 KB, beside SET and GET
#   index     processor time for a write with and without an index, and for a query; a backfill
#   vectors   KNN among 100,000 vectors and among VECTORS, with its recall
#   large     queries on DOCUMENTS, in memory and with memory for a fifth of the store
#   (none)    all parts
#
#   SERVERS="kvnode kvrocks"   only json and index use Kvrocks
#   KVNODE= KVROCKS=kvrocks    the programs; without KVNODE, that of ./build.sh release
#   VECTORS=1000000 CLUSTERS=1000 QUERIES=50 DOCUMENTS=5000000
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=50000
COLLECTIONS=0
. bench/stores.sh
. bench/workloads.sh

all_parts="json index vectors large"
parts=${*:-$all_parts}
SERVERS=${SERVERS:-kvnode kvrocks}
VECTORS=${VECTORS:-1000000}
QUERIES=${QUERIES:-50}
DOCUMENTS=${DOCUMENTS:-5000000}
declare -A schema=([small]="owner TAG color TAG price NUMERIC created NUMERIC" [text]="text TEXT"
    [vector]="v VECTOR HNSW 6 TYPE FLOAT32 DIM 768 DISTANCE_METRIC COSINE")
schema[article]="${schema[small]} ${schema[text]}"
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
    repeat "SET of 3 KB" 50000 5000 set text:__rand_int__ "$text"
    repeat "JSON.SET of 3 KB" 50000 5000 json.set json:__rand_int__ '$' "$text"
    repeat "GET of 3 KB" 200000 5000 get text:__rand_int__
    repeat "JSON.GET of 3 KB" 200000 5000 json.get json:__rand_int__
}

measure_writes() { # kind title
    start_empty
    cost "HSET of $2, without an index" $KEYS add "$1" 0 $KEYS
    start_empty
    create "$1"
    cost "HSET of $2, with an index" $KEYS add "$1" 0 $KEYS
}

# All documents have shoes, and only the ten of one owner have sandals. So both queries have the same results.
measure_ranking() {
    local owner='@owner:{u7}'
    start_empty
    create article
    awk 'BEGIN {for (i = 0; i < 40000; i++) printf "hset doc:%d owner u%d text shoes,%s,word%d\r\n", i, i % 4000, i % 4000 == 7 ? "sandals" : "boots", i}' |
        ask "$server" --pipe --pipe-timeout 0 >/dev/null
    flush "$server"
    expect_total 10 "$owner sandal"
    repeat "FT.SEARCH for one owner's 10 of 40000 documents, ranked by a rare word" 8192 1 ft.search docs "$owner sandal"
    repeat "FT.SEARCH for one owner's 10 of 40000 documents, ranked by a word that all have" 8192 1 ft.search docs "$owner shoe"
}

measure_index() {
    local began load
    measure_writes small "two tags and two numbers"
    expect_total 10 '@owner:{u000000000007}'
    repeat "FT.SEARCH for a tag that 10 documents have" "$(is_kvnode "$server" && echo 20000 || echo 128)" $((KEYS / 10)) ft.search docs "$by_owner"
    is_kvnode "$server" || return 0
    measure_writes text "100 distinct words"
    repeat "FT.SEARCH for a word that 1 % of the documents have" 2048 1 ft.search docs word1200
    measure_ranking
    measure_writes vector "768 floats"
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
    local total loaded=0 began
    start_empty
    create vector
    "$work/documents" knn 0 "$QUERIES" >"$work/queries"
    for total in 100000 "$VECTORS"; do
        add vector $loaded $((total - loaded))
        loaded=$total
        flush "$server"
        hold_stores
        ask "$server" <"$work/queries" >/dev/null
        began=$EPOCHREALTIME
        ask "$server" <"$work/queries" | awk '/^doc:/ {print query, $0; next} {query++}' >"$work/found"
        record "FT.SEARCH for the 10 nearest of $total vectors: mean latency, ms" "$(awk -v s="$(seconds_since "$began")" -v n="$QUERIES" 'BEGIN {printf "%.0f", 1000 * s / n}')"
        record "FT.SEARCH for the 10 nearest of $total vectors: recall" "$("$work/documents" truth "$QUERIES" "$total" | awk 'NR == FNR {found[$0]; next} $0 in found {hits++} END {printf "%.3f", hits / FNR}' "$work/found" -)"
        release_stores
    done
}

# Records the median and the p99 of one client.
latency() { # row requests command...
    record "$1: p50 and p99 latency, ms" "$(redis-benchmark -p "${port[$server]}" -n "$2" -c 1 -r $((DOCUMENTS / 10)) --csv "${@:3}" | awk -F '"' 'END {printf "%.2f, %.2f", $10, $14}')"
}

query_large() { # setting
    latency "$1, FT.SEARCH for a tag that 10 documents have" 5000 ft.search docs "$by_owner"
    latency "$1, FT.SEARCH for that tag and a wide range" 2000 ft.search docs "$by_owner @price:[0 5000]"
    latency "$1, FT.SEARCH for a word that 1 % have" 100 ft.search docs word48
    latency "$1, HINCRBY of an indexed number" 2000 -r "$DOCUMENTS" hincrby doc:__rand_int__ price 1
}

measure_large() {
    local began=$EPOCHREALTIME store_mb
    start_empty
    create article
    add article 0 "$DOCUMENTS"
    flush "$server"
    store_mb=$(du -m "$(directory "$server")/lmdb/data.mdb" | cut -f1)
    record "large store of $DOCUMENTS documents: seconds to load, and MiB on disk" "$(seconds_since "$began"), $store_mb"
    expect_total "$DOCUMENTS" '*'
    hold_stores
    repeat "large store, FT.SEARCH for a tag in pipelines" 50000 $((DOCUMENTS / 10)) ft.search docs "$by_owner"
    query_large "large store, all cached"
    release_stores
    stop "$server" KILL
    evict "$data"
    hold_memory $((store_mb / 5))
    began=$EPOCHREALTIME
    start_server "$server"
    expect_total 10 '@owner:{u000000000007}'
    record "large store, a fifth cached: seconds from a start to the first result" "$(seconds_since "$began")"
    redis_load "${port[$server]}" 15000 -c 16 -r $((DOCUMENTS / 10)) ft.search docs "$by_owner" >/dev/null
    query_large "large store, a fifth cached"
    stop holder TERM
}

check_words "$all_parts" "$parts"
check_words "kvnode kvrocks" "$SERVERS"
need_release_program
program[kvnode]=$KVNODE
set_up documents paced holdcache holdmem
for part in $parts; do
    for server in $SERVERS; do
        if is_kvnode "$server" || has "json index" "$part"; then "measure_$part"; fi
        stop_server "$server"
    done
done
printf '| measure | KvNode | Kvrocks |\n| --- | --- | --- |\n'
awk -F '\t' '!seen[$1]++ {rows[++n] = $1} {cell[$1, $2] = $3}
    END {for (i = 1; i <= n; i++) printf "| %s | %s | %s |\n", rows[i], cell[rows[i], "kvnode"], cell[rows[i], "kvrocks"]}' "$results"
