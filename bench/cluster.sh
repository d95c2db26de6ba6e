#!/usr/bin/env bash
# Three nodes beside three of etcd; bench/run.sh says what can be set.
set -euo pipefail
GATE_SECONDS=${GATE_SECONDS:-60}
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-100000}
DATA=$work
. bench/stores.sh
. bench/etcd.sh

quick=${1:-}
OPERATIONS=${OPERATIONS:-set get}
scale=$([ "$quick" = quick ] && echo 10 || echo 1)
etcd_seconds=$([ "$quick" = quick ] && echo 0.2 || echo 1.5)
random=(-d "$VALUE_BYTES" -r "$KEYS")

term() { info cluster-1 raft raft_term; }

# Programs that compile themselves while they run (.NET), or open files and fill buffers, are not measured at their start;
# etcdload warms its servers up itself.
warm_up() {
    local node
    find_roles cluster
    for node in "$leader" "$follower"; do
        redis_load "${port[$node]}" $((120000 / scale)) -t set -c 50 -P 1 "${random[@]}" >/dev/null
        redis_load "${port[$node]}" $((100000 / scale)) -t get -c 50 -P 1 "${random[@]}" >/dev/null
    done
}

etcd_load() { # verb role callers
    local line
    line=$(etcd_client "$1" "$2" "$3" "$etcd_seconds") || return
    cut -d, -f4 <<<"$line" >>"$work/etcd-client-cpu"
    cut -d, -f1-3 <<<"$line"
}

# redis-benchmark counts errors as answers; a node that gave one has not done the work.
kvnode_load() { # role requests args...
    local node errors
    find_roles cluster
    node=${!1}
    errors=$(info "$node" stats total_error_replies)
    redis_load "${port[$node]}" "${@:2}" || return
    info_is "$node" stats total_error_replies "$errors" || { say "bench: $node answered with errors"; return 1; }
}

# etcd has no pipelines, so no load has them.
workload() { # label leader|follower set|get connections requests
    local -A etcd_verb=([set]=put [get]=range)
    has "$OPERATIONS" "$3" || return 0
    for _ in $(seq "$REPS"); do
        measure cluster "$1" kvnode_load "$2" $(($5 / scale)) -t "$3" -c "$4" -P 1 "${random[@]}"
        measure etcd "$1" etcd_load "${etcd_verb[$3]}" "$2" "$4"
    done
    say "  $1 done"
}

all_workloads() {
    workload "SET -c 50" leader set 50 60000
    workload "SET -c 1" leader set 1 5000
    workload "SET -c 50 through a follower" follower set 50 40000
    workload "GET -c 50" leader get 50 80000
    workload "GET -c 1" leader get 1 12000
    workload "GET -c 50 at a follower" follower get 50 60000
}

table() {
    awk -F, "$awk_results"'
        END {
            print "| workload | kvnode | etcd | kvnode / etcd |\n|---|---|---|---|"
            for (l = 1; l <= count; l++) {
                kv = "cluster" SUBSEP labels[l]; etcd = "etcd" SUBSEP labels[l]
                times = ratio(kv, etcd)
                printf "| %s | %s | %s | %s |\n", labels[l], cell(kv), cell(etcd), times == "" ? "" : sprintf("%.2f", times) } }' "$results"
}

check_words "set get" "$OPERATIONS"
require redis-benchmark redis-tools
require "$ETCD" etcd-server
SERVERS=cluster set_up etcdload
c_tools
SECONDS=0

start_server cluster
load "$leader" 0 $((KEYS - 1))
term_at_start=$(term)
start_etcd_nodes
etcd_client load leader 1 0
say "loaded $KEYS keys into both clusters"
warm_up
all_workloads

printf '## Three nodes beside three of etcd %s. %s keys of %s B, median of %s%s\n\n' \
    "$(etcd_version)" "$KEYS" "$VALUE_BYTES" "$REPS" "${quick:+, QUICK: too short to quote}"
printf 'A cell has requests a second, p99, and the CPU seconds of all three servers for a million requests.\n\n'
table
sort -n "$work/etcd-client-cpu" | awk '{a[NR] = $1}
    END {printf "\nThe client of etcd took %s s of CPU per million calls (median).\n", a[int((NR + 1) / 2)]}'
echo "Elections of kvnode while it was measured: $(($(term) - term_at_start))."
say "took $SECONDS s, $gate_spent of them for the gate; $failures loads failed"
