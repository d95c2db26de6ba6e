#!/usr/bin/env bash
# The server's CPU for Bloom filters and time series, beside its own SET, GET and ZRANGE; their false positives and their bytes.
# Usage: bench/types.sh PORT PID [REQUESTS]    PORT and PID are those of an empty server on this machine: KvNode, Kvrocks or Redis.
set -euo pipefail

port=$1 pid=$2 requests=${3:-1000000}

cli() { redis-cli -p "$port" "$@"; }
cpu_ticks() { awk '{ print $14 + $15 }' "/proc/$pid/stat"; }

# Prints the microseconds of CPU for each of so many runs of a command.
measure() {
  local runs=$1 pipeline=$2 range=$3 before
  shift 3
  before=$(cpu_ticks)
  redis-benchmark -p "$port" -q -c $((pipeline > 1 ? 16 : 1)) -P "$pipeline" -n "$runs" -r "$range" "$@" >/dev/null
  awk -v name="$1" -v ticks=$(($(cpu_ticks) - before)) -v hz="$(getconf CLK_TCK)" -v runs="$runs" 'BEGIN { printf "%-10s %10.2f us\n", name, ticks * 1e6 / hz / runs }'
}

# Prints commands of 1,000 items each. An item is an awk expression of its number i.
commands() { awk -v count="$2" "BEGIN { for (i = 0; i < count; i++) printf \"%s %s%s\", i % 1000 ? \"\" : \"$1\", $3, i % 1000 == 999 || i == count - 1 ? \"\\n\" : \"\" }"; }

measure "$requests" 64 10000 SET key:__rand_int__ value
measure "$requests" 64 10000 GET key:__rand_int__
cli BF.RESERVE filter 0.01 10000000 >/dev/null
measure "$requests" 64 10000000 BF.ADD filter __rand_int__
measure "$requests" 64 10000000 BF.EXISTS filter __rand_int__
measure "$requests" 64 10000 TS.ADD series:__rand_int__ '*' 20.5 ON_DUPLICATE LAST

cli BF.RESERVE full 0.01 "$requests" >/dev/null
commands "BF.MADD full" "$requests" i | cli >/dev/null
commands "BF.MEXISTS full" "$requests" '"other" i' | cli | awk '{ found += $1 } END { printf "false positives at capacity: %.4f, asked: 0.01\n", found / NR }'

cli TS.CREATE gauge >/dev/null
commands TS.MADD "$requests" 'sprintf("gauge %.0f %.2f", i * 10000, 20 + 5 * sin(i / 500))' | cli >/dev/null
commands "ZADD sorted" "$requests" 'i " " i' | cli >/dev/null
cli MEMORY USAGE gauge SAMPLES 0 | awk -v count="$requests" '{ printf "bytes for a sample: %.2f\n", $1 / count }'
measure 20 1 1 TS.RANGE gauge - + AGGREGATION avg 36000000
measure 5 1 1 ZRANGE sorted 0 -1
