#!/usr/bin/env bash
# The entry point of the image, which also has it under the names redis-server and valkey-server. It takes the commands that Redis's image takes.
set -euo pipefail

# is_default name: the variable has the image's value. A container that is recreated from an earlier image may keep that one's 0.0.0.0.
is_default() {
    case $1=${!1-} in
        KVNODE_ADDR=\*:4920 | KVNODE_ADDR=0.0.0.0:4920 | KVNODE_HTTP=\*:7379 | KVNODE_HTTP=0.0.0.0:7379 | KVNODE_DATA=/data) ;;
        *) return 1 ;;
    esac
}

# The image's own variables must not win over a redis.conf, or open a port that Redis does not have.
as_redis() {
    ! is_default KVNODE_ADDR || unset KVNODE_ADDR
    ! is_default KVNODE_HTTP || unset KVNODE_HTTP
    if [ -z "${KVNODE_CONFIG-}" ]; then
        ! is_default KVNODE_DATA || unset KVNODE_DATA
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
        [ -z "${!name}" ] || is_default "$name" || return 0
    done
    return 1
}

# A line that may be meant for either image gets both ports, and keeps the protected mode.
take_flags() {
    is_default KVNODE_ADDR || return 0
    kinds=$(kinds_of "$@")
    if [[ $kinds == *redis* && $kinds != *kvnode* ]] && ! has_own_variable; then
        as_redis "$@"
    elif [[ $kinds == *redis* || ($kinds == *both* && $kinds != *kvnode*) ]]; then
        KVNODE_ADDR+=,${KVNODE_ADDR%:*}:6379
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
