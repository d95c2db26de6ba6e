#!/usr/bin/env bash
# What the balancer port of three shards costs. Each shard is one node. bench/front.sh [forward] [pipeline] [page] [follow] [move]
#   forward    processor time of both nodes for a GET and a SET of 50 clients, beside that at the owner's data port
#   pipeline   log entries and time for 100 pipelined SETs of random keys, which are loose or not
#   page       processor time of all nodes for a page of 100 keys by KEYS PIVOT, at each size of the data
#   follow     a reader follows new keys by KEYS PIVOT, beside a writer at another node
#   move       latency of keys that stay, with and without a move, and the longest wait of a key that moves. It has two shards of its own
#
#   KVNODE=           the program; without it the script builds it
#   REPS=7            turns; the table has the medians
#   REQUESTS=50000    GETs or SETs in a turn
#   PIPELINES=20 PAGES=1000      in a turn
#   SIZES="10000 1000000"        keys for the pages, in rising order
#   RATE=1000 FOLLOW_SECONDS=20  writes a second beside the reader, in one run
#   MOVE_REPS=3 MOVE_KEYS=1000000 MOVE_RATES="0 10"   turns, spread keys, and values of slot-move-rate in MB/s
#   COUNT_RATE=200 REST_SECONDS=5                     increments a second of each key, and their time without a move
set -euo pipefail
REPS=${REPS:-7}
GATE_SECONDS=${GATE_SECONDS:-20}
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

