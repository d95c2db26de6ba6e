#!/usr/bin/env bash
# The entry point of the image with the tag -redis. As Redis's, it starts as root, prepares /data and the working directory, and runs the server without root.
# SKIP_DROP_PRIVS=1 keeps root, and SKIP_FIX_PERMS=1 changes no file.
set -euo pipefail
shopt -s dotglob nullglob
next=/usr/lib/kvnode/docker-entrypoint.sh

say() { echo "kvnode: $1" >&2; }

# is_of_server name: Redis or a node has such an entry in its directory. A test holds the node's names to DataFiles.
is_of_server() {
    case ${1%.draft} in
        *.rdb | *.aof | appendonlydir | LOCK | lmdb | lmdb.new | wal | snapshots | identity | home | origin | seats | users | position) ;;
        dump.kvnode* | config-applied | redis-loaded | redis-owner | unused-revision | log-dir | archive-target | move.reserve | store.reserve) ;;
        replicas.tail | replicas.expired | repair | refused | rejoin | rescue | unconfirmed | files-lost | skipped-*@* | loading-* | restoring-* | outgoing-*) ;;
        held | identity.copy | empty-revision | files-lost.member | port | ????????????????????????????????.tmp) ;;
        aside-* | unfinished-aside-* | begun-alone) ;;
        redis-exported | redis-before-* | temp-export.*) ;;
        access-lines) ;;
        source | fallback) ;;
        *) return 1 ;;
    esac
}

# give path flag...: a file that is mounted read-only stays as it is. The node names any file that it needs and cannot use.
give() {
    { chown --no-dereference "${@:2}" "$owner" "$1" && { [ -L "$1" ] || chmod "${@:2}" u+rwX "$1"; }; } || say "'$1' keeps its owner or mode"
}

may_use() { [ -z "$("${as_owner[@]}" find "$1" ! -type l \( ! -readable -o ! -writable \) -print -quit 2>&1)" ]; }

# fix_data directory: as in Redis's image, nothing changes in a directory that another program uses too. Any other one becomes $data.
fix_data() {
    local path entries=()
    for path in "${1%/}"/*; do
        if is_of_server "${path##*/}"; then
            entries+=("$path")
        elif [[ $path != @(*/lost+found|*.conf|*.acl) ]]; then
            say "'$path' is not a file of Redis or KvNode, so the owners in $1 stay as they are"
            return
        fi
    done
    data=$1
    "${as_owner[@]}" test -r "$1" -a -w "$1" -a -x "$1" || give "$1"
    for path in "${entries[@]}"; do
        may_use "$path" || give "$path" --recursive
    done
}

# The same rule holds for the configuration file. In a data directory, the server's own files are no reason to leave it.
fix_config() {
    local folder others
    if [ ! -f "$1" ] || "${as_owner[@]}" test -r "$1"; then
        return
    fi
    folder=$(dirname "$(realpath --no-symlinks "$1")")
    others=("$folder"/*)
    if [[ ${#others[@]} != 1 && $folder != /data && $folder != "$data" ]]; then
        say "'$folder' has other files, so the owner of '$1' stays as it is"
        return
    fi
    "${as_owner[@]}" test -x "$folder" || give "$folder"
    give "$1"
}

# A volume keeps its owner, so that the image that has made it can use it again. One of root goes to the user redis.
drop_root() {
    local owner as_owner data=/data
    owner=$(stat --format %u:%g /data)
    [[ $owner != 0:* ]] || owner=999:999
    # The entry point of Redis leaves the group root on a bind mount.
    [[ $owner != *:0 ]] || owner=${owner%:*}:999
    as_owner=(setpriv --reuid "${owner%:*}" --regid "${owner#*:}" --clear-groups --no-new-privs)
    if ! "${as_owner[@]}" true 2>/dev/null; then
        say "the node stays root, because the container may not change its user. Give it the user $owner"
        return
    fi
    if [ -z "${SKIP_FIX_PERMS-}" ]; then
        fix_data /data
        [ "$PWD" -ef /data ] || fix_data "$PWD"
        [[ ${1##*/} == kvnode ]] || fix_config "${2-}"
    fi
    HOME=/data exec "${as_owner[@]}" $next "$@"
}

case ${1-} in "" | -* | *.conf) set -- redis-server "$@" ;; esac
case $EUID:${SKIP_DROP_PRIVS-}:${1##*/} in 0::redis-server | 0::valkey-server | 0::kvnode) drop_root "$@" ;; esac
exec $next "$@"
