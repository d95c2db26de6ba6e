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

has_directive() {
    own=$(kvnode --help)
    for word; do
        case $word in
            --*) case $own in *"
  ${word%%[= ]*} "*) ;; *) return 0 ;; esac ;;
        esac
    done
    return 1
}

case ${0##*/} in redis-server | valkey-server) as_redis "$@" ;; esac
case ${1-} in
    redis-server | valkey-server) shift; as_redis "$@" ;;
    # A line of flags may be meant for either image. The node serves both ports, and keeps its protected mode.
    -*) if [ "${KVNODE_ADDR-}" = $image_addr ] && has_directive "$@"; then KVNODE_ADDR=$image_addr,0.0.0.0:6379; fi ;;
    *.conf) as_redis "$@" ;;
    redis-* | valkey-* | sh | bash | /*) exec "$@" ;;
esac
exec kvnode "$@"
