#!/usr/bin/env bash
# The .deb under systemd: readiness, the journal, restarts, the shards of docs/reference/machines.md, an upgrade and a purge.
set -euo pipefail

# shellcheck source=tests/vm/checks.sh
source /share/tests/vm/checks.sh
trap '[ $? = 0 ] || journalctl --no-pager --lines 60; systemctl stop "kvnode*"' EXIT

cli() { redis-cli -p 4920 "$@"; }

property() { systemctl show --value --property "$2" "$1"; }

journal() { journalctl --unit kvnode --identifier kvnode --output cat --priority "$1..$1"; }

install_package() { dpkg --install /share/artifacts/release/kvnode_*.deb; }

restart_with() { # setting...
    printf '%s\n' "$@" >/etc/default/kvnode
    systemctl reset-failed kvnode
    systemctl restart kvnode
}

try_restarts() {
    install_package
    expect "a write right after the installation" OK "$(cli SET city Berlin)"
    systemctl restart kvnode
    systemctl reload kvnode
    expect "a read right after a restart and a reload" Berlin "$(cli GET city)"
    systemctl kill --signal KILL kvnode
    eventually "the restart after a kill" 1 property kvnode NRestarts
    eventually "the data after it" Berlin cli GET city
}

try_failed_starts() {
    expect "a restart with a wrong setting" "*exit 1" "$(outcome restart_with KVNODE_MEMORY=lots)"
    expect "it is not tried again" "failed 64" "$(property kvnode ActiveState) $(property kvnode ExecMainStatus)"
    eventually "the reason is an error of the journal" "kvnode: *lots*" journal err
    expect "a restart with an address that the machine lacks" "*exit 1" "$(outcome restart_with KVNODE_ADDR=10.0.0.9:4920)"
    restart_with KVNODE_MISTYPED=1
    eventually "a warning of the journal" "* warning *KVNODE_MISTYPED*" journal warning
    expect "the other lines" "* info *Listening on*" "$(journal info)"
}

# A pipe holds the start up, as a long replay does.
try_long_start() {
    mkfifo -m 644 /etc/kvnode.pipe
    printf '[Service]\nTimeoutStartSec=10\n' | install -D -m 644 /dev/stdin /run/systemd/system/kvnode.service.d/short.conf
    systemctl daemon-reload
    restart_with KVNODE_CLUSTER_SECRET_FILE=/etc/kvnode.pipe &
    eventually "a start that stands still" start property kvnode SubState
    sleep 15
    expect "the same beyond its timeout" start "$(property kvnode SubState)"
    mv /etc/kvnode.pipe{,.old}
    openssl rand -hex 32 >/etc/kvnode.pipe
    wait $! 3<>/etc/kvnode.pipe.old
    expect "the data after it" Berlin "$(cli GET city)"
}

# The other two machines of the page never come.
try_shards() {
    local port
    ip address replace 10.0.0.2/32 dev lo
    eval "$(lines_of docs/machines.md '^openssl rand' '^chown')"
    eval "$(lines_of docs/reference/machines.md '^systemctl disable --now kvnode' '^done')"
    for port in 4921 4922 4923; do
        expect "kvnode@$port without a quorum" active "$(property kvnode@$port ActiveState)"
        expect "its own directory" kvnode "$(stat --format %U /var/lib/kvnode-$port/lmdb)"
    done
}

try_upgrade() {
    local port
    systemctl disable kvnode@4922 kvnode@4923
    systemctl stop kvnode@4923
    install_package
    for port in 4921 4922; do
        expect "the program of kvnode@$port after an upgrade" /usr/bin/kvnode "$(readlink "/proc/$(property kvnode@$port MainPID)/exe")"
    done
    expect "units that were off" "inactive inactive" "$(property kvnode ActiveState) $(property kvnode@4923 ActiveState)"
}

try_purge() {
    dpkg --purge kvnode
    expect "processes after a purge" "" "$(pgrep --uid kvnode)"
    expect "links to the units" "" "$(find /etc/systemd -name 'kvnode*')"
    install_package
    expect "the data after a new installation" Berlin "$(cli GET city)"
}

try_restarts
try_failed_starts
try_long_start
try_shards
try_upgrade
try_purge
