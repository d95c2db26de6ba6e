#!/usr/bin/env bash
# Debian's redis-server.service runs KvNode on Redis's data, by the lines of docs/migration.md, and then Redis again.
set -euo pipefail

# shellcheck source=tests/vm/checks.sh
source /share/tests/vm/checks.sh
trap '[ $? = 0 ] || { journalctl --no-pager --lines 40 --unit redis-server; tail --lines 40 $log; }; systemctl stop redis-server' EXIT
log=/var/log/redis/redis-server.log
drop_in=/etc/systemd/system/redis-server.service.d/kvnode.conf

send() { printf '%s\n' "$@" | redis-cli | paste -s -d ' '; }

program() { readlink "/proc/$(systemctl show --value --property MainPID redis-server)/exe"; }

restart() {
    systemctl daemon-reload
    systemctl restart redis-server
}

systemctl start redis-server
expect "Redis takes data" "OK 2" "$(send 'SET city Berlin' 'HSET user name Ada age 36')"
dpkg --install /share/artifacts/release/kvnode_*.deb
eval "$(lines_of docs/migration.md '^systemctl disable --now kvnode' '^systemctl restart redis-server')"
expect "the unit runs KvNode" /usr/bin/kvnode "$(program)"
expect "the old data, and a write" "Berlin name Ada age 36 OK" "$(send 'GET city' 'HGETALL user' 'SET city Paris')"
expect "the pid file" "$(systemctl show --value --property MainPID redis-server)" "$(cat /run/redis/redis-server.pid)"
eventually "the log file" "*Listening on*Ready to accept connections tcp*" tail --lines 20 $log
expect "the drop-in allows mincore" "" "$(grep mincore $log || true)"
expect "a setting for the file" "OK OK" "$(send 'CONFIG SET maxmemory 100mb maxclients 500' 'CONFIG REWRITE')"

sed -i /SystemCallFilter/d $drop_in
restart
expect "the node under Debian's own filter" "Paris OK Background saving started" "$(send 'GET city' SAVE BGSAVE)"
eventually "its warning" "*SystemCallFilter=mincore*" cat $log
expect "no restart" 0 "$(systemctl show --value --property NRestarts redis-server)"

rm $drop_in
restart
expect "Redis starts with the rewritten file and has the later write" "Paris maxmemory 104857600" "$(send 'GET city' 'CONFIG GET maxmemory')"
expect "the unit runs Redis" /usr/bin/redis-check-rdb "$(program)"
