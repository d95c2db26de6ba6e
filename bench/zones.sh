#!/usr/bin/env bash
# Three nodes with distance between them, beside etcd: round trips, bytes between the nodes, and throughput. It needs root.
#
#   bench/zones.sh [trips] [bytes] [window]   all parts, or some
#
#   KVNODE=...               the program; without it, that of ./build.sh release
#   KVNODE_FLAGS=            for its nodes
#   BASELINE=...             another program of KvNode, for a column of its own
#   ETCD=...                 etcd's program; without it, Debian's
#   SERVERS="kvnode etcd"    and baseline, if BASELINE is set
#   TRIP_MS=50               trips: the round trip between two nodes. On a busy machine a longer one counts more exactly
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=5000
# shellcheck source=bench/stores.sh
. bench/stores.sh

SERVERS=${SERVERS:-kvnode ${BASELINE:+baseline }etcd}
parts=${*:-trips bytes window}
export NETWORK=zones$$ TRIP_MS=${TRIP_MS:-50} ORDERS=$work/orders NODE_PATH=$PWD/artifacts/clients/node_modules

start_member() { # server number
    local host=10.77.0.$2 flags=()
    if [ "$1" = etcd ]; then
        flags=(--name "$2" --data-dir "$work/$1-$2" --log-level error
            --listen-client-urls "http://$host:2379" --advertise-client-urls "http://$host:2379"
            --listen-peer-urls "http://$host:2380" --initial-advertise-peer-urls "http://$host:2380"
            --initial-cluster "1=http://10.77.0.1:2380,2=http://10.77.0.2:2380,3=http://10.77.0.3:2380")
    else
        [ "$1" != kvnode ] || read -ra flags <<<"${KVNODE_FLAGS:-}"
        flags+=(--addr "$host:4920" --data "$work/$1-$2" --protected-mode false --cluster-secret only-for-this-network)
        [ "$2" = 1 ] || flags+=(--join 10.77.0.1:4920)
    fi
    launch "$1-$2" ip netns exec "$NETWORK-$2" "${program[$1]}" "${flags[@]}"
}

# Each load has a new cluster, because a connection remembers its window and its distance.
run_load() { # server milliseconds load [mtu]
    local number
    say "$1: $3"
    bench/network.sh link "$NETWORK" all all "$2"
    for number in 1 2 3; do
        ip -n "$NETWORK-$number" link set peers mtu "${4:-1500}"
        start_member "$1" $number
    done
    ip netns exec "$NETWORK-clients" timeout --foreground 300 "$node_js" bench/zones.js "$1" "$3" >>"$results" || give_up "the load $3 of $1 failed"
    for number in 1 2 3; do stop "$1-$number" KILL; done
    rm -rf "${work:?}/$1"-?
}

print_table() {
    awk -F '\t' -v servers="$SERVERS" '
        !seen[$2]++ { rows[++count] = $2 }
        { cell[$1, $2] = $3 }
        END { columns = split(servers, names, " ")
              rows[-1] = "at the leader / at a follower"; rows[0] = "---"
              for (c = 1; c <= columns; c++) { cell[names[c], rows[-1]] = names[c]; cell[names[c], "---"] = "---" }
              for (r = -1; r <= count; r++) {
                  printf "| %s |", rows[r]
                  for (c = 1; c <= columns; c++) printf " %s |", cell[names[c], rows[r]]
                  print "" } }' "$results"
}

check_words "trips bytes window" "$parts"
check_words "kvnode baseline etcd" "$SERVERS"
require ip iproute2
[ -n "${KVNODE:-}" ] || ! has "$SERVERS" kvnode || ./build.sh release >&2
program+=([kvnode]=${KVNODE:-artifacts/release/kvnode} [etcd]=${ETCD:-etcd})
! has "$SERVERS" etcd || require "${ETCD:-etcd}" etcd-server
# shellcheck disable=SC2119
set_up
need_node_js
awk -v command=SET -v bytes=1000 -v keys=$KEYS -v phase=fresh -f bench/orders.awk | grep '^{' >"$ORDERS"
touch "$results"
bench/network.sh up "$NETWORK"
trap 'cleanup; bench/network.sh down "$NETWORK"' EXIT
for server in $SERVERS; do
    ! has "$parts" trips || run_load "$server" "$TRIP_MS" trips
    ! has "$parts" bytes || run_load "$server" 2 bytes
    if has "$parts" window && [ "$server" != etcd ]; then
        # With large packets, TCP's slow start does not hold back the first 50 KB.
        run_load "$server" 70 throughput 30000
        run_load "$server" 70 window 30000
    fi
done
print_table
say "took $SECONDS s"
