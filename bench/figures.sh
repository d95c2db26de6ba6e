#!/usr/bin/env bash
# Measures the release program, and writes docs/ratios.svg and all tables of both pages of Performance: bench/figures.sh [part...]
#
# It takes about an hour and a half, and needs an idle machine, root, 16 GB of memory and 35 GB of disk. The whole output of each part stays in
# artifacts/figures, under the program's checksum. If a part fails, the others still run, but no page is written.
# A second run measures only the parts that are missing there.
# With names, it measures and writes only these parts: values etcd replicated apps clients failover latency disk restart types search texts compression shards front zones large wide
#
#   KVNODE=                          the program; without it, that of ./build.sh release
#   REDIS= VALKEY= KVROCKS= ETCD=    the peers; without them, micromamba installs conda-forge's
#   GARNET=                          without it, dotnet installs the tool garnet-server
#   WIDE=                            a file with the output of bench/wide.sh, which the part "wide" takes in place of a run
set -euo pipefail
# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../tests/tools.sh"
cd "$root"

all_parts="values etcd replicated apps clients failover latency disk restart types search texts compression shards front zones large wide"
parts=${*:-$all_parts}
pages=(docs/performance.md docs/reference/performance.md)
failed=''

minutes_since() { awk -v seconds=$((SECONDS - $1)) 'BEGIN {printf "%.1f", seconds / 60}'; } # $SECONDS

measure() { # part [variable=value...] command...
    local began=$SECONDS
    [[ " $parts " = *" $1 "* ]] || return 0
    [ ! -f "$outputs/$1.md" ] || return 0
    say "measuring $1"
    if env "${@:2}" >"$outputs/$1.new"; then mv "$outputs/$1.new" "$outputs/$1.md"; else failed+=" $1"; fi
    say "$1 took $(minutes_since $began) minutes" 2>&1 | tee -a "$outputs/minutes" >&2
}

