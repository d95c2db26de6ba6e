#!/usr/bin/env bash
# The data and the loads of values.sh, cost.sh, counts.sh and feed.sh. Sourced after stores.sh, once COLLECTIONS is set.
set -euo pipefail

data=$work/data # each run begins empty, because its lists grow
scale=$([ "${1:-}" = quick ] && echo 10 || echo 1)
value=$(printf "%0${VALUE_BYTES}d" 0)
fields="name __rand_int__ mail __rand_int__ city __rand_int__ plan __rand_int__ seen __rand_int__"

# name, requests, -P, how many keys it draws from, command. ZADD gives one of a set's ten members another score.
rows="
SET      100000  1 $KEYS SET key:__rand_int__ $value
SET      600000 16 $KEYS SET key:__rand_int__ $value
GET      150000  1 $KEYS GET key:__rand_int__
GET     1000000 16 $KEYS GET key:__rand_int__
HSET     400000 16 $COLLECTIONS HSET user:__rand_int__ $fields
HGETALL  600000 16 $COLLECTIONS HGETALL user:__rand_int__
ZADD     500000 16 $COLLECTIONS ZADD board:__rand_int__ __rand_int__ player:5
ZRANGE   600000 16 $COLLECTIONS ZRANGE board:__rand_int__ 0 9
LPUSH    500000 16 $COLLECTIONS LPUSH list:__rand_int__ __rand_int__
EVALSHA  300000 16 $COLLECTIONS EVALSHA $sha 1 limit:__rand_int__ 60000
"

# A word behind an underscore names a variant. "large" is one sorted set of KEYS members.
further_rows="
MGET_10      100000 16 $KEYS MGET $(printf 'key:__rand_int__ %.0s' {1..10})
XADD         200000 16 1 XADD stream * field $value
ZADD_large   100000 16 $KEYS ZADD large __rand_int__ __rand_int__
ZRANGE_large 200000 16 1 ZRANGE large $((KEYS / 2)) $((KEYS / 2 + 9))
ZREVRANK_large 200000 16 $KEYS ZREVRANK large __rand_int__
SCAN         200000 16 1 SCAN 0
PUBLISH      400000 16 1 PUBLISH channel $value
PUBLISH_to_100 40000 16 1 PUBLISH channel100 $value
"

# Only counts.sh runs these, because they need steps (native/rounds.c) or a feed. A request is one pass through all steps.
counted_rows="
BRPOP       0  1 1 BRPOP jobs 600 & LPUSH jobs $value
XREADGROUP  0  1 1 XREADGROUP GROUP workers __client_n__ COUNT 1 BLOCK 600000 STREAMS events > & XADD events __round_no__-* job $value ; XACK events workers __round_no__-__client_n__
connect     0  1 $KEYS RECONNECT ; AUTH default password ; GET key:__rand_int__
SET_outside 0 16 $KEYS SET key:__rand_int__ $value
"

load_names() { awk 'NF {print tolower($1) "-" $3}' <<<"$rows" | xargs; }

row_of() { awk -v wanted="$1" 'tolower($1) "-" $3 == wanted' <<<"$rows"; } # one of load_names

collections() {
    awk -v keys="$COLLECTIONS" -v fields="$fields" 'BEGIN {
        gsub(/__rand_int__/, "000000000000", fields)
        for (member = 0; member < 10; member++) ten = ten " " member * keys / 10 " player:" member
        for (i = 0; i < keys; i++) printf "HSET user:%012d %s\r\nZADD board:%012d%s\r\n", i, fields, i, ten }'
}

# Sets "leader", the node to which clients connect.
aim_at() { # server
    leader=$1
    ! is_cluster "$1" || find_roles "$1"
}

# redis-benchmark counts errors as answers; a server that gave one has not done the work.
checked_load() { # server requests args...
    local errors
    aim_at "$1"
    errors=$(info "$leader" stats total_error_replies)
    redis_load "${port[$leader]}" "${@:2}" || return
    info_is "$leader" stats total_error_replies "$errors" || { say "bench: $1 answered with errors"; return 1; }
}

# Prints microseconds for one request: all threads, the loops, raft, wal, apply and the flush. The busiest loop's share follows.
spent() { # requests
    awk -v requests="$1" '
        NR == FNR { before[$1] = $2; if ($3 == "sockets") loops[$1] = 1; next }
        { delete loops[$1]; us = ($2 - before[$1]) / requests / 1000; of[$3] += us; if ($3 == "sockets" && us > busiest) busiest = us }
        END { for (loop in loops) print "bench: loop " loop " was replaced during a load; its time counts only in all threads" >"/dev/stderr"
              print of["all"], of["sockets"] + 0, of["raft"] + 0, of["wal"] + 0, of["apply"] + 0, of["kv-flush"] + 0, busiest ? busiest / of["sockets"] : 0 }
    ' OFS=, "$work/before" "$work/after"
}

# Prints "requests a second,p99 ms," and what "spent" prints. It fails if the load does, or if the leader changes.
timed_load() { # server requests args...
    local node line
    aim_at "$1"
    node=$leader
    "$work/threadtime" "${pid[$node]}" >"$work/before" || return
    line=$(checked_load "$@") || return
    ! is_kvnode "$1" || ask "$node" raftshrinklog >/dev/null || return
    "$work/threadtime" "${pid[$node]}" >"$work/after" || return
    aim_at "$1"
    [ "$leader" = "$node" ] && echo "${line%,*},$(spent "$2")"
}

need_release_program() { [ -n "${KVNODE:-}" ] || { ./build.sh release >&2; KVNODE=artifacts/release/kvnode; }; }

start_loaded() { # server
    start_server "$1"
    load "$leader" 0 $((KEYS - 1))
    collections | ask "$leader" --pipe >/dev/null
    ask "$leader" script load "$script" >/dev/null
    say "$1: loaded $KEYS strings, and $COLLECTIONS hashes and sorted sets"
}

load_large_set() {
    awk -v keys="$KEYS" 'BEGIN {for (i = 0; i < keys; i++) printf "ZADD large %d %012d\r\n", i, i}' | ask "$leader" --pipe >/dev/null
}

# Leaves nothing in the write buffers that the next load would pay for.
flush() { # server
    local node
    is_kvnode "$1" || return 0
    for node in $(nodes "$1"); do ask "$node" raftshrinklog >/dev/null; done
}
