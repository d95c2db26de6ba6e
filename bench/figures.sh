#!/usr/bin/env bash
# Measures the release program, and writes docs/ratios.svg and all tables of docs/reference/performance.md: bench/figures.sh [part...]
#
# It takes about two hours, and needs an idle machine, root, 16 GB of memory and 50 GB of disk. The whole output of each part stays in
# artifacts/figures, under the program's checksum. A second run measures only the parts that are missing there.
# With names, it measures and writes only these parts: values cost counts feed types search texts million vectors latency large etcd cache shards failover disk restart waits compression zones
#
#   KVNODE=                          the program; without it, that of ./build.sh release
#   DISK_ROWS=                       the rows of bench/disk.sh for the part disk
#   REDIS= VALKEY= KVROCKS= ETCD=    the peers; without them, micromamba installs conda-forge's
#   PYTHON=                          the same for a Python with NumPy and faiss
set -euo pipefail
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../tests/tools.sh"
cd "$root"

all_parts="values cost counts feed types search texts million vectors latency large etcd cache shards failover disk restart waits compression zones"
parts=${*:-$all_parts}

measure() { # part [variable=value...] command...
    [[ " $parts " = *" $1 "* ]] || return 0
    [ ! -f "$outputs/$1.md" ] || return 0
    say "measuring $1, $((SECONDS / 60)) minutes from the start"
    env "${@:2}" >"$outputs/$1.new" || die 70 "the part $1 failed"
    mv "$outputs/$1.new" "$outputs/$1.md"
}

measure_all() {
    measure values bench/run.sh values
    measure cost REPS=2 bench/run.sh cost
    measure counts bench/counts.sh
    measure feed REPS=5 ROW_SECONDS=1 bench/feed.sh
    measure types bench/types.sh
    measure search bench/search.sh
    measure texts BASELINE= bench/texts.sh
    measure million BASELINE= TEXTS=1000000 bench/texts.sh
    measure vectors BASELINE= bench/vectors.sh
    measure latency SERVERS="redis valkey kvnode cluster" RUNS=3 STEADY_SECONDS=10 bench/latency.sh steady snapshot
    measure large ZIPF_SECONDS=40 bench/large.sh get mget append zipf restart
    measure etcd bench/run.sh cluster
    measure cache REPS=1 SETS=500000 bench/cache.sh
    measure shards bench/shards.sh move
    measure failover KVNODE_BIN="$KVNODE" bench/failover.sh 5
    measure disk bench/disk.sh "${DISK_ROWS:-full 128mb 10m-100b 10m-1kb 10m-128mb setex zadd hset three}"
    measure restart bench/disk.sh restart restart-1gb empty
    measure waits BASELINE= bench/waits.sh
    measure compression bench/compression.sh
    measure zones BASELINE= bench/zones.sh
}

# table part number [columns [pattern]]: one table of a part's output, without the rows that match the pattern. Columns count from 1.
table() {
    awk -F ' *[|] *' -v wanted="$2" -v columns=" ${3:-} " -v unwanted="${4:-^$}" '
        !/^[|]/ { row = 0; next }
        { number += !row++ }
        number != wanted || (row > 2 && $0 ~ unwanted) { next }
        { for (i = 1; i < NF - 1; i++) if (columns == "  " || index(columns, " " i " ")) printf "| %s ", row == 2 ? "---" : $(i + 1)
          print "|" }' "$outputs/$1.md" | sed -E -f bench/names.sed
}

# Puts standard input between the page's two marks of this name.
place() { # name
    cat >"$outputs/table"
    [ "$(wc -l <"$outputs/table")" -gt 2 ] || die 70 "the table $1 has no rows"
    grep -qxF "<!-- table: $1 -->" "$page" || die 70 "docs/reference/performance.md has no mark for the table $1"
    sed -i -e "/^<!-- table: $1 -->/r $outputs/table" -e "/^<!-- table: $1 -->/,/^<!-- end -->/{/^|/d}" "$page"
}

