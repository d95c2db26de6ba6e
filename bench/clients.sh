#!/usr/bin/env bash
# Many clients and channels: the server's CPU time beside Redis's. bench/clients.sh [storm] [info] [subscribe]
#
#   KVNODE=...                the program; without it, that of ./build.sh release
#   BASELINE=...              another program of KvNode, for a column of its own
#   SERVERS="kvnode redis"    and baseline, if BASELINE is set
#   REPS=3                    repetitions, each with a new process; the table has the median
#   PROFILES=...              a directory that gets perf's profile of each load and server
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=10000
# shellcheck source=bench/stores.sh
. bench/stores.sh

SERVERS=${SERVERS:-kvnode ${BASELINE:+baseline }redis}
loads=${*:-storm info subscribe}
export NODE_PATH=${NODE_PATH:-$PWD/artifacts/clients/node_modules}

# The pass that follows a start would count for the load.
export KVNODE_SCRUB_INTERVAL=0

# Clients reconnect all at once after a start, so no load warms the server up. INFO estimates the average TTL, so the keys have one.
measure_load() { # load server
    local spent
    start_server "$2"
    seq -f 'SET key:%g value EX 86400' "$KEYS" | ask "$2" --pipe >/dev/null
    start_perf "$2" "$2-$1"
    spent=$("$node_js" bench/clients.js "$1" "${port[$2]}" "$work/threadtime" "${pid[$2]}") || give_up "the load $1 failed at $2"
    stop_perf
    echo "$2,$1,$spent" >>"$results"
    stop_server "$2"
    rm -rf "${data:?}"/*
}

print_table() {
    awk -F, -v loads="$loads" -v servers="${SERVERS/redis/}" "$awk_median"'
        { key = $1 SUBSEP $2; ms[key, ++n[key]] = $3 / 1e6 }
        END { load_count = split(loads, load_names, " "); columns = split(servers, names, " ")
              title["storm"] = "5,000 ioredis clients connect at once"
              title["info"] = "1,000 `INFO`s beside 9,000 clients"
              title["subscribe"] = "50,000 `SUBSCRIBE`s in a pipeline"
              heading["kvnode"] = "one node"; heading["baseline"] = "one node, baseline"
              printf "| load | Redis |"; for (s = 1; s <= columns; s++) printf " %s | ratio |", heading[names[s]]
              printf "\n| --- | --- |"; for (s = 1; s <= columns; s++) printf " --- | --- |"; print ""
              for (l = 1; l <= load_count; l++) {
                  redis = median(ms, "redis" SUBSEP load_names[l])
                  printf "| %s | %.0f ms |", title[load_names[l]], redis
                  for (s = 1; s <= columns; s++) {
                      spent = median(ms, names[s] SUBSEP load_names[l])
                      printf " %.0f ms | %.1f |", spent, spent / redis }
                  print "" } }' "$results"
}

check_words "storm info subscribe" "$loads"
check_words "kvnode baseline redis" "$SERVERS"
has "$SERVERS" redis || { say "bench: SERVERS must have redis"; exit 64; }
ulimit -n 12000 || { say "bench: the clients need 12,000 open files"; exit 69; }
need_node_js
[ -z "${PROFILES:-}" ] || mkdir -p "$PROFILES"
[ -n "${KVNODE:-}" ] || ! has "$SERVERS" kvnode || ./build.sh release >&2
program+=([kvnode]=${KVNODE:-artifacts/release/kvnode})
set_up threadtime
for name in $loads; do
    for _ in $(seq "$REPS"); do
        for server in $SERVERS; do measure_load "$name" "$server"; done
    done
done
say "took $SECONDS s"

printf '## CPU time of the server; median of %s\n\n' "$REPS"
print_table
