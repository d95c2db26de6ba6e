#!/usr/bin/env bash
# Queries among texts of 100 words: CPU time beside Lucene.Net.
#
#   KVNODE=... BASELINE=...   the programs; without KVNODE, that of ./build.sh release
#   LUCENE=...                the program of bench/LucenePeer, which the script builds otherwise; "no" leaves it out
#   TEXTS=16000 REPS=3        the queries take so many turns; the table has the mean
#   PROFILES=...              a directory that gets perf's profile of each row and server
set -euo pipefail
# shellcheck source=bench/common.sh
. "$(dirname "${BASH_SOURCE[0]}")/common.sh"
KEYS=${TEXTS:-16000}
COLLECTIONS=0
. bench/stores.sh
. bench/workloads.sh

SERVERS="kvnode ${BASELINE:+baseline}"
LUCENE=${LUCENE:-}
PROFILES=${PROFILES:-}
baseline_files=baseline
export KVNODE_SCRUB_INTERVAL=0

table="
write   HSET of a text, a tag and a number
both    two common words
phrase  the same as a phrase
newest  the newest ten of all
tag     the newest ten of a tag that half have
any     any of three common words
common  only the total of a common word
rare    only the total of a rare word
"

cpu_ns() { "$work/threadtime" "${pid[$server]}"; }

# The command sets "requests".
measure() { # row matches command...
    local before
    start_perf "$server" "$server-$1"
    before=$(cpu_ns)
    "${@:3}" >/dev/null || give_up "the load $1 failed at $server"
    echo "$server $1 $((($(cpu_ns) - before) / 1000)) $requests $2" >>"$results"
    stop_perf
}

# The leader's steps and the flush are a part of a write's cost.
write() { # command that prints a write for each text...
    local commit=''
    requests=$KEYS
    "$@" | ask "$server" --pipe --pipe-timeout 0
    until info_is "$server" raft raft_commit_index "$commit"; do
        commit=$(info "$server" raft raft_commit_index)
        sleep 1.5
    done
    flush "$server"
}

# The batches grow until half a second has passed.
repeat() { # command...
    local end=$((${EPOCHREALTIME/./} + 500000)) batch
    for ((requests = 0; ${EPOCHREALTIME/./} < end; requests += batch)); do
        batch=$((requests + 4))
        ask "$server" -r $batch "$@"
    done
}

query() { measure "$1" "$(ask "$server" "${@:2}" | sed -n 1p)" repeat "${@:2}"; } # row command...

add_data() {
    start_server "$server"
    ask "$server" ft.create docs on hash prefix 1 doc: schema text TEXT color TAG created NUMERIC >/dev/null
    measure write "$KEYS" write "$work/documents" post 0 "$KEYS"
}

take_turn() {
    query newest ft.search docs '*' sortby created desc nocontent
    query tag ft.search docs '@color:{c1}' sortby created desc nocontent
    query both ft.search docs 'word1 word2' nocontent
    query phrase ft.search docs '"word1 word2"' nocontent
    query any ft.search docs 'word1|word2|word3' nocontent
    query common ft.search docs word1 limit 0 0
    query rare ft.search docs word10000 limit 0 0
}

# Each cell has the CPU time. A program that finds other matches than the first one ends the run.
print_table() {
    awk -v texts="$KEYS" -v servers="$SERVERS $([ "$LUCENE" = no ] || echo lucene)" '
        NR == FNR { if (NF) { rows[++count] = $1; $1 = ""; titles[count] = substr($0, 2) } next }
        $2 in matches && matches[$2] != $5 { print "bench: " $1 " has other matches for " $2 >"/dev/stderr"; failed = 1 }
        { spent[$2, $1] += $3; requests[$2, $1] += $4; matches[$2] = $5 }
        END { columns = split(servers, names, " "); head = "| CPU µs among " texts " texts | matches |"; rule = "| --- | --- |"
              for (s = 1; s <= columns; s++) { head = head " " names[s] " |"; rule = rule " --- |" }
              print head; print rule
              for (r = 1; r <= count; r++) {
                  line = "| " titles[r] " | " matches[rows[r]] " |"
                  for (s = 1; s <= columns; s++) {
                      key = rows[r] SUBSEP names[s]
                      line = line (requests[key] ? sprintf(" %.0f |", spent[key] / requests[key]) : " |") }
                  print line }
              exit failed }' - "$results" <<<"$table"
}

[ -z "$PROFILES" ] || mkdir -p "$PROFILES"
if [ -z "$LUCENE" ]; then
    dotnet build bench/LucenePeer -c Release -nodeReuse:false -p:UseSharedCompilation=false >&2
    LUCENE=artifacts/bin/LucenePeer/release/lucene-peer
fi
need_release_program
program[kvnode]=$KVNODE
set_up documents holdcache threadtime
for server in $SERVERS; do add_data; done
# shellcheck disable=SC2119
hold_stores
for _ in $(seq "$REPS"); do
    for server in $SERVERS; do take_turn; done
done
release_stores
for server in $SERVERS; do stop_server "$server"; done
rm -rf "${data:?}"/*
[ "$LUCENE" = no ] || "$work/documents" post 0 "$KEYS" | "$LUCENE" "$data/lucene" | sed 's/^/lucene /' >>"$results"
print_table
