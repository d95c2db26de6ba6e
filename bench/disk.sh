#!/usr/bin/env bash
# Sustained writes on a model of a cloud volume, beside Valkey and Kvrocks that sync each write: bench/disk.sh [row...]
#
#   full              SET, a million keys of 1 KB, with --memory 16gb; never scaled, so it takes five minutes
#   1m-1kb            the same, scaled
#   128mb             the same with a write buffer of 128 MiB
#   10m-100b 10m-1kb  SET, ten million keys
#   10m-128mb         10m-1kb with a write buffer of 128 MiB
#   setex zadd hset   other writes
#   three             1m-1kb on three nodes, each on its own disk
#   restart restart-1gb   the first reply after kill -9 under overload, with a write buffer of 128 MiB and of 1 GiB
#   log-1.4 log-2.5   the same after a log of so many buffers of 1 GiB, scaled; SCALE must be at least 3
#   empty             the size of an empty server
#   (none)            all rows
#
#   SERVERS="kvnode valkey kvrocks"   also baseline, a second KvNode program
#   KVNODE= BASELINE= VALKEY=valkey-server KVROCKS=kvrocks   the programs; without KVNODE the script builds it
#   KVNODE_FLAGS= BASELINE_FLAGS=     more flags for each node
#   SCALE=            divides the keys and all servers' buffers; without it each row has its own
#   SLOWER=1          for a busy machine: slows the disk by this whole number, multiplies the rates by it, and divides the times
#   FLUSHES=5 ROW_SECONDS=12   a row has at least so many whole flushes, and takes at least so long
#   WARM_FLUSHES=40   the warm-up ends when the store's file has not grown for two flushes, or after so many
#   IOPS=3000 MIB_A_SECOND=125 LATENCY_MS=1 GIB=32   the disk, as for slow-disk.sh
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

rate_rows="full 1m-1kb 128mb 10m-100b 10m-1kb 10m-128mb setex zadd hset three"
restart_rows="restart restart-1gb log-1.4 log-2.5"
rows=${*:-$rate_rows $restart_rows empty}
SERVERS=${SERVERS:-kvnode ${BASELINE:+baseline} valkey kvrocks}
SLOWER=${SLOWER:-1}
FLUSHES=${FLUSHES:-5}
ROW_SECONDS=${ROW_SECONDS:-12}
WARM_FLUSHES=${WARM_FLUSHES:-40}
KEYS=0 DATA=$work
# shellcheck source=bench/stores.sh
. bench/stores.sh

declare -A counters # by node: the file with its device's counters
declare -A flags=([kvnode]=${KVNODE_FLAGS:-} [baseline]=${BASELINE_FLAGS:-})
declare -A title=([kvnode]=KvNode [baseline]="KvNode, baseline" [valkey]=Valkey [kvrocks]=Kvrocks)
# The write, keys, bytes of a value, MiB of the write buffer, the scale, and the label.
declare -A plan=(
    [full]="set 1000000 1000 1024 1 SET, 1M x 1 KB, 16 GB of memory"
    [1m-1kb]="set 1000000 1000 1024 16 SET, 1M x 1 KB, buffer of 1 GiB"
    [128mb]="set 1000000 1000 128 8 SET, 1M x 1 KB, buffer of 128 MiB"
    [10m-100b]="set 10000000 100 1024 32 SET, 10M x 100 B, buffer of 1 GiB"
    [10m-1kb]="set 10000000 1000 1024 48 SET, 10M x 1 KB, buffer of 1 GiB"
    [10m-128mb]="set 10000000 1000 128 32 SET, 10M x 1 KB, buffer of 128 MiB"
    [setex]="setex 1000000 300 128 16 SET EX, 1M x 300 B, buffer of 128 MiB"
    [zadd]="zadd 10000000 0 128 32 ZADD, 10M members, buffer of 128 MiB"
    [hset]="hset 1000000 300 128 16 HSET, 1M x 300 B, buffer of 128 MiB"
    [three]="set 1000000 1000 1024 16 SET, 1M x 1 KB, buffer of 1 GiB, three nodes"
    [restart]="set 1000000 1000 128 1 1M x 1 KB, buffer of 128 MiB"
    [restart-1gb]="set 1000000 1000 1024 1 1M x 1 KB, buffer of 1 GiB"
    [log-1.4]="set 1000000 1000 1024 8 1M x 1 KB, a log of 1.4 buffers of 1 GiB"
    [log-2.5]="set 1000000 1000 1024 8 1M x 1 KB, a log of 2.5 buffers of 1 GiB"
    [empty]="set 0 0 128 1 empty")

