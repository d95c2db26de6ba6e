#!/usr/bin/env bash
# What a node costs beside its clients' requests: bench/waits.sh [part...]
#
#   idle      wake-ups a second of an idle node, and of the members of an idle cluster: the voluntary context switches of all threads
#   info      CPU time of the first INFO after many writes
#   restart   the bytes that a start after kill -9 reads, with none of its files in the page cache
#   join      the bytes that a joining member writes for keys with distinct TTLs
#   (none)    all parts
#
#   KVNODE= BASELINE=   the programs; without KVNODE the script builds it
#   IDLE_SECONDS=10 WRITES=400000 JOIN_KEYS="60000 600000 3000000"
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

all_parts="idle info restart join"
parts=${*:-$all_parts}
SERVERS="kvnode ${BASELINE:+baseline}"
IDLE_SECONDS=${IDLE_SECONDS:-10}
WRITES=${WRITES:-400000}
JOIN_KEYS=${JOIN_KEYS:-60000 600000 3000000}
KEYS=0 DATA=$work
# shellcheck source=bench/stores.sh
. bench/stores.sh

# No flush comes by size, and the pass of the scrub that follows a start would count too.
KVNODE_FLAGS="--write-buffer 1gb --scrub-interval 0"
labels=()
declare -A cells

add_cell() { # label format expression
    [ -n "${cells[$1]:-}" ] || labels+=("$1")
    cells[$1]+=" $(awk "BEGIN {printf \"$2\", $3}") |"
}

start() { # node [member to join]
    port[$1]=${port[$1]:-$(free_port)}
    start_kvnode "$server" "$@"
    await "the start of $1" ping_ok "${port[$1]}"
}

remove_nodes() {
    local node
    for node in "${!pid[@]}"; do stop "$node" KILL; done
    rm -rf "${data:?}"/*
}

# A thread may end between the listing and the read.
of_threads() { cat /proc/"${pid[$1]}"/task/*/"$2" 2>/dev/null || true; } # node file

cpu_ns() { of_threads "$1" schedstat | awk '{sum += $1} END {printf "%.0f", sum}'; } # node

switches() { of_threads "$1" status | awk '$1 == "Pid:" {thread = $2} /^voluntary/ {print thread, $2}'; } # node

io_bytes() { awk -v field="$2:" '$1 == field {print $2}' "/proc/${pid[$1]}/io"; } # node field

count_wake_ups() { # label node
    switches "$2" >"$work/before"
    sleep "$IDLE_SECONDS"
    add_cell "$1" %.0f "$(switches "$2" | awk 'NR == FNR {before[$1] = $2; next} {sum += $2 - before[$1]} END {print sum}' "$work/before" -) / $IDLE_SECONDS"
}

part_idle() {
    start first
    # The node looks at its memory more often for a while after that has grown.
    sleep 3
    count_wake_ups "wake-ups a second of an idle node" first
    start second first
    start third first
    await "the cluster of three" has_voters first 3
    sleep 3
    group[$server]="first second third"
    find_roles "$server"
    unset "group[$server]"
    count_wake_ups "the same of a leader of three" "$leader"
    count_wake_ups "the same of a follower" "$follower"
}

write_at_random() { redis-benchmark -p "${port[first]}" -t set -n "$WRITES" -r 1000000 -d "$1" -P 100 -q >/dev/null; } # value-bytes

part_info() {
    local section began
    start first
    "$work/keyload" "${port[first]}" fill 1000000 100 >/dev/null
    ask first raftshrinklog >/dev/null
    write_at_random 100
    for section in '' keyspace; do
        began=$(cpu_ns first)
        ask first info ${section:+"$section"} >/dev/null
        add_cell "CPU ms of \`INFO${section:+ $section}\` after $WRITES SETs on a million keys" %.1f "($(cpu_ns first) - $began) / 1e6"
    done
}

part_restart() {
    local log_bytes
    start first
    "$work/keyload" "${port[first]}" fill 300000 1000 >/dev/null
    ask first raftshrinklog >/dev/null
    write_at_random 1500
    stop first KILL
    log_bytes=$(find "$(directory first)/wal" -name '*.wal' -printf '%s\n' | awk '{sum += $1} END {printf "%.0f", sum}')
    evict "$(directory first)"
    start first
    add_cell "MiB of the log's segments after \`kill -9\`" %.0f "$log_bytes / 2^20"
    add_cell "MiB that the start reads by system calls" %.0f "$(io_bytes first rchar) / 2^20"
    add_cell "MiB that it reads from the disk, with the store's pages" %.0f "$(io_bytes first read_bytes) / 2^20"
}

part_join() {
    for KEYS in $JOIN_KEYS; do
        start first
        "$work/keyload" "${port[first]}" fill "$KEYS" 100 setex >/dev/null
        ask first raftshrinklog >/dev/null
        start second first
        await "the keys at the new member" has_all_keys second
        add_cell "bytes that a joining member writes / its live pages, $KEYS keys with TTLs" %.2f \
            "$(io_bytes second wchar) / $(info second persistence store_live_bytes)"
        remove_nodes
    done
}

check_words "$all_parts" "$parts"
require redis-benchmark redis-tools
set_up keyload
for part in $parts; do
    for server in $SERVERS; do
        "part_$part"
        remove_nodes
    done
done

echo "| cost | kvnode |${BASELINE:+ baseline |}"
echo "| --- | --- |${BASELINE:+ --- |}"
for label in "${labels[@]}"; do echo "| $label |${cells[$label]}"; done
