#!/usr/bin/env bash
# Mounts an empty ext4 on a disk with the limits of a cloud volume: bench/slow-disk.sh DIR
#
#   IOPS=3000 MIB_A_SECOND=125 LATENCY_MS=1   the limits; these are AWS gp3's, and 0 lifts one
#   BURST_MS=50       unused capacity is saved for so long
#   GIB=16            the size
#
# It prints the path of the device's counters when DIR is ready. A line "IOPS MIB_A_SECOND LATENCY_MS" on standard input sets new limits.
# Ctrl-C or SIGTERM removes the disk; stop its users first. It needs root, gcc, FUSE and loop devices.
#
# Reads and writes wait in one queue of 64, in order. A request has at most 256 KiB, and merges with a waiting one that it continues.
# Each request then takes LATENCY_MS. The disk has no volatile cache, so a sync costs only its writes.
# The data lies in a file in TMPDIR that is never synced: this disk is for measuring, not for tests of power loss.
set -euo pipefail

say() { printf 'slow-disk: %s\n' "$*" >&2; }

are_limits() { [[ "$1 " =~ ^([0-9]+(\.[0-9]+)?\ +){3}$ ]]; } # line

remove() {
    set +e
    trap '' INT TERM HUP
    exec 3>&- # lifts the limits
    [ -z "$is_mounted" ] || umount --lazy "$directory"
    if [ -n "$number" ]; then
        losetup --detach "/dev/loop$number"
        "$work/slowdisk" remove "$number"
    fi
    [ -z "$is_covered" ] || umount --lazy "$work/image"
    rm -rf "$work"
}

# Descriptor 3 takes the server's limits.
start_server() {
    gcc -O2 -o "$work/slowdisk" "$(dirname "${BASH_SOURCE[0]}")/native/slowdisk.c" -lm
    truncate -s "${GIB:-16}G" "$work/image"
    mkfs.ext4 -q -b4096 -m0 -N8192 -Jsize=64 -Elazy_itable_init=0,nodiscard "$work/image"
    mkfifo "$work/limits" "$work/ready"
    "$work/slowdisk" serve "$work/image" "${BURST_MS:-50}" <"$work/limits" >"$work/ready" &
    exec 3>"$work/limits"
    read -r is_covered <"$work/ready"
}

# The device is a new one, so that its settings go with it.
mount_device() {
    local setting
    number=$("$work/slowdisk" add)
    losetup --direct-io=on "/dev/loop$number" "$work/image"
    for setting in scheduler=none "write_cache=write through" max_sectors_kb=256 nr_requests=64 read_ahead_kb=128; do
        echo "${setting#*=}" >"/sys/block/loop$number/queue/${setting%=*}"
    done
    mkdir -p "$directory"
    mount -o noatime "/dev/loop$number" "$directory"
    is_mounted=1
}

limits="${IOPS:-3000} ${MIB_A_SECOND:-125} ${LATENCY_MS:-1}"
[[ $# = 1 && $1 != -* ]] || { say "name one directory; the first lines of $0 list its variables"; exit 64; }
are_limits "$limits" || { say "IOPS, MIB_A_SECOND and LATENCY_MS must be numbers"; exit 64; }
[ "$(id -u)" = 0 ] || { say "only root can mount a disk"; exit 77; }
directory=$1 number='' is_covered='' is_mounted=''
work=$(mktemp -d)
trap remove EXIT
trap 'exit 0' INT TERM HUP
start_server
mount_device
echo "$limits" >&3
echo "/sys/block/loop$number/stat"
while read -r limits; do
    if are_limits "$limits"; then echo "$limits" >&3; else say "'$limits' is not three numbers"; fi
done
wait
