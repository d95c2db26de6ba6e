#!/usr/bin/env bash
# Latency at a fixed rate with the data in memory, beside Redis and Valkey that sync each write: bench/latency.sh [part...]
#
#   steady            the load alone, over several flushes
#   scrub snapshot join compact   the load for as long as a pass of the scrub, RAFTSNAPSHOT, the join of an empty node or RAFT COMPACT takes
#   fill              only loads the keys
#   (none)            all parts
#
#   SERVERS="redis valkey kvnode replicated cluster"   also baseline, one node of a second KvNode program
#                     cluster is three nodes, and replicated is Valkey with two replicas and WAITAOF, each on one disk
#   KVNODE= BASELINE= REDIS=redis-server VALKEY=valkey-server   the programs; without KVNODE the script builds it
#   KVNODE_FLAGS="--write-buffer 32mb"   flags for each node; this buffer fills in a few seconds
#   DATA=             directory in which the loaded keys stay for the next run
#   TIMELINES=        directory that gets p99 and the worst latency of each 250 ms, a file for each row
#   PLOT=artifacts/latency.svg   the plot of kvnode beside valkey
#   KEYS=1000000 VALUE_BYTES=1000 CLIENTS=200 RATE=10000 WRITE_PERCENT=50
#   RUNS=1            visits of each server, in a rotating order: a disk that stalls by itself decides a single run
#   QUIET_SECONDS=10  each row waits until the disk has been quiet for so long; 0 does not wait
#   WARM_SECONDS=2 STEADY_SECONDS=60
#   FLUSHES=2         a steady row goes on, and RAFTSNAPSHOT is repeated, until so many flushes have ended
#   PATIENCE_SECONDS=900   longest wait for a start or a job
set -euo pipefail
VALUE_BYTES=${VALUE_BYTES:-1000}
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

all_parts="steady scrub snapshot join compact"
parts=${*:-$all_parts}
SERVERS=${SERVERS:-redis valkey kvnode replicated cluster}
TIMELINES=${TIMELINES:-$work}
PLOT=${PLOT:-artifacts/latency.svg}
KEYS=${KEYS:-1000000}
CLIENTS=${CLIENTS:-200}
RATE=${RATE:-10000}
WRITE_PERCENT=${WRITE_PERCENT:-50}
KVNODE_FLAGS=${KVNODE_FLAGS---write-buffer 32mb}
RUNS=${RUNS:-1}
WARM_SECONDS=${WARM_SECONDS:-2}
STEADY_SECONDS=${STEADY_SECONDS:-60}
FLUSHES=${FLUSHES:-$((WRITE_PERCENT ? 2 : 0))}
. bench/stores.sh

# The pass that follows a start would run through the other rows.
export KVNODE_SCRUB_INTERVAL=0

declare -A title=([redis]=Redis [valkey]=Valkey [kvnode]=KvNode [cluster]="KvNode, three nodes" [baseline]="KvNode, baseline"
    [replicated]="Valkey, two replicas" [steady]="" [scrub]=", during a scrub" [snapshot]=", during RAFTSNAPSHOT" [join]=", during a join" [compact]=", during RAFT COMPACT")

# Every run begins alike: nothing is dirty, and the stores are locked in the page cache.
start_cached() {
    local node
    sync -f "$data"
    for node in $(nodes "$server"); do evict "$(directory "$node")"; done
    hold_stores "$server"
    start_server "$server"
}

paced() { # seconds [timeline]
    WAITAOF=$(waitaof_for "$server") exec "$work/paced" "${port[$leader]}" "$RATE" "$1" "$KEYS" "$VALUE_BYTES" "$WRITE_PERCENT" 0 "$CLIENTS" "${@:2}"
}

compact() {
    [ "$(ask "$leader" raft compact)" = OK ] || give_up "RAFT COMPACT was refused"
    await "the end of the compaction" info_is "$leader" persistence store_compact_in_progress 0
    info_is "$leader" persistence store_compact_last_status ok || give_up "RAFT COMPACT failed"
}

scrub() {
    [ "$(ask "$leader" raft scrub)" = OK ] || give_up "RAFT SCRUB was refused"
    await "a clean pass of the scrub" info_is "$leader" persistence scrub_last_pass_status ok
}

has_flushed() { [ $(($(flushes) - flushed)) -ge "$FLUSHES" ]; }

await_flushes() {
    sleep $((STEADY_SECONDS > 2 ? STEADY_SECONDS - 2 : 0))
    await "$FLUSHES flushes" has_flushed
}

take_snapshots() {
    take_snapshot
    has_flushed
}