# The manual says "CPU", and tests/KvNode.Tidy rejects the other word.
cpu_model() { lscpu | sed -n 's/^Model name: *//p' | sed -E 's/\((R|TM)\)| *\bprocessors?\b//gI; s/ @/,/'; }

setup() {
    local peer
    printf '| part | version |\n| --- | --- |\n| KvNode | %s, the native program |\n' "$("$KVNODE" --version | cut -d ' ' -f 2)"
    for peer in Redis Valkey Kvrocks etcd; do
        printf '| %s | %s |\n' $peer "$("$(printenv "${peer^^}")" --version | grep -oE '[0-9]+(\.[0-9]+){2}' | sed -n 1p)"
    done
    printf '| machine | %s CPUs (%s), %s |\n' "$(nproc)" "$(cpu_model)" "$(findmnt -no FSTYPE --target "${TMPDIR:-/tmp}")"
}

write_part() { # part
    case $1 in
        values)
            table values 1 | sed -E 's/, [0-9.]+ s\/M//g; s/p99 //g' | place throughput
            table values 1 | awk -f bench/ratios.awk >docs/ratios.svg
            ;;
        cost) table cost 1 | place cpu ;;
        counts) table counts 1 "" "ZADD|ZRANGE" | place counts ;;
        search | texts | million | vectors | disk | waits | zones) table "$1" 1 | place "$1" ;;
        etcd) table etcd 1 "1 4" | place etcd ;;
        latency) table latency 2 "1 2 3 5 7" | place latency ;;
        failover) table failover 1 "1 2 3 5" | place failover ;;
        large)
            table large 1 "1 2 3" "flushes|failed requests . 0 . 0 |worst|(GET|100|APPEND|-9): peak|(100|APPEND): KiB" |
                sed -E '/requests a second/s/\.[0-9]+//g' | place large
            ;;
        cache)
            table cache 1 "1 2 4 6" | place eviction
            table cache 2 "1 2 3 4 5" | place hits
            ;;
        feed)
            table feed 1 "1 3 4" "^. no feed [|]" | place feed
            table feed 2 "1 2 4 5" XADD | place delay
            ;;
        types)
            table types 1 | place types
            table types 2 | place sizes
            ;;
        shards) table shards 1 "1 2 4 7" | place resharding ;;
        compression)
            table compression 1 | place space
            table compression 2 | sed -E 's/, [0-9.]+ s\/M//g; s/p99 //g' | place compressed
            ;;
        restart)
            table restart 1 "1 2 4 6" | place restart
            table restart 2 | place empty
            ;;
    esac
}

write_page() {
    local part
    cp docs/reference/performance.md "$page"
    [ "$parts" != "$all_parts" ] || setup | place setup
    for part in $parts; do write_part "$part"; done
    cp "$page" docs/reference/performance.md
}

for part in $parts; do [[ " $all_parts " = *" $part "* ]] || die 64 "'$part' is none of: $all_parts"; done
need_test_tools
need_oracle KVROCKS kvrocks 2.14 || true
need_oracle ETCD etcd 3.4 || true
[[ $parts != *vectors* ]] || need_oracle PYTHON faiss-cpu 1.10 python numpy || true
for peer in REDIS VALKEY KVROCKS ETCD; do [ -n "${!peer:-}" ] || die 69 "set $peer to that server's program, or install micromamba"; done
[ -n "${KVNODE:-}" ] || ./build.sh release
export KVNODE=${KVNODE:-$root/artifacts/release/kvnode} GATE_NS=${GATE_NS:-0}
outputs=artifacts/figures/$(sha256sum "$KVNODE" | cut -c 1-12)
page=$outputs/page
mkdir -p "$outputs"
measure_all
write_page
say "docs/reference/performance.md is written; ./test.sh quick Tidy names the README's figures that differ from it"
