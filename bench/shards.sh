#!/usr/bin/env bash
# What shards cost. Each shard is one node. bench/shards.sh [move] [writes]
#   move     all slots but one go to another shard, beside Valkey 9.1 with appendfsync always; a client counts in one of them
#   writes   processor time for a SET: in a cluster that is no shard, and with 3 and 6 shards
#
#   KVNODE=           the program; without it the script builds it
#   VALKEY=           valkey-server, if it is not on PATH
#   REPS=3            turns; the tables have the medians
#   KEYS=1000000 VALUE_BYTES=100     the keys that move
#   SHARDS="1 3 6" REQUESTS=100000   SETs of 50 clients; five times as many with a pipeline
set -euo pipefail
GATE_SECONDS=${GATE_SECONDS:-20}
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

KEYS=${KEYS:-1000000}
SHARDS=${SHARDS:-1 3 6}
REQUESTS=${REQUESTS:-100000}
. bench/stores.sh

start_shard() { # kvnode|valkey name
    port[$2]=$(free_port)
    if [ "$1" = kvnode ]; then
        launch "$2" "${program[kvnode]}" --addr "127.0.0.1:${port[$2]}" --data "$work/$2" --cluster-mode
    else
        port[$2-bus]=$(free_port)
        launch "$2" "${program[valkey]}" --bind 127.0.0.1 --port "${port[$2]}" --dir "$work/$2" --save "" --appendonly yes --appendfsync always \
            --auto-aof-rewrite-percentage 0 --cluster-enabled yes --cluster-port "${port[$2-bus]}"
    fi
    await "the start of $2" ping_ok "${port[$2]}"
}

knows() { ask "$1" cluster nodes | grep -q "^$(ask "$2" cluster myid) .*master"; } # node other

is_up() { ask "$1" cluster info | grep -q cluster_state:ok; } # node

meet() { # new first
    ask "$1" cluster meet 127.0.0.1 "${port[$2]}" ${port[$2-bus]:-} >/dev/null
    await "the meeting of $1" knows "$2" "$1"
    await "the start of $1" is_up "$1"
}

# New servers for each turn, so that none profits from the pages that an earlier one has freed.
move_turn() { # kvnode|valkey
    local source=$1-source target=$1-target client began ticks seconds moved_at hand_over worst
    start_shard "$1" "$source"
    start_shard "$1" "$target"
    [ "$1" = kvnode ] || ask "$source" cluster addslotsrange 0 16383 >/dev/null
    await "the start of $source" is_up "$source"
    load "$source" 0 $((KEYS - 1))
    meet "$target" "$source"
    group[$1]="$source $target"
    sync -f "$work"
    "$work/follow" "${port[$source]}" counter >"$work/line" &
    client=$!
    sleep 0.2
    ticks=$(cpu_ticks "$1") began=$EPOCHREALTIME
    move "$source" "$target" 0 16382
    seconds=$(seconds_since "$began") ticks=$(($(cpu_ticks "$1") - ticks))
    sleep 0.2
    kill $client
    wait $client || give_up "the client of $1 has failed"
    IFS=, read -r moved_at hand_over worst _ <"$work/line"
    [ $(($(ask "$source" dbsize) + $(ask "$target" dbsize))) = $((KEYS + 1)) ] || give_up "$1 has not moved each key once"
    awk -v s="$1" -v all="$seconds" -v at="$moved_at" -v began="$began" -v t=$ticks -v hz="$(getconf CLK_TCK)" -v h="$hand_over" -v w="$worst" \
        'BEGIN {print s ",job," all "," at - began "," t / hz; print s ",waits," h "," w ","}' | tee -a "$results" >&2
    stop "$source" KILL
    stop "$target" KILL
    rm -rf "${work:?}/$source" "${work:?}/$target"
}

measure_move() {
    for _ in $(seq "$REPS"); do
        move_turn valkey
        move_turn kvnode
    done
    echo "| a move of $KEYS keys | whole job, s | to Valkey | until the target serves, s | CPU of both, s | wait at the hand-over, ms | longest wait, ms |"
    echo "| --- | --- | --- | --- | --- | --- | --- |"
    awk -F, "$awk_results"'
        function row(s,   job, waits) {
            job = s SUBSEP "job"; waits = s SUBSEP "waits"
            printf "| %s | %.2f | %.2f | %.2f | %.2f | %.1f | %.1f |\n", s, median(rps, job), ratio(job, "valkey" SUBSEP "job"), median(p99, job),
                median(cpu, job), median(rps, waits), median(p99, waits) }
        END { row("kvnode"); row("valkey") }' "$results"
}

# The first shard keeps the last slots, among them that of the tag {a}.
start_shards() { # count
    local i
    group[all-$1]=''
    for i in $(seq "$1"); do
        start_shard kvnode "$1-$i"
        group[all-$1]+=" $1-$i"
        [ "$i" != 1 ] || continue
        meet "$1-$i" "$1-1"
        move "$1-1" "$1-$i" $(((i - 2) * 16384 / $1)) $(((i - 1) * 16384 / $1 - 1))
    done
}

write_turn() { # count
    local value all=(--cluster -c $((8 * $1)))
    value=$(printf "%${VALUE_BYTES}s" | tr ' ' x)
    [ "$1" != 1 ] || all=(-c 8)
    measure "$1-1" single redis_load "${port[$1-1]}" "$REQUESTS" -c 50 -r 100000 set '{a}:__rand_int__' "$value"
    measure "$1-1" pipelined redis_load "${port[$1-1]}" $((5 * REQUESTS)) -c 50 -P 16 -r 100000 set '{a}:__rand_int__' "$value"
    # With --cluster each request has another hash tag. So nearly all keys must be new without it too.
    measure "all-$1" all redis_load "${port[$1-1]}" $((5 * REQUESTS)) "${all[@]}" -P 100 -r 100000000 -d "$VALUE_BYTES" -t set
}

measure_writes() {
    local count
    c_tools
    for count in $SHARDS; do start_shards "$count"; done
    for _ in $(seq "$REPS"); do
        for count in $SHARDS; do write_turn "$count"; done
    done
    echo "| shards | CPU us for a SET, 50 clients of one shard | the same, pipeline of 16 | 8 clients at each shard, pipeline of 100, new keys |"
    echo "| --- | --- | --- | --- |"
    awk -F, -v counts="$SHARDS" "$awk_results"'
        END { for (i = 1; i <= split(counts, c, " "); i++)
            printf "| %d | %.2f | %.2f | %.2f |\n", c[i], median(cpu, c[i] "-1" SUBSEP "single"), median(cpu, c[i] "-1" SUBSEP "pipelined"), median(cpu, "all-" c[i] SUBSEP "all") }' "$results"
}

parts=${*:-move writes}
check_words "move writes" "$parts"
SERVERS=kvnode
! has "$parts" move || SERVERS+=" valkey"
set_up follow
for part in $parts; do
    "measure_$part"
    echo
done
[ "$failures" = 0 ]
