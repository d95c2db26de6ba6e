#!/usr/bin/env bash
# Compression of JSON: live pages beside Redis's memory, and the speed of reads with it, without it and in Redis.
#
#   bench/compression.sh [space] [reads]   both tables, or one
#
#   KVNODE=... REDIS=...      the programs; Redis holds all values as strings
#   SIZES="2300 5000 30000"   about so many bytes of a value
#   MEGABYTES=16              of values in one row; the write buffer is a 16th of that
#   READS=60000               requests of one load for values of 2,000 bytes, and fewer for longer ones
#   REPS=3
set -euo pipefail
GATE_SECONDS=${GATE_SECONDS:-10}
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=0
DATA=$work
. bench/stores.sh

SERVERS="kvnode redis"
SIZES=${SIZES:-2300 5000 30000}
MEGABYTES=${MEGABYTES:-16}
READS=${READS:-60000}
parts=${*:-space reads}

# Writes of a shop's orders, in random order of keys. Churn writes each key twice, the second time under a new name.
orders() { # SET|JSON.SET bytes keys fresh|churn
    awk -v command="$1" -v bytes="$2" -v keys="$3" -v phase="$4" -f bench/orders.awk
}

start_empty() { # server
    stop_server "$1"
    rm -rf "$(directory "$1")"
    KVNODE_FLAGS="--write-buffer $(((MEGABYTES + 15) / 16))mb --compression $([ "$1" = plain ] && echo false || echo true)" start_server "$1"
}

send() { # server file
    redis-cli -p "${port[$1]}" --pipe <"$2" >"$work/pipe.log" || give_up "$1 refused a write"
    [ "$1" = redis ] || ask "$1" raftshrinklog >/dev/null
}

size_of() { # server
    if [ "$1" = redis ]; then info redis memory used_memory; else info "$1" all store_live_bytes; fi
}

measure_reads() { # servers label requests command...
    local server
    for _ in $(seq "$REPS"); do
        for server in $1; do measure "$server" "$2" redis_load "${port[$server]}" "$3" -c 10 -P 16 -r "$keys" "${@:4}"; done
    done
}

read_rows() { # servers command bytes
    local few=$((READS * 2000 / $3))
    if [ "$2" = SET ]; then
        measure_reads "$1" "GET of $3 B" $few GET order:__rand_int__
    else
        measure_reads "$1" "JSON.GET of the last member of $3 B" $few JSON.GET order:__rand_int__ .total
    fi
}

# A row of documents takes Redis's figures from the row of strings before it.
run_row() { # servers command bytes
    local server phase keys=$((MEGABYTES * 1000000 / $3))
    for server in $1; do
        start_empty "$server"
        size[$server,empty]=$(size_of "$server")
    done
    for phase in fresh churn; do
        orders "$2" "$3" $keys $phase >"$work/orders"
        for server in $1; do
            send "$server" "$work/orders"
            size[$server,$phase]=$((($(size_of "$server") - ${size[$server,empty]}) / keys))
        done
        if [ $phase = fresh ] && has "$parts" reads; then read_rows "$@"; fi
    done
    echo "$2 $3" "${size[plain,fresh]}" "${size[kvnode,fresh]}" "${size[kvnode,churn]}" "${size[redis,fresh]}" "${size[redis,churn]}" >>"$work/space"
    say "  $2 of $3 B done"
}

space_table() {
    printf '## Bytes of live pages for a key, and of memory in Redis\n\n'
    printf '| JSON | without compression | fresh | after churn | Redis | fresh / Redis | after churn / Redis |\n|---|---|---|---|---|---|---|\n'
    awk '{printf "| %s of %d B | %d | %d | %d | %d | %.2f | %.2f |\n", $1, $2, $3, $4, $5, $6, $4 / $6, $5 / $7} END {print ""}' "$work/space"
}

reads_table() {
    printf '## Reads from the store, -c 10 -P 16, median of %s (req/s, p99, server CPU seconds per million)\n\n' "$REPS"
    printf '| read | compressed | without compression | Redis |\n|---|---|---|---|\n'
    awk -F, "$awk_results"'
        END { for (l = 1; l <= count; l++)
            printf "| %s | %s | %s | %s |\n", labels[l], cell("kvnode" SUBSEP labels[l]), cell("plain" SUBSEP labels[l]), cell("redis" SUBSEP labels[l]) }' "$results"
}

check_words "space reads" "$parts"
require redis-benchmark redis-tools
# shellcheck disable=SC2119
set_up
c_tools
program["plain"]=${program[kvnode]}
declare -A size
for bytes in $SIZES; do
    run_row "kvnode plain redis" SET "$bytes"
    run_row "kvnode plain" JSON.SET "$bytes"
done
if has "$parts" space; then space_table; fi
if has "$parts" reads; then reads_table; fi
say "took $SECONDS s; $failures loads failed"