measure_all() {
    measure values bench/run.sh values
    measure etcd bench/run.sh cluster
    measure replicated BASELINE= REPS=1 bench/replicated.sh
    measure apps BASELINE= REPS=2 PERCENT=50 bench/apps.sh
    measure clients BASELINE= bench/clients.sh
    measure failover KVNODE_BIN="$KVNODE" bench/failover.sh 5
    measure latency SERVERS="valkey kvnode replicated cluster" KEYS=250000 RUNS=2 STEADY_SECONDS=10 bench/latency.sh steady snapshot
    measure disk SERVERS="kvnode valkey" bench/disk.sh 1m-1kb 10m-100b 10m-1kb zadd
    measure restart SERVERS=kvnode bench/disk.sh restart restart-1gb
    measure types bench/types.sh
    measure search bench/search.sh
    measure texts BASELINE= bench/texts.sh
    measure compression SIZES="2300 30000" bench/compression.sh
    measure shards REPS=1 bench/shards.sh move
    measure front bench/front.sh
    measure zones BASELINE= bench/zones.sh trips bytes
    measure large KEYS=10000000 MEMORY_MB=1000 ZIPF_SECONDS=40 bench/large.sh get mget append zipf
    [ -z "${WIDE:-}" ] || cp "$WIDE" "$outputs/wide.md"
    measure wide BASELINE= VIA= REPS=3 CPU_SECONDS=0.5 bench/wide.sh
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

# Standard input replaces all between the two marks of this name, in the copy of the page that has them.
place() { # name
    local page
    cat >"$outputs/table"
    [ "$(grep -c '^|' "$outputs/table")" -gt 2 ] || die 70 "the table $1 has no rows"
    page=$(grep -rlxF "<!-- table: $1 -->" "$outputs/docs") || die 70 "no page has a mark for the table $1"
    sed -i -e "/^<!-- table: $1 -->/r $outputs/table" -e "/^<!-- table: $1 -->/,/^<!-- end -->/{/^<!--/!d}" "$page"
}

# The manual says "CPU", and tests/KvNode.Tidy rejects the other word.
cpu_model() { lscpu | sed -n 's/^Model name: *//p' | sed -E 's/\((R|TM)\)| *\bprocessors?\b//gI; s/ @/,/'; }

setup() {
    local peer
    printf '| part | version |\n| --- | --- |\n| KvNode | %s, the native program |\n' "$("$KVNODE" --version | cut -d ' ' -f 2)"
    for peer in Redis Valkey Garnet Kvrocks etcd; do
        printf '| %s | %s |\n' $peer "$("$(printenv "${peer^^}")" --version | grep -oE '[0-9]+(\.[0-9]+){2}' | sed -n 1p)"
    done
    printf '| machine | %s CPUs (%s), %s |\n' "$(nproc)" "$(cpu_model)" "$(findmnt -no FSTYPE --target "${TMPDIR:-/tmp}")"
}

without_cpu() { sed -E 's/, [0-9.]+ s\/M//g; s/p99 //g'; }

about_garnet() {
    echo
    sed -n '/^Garnet ran/p' "$outputs/values.md"
    echo "Each of its rows follows a warm-up. [Garnet's default device does not sync](../../bench/README.md#garnet), and is not measured."
}

write_part() { # part
    case $1 in
        values)
            { table values 1 | without_cpu && about_garnet; } | place throughput
            table values 1 | awk -f bench/ratios.awk >"$outputs/docs/ratios.svg"
            ;;
        apps | clients | search | texts | front | zones) table "$1" 1 | place "$1" ;;
        wide)
            ! grep -q '^## Failed' "$outputs/wide.md" || die 70 "some loads of the part wide have failed"
            table wide 1 "1 4 5 6" | sed -n 1,12p | place wide-worst
            table wide 2 "1 2 3" | place wide-families
            table wide 3 "1 2 3" | place wide-classes
            ;;
        etcd) table etcd 1 "1 4" | place etcd ;;
        replicated)
            table replicated 1 "1 2 3 4 5 6 7" | place replicated
            table replicated 2 "1 3 4 5 6" | place replicated-ratios
            ;;
        latency) table latency 2 "1 2 3 5" | place latency ;;
        failover) table failover 1 "1 2 3 5" | place failover ;;
        disk) table disk 1 "1 2 3 4 5 7 10" | place disk ;;
        restart) table restart 1 "1 4 6" | place restart ;;
        large)
            table large 1 "1 2 3 4" "flushes|failed requests . 0 . 0 . 0 |worst|(GET|100|APPEND): peak|(100|APPEND): KiB" |
                sed -E '/requests a second/s/\.[0-9]+//g' | place large
            ;;
        types)
            table types 1 | place types
            table types 2 | place sizes
            ;;
        shards) table shards 1 "1 2 4 7" | place resharding ;;
        compression)
            table compression 1 "1 2 3 4 5" | place space
            table compression 2 | without_cpu | place compressed
            ;;
    esac
}

# The tables go into copies first, so that a failure leaves the pages as they were.
write_pages() {
    local part
    rm -rf "$outputs/docs"
    cp --parents "${pages[@]}" "$outputs"
    [ "$parts" != "$all_parts" ] || setup | place setup
    for part in $parts; do write_part "$part"; done
    cp -r "$outputs/docs" .
}

# Installs only the peers that the chosen parts use.
need_peers() {
    local peer peers=(REDIS VALKEY)
    if [[ $parts =~ types|search|large ]]; then
        need_oracle KVROCKS kvrocks 2.14 || true
        peers+=(KVROCKS)
    fi
    if [[ $parts =~ etcd|zones ]]; then
        need_oracle ETCD etcd 3.4 || true
        peers+=(ETCD)
    fi
    [[ ! $parts =~ values|large ]] || need_garnet 2.2.13 || die 69 "dotnet could not install Garnet: set GARNET to its program"
    for peer in "${peers[@]}"; do [ -n "${!peer:-}" ] || die 69 "set $peer to that server's program, or install micromamba"; done
}

for part in $parts; do [[ " $all_parts " = *" $part "* ]] || die 64 "'$part' is none of: $all_parts"; done
need_test_tools
need_peers
[ -n "${KVNODE:-}" ] || ./build.sh release
export KVNODE=${KVNODE:-$root/artifacts/release/kvnode} GATE_NS=${GATE_NS:-0}
outputs=artifacts/figures/$(sha256sum "$KVNODE" | cut -c 1-12)
mkdir -p "$outputs"
measure_all
[ ! -f "$outputs/minutes" ] || cat "$outputs/minutes" >&2
[ -z "$failed" ] || die 70 "these parts failed, and a second run measures only them:$failed"
write_pages
say "the pages are written after $(minutes_since 0) minutes; ./test.sh quick Tidy names the README's figures that differ from them"
