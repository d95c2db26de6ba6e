#!/usr/bin/env bash
# disk.sh DIRECTORY: makes the guest's kernel, initrd and root disk. The guest is a Debian 12 with systemd and Docker.
set -euo pipefail

# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/../tools.sh"
target=${1:?usage: tests/vm/disk.sh DIRECTORY}
tree=$target/tree

inside() { chroot "$tree" env -u TMPDIR LC_ALL=C DEBIAN_FRONTEND=noninteractive PATH=/usr/sbin:/usr/bin "$@"; }

add_packages() { inside apt-get install --yes --no-install-recommends -o Dpkg::Options::=--force-unsafe-io "$@"; }

# It stands for debian:bookworm-slim. The guest has no network, so the base has the Dockerfile's packages already, and no source for apt.
make_base() {
    unpack_debian "$tree"
    printf '#!/bin/sh\nexit 101\n' | install /dev/stdin "$tree/usr/sbin/policy-rc.d"
    inside apt-get update
    add_packages ca-certificates redis-tools
    tar --create --numeric-owner --file "$target/base.tar" --directory "$tree" --exclude=./etc/apt/sources.list --exclude='gconv/*' --exclude='*.deb' \
        --exclude='./usr/share/'{doc,info,locale,man,zoneinfo} --exclude='./var/lib/apt/lists/*_*' --exclude='./var/cache/apt/*.bin' .
    mv "$target/base.tar" "$tree/root"
}

add_kernel() {
    printf '%s\n' AUTO_MODULES=no MICROCODE=no INCLUDE_MODULES=virtio_pci,virtio_blk,virtio_console |
        install -D -m 644 /dev/stdin "$tree/etc/tiny-initramfs/tiny-initramfs.conf"
    add_packages -o Dpkg::Options::=--force-confold linux-image-cloud-amd64 tiny-initramfs
    mv "$tree"/boot/initrd.img-* "$target/initrd"
    mv "$tree"/boot/vmlinuz-* "$target/kernel"
}

# One SSH connection over a virtio port carries all commands. Only the process that has started qemu can reach it, so root has no password.
add_login() {
    inside passwd --delete root
    printf '%s\n' 'PermitRootLogin yes' 'PermitEmptyPasswords yes' 'MaxSessions 100' 'LoginGraceTime 0' \
        'HostKey /etc/ssh/ssh_host_ed25519_key' >"$tree/etc/ssh/sshd_config"
    install /dev/stdin "$tree/usr/local/sbin/serve-host" <<'END'
#!/bin/bash
export PATH=/usr/sbin:/usr/bin
if [ $$ = 1 ]; then
    mountpoint -q /proc || mount -t proc proc /proc
    mountpoint -q /dev || mount -t devtmpfs dev /dev
    mount -t sysfs sys /sys
    ip link set lo up
fi
mkdir -p /run/sshd /share
mount -t ext4 -o ro /dev/vdb /share
exec /usr/sbin/sshd -i <>"$(echo /dev/vport*p1)" >&0
END
    printf '[Service]\nExecStart=/usr/local/sbin/serve-host\n[Install]\nWantedBy=multi-user.target\n' >"$tree/etc/systemd/system/serve-host.service"
    inside systemctl enable serve-host.service
}

# Under emulation each service costs seconds. Docker starts at the first use of its socket.
trim() {
    inside systemctl disable ssh.service docker.service containerd.service e2scrub_reap.service redis-server.service
    inside systemctl mask timers.target getty.target ldconfig.service systemd-journal-catalog-update.service systemd-logind.service modprobe@.service
    inside apt-get clean
    rm -r "$tree"/{usr/sbin/policy-rc.d,etc/apt/sources.list,usr/lib/systemd/system-generators/*,var/lib/apt/lists/*_*}
    : >"$tree/etc/resolv.conf"
    echo guest >"$tree/etc/hostname"
    echo '127.0.0.1 localhost guest' >"$tree/etc/hosts"
}

make_base
add_packages systemd-sysv dbus kmod docker.io iptables iproute2 procps openssh-server curl redis-server
add_kernel
add_login
trim
mkfs.ext4 -q -F -E lazy_itable_init=0 -d "$tree" "$target/root.img" 8G
rm -rf --one-file-system "$tree"