calculate() { awk "BEGIN {printf \"$1\", $2}"; } # format expressions

# The disks

with_limits() { exec "$@" <>"$work/$node.limits"; } # command...

add_disks() {
    local node
    for node in $(nodes "$server"); do
        mkfifo "$work/$node.limits"
        : >"$work/disk-$node.log"
        launcher[disk-$node]=with_limits
        launch "disk-$node" env IOPS=0 MIB_A_SECOND=0 LATENCY_MS=0 BURST_MS=$((50 * SLOWER)) GIB="${GIB:-32}" bench/slow-disk.sh "$(directory "$node")"
        await "the disk of $node" grep -q '^/sys/' "$work/disk-$node.log"
        counters[$node]=$(grep '^/sys/' "$work/disk-$node.log")
    done
}

set_limits() { # line
    local node
    for node in "${!counters[@]}"; do echo "$1" 1<>"$work/$node.limits"; done
}

lift_limits() { set_limits "0 0 0"; }

limit_disks() { set_limits "$(calculate '%f %f %f' "${IOPS:-3000} / $SLOWER, ${MIB_A_SECOND:-125} / $SLOWER, ${LATENCY_MS:-1} * $SLOWER")"; }

# Prints the requests and the bytes of the leader's device, reads and writes together.
device_counts() { awk '{printf "%.0f %.0f\n", $1 + $5, ($3 + $7) * 512}' "${counters[$leader]}"; }

# Valkey rewrites its file in a child process.
kill_server() {
    local node
    [ -z "${pid[load]:-}" ] || stop load KILL || true
    [ -z "${pid[cache]:-}" ] || stop cache TERM || true
    for node in "${!counters[@]}"; do
        [ -n "${pid[$node]:-}" ] || continue
        pkill -KILL -P "${pid[$node]}" || true
        stop "$node" KILL || true
    done
}

remove_disks() {
    local node
    lift_limits
    kill_server
    for node in "${!counters[@]}"; do
        stop "disk-$node" TERM || true
        rm -f "$work/$node.limits" "$(directory "$node").port"
    done
    counters=()
}

# The servers and their load

scaled() { echo $(($1 > scale ? $1 / scale : 1)); } # number

# Sets the variables of a row.
configure() { # row name
    local buffer_mib
    read -r write KEYS VALUE_BYTES buffer_mib scale label <<<"${plan[$1]}"
    server=$2
    KVNODE_FLAGS="--memory 16gb ${flags[$2]:-}"
    if ! has "full empty" "$1"; then
        scale=${SCALE:-$scale}
        buffer_bytes=$(scaled $((buffer_mib << 20)))
        # A start reads the newest segments as a whole, and prepares another one.
        [[ $1 != log-* ]] || KVNODE_FLAGS+=" --wal-segment-size $(scaled 64)mb"
        KVNODE_FLAGS+=" --write-buffer $buffer_bytes"
    fi
    if [ "$1" = three ]; then
        server=cluster
        program[cluster]=${program[$2]}
    fi
    KEYS=$((KEYS / scale))
    rewrite_flags=(--auto-aof-rewrite-percentage 100 --auto-aof-rewrite-min-size "$(scaled $((64 << 20)))")
    kvrocks_settings=("rocksdb.compression lz4" "rocksdb.write_buffer_size $(scaled 64)" "rocksdb.target_file_size_base $(scaled 128)"
        "rocksdb.max_bytes_for_level_base $(scaled $((256 << 20)))")
}

