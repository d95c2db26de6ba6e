#!/usr/bin/env bash
# Builds both images from the tarball of ./build.sh release, and runs them. It needs root and a few minutes, and no container engine:
# buildah works in a chroot, and a Debian by debootstrap stands for the base image.
#   --arm64       on x86-64, takes the tarball of ./build.sh release arm64, and works within tests/emulator.sh
#   --pull        builds on the real base image, from its registry
#   --save FILE   writes the tested images as archives for "docker load": FILE.tar and FILE-redis.tar
set -euo pipefail

# shellcheck source=tests/emulator.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/emulator.sh"

# Above the ports of the tests that run at the same time, and below the kernel's ephemeral ports.
port=$((32000 + RANDOM % 768))
work=$(mktemp -d)
node=
export BUILDAH_ISOLATION=chroot BUILDAH_FORMAT=docker

finish() {
    [ -z "$node" ] || redis-cli -p "$port" --no-auth-warning -a password SHUTDOWN || true
    wait
    rm -rf --one-file-system "$work"
}
trap finish EXIT

buildah() { command buildah --root "$work/images" --runroot "$work/run" --storage-driver vfs "$@"; }

inside() { buildah run --env "KVNODE_ADDR=127.0.0.1:$port" --env KVNODE_HTTP= --env KVNODE_REQUIREPASS=password "$container" -- "$@"; }

# In a chroot, buildah exits without waiting until it has passed on the command's output. On a busy machine only a file has all of it.
output_of() {
    inside sh -c '"$@" >/tmp/output' sh "$@" || return
    cat "$(buildah mount "$container")/tmp/output"
}

health() { inside "$check" >/dev/null && echo healthy || echo unhealthy; }

start_node() {
    local tries
    inside docker-entrypoint.sh "$@" 2>"$work/log" &
    node=$!
    for ((tries = 0; tries < 600; tries++)); do
        [ "$(redis-cli -p "$port" --no-auth-warning -a password DBSIZE 2>/dev/null)" != 0 ] || return 0
        sleep 0.1
    done
    cat "$work/log" >&2
    die 1 "the node of the image does not answer"
}

stop_node() {
    inside kvnode cli SHUTDOWN
    wait "$node"
    node=
}

make_base() {
    local base
    unpack_debian "$work/debian" "$emulated"
    base=$(buildah from scratch)
    buildah config --arch "$architecture" "$base"
    quietly buildah add "$base" "$work/debian" /
    quietly buildah commit --rm "$base" docker.io/library/debian:bookworm-slim
}

make_images() {
    mkdir "$work/package"
    tar --extract --file "$release"/kvnode-*.tar.gz --directory "$work/package" --strip-components=1
    quietly build_image "$pull" --tag kvnode --build-context "program=$work/package" "$work/package/deploy"
    quietly build_image --pull-never --tag kvnode-redis --target redis "$work/package"
}

build_image() { buildah build --platform "linux/$architecture" "$@"; }

container_of() { buildah from --arch "$architecture" --pull-never "$1"; } # image

# The program with another architecture in its ELF header stands for the program of that architecture.
try_choice_of_program() (
    local other='\xb7' output chosen
    [ "$architecture" != arm64 ] || other='\x3e'
    cd "$work/package"
    cp kvnode "kvnode-$architecture"
    printf '%b' "$other" | dd of=kvnode bs=1 seek=18 conv=notrunc status=none
    echo "for $architecture" >"LICENSE-$architecture"
    quietly build_image --pull-never --tag chosen --target chosen .
    chosen=$(buildah mount "$(container_of chosen)")/chosen
    cmp "$release/kvnode" "$chosen/bin/kvnode" || die 1 "a context with two programs has given the image the wrong one"
    expect "the licenses from a context with two programs" "for $architecture" "$(cat "$chosen/doc/LICENSE")"

    rm "kvnode-$architecture"
    ! output=$(build_image --pull-never . 2>&1) || die 1 "a program of another architecture has given an image"
    [[ $output == *"its context has no program for $architecture"* ]] || die 1 "the build does not say that the program is wrong: $output"
)

arguments=("$@") pull=--pull-never archive='' emulated=''
while [ $# != 0 ]; do
    case $1 in
        --arm64) emulated=arm64 ;;
        --pull) pull=--pull-always ;;
        --save) archive=${2:?--save needs a file} && shift ;;
        *) die 64 "usage: tests/image.sh [--arm64] [--pull] [--save FILE]" ;;
    esac
    shift
