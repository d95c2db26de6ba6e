#!/usr/bin/env bash
# The loads of applications: the server's CPU time as a ratio to Valkey with appendfsync always. bench/apps.sh [load...]
#
# The loads: list stream bullmq connect tls set_1mb cache. bench/README.md has the method.
#
#   KVNODE=...                the program; without it, that of ./build.sh release
#   BASELINE=...              another program of KvNode, for a column of its own
#   SERVERS="kvnode cluster valkey"   and baseline, if BASELINE is set. "cluster" is the leader of three, and has no row with TLS
#   REPS=3                    repetitions, after one that does not count; the table has the mean
#   PERCENT=100               of each load's requests
#   PROFILES=...              a directory that gets perf's profile of each load and server
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=1000
COLLECTIONS=0
. bench/stores.sh
. bench/workloads.sh

SERVERS=${SERVERS:-kvnode ${BASELINE:+baseline }cluster valkey}
PERCENT=${PERCENT:-100}
PROFILES=${PROFILES:-}
baseline_files=baseline
export NODE_PATH=${NODE_PATH:-$PWD/artifacts/clients/node_modules} KVNODE_THREADS=1

# The pass that follows a start would count for whichever load runs then.
export KVNODE_SCRUB_INTERVAL=0

# The servers may have different builds of OpenSSL. The machine's settings could choose a dearer key exchange for only one of them.
export OPENSSL_CONF=/dev/null

# name, requests or jobs, and two cells of the table
table="
list      20000 \`LPUSH\` and a waiting \`BRPOP\` | 4 producers, 16 workers
stream    15000 \`XADD\`, a waiting \`XREADGROUP\`, \`XACK\` | 4 producers, 16 workers
bullmq     3000 an empty BullMQ job | 1 producer, 10 workers
connect    8000 connect, \`AUTH\`, \`GET\`, close | 8
tls       60000 \`GET\` over TLS | 50
set_1mb     300 \`SET\` of 1 MB | 4
cache    200000 \`SET\` of 300 B in a full cache of 10 MB | 1, in pipelines of 100
"
all_loads=$(awk 'NF {print $1}' <<<"$table" | xargs)
loads=${*:-$all_loads}

uses_tls() { [ "$1" = tls ]; } # load

make_certificate() {
    require openssl openssl
    openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN=bench -days 1 \
        -keyout "$work/key.pem" -out "$work/cert.pem" 2>/dev/null
}

# The only port of a node serves TLS then, so the server starts again on its data.
restart_with_tls() { # server
    stop_server "$1"
    if is_kvnode "$1"; then
        KVNODE_FLAGS="--tls-cert $work/cert.pem --tls-key $work/key.pem" start_nodes "$1"
    else
        launch "$1" "${program[$1]}" --bind 127.0.0.1 --port 0 --tls-port "${port[$1]}" --dir "$(directory "$1")" --save "" \
            --appendonly yes --appendfsync always --tls-cert-file "$work/cert.pem" --tls-key-file "$work/key.pem" --tls-auth-clients no
    fi
    await "the start of $1" has_keys_over_tls "$1"
}

has_keys_over_tls() { [ "$(ask "$1" --tls --insecure dbsize 2>/dev/null)" = "$KEYS" ]; } # node

prepare() { # load server
    start_server "$2"
    load "$leader" 0 $((KEYS - 1))
    case $1 in
        stream) ask "$leader" xgroup create events workers 0 mkstream ;;
        connect) ask "$leader" acl setuser app on '>password' '~*' +@all ;;
        cache) ask "$leader" config set maxmemory 10mb maxmemory-policy allkeys-lru ;;
    esac >/dev/null
    flush "$2"
    ! uses_tls "$1" || restart_with_tls "$2"
}

run_load() { # load port requests turn
    case $1 in
        list | stream) "$work/appload" "$1" "$2" "$3" 4 ;;
        connect) "$work/appload" "$1" "$2" "$3" 8 ;;
        bullmq) "$node_js" bench/bullmq.js "$2" "$3" ;;
        tls) redis_load "$2" "$3" --tls --insecure -c 50 -r "$KEYS" GET key:__rand_int__ ;;
        set_1mb) redis_load "$2" "$3" -c 4 -r 20 -d 1000000 -t set ;;
        cache) [[ $("$work/cacheload" set "$2" 300 $(($3 * $4)) "$3") = *" 0" ]] ;;
    esac >/dev/null
}

# A load that writes pays for its flush.
measure_load() { # load server requests turn
    local before after
    aim_at "$2"
    start_perf "$leader" "$2-$1"
    before=$("$work/threadtime" "${pid[$leader]}")
    run_load "$1" "${port[$leader]}" "$3" "$4" || give_up "the load $1 failed at $2"
    uses_tls "$1" || flush "$2"
    after=$("$work/threadtime" "${pid[$leader]}")
    stop_perf
    [ "$4" = 0 ] || echo "$2,$1,$((after - before))" >>"$results"
}

measure_in_turns() { # load
    local servers=$SERVERS requests server turn
    ! uses_tls "$1" || servers=${servers/cluster/}
    requests=$(awk -v load="$1" -v percent="$PERCENT" '$1 == load {print int($2 * percent / 100)}' <<<"$table")
    for server in $servers; do prepare "$1" "$server"; done
    for turn in $(seq 0 "$REPS"); do
        for server in $(rotated "$turn" "$servers"); do measure_load "$1" "$server" "$requests" "$turn"; done
    done
    for server in $servers; do stop_server "$server"; done
    rm -rf "${data:?}"/*
    say "  $1 done"
}

print_table() {
    awk -F, -v loads="$loads" -v servers="${SERVERS/valkey/}" '
        NR == FNR { split($0, words, " "); sub(/^[^ ]+ +[^ ]+ /, ""); title[words[1]] = $0; next }
        { ns[$1, $2] += $3 }
        END { load_count = split(loads, load_names, " "); columns = split(servers, names, " ")
              heading["kvnode"] = "one node"; heading["baseline"] = "one node, baseline"; heading["cluster"] = "three nodes"
              printf "| load | clients |"; for (s = 1; s <= columns; s++) printf " %s |", heading[names[s]]
              printf "\n| --- | --- |"; for (s = 1; s <= columns; s++) printf " --- |"; print ""
              for (l = 1; l <= load_count; l++) {
                  printf "| %s |", title[load_names[l]]
                  for (s = 1; s <= columns; s++) {
                      spent = ns[names[s], load_names[l]]
                      printf " %s |", spent ? sprintf("%.1f", spent / ns["valkey", load_names[l]]) : "" }
                  print "" } }' - "$results" <<<"$table"
}

check_words "$all_loads" "$loads"
check_words "kvnode baseline cluster valkey" "$SERVERS"
has "$SERVERS" valkey || { say "bench: SERVERS must have valkey"; exit 64; }
require redis-benchmark redis-tools
! has "$loads" bullmq || need_node_js
[ -z "$PROFILES" ] || mkdir -p "$PROFILES"
need_release_program
program+=([kvnode]=$KVNODE [cluster]=$KVNODE)
set_up appload cacheload threadtime
make_certificate
for name in $loads; do measure_in_turns "$name"; done
say "took $SECONDS s"

printf '## CPU time of the server for one request or job, as a ratio to Valkey; mean of %s\n\n' "$REPS"
print_table