# Starts the server on new disks without limits, and loads the keys.
prepare() {
    local node
    add_disks
    kvrocks_sync=no start_server "$server"
    "$work/keyload" "${port[$leader]}" fill "$KEYS" "$VALUE_BYTES" "$write" >/dev/null
    if [ "$server" = kvrocks ]; then
        stop_server kvrocks
        start_server kvrocks
    fi
    for node in $(nodes "$server"); do
        if is_kvnode "$server"; then ask "$node" raftshrinklog >/dev/null; fi
        sync -f "$(directory "$node")"
    done
}

start_load() {
    "$work/keyload" "${port[$leader]}" "$write" "$KEYS" 86400 50 "$VALUE_BYTES" >"$work/line" &
    pid[load]=$!
}

# Returns at the end of the leader's next flush. One client asks all the time: a process for each question would cost too much CPU.
await_flush() {
    local line before=''
    while read -r line && kill -0 "${pid[load]}"; do
        [ "${before:=$line}" = "$line" ] || return 0
    done < <(timeout "$PATIENCE_SECONDS" redis-cli -p "${port[$leader]}" -r -1 -i 0.04 info persistence 2>&1 | grep --line-buffered ^store_flushes: 2>&1)
    give_up "the load or the node ended, or no flush did within $PATIENCE_SECONDS s"
}

# Fails if the store's file has grown by more than 1 % beyond file_bytes, its largest size so far.
is_file_steady() {
    local before=$file_bytes now
    now=$(info "$leader" persistence store_file_bytes)
    file_bytes=$((now > before ? now : before))
    [ $((now * 100)) -le $((before * 101)) ]
}

warm_up() {
    local count steady=0
    file_bytes=0
    for ((count = 0; count < WARM_FLUSHES && steady < 2; count++)); do
        await_flush
        if is_file_steady; then steady=$((steady + 1)); else steady=0; fi
    done
    say "  $count flushes of warm-up"
}

# Sets "cycles" and "space", two cells of the table.
sustain_kvnode() {
    local end=$((SECONDS + ROW_SECONDS)) first warm_bytes=$file_bytes
    first=$(flushes)
    for ((cycles = 0; cycles < FLUSHES || SECONDS < end; )); do
        await_flush
        cycles=$(($(flushes) - first))
        is_file_steady || true
    done
    space=$(calculate %.2f "$file_bytes / $(info "$leader" persistence store_live_bytes)")
    [ $((file_bytes * 100)) -le $((warm_bytes * 105)) ] || space+=", grew $((file_bytes * 100 / warm_bytes - 100)) %"
}

peer_cycles() { if [ "$server" = valkey ]; then info valkey persistence aof_rewrites; else info kvrocks rocksdb flush_count; fi; }

sustain_peer() {
    cycles=$(peer_cycles)
    sleep "$ROW_SECONDS"
    cycles=$(($(peer_cycles) - cycles))
    space=''
}

# The rows

rate_row() { # name
    local requests_before bytes_before requests bytes rate writes p999 silence
    prepare
    hold_stores "$server"
    limit_disks
    start_load
    if is_kvnode "$server"; then warm_up; else sleep 2; fi
    kill -USR1 "${pid[load]}"
    read -r requests_before bytes_before < <(device_counts)
    if is_kvnode "$server"; then sustain_kvnode; else sustain_peer; fi
    read -r requests bytes < <(device_counts)
    stop load TERM
    IFS=, read -r rate writes p999 silence <"$work/line" || give_up "the load failed"
    [ "$writes" != 0 ] || give_up "no write was answered"
    echo "| $label | ${title[$1]} | $scale | $(calculate '%.0f | %.0f | %.0f' "$rate * $SLOWER, $p999 / $SLOWER, $silence / $SLOWER")" \
        "| $(calculate '%.0f | %.3f' "($bytes - $bytes_before) / $writes, ($requests - $requests_before) / $writes") | $space | $cycles |"
}

# Returns late in a flush, when the most log is left to replay.
overload() {
    local began
    start_load
    if is_kvnode "$server"; then
        lift_limits
        await_flush
        limit_disks
        began=$EPOCHREALTIME
        await_flush
        sleep "$(calculate %f "0.8 * $(seconds_since "$began")")"
    else
        limit_disks
        sleep "$ROW_SECONDS"
    fi
}

