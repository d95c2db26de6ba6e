#!/usr/bin/env bash
# Both images under a real Docker: commands, users, volumes, ports, a memory limit, and the choice of the program.
set -euo pipefail

# shellcheck source=tests/vm/checks.sh
source /share/tests/vm/checks.sh
trap remove_containers EXIT
cd "$(mktemp -d)"

once() { outcome docker run --rm --network none "$@"; }

start() {
    docker run --detach --name node "$@" >/dev/null
    eventually "the health of $*" healthy docker inspect --format '{{.State.Health.Status}}' node
    address=$(docker inspect --format '{{.NetworkSettings.IPAddress}}' node)
}

stop() {
    docker stop --time 120 node >/dev/null
    expect "a clean stop" "0 false" "$(docker inspect --format '{{.State.ExitCode}} {{.State.OOMKilled}}' node)"
    docker rm --volumes node >/dev/null
}

cli() { redis-cli -h "$address" "$@"; }

user_and_capabilities() { awk '/^(Uid|CapEff):/ { print $2 }' "/proc/$(docker inspect --format '{{.State.Pid}}' node)/status" | xargs; }

try_commands() { # image
    expect "ls -l" "total *exit 0" "$(once "$1" ls -l)"
    expect "kvnode cli PING" "PONG?exit 0" "$(outcome docker run --rm --network container:node "$1" kvnode cli PING)"
}

try_default_image() {
    expect "a directory that Docker creates" "*user 4920, and '/data' belongs to user 0*chown -R 4920*exit 77" "$(once --volume "$PWD/new:/data" "$image")"
    chown -R 4920 new
    start --volume "$PWD/new:/data" "$image"
    expect "the protected mode" "*DENIED*" "$(cli -p 4920 PING 2>&1)"
    expect "Redis's port" "*refused*" "$(cli PING 2>&1)"
    try_commands "$image"
    stop
}

try_redis_image() {
    start --volume "$PWD/of-root:/data" "$image-redis"
    expect "a remote write without a command or password" 3 "$(cli HSET h name 1 city 2 age 3)"
    expect "the order of Redis" "name city age" "$(cli HKEYS h | xargs)"
    expect "the user of the node" "999 +(0)" "$(user_and_capabilities)"
    try_commands "$image-redis"
    stop

    expect "a user who cannot take the volume" "*user 1000, and '/data*' belongs to user 999*exit 77" "$(once --user 1000 --volume "$PWD/of-root:/data" "$image-redis")"
    chown 1001:1001 of-root
    start --read-only --volume "$PWD/of-root:/data" "$image-redis" --requirepass secret
    eventually "a volume of mixed owners, and a flag as the command" 3 cli --no-auth-warning -a secret HLEN h
    expect "the volume's owner runs the node" "1001 +(0)" "$(user_and_capabilities)"
    stop
}

try_memory_limit() {
    start --memory 256m --user redis --cap-drop ALL "$image-redis"
    redis-benchmark -h "$address" -c 10 -n 10000 -r 1000000000 -d 32000 -t set --csv
    expect "more data than memory" "@(999?|10000)" "$(cli DBSIZE)"
    stop
}

# Byte 18 makes the program one for arm64. Only BuildKit sets TARGETARCH.
try_choice_of_program() {
    local buildkit
    cp -r "$context" two
    printf '\xb7' | dd of=two/kvnode bs=1 seek=18 conv=notrunc status=none
    for buildkit in 0 1; do
        expect "a program for arm64, with DOCKER_BUILDKIT=$buildkit" "*its context has no program for amd64*exit 1" \
            "$(DOCKER_BUILDKIT=$buildkit outcome docker build --network none two)"
    done
    cp "$context/kvnode" two/kvnode-amd64
    DOCKER_BUILDKIT=1 docker build --network none --tag two two
    expect "a context with both programs" "kvnode *exit 0" "$(once two --version)"
}

need_image kvnode
need_image redis
try_default_image
try_redis_image
try_memory_limit
try_choice_of_program
