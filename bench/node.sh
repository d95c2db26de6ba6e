#!/usr/bin/env bash
# One node beside its peers; bench/run.sh says what can be set.
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

quick=${1:-}
KEYS=${KEYS:-1000000}
KEYS_LARGE=${KEYS_LARGE:-5000000}
SYNC_DELAY_US=${SYNC_DELAY_US:-0}
SERVERS=${SERVERS:-kvnode redis-always redis-none garnet-aof garnet}
everyday="set get incr set_ex mget_10 mset_10 evalsha multi_5 scan publish_1 publish_50"
collections="hset hgetall_10 sadd zadd zrange_100 lpush rpop xadd"
OPERATIONS=${OPERATIONS-$everyday $collections}
scale=$([ "$quick" = quick ] && echo 5 || echo 1)

garnet_server() {
    local tools=artifacts/bench-tools
    if [ ! -x $tools/garnet-server ]; then
        dotnet tool install --tool-path $tools garnet-server --version 2.2.5 >/dev/null 2>&1 || return 1
    fi
    echo $tools/garnet-server
}

start() { # name
    local name=$1 dir=$work/$1 p=${port[$1]} delay=()
    mkdir -p "$dir"
    if [ "$SYNC_DELAY_US" != 0 ]; then
        delay=(strace -f --seccomp-bpf -o /dev/null -e trace=fdatasync,fsync
               -e "inject=fdatasync,fsync:delay_exit=$SYNC_DELAY_US")
    fi
    case $name in
        kvnode) "${delay[@]}" artifacts/kvnode/kvnode --addr "127.0.0.1:$p" --data "$dir" >"$dir.log" 2>&1 & ;;
        redis-always) "${delay[@]}" redis-server --port "$p" --save "" --appendonly yes --appendfsync always \
            --auto-aof-rewrite-percentage 0 --dir "$dir" >"$dir.log" 2>&1 & ;;
        redis-none) redis-server --port "$p" --save "" --appendonly no --dir "$dir" >"$dir.log" 2>&1 & ;;
        # Its native device needs a newer glibc than Debian 12's.
        garnet-aof) "$garnet" --port "$p" --memory 4g --aof --aof-commit-freq 1000 --device-type RandomAccess \
            --checkpointdir "$dir" >"$dir.log" 2>&1 & ;;
        garnet) "$garnet" --port "$p" --memory 4g >"$dir.log" 2>&1 & ;;
        *) say "bench: no server '$name'"; exit 64 ;;
    esac
    pid[$name]=$!
    until_true "the start of $name" ping_ok "$p"
    if [ "$SYNC_DELAY_US" != 0 ] && [[ $name = kvnode || $name = redis-always ]]; then
        pid[$name]=$(pgrep -P "${pid[$name]}" | head -1)
    fi
}

# What a server holds when it has come to rest; KvNode flushes its write buffer 30 s after the last write at the latest.
settle() { [ "$1" = kvnode ] && sleep 35 || sleep 3; }

# A row of the table on every server that knows its command.
workload() { # name requests connections pipeline command...
    local name rep label="${1//_/ } -c $3 -P $4" able=() once=("${@:5}")
    for name in $SERVERS; do
        # Garnet did not end this row within twenty minutes.
        [[ $name != garnet* || $1 != SCAN ]] || continue
        if redis-cli -e -p "${port[$name]}" "${once[@]//__rand_int__/1}" >/dev/null 2>&1; then able+=("$name"); else say "  $name refuses $1"; fi
    done
    for rep in $(seq "$REPS"); do
        for name in "${able[@]}"; do measure "$name" "$label" run_load "${port[$name]}" $(($2 / scale)) "${@:3}"; done
    done
    say "  $label done"
}

# Inline commands: a hash of ten fields for each key, and one hash, set and sorted set with a member for each key.
members() {
    awk -v keys="$KEYS" -v value="$(printf %010d 0)" 'BEGIN {
        for (field = 0; field < 10; field++) ten = ten " field:" field " " value
        for (i = 0; i < keys; i++) {
            member = sprintf("%012d", i)
            printf "HSET ten:%s%s\r\nHSET large:hash %s %s\r\n", member, ten, member, value
            printf "SADD large:set %s\r\nZADD large:board %d %s\r\n", member, i, member
            if (i < 200) printf "ZADD small:board %d %s\r\n", i, member } }'
}

run_load() { # port requests connections pipeline command...
    if [ "$5" = MULTI ]; then
        "$work/multiload" "${@:1:4}" "$KEYS" $VALUE_BYTES
    elif [ "$5" = PUBLISH ]; then
        publish_load "$@"
    else
        redis_load "$1" "$2" -c "$3" -P "$4" -r "$KEYS" "${@:5}"
    fi
}

# Sets restart_ms. Not for a subshell: the new process's number must be kept.
restart() { # name signal
    local began
    stop "$1" "$2"
    began=$(date +%s%N)
    start "$1"
    restart_ms=$((($(date +%s%N) - began) / 1000000))
}

table() {
    awk -F, -v servers="$SERVERS" "$awk_results"'
        END {
            m = split(servers, list, " ")
            printf "| workload |"; for (i = 1; i <= m; i++) printf " %s |", list[i]; print " kvnode / redis-always |"
            printf "|---|"; for (i = 1; i <= m; i++) printf "---|"; print "---|"
            for (l = 1; l <= count; l++) {
                printf "| %s |", labels[l]
                for (i = 1; i <= m; i++) printf " %s |", cell(list[i] SUBSEP labels[l])
                r = ratio("kvnode" SUBSEP labels[l], "redis-always" SUBSEP labels[l])
                if (r) printf " **%.2f** |\n", r; else print " |" } }' "$results"
}

