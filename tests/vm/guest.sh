#!/usr/bin/env bash
# A guest with a real kernel, systemd and Docker, under qemu's software emulation. See README.md beside this file.
#   tests/vm/guest.sh start           boots it, with the files of ./build.sh release in /share
#   tests/vm/guest.sh images          builds kvnode:VERSION and kvnode:VERSION-redis in it; redis:8.8 is there already
#   tests/vm/guest.sh run [COMMAND]   runs a command as ssh does, or a shell
#   tests/vm/guest.sh stop            cuts its power, and forgets all changes
#   tests/vm/guest.sh bare FLAG...    boots it without systemd, with further flags for qemu
set -euo pipefail

here=$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")
# shellcheck source=tests/tools.sh
source "$here/../tools.sh"
release=$(realpath --canonicalize-missing "${KVNODE_RELEASE:-$root/artifacts/release}")
state=${KVNODE_GUEST:-$root/artifacts/vm/guest}
cache=${XDG_CACHE_HOME:-$HOME/.cache}/kvnode/guest
ssh=(ssh -F none -S control -l root -o BatchMode=yes -o LogLevel=error)

is_running() { "${ssh[@]}" -O check guest 2>/dev/null; }

run() {
    is_running || die 69 "the guest is off: run tests/vm/guest.sh start"
    "${ssh[@]}" -o ProxyCommand=false guest "$@"
}

# boot init snapshot flags...: qemu is the proxy command of an SSH master connection, so the guest needs no network card.
boot() {
    local kernel="root=/dev/vda rootfstype=ext4 rw init=$1 console=ttyS0 quiet panic=-1 mitigations=off cryptomgr.notests norandmaps nowatchdog apparmor=0"
    # With -icount the guest's clock counts instructions, so a busy host causes no timeout in it.
    local qemu=(
        qemu-system-x86_64 -nodefaults -no-reboot -display none -accel tcg -icount shift=0 -cpu 'Westmere,+rdrand' -m 3G -pidfile pid
        -kernel "$cache/kernel" -initrd "$cache/initrd" -append "$kernel" -serial file:console.log
        -drive "file=$cache/root.img,format=raw,if=virtio,cache=unsafe,snapshot=$2" -drive 'file=share.img,format=raw,if=virtio,readonly=on'
        -chardev 'stdio,id=host,signal=off' -device virtio-serial-pci -device 'virtserialport,chardev=host' "${@:3}"
    )
    mkfs.ext4 -q -F -O ^has_journal -d share share.img 1G >/dev/null
    rm -rf share control
    "${ssh[@]}" -M -N -f -o ConnectTimeout=1800 -o StrictHostKeyChecking=no -o UserKnownHostsFile=/dev/null -o KexAlgorithms=curve25519-sha256 \
        -o ProxyCommand="${qemu[*]@Q}" guest &>qemu.log 9>&- || die 1 "the guest has not booted: $(tail qemu.log console.log)"
    rm share.img
}

stop() {
    ! is_running || kill -KILL "$(cat pid)"
    while is_running; do sleep 0.1; done
}

share_tools() {
    if ! need_oracle REDIS redis-server 8.8 || ! need_oracle COMPOSE_2 docker-compose 2; then
        die 69 "Redis 8.8 or Compose 2 is missing: install micromamba"
    fi
    mkdir share
    cp -r "$here/redis" share
    cp "$COMPOSE_2" share/docker-compose
    cp "$REDIS" "$(dirname "$REDIS")/redis-cli" share/redis
    ldd "$REDIS" | awk '/libssl|libcrypto/ { print $3 }' | xargs cp --target-directory share/redis
}

# The paths are those of the checkout.
share_release() {
    mkdir -p share/{artifacts/release,tests}
    cp -r "$root"/{README.md,deploy,docs} share
    cp -r "$here" share/tests
    cp -r "$release/image" share/artifacts/release
}

# The guest would take a minute for each xz.
share_package() {
    dpkg-deb --raw-extract "$release"/kvnode_*.deb share/package
    dpkg-deb --build -Znone --root-owner-group share/package share/artifacts/release >/dev/null
    rm -r share/package
}

# Debian's Node.js is too old for Testcontainers.
share_node() {
    local target=share/testcontainers
    need_oracle NODEJS nodejs 26 node || die 69 "Node.js 26 is missing: install micromamba"
    mkdir -p $target/{bin,lib}
    cp "$NODEJS" $target/bin
    ldd "$NODEJS" | awk -v own="$(dirname "$(dirname "$NODEJS")")" 'index($3, own) == 1 { print $3 }' | xargs cp --target-directory $target/lib
    cp "$here"/testcontainers/* $target
    PATH=$(dirname "$NODEJS"):$PATH quietly npm ci --prefix $target --ignore-scripts --omit=optional --no-audit --no-fund
}

# All checkouts share the disk until its recipe changes.
need_disk() (
    recipe=$(cat "$here"/{disk.sh,provision.sh,redis/*} | sha256sum)
    mkdir -p "$cache"
    exec 9>"$cache.lock"
    flock 9
    [ "$recipe" != "$(cat "$cache/recipe" 2>/dev/null)" ] || exit 0
    [ "$(id -u)" = 0 ] || die 77 "only root can make the guest's disk"
    say "making the guest in $cache (about ten minutes, once)"
    share_tools
    rm -rf --one-file-system "$cache"
    quietly "$here/disk.sh" "$cache"
    trap stop EXIT
    boot /sbin/init off
    quietly run bash <"$here/provision.sh"
    echo "$recipe" >"$cache/recipe"
)

prepare() {
    ! is_running || die 75 "the guest runs already: tests/vm/guest.sh stop ends it"
    [ "$(uname -m)" = x86_64 ] || die 69 "the guest needs an x86-64 host"
    [ -d "$release/image" ] || die 66 "there is no $release/image: run ./build.sh release first"
    need_command qemu-system-x86_64 qemu-system-x86
    need_command ssh openssh-client
    need_command mkfs.ext4 e2fsprogs
    rm -rf share
    need_disk
    share_release
}

mkdir -p "$state"
cd "$state"
case ${1:-} in
    start)
        prepare
        share_package
        share_node
        boot /sbin/init on
        ;;
    bare)
        prepare
        boot /usr/local/sbin/serve-host on "${@:2}"
        ;;
    images) run 'source /share/tests/vm/checks.sh; need_image kvnode; need_image redis; docker images' ;;
    run) run "${@:2}" ;;
    stop) stop ;;
    *) die 64 "usage: tests/vm/guest.sh start | images | run [COMMAND] | stop" ;;
esac
