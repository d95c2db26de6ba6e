#!/usr/bin/env bash
# A load for each command: the server's CPU time as a ratio to Redis with appendfsync always. bench/wide.sh [filter...]
#
# Without a filter it runs the default load of each command. A filter is "all", a family, a load, or a pattern of loads such as 'lrange*'.
# wide-loads.txt has the loads, and bench/README.md the method.
#
#   KVNODE=...        the program; without it, that of ./build.sh release
#   BASELINE=...      another program of KvNode, for columns of its own
#   REDIS=...         the peer
#   CPU_SECONDS=2     of KvNode for each load, after a warm-up of a quarter of that. Redis, and a load without a peer, get half
#   REPS=1            repetitions; the tables have the median
#   VIA=...           follower, shards or http: the loads take that way, and the peer is one node of KvNode. script: each command is in a script, at Redis too.
#                     Without a filter, http runs only a sample
#   PORTS=20000-29999 for the servers
#   PROFILES=...      a directory that gets perf's profile of each load and server
set -euo pipefail
REPS=${REPS:-1}
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=0
COLLECTIONS=0
. bench/stores.sh
. bench/workloads.sh

CPU_SECONDS=${CPU_SECONDS:-2}
VIA=${VIA:-}
PROFILES=${PROFILES:-}
table=bench/wide-loads.txt
subjects="kvnode${BASELINE:+ baseline}"
peer=$(has "follower shards http" "$VIA" && echo direct || echo redis)
baseline_files=baseline
half_seconds=$(awk -v seconds="$CPU_SECONDS" 'BEGIN {print seconds / 2}')
any_command='return redis.call(unpack(ARGV))'
not_in_scripts='^(transactions|scripts|channels|server|search) | (=>|&) | FEED '
http_sample=(get get/pipelined get/1kb set set/pipelined incr mget mget/100 hgetall hset lpush lrange/100 zadd zrange xadd)
export KVNODE_THREADS=1 KVNODE_SCRUB_INTERVAL=0

# By server: the data that it has now, and the ports for the data and for the loads.
declare -A holds data_port load_port

# Prints the chosen loads, each after its family.
choose() { # filter...
    local family name rest filter
    while read -r name rest; do
        case $name in
            '' | '#'* | data) ;;
            '['*) family=${name//[][]/} ;;
            *)
                [ $# != 0 ] || [[ $name = */* ]] || echo "$family $name $rest"
                for filter in "$@"; do
                    # shellcheck disable=SC2053 # a pattern
                    [[ $filter = all || $filter = "$family" || $name = $filter ]] && echo "$family $name $rest" && break
                done
                ;;
        esac
    done <"$table"
    return 0
}

start() { # server
    local way=$VIA
    [ "$1" != "$peer" ] || way=''
    case $way in
        follower)
            group[$1]="$1-1 $1-2 $1-3"
            start_server "$1"
            load_port[$1]=${port[$follower]}
            ;;
        shards)
            group[$1]="$1-1 $1-2 $1-3"
            start_three_shards "$1" "$1-front" --spread-keys 'k*'
            leader=$1-front-2 # not at the anchor shard, so that the other keys are forwarded
            ;;
        http)
            port[$1-http]=$(free_port)
            load_port[$1]=${port[$1-http]}
            KVNODE_FLAGS="${KVNODE_FLAGS:-} --http 127.0.0.1:${load_port[$1]}" start_server "$1"
            ;;
        *) start_server "$1" ;;
    esac
    data_port[$1]=${port[$leader]}
    load_port[$1]=${load_port[$1]:-${port[$leader]}}
    [ "$VIA" != script ] || digest=$(ask "$leader" script load "$any_command")
}

# Writes over shards need loose keys. Reads have none, so that they pay for their snapshot.
set_loose() { [ "$VIA" != shards ] || [ "$1" = "$peer" ] || redis-cli -e -p "${data_port[$1]}" config set loose-keys "$2" >/dev/null; } # server prefixes

# Gives a server a set of data, unless it still has it.
provide() { # server data
    local kind name requests template
    [ "${holds[$1]:-}" != "$2" ] || return 0
    holds[$1]=''
    set_loose "$1" 'k*'
    "$work/wideload" -l 1 "${data_port[$1]}" 1x1 1 FLUSHALL || return
    while read -r kind name requests template; do
        [ "$kind $name" = "data ${2%:*}" ] || continue
        "$work/wideload" -n "${2#*:}" -l "$requests" "${data_port[$1]}" 1x500 any "$template" || return
    done < <(grep '^data ' "$table")
    flush "$1"
    holds[$1]=$2
}

# Sets "options" for the current load.
set_options() { # server
    local node
    options=()
    for node in $(nodes "$1"); do
        options+=(-p "${pid[$node]}")
        ! is_kvnode "$1" || options+=(-f "${port[$node]}")
    done
    [[ $use = [-+] ]] || options+=(-l "$use")
    [ "$VIA" != http ] || [ "$1" = "$peer" ] || options+=(-h)
    # PFCOUNT may store its estimate in Redis, so no script that only reads may call it.
    [ "$VIA" != script ] || options+=(-w "EVALSHA$([[ $class = read* && $name != pfcount* ]] && echo _RO) $digest 0")
}

microseconds() { echo "${EPOCHREALTIME/[.,]/}"; }

