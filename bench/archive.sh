#!/usr/bin/env bash
# What continuous backup costs: the same node with and without --backup-to, in turns. bench/archive.sh
#
#   SERVERS=kvnode    or cluster: three nodes on one disk
#   KVNODE=           the program; without it the script builds it
#   TARGET=           a directory or s3://bucket/prefix; without it, a directory on the nodes' disk
#   REPS=3            turns; the table has the medians
#   KEYS=1000000 VALUE_BYTES=1000 CLIENTS=50 RATE=10000 WRITE_PERCENT=50 STEADY_SECONDS=20   the fixed rate, as in latency.sh
#   REQUESTS=1000000 SET_BYTES=100   the SETs that go as fast as the node answers, on keys of their own
set -euo pipefail
VALUE_BYTES=${VALUE_BYTES:-1000}
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"

SERVERS=${SERVERS:-kvnode}
TARGET=${TARGET:-$work/archive}
KEYS=${KEYS:-1000000}
CLIENTS=${CLIENTS:-50}
RATE=${RATE:-10000}
WRITE_PERCENT=${WRITE_PERCENT:-50}
STEADY_SECONDS=${STEADY_SECONDS:-20}
REQUESTS=${REQUESTS:-1000000}
SET_BYTES=${SET_BYTES:-100}
. bench/stores.sh

paced() { exec "$work/paced" "${port[$leader]}" "$RATE" "$1" "$KEYS" "$VALUE_BYTES" "$WRITE_PERCENT" 0 "$CLIENTS"; } # seconds

sets() { redis_load "${port[$leader]}" "$1" -c "$CLIENTS" -r 100000 set 'fast:__rand_int__' "$(printf "%${SET_BYTES}s" | tr ' ' x)"; } # requests

is_archived() { ! info_is "$leader" persistence archive_last_backup_time 0 && info_is "$leader" persistence archive_error ''; }

note() { echo "$server,$1,$2,$3,$4" >>"$results"; } # row rate p99.9 cpu

# A new place in the target makes the node begin with a full backup.
turn() { # without|with number
    local load before rate p999
    KVNODE_FLAGS=''
    [ "$1" = without ] || KVNODE_FLAGS="--backup-to $TARGET/$server-$$-$2"
    start_server "$server"
    if [ "$1" = with ]; then
        paced "$PATIENCE_SECONDS" >"$work/line" &
        load=$!
        sleep 1
        await "the full backup" is_archived
        kill $load
        wait $load
        note full '' "$(cut -d, -f3 "$work/line")" ''
    fi
    sets $((REQUESTS / 10)) >/dev/null
    p999=$( (paced "$STEADY_SECONDS") | cut -d, -f3)
    before=$(cpu_ticks "$server")
    rate=$(sets "$REQUESTS" | cut -d, -f1)
    note "$1" "$rate" "$p999" "$((($(cpu_ticks "$server") - before) * 100000000 / $(getconf CLK_TCK) / REQUESTS))"
    [ "$1" = without ] || is_archived || give_up "the archive fell behind"
    stop_server "$server"
    rm -rf "$work/archive"
    sync -f "$data"
}

check_words "kvnode cluster" "$SERVERS"
set_up keyload paced
echo "| $KEYS keys of $VALUE_BYTES bytes | SETs a second | to those without | CPU us for a SET | p99.9 ms at $RATE requests a second |"
echo "| --- | --- | --- | --- | --- |"
for server in $SERVERS; do
    KVNODE_FLAGS=''
    fill "$server"
    for number in $(seq "$REPS"); do
        turn without "$number"
        turn with "$number"
    done
    awk -F, -v s="$server" "$awk_results"'
        function row(name, key) {
            printf "| %s, %s | %.0f | %.2f | %.2f | %.2f |\n", s, name, median(rps, key), ratio(key, s SUBSEP "without"), median(cpu, key) / 100, median(p99, key) }
        END { row("without an archive", s SUBSEP "without"); row("with --backup-to", s SUBSEP "with")
              printf "| %s, during the first full backup | | | | %.2f |\n", s, median(p99, s SUBSEP "full") }' "$results"
done