require redis-server redis-server
require redis-benchmark redis-tools
require gcc gcc
[ "$SYNC_DELAY_US" = 0 ] || require strace strace
./build.sh >&2
c_tools
gcc -O2 -o "$work/multiload" bench/native/multiload.c
gcc -O2 -o "$work/subscribers" bench/native/subscribers.c
garnet=$(garnet_server) || { say "bench: garnet-server cannot be installed here; left out"
                             SERVERS=$(tr ' ' '\n' <<<"$SERVERS" | grep -v garnet | tr '\n' ' '); }

for name in $SERVERS; do
    port[$name]=$(free_port)
    start "$name"
    load "$name" 0 $((KEYS - 1))
done
say "loaded $KEYS keys into: $SERVERS"

times() { printf "$2 %.0s" $(seq "$1"); }
key=key:__rand_int__
value=$(printf "%0${VALUE_BYTES}d" 0)
for name in $SERVERS; do redis-cli -p "${port[$name]}" script load "$script" >/dev/null; done

any_wanted() { # operations...
    local operation
    for operation in "$@"; do [[ " $OPERATIONS " != *" $operation "* ]] || return 0; done
    return 1
}
if any_wanted $collections; then
    for name in $SERVERS; do members | redis-cli -p "${port[$name]}" --pipe >/dev/null; done
    say "loaded collections of $KEYS members"
fi

# name, requests, -c, -P, command
rows="
SET      150000 50  1 SET $key $value
SET     1000000 50 16 SET $key $value
SET     1500000 50 64 SET $key $value
SET       20000  1  1 SET $key $value
GET      150000 50  1 GET $key
GET     1000000 50 16 GET $key
GET     1500000 50 64 GET $key
GET       20000  1  1 GET $key
INCR    1000000 50 16 INCR counter:__rand_int__
SET_EX  1000000 50 16 SET $key $value EX 3600
MGET_10  200000 50 16 MGET $(times 10 "$key")
MSET_10  200000 50 16 MSET $(times 10 "$key $value")
EVALSHA  300000 50 16 EVALSHA $sha 1 limit:__rand_int__ 60000
MULTI_5  100000 50 16 MULTI
SCAN     200000 50 16 SCAN 0 COUNT 10
PUBLISH_1  500000 50 16 PUBLISH to:1 $value
PUBLISH_50 100000 50 16 PUBLISH to:50 $value

HSET             1000000 50 16 HSET hash:__rand_int__ field $value
HSET_large       1000000 50 16 HSET large:hash __rand_int__ $value
HGETALL_10        300000 50 16 HGETALL ten:__rand_int__
SADD             1000000 50 16 SADD set:__rand_int__ __rand_int__
SADD_large       1000000 50 16 SADD large:set new:__rand_int__
ZADD             1000000 50 16 ZADD board:__rand_int__ 1 __rand_int__
ZADD_large       1000000 50 16 ZADD large:board __rand_int__ __rand_int__
ZRANGE_100        100000 50 16 ZRANGE small:board 50 149
ZRANGE_100_large  100000 50 16 ZRANGE large:board $((KEYS / 2)) $((KEYS / 2 + 99))
LPUSH            1000000 50 16 LPUSH list:__rand_int__ $value
RPOP             1000000 50 16 RPOP list:__rand_int__
LPUSH_large      1000000 50 16 LPUSH large:list $value
RPOP_large       1000000 50 16 RPOP large:list
XADD             1000000 50 16 XADD stream:__rand_int__ * field $value
XADD_large       1000000 50 16 XADD large:stream * field $value
"
: >"$results"
set -f # the star of XADD is no pattern
while read -r name row; do
    [[ -z $name || " ${OPERATIONS^^} " != *" ${name%_large} "* ]] || workload "$name" $row
done <<<"$rows"
set +f

echo "## Throughput, $KEYS keys of $VALUE_BYTES B, median of $REPS (req/s, p99, server CPU seconds per million)"
echo
table
echo
echo "## Memory and restart"
echo
echo "| server | RSS MiB, $KEYS keys | restart after SIGTERM | restart after kill -9 | RSS MiB, $KEYS_LARGE keys |"
echo "|---|---|---|---|---|"
for name in $SERVERS; do
    settle "$name"
    small=$(memory "${pid[$name]}")
    restart "$name" TERM
    clean=$restart_ms
    restart "$name" KILL
    dirty=$restart_ms
    large=""
    if [ "$quick" != quick ]; then
        load "$name" "$KEYS" $((KEYS_LARGE - 1))
        settle "$name"
        large=$(memory "${pid[$name]}")
    fi
    keys=$(redis-cli -p "${port[$name]}" dbsize)
    echo "| $name | ${small/ / + mapped } | $clean ms | $dirty ms | ${large/ / + mapped } (DBSIZE $keys) |"
    if [ "$name" = kvnode ] && [ "$quick" != quick ]; then
        pivot=$(redis-benchmark -p "${port[$name]}" -n 20000 -c 1 -r "$KEYS_LARGE" --csv \
            KEYS 'key:*' PIVOT key:__rand_int__ LIMIT 100 2>/dev/null | tail -1)
    fi
    [ "$name" = kvnode ] || stop "$name" TERM
done
if [ -n "${pivot:-}" ]; then
    echo
    echo "A PIVOT page of 100 keys out of $KEYS_LARGE, -c 1 (rps, avg, min, p50, p95, p99, max ms): $(cut -d, -f2- <<<"$pivot" | tr -d '"')"
fi