done
[ "$(id -u)" = 0 ] || die 77 "only root can build the image without a container engine"
architecture=${emulated:-$(dpkg --print-architecture)}
release=$root/artifacts/release${emulated:+-$emulated}
[ -x "$release/kvnode" ] || die 66 "there is no ${release#"$root"/}: run ./build.sh release${emulated:+ $emulated} first"
need_command redis-cli redis-tools
type -P buildah >/dev/null || install_packages buildah buildah
if [ -n "$emulated" ] && [ -z "${WITHIN_EMULATOR:-}" ]; then
    with_emulator "$root/tests/image.sh" "${arguments[@]}"
    exit
fi
[ "$pull" = --pull-always ] || make_base
make_images
try_choice_of_program
container=$(container_of kvnode)
check=$(buildah inspect --type image --format '{{index .Docker.Config.Healthcheck.Test 1}}' kvnode)
expect "the image's architecture" "$architecture" "$(buildah inspect --type image --format '{{.Docker.Architecture}}' kvnode)"
expect "the architecture of its Debian" "$architecture" "$(output_of dpkg --print-architecture)"
expect "the user" 4920 "$(output_of id -u)"
expect "the licenses" "$(cksum <"$release/LICENSE")" "$(output_of sh -c 'cksum </usr/share/doc/kvnode/LICENSE')"

start_node
expect "a node that serves" healthy "$(health)"
stop_node

# The image's own host, at the port of the test.
address=$(buildah inspect --type image --format '{{range .Docker.Config.Env}}{{println .}}{{end}}' kvnode | grep '^KVNODE_ADDR=')
start_node env "${address%:*}:$port" docker-entrypoint.sh
if grep -qs ' lo$' /proc/net/if_inet6; then
    expect "a client on IPv6" PONG "$(redis-cli -h ::1 -p "$port" --no-auth-warning -a password PING)"
fi
stop_node

start_node valkey-server --bind 127.0.0.1 --port "$port" --maxmemory 64mb
expect "the command of Valkey's image" "maxmemory 67108864" "$(output_of valkey-cli -p "$port" --no-auth-warning -a password CONFIG GET maxmemory | xargs)"
expect "a node with flags" healthy "$(health)"
stop_node

container=$(container_of kvnode-redis)
inside chown 0:0 /data
start_node
expect "the owner of root's volume, and of the node's files" "999 999" "$(output_of stat --format %u /data /data/lmdb | xargs)"
expect "the order of the image for Redis's users" "collection-order redis" "$(output_of docker-entrypoint.sh kvnode cli CONFIG GET collection-order | xargs)"
stop_node

inside sh -c 'mkdir /etc/mine && install -m 600 /dev/null /etc/mine/redis.conf && echo maxmemory 1gb >/etc/mine/redis.conf && chown -R 0:0 /data'
start_node /etc/mine/redis.conf
expect "a file that only root could read, and a volume that root has used" "999 999" "$(output_of stat --format %u /etc/mine/redis.conf /data/wal | xargs)"
stop_node

inside sh -c 'install -m 600 -o 1234 /dev/null /data/other.db'
start_node
expect "the file of another service" 1234 "$(output_of stat --format %u /data/other.db)"
stop_node

inside sh -c 'rm /data/other.db && chown 0 /data/LOCK /etc/mine/redis.conf'
expect "SKIP_FIX_PERMS" "77 0" "$(inside env SKIP_FIX_PERMS=1 docker-entrypoint.sh 2>/dev/null || echo $?) $(output_of stat --format %u /data/LOCK)"
start_node env SKIP_DROP_PRIVS=1 docker-entrypoint.sh /etc/mine/redis.conf
expect "SKIP_DROP_PRIVS" "0 0" "$(output_of stat --format %u /etc/mine/redis.conf /data/LOCK | xargs)"
stop_node

inside sh -c 'touch /data/held && chown -R 0:0 /data'
start_node
expect "a member's volume that root has restored" "999 999" "$(output_of stat --format %u /data/held /data/wal | xargs)"
stop_node

inside mkdir /volume
start_node env --chdir /volume docker-entrypoint.sh
expect "a new volume as the working directory" "999 999" "$(output_of stat --format %u /volume /volume/lmdb | xargs)"
stop_node

if [ -n "$archive" ]; then
    tag=$(output_of kvnode --version | tr ' ' :)
    quietly buildah push kvnode "docker-archive:$archive.tar:$tag"
    quietly buildah push kvnode-redis "docker-archive:$archive-redis.tar:$tag-redis"
fi
printf 'images: built and used\n'
