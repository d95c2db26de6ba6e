#!/usr/bin/env bash
# Clusters of three nodes for cluster.sh and loss.sh: their start and their leader. Sourced after common.sh.
set -euo pipefail

group[kvnode]="kvnode-1 kvnode-2 kvnode-3"
group[dotnext]="dotnext-1 dotnext-2 dotnext-3"

# By name: a function that gets the command, and execs it.
declare -A launcher

launch() { # name command...
    mkdir -p "$work/$1"
    ${launcher[$1]:+"${launcher[$1]}"} "${@:2}" >>"$work/$1.log" 2>&1 &
    pid[$1]=$!
}

# Sets "slow": it stands in front of a server's command and makes each sync of its disk longer. Empty without a delay.
set_delay() { # microseconds
    slow=()
    [ "$1" = 0 ] || slow=(env "SLOWSYNC_US=$1" "LD_PRELOAD=$work/slowsync.so")
}

build_slowsync() { gcc -shared -fPIC -O2 -o "$work/slowsync.so" bench/native/slowsync.c -ldl; }

# The program that puts DotNext.Net.Cluster behind SET and GET.
build_dotnext() { dotnet build bench/DotNextPeer -c Release -nodeReuse:false -p:UseSharedCompilation=false >"$work/build.log" 2>&1 ||
    { cat "$work/build.log" >&2; exit 70; }; }

# Starts a node of kvnode or dotnext, for the first time or again.
start_node() { # name
    local name=$1 other command
    case $name in
        kvnode-*)
            command=("${KVNODE:-artifacts/kvnode/kvnode}" --addr "127.0.0.1:${port[$name]}" --data "$work/$name")
            [ "$name" = kvnode-1 ] || command+=(--join "127.0.0.1:${port[kvnode-1]}")
            ;;
        dotnext-*)
            command=(artifacts/bin/DotNextPeer/release/dotnext-peer "$work/$name" "${port[$name]}:${port[$name-raft]}")
            for other in ${group[dotnext]}; do
                [ "$other" = "$name" ] || command+=("${port[$other]}:${port[$other-raft]}")
            done
            ;;
    esac
    launch "$name" "${slow[@]}" "${command[@]}"
    until_true "the start of $name" ping_ok "${port[$name]}"
}

# Starts three nodes and waits until they are one cluster.
start_cluster() { # kvnode|dotnext
    local name
    for name in ${group[$1]}; do
        port[$name]=$(free_port)
        port[$name-raft]=$(free_port)
    done
    for name in ${group[$1]}; do start_node "$name"; done
    [ "$1" != kvnode ] || until_true "the cluster of three" has_three_voters
    find_roles "$1"
}

has_three_voters() { [ "$(redis-cli -p "${port[kvnode-1]}" info raft | grep -c ',voter=1,')" = 3 ]; }

# Sets leader and follower, two names. A cluster that has just changed its leader may not know it yet.
find_roles() { # kvnode|dotnext
    leader=''
    until_true "a leader of $1" find_leader "$1"
    for follower in ${group[$1]}; do [ "$follower" = "$leader" ] || break; done
}

# Asks the nodes that run.
find_leader() { # kvnode|dotnext
    local name address
    for name in ${group[$1]}; do
        [ -n "${pid[$name]:-}" ] && address=$(timeout 5 redis-cli -p "${port[$name]}" raftleader 2>/dev/null) || continue
        for leader in ${group[$1]}; do
            [ "127.0.0.1:${port[$leader]}" != "$address" ] || [ -z "${pid[$leader]:-}" ] || return 0
        done
    done
    return 1
}
