#!/usr/bin/env bash
# Instructions, system calls, allocated bytes and context switches for one request, at a fixed batch size: bench/counts.sh [load...]
#
# A load is a row of workloads.sh and its pipeline, such as get-1 or zrange_large-16. bench/README.md has the method.
#
#   KVNODE=...         the native program; without it, that of ./build.sh release
#   BASELINE=...       another native program, in place of Valkey. The exit code is 1 if KVNODE costs more
#   TOLERANCE=3        percent by which KVNODE may exceed BASELINE
#   ROWS="node leader" one node; the leader of three
#   CLIENTS=50         connections; a round has one pipeline of each
#   REQUESTS=8000      of each load, rounded up to whole rounds
#   KEYS=10000         strings, and members of the large sorted set
#   COLLECTIONS=2000
#   DATA=/dev/shm      a tmpfs with 1 GB free. On a disk, one evicted page puts a node on its path for cold pages
#   COUNTER=...        perf or callgrind; without it, perf if it can count here
#   PROFILES=...       a directory that gets callgrind's profile of each load
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-10000}
COLLECTIONS=${COLLECTIONS:-2000}
DATA=${DATA:-/dev/shm}
. bench/stores.sh
. bench/workloads.sh

BASELINE=${BASELINE:-}
TOLERANCE=${TOLERANCE:-3}
ROWS=${ROWS:-node leader}
CLIENTS=${CLIENTS:-50}
REQUESTS=${REQUESTS:-8000}
PROFILES=${PROFILES:-}
loads=${*:-get-1 set-1 get-16 set-16 zadd-16 zrange-16 evalsha-16}
rows+=$counted_rows
perf_events=instructions:u,raw_syscalls:sys_enter
export LOCKSTEP=$work/lockstep

# The pass that follows a start would count for whichever load runs then.
export KVNODE_SCRUB_INTERVAL=0

# A leader under callgrind starts too slowly for the default timeout.
KVNODE_FLAGS="--threads 1 --election-timeout 60000 ${KVNODE_FLAGS:-}"

choose_servers() {
    SERVERS=''
    ! has "$ROWS" node || SERVERS+=" kvnode ${BASELINE:+old-kvnode}"
    ! has "$ROWS" leader || SERVERS+=" cluster ${BASELINE:+old-cluster}"
    [ -n "$BASELINE" ] || SERVERS+=" valkey"
    need_release_program
    program+=([kvnode]=$KVNODE [cluster]=$KVNODE [old-kvnode]=$BASELINE)
    local path
    for path in "$KVNODE" "$BASELINE"; do
        [ ! -e "$path.dll" ] || { say "bench: $path compiles its code while it runs: use the program of ./build.sh release"; exit 64; }
    done
}

perf_can_count() {
    local event
    for event in ${perf_events/,/ }; do [[ $(perf stat -x, -e "$event" true 2>&1) = [1-9]* ]] || return; done
}

choose_counter() {
    if [ -z "${COUNTER:-}$PROFILES" ] && perf_can_count; then COUNTER=perf; fi
    COUNTER=${COUNTER:-callgrind}
    check_words "perf callgrind" "$COUNTER"
    case $COUNTER in
        perf) perf_can_count || { say "bench: perf cannot count $perf_events here"; exit 69; } ;;
        callgrind) require valgrind valgrind ;;
    esac
}

# With one CPU, .NET's locks do not spin. A large generation 0 puts off collections, and a small range of addresses fits Valgrind's.
exec_in_lockstep() { # command...
    export DOTNET_PROCESSOR_COUNT=1 DOTNET_gcConcurrent=0 DOTNET_GCgen0size=20000000 DOTNET_GCRegionRange=200000000
    # The pool of arrays keeps 32 for each CPU, which would be too few for a round.
    export DOTNET_SYSTEM_BUFFERS_SHAREDARRAYPOOL_MAXARRAYSPERPARTITION=256
    # callgrind would count "rep movsb" once for each byte, and perf once in all.
    export GLIBC_TUNABLES=glibc.cpu.x86_rep_movsb_threshold=0x10000000:glibc.cpu.x86_rep_stosb_threshold=0x10000000
    LD_PRELOAD=$work/lockstep.so exec "$@"
}

