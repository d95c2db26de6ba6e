#!/usr/bin/env bash
# The cost of a command on cached keys while other pages of the store are cold: bench/cold-neighbors.sh [command...]
#
# Two servers hold the same data, and take turns. One is locked in the page cache. The other has lost the pages of a database that nobody reads.
# The loads are the reads and the ZADDs of workloads.sh, and each command of reads.txt. A name, such as mget or ft.search, selects its loads.
#
#   SERVERS="kvnode cluster"   one node; the leader of three
#   KVNODE=...                 the program; without it, that of ./build.sh release
#   KEYS=1000000               strings, and members of the large sorted set
#   ROW_MS=300                 the leader's CPU time for one run of a load
#   REPS=3
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-1000000}
COLLECTIONS=$((KEYS / 10))
. bench/stores.sh
. bench/workloads.sh

SERVERS=${SERVERS:-kvnode cluster}
ROW_MS=${ROW_MS:-300}
wanted=$*
group[cold_cluster]="cold_cluster-1 cold_cluster-2 cold_cluster-3"
declare -A unread_bytes

# Prints a name, a pipeline, the number of keys and a command for each load.
loads() {
    awk '$5 ~ /^(GET|MGET|HGETALL|Z[A-Z]+)$/ { $2 = ""; print }' <<<"$rows$further_rows"
    grep '^[A-Z]' bench/reads.txt | tr '|' '\n' | awk '{ print $1 "_" $2, 16, 1, $0 }'
}

small_keys() {
    sed -n 's/^+//p' bench/reads.txt | tr '|' '\n' | awk '{
        for (n = 10; n <= (/#/ ? 79 : 10); n++) {
            printf "*%d\r\n", NF
            for (i = 1; i <= NF; i++) { word = $i; gsub(/#/, n, word); printf "$%d\r\n%s\r\n", length(word), word } } }'
}

store_of() { echo "$(directory "$1")/lmdb/data.mdb"; } # node

# The database that nobody reads comes first, so it takes the beginning of the file.
start_filled() { # server
    local node
    start_server "$1"
    VALUE_BYTES=900 records 1 $((KEYS / 7)) | ask "$leader" -n 1 --pipe >/dev/null
    flush "$1"
    for node in $(nodes "$1"); do unread_bytes[$node]=$(stat -c %s "$(store_of "$node")"); done
    load "$leader" 0 $((KEYS - 1))
    { collections; small_keys; } | ask "$leader" --pipe >/dev/null
    load_large_set
    flush "$1"
    redis_load "${port[$leader]}" 70000 -P 100 SCAN 0 >/dev/null # the table of cursors reaches its full size
}

evict_unread() { # server
    local node percent
    for node in $(nodes "$1"); do
        cat "$(store_of "$node")" >/dev/null
        dd if="$(store_of "$node")" of=/dev/null iflag=nocache,count_bytes bs=64M count="${unread_bytes[$node]}" status=none
        percent=$(fincore -nb -o RES,SIZE "$(store_of "$node")" | awk '{ printf "%d", 100 - 100 * $1 / $2 }')
        [ "$percent" -ge 10 ] || give_up "only $percent % of $node's store left the page cache; TMPDIR must be on a disk"
        say "$node: $percent % of the store are cold"
    done
    sleep 1 # a node looks at the page cache once a second
}

# Prints "requests a second,CPU µs of the leader".
run_load() { # server requests args...
    local line
    aim_at "$1"
    "$work/threadtime" "${pid[$leader]}" >"$work/before"
    line=$(redis_load "${port[$leader]}" "${@:2}") || give_up "the load ${*:3} failed"
    "$work/threadtime" "${pid[$leader]}" >"$work/after"
    echo "${line%%,*},$(spent "$2" | cut -d, -f1)"
}

compare() { # server name pipeline keys command...
    local twin line requests args=(-c 50 -P "$3" -r "$4" "${@:5}")
    for twin in "cold_$1" "$1"; do line=$(run_load "$twin" 3200 "${args[@]}"); done
    requests=$(awk -v us="${line#*,}" -v ms="$ROW_MS" 'BEGIN { print 800 * (1 + int(1000 * ms / us / 800)) }')
    for _ in $(seq "$REPS"); do
        for twin in "$1" "cold_$1"; do
            line=$(run_load "$twin" "$requests" "${args[@]}")
            echo "$twin,${2%%(*} -P $3,${line%,*},0,${line#*,}" >>"$results"
        done
    done
    say "  ${*:5:3} -P $3, CPU µs: $(tail -n 2 "$results" | cut -d, -f5 | xargs)"
}

check_words "kvnode cluster" "$SERVERS"
check_words "$(loads | awk '{ print tolower($4) }' | sort -u | xargs)" "$wanted"
require redis-benchmark redis-tools
require fincore util-linux-extra
need_release_program
for server in $SERVERS; do program[$server]=$KVNODE program[cold_$server]=$KVNODE; done
set_up holdcache threadtime
printf '| load | server | all cached, k/s | beside cold pages, k/s | all cached, CPU µs | beside cold pages, CPU µs | ratio of CPU |\n|---|---|---|---|---|---|---|\n'
for server in $SERVERS; do
    start_filled "$server"
    hold_stores "$server"
    start_filled "cold_$server"
    evict_unread "cold_$server"
    : >"$results"
    while read -ra words -u 4; do
        if [ -z "$wanted" ] || has "${wanted^^}" "${words[3]}"; then compare "$server" "${words[@]}"; fi
    done 4< <(loads)
    awk -F, -v server="$server" "$awk_results"'
        END { for (l = 1; l <= count; l++) {
            warm = server SUBSEP labels[l]; cold = "cold_" server SUBSEP labels[l]
            printf "| %s | %s | %.1f | %.1f | %.2f | %.2f | %.2f |\n", labels[l], server, median(rps, warm) / 1000, median(rps, cold) / 1000,
                median(cpu, warm), median(cpu, cold), median(cpu, cold) / median(cpu, warm) } }' "$results"
    stop_server "$server"
    stop_server "cold_$server"
    [ -z "${pid[cache]:-}" ] || stop cache TERM
done
