#!/usr/bin/env bash
# The functions of the parts, which run in the guest.
set -euo pipefail
set -o errtrace
trap '[ "$BASH_SUBSHELL" != 0 ] || echo "FAILED at ${BASH_SOURCE[0]-}:$LINENO: $BASH_COMMAND" >&2' ERR

context=/share/artifacts/release/image
image=$("$context/kvnode" --version | tr ' ' :)

fail() {
    echo "FAILED: $1" >&2
    exit 1
}

# expect what pattern found
expect() {
    # shellcheck disable=SC2053 # It is a pattern.
    [[ $3 == $2 ]] || fail "$1: '$3' instead of '$2'"
    echo "ok: $1"
}

# eventually what pattern command...: within five minutes of the guest's clock.
eventually() {
    local found end=$((SECONDS + 300))
    # shellcheck disable=SC2053
    until found=$("${@:3}" 2>&1 || true) && [[ $found == $2 || $SECONDS -gt $end ]]; do sleep 1; done
    expect "$1" "$2" "$found"
}

# outcome command...: its output, and then "exit CODE".
outcome() { "$@" 2>&1 && echo "exit 0" || echo "exit $?"; }

# lines_of page first last: the lines of the manual between two patterns.
lines_of() { sed -n "/$2/,/$3/p" "/share/$1" | grep . || fail "$1 has no line $2"; }

# need_image target
need_image() {
    local tag=$image
    [ "$1" = kvnode ] || tag+=-$1
    [ -n "$(docker images --quiet "$tag")" ] || docker build --network none --tag "$tag" --target "$1" "$context"
}

# For the end of a part. After a failure it shows the logs.
remove_containers() {
    local code=$? container
    for container in $(docker ps --all --quiet); do
        [ "$code" = 0 ] || docker logs --tail 30 "$container"
        docker rm --force --volumes "$container" >/dev/null
    done
}
