#!/usr/bin/env bash
# More data than memory, beside Kvrocks and Garnet: bench/large.sh [part...]
#
#   get mget append   requests a second, disk bytes read for each, and p99 of a cached key beside the load
#   zipf              latency at a fixed rate, half of it writes
#   restart           from kill -9 under that load until a GET is answered
#   join              two empty nodes join
#   copy              the store's file is copied twice and synced, for the ratio of join
#   scan snapshot check   KEYS, RAFTSNAPSHOT and kvnode check, each on a cold file
#   fill              only loads the keys
#   (none)            all parts
#
#   SERVERS="kvnode kvrocks garnet"   also baseline, a second KvNode program on the same files
#   KVNODE= BASELINE= KVROCKS=kvrocks GARNET=garnet-server   the programs; without KVNODE the script builds it
#   KVNODE_FLAGS=     more flags for each node
#   GARNET_DEVICE=RandomAccess   it does not sync. FileStream does, and reads through the page cache
#   DATA=             directory in which the loaded keys stay for the next run; it needs seven times their size
#   RESULTS=          file in which figures stay; the table then has the latest of each, also from earlier runs
#   KEYS=20000000 VALUE_BYTES=400 CLIENTS=50
#   MEMORY_MB=1500    a process holds the machine's memory but for this; 0 holds none
#   READ_DELAY_US=0   each read from the disk takes this long; needs root and libfuse3-dev
#   WARM_SECONDS=5 READ_SECONDS=10 APPEND_SECONDS=30 ZIPF_SECONDS=70 ZIPF_RATE=5000 KILL_SECONDS=15
#   QUIET_SECONDS=10  each start waits until the disk has been quiet for so long; 0 does not wait
#   PATIENCE_SECONDS=900   longest wait for a start or a join
set -euo pipefail
VALUE_BYTES=${VALUE_BYTES:-400}
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

all_parts="get mget append zipf restart join copy scan snapshot check"
parts=${*:-$all_parts}
SERVERS=${SERVERS:-kvnode kvrocks garnet}
RESULTS=${RESULTS:-$results}
KEYS=${KEYS:-20000000}
CLIENTS=${CLIENTS:-50}
MEMORY_MB=${MEMORY_MB:-1500}
READ_DELAY_US=${READ_DELAY_US:-0}
WARM_SECONDS=${WARM_SECONDS:-5}
READ_SECONDS=${READ_SECONDS:-10}
APPEND_SECONDS=${APPEND_SECONDS:-30}
ZIPF_SECONDS=${ZIPF_SECONDS:-70}
ZIPF_RATE=${ZIPF_RATE:-5000}
KILL_SECONDS=${KILL_SECONDS:-15}
. bench/stores.sh

setting="$KEYS keys of $VALUE_BYTES bytes"
[ "$MEMORY_MB" = 0 ] || setting+=", $MEMORY_MB MiB of memory"
[ "$READ_DELAY_US" = 0 ] || setting+=", reads of $READ_DELAY_US µs"
declare -A title=([get]=GET [mget]="MGET of 100" [append]=APPEND)

# Garnet's manual asks for an index of 16 bytes a key, and Garnet rounds that down to a power of two.
# Its log and its read cache share the memory that the index and the runtime leave. A record comes with one read, and not with two.
garnet_tier_flags() {
    local index_mb=1 runtime_mb=400 memory_mb=$((MEMORY_MB ? MEMORY_MB : 1500)) half_mb
    while [ $((index_mb * 2 << 20)) -le $((KEYS * 16)) ]; do index_mb=$((index_mb * 2)); done
    half_mb=$(((memory_mb - index_mb - runtime_mb) / 2))
    [ "$half_mb" -ge 16 ] || { say "bench: Garnet needs a MEMORY_MB of $((index_mb + runtime_mb + 32)) or more"; exit 64; }
    echo --storage-tier --logdir "$(directory garnet)" --recover --no-obj --device-type "${GARNET_DEVICE:-RandomAccess}" --minthreads 64 \
        --index ${index_mb}m --memory ${half_mb}m --page 4m --readcache --readcache-memory ${half_mb}m --buffer-pool-memory-budget 64m \
        --initial-io-record-size $((VALUE_BYTES + 64)) --aof --aof-commit-wait --aof-page-size 8m --aof-memory 32m
}

# Called again when the data has another path.
set_garnet_flags() { ! has "$SERVERS" garnet || GARNET_FLAGS=$(garnet_tier_flags); }

record() { # row figure
    [ "$MEMORY_MB" = 0 ] || kill -0 "${pid[holder]}" 2>/dev/null || give_up "the process that held the memory was killed"
    printf '%s\t%s\t%s\t%s\n' "$setting" "$1" "$server" "$2" >>"$RESULTS"
    say "  $server: $1: $2"
}

