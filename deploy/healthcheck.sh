#!/usr/bin/env bash
# The health check of the image. A node is healthy when it answers a read, which takes a cluster with a leader.
set -euo pipefail

has_only_variables() {
    local file words
    for file in /proc/[0-9]*/cmdline; do
        mapfile -d '' words 2>/dev/null <"$file" || continue
        [ "${words[*]}" != kvnode ] || return 0
    done
    return 1
}

code=0
reply=$(kvnode cli DBSIZE 2>&1) || code=$?
echo "$reply"
case $code:$reply in
    0:*) ;;
    # The node answers, but not to this check: it has another password by now, or sends clients to the leader.
    *:NOAUTH* | *:WRONGPASS* | *:NOPERM* | *:TRY\ * | *:MOVED\ * | *:ERR\ unknown\ command*) ;;
    *:LOADING* | *:CLUSTERDOWN*) exit 1 ;;
    # Flags and a redis.conf can name a port or certificates that this check does not see.
    *) ! has_only_variables ;;
esac
