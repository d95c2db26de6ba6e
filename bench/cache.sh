#!/usr/bin/env bash
# A full cache on one node and on three, beside Redis: the cost of a SET, and the hit rate. The reads of a cluster go to its followers.
#
#   bench/cache.sh [cost] [hits]   both tables, or one
#   bench/cache.sh soak MINUTES    Zipf load with TTLs, and INFO once a second; a row for each minute
#
#   SERVERS="kvnode cluster redis"   soak: kvnode
#   VALUE_BYTES=300
#   LIMITS="10mb 200mb"    cost: the values of maxmemory
#   SETS=1000000           cost: new keys in each repetition, in pipelines of 100
#   REPS=3                 cost: repetitions; the table has their medians
#   LIMIT=10mb             hits, soak: maxmemory
#   KEYS=200000            hits, soak: the keys that the requests draw from, at Zipf 0.9
#   REQUESTS=2000000       hits: the second half counts
#   POLICIES="allkeys-lru allkeys-lfu"   cost and soak take the first one
set -euo pipefail
VALUE_BYTES=${VALUE_BYTES:-300}
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-200000}
DATA=$work # each row begins with an empty server
. bench/stores.sh

LIMITS=${LIMITS:-10mb 200mb}
SETS=${SETS:-1000000}
LIMIT=${LIMIT:-10mb}
REQUESTS=${REQUESTS:-2000000}
POLICIES=${POLICIES:-allkeys-lru allkeys-lfu}
unreached_limit=1000gb

# Sets "leader" and "read_ports".
start_cache() { # server limit policy
    local node
    start_server "$1"
    ask "$leader" config set maxmemory "$2" maxmemory-policy "$3" >/dev/null
    read_ports=()
    for node in $(nodes "$1"); do
        [ "$1" = cluster ] && [ "$node" = "$leader" ] || read_ports+=("${port[$node]}")
    done
}

remove_cache() { # server
    stop_server "$1"
    rm -rf "${data:?}"/*
}

cacheload() { "$work/cacheload" "$1" "${port[$leader]}" "$VALUE_BYTES" "${@:2}"; } # mode argument...

median() { cut -d' ' -f"$1" "$results" | sort -g | awk '{a[NR] = $1} END {print (a[int((NR + 1) / 2)] + a[int(NR / 2) + 1]) / 2}'; } # column

# Sets cpu_ns, rate, tail_ms and refused. Each repetition has a new server, so a cache below its limit does not grow with them.
measure_sets() { # server limit
    local written before line
    : >"$results"
    for _ in $(seq "$REPS"); do
        start_cache "$1" "$2" "${POLICIES%% *}"
        written=0
        while [ $written -lt $((SETS / 4)) ] || { [ "$2" != $unreached_limit ] && info_is "$leader" stats evicted_keys 0; }; do
            line=$(cacheload set $written $((SETS / 4)))
            [ "${line##* }" = 0 ] || break
            written=$((written + SETS / 4))
        done
        before=$(cpu_ticks "$1")
        line=$(cacheload set $((written + SETS / 4)) "$SETS")
        echo "$line $((($(cpu_ticks "$1") - before) * 1000000000 / $(getconf CLK_TCK) / SETS))" >>"$results"
        remove_cache "$1"
    done
    rate=$(median 1) tail_ms=$(median 2) cpu_ns=$(median 4) refused=$(awk '{n += $3} END {print n}' "$results")
}

cost() {
    local server limit empty_ns empty_ms
    echo "| server | cache | SETs a second | CPU µs for a SET | against empty | p99.9 ms | against empty | refused |"
    echo "|---|---|---|---|---|---|---|---|"
    for server in $SERVERS; do
        for limit in $unreached_limit $LIMITS; do
            measure_sets "$server" "$limit"
            [ "$limit" != $unreached_limit ] || empty_ns=$cpu_ns empty_ms=$tail_ms
            awk -v name="$server | $([ "$limit" = $unreached_limit ] && echo empty || echo "full at $limit")" "BEGIN {
                printf \"| %s | %d | %.2f | %.2f | %.2f | %.2f | %d |\n\", name, $rate, $cpu_ns / 1000, $cpu_ns / $empty_ns, $tail_ms, $tail_ms / $empty_ms, $refused }"
        done
    done
    echo
}

hits() {
    local server policy
    echo "| server | policy | keys in $LIMIT | hits % | exact LRU % | points above it | refused |"
    echo "|---|---|---|---|---|---|---|"
    for policy in $POLICIES; do
        for server in $SERVERS; do
            start_cache "$server" "$LIMIT" "$policy"
            cacheload zipf "$KEYS" "$REQUESTS" "${read_ports[@]}" |
                awk -v name="$server | $policy" '{printf "| %s | %d | %.2f | %.2f | %+.2f | %d |\n", name, $3, $1, $2, $1 - $2, $4}'
            remove_cache "$server"
        done
    done
    echo
}

# Prints the least and the greatest used_memory of a minute, in MiB.
poll_info() { # server
    local end=$((SECONDS + 60)) node
    while [ $SECONDS -lt $end ]; do
        for node in $(nodes "$1"); do
            if [ "$node" = "$leader" ]; then info "$node" all used_memory; else ask "$node" info all >/dev/null; fi
        done
        sleep 1
    done | sort -n | awk 'NR == 1 {least = $1} END {printf "%.2f to %.2f", least / 1048576, $1 / 1048576}'
}

soak() { # minutes
    local server minute used requests hits refused own mapped dir
    echo "| server | minute | requests | hits % | refused | used_memory MiB, of $LIMIT | data.mdb MiB | directory MiB | RSS MiB | and mapped |"
    echo "|---|---|---|---|---|---|---|---|---|---|"
    for server in $SERVERS; do
        start_cache "$server" "$LIMIT" "${POLICIES%% *}"
        dir=$(directory "$leader")
        for minute in $(seq "$1"); do
            cacheload soak "$KEYS" 60 "${read_ports[@]}" >"$work/minute" &
            used=$(poll_info "$server")
            wait $!
            read -r requests hits refused <"$work/minute"
            read -r own mapped < <(memory "${pid[$leader]}")
            echo "| $server | $minute | $requests | $hits | $refused | $used |" \
                "$(find "$dir" -name data.mdb -printf '%s\n' 2>/dev/null | awk '{n += $1} END {printf "%.1f", n / 1048576}') |" \
                "$(du -sm "$dir" 2>/dev/null | cut -f1) | $own | $mapped |"
        done
        remove_cache "$server"
    done
}

if [ "${1:-}" = soak ]; then
    [[ ${2:-} =~ ^[1-9][0-9]*$ ]] || { say "bench: soak needs a number of minutes"; exit 64; }
    SERVERS=${SERVERS:-kvnode}
    parts=("soak $2")
else
    [ $# -gt 0 ] || set -- cost hits
    check_words "cost hits" "$*"
    SERVERS=${SERVERS:-kvnode cluster redis}
    parts=("$@")
fi
check_words "kvnode cluster redis valkey" "$SERVERS"
set_up cacheload
for part in "${parts[@]}"; do $part; done
