#!/usr/bin/env bash
# Three nodes beside a Valkey primary with two replicas and WAITAOF: CPU time, throughput and latency. bench/replicated.sh [load...]
#
# The loads: set list zset set_270kb set_1mb. bench/README.md has the method.
#
#   KVNODE=...                the program; without it, that of ./build.sh release
#   BASELINE=...              another program of KvNode, for three nodes of its own
#   VALKEY=valkey-server
#   SERVERS="cluster replicated"   and old-cluster, if BASELINE is set. Without replicated, which is Valkey, there are no ratios
#   KVNODE_FLAGS=             more flags for each node
#   REPS=3                    repetitions, after a short one that does not count
#   PERCENT=100               of each load's requests
#   CLIENTS=                  in place of each load's clients or producers
#   QUIET_SECONDS=10          each repetition waits until the disk has been quiet for so long; 0 does not wait
#   PROFILES=...              a directory that gets perf's profiles of the leader and of a follower, from the last repetition
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=0
COLLECTIONS=0
. bench/stores.sh
. bench/workloads.sh

SERVERS=${SERVERS:-cluster ${BASELINE:+old-cluster }replicated}
PERCENT=${PERCENT:-100}
PROFILES=${PROFILES:-}

# Valkey has one I/O thread too.
export KVNODE_THREADS=${KVNODE_THREADS:-1}

# The pass that follows a start would count for whichever load runs then.
export KVNODE_SCRUB_INTERVAL=0

# name, requests or jobs, clients or producers, keys, bytes of a value, and the table's cell
table="
set       50000 50 10000     100 \`SET\` of 100 B
list      15000  8     0       0 \`LPUSH\` and a waiting \`BRPOP\`
zset      15000  8     0       0 \`ZADD\` and a waiting \`BZPOPMIN\`
set_270kb  1500 16   100  270000 \`SET\` of 270 KB
set_1mb     400 16   100 1000000 \`SET\` of 1 MB
"
all_loads=$(awk 'NF {print $1}' <<<"$table" | xargs)
loads=${*:-$all_loads}

# A load that writes pays for its flush, at all nodes.
run_load() { # server requests
    WAITAOF=$(waitaof_for "$1") "$work/appload" "${name%_*}" "${port[$leader]}" "$2" "${CLIENTS:-$clients}" "$keys" "$bytes" ||
        give_up "the load $name failed at $1"
    await "the catch-up of $1" has_caught_up "$1"
    flush "$1"
}

page_faults() { awk '{print $10 + $12}' "/proc/${pid[$1]}/stat"; } # node

# Prints the nanoseconds of CPU time of the leader and of all nodes, then their page faults.
counters() { # server
    local node ns=0 faults=0
    for node in $(nodes "$1"); do
        ns=$((ns + $("$work/threadtime" "${pid[$node]}")))
        faults=$((faults + $(page_faults "$node")))
    done
    echo "$("$work/threadtime" "${pid[$leader]}"),$ns,$(page_faults "$leader"),$faults"
}

measure_load() { # server
    local before after measured_leader
    await_quiet_disk
    find_roles "$1"
    measured_leader=$leader
    start_perf "$leader" "$1-$name-leader"
    start_perf "$follower" "$1-$name-follower"
    before=$(counters "$1")
    run_load "$1" "$requests" >"$work/line"
    after=$(counters "$1")
    stop_perf
    find_roles "$1"
    [ "$leader" = "$measured_leader" ] || give_up "$1 changed its leader during the load $name"
    echo "$title,$1,$requests,$(<"$work/line"),$before,$after" >>"$results"
}

measure_in_turns() {
    local server turn
    for server in $(rotated "$rotation" "$SERVERS"); do
        start_server "$server"
        run_load "$server" $((requests / 2 + 1)) >/dev/null
    done
    for turn in $(seq "$REPS"); do
        for server in $(rotated $((rotation + turn - 1)) "$SERVERS"); do measure_load "$server"; done
    done
    for server in $SERVERS; do stop_server "$server"; done
    rm -rf "${data:?}"/*
    say "  $name done"
}

# A line of the results has: load, server, requests, rate, p50, p99, the four counters before, and the four after.
print_tables() {
    awk -F, -v servers="$SERVERS" "$awk_median"'
        { key = $1 SUBSEP $2; n[key]++; requests[key] += $3; rate[key, n[key]] = $4; p50[key, n[key]] = $5; p99[key, n[key]] = $6
          for (i = 1; i <= 4; i++) spent[key, i] += $(10 + i) - $(6 + i)
          if (!seen[$1]++) loads[++load_count] = $1 }
        function each(key, counter) { return spent[key, counter] / requests[key] }
        function print_figures(load, server,   key) {
            key = load SUBSEP server
            printf "| %s | %s | %.0f | %.1f | %.1f | %.1f | %.1f | %.2f | %.2f |\n", load, title[server], median(rate, key), median(p50, key),
                median(p99, key), each(key, 1) / 1000, each(key, 2) / 1000, each(key, 3), each(key, 4) }
        function print_ratios(load, server,   key, peer) {
            key = load SUBSEP server; peer = load SUBSEP "replicated"
            printf "| %s | %s | %.2f | %.2f | %.2f | %.2f |\n", load, title[server], each(key, 1) / each(peer, 1), each(key, 2) / each(peer, 2),
                median(rate, key) / median(rate, peer), median(p99, key) / median(p99, peer) }
        END { count = split(servers, names, " ")
              title["cluster"] = "KvNode"; title["old-cluster"] = "baseline"; title["replicated"] = "Valkey"
              print "| load | server | requests a second | p50 ms | p99 ms | CPU µs, leader | CPU µs, all three | page faults, leader | page faults, all three |"
              print "| --- | --- | --- | --- | --- | --- | --- | --- | --- |"
              for (l = 1; l <= load_count; l++) for (s = 1; s <= count; s++) print_figures(loads[l], names[s])
              if (servers !~ /replicated/) exit
              print "\n| ratio to Valkey with two replicas | server | CPU time, leader | CPU time, all three | throughput | p99 |"
              print "| --- | --- | --- | --- | --- | --- |"
              for (l = 1; l <= load_count; l++) for (s = 1; s <= count; s++) if (names[s] != "replicated") print_ratios(loads[l], names[s]) }' "$results"
}

check_words "$all_loads" "$loads"
check_words "cluster old-cluster replicated" "$SERVERS"
[ -z "$PROFILES" ] || mkdir -p "$PROFILES"
need_release_program
program+=([cluster]=$KVNODE)
set_up appload threadtime quiet
rotation=0
for name in $loads; do
    read -r _ requests clients keys bytes title < <(grep "^$name " <<<"$table")
    requests=$((requests * PERCENT / 100))
    measure_in_turns
    rotation=$((rotation + 1))
done
say "took $SECONDS s"

printf '## Three nodes beside a replicated Valkey. Counts for one request or job are means of %s repetitions, the others medians\n\n' "$REPS"
print_tables