# Shows the data through a file system that delays reads. Its mount point lies outside $work, which is deleted with all in it.
mount_slow_disk() {
    [ -e /usr/include/fuse3/fuse_lowlevel.h ] || { say "bench: libfuse3 is missing: apt-get install libfuse3-dev"; exit 69; }
    gcc -O2 -pthread -I/usr/include/fuse3 -o "$work/slowread" bench/native/slowread.c -lfuse3
    mount_point=$(mktemp -d)
    "$work/slowread" "$data" "$mount_point" "$READ_DELAY_US" 2>"$work/slowread.log" &
    slow_disk=$!
    disown $slow_disk # it must outlive the servers
    trap 'cleanup; unmount_slow_disk' EXIT
    until_true "the mount of the slow disk" mountpoint -q "$mount_point"
    evict "$data"
    data=$mount_point
    # FUSE by default reads less ahead than a disk, and allows fewer dirty pages.
    local queue=$device/queue settings
    settings=/sys/class/bdi/$(mountpoint -d "$mount_point")
    [ -d "$queue" ] || queue=$device/../queue
    cat "$queue/read_ahead_kb" >"$settings/read_ahead_kb"
    echo 100 >"$settings/max_ratio"
    [ ! -e "$settings/strict_limit" ] || echo 0 >"$settings/strict_limit"
}

unmount_slow_disk() {
    umount "$mount_point" 2>/dev/null || umount -l "$mount_point" 2>/dev/null || true
    kill "$slow_disk" 2>/dev/null || true
    rmdir "$mount_point"
}

# A process's own count would charge it whole folios.
device_read_kib() { awk '{printf "%.0f", $3 / 2}' "$device/stat"; }

# Writes down the anonymous pages of a process, ten times a second, until it ends.
watch_memory() { # pid
    local resident shared never
    exec {never}<> <(:)
    while read -r _ resident shared _ 2>/dev/null <"/proc/$1/statm"; do
        echo $((resident - shared))
        read -r -t 0.1 -u "$never" || true
    done >>"$work/pages"
}

record_memory() { # label
    record "$1: peak of own memory, MiB" "$(awk -v page="$(getconf PAGESIZE)" '$1 > most {most = $1} END {printf "%.0f", most * page / 2^20}' "$work/pages")"
    : >"$work/pages"
}

make_cold() {
    [ -z "${pid[garnet]:-}" ] || ask garnet save >/dev/null # or its next start would replay the last load
    stop_server "$server"
    evict "$data"
    await_quiet_disk
    : >"$work/pages"
    [ "$MEMORY_MB" = 0 ] || awk -v wanted="$MEMORY_MB" '/^MemAvailable:/ && ($2 / 1024 > wanted * 1.2 || $2 / 1024 < wanted * 0.8) {
        printf "bench: %d MiB are available, not %d: the next figures are noisy\n", $2 / 1024, wanted }' /proc/meminfo >&2
}

start_cold() {
    make_cold
    start_server "$server"
    watch_memory "${pid[$server]}" &
    await "the first GET" has_first_key
    [ "$server" != kvrocks ] || await "the end of compactions" is_compacted kvrocks
}

has_first_key() { [ "$(ask "$server" get key:000000000000 2>/dev/null | wc -c)" -gt "$VALUE_BYTES" ] && ask "$server" ping >/dev/null; }

start_warm() {
    start_cold
    "$work/keyload" "${port[$server]}" get "$KEYS" "$WARM_SECONDS" "$CLIENTS" >/dev/null
}

