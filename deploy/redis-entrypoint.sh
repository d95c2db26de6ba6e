#!/usr/bin/env bash
# The entry point of the image with the tag -redis. As Redis's, it starts as root, prepares /data, and runs the server without root.
set -euo pipefail
next=/usr/lib/kvnode/docker-entrypoint.sh

# A volume keeps its owner, so that the image that has made it can use it again. One of root goes to the user redis.
drop_root() {
    local owner as_owner
    owner=$(stat --format %u:%g /data)
    [[ $owner != 0:* ]] || owner=999:999
    # The entry point of Redis leaves the group root on a bind mount.
    [[ $owner != *:0 ]] || owner=${owner%:*}:999
    as_owner=(setpriv --reuid "${owner%:*}" --regid "${owner#*:}" --clear-groups --no-new-privs)
    if ! "${as_owner[@]}" true 2>/dev/null; then
        echo "kvnode: the node stays root, because the container may not change its user. Give it the user $owner" >&2
        return
    fi
    # A file that is mounted read-only stays as it is. The node names any file that it needs and cannot use.
    find /data ! -uid "${owner%:*}" -exec chown --no-dereference "$owner" {} + || true
    HOME=/data exec "${as_owner[@]}" $next "$@"
}

case ${1-} in "" | -* | *.conf) set -- redis-server "$@" ;; esac
case $EUID:${1##*/} in 0:redis-server | 0:valkey-server | 0:kvnode) drop_root "$@" ;; esac
exec $next "$@"
