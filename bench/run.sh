#!/usr/bin/env bash
# KvNode beside its peers, interleaved: bench/run.sh cluster|values... [quick]
#
#   cluster   three nodes beside three of etcd: throughput, p99 and server CPU of SET and GET
#   values    one node and three beside Redis, Valkey and Garnet, about ten minutes: strings, collections and a
#             script. bench/README.md says how to install and name these peers
#   quick     a tenth of the work: does it run? The figures are too short to quote.
#
# Tables go to standard output, as Markdown; what is being done to standard error. Needs redis-tools, gcc, and for the
# cluster etcd-server (installed when run as root).
#
#   KVNODE=...        the program; without it, that of ./build.sh
#   REPS=3            repetitions; the median is printed
#   GATE_NS=150       a repetition counts only between two cache-line round trips below this (0 = no gate)
#   GATE_SECONDS=60   time the gate may cost in all; then repetitions are taken as they come
#   KEYS=...          keys that are read and written (values: 1000000, cluster: 100000)
#   OPERATIONS="set get"   rows of the table (values: also mget, scan and the others that values.sh knows)
#   cluster only:
#   ETCD=etcd
#   values only:
#   SERVERS="kvnode cluster redis valkey garnet"
#   GARNET_FLAGS=...  in place of its most durable ones, which stores.sh has
#   COLLECTIONS=100000
set -euo pipefail
here=$(cd "$(dirname "$0")" && pwd)

usage() {
    sed -n '2,/^set/{/^#/p}' "$0" >&2
    exit 64
}

parts=()
quick=
for word in "$@"; do
    case $word in
        cluster | values) parts+=("$word") ;;
        quick) quick=quick ;;
        *) usage ;;
    esac
done
[ ${#parts[@]} != 0 ] || usage
for part in "${parts[@]}"; do bash "$here/$part.sh" $quick; done