REQUESTS=${REQUESTS:-50000}
PIPELINES=${PIPELINES:-20}
PAGES=${PAGES:-1000}
SIZES=${SIZES:-10000 1000000}
RATE=${RATE:-1000}
FOLLOW_SECONDS=${FOLLOW_SECONDS:-20}
MOVE_REPS=${MOVE_REPS:-3}
MOVE_KEYS=${MOVE_KEYS:-1000000}
MOVE_RATES=${MOVE_RATES:-0 10}
COUNT_RATE=${COUNT_RATE:-200}
REST_SECONDS=${REST_SECONDS:-5}
KEYS=${SIZES##* }
# shellcheck source=bench/stores.sh
. bench/stores.sh

shards="shard-1 shard-2 shard-3" # the third has the tag {a}
group[all]=$shards
group[both]="shard-1 shard-3"
value=$(printf "%${VALUE_BYTES}s" | tr ' ' x)

set_loose() { ask front-1 config set loose-keys "$1" >/dev/null; } # prefixes

row() { echo "| $1 | $2 |"; } # name result

median_of() { # rps|p99|cpu name label
    awk -F, -v name="$2" -v label="$3" "$awk_results END { print median($1, name SUBSEP label) }" "$results"
}

cpu_row() { # name label direct-label
    awk -v name="$1" -v cpu="$(median_of cpu both "$2")" -v direct="$(median_of cpu both "$3")" \
        'BEGIN {printf "| %s | %.1f, or %.2f times as much |\n", name, cpu, cpu / direct}'
}

measure_forward() {
    local turn at command
    redis_load "${port[shard-3]}" 100000 -c 50 -P 16 -r 10000 set '{a}:__rand_int__' "$value" >/dev/null
    for turn in $(seq "$REPS"); do
        for at in $(rotated "$turn" "shard-3 front-3 front-1"); do
            measure both "GET $at" redis_load "${port[$at]}" "$REQUESTS" -c 50 -r 10000 get '{a}:__rand_int__'
            measure both "SET $at" redis_load "${port[$at]}" "$REQUESTS" -c 50 -r 10000 set '{a}:__rand_int__' "$value"
        done
    done
    for command in GET SET; do
        row "$command at the owner's data port: CPU µs" "$(printf %.1f "$(median_of cpu both "$command shard-3")")"
        cpu_row "$command at the owner's balancer port: CPU µs" "$command front-3" "$command shard-3"
        cpu_row "$command forwarded to another shard: CPU µs of both nodes" "$command front-1" "$command shard-3"
    done
}

log_entries() {
    local shard
    for shard in $shards; do info "$shard" raft raft_commit_index; done | awk '{sum += $1} END {print sum}'
}

# The place of the p99 has the log entries of one pipeline in one shard.
pipeline_load() { # prefix
    local before line
    before=$(log_entries)
    line=$(redis_load "${port[front-1]}" $((100 * PIPELINES)) -c 1 -P 100 -r 100000 set "$1:__rand_int__" "$value") || return
    awk -F, -v entries=$(($(log_entries) - before)) -v pipelines="$PIPELINES" '{print $1 "," entries / 3 / pipelines "," $3}' <<<"$line"
}

measure_pipeline() {
    local prefix
    local -A names=([loose]="loose keys" [ordered]="other keys")
    set_loose 'loose:*'
    for _ in $(seq "$REPS"); do
        for prefix in loose ordered; do measure all "$prefix" pipeline_load "$prefix"; done
    done
    for prefix in loose ordered; do
        awk -v name="100 pipelined SETs of ${names[$prefix]}" -v entries="$(median_of p99 all "$prefix")" -v rate="$(median_of rps all "$prefix")" \
            'BEGIN {printf "| %s: log entries in each shard | %.1f |\n| %s: ms | %.1f |\n", name, entries, name, 100 * 1000 / rate}'
    done
}

# The keys are loose only while they are loaded, so each page is a snapshot in two rounds.
measure_page() {
    local size loaded=0
    for size in $SIZES; do
        set_loose 'key:*'
        load front-1 "$loaded" $((size - 1))
        loaded=$size
        set_loose ''
        [ "$(ask front-1 keys 'key:*' pivot "$(printf 'key:%012d' $((size - 101)))" limit 200 | wc -l)" = 100 ] || give_up "the last page is wrong"
        for _ in $(seq "$REPS"); do
            measure all "page $size" redis_load "${port[front-1]}" "$PAGES" -c 4 -r $((size - 100)) keys 'key:*' pivot key:__rand_int__ limit 100
        done
        row "a page of 100 among $size keys: CPU µs of all nodes" "$(printf %.0f "$(median_of cpu all "page $size")")"
    done
}

repeated_reads() { info shard-2 cluster balancer_repeated_reads; }

measure_follow() {
    local before line writes pages skipped short tryagain worst
    before=$(repeated_reads)
    line=$("$work/pivot" "${port[front-1]}" "${port[front-2]}" "$RATE" "$FOLLOW_SECONDS") || give_up "the reader or its writer has failed"
    IFS=, read -r writes pages skipped short tryagain worst <<<"$line"
    row "a reader of new keys: writes a second beside it" "$writes"
    row "its pages, and the reads that began again" "$pages and $(($(repeated_reads) - before))"
    row "its skipped keys, and its pages that were too short" "$skipped and $short"
    row "its \`-RETRY\` errors" "$tryagain"
    row "its longest wait for a page: ms" "$worst"
}

# The balancer port is at the source, which is also the anchor shard. So the keys that stay share their node with the move.
start_movers() {
    local name
    port[front-anchor]=$(free_port)
    for name in anchor other; do
        port[$name]=$(free_port)
        local flags=(--addr "127.0.0.1:${port[$name]}" --data "$work/$name" --cluster-mode)
        [ $name = other ] || flags+=(--balancer-addr "127.0.0.1:${port[front-anchor]}" --spread-keys 'key:*')
        launch $name "${program[kvnode]}" "${flags[@]}"
        await "the start of $name" is_ready $name
    done
    load anchor 0 $((MOVE_KEYS - 1))
    await "the meeting of the shards" ask other cluster meet 127.0.0.1 "${port[anchor]}" >/dev/null
    await "the first shard's record of the second" info_is anchor shards shards 2
}

# The slot of {b} is among those that move, and that of {a} is not.
there_and_back() {
    move anchor other 0 14999
    move other anchor 0 14999
}

count_during() { # label command...
    local client
    "$work/counting" "${port[front-anchor]}" "$COUNT_RATE" job 'key:{a}' 'key:{b}' >"$work/lines" &
    client=$!
    pid[counting]=$client
    "${@:2}"
    kill $client
    unset 'pid[counting]'
    wait $client || give_up "a client has got an error or a wrong number"
    awk -F, -v label="$1" '{print $1 "," label "," $2 "," $3 "," $4; print $1 ",worst " label ",,," $5}' "$work/lines" | tee -a "$results" >&2
}

# The places of the p99 and the CPU time have the p50 and the p99.
staying_row() { # name key label
    awk -F, -v name="$1" -v counter="$2" -v label="$3" "$awk_results"'
        END {
            at = counter SUBSEP label; rest = counter SUBSEP "rest"
            printf "| %s: INCRs a second; p50 and p99, ms | %d; %.2f and %.2f", name, median(rps, at), median(p99, at), median(cpu, at)
            if (at != rest) printf ", or %.2f and %.2f times as much", median(p99, at) / median(p99, rest), median(cpu, at) / median(cpu, rest)
            print " |" }' "$results"
}

measure_move() {
    local rate name during
    start_movers
    count_during warm-up there_and_back
    for _ in $(seq "$MOVE_REPS"); do
        count_during rest sleep "$REST_SECONDS"
        for rate in $MOVE_RATES; do
            for name in anchor other; do ask $name config set slot-move-rate $((rate * 1000000)) >/dev/null; done
            count_during "$rate" there_and_back
        done
    done
    [ "$(ask front-anchor dbsize)" = $((MOVE_KEYS + 3)) ] || give_up "the moves have lost or doubled keys"
    staying_row "an anchored key without a move" job rest
    staying_row "a spread key without a move" 'key:{a}' rest
    for rate in $MOVE_RATES; do
        during="a move at $rate MB/s"
        [ "$rate" != 0 ] || during="an unlimited move"
        staying_row "an anchored key during $during" job "$rate"
        staying_row "a spread key that stays during $during" 'key:{a}' "$rate"
        row "a moving key's longest wait in $during: ms" \
            "$(awk -F, -v label="worst $rate" '$1 == "key:{b}" && $2 == label && $5 > worst {worst = $5} END {print worst}' "$results")"
    done
}

parts=${*:-forward pipeline page follow move}
check_words "forward pipeline page follow move" "$parts"
SERVERS=kvnode
set_up pivot counting
c_tools
program[shard]=${program[kvnode]}
data=$work # the shards begin empty
[ "$parts" = move ] || start_three_shards shard front
row "three shards" result
row --- ---
for part in $parts; do "measure_$part"; done
[ "$failures" = 0 ]
