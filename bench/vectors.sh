#!/usr/bin/env bash
# Vector search on one node, beside NumPy, faiss and Redis 8's vector sets: bench/vectors.sh [part...]
#
#   flat     FLAT among 100,000 vectors, beside the exact scans of NumPy and faiss on one thread
#   hnsw     HNSW among 110,000, beside VSIM and VADD; then again after each vector was replaced
#   cliff    HNSW at growing sizes, and far from the origin
#   noise    FLAT and HNSW on vectors without any structure
#   (none)   all parts
#
#   SERVERS="kvnode redis"             also baseline, if BASELINE is set. Only hnsw uses Redis, which loads for a minute or two
#   KVNODE= BASELINE= REDIS=           the programs; without KVNODE, that of ./build.sh release
#   PYTHON=python3                     with NumPy and faiss
#   DIMENSIONS=384 QUERIES=200
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=110000
COLLECTIONS=0
. bench/stores.sh
. bench/workloads.sh

all_parts="flat hnsw cliff noise"
parts=${*:-$all_parts}
SERVERS=${SERVERS:-kvnode ${BASELINE:+baseline }redis}
PYTHON=${PYTHON:-python3}

run() { OMP_NUM_THREADS=1 OPENBLAS_NUM_THREADS=1 MKL_NUM_THREADS=1 "$PYTHON" bench/vectors.py "$@" >>"$results"; } # part name [port pid]

check_words "$all_parts" "$parts"
check_words "kvnode baseline redis" "$SERVERS"
"$PYTHON" -c 'import faiss, numpy' || { say "bench: PYTHON must name a Python with NumPy and faiss: bench/README.md says how to get one"; exit 69; }
need_release_program
program[kvnode]=$KVNODE
set_up holdcache
for part in $parts; do
    for server in $SERVERS; do
        is_kvnode "$server" || [ "$part" = hnsw ] || continue
        rm -rf "$(directory "$server")"
        start_server "$server"
        hold_stores "$server"
        run "$part" "$server" "${port[$server]}" "${pid[$server]}"
        stop "$server" KILL
        [ -z "${pid[cache]:-}" ] || stop cache TERM
    done
    [ "$part" != flat ] || run flat libraries
done
printf '| search | program | p50, ms | CPU, ms | recall | CPU of a write, µs |\n| --- | --- | --- | --- | --- | --- |\n'
cat "$results"