exec_counted() { # command...
    export LOCKSTEP_COUNTED=1
    [ "$tool" = callgrind ] || exec_in_lockstep "$@"
    exec_in_lockstep valgrind --tool=callgrind --quiet --instr-atstart=no --collect-systime=yes \
        --vgdb-prefix="$work/vgdb" --callgrind-out-file="$work/profile" "$@"
}

tell_callgrind() { vgdb --vgdb-prefix="$work/vgdb" --pid="${pid[$leader]}" "$@" >"$work/vgdb.log" 2>&1 || give_up "callgrind did not take '$*'"; }

begin_callgrind() { tell_callgrind zero; }

# Sets instructions and calls. The line "totals" has too many system calls in a program with threads.
end_callgrind() { # name of the profile
    rm -f "$work"/profile.*
    tell_callgrind dump
    read -r _ instructions calls _ < <(grep -h '^summary:' "$work"/profile.*) || give_up "callgrind wrote no profile"
    [ -z "$PROFILES" ] || install -D -m 644 "$work"/profile.* "$PROFILES/$1"
}

begin_perf() {
    [ -p "$work/control" ] || mkfifo "$work/control" "$work/ack"
    exec 8<>"$work/control" 9<>"$work/ack"
    launch perf perf stat -x, -e "$perf_events" -p "${pid[$leader]}" -o "$work/perf.csv" --delay -1 --control fd:8,9
    echo enable >&8
    read -r -t 60 -u 9 || give_up "perf did not begin"
}

end_perf() {
    stop perf INT
    read -r instructions calls < <(grep -oE '^[0-9]+' "$work/perf.csv" | xargs)
}

# Prints the bytes of the managed heap, and then the numbers of garbage collections.
heap() { # server
    is_kvnode "$1" || { echo 0; return; }
    { ask "$leader" memory stats && ask "$leader" memory malloc-stats; } |
        sed -n '/^total.allocated$/{n;p}; s/^collections by generation://p' | xargs | grep -xE '[0-9]+( [0-9]+){3}' || give_up "$1 did not report its heap"
}