# The cached key is read over eight connections, because Kvrocks gives each connection to one of its workers.
throughput() { # get|mget|append seconds
    local label=${title[$1]} read_kib line p99 failed flushed=0
    ! is_kvnode "$server" || flushed=$(flushes)
    has_first_key
    "$work/paced" "${port[$server]}" 500 $(($2 + PATIENCE_SECONDS)) 1 0 0 0 8 >"$work/cached" &
    pid["paced"]=$!
    read_kib=$(device_read_kib)
    line=$("$work/keyload" "${port[$server]}" "$1" "$KEYS" "$2" "$CLIENTS")
    read_kib=$(($(device_read_kib) - read_kib))
    stop paced TERM
    IFS=, read -r _ p99 _ _ _ failed _ <"$work/cached"
    record "$label: requests a second" "${line%,*}"
    record "$label: KiB read from the disk for each" "$(awk -v kib=$read_kib -v requests="${line#*,}" 'BEGIN {printf "%.1f", kib / requests}')"
    record "$label: p99 of a cached key, ms" "$p99"
    [ "$failed" = 0 ] || record "$label: failed reads of the cached key" "$failed"
    if [ "$1" = append ] && is_kvnode "$server"; then record "$label: flushes" $(($(flushes) - flushed)); fi
    record_memory "$label"
}

zipf_load() { exec "$work/paced" "${port[$server]}" "$ZIPF_RATE" "$1" "$KEYS" "$VALUE_BYTES" 50 0.99 "$CLIENTS"; } # seconds

zipf() {
    local label="Zipf at $ZIPF_RATE a second" line p99 p999 worst failed
    line=$(zipf_load "$ZIPF_SECONDS")
    IFS=, read -r _ p99 p999 worst _ failed _ <<<"$line"
    record "$label: p99, ms" "$p99"
    record "$label: p99.9, ms" "$p999"
    record "$label: worst, ms" "$worst"
    record "$label: failed requests" "$failed"
    record_memory "$label"
}

restart() {
    local began
    zipf_load $((KILL_SECONDS + 10)) >/dev/null 2>&1 & # it ends with the server
    sleep "$KILL_SECONDS"
    began=$EPOCHREALTIME
    stop "$server" KILL
    : >"$work/pages"
    start_nodes "$server"
    watch_memory "${pid[$server]}" &
    await "the first GET" has_first_key
    record "restart after kill -9: seconds" "$(seconds_since "$began")"
    record_memory "restart after kill -9"
    grep Recovered "$work/$server.log" | tail -1 >&2 || true
}

timed() { # label command...
    local began=$EPOCHREALTIME
    "${@:2}"
    record "$1: seconds" "$(seconds_since "$began")"
}

scan() { [ -z "$(ask "$server" keys '*nothing*')" ] || give_up "KEYS did not answer with an empty list"; }

check() {
    launch check "${program[$server]}" check "$(directory "$server")"
    watch_memory "${pid[check]}" &
    wait "${pid[check]}" || give_up "kvnode check failed"
    unset "pid[check]"
}

copy_twice() {
    local i
    for i in 1 2; do cp --reflink=never "$(directory kvnode)/lmdb/data.mdb" "$data/joiner-copy-$i"; done
    sync "$data"/joiner-copy-*
}

run_shared_parts() {
    if has "$parts" get || has "$parts" mget || has "$parts" append; then start_warm; fi
    if has "$parts" get; then throughput get "$READ_SECONDS"; fi
    if has "$parts" mget; then throughput mget "$READ_SECONDS"; fi
    if has "$parts" append; then throughput append "$APPEND_SECONDS"; fi
    if has "$parts" zipf || has "$parts" restart; then start_warm; fi
    if has "$parts" zipf; then zipf; fi
    if has "$parts" restart; then restart; fi
    if has "$parts" scan; then
        start_cold
        timed "cold KEYS" scan
        record_memory "cold KEYS"
    fi
}

run_kvnode_parts() {
    if has "$parts" snapshot; then
        start_cold
        timed "cold RAFTSNAPSHOT" take_snapshot
        record_memory "cold RAFTSNAPSHOT"
        remove_snapshots
    fi
    if has "$parts" check; then
        make_cold
        timed "cold check" check
        record_memory "cold check"
    fi
    if has "$parts" join; then
        start_cold
        timed "two nodes join" join_nodes "$server" 2
        record_memory "two nodes join, the leader"
        remove_joiners "$server" 2
    fi
}

table() {
    awk -F'\t' -v setting="$setting" '
        function ratio(a, b) { return a != "" && b > 0 ? sprintf("%.2f", a / b) : "" }
        function print_row(row, cells, is_head,   i, line) {
            line = "| " row
            for (i = 1; i in order; i++) if (order[i] in ran) line = line " | " cells[order[i]]
            for (i = 2; i in order; i++) if (order[i] in ran && "kvnode" in ran)
                line = line " | " (is_head ? "kvnode to " order[i] : ratio(cells["kvnode"], cells[order[i]]))
            print line " |"
            if (is_head) { gsub(/[^|]+/, " --- ", line); print line "|" }
        }
        $1 != setting { next }
        $3 == "cp" { copy = $4; next }
        { if (!($2 in seen)) rows[++count] = $2; seen[$2]; ran[$3]; figure[$2, $3] = $4 }
        END {
            split("kvnode baseline kvrocks garnet", order, " ")
            for (name in ran) cells[name] = name
            if (count) print_row(setting, cells, 1)
            for (r = 1; r <= count; r++) {
                for (name in ran) cells[name] = figure[rows[r], name]
                print_row(rows[r], cells)
                if (rows[r] != "two nodes join: seconds" || !copy) continue
                for (name in ran) cells[name] = ratio(cells[name], copy)
                print_row("two nodes join: to copying the file twice, " copy " s", cells)
            }
        }' "$RESULTS"
}

check_words "$all_parts fill" "$parts"
check_words "kvnode baseline kvrocks garnet" "$SERVERS"
set_up keyload paced holdmem quiet
device=/sys/dev/block/$(stat -c '%Hd:%Ld' "$data")
[ -e "$device/stat" ] || { say "bench: $data is on no block device: set DATA"; exit 64; }
set_garnet_flags
for server in $SERVERS; do fill "$server"; done
[ "$parts" != fill ] || exit 0
[ "$READ_DELAY_US" = 0 ] || mount_slow_disk
set_garnet_flags
[ "$MEMORY_MB" = 0 ] || hold_memory "$MEMORY_MB"
for server in $SERVERS; do
    run_shared_parts
    if is_kvnode "$server"; then run_kvnode_parts; fi
    stop_server "$server"
done
if has "$parts" copy && [ -e "$(directory kvnode).filled" ]; then
    evict "$data"
    server='cp' timed "copying the file twice" copy_twice
    rm "$data"/joiner-copy-*
fi
touch "$RESULTS"
table
