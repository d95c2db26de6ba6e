#!/usr/bin/env bash
# The server's CPU time for Bloom filters and time series, beside its own SET, GET and ZRANGE; their false positives and their bytes.
#
#   KVNODE=... KVROCKS=...     the programs
#   SERVERS="kvnode kvrocks"   Kvrocks 2.14 has no time series. Also baseline, the program BASELINE
#   REQUESTS=1000000           of one pipelined load, and the samples of the long series. Kvrocks gets fewer, because it rewrites a filter for each item
#   REPS=3                     the table has the medians
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=0
DATA=$work
. bench/stores.sh
baseline_files=baseline

SERVERS=${SERVERS:-kvnode kvrocks}
REQUESTS=${REQUESTS:-1000000}
rows=("SET" "GET" "BF.ADD" "BF.EXISTS" "BF.ADD/grown" "BF.EXISTS/grown" "TS.ADD" "ZRANGE" "TS.RANGE")

# Notes the microseconds of CPU time for one run of a command. The variable form tells rows of the same command apart.
note_cost() { # server runs pipeline range command...
    local before clients=1
    [ "$3" = 1 ] || clients=16
    before=$(cpu_ticks "$1")
    redis-benchmark -p "${port[$1]}" -q -c $clients -P "$3" -n "$2" -r "$4" "${@:5}" >"$work/load.log" 2>&1 || give_up "$1 refused $5"
    awk -v row="$1,$5${form:-}" -v ticks=$(($(cpu_ticks "$1") - before)) -v hz="$(getconf CLK_TCK)" -v runs="$2" 'BEGIN { print row "," ticks * 1e6 / hz / runs }' >>"$results"
}

# Sends commands of 1,000 items each, and prints the replies. An item is an awk expression of its number i.
send_items() { # server command count item
    awk -v count="$3" "BEGIN { for (i = 0; i < count; i++) printf \"%s %s%s\", i % 1000 ? \"\" : \"$2\", $4, i % 1000 == 999 || i == count - 1 ? \"\\n\" : \"\" }" | ask "$1"
}

# The adds go to a filter that is nearly empty, so each one sets all its bits. Half of the asked items are in the filter.
measure_pipelined() { # server
    local requests=$REQUESTS filter_requests=$REQUESTS pipeline=64
    is_kvnode "$1" || requests=$((REQUESTS / 50)) filter_requests=128 pipeline=8
    ask "$1" FLUSHALL >/dev/null
    note_cost "$1" "$requests" 64 10000 SET key:__rand_int__ value
    note_cost "$1" "$requests" 64 10000 GET key:__rand_int__
    if is_kvnode "$1"; then
        seq -f 'TS.CREATE ser:%012.0f DUPLICATE_POLICY LAST' 0 9999 | ask "$1" --pipe >/dev/null
        note_cost "$1" "$requests" 64 10000 TS.ADD ser:__rand_int__ '*' 20.5
    fi
    ask "$1" BF.RESERVE filter 0.01 10000000 >/dev/null
    note_cost "$1" "$filter_requests" $pipeline 1000000000 BF.ADD filter __rand_int__
    send_items "$1" "BF.MADD filter" $((filter_requests / 4)) 'sprintf("%012d", i)' >/dev/null
    note_cost "$1" "$filter_requests" $pipeline $((filter_requests / 2)) BF.EXISTS filter __rand_int__
}

# A filter without BF.RESERVE has ten sub-filters from 51,101 to 102,300 items. Half of the asked items are in it.
measure_grown() { # server
    local form=/grown
    send_items "$1" "BF.MADD grown" 52000 'sprintf("%012d", i)' >/dev/null
    note_cost "$1" 48000 64 1000000000 BF.ADD grown __rand_int__
    note_cost "$1" "$REQUESTS" 64 104000 BF.EXISTS grown __rand_int__
}

# The gauge has a sample every 10 s, with two decimals.
measure_ranges() { # server
    ask "$1" TS.CREATE gauge >/dev/null
    send_items "$1" TS.MADD "$REQUESTS" 'sprintf("gauge %.0f %.2f", i * 10000, 20 + 5 * sin(i / 500))' >/dev/null
    send_items "$1" "ZADD sorted" "$REQUESTS" 'i " " i' >/dev/null
    for _ in $(seq "$REPS"); do
        note_cost "$1" 20 1 1 TS.RANGE gauge - + AGGREGATION avg 36000000
        note_cost "$1" 2 1 1 ZRANGE sorted 0 -1
    done
}

print_costs() {
    printf '| µs of CPU time |%s\n|---|%s\n' "$(for server in $SERVERS; do printf ' %s |' "$server"; done)" "$(for _ in $SERVERS; do printf -- '---|'; done)"
    awk -F, -v servers="$SERVERS" -v rows="${rows[*]}" "$awk_median"'
        { key = $1 SUBSEP $2; us[key, ++n[key]] = $3 }
        END { columns = split(servers, server, " "); count = split(rows, row, " ")
              for (r = 1; r <= count; r++) {
                  name = row[r]
                  form = sub("/grown", "", name) ? ", ten sub-filters" : ""
                  printf "| `%s`%s |", name, form
                  for (c = 1; c <= columns; c++) {
                      time = median(us, server[c] SUBSEP row[r])
                      printf " %s |", time == "" ? "" : sprintf("%." (time < 100 ? 2 : 0) "f", time) }
                  print "" } }' "$results"
}

print_sizes() {
    printf '\n| KvNode | measured |\n|---|---|\n'
    ask kvnode MEMORY USAGE gauge SAMPLES 0 | awk -v count="$REQUESTS" '{ printf "| live bytes for a sample | %.2f |\n", $1 / count }'
    ask kvnode BF.RESERVE full 0.01 "$REQUESTS" >/dev/null
    send_items kvnode "BF.MADD full" "$REQUESTS" i >/dev/null
    send_items kvnode "BF.MEXISTS full" "$REQUESTS" '"other" i' |
        awk '{ found += $1 } END { printf "| false positives at capacity, with 1 %% asked | %.2f %% |\n", 100 * found / NR }'
}

require redis-benchmark redis-tools
# shellcheck disable=SC2119
set_up
for server in $SERVERS; do start_server "$server"; done
for _ in $(seq "$REPS"); do
    for server in $SERVERS; do
        measure_pipelined "$server"
        ! is_kvnode "$server" || measure_grown "$server"
    done
done
for server in $SERVERS; do ! is_kvnode "$server" || measure_ranges "$server"; done
print_costs
! has "$SERVERS" kvnode || print_sizes