# Runs the current load. One that uses its data up gets new data and runs again, until its time is over.
measure_load() { # server data seconds column
    local line node requests=0 nanoseconds=0 end
    end=$(($(microseconds) + $(awk -v seconds="$3" 'BEGIN {printf "%d", seconds * 1e6}')))
    set_options "$1"
    while :; do
        provide "$1" "$2" || return
        [ "$use" = - ] || holds[$1]=''
        set_loose "$1" "$([[ $class = read* ]] || echo 'k*')"
        for node in $(nodes "$1"); do start_perf "$node" "$node-${name//\//-}"; done
        line=$("$work/wideload" "${options[@]}" -n "${2#*:}" -s "$3" "${load_port[$1]}" "$clients" "$check" "$template") || line=''
        stop_perf
        [ -n "$line" ] || { holds[$1]='' && return 1; }
        requests=$((requests + ${line% *})) nanoseconds=$((nanoseconds + ${line#* }))
        [[ $use != [-+] && $(microseconds) -lt $end ]] || break
    done
    echo "$name,$family,$class,$4,$((nanoseconds / requests))" >>"$work/load.csv"
}

has_peer() { [ "$peer" = direct ] || { [[ $name != */own* ]] && grep -qxF "${name%%[/:]*}" "$work/commands"; }; }

# The same data with ten times n.
larger() { sed -E 's/:[0-9]+/&0/' <<<"$1"; } # data

measure_turn() { # turn
    local server
    if has_peer; then
        for server in $(rotated "$1" "$subjects $peer"); do
            measure_load "$server" "$data_set" "$([ "$server" = redis ] && echo "$half_seconds" || echo "$CPU_SECONDS")" "${server/#$peer/peer}" || return
        done
    else
        for server in $subjects; do measure_load "$server" "$data_set" "$half_seconds" "$server" || return; done
        measure_load larger "$(larger "$data_set")" "$half_seconds" larger
    fi
}

# A load that fails has no time at all.
measure_row() {
    local turn
    : >"$work/load.csv"
    for turn in $(seq "$REPS"); do
        measure_turn "$turn" 2>"$work/error" && continue
        echo "| \`$name\` | $(head -n 1 "$work/error" | cut -c 1-160) |" | tee -a "$work/failed" >&2
        return
    done
    cat "$work/load.csv" >>"$results"
    awk -F, '{line = line sprintf(", %s %.2f", $4, $5 / 1000)} END {print "  " $1 ", CPU µs" line}' "$work/load.csv" >&2
}

# KvNode's pages in use, and Redis's memory.
stored_bytes() { # server
    if is_kvnode "$1"; then
        echo $(($(info "$1" persistence store_file_bytes) - $(info "$1" persistence store_free_bytes)))
    else
        ask "$1" memory stats | awk 'last == "dataset.bytes"; {last = $0}'
    fi
}

# The first figure is taken with some lists, so that the difference has nothing but lists.
list_bytes() { # server
    local before
    provide "$1" ids:5
    before=$(stored_bytes "$1")
    provide "$1" ids:25
    echo $((($(stored_bytes "$1") - before) / 20))
}

print_list_bytes() {
    local server bytes at_redis
    at_redis=$(list_bytes redis)
    printf '\n## A list of 10,000 ids\n\n| server | bytes | ratio to Redis |\n| --- | --- | --- |\n'
    for server in $subjects; do
        bytes=$(list_bytes "$server")
        awk -v server="${server/kvnode/KvNode}" -v bytes="$bytes" -v redis="$at_redis" 'BEGIN {printf "| %s | %d | %.1f |\n", server, bytes, bytes / redis}'
    done
}

[ -z "$VIA" ] || check_words "follower shards script http" "$VIA"
for filter in "$@"; do [ -n "$(choose "$filter")" ] || { say "bench: '$filter' is no family and no load of $table"; exit 64; }; done
[ "$VIA$#" != http0 ] || set -- "${http_sample[@]}"
choose "$@" >"$work/loads"
[ "$VIA" != script ] || sed -i -E "/$not_in_scripts/d" "$work/loads"
[ -s "$work/loads" ] || { say "bench: a script can run none of these loads"; exit 64; }
[ -z "$PROFILES" ] || mkdir -p "$PROFILES"
need_release_program

# The server "larger" has the data of ten times the size, so that neither size is made again for each load.
SERVERS="$subjects $peer"
[ "$peer" = direct ] || SERVERS+=" larger"
program+=([kvnode]=$KVNODE [direct]=$KVNODE [larger]=$KVNODE)
set_up wideload holdcache
for server in $SERVERS; do start "$server"; done
# shellcheck disable=SC2119 # all stores
hold_stores
[ "$peer" = direct ] || ask redis command list >"$work/commands"

# First, while the stores have no free pages from other loads.
[ -n "$VIA" ] || ! grep -q '^lists rpush ' "$work/loads" || print_list_bytes >"$work/bytes"

while read -r -u 4 family name class clients data_set use check template; do measure_row; done 4<"$work/loads"
say "took $SECONDS s"

awk -F, -v peer="$([ "$peer" = redis ] && echo Redis || echo "one node")" -v has_baseline="${BASELINE:+1}" \
    -f <(echo "$awk_median") -f bench/wide.awk "$results"
[ ! -e "$work/bytes" ] || cat "$work/bytes"
[ -e "$work/failed" ] || exit 0
printf '\n## Failed loads\n\n| load | cause |\n| --- | --- |\n'
cat "$work/failed"
exit 70
