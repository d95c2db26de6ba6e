#!/usr/bin/env bash
# Processor time for one request, as a ratio to the cheaper of Redis and Valkey: bench/run.sh cost [quick]
#
#   ROWS="node leader loops"   one node; the leader of three; the leader with several socket loops
#   OPERATIONS="get-1 set-1 get-16 set-16 zadd-16 evalsha-16"   columns: a load of workloads.sh, and its pipeline
#   REPS=3                 repetitions; the tables have the mean time and the median rate
#   LENGTH=1               multiplies the requests of each load
#   KVNODE=...             the program; without it, that of ./build.sh release
#   PEERS="redis valkey"
#   KEYS=200000
#   COLLECTIONS=50000
#   CLIENTS=50             connections of node and leader
#   CLIENT_THREADS=1       threads of redis-benchmark
#   LOOPS=4                loops: the value of --threads
#   LOOP_NODES=3           loops: 1 measures one node instead of a leader
#   LOOP_CLIENTS=400       loops: connections
set -euo pipefail
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${KEYS:-200000}
COLLECTIONS=${COLLECTIONS:-50000}
. bench/stores.sh
. bench/workloads.sh

ROWS=${ROWS:-node leader loops}
OPERATIONS=${OPERATIONS:-get-1 set-1 get-16 set-16 zadd-16 evalsha-16}
LENGTH=${LENGTH:-1}
PEERS=${PEERS:-redis valkey}
CLIENTS=${CLIENTS:-50}
CLIENT_THREADS=${CLIENT_THREADS:-1}
LOOPS=${LOOPS:-4}
LOOP_NODES=${LOOP_NODES:-3}
LOOP_CLIENTS=${LOOP_CLIENTS:-400}

# Sets the servers that get CLIENTS connections (few), those that get LOOP_CLIENTS (many), and all of them.
choose_servers() {
    few='' many='' one_loop=kvnode
    [ "$LOOP_NODES" = 1 ] || one_loop=cluster group[loops]="loops-1 loops-2 loops-3"
    ! has "$ROWS" node || few+=" kvnode"
    ! has "$ROWS" leader || few+=" cluster"
    ! has "$ROWS" loops || many="loops $one_loop $PEERS"
    few=${few:+$few $PEERS}
    # shellcheck disable=SC2086
    SERVERS=$(printf '%s\n' $few $many | awk '!seen[$0]++' | xargs)
}

choose_programs() {
    need_release_program
    program+=([kvnode]=$KVNODE [cluster]=$KVNODE [loops]=$KVNODE)
}

# The first turn is short and does not count: it makes the keys that the load adds, and warms the code.
in_turns() { # servers clients name requests pipeline keys command...
    local turn server line requests options=(-c "$2" -P "$5" -r "$6")
    [ "$CLIENT_THREADS" = 1 ] || options+=(--threads "$CLIENT_THREADS")
    for turn in $(seq 0 "$REPS"); do
        requests=$((turn ? $4 * LENGTH / scale : $4 / 4 / scale))
        for server in $1; do
            if line=$(timed_load "$server" "$requests" "${options[@]}" "${@:7}"); then
                [ "$turn" = 0 ] || echo "$server -c $2,$3 -P $5,$line" >>"$results"
            else
                say "bench: $server $3 -P $5: the load failed"
                failures=$((failures + 1))
            fi
            flush "$server"
        done
    done
}

tables() {
    awk -F, -v chosen=" $ROWS " -v peers="$PEERS" -v few=" -c $CLIENTS" -v many=" -c $LOOP_CLIENTS" -v loops="$LOOPS" -v one_loop="$one_loop" "$awk_results"'
        { at = key SUBSEP n[key]; sockets[at] = $6; raft[at] = $7; wal[at] = $8; apply[at] = $9; flush[at] = $10; share[at] = $11; serial[at] = $7 + $8 + $9
          others[at] = $5 - $6 - serial[at] - $10
          if (!($1 in listed)) { listed[$1] = 1; servers[++server_count] = $1 } }
        function mean(values, key,   i, sum) { for (i = 1; i <= n[key]; i++) sum += values[key, i]; return n[key] ? sum / n[key] : "" }
        function cheaper(clients, label,   names, i, us, least) {
            for (i = split(peers, names, " "); i > 0; i--) { us = mean(cpu, names[i] clients SUBSEP label); if (us && (!least || us < least)) least = us }
            return least }
        function row(title, values, server, clients, against,   l, key, base) {
            if (!((server clients) in listed)) return
            printf "| %s |", title
            for (l = 1; l <= count; l++) {
                key = server clients SUBSEP labels[l]
                base = against == "peer" ? cheaper(clients, labels[l]) : against ? mean(cpu, against clients SUBSEP labels[l]) : 1
                printf " %s |", n[key] && base ? sprintf("%.2f", mean(values, key) / base) : "" }
            print "" }
        function ratios(   l, who) {
            printf "| server |"; for (l = 1; l <= count; l++) printf " %s |", labels[l]
            printf "\n|---|"; for (l = 1; l <= count; l++) printf "---|"; print ""
            if (chosen ~ / node /) row("one node, one loop", cpu, "kvnode", few, "peer")
            if (chosen ~ / leader /) row("the leader of three", cpu, "cluster", few, "peer")
            who = (one_loop == "cluster" ? "the leader" : "one node") " with " loops " loops," many
            row(who ": raft, wal and apply", serial, "loops", many, "peer")
            row(who ": all threads, as a ratio to one loop", cpu, "loops", many, one_loop)
            row(who ": the share of the busiest loop", share, "loops", many, "") }
        function details(   l, s, key) {
            print "| load | server | requests a second | all threads, µs | loops | raft | wal | apply | flush | others |\n|---|---|---|---|---|---|---|---|---|---|"
            for (l = 1; l <= count; l++) for (s = 1; s <= server_count; s++) {
                key = servers[s] SUBSEP labels[l]
                if (!n[key]) continue
                printf "| %s | %s | %.1fk | %.2f |", labels[l], servers[s], median(rps, key) / 1000, mean(cpu, key)
                if (!mean(sockets, key)) print " | | | | | |"
                else printf " %.2f | %.2f | %.2f | %.2f | %.2f | %.2f |\n", mean(sockets, key), mean(raft, key), mean(wal, key), mean(apply, key), mean(flush, key), mean(others, key) } }
        END { ratios(); print ""; details() }' "$results"
}

check_words "node leader loops" "$ROWS"
check_words "redis valkey" "$PEERS"
check_words "1 3" "$LOOP_NODES"
check_words "$(load_names)" "$OPERATIONS"
require redis-benchmark redis-tools
choose_servers
choose_programs
set_up threadtime holdcache
for server in $SERVERS; do
    KVNODE_THREADS=$([ "$server" = loops ] && echo "$LOOPS" || echo 1) start_loaded "$server"
    flush "$server"
done
hold_stores

: >"$results"
for operation in $OPERATIONS; do
    read -ra row < <(row_of "$operation")
    in_turns "$few" "$CLIENTS" "${row[@]}"
    in_turns "$many" "$LOOP_CLIENTS" "${row[@]}"
    say "  $operation done"
done

echo "## Processor time for one request, as a ratio to the cheaper of: $PEERS. $KEYS strings of $VALUE_BYTES B, $COLLECTIONS collections, mean of $REPS"
echo
tables
say "took $SECONDS s; $failures loads failed"
