#!/usr/bin/env bash
# The health check of the image. A node is healthy when it answers a read, which takes a cluster with a leader.
set -euo pipefail

has_only_variables() {
    local file words
    for file in /proc/[0-9]*/cmdline; do
        mapfile -d '' words 2>/dev/null <"$file" || continue
        case ${words[*]}:${KVNODE_CONFIG-} in kvnode:* | "kvnode redis-server":*/redis-image.conf) return 0 ;; esac
    done
    return 1
}

# True too if the route cannot be asked.
is_ready() {
    [[ -n ${KVNODE_HTTP-} && -z ${KVNODE_TLS_CERT-} ]] || return 0
    { exec 3<>"/dev/tcp/127.0.0.1/${KVNODE_HTTP##*:}"; } 2>/dev/null || return 0
    printf 'GET /readyz HTTP/1.0\r\n\r\n' >&3
    read -r _ status _ <&3
    [ "$status" != 503 ]
}

code=0
reply=$(kvnode cli TIME 2>&1) || code=$?
echo "$reply"
case $code:$reply in
    0:*) ;;
    # The node answers, but not to this check: it has another password by now, or sends clients to the leader.
    *:NOAUTH* | *:WRONGPASS* | *:NOPERM* | *:TRY\ * | *:MOVED\ * | *:ERR\ unknown\ command*) is_ready ;;
    *:LOADING* | *:CLUSTERDOWN*) exit 1 ;;
    # Flags and a redis.conf can name a port or certificates that this check does not see.
    *) ! has_only_variables ;;
esac
