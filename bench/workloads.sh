#!/usr/bin/env bash
# The data and the loads of values.sh and counts.sh. Sourced after stores.sh, once COLLECTIONS is set.
set -euo pipefail

data=$work/data # each run begins empty, because its lists grow
scale=$([ "${1:-}" = quick ] && echo 10 || echo 1)
value=$(printf "%0${VALUE_BYTES}d" 0)
fields="name __rand_int__ mail __rand_int__ city __rand_int__ plan __rand_int__ seen __rand_int__"

# name, requests, -P, how many keys it draws from, command. A word behind an underscore names a variant. "large" is one sorted set of KEYS members.
rows="
SET             50000  1 $KEYS SET key:__rand_int__ $value
SET            300000 16 $KEYS SET key:__rand_int__ $value
GET             60000  1 $KEYS GET key:__rand_int__
GET            600000 16 $KEYS GET key:__rand_int__
HSET           200000 16 $COLLECTIONS HSET user:__rand_int__ $fields
HGETALL        300000 16 $COLLECTIONS HGETALL user:__rand_int__
LPUSH          200000 16 $COLLECTIONS LPUSH list:__rand_int__ __rand_int__
EVALSHA        150000 16 $COLLECTIONS EVALSHA $sha 1 limit:__rand_int__ 60000
XADD           150000 16 1 XADD stream * field $value
ZADD_large     100000 16 $KEYS ZADD large __rand_int__ __rand_int__
ZRANGE_large   200000 16 1 ZRANGE large $((KEYS / 2)) $((KEYS / 2 + 9))
ZREVRANK_large 150000 16 $KEYS ZREVRANK large __rand_int__
SCAN           200000 16 1 SCAN 0
PUBLISH        400000 16 1 PUBLISH channel $value
PUBLISH_to_100  24000 16 1 PUBLISH channel100 $value
"

# Only counts.sh runs these. Some need steps (native/rounds.c) or a feed. A request is one pass through all steps.
# ZADD gives one of a set's ten members another score.
counted_rows="
ZADD        0 16 $COLLECTIONS ZADD board:__rand_int__ __rand_int__ player:5
ZRANGE      0 16 $COLLECTIONS ZRANGE board:__rand_int__ 0 9
MGET_10     0 16 $KEYS MGET $(printf 'key:__rand_int__ %.0s' {1..10})
BRPOP       0  1 1 BRPOP jobs 600 & LPUSH jobs $value
XREADGROUP  0  1 1 XREADGROUP GROUP workers __client_n__ COUNT 1 BLOCK 600000 STREAMS events > & XADD events __round_no__-* job $value ; XACK events workers __round_no__-__client_n__
connect     0  1 $KEYS RECONNECT ; AUTH default password ; GET key:__rand_int__
SET_outside 0 16 $KEYS SET key:__rand_int__ $value
"

load_names() { awk 'NF {print tolower($1) "-" $3}' <<<"$rows" | xargs; }

row_of() { awk -v wanted="$1" 'tolower($1) "-" $3 == wanted' <<<"$rows"; } # one of load_names

# Garnet ignores inline commands.
as_resp() { awk '{ printf "*%d\r\n", NF; for (i = 1; i <= NF; i++) printf "$%d\r\n%s\r\n", length($i), $i }'; }

collections() {
    awk -v keys="$COLLECTIONS" -v fields="$fields" 'BEGIN {
        gsub(/__rand_int__/, "000000000000", fields)
        for (member = 0; member < 10; member++) ten = ten " " member * keys / 10 " player:" member
        for (i = 0; i < keys; i++) printf "HSET user:%012d %s\nZADD board:%012d%s\n", i, fields, i, ten }' | as_resp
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

need_release_program() { [ -n "${KVNODE:-}" ] || { ./build.sh release >&2; KVNODE=artifacts/release/kvnode; }; }

start_loaded() { # server
    start_server "$1"
    load "$leader" 0 $((KEYS - 1))
    collections | ask "$leader" --pipe >/dev/null
    ask "$leader" script load "$script" >/dev/null
    say "$1: loaded $KEYS strings, and $COLLECTIONS hashes and sorted sets"
}

load_large_set() {
    awk -v keys="$KEYS" 'BEGIN {for (i = 0; i < keys; i++) printf "ZADD large %d %012d\n", i, i}' | as_resp | ask "$leader" --pipe >/dev/null
}

# Leaves nothing in the write buffers that the next load would pay for.
flush() { # server
    local node
    is_kvnode "$1" || return 0
    for node in $(nodes "$1"); do ask "$node" raftshrinklog >/dev/null; done
}
