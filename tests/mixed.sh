#!/usr/bin/env bash
# Tests the program of the arm64 package on x86-64, under qemu's user-mode emulation.
#   tests/mixed.sh           both parts
#   tests/mixed.sh smoke     the tests of the stage smoke
#   tests/mixed.sh cluster   members on both processors: equal states after seeded commands, and data directories that move between them
# KVNODE_ARM64_DEB names a package instead of that of "./build.sh release arm64", and KVNODE_BIN another program for x86-64.
# The logs are in artifacts/test. Afterwards artifacts/mixed/kvnode starts the emulated program by hand, and kvnode-16k does so with pages of 16 KiB.
set -euo pipefail

# shellcheck source=tests/emulator.sh
source "$(dirname "$(readlink -f "${BASH_SOURCE[0]}")")/emulator.sh"
cd "$root"
source tests/processes.sh
source tests/report.sh

mixed=$root/artifacts/mixed
sysroot=/usr/aarch64-linux-gnu

unpack_program() {
    [ -n "${KVNODE_ARM64_DEB:-}" ] || ./build.sh release arm64 || return
    rm -rf "$mixed"
    mkdir -p "$mixed"
    dpkg --extract "${KVNODE_ARM64_DEB:-$(compgen -G "artifacts/release-arm64/kvnode_*_arm64.deb")}" "$mixed/package"
}

# A test preloads a library of tests/faults that it has compiled for x86-64. The launcher puts the one for arm64 in its place.
write_launchers() {
    local source
    for source in tests/faults/*.c; do
        aarch64-linux-gnu-gcc -shared -fPIC -O2 -Wall -Wextra -o "$mixed/$(basename "$source" .c).so" "$source" -ldl || return
    done
    install /dev/stdin "$mixed/kvnode" <<EOS || return
#!/bin/sh
[ -z "\$LD_PRELOAD" ] || LD_PRELOAD="$mixed/\${LD_PRELOAD##*/}"
exec "$qemu" -L $sysroot "$mixed/package/usr/bin/kvnode" "\$@"
EOS
    install /dev/stdin "$mixed/kvnode-16k" <<EOS
#!/bin/sh
LD_PRELOAD="$mixed/pages.so" exec "$qemu" -L $sysroot "$mixed/package/usr/bin/kvnode" "\$@"
EOS
}

compile() { dotnet_tool build "tests/$1" --configuration Release "${without_lint[@]}" "${no_servers[@]}" -p:WithNextProgram=false; }

# The bounds of memory would measure qemu.
run_smoke() {
    local project
    for project in KvNode.Conformance KvNode.Crash.Tests KvNode.Cluster.Tests; do
        step build "$project.build" compile "$project" || return
        KVNODE_BIN=$mixed/kvnode run_tests smoke "$project.Smoke" "$project" -trait Stage=Smoke -class- '*.CommandBoundsTests' -parallelMode none
    done
}

# The member on x86-64 runs the native program too, because that is what people mix.
run_cluster() {
    [ -n "${KVNODE_BIN:-}" ] || step build native ./build.sh native || return
    step build KvNode.Conformance.build compile KvNode.Conformance || return
    KVNODE_BIN=${KVNODE_BIN:-$root/artifacts/native/kvnode} KVNODE_ARM64_BIN=$mixed/kvnode KVNODE_ARM64_16K_BIN=$mixed/kvnode-16k \
        run_tests cluster KvNode.Conformance.Mixed KvNode.Conformance -explicit only -class '*.MixedClusterTests' -showLiveOutput
    sed -n 's/^.* \[OUTPUT\] /    /p' "$results/KvNode.Conformance.Mixed.log"
}

run_parts() { # part...
    local part
    step build package unpack_program && step build launchers write_launchers || return 0
    for part in "$@"; do
        "run_$part" || return 0
    done
}

case "$*" in
    "") parts=(smoke cluster) ;;
    smoke | cluster) parts=("$1") ;;
    *) die 64 "usage: tests/mixed.sh [smoke|cluster]" ;;
esac
[ "$(uname -m)" = x86_64 ] || die 69 "these tests need an x86-64 machine: on arm64, run ./test.sh"

mark_run tests/mixed.sh "$@"
begin_report
need_basic_tools
need_qemu
need_command aarch64-linux-gnu-gcc gcc-aarch64-linux-gnu
need_headers
[ "${CI:-}" != true ] || export KVNODE_REQUIRE_TOOLS=1
begin_run
show_progress &
# In the background, because bash handles a signal only after the command in its foreground has ended.
run_parts "${parts[@]}" <&0 &
wait $! || step build parts false || true
end_processes
print_report
