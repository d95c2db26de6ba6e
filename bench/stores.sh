#!/usr/bin/env bash
# Servers on data that may outlast a run, and their start and stop. Sourced after common.sh, once KEYS and VALUE_BYTES are set.
set -euo pipefail

DATA=${DATA:-$work}
PATIENCE_SECONDS=${PATIENCE_SECONDS:-900}
QUIET_SECONDS=${QUIET_SECONDS:-10}
QUIET_SYNC_MS=${QUIET_SYNC_MS:-20}
QUIET_PATIENCE_SECONDS=${QUIET_PATIENCE_SECONDS:-120}
data=$DATA/${KEYS}x$VALUE_BYTES
kvrocks_cache_mb=256
kvrocks_sync=yes
kvrocks_settings=()
rewrite_flags=(--auto-aof-rewrite-percentage 0) # of Redis and Valkey
group[cluster]="cluster-1 cluster-2 cluster-3" # the server kvnode is one node
group[old-cluster]="old-cluster-1 old-cluster-2 old-cluster-3"
group[replicated]="replicated-1 replicated-2 replicated-3" # a Valkey primary and its two replicas
declare -A program=([kvnode]=${KVNODE:-} [cluster]=${KVNODE:-} [baseline]=${BASELINE:-} [old-cluster]=${BASELINE:-}
    [replicated]=${VALKEY:-valkey-server}
    [redis]=${REDIS:-redis-server} [valkey]=${VALKEY:-valkey-server} [kvrocks]=${KVROCKS:-kvrocks} [garnet]=${GARNET:-garnet-server})

# Only the device FileStream syncs. A connection that waits for a commit blocks a thread, and the pool would grow too slowly for 50.
GARNET_FLAGS=${GARNET_FLAGS:---aof --aof-commit-wait --device-type FileStream --minthreads 64 --lua --lua-transaction-mode}

# By name: a function that gets the command, and execs it.
declare -A launcher

launch() { # name command...
    mkdir -p "$work/$1"
    ${launcher[$1]:+"${launcher[$1]}"} "${@:2}" >>"$work/$1.log" 2>&1 &
    pid[$1]=$!
}

has() { [[ " $1 " = *" $2 "* ]]; } # list word

is_kvnode() { ! has "redis valkey replicated kvrocks garnet" "$1"; }

is_cluster() { [ -n "${group[$1]:-}" ]; } # server

# The value of WAITAOF for a load generator (native/waitaof.h).
waitaof_for() { [ "$1" != replicated ] || echo yes; } # server

nodes() { echo "${group[$1]:-$1}"; } # server

# The two programs that are compared use the same files, unless they run at the same time.
baseline_files=kvnode
directory() { echo "$data/${1/#baseline/$baseline_files}"; } # node

ask() { redis-cli -e -p "${port[$1]}" "${@:2}"; } # node command...

info() { ask "$1" info "$2" | tr -d '\r' | sed -n "s/^$3://p"; } # node section field

info_is() { [ "$(info "$1" "$2" "$3")" = "$4" ]; } # node section field value

seconds_since() { awk -v began="$1" -v now="$EPOCHREALTIME" 'BEGIN {printf "%.2f", now - began}'; } # $EPOCHREALTIME

