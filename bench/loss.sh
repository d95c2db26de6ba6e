#!/usr/bin/env bash
# Does a cluster lose writes that it has acknowledged? bench/loss.sh [rounds]
#
# Each round tells the same story to three KvNodes and to three nodes on DotNext.Net.Cluster:
#   1. One follower is killed. The other one's disk is slow: each sync takes SYNC_US longer. A majority now needs that follower.
#   2. A client sends 100 SETs to the leader and reads the replies.
#   3. At the last OK, kill -9 ends the slow follower and the leader. The leader never comes back.
#   4. The two followers start again, with quick disks, and elect a leader.
# Two of three nodes are there with their disks intact, so Raft promises that every acknowledged write is there too.
#
#   SERVERS="cluster dotnext"   cluster is KvNode
#   KVNODE= DOTNEXT=            the programs; without them the script builds KvNode and bench/DotNextPeer
#   SYNC_US=300000
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=0 DATA=$work
. bench/stores.sh

rounds=${1:-5}
SERVERS=${SERVERS:-cluster dotnext}
SYNC_US=${SYNC_US:-300000}
writes=100
group[dotnext]="dotnext-1 dotnext-2 dotnext-3"
declare -A title=([cluster]=KvNode [dotnext]=DotNext.Net.Cluster)

build_dotnext() {
    dotnet build bench/DotNextPeer -c Release -nodeReuse:false -p:UseSharedCompilation=false >&2
    DOTNEXT=artifacts/bin/DotNextPeer/release/dotnext-peer
}

# A node of DotNext gets its own two ports, and then those of the other members.
start_dotnext() { # node
    local other members=("${port[$1]}:${port[$1-raft]}")
    for other in $(nodes dotnext); do [ "$other" = "$1" ] || members+=("${port[$other]}:${port[$other-raft]}"); done
    launch "$1" "$DOTNEXT" "$(directory "$1")" "${members[@]}"
}

start_node() { # server node
    if [ "$1" = dotnext ]; then start_dotnext "$2"; else start_kvnode "$1" "$2"; fi
    await "the start of $2" ping_ok "${port[$2]}"
}

start_dotnext_cluster() {
    local node
    for node in $(nodes dotnext); do
        mkdir -p "$(directory "$node")"
        port[$node]=$(free_port)
        port[$node-raft]=$(free_port)
    done
    for node in $(nodes dotnext); do start_node dotnext "$node"; done
    find_roles dotnext
}

with_slow_syncs() { SLOWSYNC_US=$SYNC_US LD_PRELOAD=$work/slowsync.so exec "$@"; } # command...

# A node without a quorum may never answer.
try_to_ask() { timeout 15 redis-cli -p "${port[$1]}" "${@:2}" 2>/dev/null; } # node command...

# True when a node gives the write from before the story: it has caught up, or it leads and can answer.
has_first_write() { [ "$(try_to_ask "$1" get first)" = kept ]; }

set_first_write() { [ "$(try_to_ask "$leader" set first kept)" = OK ]; }

# Kills one follower, and gives the other one a slow disk.
slow_the_majority() { # server
    for stopped in ${group[$1]}; do [[ $stopped = "$leader" || $stopped = "$follower" ]] || break; done
    stop "$follower" KILL
    launcher[$follower]=with_slow_syncs
    start_node "$1" "$follower"
    launcher[$follower]=''
    until_true "catching up" has_first_write "$follower"
    stop "$stopped" KILL
}

# Sets "acknowledged": how many SETs were answered OK. None are if an election came in between.
write_to_leader() {
    local answer
    acknowledged=0
    exec 3<>"/dev/tcp/127.0.0.1/${port[$leader]}"
    seq -f "SET key:%.0f kept" $writes >&3 || true
    while [ $acknowledged -lt $writes ] && IFS= read -r -t 20 answer <&3 && [ "$answer" = $'+OK\r' ]; do
        acknowledged=$((acknowledged + 1))
    done
    exec 3>&-
}

# Sets "lost": how many of the acknowledged writes the new leader does not have.
count_lost() {
    local answers
    answers=$(seq -f "GET key:%.0f" "$acknowledged" | try_to_ask "$leader" | sed 's/^$/lost/')
    lost=$(grep -cx lost <<<"$answers") || true
    [ "$(grep -cxE 'kept|lost' <<<"$answers")" = "$acknowledged" ] || { say "bench: the new leader did not answer"; exit 70; }
}

run_round() { # server
    local name stopped acknowledged lost
    if [ "$1" = dotnext ]; then start_dotnext_cluster; else start_server "$1"; fi
    until_true "the first write" set_first_write
    slow_the_majority "$1"
    write_to_leader
    stop "$follower" KILL
    stop "$leader" KILL
    start_node "$1" "$follower"
    start_node "$1" "$stopped"
    find_roles "$1"
    until_true "an answer of the new leader" has_first_write "$leader"
    count_lost
    say "  $1: $lost of $acknowledged acknowledged writes lost"
    echo "$1 $acknowledged $lost" >>"$results"
    for name in ${group[$1]}; do
        [ -z "${pid[$name]:-}" ] || stop "$name" KILL
        rm -rf "$(directory "$name")"
    done
}

check_words "cluster dotnext" "$SERVERS"
# shellcheck disable=SC2119 # it needs none of the tools that set_up builds
SERVERS=cluster set_up
gcc -shared -fPIC -O2 -o "$work/slowsync.so" bench/native/slowsync.c -ldl
if has "$SERVERS" dotnext && [ -z "${DOTNEXT:-}" ]; then build_dotnext; fi
for round in $(seq "$rounds"); do
    say "round $round"
    for name in $SERVERS; do run_round "$name"; done
done
echo "| three nodes | rounds | rounds with a loss | acknowledged writes | lost |"
echo "|---|---|---|---|---|"
for name in $SERVERS; do
    awk -v name="$name" -v title="${title[$name]}" '$1 == name {rounds++; bad += $3 > 0; all += $2; lost += $3}
        END {printf "| %s | %d | %d | %d | **%d** |\n", title, rounds, bad, all, lost}' "$results"
done
