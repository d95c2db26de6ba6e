#!/usr/bin/env bash
# The change feed: processor time for a SET on one node, and the delay to a blocked reader of three nodes, beside etcd's Watch.
#
#   bench/feed.sh [cost] [delay]   both tables, or one
#
#   KVNODE=...         the program; without it, that of ./build.sh release
#   ETCD=...           delay: etcd's program; without it, Debian's
#   REPS=3             repetitions, after one that does not count
#   KEYS=200000
#   VALUE_BYTES=100    delay: at most 100
#   SETS=400000        cost: requests of one load, from 50 clients in pipelines of 16
#   MAXLEN=100000      cost: entries of a stream; below SETS, so that each counted write trims
#   ROW_SECONDS=2      delay: the time of one row in one repetition
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-200000}
COLLECTIONS=0
. bench/stores.sh
. bench/workloads.sh
. bench/etcd.sh

SETS=${SETS:-400000}
MAXLEN=${MAXLEN:-100000}
ROW_SECONDS=${ROW_SECONDS:-2}
parts=${*:-cost delay}
cost_servers="plain outside inside xadd"

measure_cost() {
    local server turn line command
    for server in $cost_servers; do
        program[$server]=$KVNODE
        KVNODE_THREADS=1 start_server "$server"
        load "$server" 0 $((KEYS - 1))
        flush "$server"
    done
    ask outside feed create feed other: values maxlen "$MAXLEN" >/dev/null
    ask inside feed create feed key: values maxlen "$MAXLEN" >/dev/null
    hold_stores
    for turn in $(seq 0 "$REPS"); do
        for server in $cost_servers; do
            command=(SET key:__rand_int__ "$value")
            [ "$server" != xadd ] || command=(XADD feed MAXLEN "$MAXLEN" '*' op put key key:__rand_int__ type string value "$value" left 0)
            line=$(timed_load "$server" "$SETS" -c 50 -P 16 -r "$KEYS" "${command[@]}") || give_up "the load of $server failed"
            [ "$turn" = 0 ] || echo "$server,$line" >>"$results"
        done
    done
    [ "$(ask inside xlen feed)" = "$MAXLEN" ] || give_up "the feed does not have $MAXLEN entries"
    for server in $cost_servers; do stop_server "$server"; done
}

print_cost() {
    printf '## Processor time for a SET of %s B. %s keys, MAXLEN %s, mean of %s\n\n' "$VALUE_BYTES" "$KEYS" "$MAXLEN" "$REPS"
    awk -F, -v reps="$REPS" '
        { us[$1] += $4 / reps }
        function row(title, time) { printf "| %s | %.2f | %.2f | %.2f |\n", title, time, time / us["plain"], time / by_hand }
        END { by_hand = us["plain"] + us["xadd"]
              print "| SET | µs | ratio to no feed | ratio to SET and XADD |\n|---|---|---|---|"
              row("no feed", us["plain"]); row("a key outside the prefix of a feed", us["outside"])
              row("a key in a feed with VALUES and MAXLEN", us["inside"]); row("no feed, but a second command: XADD with MAXLEN", by_hand); print "" }' "$results"
}

delays() { # change|xadd|expiry|watch leader|follower
    if [ "$1" = watch ]; then
        etcd_client watch "$2" 1 "$ROW_SECONDS"
    else
        find_roles cluster
        "$work/feeddelay" "$1" "${port[$leader]}" "${port[${!2}]}" "$ROW_SECONDS" "$VALUE_BYTES"
    fi
}

measure_delay() {
    local turn role kind
    require "$ETCD" etcd-server
    start_server cluster
    ask "$leader" feed create feed key: values >/dev/null
    start_etcd_nodes
    for turn in $(seq 0 "$REPS"); do
        for role in leader follower; do
            for kind in change xadd watch expiry; do delays $kind $role >>"$work/delays-$kind-$role"; done
        done
        [ "$turn" != 0 ] || rm "$work"/delays-*
    done
    stop_server cluster
    stop_server etcd
}

print_delay() {
    local role row
    printf '## Delay to a blocked reader. Three nodes, beside three of etcd %s\n\n' "$(etcd_version)"
    printf '| reader at | event | samples | median ms | p99 ms | greatest ms |\n|---|---|---|---|---|---|\n'
    for role in leader follower; do
        for row in "change:SET, in a feed" "xadd:XADD" "watch:Put, in etcd's Watch" "expiry:expiry, in a feed"; do
            sort -g "$work/delays-${row%:*}-$role" | awk -v title="$role | ${row#*:}" '{ms[NR] = $1}
                END {printf "| %s | %d | %.2f | %.2f | %.2f |\n", title, NR, ms[int((NR + 1) / 2)], ms[NR - int(NR / 100)], ms[NR]}'
        done
    done
    echo
}

check_words "cost delay" "$parts"
require redis-benchmark redis-tools
need_release_program
program[cluster]=$KVNODE
SERVERS=cluster set_up threadtime holdcache feeddelay etcdload
for part in $parts; do
    "measure_$part"
    "print_$part"
done
say "took $SECONDS s"