give_up() { # cause
    say "bench: $1; the servers' last words:"
    tail -n 5 "$work"/*.log >&2
    exit 70
}

# As until_true, for what takes minutes. It asks seldom, so that it does not disturb a measurement.
await() { # what command...
    local deadline=$((SECONDS + PATIENCE_SECONDS)) name pause=0.02
    for (( ; SECONDS < deadline; )); do
        "${@:2}" && return
        for name in "${!pid[@]}"; do kill -0 "${pid[$name]}" 2>/dev/null || give_up "$name ended before $1"; done
        sleep $pause
        [ $((SECONDS + PATIENCE_SECONDS - deadline)) -lt 2 ] || pause=0.2
    done
    give_up "$1 did not happen within $PATIENCE_SECONDS s"
}

has_moved() { # source
    local state
    state=$(ask "$1" cluster getslotmigrations | awk 'last == "state" && !found++; {last = $0}')
    [[ ! $state =~ failed|cancelled ]] || give_up "the move has failed"
    [ "$state" = success ]
}

move() { # source target first last
    ask "$1" cluster migrateslots slotsrange "$3" "$4" node "$(ask "$2" cluster myid)" >/dev/null
    local deadline=$((SECONDS + PATIENCE_SECONDS))
    until has_moved "$1"; do
        [ $SECONDS -lt $deadline ] || give_up "the move does not end"
        sleep 0.05
    done
}

# Some virtual machines stall their disk while they return freed memory to their host, so a server would pay for the one before it.
# Needs the tool "quiet".
await_quiet_disk() {
    [ "$QUIET_SECONDS" != 0 ] || return 0
    "$work/quiet" "$DATA" "$QUIET_SECONDS" "$QUIET_SYNC_MS" "$QUIET_PATIENCE_SECONDS" && return
    say "bench: the disk had no $QUIET_SECONDS s without a sync above $QUIET_SYNC_MS ms, so latencies would be wrong."
    say "Stop other programs, or raise QUIET_SYNC_MS for a slow disk. QUIET_SECONDS=0 measures without this wait."
    exit 75
}

check_words() { # known given
    local word
    for word in $2; do has "$1" "$word" || { say "bench: '$word' is none of: $1"; exit 64; }; done
}

# Finds the programs of $SERVERS, and builds the tools.
set_up() { # tool...
    local name
    require gcc gcc
    require redis-cli redis-tools
    for name in $SERVERS; do
        if [ -z "${program[$name]}" ] && ! has "baseline old-cluster" "$name"; then
            ./build.sh >&2
            program[kvnode]=artifacts/kvnode/kvnode program[cluster]=artifacts/kvnode/kvnode
        fi
        command -v "${program[$name]}" >/dev/null || { say "bench: no program for $name: bench/README.md says how to name it"; exit 69; }
        say "$name: ${program[$name]}, $("${program[$name]}" --version)"
    done
    for name in "$@"; do gcc -O2 -o "$work/$name" "bench/native/$name.c" -lm; done
    mkdir -p "$data"
}

start_kvnode() { # server node [member to join]
    # shellcheck disable=SC2086
    launch "$2" "${program[$1]}" --addr "127.0.0.1:${port[$2]}" --data "$(directory "$2")" ${3:+--join "127.0.0.1:${port[$3]}"} ${KVNODE_FLAGS:-}
}

start_redis() { # server node [flag...]
    launch "$2" "${program[$1]}" --bind 127.0.0.1 --port "${port[$2]}" --dir "$(directory "$2")" --save "" \
        --appendonly yes --appendfsync always "${rewrite_flags[@]}" "${@:3}"
}

# Starts the nodes of a server. Their ports are kept with the data, because a cluster knows its members by address.
start_nodes() { # server
    local node dir first=''
    for node in $(nodes "$1"); do
        dir=$(directory "$node")
        mkdir -p "$dir"
        [ -s "$dir.port" ] || free_port >"$dir.port"
        port[$node]=$(<"$dir.port")
        ! (exec 3<>"/dev/tcp/127.0.0.1/${port[$node]}") 2>/dev/null || { say "bench: port ${port[$node]} of $dir is in use"; exit 75; }
        case $1 in
            redis | valkey) start_redis "$1" "$node" ;;
            replicated)
                # A replica begins with a full sync anyway. Without a limit for its buffer, a slow one never needs a second.
                [ -z "$first" ] || rm -rf "${dir:?}"/*
                start_redis "$1" "$node" --repl-diskless-sync-max-replicas 2 --client-output-buffer-limit "replica 0 0 0" \
                    ${first:+--replicaof 127.0.0.1 "${port[$first]}"}
                ;;
            garnet) launch "$node" "${program[$1]}" --bind 127.0.0.1 --port "${port[$node]}" --checkpointdir "$dir" $GARNET_FLAGS ;;
            kvrocks)
                # Without the two last settings it keeps 16 GB of old logs for replicas.
                printf '%s\n' "bind 127.0.0.1" "port ${port[$node]}" "dir $dir" "log-dir stdout" "workers 8" \
                    "rocksdb.block_cache_size $kvrocks_cache_mb" "rocksdb.write_options.sync $kvrocks_sync" "${kvrocks_settings[@]}" \
                    "rocksdb.wal_ttl_seconds 0" "rocksdb.wal_size_limit_mb 0" >"$work/kvrocks.conf"
                launch "$node" "${program[$1]}" -c "$work/kvrocks.conf"
                ;;
            *) start_kvnode "$1" "$node" "$first" ;;
        esac
        first=${first:-$node}
    done
}

has_voters() { [ "$(ask "$1" info raft 2>/dev/null | grep -c ',voter=1,')" = "$2" ]; } # node count

# A replica acknowledges no sync while it writes its first append-only file.
is_replica_ready() { # node
    info_is "$1" replication master_link_status up && info_is "$1" persistence aof_rewrite_scheduled 0 &&
        info_is "$1" persistence aof_rewrite_in_progress 0
}

# Whether all nodes have applied the leader's writes. A write's reply waits for only one follower or replica.
has_caught_up() { # server
    local node wanted offset=(raft raft_applied_index)
    is_kvnode "$1" || offset=(replication master_repl_offset)
    wanted=$(info "$leader" "${offset[@]}")
    for node in $(nodes "$1"); do [ "$(info "$node" "${offset[@]}")" -ge "$wanted" ] || return; done
}

# Sets "leader" and "follower", two names. A cluster that has just changed its leader may not know it yet.
find_roles() { # server
    leader=$1-1
    [ "$1" = replicated ] || until_true "a leader of $1" find_leader "$1"
    for follower in ${group[$1]}; do [ "$follower" = "$leader" ] || break; done
}

# Asks the nodes that run.
find_leader() { # server
    local name address
    for name in ${group[$1]}; do
        [ -n "${pid[$name]:-}" ] || continue
        address=$(timeout 5 redis-cli -p "${port[$name]}" raftleader 2>/dev/null) || continue
        for leader in ${group[$1]}; do
            [ "127.0.0.1:${port[$leader]}" != "$address" ] || [ -z "${pid[$leader]:-}" ] || return 0
        done
    done
    return 1
}

# Starts a server and sets "leader", the node to which clients connect.
start_server() { # server
    local node
    if is_kvnode "$1" && [ -e "$(directory "$1").joined" ]; then forget_joiners "$1"; fi
    start_nodes "$1"
    for node in $(nodes "$1"); do await "the start of $node" ping_ok "${port[$node]}"; done
    leader=$1
    is_cluster "$1" || return 0
    if is_kvnode "$1"; then
        await "the cluster of three" has_voters "$1-1" 3
    else
        for node in "$1-2" "$1-3"; do await "the full sync of $node" is_replica_ready "$node"; done
    fi
    find_roles "$1"
}

is_ready() { ask "$1" dbsize >/dev/null 2>&1; } # node

knows_all() { [ "$(ask "$1" cluster nodes | grep -c 'connected [0-9]')" = 3 ]; } # node

# Starts the nodes SERVER-1 to SERVER-3, each a shard. Their balancer ports have the names FRONT-1 to FRONT-3.
start_three_shards() { # server front [flag...]
    local i
    for i in 1 2 3; do
        port[$1-$i]=$(free_port)
        port[$2-$i]=$(free_port)
        launch "$1-$i" "${program[$1]}" --addr "127.0.0.1:${port[$1-$i]}" --balancer-addr "127.0.0.1:${port[$2-$i]}" \
            --data "$(directory "$1-$i")" --cluster-mode "${@:3}"
        await "the start of $1-$i" is_ready "$1-$i"
        ask "$1-$i" cluster addslotsrange $(((i - 1) * 16384 / 3)) $((i * 16384 / 3 - 1)) >/dev/null
        [ "$i" = 1 ] || ask "$1-$i" cluster meet 127.0.0.1 "${port[$1-1]}" >/dev/null
    done
    for i in 1 2 3; do await "the meeting of $1-$i" knows_all "$1-$i"; done
    for i in 1 2 3; do await "the start of $2-$i" is_ready "$2-$i"; done
}

stop_server() { # server
    local node
    for node in $(nodes "$1"); do [ -z "${pid[$node]:-}" ] || stop "$node" TERM; done
}

# Takes files out of the page cache. No process may have them mapped.
evict() { # path...
    find "$@" -type f -exec sync {} + -exec sh -c 'for f; do dd if="$f" iflag=nocache count=0 status=none; done' sh {} +
}

hold_memory() { # MiB that stay free
    launch holder "$work/holdmem" "$1"
    await "the holding of memory" grep -qs '^[0-9]*,' "$work/holder.log"
    say "MiB held, and left: $(<"$work/holder.log")"
}

is_compacted() { info_is "$1" rocksdb is_compacting no && info_is "$1" rocksdb num_running_compactions 0; } # node

# Loads the keys, unless an earlier run has, and leaves the server stopped.
fill() { # server
    local mark node began=$EPOCHREALTIME
    mark=$(directory "$1").filled
    [ ! -e "$mark" ] || return 0
    for node in $(nodes "$1"); do rm -rf "$(directory "$node")"; done
    rm -f "$(directory "$1").joined"
    start_server "$1"
    "$work/keyload" "${port[$leader]}" fill "$KEYS" "$VALUE_BYTES" >/dev/null
    if is_kvnode "$1"; then
        for node in $(nodes "$1"); do ask "$node" raftshrinklog >/dev/null; done
    elif [ "$1" = kvrocks ]; then
        ask kvrocks compact >/dev/null
        await "the end of the compaction" is_compacted kvrocks
    elif [ "$1" = garnet ]; then
        ask garnet save >/dev/null
    fi
    stop_server "$1"
    touch "$mark"
    say "$1: $KEYS keys of $VALUE_BYTES bytes loaded in $(seconds_since "$began") s"
}

# Starts empty nodes and waits until they vote. The mark tells the next run that this one did not remove them.
join_nodes() { # server count
    local i members
    members=$(info "$leader" raft raft_members)
    touch "$(directory "$1").joined"
    for i in $(seq "$2"); do
        port[joiner-$i]=$(free_port)
        start_kvnode "$1" "joiner-$i" "$leader"
    done
    await "the join" has_voters "$leader" $((members + $2))
    for i in $(seq "$2"); do await "the keys at joiner-$i" has_all_keys "joiner-$i"; done
}

has_all_keys() { [[ $(info "$1" keyspace db0 2>/dev/null) = "keys=$KEYS,"* ]]; } # node

remove_joiners() { # server count
    local i
    for i in $(seq "$2"); do
        until_true "the removal of joiner-$i" ask "$leader" raft server remove "127.0.0.1:${port[joiner-$i]}" >/dev/null
        kill -KILL "${pid[joiner-$i]}" 2>/dev/null || true # a removed node also ends by itself
        wait "${pid[joiner-$i]}" 2>/dev/null || true
        unset "pid[joiner-$i]"
    done
    rm -rf "$data"/joiner-* "$(directory "$1").joined"
    sync -f "$data"
}

# Mends the data of a run that ended during a join.
forget_joiners() { # server
    local dir
    dir=$(directory "$1")
    [ "$1" != cluster ] || { say "bench: a run ended during a join: remove $dir*"; exit 65; }
    "${program[$1]}" recover --force-new-cluster --data "$dir" --advertise "127.0.0.1:$(<"$dir.port")" >&2
    rm -rf "$data"/joiner-* "$dir.joined"
}

# Locks the stores of one server, or all, in the page cache. Some virtual machines evict idle files, and a read would then measure the disk.
hold_stores() { # [server]
    local node stores=()
    if [ $# = 0 ]; then
        mapfile -t stores < <(find "$data" -name data.mdb)
    else
        is_kvnode "$1" || return 0
        for node in $(nodes "$1"); do stores+=("$(directory "$node")/lmdb/data.mdb"); done
    fi
    : >"$work/cache.log"
    launch cache "$work/holdcache" "${stores[@]}"
    await "an answer of holdcache" test -s "$work/cache.log"
    grep -q held "$work/cache.log" || { say "bench: the stores are not locked in the page cache: $(<"$work/cache.log")"; unset 'pid[cache]'; }
}

release_stores() { [ -z "${pid[cache]:-}" ] || { stop cache TERM && rm "$work/cache.log"; }; }

# Only with PROFILES, the directory for the file.
start_perf() { # node file
    [ -z "${PROFILES:-}" ] || launch "perf-$1" perf record -q -e cpu-clock -g -p "${pid[$1]}" -o "$PROFILES/$2"
}

# perf gives up if a thread ends while it attaches. That costs only this profile.
stop_perf() {
    local name
    for name in "${!pid[@]}"; do
        [[ $name = perf-* ]] || continue
        if kill -0 "${pid[$name]}" 2>/dev/null; then stop "$name" INT; else unset "pid[$name]"; fi
    done
}

take_snapshot() {
    ask "$leader" raftsnapshot >/dev/null
    await "the end of the snapshot" info_is "$leader" persistence rdb_bgsave_in_progress 0
}

remove_snapshots() {
    rm -rf "$(directory "$leader")"/snapshots/*
    sync -f "$data"
}

flushes() { info "$leader" persistence store_flushes; }