# Prints how often the leader's threads have gone to sleep.
sleeps() { awk '/^voluntary_ctxt_switches:/ {sum += $2} END {print sum}' "/proc/${pid[$leader]}"/task/*/status; }

# Adds a line to the results, unless a garbage collection has hidden the allocated bytes. Sets is_counted.
count_load() { # server name requests pipeline keys command...
    local batch=$((CLIENTS * $4)) last=PING rounds instructions='' calls='' switches gate_calls gate_sleeps malloc_bytes before after
    rounds=$(((REQUESTS + batch - 1) / batch))
    ! is_kvnode "$1" || last=RAFTSHRINKLOG
    coproc client { exec "$work/rounds" "${port[$leader]}" "${pid[*]}" "$CLIENTS" "$4" "$rounds" "$5" "$last" "${@:6}"; }
    pid[client]=$!
    read -r -u "${client[0]:-}" || give_up "$2 -P $4 failed at $1"
    read -ra before < <(heap "$1")
    [ -z "$counter" ] || "begin_$counter"
    switches=$(sleeps)
    echo >&"${client[1]}"
    read -r -u "${client[0]:-}" gate_calls gate_sleeps malloc_bytes || give_up "$2 -P $4 failed at $1"
    switches=$(($(sleeps) - switches - gate_sleeps))
    [ "$tool" != callgrind ] || switches=''
    [ -z "$counter" ] || "end_$counter" "$1-${2,,}-$4"
    read -ra after < <(heap "$1")
    echo >&"${client[1]}"
    wait "${pid[client]}"
    unset 'pid[client]'

    [ -z "$counter" ] || ((instructions > 0 && calls > gate_calls)) || give_up "$COUNTER counted nothing"
    [ "${before[*]:1}" = "${after[*]:1}" ] || { say "  $2 -P $4 met a garbage collection"; return; }
    echo "$1,${2//_/ } -P $4,$((rounds * batch)),$instructions,${calls:+$((calls - gate_calls))},$((after[0] - before[0] + malloc_bytes)),$switches" >>"$results"
    is_counted=true
}

# They wait for more messages than any load has.
add_subscribers() { # channel, whose digits are their number
    : >"$work/listeners.log"
    launch listeners "$work/subscribers" "${port[$leader]}" "${1//[!0-9]/}" "$1" 1000000000 "$VALUE_BYTES"
    await "the subscriptions" grep -q ready "$work/listeners.log"
}

# Valkey has no feeds, so it counts a plain SET.
prepare_load() { # server load command...
    case $2 in
        publish_to_*) add_subscribers "$4" ;;
        xreadgroup-*) ask "$leader" xgroup create events workers 0 mkstream >/dev/null ;;
        set_outside-*) ! is_kvnode "$1" || ask "$leader" feed create feed other: values >/dev/null ;;
    esac
}

end_load() { # server load
    case $2 in
        publish_to_*) stop listeners TERM ;;
        xreadgroup-*) ask "$leader" del events >/dev/null ;;
        set_outside-*) ! is_kvnode "$1" || ask "$leader" feed drop feed >/dev/null ;;
    esac
}

count_loads() { # server [counter]
    local counter=${2:-} load row is_counted
    for load in $loads; do
        read -ra row < <(row_of "$load")
        is_counted=false
        prepare_load "$1" "$load" "${row[@]:4}"
        for _ in 1 2 3; do $is_counted || count_load "$1" "${row[@]}"; done
        $is_counted || give_up "each try of $load met a garbage collection: lower REQUESTS"
        end_load "$1" "$load"
    done
}

count_server() { # server [counter]
    local tool=${2:-} node first followers
    read -r first followers < <(nodes "$1")
    for node in $(nodes "$1"); do launcher[$node]=exec_in_lockstep; done
    launcher[$first]=exec_counted
    rm -f "$LOCKSTEP"
    start_loaded "$1"
    [ "$leader" = "$first" ] || give_up "$first does not lead"
    [[ $loads != *_large* ]] || load_large_set
    flush "$1"
    # Valkey's timers read the CPU's own clock, which does not stop.
    is_kvnode "$1" || ask "$leader" config set hz 1 >/dev/null
    # A follower without clients may get its entries only with each tick, and so never.
    for node in $followers; do launch "client-of-$node" redis-cli -p "${port[$node]}" subscribe idle; done
    # A node chooses its threads by the usual time of a sync. These writes replace the disk's time by that of the stopped clock.
    "$work/rounds" "${port[$leader]}" "${pid[*]}" 1 1 100 1 PING SET key:__rand_int__ "$value" <<<$'\n' >/dev/null || give_up "the warm-up failed at $1"
    # Pools grow by a megabyte now and then. So each load runs three times, and the least of its bytes counts.
    count_loads "$1"
    count_loads "$1"
    [ "$tool" != callgrind ] || tell_callgrind instrumentation on
    [ -z "$tool" ] || count_loads "$1" "$tool"
    kill_all
    rm -rf "${data:?}"/*
}

# Valgrind runs one thread at a time, and the others sleep meanwhile. So the context switches need a start without it.
count_servers() {
    local server
    for server in $SERVERS; do
        count_server "$server" "$COUNTER"
        [ "$COUNTER" != callgrind ] || count_server "$server"
    done
}

# A clean shutdown would wait for the stopped clock.
kill_all() {
    local name
    for name in "${!pid[@]}"; do stop "$name" KILL 2>/dev/null || true; done
}

table() { awk -F, -v clients="$CLIENTS" -v tolerance="${BASELINE:+$TOLERANCE}" -f bench/counts.awk "$results"; }

data=$(mktemp -d -p "$DATA")
trap 'kill_all; rm -rf "$data"; cleanup' EXIT
check_words "node leader" "$ROWS"
check_words "$(load_names)" "$loads"
choose_servers
choose_counter
set_up rounds subscribers
gcc -shared -fPIC -O2 -o "$work/lockstep.so" bench/native/lockstep.c -ldl
count_servers
if ! table >/dev/null; then
    say "a count is above the baseline: measuring both programs again, to rule out an outlier"
    count_servers
fi
say "took $SECONDS s"

printf '## Counts for one request, by %s. %s connections, %s requests, %s strings of %s B, %s collections\n\n' \
    "$COUNTER" "$CLIENTS" "$REQUESTS" "$KEYS" "$VALUE_BYTES" "$COLLECTIONS"
table