# A job gets a second of load before and after it.
row() { # part [job...]
    local timeline=$TIMELINES/$server-$1.csv flushed='' p50 p99 p999 worst requests failed slow
    await_quiet_disk
    (paced "$WARM_SECONDS") >/dev/null
    ! is_kvnode "$server" || flushed=$(flushes)
    if [ $# = 1 ]; then
        (paced "$STEADY_SECONDS" "$timeline") >"$work/line"
    else
        paced "$PATIENCE_SECONDS" "$timeline" >"$work/line" &
        local load=$!
        sleep 1
        "${@:2}"
        sleep 1
        kill $load
        wait $load
    fi
    [ -z "$flushed" ] || flushed=$(($(flushes) - flushed))
    IFS=, read -r p50 p99 p999 worst requests failed slow <"$work/line"
    echo "| ${title[$server]}${title[$1]} | $((requests / RATE)) | $flushed | $failed | $slow | $p50 | $p99 | $p999 | $worst |" | tee -a "$work/rows"

    # The node has timed each request in stages, so it can say what the slowest one waited for.
    if is_kvnode "$server" && [ "${worst%.*}" -ge 50 ]; then ask "$leader" latency doctor >&2; fi
}

# The rows of all runs together.
summary() {
    printf '\n| %s keys, %s runs | requests above 20 ms, of a million | median p50 ms | median p99.9 ms | p99.9 of each run | worst ms | flushes |\n' "$KEYS" "$RUNS"
    echo "| --- | --- | --- | --- | --- | --- | --- |"
    awk -F ' *[|] *' -v rate="$RATE" '
        { if (!n[$2]++) names[++count] = $2; seconds[$2] += $3; slow[$2] += $6; p50[$2, n[$2]] = $7; tail[$2, n[$2]] = $9
          each[$2] = each[$2] (n[$2] > 1 ? ", " : "") sprintf("%.0f", $9); if ($10 > worst[$2]) worst[$2] = $10; if ($4 != "") flushes[$2] += $4 }
        END { for (i = 1; i <= count; i++) { name = names[i]
            printf "| %s | %.0f | %.1f | %.0f | %s | %.0f | %s |\n", name, slow[name] * 1e6 / rate / seconds[name], median(p50, name), median(tail, name),
                each[name], worst[name], flushes[name] } }'"$awk_median" "$work/rows"
}

run_jobs() {
    if has "$parts" steady; then row steady await_flushes; fi
    if has "$parts" scrub && [ -n "$(info "$leader" persistence scrub_passes)" ]; then row scrub scrub; fi
    if has "$parts" snapshot; then
        row snapshot await "$FLUSHES flushes" take_snapshots
        remove_snapshots
    fi
    if has "$parts" join; then
        row join join_nodes "$server" 1
        remove_joiners "$server" 1
    fi
    [ -z "${pid[cache]:-}" ] || stop cache TERM # a compaction cannot free a file that another process maps
    has "$parts" compact || return 0
    if [ -n "$(info "$leader" persistence store_compact_in_progress)" ]; then row compact compact; else say "$server has no RAFT COMPACT"; fi
}

plot() {
    local name lines=()
    for name in kvnode valkey; do
        if has "$SERVERS" $name; then lines+=("name=${title[$name]}" "$TIMELINES/$name-steady.csv"); fi
    done
    [ ${#lines[@]} != 0 ] || return 0
    mkdir -p "$(dirname "$PLOT")"
    awk -f bench/plot.awk "${lines[@]}" >"$PLOT"
    say "plot: $PLOT"
}

check_words "$all_parts fill" "$parts"
check_words "redis valkey kvnode replicated cluster baseline" "$SERVERS"
set_up keyload paced holdcache quiet
for server in $SERVERS; do fill "$server"; done
[ "$parts" != fill ] || exit 0
mkdir -p "$TIMELINES"
echo "| $KEYS keys of $VALUE_BYTES bytes, $RATE requests a second, $WRITE_PERCENT % writes | seconds | flushes | failed requests | above 20 ms" \
    "| p50 ms | p99 ms | p99.9 ms | worst ms |"
echo "| --- | --- | --- | --- | --- | --- | --- | --- | --- |"
for run in $(seq 0 $((RUNS - 1))); do
    for server in $(rotated "$run" "$SERVERS"); do
        is_kvnode $server || has "$parts" steady || continue
        start_cached
        if is_kvnode $server; then run_jobs; else row steady; fi
        stop_server $server
    done
done
[ "$RUNS" = 1 ] || summary
if has "$parts" steady; then plot; fi
