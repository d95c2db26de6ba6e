#!/usr/bin/env bash
# Runs arm64 programs on x86-64, under qemu's user-mode emulation. It needs root and Linux 6.7, and registers no emulator with the machine.
#   tests/emulator.sh COMMAND...   runs the command where each arm64 program starts under qemu, also in a chroot
# Other scripts source this file for its functions and those of tools.sh.
set -euo pipefail

# shellcheck source=tests/tools.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/tools.sh"
qemu=$tools/qemu/usr/bin/qemu-aarch64-static

# qemu is only unpacked, because its package would register it for the whole machine.
need_qemu() {
    [ -x "$qemu" ] || quietly unpack_package qemu-user-static "$tools/qemu" || die 69 "apt has no qemu-user-static (see above)"
}

# with_emulator command...: since Linux 6.7 a user namespace can have its own binfmt_misc. This one keeps the machine's users, so that dpkg can set owners.
# The command also gets its own mounts and processes, which end with it.
# shellcheck disable=SC2016 # The inner shells expand these variables.
with_emulator() (
    local holder
    [ "$(id -u)" = 0 ] || die 77 "only root can start the emulator"
    need_qemu
    coproc unshare --user sh -c 'echo $$ && read -r _'
    read -r holder <&"${COPROC[0]}" || die 69 "this machine allows no user namespace"
    echo '0 0 65536' >"/proc/$holder/uid_map"
    echo '0 0 65536' >"/proc/$holder/gid_map"
    exec 7<"/proc/$holder/ns/user"
    echo >&"${COPROC[1]}"
    WITHIN_EMULATOR=1 exec nsenter --user=/proc/self/fd/7 unshare --mount --pid --fork --kill-child --mount-proc \
        bash -c 'source "$1"; shift; register_qemu; "$@"; exit' bash "$root/tests/emulator.sh" "$@"
)

# With the flag F the kernel opens qemu at once, so that a chroot needs no copy of it.
register_qemu() {
    local rule
    mount -t binfmt_misc none /proc/sys/fs/binfmt_misc || die 69 "the emulator needs Linux 6.7 or later, with the module binfmt_misc"
    rule=$(cut -d : -f 1-6 "$tools/qemu/usr/lib/binfmt.d/qemu-aarch64.conf")
    printf '%s\n' "$rule:$qemu:OPF" >/proc/sys/fs/binfmt_misc/register
}

if [ "${BASH_SOURCE[0]}" = "$0" ]; then
    [ $# != 0 ] || die 64 "usage: tests/emulator.sh COMMAND..."
    with_emulator "$@"
fi
