#!/usr/bin/env bash
# What namespaces cost, as ratios within one run: bench/namespaces.sh
#
#   SETS=1000000   the SETs of one measurement of CPU time
#   JOBS=5000      the jobs of one measurement of latency
set -euo pipefail
VALUE_BYTES=${VALUE_BYTES:-300}
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=100000
DATA=$work # each row begins with an empty server
. bench/stores.sh

SERVERS="kvnode valkey"
SETS=${SETS:-1000000}
JOBS=${JOBS:-5000}
limit_bytes=$((10 << 20))

begin() { # server [setting value...]
    start_server "$1"
    [ $# = 1 ] || ask "$1" config set "${@:2}" >/dev/null
    is_kvnode "$1" || return 0
    await "the first count" has_counted
}

has_counted() { ! ask kvnode info namespaces | grep -q counting=1; }

end() { # server
    stop_server "$1"
    rm -rf "${data:?}"/*
}

# New keys under cache:, in pipelines of 100.
set_new_keys() { # server
    "$work/cacheload" set "${port[$1]}" "$VALUE_BYTES" 0 "$SETS" | awk -v sets="$SETS" '$3 == 0 {print $1 "," $2 "," sets} END {exit $3 != 0}'
}

measure_sets() { # label server [setting value...]
    begin "${@:2}"
    measure "$2" "$1" set_new_keys "$2"
    end "$2"
}

# Prints the cache's bytes ten times a second, until it is stopped.
poll_size() {
    while :; do
        info kvnode namespaces namespace_cache | sed 's/.*,bytes=\([0-9]*\),.*/\1/'
        sleep 0.1
    done
}

# The cache takes 20,000 SETs a second of keys under key:, and one client pushes and pops beside it.
measure_queue() { # label limit
    local writer
    begin kvnode namespace-cache "key:* maxmemory=$2 policy=allkeys-lru" namespace-jobs "jobs:* maxmemory=100mb"
    load kvnode 0 $((KEYS - 1))
    "$work/paced" "${port[kvnode]}" 20000 3600 10000000 "$VALUE_BYTES" 100 >/dev/null &
    writer=$!
    poll_size >>"$work/sizes-$1" &
    pid[poll]=$!
    measure kvnode "$1" redis_load "${port[kvnode]}" "$JOBS" -c 1 \
        eval "redis.call('LPUSH', KEYS[1], 'job') return redis.call('RPOP', KEYS[1])" 1 jobs:wait
    stop poll TERM
    kill "$writer"
    wait "$writer" || true
    end kvnode
}

set_up cacheload paced
c_tools
many=()
for i in $(seq 64); do many+=("namespace-app$i" "cache$i:* maxmemory=100mb"); done
for _ in $(seq "$REPS"); do
    measure_sets plain kvnode
    measure_sets beside kvnode "${many[@]}"
    measure_sets full kvnode namespace-cache "cache:* maxmemory=$limit_bytes policy=allkeys-lru"
    measure_sets full valkey maxmemory "$limit_bytes" maxmemory-policy allkeys-lru
    measure_queue roomy 10gb
    measure_queue crowded "$limit_bytes"
done

awk -F, -v most="$(sort -n "$work/sizes-crowded" | tail -1)" -v limit="$limit_bytes" "$awk_results"'
    function row(name, one, other, unit) { printf "| %s | %.2f %s | %.2f %s | %.2f |\n", name, one, unit, other, unit, one / other }
    END {
        print "| | measured | compared with | ratio |\n|---|---|---|---|"
        row("CPU time of a SET outside all limits, beside 64 namespaces and without any", median(cpu, "kvnode" SUBSEP "beside"), median(cpu, "kvnode" SUBSEP "plain"), "µs")
        row("CPU time of a SET into a full namespace, and into a full Valkey", median(cpu, "kvnode" SUBSEP "full"), median(cpu, "valkey" SUBSEP "full"), "µs")
        row("p99 of a queue beside a full cache, and beside one with room", median(p99, "kvnode" SUBSEP "crowded"), median(p99, "kvnode" SUBSEP "roomy"), "ms")
        row("the greatest size of that cache, and its limit", most / 1048576, limit / 1048576, "MiB")
    }' "$results"