# Returns when the log holds so many of the row's buffers. Meanwhile the node runs with the largest buffer, so that it flushes nothing.
write_log() { # buffers
    local line wanted flushes_before
    wanted=$(calculate %.0f "$1 * $buffer_bytes")
    lift_limits
    stop_server "$server"
    KVNODE_FLAGS=${KVNODE_FLAGS/%--write-buffer $buffer_bytes/--write-buffer 1gb} start_server "$server"
    ask "$server" raftshrinklog >/dev/null
    flushes_before=$(flushes)
    start_load
    while read -r line && [ "${line//[^0-9]/}" -lt "$wanted" ]; do
        kill -0 "${pid[load]}" || give_up "the load ended"
    done < <(timeout "$PATIENCE_SECONDS" redis-cli -p "${port[$leader]}" -r -1 -i 0.01 info persistence 2>&1 | grep --line-buffered ^store_buffer_bytes: 2>&1)
    stop load KILL || true
    say "  a log of $(calculate %.2f "$(info "$leader" persistence store_buffer_bytes) / $buffer_bytes") buffers"
    [ "$(flushes)" = "$flushes_before" ] || give_up "the node flushed before its log was long enough; raise SCALE"
    limit_disks
}

leave_log() { if [[ $row = log-* ]]; then write_log "${row#log-}"; else overload; fi; }

has_first_key() { [ "$(ask "$server" strlen key:000000000000 2>/dev/null)" = "$VALUE_BYTES" ]; }

# Adds the seconds until a read is answered, and the device's MiB until then, to "cells".
time_start() {
    local began=$EPOCHREALTIME before bytes
    read -r _ before < <(device_counts)
    start_nodes "$server"
    await "the first reply" has_first_key
    read -r _ bytes < <(device_counts)
    cells+=" $(calculate %.1f "$(seconds_since "$began") / $SLOWER") | $(((bytes - before) >> 20)) |"
}

restart_row() { # name
    local cells='' durable
    prepare
    leave_log
    durable=$(info "$server" persistence store_durable_index)
    kill_server
    time_start
    # The cold start replays the same log, unless the warm one has flushed.
    info_is "$server" persistence store_durable_index "$durable" || leave_log
    kill_server
    evict "$(directory "$server")"
    time_start
    echo "| $label | ${title[$1]} | $scale |$cells"
}

empty_row() { # name
    add_disks
    start_server "$server"
    sleep 3 # a server may reserve space in the background
    echo "| ${title[$1]} | $(calculate %.1f "$(du -sk "$(directory "$server")" | cut -f 1) / 1024") |"
}

# The peers have no such write buffer and no such cluster.
is_measured() { is_kvnode "$2" || ! has "128mb 10m-128mb three restart-1gb log-1.4 log-2.5" "$1"; } # row name

table() { # function rows heading
    local row name heading=$3
    for row in $rows; do
        has "$2" "$row" || continue
        [ -z "$heading" ] || printf '\n%s\n%s\n' "$heading" "$(tr -cd '|' <<<"$heading" | sed 's/|/ --- |/2g')"
        heading=''
        for name in $SERVERS; do
            is_measured "$row" "$name" || continue
            say "$row, $name: $SECONDS s from the start"
            configure "$row" "$name"
            "$1" "$name"
            remove_disks
        done
    done
}

check_words "${!plan[*]}" "$rows"
check_words "${!title[*]}" "$SERVERS"
[[ $SLOWER,${SCALE:-1} =~ ^[1-9][0-9]*,[1-9][0-9]*$ ]] || { say "bench: SLOWER and SCALE must be whole numbers from 1 on"; exit 64; }
set_up keyload holdcache
trap 'remove_disks; cleanup' EXIT
table rate_row "$rate_rows" \
    "| load | server | scale | writes a second | p99.9 ms | longest silence ms | device bytes a write | requests a write | file / live pages | flushes or rewrites |"
table restart_row "$restart_rows" "| first reply after kill -9 | server | scale | warm, s | warm, device MiB | cold, s | cold, device MiB |"
table empty_row empty "| an empty server | MiB |"
