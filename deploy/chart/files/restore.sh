#!/usr/bin/env bash
# The init container of a shard's only pod. It restores all shards, so that each slot has one owner, and keeps its own. POD is this pod's name.
# The arguments are the number of shards, and those of "kvnode restore".
set -euo pipefail

data=$KVNODE_DATA shards=$1
shift
work=$data/restoring

files() { find "$data" -mindepth 1 -maxdepth 1 ! -name lost+found ! -name restoring "$@"; }

# An earlier run has ended between two files, so no node has started on them.
[ ! -e "$work/moving" ] || files -exec rm -r {} +
if [ -n "$(files)" ]; then
    echo "the volume has a cluster"
    exit 0
fi

rm -rf "$work"
mkdir -p "$work"
kvnode restore "$@" --all-shards --data "$work" | tee "$work/report"
own=$(sed -n "s/^  \([^ ]*\) .* formerly at\( .*\)\? $POD\..*/\1/p" "$work/report")
found=$(grep -c '^  .* formerly at ' "$work/report")
if [ "$found" != "$shards" ] || [ ! -d "$own" ]; then
    echo "the archive has $found shards, and shards=$shards. One of them must have had the pod $POD: use the release's former name and number of shards"
    exit 1
fi
touch "$work/moving"
find "$own" -mindepth 1 -maxdepth 1 -exec mv -t "$data" {} +
sync -f "$data"
rm -r "$work"
sync -f "$data"
