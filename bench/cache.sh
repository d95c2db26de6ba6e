#!/usr/bin/env bash
# The growth of a full cache's files and memory, with a row for each minute: bench/cache.sh soak MINUTES
#
# The load reads at Zipf 0.9, sets each missing key with a TTL, and sends INFO once a second. The reads of a cluster go to its followers.
#
#   SERVERS=kvnode         also cluster, redis and valkey
#   LIMIT=10mb POLICY=allkeys-lru   maxmemory and its policy
#   KEYS=200000 VALUE_BYTES=300
set -euo pipefail
VALUE_BYTES=${VALUE_BYTES:-300}
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-200000}
DATA=$work # each row begins with an empty server
. bench/stores.sh

SERVERS=${SERVERS:-kvnode}
LIMIT=${LIMIT:-10mb}
POLICY=${POLICY:-allkeys-lru}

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
        start_cache "$server" "$LIMIT" "$POLICY"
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

[[ $* =~ ^soak\ [1-9][0-9]*$ ]] || { say "bench: the arguments are soak and a number of minutes"; exit 64; }
check_words "kvnode cluster redis valkey" "$SERVERS"
set_up cacheload
soak "$2"
