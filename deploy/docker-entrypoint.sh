#!/usr/bin/env bash
# The entry point of the image, which also has it under the names redis-server and valkey-server. It takes the commands that Redis's image takes.
set -euo pipefail
image_addr=0.0.0.0:4920

# The image's own variables must not win over a redis.conf, or open a port that Redis does not have.
as_redis() {
    [ "${KVNODE_ADDR-}" != $image_addr ] || unset KVNODE_ADDR
    [ "${KVNODE_HTTP-}" != 0.0.0.0:7379 ] || unset KVNODE_HTTP
    if [ -z "${KVNODE_CONFIG-}" ]; then
        [ "${KVNODE_DATA-}" != /data ] || unset KVNODE_DATA
        KVNODE_CONFIG=$(dirname "$(readlink -f "$0")")/redis-defaults.conf
        export KVNODE_CONFIG
    fi
    set -f
    # shellcheck disable=SC2086 # Valkey's image splits this variable into words too.
    exec kvnode redis-server "$@" ${VALKEY_EXTRA_FLAGS-}
}

# Succeeds for a subcommand of kvnode, and for a flag of the node itself.
own_names=
is_own() {
    [ -n "$own_names" ] || own_names=$(kvnode --list-names)
    [[ $'\n'$own_names$'\n' == *$'\n'"$1"$'\n'* ]]
}

# Prints a word for each flag: whether only Redis has it, only KvNode, or both.
kinds_of() {
    for word; do
        case $word in
            --requirepass | --protected-mode | --timeout | --tcp-keepalive) echo both ;;
            --*) if is_own "${word%%[= ]*}"; then echo kvnode; else echo redis; fi ;;
        esac
    done
}

has_own_variable() {
    for name in "${!KVNODE_@}"; do
        case $name=${!name} in *= | KVNODE_ADDR=$image_addr | KVNODE_HTTP=0.0.0.0:7379 | KVNODE_DATA=/data) ;; *) return 0 ;; esac
    done
    return 1
}

# A line that may be meant for either image gets both ports, and keeps the protected mode.
take_flags() {
    [ "${KVNODE_ADDR-}" = $image_addr ] || return 0
    kinds=$(kinds_of "$@")
    if [[ $kinds == *redis* && $kinds != *kvnode* ]] && ! has_own_variable; then
        as_redis "$@"
    elif [[ $kinds == *redis* || ($kinds == *both* && $kinds != *kvnode*) ]]; then
        KVNODE_ADDR=$image_addr,0.0.0.0:6379
    fi
}

# A subcommand wins over a program of the same name, such as sync.
is_program() { type -P "$1" >/dev/null && ! is_own "$1"; }

case ${0##*/} in redis-server | valkey-server) as_redis "$@" ;; esac
case ${1-} in
    redis-server | valkey-server) shift; as_redis "$@" ;;
    -*) take_flags "$@" ;;
    *.conf) as_redis "$@" ;;
    redis-* | valkey-* | /*) exec "$@" ;;
    ?*) ! is_program "$1" || exec "$@" ;;
esac
exec kvnode "$@"
